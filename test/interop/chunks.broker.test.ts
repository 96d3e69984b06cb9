/**
 * What becomes of chunked messages between this client and the Java client 5.0.2, both ways: asking for one again, ones
 * that never become whole, acknowledging and seeking by each other's ids.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { randomBytes } from "node:crypto"
import { Consumer, MessageId, Producer } from "../../src/index.ts"
import { ofPulsar } from "../conformance/broker.ts"
import { rawProducer, receiveN } from "../conformance/support.ts"
import { eventually } from "../support/eventually.ts"
import { adminUrl, hex, missing, newTopic, serviceUrl, sha256, withClient } from "./interop.ts"
import { type ConsumedLine, javaPeer, type ProducedLine } from "./peers.ts"

const broker = ofPulsar(serviceUrl, adminUrl)

const test = (title: string, body: Parameters<typeof withClient>[0]) =>
  it.live(title, () => withClient(body as Effect.Effect<void>), 60_000)

const java = (...args: ReadonlyArray<string>) =>
  Effect.promise(async () => (await javaPeer()).run([...args, "--url", serviceUrl]))

/** Chunked messages of five chunks, by Java. */
const javaSends = (topic: string, count: number, ...args: ReadonlyArray<string>) =>
  Effect.map(
    java(
      ...["produce", "--topic", topic, "--count", String(count), "--size", "45000", "--chunking"],
      ...["--max-chunk", "10000", ...args]
    ),
    (lines) => lines as ReadonlyArray<ProducedLine>
  )

const javaReads = (topic: string, subscription: string, count: number, ...args: ReadonlyArray<string>) =>
  Effect.map(
    java(
      ...["consume", "--topic", topic, "--subscription", subscription, "--count", String(count)],
      ...["--timeout-ms", "15000", ...args]
    ),
    (lines) => lines as ReadonlyArray<ConsumedLine>
  )

const weSend = (topic: ReturnType<typeof newTopic>, count: number) =>
  Effect.gen(function*() {
    const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 10_000 })
    return yield* Effect.forEach(
      Array.from({ length: count }, () => randomBytes(45_000)),
      (value) =>
        Effect.map(producer.send(value), (receipt) => {
          assert(receipt._tag === "MessageId")
          return { sha256: sha256(value), id: receipt }
        })
    )
  })

const backlog = (topic: string, subscription: string, entries: number) =>
  eventually("backlog", () => broker.backlog(topic, subscription), (n) => n === entries)

const hashes = (lines: ReadonlyArray<{ readonly sha256: string }>) => lines.map((line) => line.sha256)

const hashesOf = (messages: ReadonlyArray<{ readonly value: Uint8Array }>) => messages.map(({ value }) => sha256(value))

