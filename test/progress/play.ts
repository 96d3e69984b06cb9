/** Plays a history with the whole client on TestBroker, and records what was sent and what has arrived. */
import { Clock, Deferred, Effect, Fiber, Stream } from "effect"
import {
  Codec,
  Consumer,
  MessageId,
  Producer,
  PulsarClient,
  Reader,
  TableView,
  Topic,
  Transaction
} from "../../src/index.ts"
import type { Envelope } from "../../src/Message.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { clientOf, topicName } from "../support/memoryClient.ts"
import { until } from "../sweep/steps.ts"
import type { Log } from "../Warnings/support.ts"
import { entryLimit, type History, longMillis, mebi, type Send, type Trouble } from "./history.ts"

export interface Sent extends Send {
  readonly at: number
  readonly id: MessageId.MessageId
}

export interface Arrival {
  readonly name: string
  readonly topic: string
  readonly bytes: Uint8Array
  readonly redeliveryCount: number
  readonly at: number
}

export class Record {
  /** The sends that have succeeded, in that order. */
  readonly sent: Array<Sent> = []
  readonly arrivals: Array<Arrival> = []
  view: ReadonlyMap<string, Uint8Array> | undefined
  /** The last entry of each partition when the subscription was created. */
  readonly before: Array<MessageId.EntryId | undefined> = []
  /** The entries of killed producers. */
  orphans = 0
  writtenAt = 0
  beganAt = 0
  endedAt = 0
  mostQueuedBytes = 0
  backlog = 0
  slowCalls = 0
}

/** The length of the pattern shares no factor with that of a chunk, so a chunk in the wrong place shows. */
export const bytesOf = ({ name, size }: Send): Buffer => Buffer.alloc(size, name.padEnd(101, "."))

export const isBeforeStart = ({ before }: Record, partition: number, entry: MessageId.EntryId): boolean => {
  const last = before[Math.max(0, partition)]
  return last !== undefined && MessageId.compareEntries(entry, last) <= 0
}

const topic = Topic.make(topicName, { codec: Codec.bytes })
const patience = "10 minutes"

const write = Effect.fnUntraced(function*(sends: ReadonlyArray<Send>, record: Record) {
  const producer = yield* Producer.make({ topic, sending: "chunk", sendTimeout: 0, lazyPartitions: true })
  for (const send of sends) {
    const { key, mishap, name, pause, size, twist } = send
    const options = {
      key,
      properties: { name, ...twist && { twist } },
      deliverAfter: twist === "delayed" ? longMillis : undefined
    }
    const bytes = bytesOf(send)
    const count = Math.ceil(size / entryLimit)
    const pieceOf = (i: number) =>
      Effect.as(
        i !== count - (count >> 1) || mishap === undefined
          ? Effect.sleep(pause)
          : mishap === "longPause"
          ? Effect.sleep("100 seconds")
          : Effect.delay(Effect.fail(mishap), pause),
        bytes.subarray(i * entryLimit, (i + 1) * entryLimit)
      )
    const sending: Effect.Effect<Producer.SendReceipt, unknown> = size < entryLimit
      ? Effect.delay(producer.send(bytes, options), pause)
      : producer.sendStream(Stream.mapEffect(Stream.range(0, count - 1), pieceOf), {
        ...options,
        properties: { ...options.properties, mishap: mishap ?? "" },
        length: size
      })
    if (mishap === "cancel" || mishap === "kill") yield* Effect.flip(sending)
    else if (twist === "aborted") {
      yield* Effect.flip(Transaction.withTransaction(Effect.andThen(sending, Effect.fail(twist))))
    } else {
      record.sent.push({
        ...send,
        id: (yield* sending) as MessageId.MessageId,
        at: yield* Clock.currentTimeMillis
      })
    }
  }
  record.writtenAt = yield* Clock.currentTimeMillis
})

/** Cuts the writers' connection in place of a last chunk's receipt. */
const loseReceipt = (broker: TestBroker.TestBroker) => {
  const isLastChunk = ({ metadata }: TestBroker.ReceivedCommand) =>
    metadata!.chunkId === metadata!.numChunksFromMsg - 1 &&
    metadata!.properties.some(({ value }) => value === "lostReceipt" || value === "aborted")
  const cut = TestBroker.run(({ handle }) => {
    broker.withholdReceipts()
    handle()
    broker.dropConnections(broker.commands.at(-1)!.connection)
    broker.releaseReceipts()
  })
  broker.on("SEND", 1, cut, { where: isLastChunk })
}

