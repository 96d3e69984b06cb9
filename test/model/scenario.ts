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
    cuts: next() < 0.4 ? some(2, () => Math.floor(next() * 12)) : []
  }
}
