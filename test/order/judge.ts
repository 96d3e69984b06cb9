/**
 * Judges a record by the manual's promise: a key's messages are handled in the order of their sends. Pure.
 *
 * A message has *ended* when its handler has succeeded, `onFailure` has dropped it, or it is a dead letter. Whatever happens:
 *
 * - No handler starts before all earlier messages of its key have ended, or stand before it in the same group.
 * - A worker never has a key in two calls at once, except that it retries messages beside their calls that have met the ack timeout.
 *   If a late call lacks some of the retried messages, its own must stand before them in the retry.
 * - Every message ends, and only one that has used up its own attempts is a dead letter.
 * - On a durable subscription with `run` or `runBatches`, a key's last success is that of its newest message that has succeeded.
 * - The committed output of `runTransactions` has each message once, and each key in order.
 * - `{ retryAfter }` and `"outage"` use no attempt. The message comes again no earlier than `retryAfter` says, and once it is due, its
 *   worker is not idle, except between the probes of an outage. A rewind or a loop's restart may end a pause.
 *
 * Delivery is at least once, so the broker may *rewind* a key when a worker loses it. Only across a rewind may a key go back to a
 * message that has ended, or run on two workers at once. The repeats then keep the order too. They may leave out messages, but never
 * one whose repeat has just failed. A rewind between a transaction's acknowledgement and its commit also lets later output overtake,
 * because the broker hides the acknowledged message until the transaction aborts.
 *
 * A seek to the start is a rewind too. If the subscription has one worker, nothing from before the seek's call counts as ended, so every
 * message must come again in its order. A non-durable consumer that never acknowledges resumes after its latest message, so a lost
 * connection is no rewind for it.
 *
 * With `runTransactions` or a non-durable subscription, a rewind on Key_Shared can leave two workers with a copy of one message each. The first acknowledgement frees the key, and nobody tells
 * the other worker, which goes on with its copy. If their transactions conflict over a part of a batch, the rest comes again later.
 */
import { timeLimitMillis } from "./application.ts"
import type { History, Send } from "./history.ts"
import type { Attempt, Happening, Record } from "./record.ts"

export interface Fault {
  readonly text: string
  /** The key whose attempts explain the fault. */
  readonly key?: string | undefined
}

/** The messages of one key in one call of a handler. */
type Call = ReadonlyArray<Attempt>

/** An Exclusive consumer goes on through an outage, and starts over only when it is back. After several cuts that takes up to this long. */
const backoffMillis = 3200

/** The limits that the comment of `PauseAction` gives. */
const longestOutagePauseMillis = 30_000
const longestProbePauseMillis = 10_000

/** The client's clock and Node's timers each count whole milliseconds. */
const roundingMillis = 2

const hasEnded = ({ outcome }: Attempt) => outcome === "ok" || outcome === "late" || outcome === "dropped"

const isAmong = (some: Call, all: Call) => some.every(({ send }) => all.some((it) => it.send === send))

const cutsOff = (kind: Happening["kind"]) => kind === "cut" || kind === "unload" || kind === "crash"

const hasSucceeded = ({ outcome }: Attempt) => outcome === "ok" || outcome === "late"

const keepsNewest = ({ durable, loop }: History) => durable && (loop === "run" || loop === "runBatches")

/** How many successes were not their message's first. */
export const repeatsOf = ({ attempts }: Record): number => {
  const succeeded = attempts.filter(hasSucceeded).map(({ send }) => send)
  return succeeded.length - new Set(succeeded).size
}

const rewinds = ({ durable, loop, type }: History, { kind }: Happening) =>
  cutsOff(kind)
    ? durable || loop !== "receive"
    : kind === "leave" || kind === "kill" || kind === "seek" || (kind === "join" && type === "failover")

/** Whether no seek has voided an attempt by then. */
const counts = ({ seeks }: Record, { start }: Attempt, tick = Infinity) =>
  !seeks.some((seek) => start.tick < seek.tick && seek.tick < tick)

/** The messages that no handler has ended since the latest seek. */
export const unended = ({ sends }: History, record: Record): ReadonlyArray<Send> =>
  sends.filter((send) => !record.attempts.some((it) => it.send === send && hasEnded(it) && counts(record, it)))

