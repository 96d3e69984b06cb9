/** Causes the troubles of a history, one after the other, and records them. */
import { Effect, Fiber, Option, Schedule, Stream } from "effect"
import { Reader, type Topic } from "../../src/index.ts"
import { comparePositions } from "../../src/MessageId.ts"
import { until } from "../support/eventually.ts"
import { type Application, nameOf } from "./application.ts"
import type { Crew, Member } from "./crew.ts"
import { isBlameless, isStuck, type Send } from "./draw/sends.ts"
import { isChunked } from "./draw/setUp.ts"
import type { Trouble } from "./draw/troubles.ts"
import type { History } from "./history.ts"
import { unended } from "./judge/facts.ts"
import type { Happening, Moment, Record } from "./record.ts"
import { expireUpTo, skip } from "./removal.ts"
import type { Stage } from "./stage.ts"

interface Scene {
  readonly stage: Stage
  readonly history: History
  readonly record: Record
  readonly application: Application
  readonly crew: Crew
  readonly parts: ReadonlyArray<string>
  readonly letters: Topic.Topic<Uint8Array>
  readonly now: () => Moment
  /** Runs an effect while no send is on its way. */
  readonly betweenSends: <A, E>(effect: Effect.Effect<A, E>) => Effect.Effect<A, E>
}

/** What a trouble hits. */
interface Victim {
  readonly member: Member
  readonly part: string
  readonly send: Send | undefined
}

/** How long an aimed trouble waits for a slow handler. */
const aimMillis = 1500

