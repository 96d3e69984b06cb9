/** Reads a topic without side effects: no topic is created, and no subscription stays. */
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Stream from "effect/Stream"
import * as Codec from "../../Codec.ts"
import type { TopicMessageId } from "../../Consumer.ts"
import type * as Encryption from "../../Encryption.ts"
import { fromPairs } from "../../internal/properties.ts"
import type { Delivery, Envelope } from "../../Message.ts"
import * as MessageId from "../../MessageId.ts"
import * as PulsarClient from "../../PulsarClient.ts"
import type { PulsarError } from "../../PulsarError.ts"
import * as Reader from "../../Reader.ts"
import * as Topic from "../../Topic.ts"
import * as TopicName from "../../TopicName.ts"
import { OnOmitted } from "./omissions.ts"
import type { Row } from "./rows.ts"
import { fewPartitions, type Share, sideBySide } from "./sideBySide.ts"

export const rawTopic = (name: string) => Topic.make(name, { codec: Codec.encoded(Codec.bytes) })

/**
 * Options that never block: nothing waits for a decryption key. The limits on chunks are lifted, because the commands take incomplete
 * messages, and a whole one without room could then count as incomplete. With a timeout of 0 no message expires.
 */
export const patientOptions = (timeoutSeconds: number) => ({
  createTopic: false,
  encryption: {
    keys: { privateKey: () => Effect.fail("the command line has no decryption keys") },
    onFailure: "consume"
  } satisfies Encryption.ConsumerOptions,
  chunks: {
    maxPendingChunkedMessages: 0,
    maxPendingChunkBytes: 0,
    expireIncompleteAfter: timeoutSeconds * 1000,
    cleanupInterval: 1000
  }
})

export interface Look extends Share {
  readonly topic: string
  readonly timeout: number
  readonly subscriptionPrefix?: string
  readonly follow?: boolean
  readonly compacted?: boolean
  readonly receiverQueueSize?: number
}

type Start = Reader.Position | ((partition: { readonly topic: string; readonly partition: number }) => Reader.Position)

const readerOptions = (look: Look, start: Start, inclusive = false) => ({
  ...patientOptions(look.timeout),
  // Create only a non-persistent topic, which exists only while it is in use.
  createTopic: !TopicName.isPersistent(look.topic),
  topic: rawTopic(look.topic),
  subscriptionPrefix: look.subscriptionPrefix ?? "effect-pulsar",
  receiverQueueSize: look.receiverQueueSize,
  maxReceiveBytes: look.maxReceiveBytes,
  readCompacted: look.compacted,
  onMissed: "skip" as const,
  onUndecodable: "skip" as const,
  start,
  inclusive
})

/** Opens any reader of a command, so that the command learns of all that it leaves out. */
const makeReader = (options: Reader.Options<Uint8Array | null>) =>
  OnOmitted.use((onOmitted) => Reader.makeWithInternals(options, { onOmitted }))

/** Opens a reader that gives a message without all its chunks as `Incomplete`, after the look's timeout. */
export const openImpatient = (...[look, start, inclusive]: Parameters<typeof readerOptions>) =>
  makeReader(readerOptions(look, start, inclusive))

/** The bytes of unfinished messages that are held. It is high, because a broker may refuse the second reading of the others. */
const maxPendingChunkBytes = 512 * 1024 * 1024

/**
 * Opens a reader that gets every whole message, however slow its producer is, and that doesn't wait at the end for an unfinished one.
 * `incomplete` gives the messages that lack chunks so far. They expire only with `follow`, where the reader's warning shows them.
 */
