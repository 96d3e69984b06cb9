/** A history: what is sent, which messages fail, how they are consumed, and what happens meanwhile. A seed decides all of it. */
import { Effect, Random } from "effect"

/**
 * - `fails`, `dies`, `nacks`: the handler fails, has a defect, or nacks the message itself.
 * - `overruns`: the handler succeeds, but only after the ack timeout or the `timeout` of promises.
 * - `relapses`: the handler succeeds, and fails at the first repeat.
 * - `undecodable`: the codec fails.
 * - `rejected`: the handler fails, and `onFailure` ends the message.
 * - `outlasts`: the handler fails until the messages of all other keys have ended.
 */
export type Flaw = "fails" | "dies" | "nacks" | "overruns" | "relapses" | "undecodable" | "rejected" | "outlasts"

export interface Send {
  /** The key and the message's place in it, as in `a3`. Messages without a key are `_0`, `_1` and so on. */
  readonly name: string
  readonly key: string | undefined
  readonly place: number
  readonly isLarge: boolean
  readonly handlerMillis: number
  readonly flaw: Flaw | undefined
  /** How many attempts meet the flaw. */
  readonly times: number
}

export interface Trouble {
  readonly kind: "stop" | "pause" | "join" | "leave" | "kill" | "cut" | "unload" | "storeDown" | "lettersRefused"
  readonly at: number
  /** Chooses the worker or the partition. */
  readonly pick: number
}

/** What a history must do without. */
export interface Limits {
  /** The clock is real, so no pause may take a minute. */
  readonly isReal: boolean
  /** Before Pulsar 4.0, a consumer that joins Key_Shared waits for all earlier entries. */
  readonly joinersWait: boolean
}

export type History = ReturnType<typeof historyOf>

/** From this size on, a value is chunked or stored. */
export const largeBytes = 2000

export const historyOf = (seed: number, { isReal, joinersWait }: Limits) => {
  const random = Effect.runSync(Random.withSeed(Effect.service(Random.Random), seed))
  const below = (count: number) => Math.floor(random.nextDoubleUnsafe() * count)
  const oneOf = <const A>(...values: ReadonlyArray<A>) => values[below(values.length)]
  const oneIn = (count: number) => below(count) === 0

  const type = oneOf("exclusive", "failover", "keyShared", "keyShared")
  const api = oneOf("effect", "promises")
  const loop = oneOf("run", "run", "runBatches", "runTransactions")
  const wanted = oneOf("small", "small", "chunks", "transfers", "streams", "claims")
  const mayWait = joinersWait && type === "keyShared"
  const payloads = mayWait && wanted !== "claims" ? "small" : wanted
  const maxRedeliverCount = oneOf(undefined, undefined, 2)
  const pauses = oneOf("default", "nackDelay", "nackBackoff")
  const hasOptions = loop !== "runTransactions"
  const timeLimit = hasOptions ? oneOf(undefined, "ackTimeout", api === "promises" ? "timeout" : undefined) : undefined
  const onFailure = hasOptions ? oneOf(undefined, "deadLetter", "ack") : undefined
  const maxReceiveBytes = oneIn(6) ? 4 * largeBytes : undefined

  const flaws: Array<Flaw> = ["fails", "fails", "dies", "relapses"]
  if (hasOptions) flaws.push("nacks")
  if (timeLimit !== undefined) flaws.push("overruns", "overruns")
  if (onFailure !== undefined) flaws.push("rejected")
  if (payloads === "small" || payloads === "chunks" || payloads === "claims") flaws.push("undecodable")

  const keys = [..."abcdefghijkl".slice(0, oneOf(1, 3, 6, 12)), ...oneIn(4) ? ["_"] : []]
  const count = 20 + below(60)
  const flawed = 1 + below(8)
  // A full budget stops the other keys too, and a limit would end the message.
  const canOutlast = maxRedeliverCount === undefined && maxReceiveBytes === undefined && !mayWait
  const outlasting = canOutlast && oneIn(2) ? below(count / 2) : undefined
  const places = new Map<string, number>()
  let key = keys[0]
  const sends = Array.from({ length: count }, (_, i): Send => {
    // A key that repeats makes a batch.
    if (!oneIn(3)) key = oneOf(...keys)
    const place = places.get(key) ?? 0
    places.set(key, place + 1)
    const flaw = i === outlasting ? "outlasts" : below(count) < flawed ? oneOf(...flaws) : undefined
    const isHopeless = maxRedeliverCount !== undefined && flaw !== "overruns" && oneIn(3)
    return {
      name: `${key}${place}`,
      key: key === "_" ? undefined : key,
      place,
      isLarge: payloads !== "small" && oneIn(3),
      handlerMillis: oneOf(0, 0, 1, 10, 40, 200),
      flaw,
      times: flaw === "rejected" || isHopeless ? Infinity : 1 + below(2)
    }
  })
  const bursts: Array<{ readonly after: number; readonly sends: ReadonlyArray<Send> }> = []
  for (const rest = [...sends]; rest.length > 0;) {
    bursts.push({ after: oneOf(0, 20, 300, 900), sends: rest.splice(0, 1 + below(25)) })
  }

  const kinds: Array<Trouble["kind"]> = ["stop", "stop", "pause", "leave", "kill", "cut", "unload"]
  if (type !== "exclusive") kinds.push("join", "join")
  const troubles = Array.from({ length: oneOf(0, 1, 2, 4) }, (): Trouble => {
    return { kind: oneOf(...kinds), at: below(4000), pick: below(12) }
  })
  if (payloads === "claims") troubles.push({ kind: "storeDown", at: below(1500), pick: 0 })
  const hasLetters = maxRedeliverCount !== undefined || onFailure === "deadLetter"
  if (hasLetters && !isReal && oneIn(3)) troubles.push({ kind: "lettersRefused", at: 0, pick: 0 })

  return {
    seed,
    type,
    api,
    loop,
    payloads,
    concurrency: oneOf(undefined, 2, 8),
    maxMessages: oneOf(undefined, 3, 10),
    partitions: oneOf(0, 0, 3),
    workers: type === "exclusive" ? 1 : oneOf(1, 2, 3),
    keyedBy: oneOf("key", "key", "orderingKey"),
    pauses: pauses === "default" && isReal && maxRedeliverCount !== undefined ? "nackDelay" as const : pauses,
    maxRedeliverCount,
    hasLetters,
    onFailure,
    timeLimit,
    retries: api === "promises" && hasOptions && oneIn(3) ? 1 : undefined,
    // A promise that outlives its `timeout` would also outlive a loop that doesn't drain.
    drainTimeout: timeLimit !== "timeout" && oneIn(3) ? 0 : undefined,
    receiverQueueSize: oneOf(undefined, undefined, 4),
    maxReceiveBytes,
    batchIndexAck: oneIn(4),
    decodeConcurrency: payloads === "claims" ? oneOf(undefined, 4) : undefined,
    latency: isReal ? 0 : oneOf(0, 1, 15),
    sends,
    bursts,
    troubles: troubles.toSorted((a, b) => a.at - b.at)
  }
}
