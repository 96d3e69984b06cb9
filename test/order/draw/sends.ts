/** Draws a history's messages, and what their handlers do. */
import { type Dice, diceOf } from "./dice.ts"
import { mayRemove, type SetUp } from "./setUp.ts"

/**
 * - `fails`, `dies`, `nacks`: the handler fails, has a defect, or nacks the message itself.
 * - `overruns`: the handler succeeds, but only after the ack timeout or the `timeout` of promises.
 * - `relapses`: the handler succeeds, and fails at the first repeat.
 * - `undecodable`: the codec fails.
 * - `rejected`: the handler fails, and `onFailure` ends the message.
 * - `outlasts`: the handler fails until the messages of all other keys have ended.
 * - `throttled`: the handler fails, and `onFailure` returns `{ retryAfter }`.
 * - `criesOutage`: like `outlasts`, but `onFailure` returns `"outage"`.
 * - `straggles`: like `throttled`, until the last trouble is over.
 * - `stuck`: the handler fails until long after a skip or an expiry has removed the message.
 * - `stuckThrottled`: like `stuck`, but `onFailure` returns `{ retryAfter }`.
 * - `down`: like `throttled`, until the good messages of all other topics have ended.
 */
export type Flaw =
  | "fails"
  | "dies"
  | "nacks"
  | "overruns"
  | "relapses"
  | "undecodable"
  | "rejected"
  | "outlasts"
  | "throttled"
  | "criesOutage"
  | "straggles"
  | "stuck"
  | "stuckThrottled"
  | "down"

export interface Send {
  /** The key and the message's place in it, as in `a3`. Messages without a key are `_0`, `_1` and so on. */
  readonly name: string
  /** The index of its topic. From 1 on it begins the name and the key, as in `2/a3`. */
  readonly topic: number
  /** With `ordering: "partition"` it stands for the partition, whose messages have several keys on the wire. */
  readonly key: string | undefined
  readonly place: number
  readonly isLarge: boolean
  /** How long its handler takes, whether it then succeeds or fails. */
  readonly handlerMillis: number
  readonly flaw: Flaw | undefined
  /** How many attempts meet the flaw. */
  readonly times: number
  /** What its `{ retryAfter }` pauses, if not the key. */
  readonly scope?: "topic" | undefined
}

/** The messages of one `sendAll`, and the time since the one before. */
export interface Burst {
  readonly after: number
  readonly sends: ReadonlyArray<Send>
}

/** Whether a message never fails in a way that uses an attempt, so that it must be handled in the end. */
export const isBlameless = (send: Send) => send.flaw === undefined || (asksForPause(send) && !isStuck(send))

export const isThrottled = (flaw: Flaw | undefined) =>
  flaw === "throttled" || flaw === "straggles" || flaw === "stuckThrottled" || flaw === "down"

export const asksForPause = ({ flaw }: Send) => isThrottled(flaw) || flaw === "criesOutage"

export const isStuck = ({ flaw }: Pick<Send, "flaw">) => flaw === "stuck" || flaw === "stuckThrottled"

/** Whether a message fails until other keys have ended, or until a trouble has met it. */
export const isLasting = (send: Pick<Send, "flaw">) =>
  isStuck(send) || send.flaw === "outlasts" || send.flaw === "criesOutage" || send.flaw === "straggles"

/** A full budget stops the other keys too. */
export const othersGoOn = ({ loop, maxReceiveBytes }: SetUp) => loop !== "receive" && maxReceiveBytes === undefined

const keysOf = ({ family, ordering, partitions }: SetUp, { oneIn, oneOf }: Dice) =>
  ordering === "partition"
    ? [..."abc".slice(0, Math.max(1, partitions))]
    : [..."abcdefghijkl".slice(0, family === "mixed" ? oneOf(3, 6) : oneOf(1, 3, 6, 12)), ...oneIn(4) ? ["_"] : []]

/** The flaws that any number of messages can have. */
const passingFlawsOf = ({ loop, onFailure, payloads, timeLimit }: SetUp): ReadonlyArray<Flaw> => {
  const flaws: Array<Flaw> = ["fails", "fails", "dies", "relapses", "throttled", "throttled"]
  if (loop !== "runTransactions") flaws.push("nacks")
  if (timeLimit !== undefined) flaws.push("overruns", "overruns")
  if (onFailure !== undefined) flaws.push("rejected")
  if (payloads !== "streams" && payloads !== "transfers") flaws.push("undecodable")
  return flaws
}

