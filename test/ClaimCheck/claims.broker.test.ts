/**
 * Claim-checked topics on a real Pulsar, with a store in a folder.
 */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, FileSystem, Layer, Logger, type Scope, Stream } from "effect"
import { spawn } from "node:child_process"
import { createHash, randomBytes, randomUUID } from "node:crypto"
import { readdirSync } from "node:fs"
import { fileURLToPath } from "node:url"
import { inject } from "vitest"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Consumer,
  NodeTransport,
  Producer,
  PulsarClient,
  Topic
} from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"

const given = inject("broker")
const { adminUrl, serviceUrl } = "missing" in given ? { adminUrl: "", serviceUrl: "" } : given
const api = admin(adminUrl)
const client = PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer))
const topicName = () => `persistent://public/default/claims-${randomUUID()}`
const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex")

/** Runs with a client and an empty folder; the store is for the test to provide where it wants one. */
const onBroker = <A, E>(
  body: (
    folder: string,
    store: Layer.Layer<ClaimCheckStore.ClaimCheckStore>
  ) => Effect.Effect<A, E, PulsarClient.PulsarClient | Scope.Scope>
) =>
  Effect.gen(function*() {
    const fs = yield* FileSystem.FileSystem
    const folder = yield* fs.makeTempDirectoryScoped({ prefix: "claims-" })
    const store = ClaimCheckStore.layerFileSystem({ folder }).pipe(Layer.provide(NodeServices.layer), Layer.orDie)
    return yield* body(folder, store)
  }).pipe(Effect.scoped, Effect.provide(client), Effect.provide(NodeServices.layer))

const objectsIn = (folder: string) =>
  readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile() && !entry.parentPath.includes(".incoming")
  )

const wrapped = ClaimCheck.wrap(Codec.bytes)
const receiveAll = <A>(consumer: Consumer.Consumer<A>, n: number) =>
  Effect.forEach(Array.from({ length: n }), () => consumer.receive).pipe(Effect.timeout("60 seconds"))

