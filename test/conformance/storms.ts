/**
 * Chunked messages in large numbers, on both brokers: many producers at once, a consumer that leaves in mid-message,
 * topics that are unloaded under it, messages that never become whole. Scaled down with the other tests; in full size
 * by `npm run verify -- large`.
 */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, References, Scope, Stream } from "effect"
import { createHash } from "node:crypto"
import { Consumer, type Message, Producer, Telemetry } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { heldMemory } from "../support/memory.ts"
import type { Broker } from "./broker.ts"
import { acksStored, bytesTopic, idOf, needs, noise, rawProducer, receiveN, testOn, textTopic } from "./support.ts"

export interface Size {
  readonly producers: number
  readonly messagesEach: number
  /** Bytes of the smallest and of the largest message, and of a chunk. */
  readonly smallest: number
  readonly largest: number
  readonly chunk: number
  /** Unloads in mid-message, and the bytes of a message there. */
  readonly unloads: number
  readonly unloadedSize: number
}

export const small: Size = {
  producers: 10,
  messagesEach: 5,
  smallest: 100_000,
  largest: 800_000,
  chunk: 32_000,
  unloads: 3,
  unloadedSize: 6_000_000
}

/** 500 messages, 2.2 GB. */
export const full: Size = {
  producers: 10,
  messagesEach: 50,
  smallest: 1024 * 1024,
  largest: 8 * 1024 * 1024,
  chunk: 256 * 1024,
  unloads: 20,
  unloadedSize: 6_000_000
}

const sha256 = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex")

const allAcked = (broker: Broker, topic: string) =>
  Effect.gen(function*() {
    yield* eventually("backlog", () => broker.backlog(topic, "s"), (n) => n === 0)
    yield* eventually("ack holes", () => broker.ackHoles(topic, "s"), (n) => n === 0)
  })

/** What this process holds, in bytes. */
const heldBytes = (): number => {
  const { buffers, heap } = heldMemory()
  return buffers + heap
}

