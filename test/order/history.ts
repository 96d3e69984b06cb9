/** A history: what is sent, which messages fail, how they are consumed, and what happens meanwhile. A seed decides all of it. */
import { Effect, Random } from "effect"

/**
 * - `fails`, `dies`, `nacks`: the handler fails, has a defect, or nacks the message itself.
 * - `overruns`: the handler succeeds, but only after the ack timeout or the `timeout` of promises.
 * - `relapses`: the handler succeeds, and fails at the first repeat.
 * - `undecodable`: the codec fails.
 * - `rejected`: the handler fails, and `onFailure` ends the message.
 * - `outlasts`: the handler fails until the messages of all other keys have ended.
 * - `throttled`: the handler fails, and `onFailure` returns `{ retryAfter }`.
 * - `criesOutage`: like `outlasts`, but `onFailure` returns `"outage"`.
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

/** Whether a message never fails in a way that uses an attempt, so that it must be handled in the end. */
export const isBlameless = ({ flaw }: Send) => flaw === undefined || flaw === "throttled" || flaw === "criesOutage"

export interface Send {
  /** The key and the message's place in it, as in `a3`. Messages without a key are `_0`, `_1` and so on. */
  readonly name: string
  /** With `ordering: "partition"` it stands for the partition, whose messages have several keys on the wire. */
  readonly key: string | undefined
  readonly place: number
  readonly isLarge: boolean
  readonly handlerMillis: number
  readonly flaw: Flaw | undefined
  /** How many attempts meet the flaw. */
  readonly times: number
}

export interface Trouble {
  readonly kind:
    | "stop"
    | "pause"
    | "join"
    | "leave"
    | "kill"
    | "cut"
    | "unload"
    /** The broker is killed, and forgets its latest acknowledgements. */
    | "crash"
    | "seek"
    | "storeDown"
    | "lettersRefused"
    /** A dependency of all keys is down, and `onFailure` returns `"outage"`. */
    | "outage"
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
  /** What the broker does with the acknowledged parts of a batch. Without it, the history chooses. */
  readonly ackSets?: AckSets
}

/** They are ignored by default before Pulsar 4.2, forgotten at an unload before 5.0.2, and stored from then on. */
export type AckSets = "ignored" | "forgotten" | "stored"

export type History = ReturnType<typeof historyOf>

/** From this size on, a value is chunked or stored. */
export const largeBytes = 2000

const diceOf = (seed: number | string) => {
  const random = Effect.runSync(Random.withSeed(Effect.service(Random.Random), seed))
  const below = (count: number) => Math.floor(random.nextDoubleUnsafe() * count)
  return {
    below,
    oneOf: <const A>(...values: ReadonlyArray<A>) => values[below(values.length)],
    oneIn: (count: number) => below(count) === 0
  }
}

/** The failures that are not a message's fault. */
export interface Waits {
  /** The pause that throttled messages ask for. Without it, none is throttled. */
  readonly retryAfter: number | undefined
  /** Whether one message has the flaw `criesOutage`. */
  readonly criesOutage: boolean
  /** The start of the trouble `outage`. */
  readonly outageAt: number | undefined
  /** Whether `onFailure` asks for a pause only for the message that has caused it, and not for its whole group. */
  readonly namesCulprit: boolean
}

/** The less usual ways to consume. A history leaves out those that don't suit its other options. */
export interface Variant {
  readonly isNonDurable?: boolean
  /** The times of the seeks to the earliest message. */
  readonly seeks?: ReadonlyArray<number>
  readonly hasTwoLoops?: boolean
  readonly isByPartition?: boolean
  readonly neverAcknowledges?: boolean
  /** Whether the producer puts several keys into a batch, as Java's does by default. */
  readonly mixesKeys?: boolean
  readonly ackSets?: AckSets
  /** The delay of each frame on the way to a real broker and back. */
  readonly lag?: number
  /** The time at which the broker is killed. */
  readonly crashAt?: number | undefined
  /** Further troubles, as in a rolling deploy. The handlers are then slower, so that most troubles meet a running one. */
  readonly deploy?: ReadonlyArray<Trouble> | undefined
  readonly waits?: Waits | undefined
}

