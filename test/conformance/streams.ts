/**
 * Messages that are read as they come, on both brokers, from the producer's stream to the consumer's.
 */
import { assert, describe } from "@effect/vitest"
import { Cause, Effect, Fiber, Stream } from "effect"
import { createHash } from "node:crypto"
import { Consumer, type Message, Producer } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { bytesTopic, generated, noise, sha256, testOn } from "./support.ts"

const MiB = 1024 * 1024

/** The size of a message and the hash of its bytes, which are not kept. */
const digestOf = (message: Message.Message<Consumer.ByteStream>) =>
  Effect.gen(function*() {
    const hash = createHash("sha256")
    let size = 0
    yield* Stream.runForEach(message.value, (bytes) =>
      Effect.sync(() => {
        hash.update(bytes)
        size += bytes.length
      }))
    return { size, digest: hash.digest("hex") }
  })

export const streams = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    test("a 64 MiB message is read as a stream while it is still being sent", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", assembly: "stream" })
        const producer = yield* Producer.make({ topic, sending: "chunk" })
        let read = 0
        // The second half is sent when some of the first has been read.
        const { digest, stream } = generated(
          64 * MiB,
          MiB,
          (bytes) => bytes <= 32 * MiB ? Effect.void : Effect.ignore(eventually("read", async () => read, (n) => n > 0))
        )
        const sending = yield* Effect.forkScoped(producer.sendStream(stream, { length: 64 * MiB }))
        const message = yield* consumer.receive
        const hash = createHash("sha256")
        yield* Stream.runForEach(message.value, (bytes) =>
          Effect.sync(() => {
            hash.update(bytes)
            read += bytes.length
          }))
        yield* Fiber.join(sending)
        assert.deepStrictEqual([read, hash.digest("hex")], [64 * MiB, digest()])
        assert.strictEqual(message.chunk?.complete, true)
        yield* consumer.ack(message)
        yield* consumer.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
        assert.strictEqual(yield* Effect.promise(() => broker.ackHoles(topic.name, "s")), 0)
      }))

    test("run: a handler that fails in the middle gets the whole message again", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared",
          nackDelay: "200 millis",
          assembly: "stream"
        })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100_000 })
        const value = noise(3 * MiB)
        const seen: Array<string> = []
        const running = yield* Effect.forkScoped(consumer.run((message) =>
          message.redeliveryCount === 0
            ? Stream.runForEach(message.value, () => Effect.fail("disk full"))
            : Effect.map(digestOf(message), ({ digest }) => seen.push(digest))
        ))
        yield* producer.send(value)
        yield* eventually("read", async () => seen.length, (n) => n === 1)
        assert.deepStrictEqual(seen, [sha256(value)])
        yield* consumer.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
        yield* Fiber.interrupt(running)
      }))

    test("an unload fails a message's byte stream with a typed error, and it is redelivered whole", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s", assembly: "stream" })
        const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: MiB })
        const value = noise(20 * MiB)
        yield* producer.send(value)
        let cuts = 0
        const attempt = Effect.gen(function*() {
          const message = yield* consumer.receive
          const hash = createHash("sha256")
          let unloading = cuts < 3
          yield* Stream.runForEach(message.value, (bytes) =>
            Effect.suspend(() => {
              hash.update(bytes)
              if (!unloading) return Effect.void
              unloading = false
              return Effect.promise(() => broker.unload(topic.name))
            }))
          yield* consumer.ack(message)
          return hash.digest("hex")
        }).pipe(
          Effect.catchReason("PulsarError", "IncompleteError", ({ reason }) =>
            Effect.sync(() => {
              assert.strictEqual(reason, "epoch")
              cuts++
              return undefined
            }))
        )
        let digest: string | undefined
        for (let i = 0; i < 10 && digest === undefined; i++) digest = yield* attempt
        assert.strictEqual(digest, sha256(value))
        assert.isAtLeast(cuts, 1)
        yield* consumer.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
      }))

    test("one message above maxPendingChunkBytes is assembled, and a concurrent second is dropped", (broker) =>
      Effect.gen(function*() {
        const topic = bytesTopic()
        const deliveries: Array<string> = []
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared",
          nackDelay: "300 millis",
          deliverIncomplete: true,
          chunks: { maxPendingChunkBytes: MiB }
        })
        // Two messages of 4 MiB whose chunks alternate on the topic.
        const values = [noise(4 * MiB), noise(4 * MiB)]
        const producers = yield* Effect.forEach(
          [0, 1],
          () => Producer.make({ topic, sending: "chunk", maxMessageSize: 500_000 })
        )
        let turn = 0
        yield* Effect.forEach(values, (value, i) => {
          let at = 0
          const pieces = Stream.fromPull(Effect.succeed(Effect.suspend(() => {
            if (at === value.length) {
              turn = -1
              return Cause.done()
            }
            const piece = value.subarray(at, at + 500_000)
            at += piece.length
            const mine = Effect.ignore(eventually("turn", async () => turn, (n) => n === i || n === -1))
            return Effect.as(Effect.andThen(mine, Effect.sync(() => turn = turn === -1 ? -1 : 1 - i)), [piece] as const)
          })))
          return producers[i].sendStream(pieces, { length: value.length })
        }, { concurrency: 2 })
        const whole: Array<string> = []
        yield* Effect.forkScoped(Stream.runForEach(consumer.deliveries, (delivery) =>
          Effect.suspend(() => {
            if (delivery._tag === "Incomplete") {
              deliveries.push(delivery.reason)
              return consumer.nack(delivery)
            }
            if (delivery._tag === "Message") whole.push(sha256(delivery.value))
            return consumer.ack(delivery)
          })))
        yield* eventually("whole messages", async () => whole.length, (n) => n === 2)
        assert.deepStrictEqual([...whole].sort(), values.map(sha256).sort())
        assert.include(deliveries, "memory_limit")
        yield* consumer.flushAcks
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n === 0)
      }))
  })
