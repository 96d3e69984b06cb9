/**
 * What the conformance suites share: topics with names of their own, waiting for what brokers count with delay, and
 * entries put on a topic by hand, frame by frame, on any broker.
 */
import * as NodeSocket from "@effect/platform-node/NodeSocket"
import { assert, it } from "@effect/vitest"
import { Cause, Data, Effect, Layer, type Scope, Stream } from "effect"
import { createHash, randomBytes, randomUUID } from "node:crypto"
import * as BrokerVersion from "../../src/Client/brokerVersion.ts"
import { Codec, Consumer, MessageId, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import type { MessageMetadataInput } from "../../src/Protocol/PulsarApiGenerated.js"
import { eventually } from "../support/eventually.ts"
import * as Raw from "../testing/RawClient.ts"
import type { Broker } from "./broker.ts"

export const topicName = () => `persistent://public/default/conformance-${randomUUID()}`
export const bytesTopic = () => Topic.make(topicName(), { codec: Codec.bytes })
export const textTopic = () => Topic.make(topicName(), { codec: Codec.string })

export const receiveN = <A>(consumer: Consumer.Consumer<A>, n: number) =>
  Effect.forEach(Array.from({ length: n }), () => consumer.receive).pipe(Effect.timeout("30 seconds"))

export const idOf = (receipt: Producer.SendReceipt): MessageId.MessageId => {
  if (receipt._tag !== "MessageId") throw new Error("deduplicated")
  return receipt
}

export const noise = (size: number) => randomBytes(size)

export const nothingFor = <A>(consumer: Consumer.Consumer<A>, millis: number) =>
  consumer.receive.pipe(Effect.timeoutOption(millis), Effect.map((option) => assert.strictEqual(option._tag, "None")))

/** Whether the broker under test is older than this version of Pulsar. */
export const isBefore = Effect.fnUntraced(function*(version: string) {
  const { lookup, pool } = (yield* PulsarClient.PulsarClient).internals
  const { serverVersion } = yield* pool.get(yield* lookup.broker(topicName()))
  return BrokerVersion.isBefore(serverVersion, version)
}, Effect.scoped)

class TooOld extends Data.TaggedError("TooOld")<{ readonly note: string }> {}

/** Skips the rest of a test on an older broker. The report says what that broker does instead. */
export const needs = Effect.fnUntraced(function*(version: string, otherwise: string) {
  if (yield* isBefore(version)) return yield* new TooOld({ note: `before Pulsar ${version}: ${otherwise}` })
})

/** How a suite writes its tests: each with a client of the broker under test. */
export const testOn =
  (getBroker: () => Broker, timeout = 60_000) =>
  (
    title: string,
    body: (broker: Broker) => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>,
    options: Omit<PulsarClient.Options, "serviceUrl"> = {}
  ) =>
    it.live(title, (context) =>
      Effect.suspend(() => {
        const broker = getBroker()
        const client = PulsarClient.layer({ serviceUrl: broker.clientUrl, ...options }).pipe(
          Layer.provide(NodeTransport.layer)
        )
        return Effect.provide(Effect.scoped(body(broker)), client).pipe(
          Effect.catchIf((error) => error instanceof TooOld, ({ note }) => Effect.sync(() => context.skip(note)))
        )
      }), timeout)

/** Puts entries on a topic without this client's producer, so that they can be in any order and say anything. */
export const rawProducer = Effect.fnUntraced(function*(broker: Broker, topic: string, producerName = "raw") {
  const { hostname, port } = new URL(broker.serviceUrl)
  const client = yield* Raw.make(yield* NodeSocket.makeNet({ host: hostname, port: Number(port) }))
  yield* client.send(Raw.connect())
  yield* client.find("CONNECTED")
  yield* client.send(Raw.producer(topic, 1, 1))
  yield* client.find("PRODUCER_SUCCESS")
  let sequenceId = 0
  const stored = Effect.asVoid(client.find("SEND_RECEIPT"))
  return {
    plain: (value: string, metadata: Partial<MessageMetadataInput> = {}) =>
      Effect.andThen(
        client.sendEntry({ producerId: 1, sequenceId: sequenceId++ }, { ...metadata, producerName }, value),
        stored
      ),
    chunk: (uuid: string, chunkId: number, parts: ReadonlyArray<string>) =>
      Effect.andThen(
        client.sendEntry(
          { producerId: 1, sequenceId: sequenceId++, isChunk: true },
          {
            producerName,
            // A copy of a chunk is the same byte for byte.
            sequenceId: 0,
            uuid,
            chunkId,
            numChunksFromMsg: parts.length,
            totalChunkMsgSize: Buffer.byteLength(parts.join(""))
          },
          parts[chunkId]
        ),
        stored
      )
  }
})

/** Everything is acknowledged, and no hole is left. */
export const allAcked = (broker: Broker, topic: string, subscription = "s") =>
  Effect.gen(function*() {
    yield* eventually("backlog", () => broker.backlog(topic, subscription), (n) => n === 0)
    assert.strictEqual(yield* Effect.promise(() => broker.ackHoles(topic, subscription)), 0)
  })

/**
 * Precedes each unload that earlier acknowledgements must survive. The first ones after a topic is loaded wait for a new ledger, and an
 * unload meanwhile forgets them, although the backlog no longer counts them. At least one whole entry must have been acknowledged.
 */
export const acksStored = (broker: Broker, topic: string) =>
  eventually("the stored acknowledgements", () => broker.hasStoredAcks(topic, "s"), Boolean, 30)

/** Bytes that are made while they are read; `at` is told how far that is. */
export const generated = (length: number, piece: number, at: (bytes: number) => Effect.Effect<void>) => {
  const hash = createHash("sha256")
  let given = 0
  const stream: Stream.Stream<Uint8Array> = Stream.fromPull(Effect.succeed(Effect.suspend(() => {
    if (given === length) return Cause.done()
    const bytes = noise(Math.min(piece, length - given))
    hash.update(bytes)
    given += bytes.length
    return Effect.as(at(given), [bytes] as const)
  })))
  return { stream, digest: () => hash.digest("hex") }
}

export const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex")
