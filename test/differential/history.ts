/** The life of one topic, made from a seed. Pure. The seed decides the steps; the timing is the machine's. */
import { random } from "../chaos/Schedule.ts"

export const sideNames = ["java", "ours"] as const
export type SideName = typeof sideNames[number]

/** The options that both clients use. */
export interface Setup {
  /** 0: a topic without partitions. */
  readonly partitions: number
  readonly type: "exclusive" | "failover" | "shared"
  readonly isCumulative: boolean
  readonly batchIndexAck: boolean
  readonly queueSize: number
  /** Of the reader, and of a consumer that is not shared. */
  readonly readCompacted: boolean
}

/** Whether the consumer reads the compacted topic. */
export const readsCompacted = ({ readCompacted, type }: Setup): boolean => readCompacted && type !== "shared"

export interface Send {
  readonly by: SideName
  readonly shape: "plain" | "batched" | "chunked" | "delayed"
  readonly isEncrypted: boolean
  /** From 0 to 1: which of the partitions. */
  readonly where: number
  readonly messages: ReadonlyArray<{ readonly key: number | undefined; readonly value: "text" | "null" | "empty" }>
}

const operations = ["compact", "unload", "trim", "expire", "recreate", "addPartition"] as const

export type Step =
  /** The producers send at the same time. */
  | { readonly _tag: "send"; readonly sends: ReadonlyArray<Send> }
  /** Consumers and readers take so many messages, and the consumers acknowledge them. */
  | { readonly _tag: "take"; readonly count: number }
  | { readonly _tag: "skip"; readonly entries: number | "all" }
  /** A number from 0 to 1 picks one of the stored messages. */
  | { readonly _tag: "reset"; readonly to: number | "earliest" }
  /** Each connection ends after so many more bytes from the broker. */
  | { readonly _tag: "cut"; readonly afterBytes: number }
  /** No connection until `restore` or `check`. */
  | { readonly _tag: "outage" | "restore" }
  /** Everybody reads to the end, and the two clients are compared. */
  | { readonly _tag: "check" }
  | { readonly _tag: typeof operations[number] }

export interface History {
  readonly seed: number
  readonly setup: Setup
  readonly steps: ReadonlyArray<Step>
}

const keyCount = 6

export const makeHistory = (seed: number): History => {
  const next = random(seed)
  const below = (limit: number) => Math.floor(next() * limit)
  const oneOf = <const A>(...choices: ReadonlyArray<A>): A => choices[below(choices.length)]

  const type = oneOf("exclusive", "exclusive", "failover", "shared")
  const setup: Setup = {
    partitions: oneOf(0, 0, 0, 1, 2),
    type,
    isCumulative: type !== "shared" && next() < 0.4,
    batchIndexAck: next() < 0.5,
    // A broker can stall a Shared subscription whose permits run out among chunks (docs/chunking.md).
    queueSize: oneOf(type === "shared" ? 1000 : 4, 1000),
    readCompacted: next() < 0.4
  }

  const sendOf = (shape: Send["shape"]): Send => ({
    by: oneOf(...sideNames),
    shape,
    isEncrypted: next() < 0.15,
    where: next(),
    messages: Array.from({ length: shape === "batched" ? 3 + below(10) : 1 + below(4) }, () => ({
      key: next() < 0.1 ? undefined : below(keyCount),
      value: shape === "chunked" || next() < 0.8 ? "text" : oneOf("null", "empty")
    }))
  })
  const anySend = () => sendOf(oneOf("plain", "plain", "plain", "batched", "batched", "batched", "chunked", "delayed"))
  const send = (): Step => ({
    _tag: "send",
    sends: oneOf(true, true, true, true, false) ? [anySend()] : [sendOf("chunked"), anySend()]
  })
  const take = (): Step => ({ _tag: "take", count: 1 + below(12) })
  const reset = (): Step => ({ _tag: "reset", to: oneOf<number | "earliest">("earliest", next()) })
  const skip = (): Step => ({ _tag: "skip", entries: oneOf<number | "all">("all", 1 + below(5)) })
  const cut = (): Step => ({ _tag: "cut", afterBytes: oneOf(0, below(3000)) })
  const operation = (): Step => ({ _tag: oneOf(...operations) })
  const any = (): Step => oneOf(send, send, send, send, take, take, operation, operation, operation, reset, skip, cut)()
  const some = (step: () => Step) => Array.from({ length: 1 + below(4) }, step)
  const check: Step = { _tag: "check" }

  /** Single steps alone would seldom reach the states that old topics are in. */
  const phrase = (): ReadonlyArray<Step> =>
    oneOf<() => ReadonlyArray<Step>>(
      () => some(any),
      () => some(any),
      () => [...some(any), check],
      () => [{ _tag: "outage" }, ...some(any), ...some(any), { _tag: "restore" }],
      () => [send(), { _tag: "compact" }, { _tag: "take", count: 1000 }, { _tag: "trim" }],
      () => [
        { _tag: "outage" },
        send(),
        { _tag: "compact" },
        { _tag: "expire" },
        { _tag: "trim" },
        { _tag: "restore" }
      ],
      () => [{ _tag: "send", sends: [sendOf("batched")] }, take(), reset()]
    )()

  return { seed, setup, steps: [send(), ...Array.from({ length: 5 }, phrase).flat(), check] }
}
