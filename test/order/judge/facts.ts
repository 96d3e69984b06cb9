/** What all rules ask about a record. Pure. */
import { keyOf } from "../../../src/MessageId.ts"
import type { Send } from "../draw/sends.ts"
import { isDurableRun } from "../draw/setUp.ts"
import type { History } from "../history.ts"
import type { Attempt, Delivery, Happening, Loss, Moment, Record } from "../record.ts"

export interface Facts {
  readonly history: History
  readonly record: Record
  /** How long the news of a loss may take to reach a worker, and its interruption to reach a handler. */
  readonly noticeMillis: number
}

export interface Fault {
  /** It begins with the kind of the fault, as in `overlap: …`. */
  readonly text: string
  /** The message that has suffered it. */
  readonly send?: Send | undefined
  /** The attempts that show it. */
  readonly attempts?: ReadonlyArray<Attempt>
}

/** The client's clock and Node's timers each count whole milliseconds. */
export const roundingMillis = 2

/** A call counts as running once a worker has taken it, and its handler begins up to this much later. */
export const slackOf = ({ noticeMillis }: Facts) => noticeMillis / 50

export const kindOf = ({ text }: Fault) => text.split(":")[0]

/** The messages of one key in one call of a handler. */
export type Call = ReadonlyArray<Attempt>

/** A key's messages and their attempts, each in their order. */
export interface Lane {
  readonly sends: ReadonlyArray<Send>
  readonly attempts: ReadonlyArray<Attempt>
  readonly calls: ReadonlyArray<Call>
}

export const callsOf = (attempts: ReadonlyArray<Attempt>): ReadonlyArray<Call> => [
  ...Map.groupBy(attempts, ({ start }) => start).values()
]

export const keepsNewest = (history: History) => isDurableRun(history) && history.ordering !== "none"

// ---- attempts --------------------------------------------------------------------------------------------------

const never: Moment = { millis: Infinity, tick: Infinity }

export const endOf = ({ end }: Attempt) => end ?? never

export const isOverBefore = (attempt: Attempt, { start }: Attempt) => endOf(attempt).tick < start.tick

export const hasSucceeded = ({ outcome }: Attempt) => outcome === "ok" || outcome === "late"

/** Whether its message needs no further attempt. */
export const hasEnded = (it: Attempt) => hasSucceeded(it) || it.outcome === "dropped" || it.hasAcked === true

export const attemptsOf = ({ record }: Facts, send: Send) => record.attempts.filter((it) => it.send === send)

/** The attempts of the same call, whatever their keys. */
export const groupOf = ({ record }: Facts, { start }: Attempt) => record.attempts.filter((it) => it.start === start)

/** Whether no seek has voided an attempt by then. */
export const counts = ({ seeks }: Record, { start }: Attempt, tick = Infinity) =>
  !seeks.some((seek) => start.tick < seek.tick && seek.tick < tick)

/** The messages that no handler has ended since the latest seek. */
export const unended = ({ sends }: History, record: Record): ReadonlyArray<Send> =>
  sends.filter((send) => !record.attempts.some((it) => it.send === send && hasEnded(it) && counts(record, it)))

// ---- messages --------------------------------------------------------------------------------------------------

export const lettersOf = ({ record }: Facts, { name }: Send) => record.letters.get(name) ?? []

/** When a skip or an expiry has begun to remove a message. */
export const removalOf = ({ record }: Facts, { name }: Send) => record.removals.get(name)?.from ?? Infinity

/** Whether a message has become a dead letter, or has been removed, by this time. */
export const isGoneBy = (facts: Facts, send: Send, millis: number) =>
  Math.min(removalOf(facts, send), ...lettersOf(facts, send)) <= millis

export const partOf = ({ record }: Facts, { name }: Send) => record.stored.get(name)?.part