/** The flaws that wait for something else. A history has only one such message, because two could wait for each other. */
const lastingFlawsOf = (setUp: SetUp): ReadonlyArray<Flaw> => {
  const flaws: Array<Flaw> = []
  if (othersGoOn(setUp)) flaws.push("criesOutage")
  // A limit would end the message.
  if (othersGoOn(setUp) && setUp.maxRedeliverCount === undefined) flaws.push("outlasts", "outlasts", "outlasts")
  if (mayRemove(setUp)) flaws.push(setUp.maxRedeliverCount === undefined ? "stuck" : "stuckThrottled", "stuckThrottled")
  return flaws
}

const ordinarySends = (setUp: SetUp, dice: Dice, hasStraggler: boolean): Array<Send> => {
  const { below, oneIn, oneOf } = dice
  const keys = keysOf(setUp, dice)
  const count = 20 + below(40)
  const flawed = setUp.loop === "receive" ? 0 : 2 + below(8)
  const passing = passingFlawsOf(setUp)
  const lastingAt = hasStraggler || oneIn(3) ? undefined : below(count / 3)
  const flawAt = (i: number) =>
    i === lastingAt ? oneOf(...lastingFlawsOf(setUp)) : below(count) < flawed ? oneOf(...passing) : undefined
  // A long handler outlasts the broker's delay of a takeover on Failover.
  const longMillis = setUp.timeLimit === undefined ? 1800 : 350
  const places = new Map<string, number>()
  let key = keys[0]
  return Array.from({ length: count }, (_, i): Send => {
    // A key that repeats makes a batch.
    if (!oneIn(3)) key = oneOf(...keys)
    const place = places.get(key) ?? 0
    places.set(key, place + 1)
    const flaw = flawAt(i)
    const pauses = flaw === "throttled" || flaw === "criesOutage"
    const isHopeless = setUp.maxRedeliverCount !== undefined && flaw !== "overruns" && !pauses && oneIn(3)
    return {
      name: `${key}${place}`,
      topic: 0,
      key: key === "_" ? undefined : key,
      place,
      isLarge: setUp.payloads !== "small" && oneIn(3),
      handlerMillis: oneIn(flaw !== undefined ? 4 : setUp.family === "peers" ? 7 : 15)
        ? longMillis
        : oneOf(0, 1, 10, 40, 200, 350),
      flaw,
      // Three pauses would exceed `maxRedeliverCount` if they used attempts.
      times: flaw === "rejected" || isHopeless ? Infinity : 1 + below(pauses ? 4 : 2)
    }
  })
}

/** Keys of their own, which are throttled together. They fail so slowly that one of them is always due. */
const crowd: ReadonlyArray<Send> = Array.from("ABCDEFGHIJ", (key) => (
  { name: `${key}0`, topic: 0, key, place: 0, isLarge: false, handlerMillis: 200, flaw: "throttled", times: 5 }
))

/** A key of its own. Its batch stays half done, while later batches end. */
const straggler: Send = {
  name: "s0",
  topic: 0,
  key: "s",
  place: 0,
  isLarge: false,
  handlerMillis: 1,
  flaw: "straggles",
  times: 0
}

/** A key of its own: the first poison message is met in an outage, and the second after it, because it waits behind a good one. */
const poisonedKey = (flaw: Flaw): ReadonlyArray<Send> =>
  [flaw, undefined, flaw].map((flaw, place) => (
    { name: `p${place}`, topic: 0, key: "p", place, isLarge: false, handlerMillis: 1, flaw, times: Infinity }
  ))

export const burstsOf = (seed: number, setUp: SetUp): ReadonlyArray<Burst> => {
  const dice = diceOf("sends", seed)
  const { below, oneIn, oneOf } = dice
  const hasKeys = setUp.ordering !== "partition" && setUp.loop !== "receive"
  const hasStraggler = setUp.family === "mixed" && !oneIn(12)
  const bursts: Array<Burst> = []
  for (const rest = ordinarySends(setUp, dice, hasStraggler); rest.length > 0;) {
    bursts.push({ after: oneOf(0, 20, 300, 700), sends: rest.splice(0, 1 + below(setUp.family === "mixed" ? 10 : 20)) })
  }
  if (hasStraggler) {
    const sends = bursts.splice(0, bursts[0].sends.length < 6 ? 2 : 1).flatMap(({ sends }) => sends)
    bursts.unshift({ after: 0, sends: sends.toSpliced(below(sends.length), 0, straggler) })
  }
  if (hasKeys && oneIn(setUp.ordering === "none" ? 2 : 8)) bursts.unshift({ after: 0, sends: crowd })
  if (hasKeys && setUp.outageMillis > 0 && setUp.hasLetters) {
    const poisoned = poisonedKey(setUp.maxRedeliverCount === undefined ? "rejected" : "fails")
    // A transaction writes a dead letter when it commits the rest of the batch, which it can't in an outage.
    bursts.push({ after: oneOf(1500, 5000), sends: poisoned.slice(0, 1) }, { after: 20, sends: poisoned.slice(1) })
  }
  return bursts
}