/** The manual's limits of the promise that a key ends on its newest message. `last` is the key's last success. */
const isBeyondPromise = (history: History, { attempts, happenings }: Record, last: Attempt, noticeMillis: number) => {
  const meets = ({ end, start }: Attempt, isOfKind: (happening: Happening) => boolean) =>
    happenings.some((it) =>
      isOfKind(it) && it.from <= (end?.millis ?? Infinity) && start.millis <= it.to + noticeMillis
    )
  const isLoss = ({ kind }: Happening) => cutsOff(kind) || kind === "seek"
  const wasInterrupted = ({ send, start, worker }: Attempt) =>
    attempts.some((it) =>
      it.send === send && it.worker === worker && it.outcome === "undone" && it.end!.tick < start.tick &&
      meets(it, isLoss)
    )
  const isCutOffTwice = attempts.some((own) =>
    own.send.key === last.send.key && meets(own, isLoss) && wasInterrupted(own)
  )
  const ignoresSignal = history.timeLimit === "timeout" && last.end!.millis - last.start.millis > timeLimitMillis
  const outlastsOwnSeek = happenings.some(({ from, kind, target }) =>
    kind === "seek" && target === last.worker && last.start.millis <= from && from <= last.end!.millis
  )
  return isCutOffTwice || ignoresSignal || outlastsOwnSeek
}