export const causeTroubles = (scene: Scene) => {
  const { application, betweenSends, crew, history, letters, now, parts, record, stage } = scene

  /** Waits for the good messages of the other keys. If they never end, the history's own limit says so. */
  const awaitOthers = ({ key }: Send) => {
    const isOpen = (it: Send) => it.key !== key && isBlameless(it) && !record.removals.has(it.name)
    return Effect.timeoutOption(
      until(Effect.sync(() => !unended(history, record).some(isOpen)), Boolean, 500),
      "2 minutes"
    )
  }

  const victimOf = Effect.fnUntraced(function*({ isAimed, meets, pick }: Trouble): Effect.fn.Return<Victim> {
    if (meets !== undefined) yield* until(Effect.sync(() => record.stored.has(meets.name)), Boolean, 250)
    if (meets !== undefined && !isStuck(meets)) yield* awaitOthers(meets)
    const call = isAimed
      ? Option.getOrUndefined(yield* Effect.timeoutOption(application.slowCall, aimMillis))
      : record.attempts.findLast(({ send }) => send === meets)
    const send = meets ?? call?.send
    return {
      member: crew.members.find(({ name }) => name === call?.worker) ?? crew.members[pick % crew.members.length],
      part: (send && record.stored.get(send.name)?.part) ?? parts[pick % parts.length],
      send
    }
  })

  const targetOf = (kind: Trouble["kind"], { member, part }: Victim) => {
    if (kind === "unload" || kind === "skip" || kind === "expiry") return part
    if (kind === "crash" || kind === "storeDown" || kind === "lettersRefused" || kind === "outage") return "all"
    return kind === "join" ? crew.nextName() : member.name
  }

  const seek = (member: Member) => {
    const isAlone = history.workers === 1 && !history.troubles.some(({ kind }) => kind === "join")
    const once = Effect.suspend(() => {
      const call = now()
      crew.noteLoss(member, "seek", call)
      return Effect.map(member.seekToStart, () => isAlone && record.seeks.push(call))
    })
    // The manual's advice for a seek that has failed is to seek again.
    return Effect.retry(once, { schedule: Schedule.spaced(200), times: 20 })
  }

  const remove = Effect.fnUntraced(function*({ kind, meets, pick }: Trouble, victim: Victim, happening: Happening) {
    const { part, send } = victim
    const own = [...record.stored].filter(([, it]) => it.part === part)
    if (own.length === 0) return
    // A skip by a count could cut a chunked message in two.
    const skipsAll = meets !== undefined || isChunked(history) || pick < 3
    const [, { id }] = own.find(([name]) => name === send?.name) ?? own[pick % own.length]
    const mark = yield* kind === "skip"
      ? skip(stage.admin, part, skipsAll ? "all" : 1 + pick % 3)
      : expireUpTo(stage.admin, part, id)
    for (const [name, { id }] of own) {
      if (comparePositions(id, mark) <= 0 && !record.removals.has(name)) record.removals.set(name, happening)
    }
  })

  const awaitLetter = (name: string) =>
    Effect.scoped(Effect.flatMap(
      Reader.make({ topic: letters, start: "earliest" }),
      ({ messages }) => Stream.runHead(Stream.filter(messages, (letter) => nameOf(letter) === name))
    ))

  /** Only the first flaw of a group shows, so a poison message succeeds behind one whose handler nacks it. */
  const awaitOtherEnd = (name: string) =>
    Effect.repeat(Effect.sleep(1000), {
      until: () =>
        record.removals.has(name) || record.attempts.some((it) => it.send.name === name && it.outcome === "ok")
    })

  const outage = Effect.gen(function*() {
    yield* Effect.sleep(history.outageMillis)
    const { outageAwaits: name } = history
    if (name !== undefined) yield* Effect.raceFirst(awaitLetter(name), awaitOtherEnd(name))
    application.setOutage(false)
  })

  const cause = Effect.fnUntraced(function*(trouble: Trouble) {
    const { kind, pick } = trouble
    const victim = yield* victimOf(trouble)
    const { member, part } = victim
    const happening: Happening = { kind, target: targetOf(kind, victim), from: now().millis, to: Infinity }
    record.happenings.push(happening)
    const noteEnd = Effect.sync(() => void (happening.to = now().millis))
    /** Ends the trouble later, while the next ones happen. */
    const endWith = <E, R>(undo: Effect.Effect<unknown, E, R>) =>
      Effect.forkScoped(Effect.andThen(undo, noteEnd), { startImmediately: true })
    switch (kind) {
      case "pause":
        yield* member.pause
        yield* endWith(Effect.delay(member.resume, 1500))
        return
      case "storeDown":
        application.setStoreDown(true)
        yield* endWith(Effect.delay(Effect.sync(() => application.setStoreDown(false)), 1500))
        return
      case "outage":
        application.setOutage(true)
        yield* endWith(outage)
        return
      case "lettersRefused":
        yield* endWith(Effect.delay(Effect.sync(stage.refuseProducers!(letters.name)), 5000))
        return
      case "stop": {
        const stopping = yield* endWith(Fiber.interrupt(member.running!))
        // Half of the new loops start while the old one still drains.
        if (pick < 6) yield* Fiber.join(stopping)
        yield* crew.startLoop(member)
        return
      }
      case "join":
        yield* crew.join
        break
      case "leave":
        yield* crew.remove(member)
        crew.noteLoss(member, kind)
        break
      case "kill":
        application.kill(member.name)
        crew.noteLoss(member, kind)
        yield* Effect.forkScoped(crew.remove(member))
        member.link.kill()
        break
      case "cut":
        member.link.cut()
        break
      case "unload":
        yield* betweenSends(Effect.promise(() => stage.unload(part)))
        break
      case "crash":
        yield* betweenSends(stage.crash(pick))
        break
      case "seek":
        yield* seek(member)
        break
      case "redeliver":
        crew.noteLoss(member, kind)
        yield* member.redeliver
        break
      case "skip":
      case "expiry":
        yield* betweenSends(remove(trouble, victim, happening))
    }
    yield* noteEnd
    if (crew.members.length === 0) yield* crew.join
  })

  return Effect.forEach(
    history.troubles,
    (it) => Effect.suspend(() => Effect.delay(cause(it), Math.max(0, record.beganAt + it.at - now().millis))),
    { discard: true }
  ).pipe(Effect.map(application.onLastTrouble))
}