describe.skipIf(missing)("chunked messages between us and Java 5.0.2", () => {
  test(
    "Java nacks our chunked message, gets it whole with a count, and leaves no backlog",
    Effect.gen(function*() {
      const topic = newTopic("nack-ours")
      const sent = yield* weSend(topic, 3)
      const lines = yield* javaReads(topic.name, "java", 3, "--type", "Shared", "--nack-first", "--linger-ms", "300")
      assert.deepStrictEqual(hashes(lines).sort(), hashes(sent).sort())
      for (const { redeliveryCount } of lines) assert.isAbove(redeliveryCount, 0)
      yield* backlog(topic.name, "java", 0)
    })
  )

  test(
    "Java reads the messages that carry their producer's id after a broken upload",
    Effect.gen(function*() {
      const topic = newTopic("signed")
      const producer = yield* Producer.make({ topic, sending: "auto", maxMessageSize: 10_000 })
      const broken = Stream.concat(Stream.succeed(randomBytes(25_000)), Stream.fail("cancelled"))
      yield* Effect.flip(producer.sendStream(broken, { length: 45_000 }))
      const values = [10, 10, 45_000, 10].map((size) => randomBytes(size))
      yield* producer.sendAll(values)
      assert.deepStrictEqual(hashes(yield* javaReads(topic.name, "java", 4)), values.map(sha256))
    })
  )

  // It starts three JVMs, so it runs only in the nightly suite `full-size`.
  if (process.env["FULL_SIZE"] === "1") {
    test(
      "Java reads a spooled, compressed message, and we stream one of Java's",
      Effect.gen(function*() {
        const [ours, theirs, value] = [newTopic("spooled"), newTopic("streamed"), randomBytes(600_000)]
        const consumer = yield* Consumer.make({
          topic: theirs,
          subscription: "s",
          assembly: "stream",
          deadLetter: {}
        })
        for (const compression of ["zstd", "zlib"] as const) {
          const producer = yield* Producer.make({ topic: ours, sending: "chunk", maxMessageSize: 100_000, compression })
          yield* producer.sendStream(Stream.succeed(value), { spool: true })
          const sent = yield* javaSends(theirs.name, 1, "--compression", compression.toUpperCase())
          const message = yield* consumer.receive
          assert.isNull(message.payload)
          assert.isAbove(message.raw[0].compression, 0)
          assert.strictEqual(sha256(Buffer.concat(yield* Stream.runCollect(message.value))), sent[0].sha256)
        }
        assert.deepStrictEqual(hashes(yield* javaReads(ours.name, "java", 2)), [sha256(value), sha256(value)])
      })
    )
  }

  test(
    "we nack Java's chunked message, get it whole with a count, and leave no backlog",
    Effect.gen(function*() {
      const topic = newTopic("nack-theirs")
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: "100 millis" })
      const sent = yield* javaSends(topic.name, 3)
      const first = yield* receiveN(consumer, 3)
      yield* Effect.forEach(first, consumer.nack)
      const again = yield* receiveN(consumer, 3)
      assert.deepStrictEqual(hashesOf(again).sort(), hashes(sent).sort())
      for (const { redeliveryCount } of again) assert.isAbove(redeliveryCount, 0)
      yield* consumer.ackAll(again)
      yield* consumer.flushAcks
      yield* backlog(topic.name, "s", 0)
    })
  )

  test(
    "an incomplete chunked message expires in both clients, and later messages arrive",
    Effect.gen(function*() {
      const topic = newTopic("expiry")
      const ours = yield* Consumer.make({
        topic,
        subscription: "ours",
        chunks: { expireIncompleteAfter: "500 millis", cleanupInterval: "100 millis", onIncomplete: "ack" }
      })
      const raw = yield* rawProducer(broker, topic.name)
      const parts = ["a", "b", "c"]
      for (const id of [0, 1]) yield* raw.chunk("never", id, parts)
      for (const id of [0, 1, 2]) yield* raw.chunk("whole", id, parts)
      const [message] = yield* receiveN(ours, 1)
      yield* ours.ack(message)
      yield* ours.flushAcks
      yield* backlog(topic.name, "ours", 0)
      const lines = yield* javaReads(topic.name, "java", 1, "--expire-ms", "500", "--linger-ms", "2000")
      assert.deepStrictEqual(hashes(lines), [sha256(Buffer.from("abc"))])
      yield* backlog(topic.name, "java", 0)
    })
  )

  test(
    "we report and settle the chunks of a Java producer that died in mid-message",
    Effect.gen(function*() {
      const topic = newTopic("died")
      const consumer = yield* Consumer.make({
        topic,
        subscription: "s",
        deliverIncomplete: true,
        // Longer than a Java process on a busy machine stands still.
        chunks: { expireIncompleteAfter: "3 seconds", cleanupInterval: "100 millis" }
      })
      yield* java(
        ...["produce", "--topic", topic.name, "--size", "100000000", "--chunking", "--max-chunk", "5000"],
        "--die"
      )
      const [incomplete] = yield* consumer.deliveries.pipe(
        Stream.take(1),
        Stream.tap(consumer.ack),
        Stream.runCollect,
        Effect.timeout("20 seconds")
      )
      assert(incomplete._tag === "Incomplete")
      assert.strictEqual(incomplete.reason, "expired")
      const { numChunks, receivedChunks } = incomplete.chunk!
      assert.isTrue(receivedChunks > 0 && receivedChunks < numChunks, `${receivedChunks} of ${numChunks}`)
      yield* consumer.flushAcks
      yield* backlog(topic.name, "s", 0)
      const [sent] = yield* javaSends(topic.name, 1)
      assert.deepStrictEqual(hashesOf(yield* receiveN(consumer, 1)), [sent.sha256])
    })
  )

  test(
    "with room for one pending message, both clients drop the older of two interleaved ones",
    Effect.gen(function*() {
      const topic = newTopic("full")
      const ours = yield* Consumer.make({
        topic,
        subscription: "ours",
        chunks: { maxPendingChunkedMessages: 1, onIncomplete: "ack" }
      })
      const raw = yield* rawProducer(broker, topic.name)
      yield* raw.chunk("older", 0, ["a", "b"])
      yield* raw.chunk("newer", 0, ["c", "d"])
      yield* raw.chunk("newer", 1, ["c", "d"])
      yield* raw.plain("end")
      const messages = yield* receiveN(ours, 2)
      assert.deepStrictEqual(hashesOf(messages), [sha256(Buffer.from("cd")), sha256(Buffer.from("end"))])
      yield* ours.ackAll(messages)
      yield* ours.flushAcks
      yield* backlog(topic.name, "ours", 0)
      const lines = yield* javaReads(topic.name, "java", 2, "--max-pending", "1", "--auto-ack-oldest")
      assert.deepStrictEqual(hashes(lines), hashesOf(messages))
      yield* backlog(topic.name, "java", 0)
    })
  )

  test(
    "both clients' cumulative acks cover the last chunk of each other's messages",
    Effect.gen(function*() {
      const topic = newTopic("cumulative")
      yield* Effect.scoped(Consumer.make({ topic, subscription: "s" }))
      const sent = [...(yield* javaSends(topic.name, 3)), ...(yield* weSend(topic, 3))]
      const first = yield* javaReads(topic.name, "s", 2, "--cumulative", "--linger-ms", "300")
      assert.deepStrictEqual(hashes(first), hashes(sent.slice(0, 2)))
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const next = yield* receiveN(consumer, 2)
        assert.deepStrictEqual(hashesOf(next), hashes(sent.slice(2, 4)))
        yield* consumer.ackCumulative(next[1])
      }))
      const last = yield* javaReads(topic.name, "s", 2, "--linger-ms", "300")
      assert.deepStrictEqual(hashes(last), hashes(sent.slice(4)))
      yield* backlog(topic.name, "s", 0)
    })
  )

  test(
    "each client seeks to the other's serialised chunked id: to the first chunk, or after the last",
    Effect.gen(function*() {
      const topic = newTopic("seek")
      const consumer = yield* Consumer.make({ topic, subscription: "ours" })
      const theirs = yield* javaSends(topic.name, 3)
      const ours = yield* weSend(topic, 3)
      const sent = [...hashes(theirs), ...hashes(ours)]
      const last = yield* receiveN(consumer, 6)
      assert.deepStrictEqual(hashesOf(last), sent)
      for (const inclusive of [true, false]) {
        const id = MessageId.fromBytes(Buffer.from(theirs[1].idBytesHex, "hex"))
        assert(id._tag === "Success")
        yield* consumer.seek(id.success, { inclusive })
        const from = inclusive ? 1 : 2
        assert.deepStrictEqual(hashesOf(yield* receiveN(consumer, 6 - from)), sent.slice(from))
        const ourId = hex(MessageId.toBytes(ours[1].id))
        const lines = yield* javaReads(
          topic.name,
          `java-${inclusive}`,
          inclusive ? 2 : 1,
          ...["--seek", ourId, ...(inclusive ? ["--inclusive"] : [])]
        )
        assert.deepStrictEqual(hashes(lines), sent.slice(inclusive ? 4 : 5))
      }
    })
  )

  test(
    "we refuse ack by a deserialised chunked id, but both clients can ackCumulative by it",
    Effect.gen(function*() {
      const topic = newTopic("ids")
      const consumer = yield* Consumer.make({ topic, subscription: "ours" })
      yield* Effect.scoped(Consumer.make({ topic, subscription: "java" }))
      const theirs = yield* javaSends(topic.name, 1)
      const ours = yield* weSend(topic, 1)
      const messages = yield* receiveN(consumer, 2)
      // Each side's bytes of each message are the same.
      assert.strictEqual(hex(MessageId.toBytes(messages[0].messageId)), theirs[0].idBytesHex)
      const id = MessageId.fromBytes(Buffer.from(theirs[0].idBytesHex, "hex"))
      assert(id._tag === "Success")
      const refused = yield* Effect.flip(consumer.ack(id.success))
      assert.strictEqual(refused.reason._tag, "NotAllowedError")
      yield* consumer.ackCumulative(id.success)
      yield* consumer.flushAcks
      yield* backlog(topic.name, "ours", 5)
      yield* java(
        ...["ack", "--topic", topic.name, "--subscription", "java", "--id", hex(MessageId.toBytes(ours[0].id))],
        "--cumulative"
      )
      yield* backlog(topic.name, "java", 0)
    })
  )
})