export const openReader = Effect.fnUntraced(function*(look: Look, start: Start, inclusive = false) {
  const options = readerOptions(look.follow === true ? look : { ...look, timeout: 0 }, start, inclusive)
  const { patientDeliveries, reader, sessions } = yield* makeReader({
    ...options,
    chunks: { ...options.chunks, maxPendingChunkBytes }
  })
  const incomplete = () =>
    sessions.flatMap(({ chunks: { held }, settings: { partition, segment, topic } }) =>
      held.filter(({ state }) => state !== "copies" && state !== "late").map(({ chunks, entries }) => {
        const [[{ chunkId, metadata, numChunks }], [{ entryId, ledgerId }]] = [chunks, entries]
        return {
          topic,
          messageId: new MessageId.MessageId(ledgerId, entryId, partition, -1, 0, undefined, undefined, segment),
          key: Object.hasOwn(metadata, "partitionKey") ? metadata.partitionKey : undefined,
          properties: fromPairs(metadata.properties),
          hasFirstChunk: chunkId === 0,
          amount: `${chunks.length} of ${numChunks} chunks`
        }
      })
    )
  return {
    ...reader,
    deliveries: patientDeliveries(false),
    deliveriesToEnd: patientDeliveries(true),
    incomplete
  }
})

export type OpenReader = Effect.Success<ReturnType<typeof openReader>>

const readAll = (look: Look, start: Start = "earliest", inclusive = false) =>
  Stream.map(
    Stream.unwrap(Effect.map(openReader(look, start, inclusive), (reader) => reader.deliveriesToEnd)),
    (message) => {
      look.onBytes?.(message.payload?.length ?? 0)
      return message
    }
  )

const compactedOnlyOf = Effect.fnUntraced(function*(look: Look) {
  const firstStored = yield* Effect.cached(Stream.runHead(readAll({ ...look, compacted: false, receiverQueueSize: 1 })))
  return Stream.takeWhileEffect(
    readAll({ ...look, compacted: true }),
    ({ messageId }) =>
      Effect.map(firstStored, (first) => Option.isNone(first) || MessageId.Order(messageId, first.value.messageId) < 0)
  )
}, Stream.unwrap)

const compactable = (topic: string) =>
  !TopicName.isPersistent(topic) || TopicName.isScalable(topic) ? Effect.succeed([]) : PulsarClient.partitions(topic)

/** The messages that only the compacted topic still has. Other readers get none of them. */
export const compactedOnly = (look: Look) =>
  Stream.flatMap(Stream.fromArrayEffect(compactable(look.topic)), (topic) => compactedOnlyOf({ ...look, topic }), {
    concurrency: fewPartitions
  })

/** Whether {@link compactedOnly} has a message. */
export const hasCompactedOnly = Effect.fnUntraced(function*(look: Look, width?: number) {
  let isFound = false
  yield* sideBySide(yield* compactable(look.topic), (topic, share) =>
    isFound ? Effect.void : Effect.map(
      Stream.runHead(compactedOnlyOf({ ...look, ...share, topic, receiverQueueSize: 1 })),
      (first) => void (isFound ||= Option.isSome(first))
    ), width)
  return isFound
})

/** The partition that a message id names. */
export const topicOf = (topic: string, { partition }: MessageId.MessageId): string =>
  partition < 0 || TopicName.partitionIn(topic) >= 0 ? topic : TopicName.partitionOf(topic, partition)

export const isEmpty = ({ entryId }: MessageId.EntryId): boolean => BigInt.asIntN(64, entryId) < 0n

export const matcher =
  (
    filter: { readonly key: Option.Option<string>; readonly property: ReadonlyArray<readonly [string, string]> }
  ) =>
  (message: Pick<Envelope, "key" | "properties">): boolean =>
    (Option.isNone(filter.key) || filter.key.value === message.key) &&
    filter.property.every(([name, value]) => message.properties[name] === value)

/**
 * Yields start positions that lie further and further before a message. They may name a ledger that doesn't exist, because
 * the broker then starts at the next one.
 */
function* startsBefore({ entryId, ledgerId, partition }: MessageId.MessageId, count: number) {
  for (let back = BigInt(count); back < entryId; back *= 8n) {
    yield new MessageId.MessageId(ledgerId, entryId - back, partition)
  }
  for (let back = 0n; back < ledgerId; back = back * 32n + 32n) {
    yield new MessageId.MessageId(ledgerId - back, 0n, partition)
  }
  yield "earliest" as const
}