export const storms = (name: string, getBroker: () => Broker, size: Size) =>
  describe(name, () => {
    const test = testOn(getBroker, size === full ? 900_000 : 60_000)
    const total = size.producers * size.messagesEach

    test(`shared: ${total} chunked messages of ${size.producers} producers arrive once, though a consumer leaves`, (broker) =>
      Effect.gen(function*() {
        yield* needs("3.0", "a Shared subscription spreads the chunks of a message")
        const topic = bytesTopic()
        const settled = new Map<string, number>()
        let copies = 0
        /** By consumer: the messages that it has begun and not finished. */
        const begun = [new Set<string>(), new Set<string>(), new Set<string>()]
        const inMidMessage = yield* Deferred.make<void>()
        const scopes = [yield* Scope.make(), yield* Scope.make(), yield* Scope.make()]
        const settledBy = [0, 0, 0]
        const consume = (scope: Scope.Scope, i: number) =>
          Effect.gen(function*() {
            const consumer = yield* Consumer.make({
              topic,
              subscription: "s",
              type: "shared",
              // Room for several messages' chunks: Pulsar loses its way when a consumer's window is used up (docs/chunking.md).
              receiverQueueSize: 200,
              maxReceiveBytes: 0,
              nackDelay: "500 millis"
            })
            const settle = (message: Message.Message<Uint8Array>) =>
              Effect.gen(function*() {
                const hash = sha256(message.value)
                if (settled.has(hash)) copies++
                settled.set(hash, message.value.length)
                settledBy[i]++
                yield* consumer.ack(message)
              })
            // Taken and not settled, when it is interrupted: another one gets it.
            yield* Effect.forkScoped(
              Effect.forever(Effect.flatMap(consumer.receive, (message) => Effect.uninterruptible(settle(message))))
            )
          }).pipe(
            Scope.provide(scope),
            Effect.provideService(Telemetry.Telemetry, (event) => {
              if (event._tag !== "ConsumerChunkReceived") return
              const { uuid } = event.attributes
              const { chunk_id, num_chunks } = event.measurements
              if (chunk_id < num_chunks - 1) begun[i].add(uuid)
              else begun[i].delete(uuid)
              if (i === 2 && settledBy[2] > 0 && begun[2].size > 0) Deferred.doneUnsafe(inMidMessage, Exit.void)
            })
          )
        yield* Effect.forEach(scopes, consume)
        const sent = new Map<string, number>()
        const sending = yield* Effect.forkScoped(Effect.forEach(
          Array.from({ length: size.producers }),
          (_, p) =>
            Effect.gen(function*() {
              const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: size.chunk })
              for (let m = 0; m < size.messagesEach; m++) {
                const share = (p * size.messagesEach + m) / Math.max(1, total - 1)
                const value = noise(size.smallest + Math.floor((size.largest - size.smallest) * share))
                sent.set(sha256(value), value.length)
                yield* producer.send(value)
              }
            }),
          { concurrency: "unbounded", discard: true }
        ))
        yield* Deferred.await(inMidMessage)
        const left = begun[2].size
        yield* Scope.close(scopes[2], Exit.void)
        yield* Fiber.join(sending)
        let before = -1
        let since = Date.now()
        yield* eventually(
          "progress",
          async () => {
            if (settled.size !== before) since = Date.now()
            before = settled.size
            return settled.size === total || Date.now() - since > 15_000
          },
          (over) => over,
          600
        )
        if (settled.size < total) {
          // Pulsar may go on sending a message to the consumer that left in the middle of it, and keep that one, or all
          // that comes, from the others until it loads the topic anew: docs/chunking.md. Nothing is lost by it.
          assert.isTrue(broker.isElsewhere)
          yield* Effect.promise(() => broker.unload(topic.name))
          yield* eventually("the rest", async () => settled.size, (n) => n === total, 30)
        }
        assert.deepStrictEqual([...settled].sort(), [...sent].sort())
        assert.strictEqual(copies, 0)
        assert.isAbove(left, 0)
        assert.strictEqual(settledBy[0] + settledBy[1] + settledBy[2], total)
        yield* allAcked(broker, topic.name)
        for (const scope of scopes) yield* Scope.close(scope, Exit.void)
      }))

    test(
      `chunked messages arrive once and intact across ${size.unloads} unloads in mid-message`,
      (broker) =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          let onChunk = () => {}
          /** Unloads that found the consumer in mid-message, and those that cut the message in two on the topic. */
          let begunAnew = 0
          let cut = 0
          const telemetry = Effect.provideService(Telemetry.Telemetry, (event) => {
            if (event._tag === "ConsumerChunkReceived" && event.measurements.chunk_id > 0) onChunk()
            if (event._tag === "ConsumerChunkDiscarded" && event.attributes.reason === "epoch") begunAnew++
          })
          const consumer = yield* Consumer.make({ topic, subscription: "s" }).pipe(telemetry)
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 20_000 }).pipe(telemetry)
          const got: Array<string> = []
          yield* Effect.forkScoped(consumer.run((message) => Effect.sync(() => got.push(sha256(message.value)))))
          const sent: Array<string> = []
          while (cut < size.unloads || begunAnew < size.unloads) {
            assert.isBelow(sent.length, size.unloads * 10, `${cut} cut in two, ${begunAnew} begun anew`)
            const reached = yield* Deferred.make<void>()
            onChunk = () => void Deferred.doneUnsafe(reached, Exit.void)
            const value = noise(size.unloadedSize)
            sent.push(sha256(value))
            const sending = yield* Effect.forkChild(producer.send(value), { startImmediately: true })
            yield* Deferred.await(reached)
            yield* Effect.promise(() => broker.unload(topic.name))
            const { chunks } = idOf(yield* Fiber.join(sending))
            if (chunks![0].ledgerId !== chunks!.at(-1)!.ledgerId) cut++
            yield* eventually("messages", async () => got.length, (n) => n >= sent.length)
            yield* consumer.flushAcks
            yield* allAcked(broker, topic.name)
            yield* acksStored(broker, topic.name)
            assert.deepStrictEqual(got, sent)
          }
        }),
      // Room for a few chunks at a time: an unload finds the producer in mid-message as well, however slow it is.
      { memoryLimit: 100_000, backoff: { initial: "20 millis", max: "200 millis" } }
    )

    test(
      `messages read as streams complete once across ${size.unloads} unloads in mid-message`,
      (broker) =>
        Effect.gen(function*() {
          const topic = bytesTopic()
          /** Reads that the unload broke off, and reads to the end. */
          let broken = 0
          const got: Array<string> = []
          let onBytes = () => {}
          const consumer = yield* Consumer.make({
            topic,
            subscription: "s",
            assembly: "stream",
            nackDelay: "50 millis",
            ackGrouping: { maxDelay: 0 }
          })
          yield* Effect.forkScoped(consumer.run((message) =>
            Effect.gen(function*() {
              const hash = createHash("sha256")
              yield* Stream.runForEach(message.value, (bytes) =>
                Effect.sync(() => {
                  hash.update(bytes)
                  onBytes()
                }))
              got.push(hash.digest("hex"))
            }).pipe(
              Effect.tapError((error) =>
                Effect.sync(() => {
                  assert.strictEqual(error.reason._tag, "IncompleteError")
                  broken++
                })
              )
            )
          )).pipe(Effect.provideService(References.MinimumLogLevel, "None"))
          const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 20_000 })
          const sent: Array<string> = []
          while (broken < size.unloads) {
            assert.isBelow(sent.length, size.unloads * 10, `${broken} broken off`)
            const reached = yield* Deferred.make<void>()
            onBytes = () => void Deferred.doneUnsafe(reached, Exit.void)
            const value = noise(size.unloadedSize)
            sent.push(sha256(value))
            const sending = yield* Effect.forkChild(
              producer.sendStream(Stream.make(value), { length: value.length }),
              { startImmediately: true }
            )
            yield* Deferred.await(reached)
            yield* Effect.promise(() => broker.unload(topic.name))
            yield* Fiber.join(sending)
            yield* eventually("messages", async () => got.length, (n) => n >= sent.length)
            yield* allAcked(broker, topic.name)
            yield* acksStored(broker, topic.name)
            assert.deepStrictEqual(got, sent)
          }
        }),
      { memoryLimit: 40_000, backoff: { initial: "20 millis", max: "200 millis" } }
    )

    test("1000 messages with a missing chunk delay no complete one, and leak no permits or memory", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const window = 10
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          receiverQueueSize: window,
          chunks: { onIncomplete: "ack" }
        })
        const raw = yield* rawProducer(broker, topic.name)
        const part = "x".repeat(10_000)
        const parts = [part, part, part]
        const fresh = (from: number, to: number) =>
          Effect.all(
            Array.from({ length: to - from }, (_, n) => [0, 2].map((id) => raw.chunk(`lost${from + n}`, id, parts)))
              .flat(),
            { concurrency: "unbounded" }
          )
        const good = (value: string) =>
          Effect.gen(function*() {
            yield* raw.plain(value)
            const [message] = yield* receiveN(consumer, 1)
            assert.strictEqual(message.value, value)
            yield* consumer.ack(message)
            yield* eventually("permits", () => broker.permits(topic.name, "s"), (n) => n > window / 2 && n <= window)
          })
        for (let n = 0; n < 100; n += 5) yield* fresh(n, n + 5)
        yield* good("after a hundred")
        const before = heldBytes()
        for (let n = 100; n < 1000; n += 5) yield* fresh(n, n + 5)
        yield* good("after a thousand")
        // Kept, they would be 18 MB. The embedded broker keeps its topics in this very process.
        if (broker.isElsewhere) assert.isBelow(heldBytes() - before, 9_000_000)
        for (const id of [0, 1, 2]) yield* raw.chunk("whole", id, ["a", "b", "c"])
        const [whole] = yield* receiveN(consumer, 1)
        assert.strictEqual(whole.value, "abc")
        yield* consumer.ack(whole)
        yield* consumer.flushAcks
        // Ten are still under assembly, or nine: all others were given up, and by this policy acknowledged.
        yield* eventually("backlog", () => broker.backlog(topic.name, "s"), (n) => n <= 20)
      }))
  })
