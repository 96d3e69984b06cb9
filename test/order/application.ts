/** The handlers, the codec and the store of a history, apart from the API that calls them. They write the record. */
import { Effect } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, PulsarError } from "../../src/index.ts"
import type { Envelope } from "../../src/Message.ts"
import { asksForPause, isBlameless, isStuck, isThrottled, type Send } from "./draw/sends.ts"
import { largeBytes, pooledBytes, spendsPayloads, timeLimitMillis } from "./draw/setUp.ts"
import type { History } from "./history.ts"
import type { Attempt, Moment, Outcome, Record } from "./record.ts"

/** A handler that takes this long is worth a trouble's aim. */
const slowMillis = 200

/** The length of the pattern shares no factor with that of a chunk, so a chunk in the wrong place shows. */
export const bytesOf = ({ payloads }: History, { isLarge, name }: Send): Buffer =>
  Buffer.alloc(!isLarge ? 20 : payloads === "pooled" ? pooledBytes : 2.5 * largeBytes, name.padEnd(101, "."))

export const nameOf = ({ properties }: Envelope) => properties["name"]

/** Whether a culprit's pause is meant for this message too. */
const isConcerned = (send: Send, culprit: Send) =>
  send === culprit || (send.topic === culprit.topic && (culprit.scope === "topic" || culprit.flaw === "down"))

export type Application = ReturnType<typeof applicationOf>