/** Producers' clocks differ, so each message of a partition gets the highest time so far, which keeps the partition's order. */
const timed = <A>(items: ReadonlyArray<A>, partition: number, timeOf: (item: A) => number) => {
  let time = 0
  return items.map((item) => ({ item, partition, time: time = Math.max(time, timeOf(item)) }))
}

type Timed<A> = ReturnType<typeof timed<A>>

const inOrder = <A>(all: Timed<A>): Timed<A> => all.sort((a, b) => a.time - b.time || a.partition - b.partition)

/** Merges the messages of several partitions by time. */
export const byTime = <A>(partitions: ReadonlyArray<ReadonlyArray<A>>, timeOf: (item: A) => number): Array<A> =>
  inOrder(partitions.flatMap((items, index) => timed(items, index, timeOf))).map(({ item }) => item)

/** Makes the row of a message that is wanted. */
type Choose = (message: Delivery<unknown>) => Effect.Effect<Row, PulsarError> | undefined

const lastOfPartition = Effect.fnUntraced(
  function*(look: Look, end: MessageId.MessageId, count: number, choose: Choose) {
    let found: Array<Row> = []
    const readFrom = (messages: ReturnType<typeof readAll>) => {
      found = []
      return Stream.runForEach(messages, (message) => {
        const row = MessageId.compareEntries(message.messageId, end) <= 0 ? choose(message) : undefined
        return row === undefined ? Effect.void : Effect.map(row, (row) => {
          if (found.push(row) >= 2 * count) found = found.slice(-count)
        })
      })
    }
    let firstLedger: bigint | undefined
    for (const start of isEmpty(end) ? [] : startsBefore(end, count)) {
      const isFirst = start === "earliest" || (firstLedger !== undefined && start.ledgerId <= firstLedger)
      yield* readFrom(readAll(look, isFirst ? "earliest" : start, true))
      if (isFirst || found.length >= count) break
      if (firstLedger !== undefined || start.entryId > 0n) continue
      // A search through high ledger ids takes several readers, so find out where it can end. If the last ledger is also the
      // first, this reader has it all.
      yield* readFrom(Stream.takeWhile(
        readAll(look, "earliest", true),
        ({ messageId }) => (firstLedger ??= messageId.ledgerId) >= end.ledgerId
      ))
      if (firstLedger === undefined || firstLedger >= end.ledgerId) break
    }
    return found.slice(-count)
  }
)

/**
 * The last messages of a topic up to the given end of each partition, ordered by publish time. Reads only as far back as
 * necessary. `width` is that of {@link sideBySide}.
 */
export const lastMessages = Effect.fnUntraced(function*(
  look: Look,
  ends: ReadonlyArray<TopicMessageId>,
  count: number,
  choose: Choose
) {
  let found: Timed<Row> = []
  const width = yield* sideBySide(
    [...ends.entries()],
    ([index, { messageId, topic }], share) =>
      Effect.map(lastOfPartition({ ...look, ...share, topic }, messageId, count, choose), (own) => {
        for (const one of timed(own, index, ({ publishTime }) => publishTime)) found.push(one)
        if (found.length >= 2 * count) found = inOrder(found).slice(-count)
      })
  )
  return { found: inOrder(found).slice(-count).map(({ item }) => item), width }
})

/** As `lastMessages`, on a scalable topic. A reader can't start at an id there, so this takes all messages. */
export const lastOfSegments = Effect.fnUntraced(function*<E>(wanted: Stream.Stream<Row, E>, count: number) {
  let found: Array<Row> = []
  const last = () =>
    byTime(
      [...Map.groupBy(found, ({ messageId }) => messageId.segment)].sort(([a], [b]) => a - b).map(([, own]) => own),
      ({ publishTime }) => publishTime
    ).slice(-count)
  yield* Stream.runForEach(wanted, (message) =>
    Effect.sync(() => {
      if (found.push(message) >= 2 * count) found = last()
    }))
  return last()
})