/** `noticeMillis` is how long a worker may go on with its old messages after a rewind. */
function* faultsOfKey(history: History, record: Record, sends: ReadonlyArray<Send>, noticeMillis: number) {
  const attempts = record.attempts.filter(({ send }) => send.key === sends[0].key)
  const calls: ReadonlyArray<Call> = [...Map.groupBy(attempts, ({ start }) => start).values()]
  const isLetterBy = (send: Send, { start }: Attempt) => (record.letters.get(send.name) ?? Infinity) <= start.millis
  const isOver = ({ end }: Attempt, { start }: Attempt) => end !== undefined && end.tick < start.tick
  /** `runTransactions` writes a dead letter in the transaction that handles the rest of the batch, after that call. */
  const isCondemnedBy = (send: Send, next: Attempt) =>
    history.loop === "runTransactions" &&
    calls.some(([it, ...others]) =>
      it.send === send && others.length === 0 && it.outcome === "failed" && isOver(it, next) &&
      it.redeliveryCount >= (history.maxRedeliverCount ?? Infinity)
    )
  const isBackFromOutage = (from: number, to: number) =>
    history.type === "exclusive" && keepsNewest(history) &&
    record.happenings.some((it) => cutsOff(it.kind) && it.from <= to && from <= it.to + backoffMillis)
  const isRewound = (from: number, to: number) =>
    record.happenings.some((it) => rewinds(history, it) && it.from <= to && from <= it.to + noticeMillis)
  const isCopy = ({ send, start, worker }: Attempt) =>
    history.type === "keyShared" && !keepsNewest(history) &&
    attempts.some((it) =>
      it.send === send && it.worker !== worker && it.start.tick < start.tick &&
      // A non-durable consumer keeps its waiting messages through a reconnect, for however long their key is held.
      isRewound(history.durable ? it.start.millis : 0, start.millis)
    )
  const mayBeInConflict = ({ place }: Send) =>
    history.loop === "runTransactions" && history.batchIndexAck &&
    attempts.some((it) => it.send.place === place - 1 && isCopy(it))

  for (const [i, call] of calls.entries()) {
    const [first] = call
    const { name, place } = first.send
    for (const [at, attempt] of call.entries()) {
      const before = call.slice(0, at).map(({ send }) => send)
      if (before.some((send) => send.place >= attempt.send.place)) yield `group: ${attempt.send.name} is out of order`
      const open = sends.slice(0, attempt.send.place).find((send) =>
        !before.includes(send) && !mayBeInConflict(send) && !isLetterBy(send, attempt) &&
        !isCondemnedBy(send, attempt) &&
        !attempts.some((other) =>
          other.send === send && hasEnded(other) && isOver(other, attempt) && counts(record, other, attempt.start.tick)
        )
      )
      if (open !== undefined) yield `overtaking: ${attempt.send.name} starts before ${open.name} has ended`
    }
    const running = calls.slice(0, i).filter(([it]) => !isOver(it, first))
    const late = running.filter(([{ start }]) =>
      history.timeLimit === "ackTimeout" && first.start.millis - start.millis > timeLimitMillis / 2
    )
    const ownLate = late.flat().filter(({ worker }) => worker === first.worker)
    const isRetryBeside = (other: Call) =>
      call.at(-1)!.send.place <= other.at(-1)!.send.place || (isAmong(other, call) && isAmong(call, ownLate))
    for (const other of running) {
      const [{ send, start, worker }] = other
      if (late.includes(other) && isRetryBeside(other)) continue
      // Of two copies, the one that started first may be the one that runs on.
      const isOutrun = ({ send }: Attempt) =>
        attempts.some((it) =>
          it.send === send && it.worker === first.worker && it.start.tick < first.start.tick && isCopy(it)
        )
      const isOfRewind = isRewound(start.millis, first.start.millis) || [...call, ...other].some(isCopy) ||
        other.some(isOutrun)
      if (worker === first.worker || !isOfRewind) {
        yield `overlap: ${call.at(-1)!.send.name} starts while ${send.name} runs on ${worker}`
      }
    }

    const previous = calls[i - 1]
    if (previous === undefined) continue
    if (isRewound(previous[0].start.millis, first.start.millis)) continue
    if (previous[0].worker !== first.worker && (isCopy(first) || isCopy(previous[0]))) continue
    // A success counts only with its commit, which a handler doesn't see. The output shows it.
    if (history.loop === "runTransactions") continue
    const due = previous.find(({ outcome }) => outcome !== "ok" && outcome !== "dropped")
    const isRepeat = place < (due?.send.place ?? previous.at(-1)!.send.place + 1)
    if (isRepeat && !isBackFromOutage(previous[0].start.millis, first.start.millis)) {
      yield `repeat: ${name} comes again for no reason`
    }
    const skipped = previous.find(({ send, start }) =>
      send.place < place && !isLetterBy(send, first) &&
      !attempts.some((other) => other.send === send && hasEnded(other) && other.end!.tick > start.tick)
    )
    if (skipped !== undefined) yield `overtaking: ${name} starts before the repeat of ${skipped.send.name} has ended`
  }

  const succeeded = attempts.filter(hasSucceeded).sort((a, b) => a.end!.tick - b.end!.tick)
  const last = succeeded.at(-1)
  if (last !== undefined && keepsNewest(history) && !isBeyondPromise(history, record, last, noticeMillis)) {
    /** Whether a message's repeat has failed for good. */
    const hasRelapsed = (send: Send) =>
      attempts.some((it) =>
        it.send === send && isOver(last, it) &&
        (it.outcome === "dropped" || (it.outcome === "failed" && record.letters.has(send.name)))
      )
    const newer = succeeded.findLast(({ send }) => send.place > last.send.place && !hasRelapsed(send))
    if (newer !== undefined) yield `stale: the key ends on ${last.send.name}, after ${newer.send.name}`
  }

  const committed = record.output.flatMap((name) => sends.find((send) => send.name === name) ?? [])
  const wasHidden = (send: Send) => {
    const starts = attempts.flatMap((it) => it.send === send && hasEnded(it) ? it.start.millis : [])
    return mayBeInConflict(send) || (starts.length > 1 && isRewound(starts[0], starts.at(-1)!))
  }
  const early = committed.find(({ place }, i) => committed.slice(i).some((it) => it.place < place && !wasHidden(it)))
  if (early !== undefined) yield `output: ${early.name} is committed before an earlier message`
}