export const applicationOf = (history: History, record: Record, moment: () => Moment) => {
  const sends = new Map(history.sends.map((send) => [send.name, send]))
  const dead = new Set<string>()
  const succeeded = new Set<Send>()
  const met = new Map<Send, number>()
  /** The attempt that has caused an error alone. In a group, the answer of `onFailure` ends no message. */
  const culprits = new WeakMap<object, Attempt>()
  /** The pause that an error calls for, and the attempts of its call that are to get it. */
  const pauses = new WeakMap<object, { readonly pause: NonNullable<Attempt["pause"]>; readonly of: Array<Attempt> }>()
  /** The running calls that take long, each by its first attempt, with the time of its end. */
  const slowCalls = new Map<Attempt, number>()
  let onSlowCall: ((attempt: Attempt) => void) | undefined
  let activeAt = 0
  let isStoreDown = false
  let hasOutage = false
  let isCalm = false
  const now = (): Moment => {
    const at = moment()
    activeAt = at.millis
    return at
  }

  /** A topic that is down fails on and on, which must not hide a stall of the others. */
  const isFutile = ({ flaw }: Send) => flaw === "down" && !hasOutage

  /** Whether such a message is still to be handled. */
  const hasOpen = (isAwaited: (other: Send) => boolean) =>
    history.sends.some((it) => isAwaited(it) && !succeeded.has(it) && !record.removals.has(it.name))

  const hasOpenBeside = ({ key }: Send, isAwaited: (other: Send) => boolean) =>
    hasOpen((it) => it.key !== key && isAwaited(it))

  const meetsFlaw = (send: Send) => {
    if (send.flaw === "outlasts") return hasOpenBeside(send, ({ flaw }) => flaw !== "rejected")
    if (send.flaw === "down") return hasOpen((it) => it.topic !== send.topic && isBlameless(it))
    if (send.flaw === "straggles") return !isCalm
    if (isStuck(send)) return moment().millis < (record.removals.get(send.name)?.from ?? Infinity) + history.stuckMillis
    if (send.flaw === undefined || (send.flaw === "relapses" && !succeeded.has(send))) return false
    met.set(send, (met.get(send) ?? 0) + 1)
    if (met.get(send)! <= send.times) return true
    return send.flaw === "criesOutage" && hasOpenBeside(send, isBlameless)
  }

  /** In an outage, a handler gets only as far as the check that refuses a hopeless message. */
  const isCulprit = ({ send }: Attempt) =>
    send.flaw !== "undecodable" && (!hasOutage || send.times === Infinity) && meetsFlaw(send)

  const pauseFor = (culprit: Send | undefined): Attempt["pause"] => {
    const { flaw, scope } = culprit ?? {}
    if (isThrottled(flaw)) return { retryAfter: history.retryAfter, ...scope && { scope } }
    return flaw === "criesOutage" || (flaw === undefined && hasOutage) ? "outage" : undefined
  }

  /** Whether the answer `"nack"` applies although a message hasn't failed alone, because the call has spent its payload. */
  const isNackedInGroup = ({ isLarge }: Send) => history.loop === "runBatches" && isLarge && spendsPayloads(history)

  const finish = (attempt: Attempt, outcome: Outcome) => {
    if (attempt.end !== undefined) return
    attempt.end = outcome !== "ok" && isFutile(attempt.send) ? moment() : now()
    slowCalls.delete(attempt)
    const isLate = history.timeLimit !== undefined && attempt.end.millis - attempt.start.millis > timeLimitMillis / 2
    attempt.outcome = isLate && outcome === "ok" ? "late" : isLate && outcome === "paused" ? "undone" : outcome
    if (outcome === "ok" || attempt.hasAcked) succeeded.add(attempt.send)
  }

  const idOf = ({ messageId, topic }: Envelope) => history.topics === 1 ? messageId : { topic, messageId }

  /** Records the start of a call, and says what its handler is to do. */
  const begin = <M extends Envelope>(worker: string, loop: number, messages: ReadonlyArray<M>) => {
    const start = messages.every((it) => isFutile(sends.get(nameOf(it))!)) ? moment() : now()
    const attempts = messages.map((message): Attempt => {
      return { send: sends.get(nameOf(message))!, worker, loop, redeliveryCount: message.redeliveryCount, start }
    })
    // A killed worker still runs in this process, but nothing that it does has happened.
    const isAlive = !dead.has(worker)
    if (isAlive) record.attempts.push(...attempts)
    const culprit = isAlive ? attempts.find(isCulprit)?.send : undefined
    const flaw = culprit?.flaw
    const pause = pauseFor(culprit)
    // A handler that nacks a message of its group also leaves the later ones of that key.
    const isNacked = ({ key, place }: Send) => flaw === "nacks" && key === culprit!.key && place >= culprit!.place
    const fails = flaw !== undefined && flaw !== "nacks" && flaw !== "overruns"
    const endAll = (outcomeOf: (send: Send) => Outcome) => {
      if (isAlive) { for (const attempt of attempts) finish(attempt, outcomeOf(attempt.send)) }
    }
    const error = fails || pause !== undefined ? new Error(flaw ?? "outage") : undefined
    if (error !== undefined && attempts.length === 1) culprits.set(error, attempts[0])
    const getsPause = (send: Send) => culprit === undefined || isConcerned(send, culprit) || !history.namesCulprit
    if (pause !== undefined) pauses.set(error!, { pause, of: attempts.filter(({ send }) => getsPause(send)) })
    const outcomeOf = (send: Send): Outcome => {
      if (pause !== undefined) return getsPause(send) || !isNackedInGroup(send) ? "paused" : "undone"
      return isNacked(send) || (fails && send === culprit) ? "failed" : fails ? "undone" : "ok"
    }
    const overruns = flaw === "overruns"
    const millis = overruns ? 2.5 * timeLimitMillis : Math.max(...attempts.map(({ send }) => send.handlerMillis))
    if (isAlive && millis >= slowMillis) {
      slowCalls.set(attempts[0], start.millis + millis)
      onSlowCall?.(attempts[0])
    }
    // An acknowledgement stays, however the handler ends. The id of a message in a batch is refused.
    const acksFirst = history.acksFirst && flaw === undefined && error === undefined &&
      attempts.some(({ send }) => send.isLarge) && messages.every(({ messageId }) => messageId.batchIndex < 0)
    for (const attempt of attempts) attempt.hasAcked = acksFirst
    // A call that overruns its `timeout` ignores the signal too. A nack after an interruption would no longer be the handler's.
    const isUnstoppable = (history.ignoresInterruption && flaw !== "nacks") ||
      (overruns && history.timeLimit === "timeout")
    return {
      millis,
      acks: acksFirst ? messages.map(idOf) : [],
      nacks: messages.filter((_, i) => isNacked(attempts[i].send)),
      error,
      dies: flaw === "dies",
      /** Called before the handler's work. Returns whether that goes on after an interruption. */
      beginWork: () => {
        for (const attempt of attempts) attempt.isUnstoppable = isUnstoppable
        return isUnstoppable
      },
      check: (message: M, bytes: Uint8Array) => {
        const attempt = attempts[messages.indexOf(message)]
        if (attempt.end === undefined) attempt.hasWrongBytes = !bytesOf(history, attempt.send).equals(bytes)
        const isOwn = message.chunk !== undefined && bytes.byteLength === bytes.buffer.byteLength
        if (history.payloads === "transfers" && isOwn) (bytes.buffer as ArrayBuffer).transfer()
      },
      end: () => endAll(outcomeOf),
      /** Does nothing after `end`, or to work that can't be stopped. */
      breakOff: () => void (attempts[0].isUnstoppable || endAll(() => "undone"))
    }
  }

  const onFailure = (error: unknown, message: Envelope) => {
    const asked = pauses.get(error as Error)
    const pausing = asked?.of.find(({ send }) => send.name === nameOf(message))
    if (pausing !== undefined) {
      pausing.askedAt = moment()
      return pausing.pause = asked!.pause
    }
    if ((error as Error).message !== "rejected") return "nack"
    const attempt = culprits.get(error as Error)
    if (history.onFailure === "ack" && attempt?.outcome === "failed") attempt.outcome = "dropped"
    return history.onFailure!
  }

  const fussy = Codec.make<Uint8Array>({
    encode: (bytes) => Effect.succeed(bytes),
    decode: (bytes) => {
      const send = sends.get(Buffer.from(bytes!).toString("latin1", 0, 10).split(".")[0])!
      if (send.flaw !== "undecodable" || !meetsFlaw(send)) return Effect.succeed(bytes!)
      record.undecoded.push({ send, at: now() })
      return Effect.fail(new PulsarError.DecodeError({ message: "only the next deploy knows this value" }))
    }
  })
  const objects = new Map<string, Uint8Array>()
  const store = ClaimCheckStore.make({
    put: (key, bytes) => Effect.sync(() => void objects.set(key, new Uint8Array(bytes))),
    get: (key) =>
      Effect.andThen(Effect.sleep(5), () =>
        isStoreDown
          ? Effect.fail(new ClaimCheck.ClaimStoreError({ key, operation: "get", message: "the store is down" }))
          : Effect.succeed(objects.get(key))),
    has: (key) => Effect.sync(() => objects.has(key)),
    remove: (key) => Effect.sync(() => void objects.delete(key))
  })

  return {
    begin,
    /** A history in which every failure is a nack leaves the option out. */
    onFailure: history.onFailure !== undefined || history.outageMillis > 0 || history.sends.some(asksForPause)
      ? onFailure
      : undefined,
    codec: history.payloads === "claims"
      ? ClaimCheck.wrap(fussy, { store, threshold: largeBytes })
      : spendsPayloads(history)
      ? Codec.bytes
      : fussy,
    /** When a handler or the codec last did something. */
    activeAt: () => activeAt,
    /** The first attempt of the slow call that will end last, or else of the next one. */
    slowCall: Effect.callback<Attempt>((resume) => {
      const running = [...slowCalls].sort(([, a], [, b]) => a - b).at(-1)?.[0]
      if (running !== undefined) return resume(Effect.succeed(running))
      onSlowCall = (attempt) => {
        onSlowCall = undefined
        resume(Effect.delay(Effect.succeed(attempt), slowMillis / 4))
      }
    }),
    onLastTrouble: () => void (isCalm = true),
    setStoreDown: (isDown: boolean) => void (isStoreDown = isDown),
    setOutage: (isOn: boolean) => void (hasOutage = isOn),
    kill: (worker: string) => {
      dead.add(worker)
      for (const attempt of record.attempts) if (attempt.worker === worker) finish(attempt, "undone")
    }
  }
}