/** It has dice of its own, so a seed with the variant `{}` is a history with none of these. */
export const variantOf = (seed: number): Variant => {
  const { below, oneIn, oneOf } = diceOf(`variant ${seed}`)
  const neverAcknowledges = oneIn(12)
  return {
    isNonDurable: neverAcknowledges ? !oneIn(4) : oneIn(5),
    seeks: Array.from({ length: oneOf(0, 0, 0, 0, 0, 0, 1, 2) }, () => below(4000)),
    hasTwoLoops: oneIn(5),
    isByPartition: oneIn(3),
    neverAcknowledges,
    mixesKeys: oneIn(2),
    ackSets: oneOf("ignored", "forgotten", "stored"),
    lag: oneOf(0, 0, 15),
    crashAt: oneIn(4) ? below(4000) : undefined,
    deploy: oneIn(2)
      ? Array.from(
        { length: 2 + below(4) },
        () => ({ kind: oneOf("join", "leave", "kill", "cut", "unload"), at: below(4000), pick: below(12) })
      )
      : undefined,
    waits: oneIn(2)
      ? {
        retryAfter: oneOf(undefined, 400, 2500),
        criesOutage: oneIn(2),
        outageAt: oneIn(3) ? undefined : below(1500),
        namesCulprit: oneIn(2)
      }
      : undefined
  }
}

/** A key of its own: the first poison message is met in an outage, and the second after it, because it waits behind a good one. */
const poisonedKey = (flaw: Flaw): ReadonlyArray<Send> =>
  [flaw, undefined, flaw].map((flaw, place) => (
    { name: `p${place}`, key: "p", place, isLarge: false, handlerMillis: 1, flaw, times: Infinity }
  ))