export const shareEntry = (facts: Facts, a: Send, b: Send) => {
  const [one, other] = [a, b].map(({ name }) => facts.record.stored.get(name)!)
  return one.part === other.part && keyOf(one.id) === keyOf(other.id)
}

/** The arrivals of a message at a worker. For a chunked message they are those of its last chunk. */
export const deliveriesOf = ({ record }: Facts, { name }: Send, worker: string): ReadonlyArray<Delivery> => {
  const stored = record.stored.get(name)
  const entry = stored && keyOf(stored.id)
  return record.deliveries.filter((it) => it.entry === entry && it.worker === worker && it.part === stored!.part)
}

/** The latest arrival of an attempt's message before that attempt. */
export const deliveryOf = (facts: Facts, { send, start, worker }: Attempt): Delivery | undefined =>
  deliveriesOf(facts, send, worker).findLast(({ at }) => at.tick < start.tick)

// ---- troubles --------------------------------------------------------------------------------------------------

/** Whether such a trouble, or the news of it, falls between two times. */
export const meets = (facts: Facts, from: number, to: number, isOfKind: (happening: Happening) => boolean) =>
  facts.record.happenings.some((it) => isOfKind(it) && it.from <= to && from <= it.to + facts.noticeMillis)

/**
 * Only a trouble excuses a lost connection. A broker also ends the connection of a client that breaks the protocol, and of one that asks
 * about a consumer which an unload has just removed.
 */
const hasReason = (facts: Facts, { at, cause, wasAsking = false, worker }: Loss) =>
  cause !== "connection" ||
  meets(
    facts,
    at.millis,
    at.millis,
    ({ kind, target }) => kind === "crash" || (kind === "cut" && target === worker) || (kind === "unload" && wasAsking)
  )

/** The losses of an attempt's worker that concern its message. */
export const lossesOf = (facts: Facts, { send, worker }: Attempt): ReadonlyArray<Loss> =>
  facts.record.losses.filter((it) => it.worker === worker && it.part === partOf(facts, send) && hasReason(facts, it))

/** Until then a worker may begin a message that it has lost. */
const goesOnUntil = ({ history, record }: Facts, { at, cause, part, worker }: Loss): Moment => {
  if (keepsNewest(history) && cause !== "rewound") return at
  // The others work off their queues until the broker delivers again. Only then does a rewind without a takeover show.
  return record.deliveries.find((it) => it.worker === worker && it.part === part && it.at.tick > at.tick)?.at ?? never
}

/** The losses in spite of which an attempt has run. */
export const lossesDuring = (facts: Facts, attempt: Attempt) =>
  lossesOf(facts, attempt).filter((loss) =>
    loss.at.tick < endOf(attempt).tick && attempt.start.tick < goesOnUntil(facts, loss).tick
  )

/**
 * Whether the broker may have *rewound* an attempt's message between that attempt and a later time: its own worker has lost it, or the
 * broker has gone back. What happens to another worker or to another partition is no rewind.
 */
export const isRewound = (facts: Facts, attempt: Attempt, to: number, from = attempt.start.millis): boolean => {
  const { history: { durable, loop }, noticeMillis } = facts
  // A non-durable consumer that never acknowledges resumes after its latest message.
  const resumes = !durable && loop === "receive"
  const goesBack = ({ kind, target }: Happening) =>
    kind === "seek" || (!resumes && (kind === "crash" || (kind === "unload" && target === partOf(facts, attempt.send))))
  return meets(facts, from, to, goesBack) ||
    lossesOf(facts, attempt).some((loss) =>
      !(resumes && (loss.cause === "connection" || loss.cause === "closed")) && loss.at.millis <= to + noticeMillis &&
      from <= goesOnUntil(facts, loss).millis
    )
}

/** Whether a rewind may have interrupted an attempt's call. One partition's rewind interrupts the whole group. */
export const mayBeInterrupted = (facts: Facts, attempt: Attempt) =>
  groupOf(facts, attempt).some((it) => isRewound(facts, it, endOf(it).millis))