/** Stands for an operator who runs the command of a warning about aborted chunks. test/large runs the command itself. */
const followAdvice = Effect.fnUntraced(function*(broker: TestBroker.TestBroker, log: Log) {
  const advice = () => log.lines.find(({ text }) => text.includes("aborted transaction"))?.text
  yield* until(() => advice() !== undefined)
  const { ackAll } = yield* Consumer.make({ topic, subscription: "s", type: "shared", startPaused: true })
  let isNamed = false
  yield* ackAll(
    broker.entries(topicName).flatMap(({ entryId, ledgerId, metadata }) => {
      isNamed = (isNamed || advice()!.includes(`--id ${ledgerId}:${entryId}:`)) &&
        metadata.properties.some(({ value }) => value === "aborted")
      return isNamed ? new MessageId.MessageId(ledgerId, entryId, -1) : []
    })
  )
}, Effect.scoped)

export const play = Effect.fnUntraced(function*(history: History, record: Record, log: Log) {
  const {
    concurrency,
    handlerMillis,
    isBacklog,
    isStreamed,
    partitions,
    pool,
    removesByAge,
    startsAfter,
    strandsChunks,
    way
  } = history
  const limits = { maxReceiveBytes: 64 * mebi, chunks: { maxPendingChunkBytes: 64 * mebi, spooling: history.spooling } }
  const broker = yield* TestBroker.make({
    transport: "memory",
    maxMessageSize: entryLimit,
    maxEntriesPerLedger: 50,
    quirks: { strandsChunks },
    serverVersion: strandsChunks ? "Pulsar Server4.0.8" : undefined
  })
  if (partitions > 0) broker.createPartitionedTopic(topicName, partitions)
  const parts = partitions === 0
    ? [topicName]
    : Array.from({ length: partitions }, (_, i) => `${topicName}-partition-${i}`)
  for (const part of parts) broker.createSubscription(part, "retention", "earliest")
  const created = yield* Deferred.make<void>()
  const create = () => {
    if (!Deferred.doneUnsafe(created, Effect.void)) return
    for (const part of parts) {
      broker.createSubscription(part, "s", "latest")
      record.before.push(broker.entries(part).at(-1))
    }
  }
  if (startsAfter === 0) create()
  else broker.on("SEND", startsAfter, TestBroker.run(({ handle }) => (handle(), create())))
  const withClient = Effect.provideServiceEffect(PulsarClient.PulsarClient, clientOf([broker]))
  const backlog = () => parts.reduce((sum, part) => sum + broker.backlog(part, "s"), 0)
  if (pool !== undefined) loseReceipt(broker)
  if (history.writers[0].some(({ twist }) => twist === "aborted")) {
    yield* Effect.forkScoped(withClient(followAdvice(broker, log)))
  }

  let slowWorker: string | undefined
  /** A slow handler begins to read its stream only after its time. */
  const dawdle = ({ properties }: Envelope, worker: string) => {
    if (properties["twist"] !== "slowHandler") return Effect.void
    record.slowCalls++
    slowWorker = worker
    return Effect.sleep(longMillis)
  }
  const handle = Effect.fnUntraced(function*(message: Envelope, bytes: Uint8Array, queued: Effect.Effect<number>) {
    const { properties: { name }, redeliveryCount, topic } = message
    record.arrivals.push({ name, topic, bytes, redeliveryCount, at: yield* Clock.currentTimeMillis })
    if (handlerMillis > 0) yield* Effect.sleep(handlerMillis)
    record.mostQueuedBytes = Math.max(record.mostQueuedBytes, yield* queued)
  })

  const chunks = {
    ...limits.chunks,
    rescueAfter: strandsChunks && pool === undefined && !history.hasDefaultRescue ? "20 seconds" : undefined,
    onIncomplete: removesByAge ? "deadLetter" : undefined
  } as const
  const work = Effect.fnUntraced(
    function*(consumerName: string) {
      const options = {
        topic,
        subscription: "s",
        type: way as Consumer.SubscriptionType,
        ...limits,
        chunks,
        consumerName,
        ...pool === "tight" && { keyShared: { allowOutOfOrder: true }, receiverQueueSize: 2 },
        deadLetter: removesByAge ? { initialSubscription: "letters" } : undefined
      }
      const drainTimeout = history.troubles.some(({ kind }) => kind === "drain") ? 2 * longMillis : 0
      const how = { concurrency, ordering: pool === undefined ? "key" : "none", drainTimeout } as const
      if (!isStreamed) {
        const { queuedBytes, run } = yield* Consumer.make(options)
        return yield* run((it) => Effect.andThen(dawdle(it, consumerName), handle(it, it.value, queuedBytes)), how)
      }
      const { queuedBytes, run } = yield* Consumer.make({
        ...options,
        assembly: "stream",
        maxReceiveBytes: 8 * mebi
      })
      yield* run(
        (it) =>
          dawdle(it, consumerName).pipe(
            Effect.andThen(Stream.runCollect(it.value)),
            Effect.flatMap((pieces) => handle(it, Buffer.concat(pieces), queuedBytes))
          ),
        how
      )
    },
    withClient,
    Effect.scoped
  )
  const workers: Array<{ readonly name: string; readonly fiber: Fiber.Fiber<unknown, unknown> }> = []
  let started = 0
  const consume = Effect.gen(function*() {
    const name = `c${started++}`
    workers.push({ name, fiber: yield* Effect.forkScoped(work(name)) })
  })
  const replace = Effect.suspend(() => {
    const victim = workers.shift()
    broker.on("SUBSCRIBE", "always", TestBroker.drop, {
      where: ({ command }) => command.subscribe!.consumerName === victim?.name
    })
    if (victim !== undefined) broker.closeConsumer({ name: victim.name })
    victim?.fiber.interruptUnsafe()
    return victim === undefined ? Effect.void : consume
  })

  const cause = ({ kind }: Trouble) =>
    kind === "join" ? consume : kind === "kill" ? replace : Effect.sync(() => {
      if (kind === "reconnect") broker.dropConnections()
      else if (kind === "drain") workers.find(({ name }) => name === slowWorker)!.fiber.interruptUnsafe()
      else for (const part of parts) broker.unload(part)
    })

  const writing = yield* Effect.forkScoped(
    withClient(Effect.forEach(history.writers, (sends) => write(sends, record), { concurrency: "unbounded" }))
  )
  const written = Fiber.join(writing)
  yield* isBacklog ? written : Effect.raceFirst(written, Effect.andThen(Deferred.await(created), Effect.yieldNow))
  create()
  record.beganAt = yield* Clock.currentTimeMillis
  for (const trouble of history.troubles) yield* Effect.forkScoped(Effect.delay(cause(trouble), trouble.at))

  const read = Effect.gen(function*() {
    if (way === "view") {
      const view = yield* TableView.make({ topic, ...limits })
      if (!isBacklog) yield* Effect.andThen(written, view.refresh)
      record.view = yield* view.entries
    } else if (way === "reader") {
      const { messages, messagesToEnd, queuedBytes } = yield* Reader.make({ topic, start: "earliest", ...limits })
      const all = Stream.runForEach(isBacklog ? messagesToEnd : messages, (it) => handle(it, it.value, queuedBytes))
      const hasAll = () => new Set(record.arrivals.map(({ name }) => name)).size >= record.sent.length
      yield* isBacklog ? all : Effect.raceFirst(all, Effect.andThen(written, until(hasAll)))
    } else {
      yield* Effect.replicateEffect(consume, history.consumers)
      yield* written
      const ofKilled = parts.flatMap((part, i) => broker.entries(part).filter((it) => !isBeforeStart(record, i, it)))
        .filter(({ metadata }) => metadata.properties.some(({ value }) => value === "kill"))
      const heads = new Set(ofKilled.flatMap(({ metadata: { chunkId, uuid } }) => chunkId === 0 ? uuid : []))
      record.orphans = removesByAge ? 0 : ofKilled.filter(({ metadata }) => heads.has(metadata.uuid)).length
      yield* until(() => (record.backlog = backlog()) <= record.orphans)
    }
  })
  yield* Effect.raceFirst(withClient(read), Effect.andThen(written, Effect.sleep(patience)))
  record.endedAt = yield* Clock.currentTimeMillis
}, Effect.scoped)
