/** Compressed messages that are decompressed while they are read. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { TestClock } from "effect/testing"
import { constants, deflateSync, zstdCompressSync } from "node:zlib"
import { Codec, Consumer, PulsarClient, Topic } from "../../../../src/index.ts"
import { compress, toWire } from "../../../../src/Protocol/compression.ts"
import { decompressStream } from "../../../../src/Protocol/streamCompression.ts"
import { ZstdFrames } from "../../../../src/Protocol/zstdFrames.ts"
import { complaintsOf, settle } from "../../../support/consuming.ts"
import { eventually } from "../../../support/eventually.ts"
import { assertSame, bytesTopic as topic, noise, start } from "../../../support/producing.ts"

const plain = noise(1_500_000).fill(7, 900_000)
const bytesOf = <E>(stream: Stream.Stream<Uint8Array, E>) =>
  Effect.map(Stream.runCollect(stream), (all) => Buffer.concat(all))

describe.each(["zlib", "zstd"] as const)("a streamed message with %s", (type) => {
  const packed = compress(type, plain)
  const setUp = Effect.fnUntraced(
    function*(options?: Partial<Consumer.StreamOptions>, wire = packed, uncompressedSize = plain.length) {
      const { broker, client } = yield* start()
      const withClient = Effect.provideService(PulsarClient.PulsarClient, client)
      const sizes = { numChunksFromMsg: 3, totalChunkMsgSize: wire.length, uncompressedSize }
      const put = (...ids: ReadonlyArray<number>) =>
        ids.forEach((chunkId) =>
          broker.publishRaw(
            topic.name,
            { uuid: "u", chunkId, compression: toWire(type), ...sizes },
            wire.subarray(chunkId * 400_000, (chunkId + 1) * 400_000)
          )
        )
      const consumer = yield* withClient(
        Consumer.make({ topic, subscription: "s", ...options, assembly: "stream" })
      )
      return { broker, consumer, put, withClient }
    }
  )

  it.effect.each([false, true])(
    "gives bytes before its last chunk, with reuseBuffers %s",
    (reuseBuffers) =>
      Effect.gen(function*() {
        const { consumer, put } = yield* setUp({ reuseBuffers })
        put(0)
        const rest = [1, 2]
        assertSame(
          yield* bytesOf(Stream.tap((yield* consumer.receive).value, () => Effect.sync(() => put(...rest.splice(0))))),
          plain
        )
      })
  )

  describe("in one entry that expands a lot", () => {
    const large = Buffer.alloc(9e6, "a line of a log. ")
    const wire = compress(type, large)
    const metadata = { compression: toWire(type), uncompressedSize: large.length }

    it.effect("comes in pieces, also after it was put back, and has a dead letter, but no payload", () =>
      Effect.gen(function*() {
        const { broker, consumer, withClient } = yield* setUp({ deadLetter: { topic: "dead" } })
        const letters = yield* withClient(
          Consumer.make({ topic: Topic.make("dead", { codec: Codec.bytes }), subscription: "s" })
        )
        broker.publishRaw(topic.name, metadata, wire)
        yield* Stream.runHead(consumer.messages)
        const message = yield* consumer.receive
        assert.isAbove(yield* Stream.runCount(message.value), 16)
        assertSame(yield* bytesOf(message.value), large)
        yield* consumer.deadLetter(message)
        assertSame((yield* letters.receive).value, large)
        assert.isNull(message.payload)
      }))

    it.effect(`is discarded with "ack" if it is damaged, but not for a second stream`, () =>
      Effect.gen(function*() {
        const { broker, consumer } = yield* setUp({ onUndecodable: "ack" })
        for (const bytes of [Buffer.concat([wire, wire]), noise(wire.length)]) {
          broker.publishRaw(topic.name, metadata, bytes)
          assert.strictEqual(
            (yield* Effect.flip(Stream.runDrain((yield* consumer.receive).value))).reason._tag,
            "DecodeError"
          )
        }
        yield* settle
        assert.deepStrictEqual(complaintsOf(broker).flatMap(([entries]) => entries), [1])
      }))
  })

  it.effect("has a decompressed dead letter", () =>
    Effect.gen(function*() {
      const { consumer, put, withClient } = yield* setUp({ deadLetter: { topic: "dead" } })
      const letters = yield* withClient(
        Consumer.make({ topic: Topic.make("dead", { codec: Codec.bytes }), subscription: "s" })
      )
      put(0, 1, 2)
      yield* consumer.deadLetter(yield* consumer.receive)
      assertSame((yield* letters.receive).value, plain)
    }))

  it.effect("is undecodable above maxUncompressedSize", () =>
    Effect.gen(function*() {
      const { consumer, put } = yield* setUp({ maxUncompressedSize: plain.length - 1 })
      put(0, 1, 2)
      const [delivery] = yield* Stream.runCollect(Stream.take(consumer.deliveries, 1))
      assert.strictEqual(delivery._tag, "Undecodable")
    }))

  it.effect.each(["damaged", "longer", "shorter"] as const)(
    `fails and is discarded whole with "ack" if it is %s`,
    (fault) =>
      Effect.gen(function*() {
        const size = { damaged: plain.length, longer: 1000, shorter: plain.length + 1 }[fault]
        const { broker, consumer, put } = yield* setUp(
          { onUndecodable: "ack" },
          fault === "damaged" ? noise(packed.length) : packed,
          size
        )
        const ids = [0, 1, 2]
        put(...ids.splice(0, fault === "shorter" ? 3 : 1))
        let read = 0
        const { reason } = yield* Effect.flip(
          Stream.runForEach((yield* consumer.receive).value, (it) => Effect.succeed(read += it.length))
        )
        assert.strictEqual(reason._tag, "DecodeError")
        assert.isAtMost(read, size)
        put(...ids)
        yield* settle
        assert.deepStrictEqual(complaintsOf(broker).flatMap(([entries]) => entries), [0, 1, 2])
      })
  )

  it.effect.each([1, 3])(
    "stays in the backlog and comes again if it is damaged in %s entries",
    (entries) =>
      Effect.gen(function*() {
        const { broker, consumer, put } = yield* setUp({ nackDelay: 1000 }, noise(packed.length))
        if (entries === 3) put(0, 1, 2)
        else broker.publishRaw(topic.name, { compression: toWire(type), uncompressedSize: 9e6 }, noise(1000))
        for (let attempt = 0; attempt < 2; attempt++) {
          const { reason } = yield* Effect.flip(Stream.runDrain((yield* consumer.receive).value))
          yield* Effect.andThen(settle, TestClock.adjust("2 seconds"))
          assert.deepStrictEqual([reason._tag, broker.backlog(topic.name, "s")], ["DecodeError", entries])
        }
      })
  )

  it.live.each(["exclusive", "shared", "keyShared"] as const)(
    "that is damaged doesn't hold up other keys on %s",
    (kind) =>
      Effect.gen(function*() {
        const options = { type: kind, nackDelay: 50, deadLetter: { maxRedeliverCount: 1 } }
        const { broker, consumer, put } = yield* setUp(options, noise(packed.length))
        put(0, 1, 2)
        let attempts = 0
        const read: Array<number> = []
        yield* Effect.forkScoped(consumer.run(({ key, value }) => {
          if (key === undefined && ++attempts === 3) broker.publishRaw(topic.name, { partitionKey: "k" }, "next")
          return Effect.map(bytesOf(value), ({ length }) => read.push(length))
        }))
        yield* eventually("the next message", () => read.length > 0 && broker.backlog(topic.name, "s") === 3)
        assert.deepStrictEqual(read, [4])
      })
  )

  it.effect("comes in small pieces, however well it is compressed", () =>
    Stream.runForEach(
      decompressStream(type, Stream.succeed(compress(type, new Uint8Array(20e6))), 20e6),
      ({ length }) => Effect.sync(() => assert.isAtMost(length, 512 * 1024))
    ))

  it.effect("may have padding, but fails if it is cut short or a second stream follows", () =>
    Effect.gen(function*() {
      const read = (...pieces: ReadonlyArray<Uint8Array>) =>
        bytesOf(decompressStream(type, Stream.rechunk(Stream.fromArray(pieces), 1), plain.length))
      assert.strictEqual((yield* Effect.flip(read(packed.subarray(0, 500_000))))._tag, "CompressionError")
      assertSame(yield* read(Buffer.concat([packed, new Uint8Array(9)]), new Uint8Array(0)), plain)
      assertSame(yield* read(packed, new Uint8Array(9), new Uint8Array(9)), plain)
      for (const twice of [[packed, packed], [Buffer.concat([packed, packed])]]) {
        assert.strictEqual((yield* Effect.flip(read(...twice))).reason, "SeveralStreams")
      }
      if (type === "zlib") assertSame(yield* read(deflateSync(plain, { finishFlush: constants.Z_SYNC_FLUSH })), plain)
    }))
})

it("Zstandard frames with content are counted, wherever their bytes are cut", () => {
  const frames = [0, 1, 2, 3].flatMap((flags) => {
    const params = { [constants.ZSTD_c_checksumFlag]: flags & 1, [constants.ZSTD_c_contentSizeFlag]: flags >> 1 }
    return [noise(0), noise(9), noise(300), new Uint8Array(3e6)].map((bytes) =>
      zstdCompressSync(bytes, { params, pledgedSrcSize: bytes.length })
    )
  })
  const padded = Buffer.concat([Buffer.from("502a4d180100000007", "hex"), ...frames, new Uint8Array(9)])
  for (const step of [1, 2, 3, 7, 100, padded.length]) {
    const counter = new ZstdFrames()
    let length = 0
    for (let at = 0; at < padded.length; at += step) length += counter.read(padded.subarray(at, at + step)).length
    assert.deepStrictEqual([counter.count, length], [12, padded.length - 9])
  }
})
