/**
 * A consuming program and what happens to it, as a pure function of a seed.
 */
import { random } from "../chaos/Schedule.ts"

export const ways = [
  "receive",
  "receiveBatch",
  "stream",
  "run",
  "runBatches",
  "runTransactions",
  "receive in a transaction",
  "stream in a transaction"
] as const

/** What the application does with a message in one attempt. */
export type Behaviour =
  | "succeed"
  /** Succeeds well within every time limit. */
  | "slow"
  /** Succeeds after the ack timeout, or after the transaction's timeout. */
  | "late"
  | "fail"
  | "die"
  | "nack"
  | "nackById"
  | "ackThenFail"
  | "deadLetter"

export interface Scenario {
  readonly seed: number
  readonly way: typeof ways[number]
  readonly type: "exclusive" | "failover" | "shared" | "keyShared"
  readonly shape: "plain" | "batched" | "chunked"
  readonly hasAckTimeout: boolean
  readonly hasDeadLetters: boolean
  readonly batchIndexAck: boolean
  readonly concurrency: number
  /** The behaviour in each attempt of each message. The last one repeats. */
  readonly scripts: ReadonlyArray<ReadonlyArray<Behaviour>>
  /** The connection is lost during these attempts, counted over all messages. */
  readonly cuts: ReadonlyArray<number>
  /** On Failover, another consumer becomes active for a while during this attempt. */
  readonly takeover: number | undefined
}

export const scenarioOf = (seed: number): Scenario => {
  const next = random(seed)
  const pick = <A>(...choices: ReadonlyArray<A>): A => choices[Math.floor(next() * choices.length)]
  const some = <A>(most: number, make: () => A) => Array.from({ length: Math.floor(next() * (most + 1)) }, make)
  const way = ways[seed % ways.length]
  const type = pick("exclusive", "failover", "shared", "shared", "keyShared")
  const shape = pick("plain", "batched", "batched", "chunked")
  const hasDeadLetters = (type === "shared" || type === "keyShared") && next() < 0.7
  const hasAckTimeout = next() < 0.5
  const behaviours: ReadonlyArray<Behaviour> = [
    ...["slow", "late", "fail", "fail", "die", "nack", "nackById", "ackThenFail"] as const,
    ...hasDeadLetters ? ["deadLetter"] as const : []
  ]
  // A Stream that fails gives its message to the next Stream, so only an ack timeout ends a poison message there.
  const mayPoison = hasDeadLetters && (hasAckTimeout || !way.startsWith("stream"))
  const script = (): ReadonlyArray<Behaviour> =>
    next() < 0.6
      ? [pick("succeed", "succeed", "slow")]
      : [...some(2, () => pick(...behaviours)), mayPoison && next() < 0.3 ? pick("fail", "die", "nack") : "succeed"]
  return {
    seed,
    way,
    type,
    shape,
    hasAckTimeout,
    hasDeadLetters,
    // `withTransaction` on a part of a batch needs it.
    batchIndexAck: shape === "batched" && (way.endsWith("in a transaction") || next() < 0.3),
    concurrency: pick(1, 1, 3),
    scripts: [script(), script(), ...some(8, script)],
    cuts: next() < 0.4 ? some(2, () => Math.floor(next() * 12)) : [],
    takeover: type === "failover" && next() < 0.7 ? pick(0, 1, 2) : undefined
  }
}

/** Scenarios that chance seldom makes: transactions that cut batches before an unload, and takeovers with a full queue. */
export const rareScenarioOf = (seed: number): Scenario => {
  const cutsBatches = seed % 2 === 0
  const loops = ["run", "runBatches", "runTransactions", "stream"] as const
  return {
    ...scenarioOf(seed),
    way: cutsBatches ? "runTransactions" : loops[(seed >> 1) % loops.length],
    type: cutsBatches && seed % 4 === 0 ? "exclusive" : "failover",
    shape: "batched",
    hasDeadLetters: false,
    batchIndexAck: true,
    concurrency: 1,
    scripts: Array.from({ length: 16 }, () => ["succeed"]),
    cuts: cutsBatches ? [1 + (seed >> 2) % 2] : [],
    takeover: cutsBatches ? undefined : 1
  }
}
