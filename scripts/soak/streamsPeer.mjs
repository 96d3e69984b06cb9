/**
 * One end of `streams.ts`, as a program that uses the built package: sends a file as one message, or receives one
 * message into a file. JavaScript and modules one by one, since what strips types from TypeScript takes memory itself, and so
 * does what isn't used.
 */
import * as NodeFileSystem from "@effect/platform-node/NodeFileSystem"
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Layer from "effect/Layer"
import * as Stream from "effect/Stream"
import * as Codec from "../../dist/Codec.js"
import * as Consumer from "../../dist/Consumer.js"
import * as NodeTransport from "../../dist/NodeTransport.js"
import * as Producer from "../../dist/Producer.js"
import * as PulsarClient from "../../dist/PulsarClient.js"
import * as Topic from "../../dist/Topic.js"

const [part, serviceUrl, topicName, path, metadata] = process.argv.slice(2)
/** Each chunk then brings bytes in its metadata: an ordering key and a schema version. */
const hasBytes = metadata === "bytes"
const topic = Topic.make(topicName, { codec: Codec.bytes })
/** Messages have a schema version when their producer brings a schema. */
const withSchema = Topic.make(topicName, { codec: { ...Codec.bytes, schemaInfo: Codec.string.schemaInfo } })

const send = Effect.gen(function*() {
  const fs = yield* FileSystem.FileSystem
  const { size } = yield* fs.stat(path)
  const file = yield* fs.open(path)
  const buffer = new Uint8Array(256 * 1024)
  // Bytes are taken before the next are asked for: one buffer is enough.
  const bytes = Stream.fromPull(Effect.succeed(Effect.flatMap(
    file.read(buffer),
    (count) => Number(count) === 0 ? Cause.done() : Effect.succeed([buffer.subarray(0, Number(count))])
  )))
  const producer = yield* Producer.make({ topic: hasBytes ? withSchema : topic, sending: "chunk" })
  const orderingKey = hasBytes ? new Uint8Array([1, 2, 3]) : undefined
  yield* producer.sendStream(bytes, { length: Number(size), orderingKey })
})

const receive = Effect.gen(function*() {
  const fs = yield* FileSystem.FileSystem
  const consumer = yield* Consumer.make({
    topic,
    subscription: "receiver",
    initialPosition: "earliest",
    assembly: "stream",
    reuseBuffers: true
  })
  const message = yield* consumer.receive
  if ((message.schemaVersion !== undefined && message.orderingKey !== undefined) !== hasBytes) {
    return yield* Effect.die(new Error(`the metadata is not what was sent: ${JSON.stringify(message.raw[0])}`))
  }
  const file = yield* fs.open(path, { flag: "w" })
  yield* Stream.runForEach(message.value, (bytes) => file.writeAll(bytes))
  yield* consumer.ack(message)
})

NodeRuntime.runMain((part === "send" ? send : receive).pipe(
  Effect.scoped,
  Effect.provide(
    PulsarClient.layer({ serviceUrl }).pipe(
      Layer.provide(NodeTransport.layer),
      Layer.provideMerge(NodeFileSystem.layer)
    )
  )
))