function* faultsOfMessage(history: History, record: Record, send: Send) {
  const { name } = send
  const attempts = record.attempts.filter((attempt) => attempt.send === send)
  const commits = record.output.filter((other) => other === name).length
  const isLetter = record.letters.has(name)
  if (commits > 1) yield `output: ${name} is committed ${commits} times`
  const isHandled = history.loop === "runTransactions"
    ? commits > 0
    : attempts.some((it) => hasEnded(it) && counts(record, it))
  if (!isHandled && !isLetter && record.faults.length === 0) yield `loss: ${name} is acknowledged, and has never ended`

  const undecoded = record.undecoded.filter((other) => other === name).length
  const failures = attempts.filter(({ outcome }) => outcome === "failed" || outcome === "late").length + undecoded
  const { loop, maxRedeliverCount: limit = Infinity, retries = 0 } = history
  if (isLetter && send.flaw !== "rejected") {
    // A failed group uses an attempt too. So do a failed fetch and a transaction's failed batch, which no handler sees.
    const used = attempts.filter(({ outcome }) => outcome !== "ok" && outcome !== "paused").length + undecoded
    const seesAll = history.payloads !== "claims" && loop !== "runTransactions"
    // The dead letter breaks off the call that has met the ack timeout, which is a failure all the same.
    const hasTimedOut = send.flaw === "overruns" && history.timeLimit === "ackTimeout" &&
      attempts.some(({ end, start }) =>
        end !== undefined && end.millis - start.millis >= timeLimitMillis &&
        record.attempts.filter((other) => other.start === start).length === 1
      )
    if ((failures === 0 && !hasTimedOut) || (seesAll && used <= limit)) {
      yield `letter: ${name} is a dead letter after ${failures} failures of its own`
    }
  }
  const isCountedOnce = record.happenings.every(({ kind }) => ["stop", "join", "pause", "outage"].includes(kind)) &&
    !record.happenings.some((it) => rewinds(history, it))
  // The option `retry` belongs to one loop, so the next loop begins with attempt 1.
  const stops = record.happenings.filter(({ from, kind, target }) =>
    kind === "stop" && attempts.some(({ start, worker }) => worker === target && start.millis <= from) &&
    from <= attempts.at(-1)!.start.millis
  )
  if (loop === "run" && isCountedOnce && failures > (limit + 1) * (retries + 1) + stops.length * retries) {
    yield `limit: ${name} has failed ${failures} times`
  }
}

/** The longest time between `from` and `to` in which a worker runs no call. */
const longestIdleMillis = ({ attempts }: Record, worker: string, from: number, to: number) => {
  let longest = 0
  let busyUntil = from
  for (const { end, start } of attempts.filter((it) => it.worker === worker && it.start.millis <= to)) {
    longest = Math.max(longest, start.millis - busyUntil)
    busyUntil = Math.max(busyUntil, end?.millis ?? Infinity)
  }
  return longest
}

/** From when on an attempt's worker has surely been in no outage. A success ends only that of its own loop. */
const outageEndBefore = ({ loops }: History, { attempts }: Record, { start, worker }: Attempt): number => {
  const earlier = attempts.filter((it) => it.worker === worker && it.start.tick < start.tick)
  const failures = earlier.filter(({ pause }) => pause === "outage")
  if (failures.length === 0) return -Infinity
  const lastTick = Math.max(...failures.map(({ end }) => end!.tick))
  const success = earlier.find((it) => it.outcome === "ok" && it.start.tick > lastTick)
  return loops === 1 && success !== undefined ? success.end!.millis : Infinity
}