export const historyOf = (seed: number, limits: Limits, variant = variantOf(seed)) => {
  const { isReal, joinersWait } = limits
  const { below, oneIn, oneOf } = diceOf(seed)

  const type = oneOf("exclusive", "failover", "keyShared", "keyShared")
  const api = oneOf("effect", "promises")
  /** The loop `"receive"` takes each message, and never settles it. Nothing fails there, because its nacks would keep no order. */
  const loop = variant.neverAcknowledges ? "receive" as const : oneOf("run", "run", "runBatches", "runTransactions")
  const settles = loop !== "receive"
  const hasOptions = loop === "run" || loop === "runBatches"
  // The output of transactions must have each message once, which a seek or a forgotten subscription rules out.
  // On Key_Shared a reconnect repeats some unacknowledged messages, and the manual promises nothing else.
  const durable = !variant.isNonDurable || loop === "runTransactions" || (!settles && type === "keyShared")
  const seeks = loop === "runTransactions" ? [] : variant.seeks ?? []
  // Key_Shared spreads a partition over the workers.
  const ordering = variant.isByPartition && settles && type !== "keyShared" ? "partition" as const : undefined
  const loops = variant.hasTwoLoops && settles ? 2 : 1
  // The manual allows a seek of a non-durable subscription only without peers.
  const isAlone = type === "exclusive" || !settles || (!durable && seeks.length > 0)
  const keepsNewest = durable && hasOptions
  const deploy = keepsNewest ? variant.deploy?.filter(({ kind }) => kind !== "join" || !isAlone) : undefined
  const wanted = oneOf(
    "small",
    "small",
    "chunks",
    "transfers",
    durable ? "streams" : "chunks",
    settles ? "claims" : "small"
  )
  const mayWait = joinersWait && type === "keyShared"
  const payloads = mayWait && wanted !== "claims" ? "small" : wanted
  const maxRedeliverCount = settles ? oneOf(undefined, undefined, 2) : undefined
  const pauses = oneOf("default", "nackDelay", "nackBackoff")
  const timeLimit = hasOptions ? oneOf(undefined, "ackTimeout", api === "promises" ? "timeout" : undefined) : undefined
  const onFailure = hasOptions ? oneOf(undefined, "deadLetter", "ack") : undefined
  const maxReceiveBytes = oneIn(6) ? 4 * largeBytes : undefined
  const hasLetters = maxRedeliverCount !== undefined || onFailure === "deadLetter"
  const waits = settles ? variant.waits : undefined

  const flaws: Array<Flaw> = ["fails", "fails", "dies", "relapses"]
  if (hasOptions) flaws.push("nacks")
  if (timeLimit !== undefined) flaws.push("overruns", "overruns")
  if (onFailure !== undefined) flaws.push("rejected")
  if (payloads === "small" || payloads === "chunks" || payloads === "claims") flaws.push("undecodable")

  const keys = ordering === "partition"
    ? [..."abc".slice(0, oneOf(1, 3))]
    : [..."abcdefghijkl".slice(0, oneOf(1, 3, 6, 12)), ...oneIn(4) ? ["_"] : []]
  const count = 20 + below(60)
  const flawed = settles ? 1 + below(8) : 0
  // A full budget stops the other keys too.
  const othersGoOn = settles && maxReceiveBytes === undefined && !mayWait
  const crying = othersGoOn && waits?.criesOutage ? below(count / 2) : undefined
  // A limit would end the message, and two such messages would wait for each other.
  const canOutlast = othersGoOn && maxRedeliverCount === undefined && crying === undefined
  const outlasting = canOutlast && oneIn(2) ? below(count / 2) : undefined
  const flawAt = (i: number): Flaw | undefined => {
    if (i === outlasting) return "outlasts"
    if (i === crying) return "criesOutage"
    if (below(count) < flawed) return oneOf(...flaws)
    return waits?.retryAfter !== undefined && oneIn(15) ? "throttled" : undefined
  }
  const places = new Map<string, number>()
  let key = keys[0]
  const sends = Array.from({ length: count }, (_, i): Send => {
    // A key that repeats makes a batch.
    if (!oneIn(3)) key = oneOf(...keys)
    const place = places.get(key) ?? 0
    places.set(key, place + 1)
    const flaw = flawAt(i)
    const pauses = flaw === "throttled" || flaw === "criesOutage"
    const isHopeless = maxRedeliverCount !== undefined && flaw !== "overruns" && !pauses && oneIn(3)
    return {
      name: `${key}${place}`,
      key: key === "_" ? undefined : key,
      place,
      isLarge: payloads !== "small" && oneIn(3),
      handlerMillis: deploy === undefined ? oneOf(0, 0, 1, 10, 40, 200) : oneOf(0, 1, 10, 40, 200, 350),
      flaw,
      // Three pauses would exceed `maxRedeliverCount` if they used attempts.
      times: flaw === "rejected" || isHopeless ? Infinity : 1 + below(pauses ? 4 : 2)
    }
  })
  const bursts: Array<{ readonly after: number; readonly sends: ReadonlyArray<Send> }> = []
  for (const rest = [...sends]; rest.length > 0;) {
    bursts.push({ after: oneOf(0, 20, 300, 900), sends: rest.splice(0, 1 + below(25)) })
  }
  const isPoisoned = waits?.outageAt !== undefined && hasLetters && ordering === undefined
  const poisoned = isPoisoned ? poisonedKey(maxRedeliverCount === undefined ? "rejected" : "fails") : []
  if (isPoisoned) {
    // A transaction writes a dead letter when it commits the rest of the batch, which it can't in an outage.
    bursts.push({ after: oneOf(1500, 5000), sends: poisoned.slice(0, 1) }, { after: 20, sends: poisoned.slice(1) })
  }

  const kinds: Array<Trouble["kind"]> = ["stop", "stop", "pause", "leave", "kill", "cut", "unload"]
  if (!isAlone) kinds.push("join", "join")
  // Non-durable peers may lose messages if all of them are away at once, as the comment of `durable` says.
  const mayAllBeAway = durable || isAlone
  const away = mayAllBeAway ? [] : oneOf(["unload", "cut"], ["unload", "leave", "kill"])
  // A `receive` that is stopped in the middle of its message would drop that.
  const suitable = kinds.filter((kind) => !away.some((it) => it === kind) && (settles || kind !== "stop"))
  const troubles = Array.from({ length: oneOf(0, 1, 2, 4) }, (): Trouble => {
    return { kind: oneOf(...suitable), at: below(4000), pick: below(12) }
  }).filter(({ kind }, i, all) => mayAllBeAway || kind !== "cut" || all.findIndex((it) => it.kind === kind) === i)
  for (const at of seeks) troubles.push({ kind: "seek", at, pick: at })
  if (variant.crashAt !== undefined && keepsNewest) {
    troubles.push({ kind: "crash", at: variant.crashAt, pick: seed % 12 })
  }
  troubles.push(...deploy ?? [])
  if (payloads === "claims") troubles.push({ kind: "storeDown", at: below(1500), pick: 0 })
  if (waits?.outageAt !== undefined) troubles.push({ kind: "outage", at: waits.outageAt, pick: 0 })
  if (hasLetters && !isReal && oneIn(3)) troubles.push({ kind: "lettersRefused", at: 0, pick: 0 })

  const drawn = {
    seed,
    type,
    api,
    loop,
    loops,
    durable,
    ordering,
    payloads,
    concurrency: oneOf(undefined, 2, 8),
    maxMessages: oneOf(undefined, 3, 10),
    partitions: ordering === undefined ? oneOf(0, 0, 3) : keys.length > 1 ? keys.length : 0,
    workers: isAlone ? 1 : oneOf(1, 2, 3),
    keyedBy: ordering === undefined ? oneOf("key", "key", "orderingKey") : "key",
    pauses: pauses === "default" && isReal && maxRedeliverCount !== undefined ? "nackDelay" as const : pauses,
    maxRedeliverCount,
    hasLetters,
    onFailure,
    timeLimit,
    // Each loop counts its own retries, so with two the manual sets no limit.
    retries: api === "promises" && hasOptions && loops === 1 && oneIn(3) ? 1 : undefined,
    // A promise that outlives its `timeout` would also outlive a loop that doesn't drain.
    drainTimeout: timeLimit !== "timeout" && oneIn(3) ? 0 : undefined,
    receiverQueueSize: oneOf(undefined, undefined, 4),
    maxReceiveBytes,
    batchIndexAck: oneIn(4),
    decodeConcurrency: payloads === "claims" ? oneOf(undefined, 4) : undefined,
    latency: isReal ? variant.lag ?? 0 : oneOf(0, 1, 15),
    waits,
    outageMillis: waits?.outageAt === undefined ? 0 : isReal ? oneOf(3000, 10_000) : oneOf(3000, 20_000, 60_000),
    // The outage goes on until this message is a dead letter. That can take many probes, which are ten seconds apart.
    outageAwaits: othersGoOn && !isReal ? poisoned.at(0)?.name : undefined,
    sends: [...sends, ...poisoned],
    bursts,
    troubles: troubles.toSorted((a, b) => a.at - b.at)
  }
  const needsAckSets = drawn.batchIndexAck || loop === "runTransactions"
  const ackSets = limits.ackSets ?? (needsAckSets ? undefined : variant.ackSets)
  // The manual promises no order for mixed batches on Key_Shared, or if an unload forgets the ack sets of `batchIndexAck`.
  // In `runTransactions`, a failed message holds all keys of its batch.
  const mixesKeys = variant.mixesKeys === true && loop !== "runTransactions" && type !== "keyShared" &&
    !(drawn.batchIndexAck && ackSets === "forgotten")
  return { ...drawn, ackSets, mixesKeys }
}