describe.skipIf("missing" in given)("claim check on Pulsar", () => {
  it.live(
    "40 MB and 300-byte values arrive in order; a consumer without the store decodes only the small ones",
    () =>
      onBroker((folder, store) =>
        Effect.gen(function*() {
          const topic = Topic.make(topicName(), { codec: wrapped })
          const values = [40_000_000, 300, 300, 40_000_000, 300].map((size) => randomBytes(size))
          const reader = yield* Effect.provide(Consumer.make({ topic, subscription: "with" }), store)
          const poor = yield* Consumer.make({ topic, subscription: "without" })
          // Each an entry of its own: that is what the broker counts.
          const producer = yield* Effect.provide(Producer.make({ topic, batching: false }), store)
          yield* Effect.forEach(values, (value) => producer.send(value), { concurrency: "unbounded" })

          for (const [i, message] of (yield* receiveAll(reader, values.length)).entries()) {
            assert.strictEqual(sha256(message.value), sha256(values[i]), `message ${i}`)
            assert.isBelow(message.payload!.length, 400)
            yield* reader.ack(message)
          }
          assert.strictEqual(objectsIn(folder).length, 2)
          yield* eventually("read", () => api.backlog(topic.name, "with"), (backlog) => backlog === 0)

          // Who has no store sees which object is missing, and nothing is acknowledged for it.
          const deliveries = yield* Stream.runCollect(Stream.take(poor.deliveries, values.length))
          for (const [i, delivery] of deliveries.entries()) {
            if (values[i].length === 300) {
              assert.strictEqual(delivery._tag, "Message")
              continue
            }
            assert.strictEqual(delivery._tag, "Undecodable")
            if (delivery._tag !== "Undecodable") return
            const cause = delivery.error.cause as ClaimCheck.ClaimCheckError
            assert.strictEqual(cause._tag, "ClaimNoStoreError")
            assert.strictEqual(cause.key, `sha256-${sha256(values[i])}-40000000`)
            assert.strictEqual(cause.key, ClaimCheck.keyOf(delivery.payload))
            assert.include(delivery.error.message, cause.key)
          }
          assert.strictEqual(yield* Effect.promise(() => api.backlog(topic.name, "without")), values.length)
        })
      ),
    60_000
  )

  it.live(
    "a consumer without the store logs the key, continues, and acknowledges only readable messages",
    () =>
      onBroker((_, store) =>
        Effect.gen(function*() {
          const topic = Topic.make(topicName(), { codec: ClaimCheck.wrap(Codec.string, { threshold: 1000 }) })
          const logged: Array<string> = []
          const consumer = yield* Consumer.make({ topic, subscription: "s" }).pipe(
            Effect.provide(Logger.layer([Logger.make(({ message }) => void logged.push(String(message)))]))
          )
          const producer = yield* Effect.provide(Producer.make({ topic, batching: false }), store)
          const large = "x".repeat(2000)
          yield* Effect.forEach(["a", large, "b", large, "c"], (value) => producer.send(value))
          const messages = yield* receiveAll(consumer, 3)
          assert.deepStrictEqual(messages.map(({ value }) => value), ["a", "b", "c"])
          yield* consumer.ackAll(messages)
          yield* consumer.flushAcks
          yield* eventually("the two are left", () => api.backlog(topic.name, "s"), (backlog) => backlog === 2)
          const key = `sha256-${sha256(Buffer.from(large))}-2000`
          assert.strictEqual(logged.length, 2)
          for (const line of logged) assert.include(line, key)
        })
      ),
    60_000
  )

  it.live(
    "the threshold can change while running, also with batches, compression and chunks",
    () =>
      onBroker((folder, store) =>
        Effect.gen(function*() {
          const name = topicName()
          const of = (threshold: number) => Topic.make(name, { codec: ClaimCheck.wrap(Codec.bytes, { threshold }) })
          const consumer = yield* Consumer.make({ topic: of(65_536), subscription: "s" })
          const low = yield* Producer.make({ topic: of(100), compression: "zstd" })
          const high = yield* Producer.make({ topic: of(10_000_000), sending: "auto", compression: "lz4" })
          const values = Array.from({ length: 20 }, (_, i) => randomBytes(1000 + i))
          yield* low.sendAll(values)
          assert.strictEqual(objectsIn(folder).length, values.length)
          // Inline at 6 MB: in chunks, as any value is.
          const inline = randomBytes(6_000_000)
          yield* high.send(inline)
          assert.strictEqual(objectsIn(folder).length, values.length)
          const streamed = randomBytes(9_000_000)
          yield* low.sendStream(Stream.make(streamed), { length: streamed.length })

          const messages = yield* receiveAll(consumer, values.length + 2)
          for (const [i, value] of [...values, inline, streamed].entries()) {
            assert.strictEqual(sha256(messages[i].value), sha256(value), `message ${i}`)
          }
          // Keys travel in batches, never in chunks.
          assert.isAtLeast(messages[5].messageId.batchSize, 2)
          assert.deepStrictEqual(messages.map(({ isChunked }) => isChunked), [
            ...values.map(() => false),
            true,
            false
          ])
          const again = Buffer.concat(yield* Stream.runCollect(ClaimCheck.getStream(messages.at(-1)!.payload!)))
          assert.strictEqual(sha256(again), sha256(streamed))
        }).pipe(Effect.provide(store))
      ),
    60_000
  )

  it.live(
    "a process that is killed between storing and sending leaves an object and no message; the next send works",
    () =>
      onBroker((folder, store) =>
        Effect.gen(function*() {
          const topic = Topic.make(topicName(), { codec: wrapped })
          const consumer = yield* Effect.provide(Consumer.make({ topic, subscription: "s" }), store)
          const sender = fileURLToPath(new URL("sender.ts", import.meta.url))
          yield* Effect.promise(() =>
            new Promise<void>((resolve) => {
              const child = spawn(process.execPath, [sender, serviceUrl, topic.name, folder, "3000000", "7"], {
                stdio: ["ignore", "pipe", "inherit"]
              })
              child.stdout.on("data", (data: Buffer) => {
                if (data.includes("stored")) child.kill("SIGKILL")
              })
              child.on("close", () => resolve())
            })
          )
          assert.strictEqual(objectsIn(folder).length, 1)
          assert.strictEqual(yield* Effect.promise(() => api.backlog(topic.name, "s")), 0)
          // The same value sent at last is the same object.
          const producer = yield* Effect.provide(Producer.make({ topic }), store)
          yield* producer.send(new Uint8Array(3_000_000).fill(7))
          yield* producer.send(new Uint8Array(3_000_000).fill(7))
          assert.strictEqual(objectsIn(folder).length, 1)
          for (const message of yield* receiveAll(consumer, 2)) assert.strictEqual(message.value.length, 3_000_000)
        })
      ),
    60_000
  )

  it.live(
    "dead letter and retry topics get the claim key, and the stored object stays",
    () =>
      onBroker((folder, store) =>
        Effect.gen(function*() {
          const topic = Topic.make(topicName(), { codec: ClaimCheck.wrap(Codec.string, { threshold: 1000 }) })
          const large = "x".repeat(5000)
          const key = `sha256-${sha256(Buffer.from(large))}-5000`

          // Who has no store gives up on the message: the letter is its key, under the schema of the topic.
          const deadLetter = { topic: `${topic.name}-dead`, initialSubscription: "operator" }
          const poor = yield* Consumer.make({
            topic,
            subscription: "poor",
            type: "shared",
            deadLetter,
            onUndecodable: "deadLetter"
          })
          const rich = yield* Effect.provide(
            Consumer.make({
              topic,
              subscription: "rich",
              type: "shared",
              deadLetter: { maxRedeliverCount: 3, retryTopic: `${topic.name}-retry` }
            }),
            store
          )
          const producer = yield* Effect.provide(Producer.make({ topic, batching: false }), store)
          yield* producer.send(large)
          const waiting = yield* Effect.forkChild(poor.receive)
          yield* eventually("given up", () => api.backlog(topic.name, "poor"), (backlog) => backlog === 0)
          const letters = yield* Effect.provide(
            Consumer.make({
              topic: Topic.make(deadLetter.topic, { codec: topic.codec }),
              subscription: "operator",
              initialPosition: "earliest"
            }),
            store
          )
          const letter = yield* letters.receive.pipe(Effect.timeout("20 seconds"))
          assert.strictEqual(ClaimCheck.keyOf(letter.payload), key)
          assert.strictEqual(letter.value, large)
          yield* Fiber.interrupt(waiting)

          // Tried again later, it comes back from the retry topic, from the same object.
          const first = yield* rich.receive
          yield* rich.reconsumeLater(first, "100 millis")
          const second = yield* rich.receive.pipe(Effect.timeout("20 seconds"))
          assert.strictEqual(second.topic, `${topic.name}-retry`)
          assert.strictEqual(ClaimCheck.keyOf(second.payload), key)
          assert.strictEqual(second.value, large)
          assert.strictEqual(objectsIn(folder).length, 1)
        })
      ),
    60_000
  )

  it.live(
    "a failed send keeps its object and logs the key, or removes it with onSendFailed",
    () =>
      onBroker((folder, store) =>
        Effect.gen(function*() {
          const logged: Array<string> = []
          // Refused for its own sake, after its value was stored: properties that no entry can hold.
          const refused = (codec: Codec.Codec<Uint8Array>, size: number) =>
            Effect.gen(function*() {
              const producer = yield* Producer.make({ topic: Topic.make(topicName(), { codec }) })
              const send = producer.send(randomBytes(size), { properties: { huge: "x".repeat(6e6) } })
              assert.strictEqual((yield* Effect.flip(send)).reason._tag, "MessageTooLargeError")
            }).pipe(Effect.provide(Logger.layer([Logger.make(({ message }) => void logged.push(String(message)))])))
          yield* refused(
            ClaimCheck.wrap(Codec.bytes, { threshold: 1000, keys: "unique", onSendFailed: "remove" }),
            5000
          )
          assert.strictEqual(objectsIn(folder).length, 0)
          assert.strictEqual(logged.length, 0)
          yield* refused(ClaimCheck.wrap(Codec.bytes, { threshold: 1000 }), 6000)
          const [{ name }] = objectsIn(folder)
          assert.strictEqual(logged.length, 1)
          assert.include(logged[0], name)
        }).pipe(Effect.provide(store))
      ),
    60_000
  )

  it.live(
    "a key that points outside the store fails only its own message",
    () =>
      onBroker((folder, store) =>
        Effect.gen(function*() {
          const name = topicName()
          const consumer = yield* Consumer.make({ topic: Topic.make(name, { codec: wrapped }), subscription: "s" })
          const raw = yield* Producer.make({ topic: Topic.make(name, { codec: Codec.bytes }) })
          const hostile = ["../../../../etc/passwd", "/etc/passwd", "a\0b", "k".repeat(3000)].map((key) =>
            Buffer.concat([Buffer.from([0xac, 1, 1]), Buffer.from(key)])
          )
          yield* raw.sendAll([...hostile, Buffer.from("{}"), new Uint8Array(0), Buffer.from([0xac, 1, 0, 42])])
          const deliveries = yield* Stream.runCollect(Stream.take(consumer.deliveries, hostile.length + 3))
          const causes = deliveries.map((delivery) =>
            delivery._tag === "Undecodable" ? (delivery.error.cause as ClaimCheck.ClaimCheckError)._tag : delivery._tag
          )
          assert.deepStrictEqual(causes, [
            ...["ClaimKeyError", "ClaimKeyError", "ClaimFramingError", "ClaimFramingError"],
            // The inner codec gets the payloads without a frame.
            ...["Message", "Message", "Message"]
          ])
          assert.strictEqual(objectsIn(folder).length, 0)
        }).pipe(Effect.provide(store))
      ),
    60_000
  )
})