/** Compares each attempt that has ended in a pause with the message's next one. */
function* faultsOfPauses(history: History, record: Record, send: Send, noticeMillis: number) {
  const attempts = record.attempts.filter((attempt) => attempt.send === send)
  for (const [i, next] of attempts.entries()) {
    // Two consumers of a non-durable subscription can each have a copy, and a pause concerns only the consumer that has asked for it.
    const paused = attempts.slice(0, i).findLast(({ worker }) => history.durable || worker === next.worker)
    if (paused?.outcome !== "paused") continue
    const { end, pause, redeliveryCount, start, worker } = paused
    const meets = (isOfKind: (happening: Happening) => boolean) =>
      record.happenings.some((it) =>
        isOfKind(it) && it.from <= next.start.millis && start.millis <= it.to + noticeMillis
      )
    if (meets((it) => rewinds(history, it))) continue
    // A failed fetch of the value is a nack.
    const mayMissStore = meets(({ kind }) => kind === "storeDown")
    if (next.redeliveryCount > redeliveryCount && !mayMissStore) {
      yield `attempt: a pause has raised the count of ${send.name}`
    }

    if (pause === undefined || meets(({ kind, target }) => kind === "stop" && target === worker)) continue
    if (pause !== "outage" && next.start.millis + roundingMillis < end!.millis + pause.retryAfter) {
      yield `early: ${send.name} comes again after ${Math.round(next.start.millis - end!.millis)} ms`
    }

    const isFirstOfKey = !record.attempts.some((it) =>
      it.start === start && it.send.key === send.key && it.send.place < send.place
    )
    if (!isFirstOfKey || mayMissStore || meets(({ kind }) => kind === "pause")) continue
    const dueAt = end!.millis + (pause === "outage" ? longestOutagePauseMillis : pause.retryAfter)
    const idleFrom = (from: number) => longestIdleMillis(record, worker, Math.max(dueAt, from), next.start.millis)
    const isIdle = idleFrom(dueAt) > longestProbePauseMillis + noticeMillis ||
      idleFrom(outageEndBefore(history, record, next)) > noticeMillis
    if (isIdle) yield `overdue: ${send.name} is due, and ${worker} is idle`
  }
}

export const faultsOf = (history: History, record: Record, noticeMillis: number): ReadonlyArray<Fault> => {
  const about = (key: string | undefined, texts: Iterable<string>) => Array.from(texts, (text) => ({ key, text }))
  const keys = [...Map.groupBy(history.sends, ({ key }) => key)].filter(([key]) => key !== undefined)
  const open = unended(history, record).filter(({ name }) => !record.letters.has(name))
  return [
    ...keys.flatMap(([key, sends]) => about(key, faultsOfKey(history, record, sends, noticeMillis))),
    ...about((open.find(({ flaw }) => flaw !== "outlasts" && flaw !== "criesOutage") ?? open[0])?.key, record.faults),
    ...history.sends.flatMap((send) => about(send.key, faultsOfMessage(history, record, send))),
    ...history.sends.flatMap((send) => about(send.key, faultsOfPauses(history, record, send, noticeMillis)))
  ]
}

/** The first faults, the options, and what has happened to the key of the first fault. */
export const explain = (history: History, record: Record, faults: ReadonlyArray<Fault>): string => {
  const { bursts: _, sends, troubles: __, ...options } = history
  const own = sends.filter(({ key }) => key === faults[0].key)
  const since = (millis: number) => Math.round(millis - record.beganAt)
  const calls = Map.groupBy(record.attempts.filter(({ send }) => own.includes(send)), ({ start }) => start)
  const events = [
    ...Array.from(calls.values(), (call) => {
      const [{ end, start, worker }] = call
      const names = call.map(({ outcome, redeliveryCount, send }) => `${send.name}#${redeliveryCount} ${outcome}`)
      return [start.millis, `to ${end && since(end.millis)} ${worker}: ${names.join(", ")}`] as const
    }),
    ...record.happenings.map(({ from, kind, target, to }) => [from, `to ${since(to)} ${kind} ${target}`] as const),
    ...own.flatMap(({ name }) =>
      record.letters.has(name) ? [[record.letters.get(name)!, `letter ${name}`] as const] : []
    )
  ].sort(([a], [b]) => a - b).map(([at, text]) => `  ${since(at)} ${text}`)
  const described = own.map(({ flaw, isLarge, name, times }) =>
    `${name}${isLarge ? "+" : ""}${flaw === undefined ? "" : `(${flaw} ${times})`}`
  )
  return [
    `seed ${history.seed}: ${[...new Set(faults.map(({ text }) => text))].slice(0, 3).join("; ")}`,
    `  ${JSON.stringify(options).replaceAll("\"", "")}`,
    `  warnings: ${[...record.warnings].join(" ")}`,
    `  sent (+ is large): ${described.join(" ")}`,
    ...events.length > 60 ? [...events.slice(0, 50), "  …", ...events.slice(-10)] : events
  ].join("\n")
}
