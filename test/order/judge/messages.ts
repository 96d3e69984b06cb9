/**
 * Every message ends, with its own bytes, unless a skip or an expiry removes it. Only one that has used up its own attempts is a dead
 * letter. The committed output of `runTransactions` has each message once.
 */
import type { Send } from "../draw/sends.ts"
import { timeLimitMillis } from "../draw/setUp.ts"
import type { Attempt } from "../record.ts"
import {
  attemptsOf,
  counts,
  deliveryOf,
  endOf,
  type Facts,
  type Fault,
  groupOf,
  hasEnded,
  isRewound,
  keepsNewest,
  lossesDuring
} from "./facts.ts"

const undecodedOf = ({ record }: Facts, send: Send) => record.undecoded.filter((it) => it.send === send).length

const failuresOf = (facts: Facts, send: Send) =>
  attemptsOf(facts, send).filter(({ outcome }) => outcome === "failed" || outcome === "late").length +
  undecodedOf(facts, send)

export function* wrongEnds(facts: Facts, send: Send): Iterable<Fault> {
  const { history, record } = facts
  const { name } = send
  const attempts = attemptsOf(facts, send)
  const commits = record.output.filter((other) => other === name).length
  if (commits > 1) yield { text: `output: ${name} is committed ${commits} times`, send }
  const isHandled = history.loop === "runTransactions"
    ? commits > 0
    : attempts.some((it) => hasEnded(it) && counts(record, it))
  if (!isHandled && !record.letters.has(name) && !record.removals.has(name) && record.faults.length === 0) {
    yield { text: `loss: ${name} is acknowledged, and has never ended`, send }
  }
  for (const attempt of attempts.filter((it) => it.hasWrongBytes)) {
    yield { text: `bytes: ${name} has the bytes of another message`, send, attempts: [attempt] }
  }
}

const meetsRedeliver = (facts: Facts, attempt: Attempt) =>
  lossesDuring(facts, attempt).some(({ cause }) => cause === "redeliver")

export function* earlyLetters(facts: Facts, send: Send): Iterable<Fault> {
  const { history, history: { loop, maxRedeliverCount: limit = Infinity }, record } = facts
  if (!record.letters.has(send.name) || send.flaw === "rejected") return
  const attempts = attemptsOf(facts, send)
  const failures = failuresOf(facts, send)
  // Starting over uses no attempt.
  const startsOver = (it: Attempt) =>
    keepsNewest(history) && it.outcome === "undone" && lossesDuring(facts, it).length > 0
  // A failed group uses an attempt too. So does a transaction's failed batch, which no handler sees. Without an
  // ordering the broker counts, for a whole batch.
  const used = attempts.filter((it) => it.outcome !== "ok" && it.outcome !== "paused" && !startsOver(it)).length +
    undecodedOf(facts, send)
  // A message without a key has no order, so `redeliverUnacknowledged` uses one of its attempts beside a failure.
  const isCountedTwice = send.key === undefined && attempts.some((it) => meetsRedeliver(facts, it))
  const seesAll = loop !== "runTransactions" && history.ordering !== "none" && !isCountedTwice
  // The dead letter breaks off the call that has met the ack timeout, which is a failure all the same.
  const hasTimedOut = send.flaw === "overruns" && history.timeLimit === "ackTimeout" &&
    attempts.some((own) =>
      endOf(own).millis - own.start.millis >= timeLimitMillis &&
      groupOf(facts, own).length === 1
    )
  // So is a `redeliverUnacknowledged` during a call of any other loop, as the comment of `maxRedeliverCount` says.
  const wasGivenBack = !keepsNewest(history) && attempts.some((it) => meetsRedeliver(facts, it))
  if ((failures === 0 && !hasTimedOut && !wasGivenBack) || (seesAll && used <= limit)) {
    yield { text: `letter: ${send.name} is a dead letter after ${failures} failures of its own`, send }
  }
}

export function* exceededLimits(facts: Facts, send: Send): Iterable<Fault> {
  const { history: { decodeConcurrency, loop, maxRedeliverCount: limit = Infinity, ordering, retries = 0 }, record } =
    facts
  const attempts = attemptsOf(facts, send)
  const lastAt = attempts.at(-1)?.start.millis ?? 0
  // A rewind begins the count anew, and a refused dead letter costs further attempts.
  const isCountedOnce = !attempts.some((it) => isRewound(facts, it, lastAt)) &&
    !record.happenings.some(({ kind }) =>
      // The codec doesn't know its worker.
      kind === "lettersRefused" || (send.flaw === "undecodable" && !["stop", "pause", "outage"].includes(kind))
    )
  if (loop !== "run" || ordering === "none" || !isCountedOnce) return
  // The option `retry` belongs to one loop, so the next loop begins with attempt 1.
  const stops = record.happenings.filter(({ from, kind, target, to }) =>
    kind === "stop" && attempts.some(({ start, worker }) => worker === target && start.millis <= to) && from <= lastAt
  )
  // A decoding ahead of the message's turn is no attempt.
  const failures = failuresOf(facts, send) - (decodeConcurrency === undefined ? 0 : undecodedOf(facts, send))
  if (failures > (limit + 1) * (retries + 1) + stops.length * retries) {
    yield { text: `limit: ${send.name} has failed ${failures} times`, send }
  }
}

/** A consumer asks twice in this time whether its failing messages are still in the backlog. */
const removalNoticeMillis = 61_000

/** A message that keeps failing is dropped a minute after its removal. */
export function* triesAfterRemoval(facts: Facts, send: Send): Iterable<Fault> {
  const removal = facts.record.removals.get(send.name)
  if (removal === undefined) return
  const attempts = attemptsOf(facts, send)
  for (const attempt of attempts.filter(({ start }) => start.millis > removal.to + removalNoticeMillis)) {
    // A crash can bring the message back, and a new loop holds it anew.
    const delivery = deliveryOf(facts, attempt)!
    if (delivery.at.millis > removal.to + facts.noticeMillis) continue
    const stoppedAt = facts.record.happenings.findLast((it) => it.kind === "stop" && it.target === attempt.worker)?.to
    const since = Math.max(delivery.at.millis, stoppedAt ?? -Infinity)
    const failure = attempts.find((it) =>
      it.worker === attempt.worker && it.start.millis >= since && (it.outcome === "failed" || it.pause !== undefined)
    )
    if (failure === undefined || attempt.start.millis <= endOf(failure).millis + removalNoticeMillis) continue
    return yield {
      text: `removed: ${send.name} is still tried a minute after its ${removal.kind}`,
      send,
      attempts: [attempt]
    }
  }
}
