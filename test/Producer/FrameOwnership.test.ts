/**
 * The order and the bytes of frames, where a fast path of the send pipeline could change them.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import * as Socket from "effect/socket/Socket"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { receive, settle } from "../support/consuming.ts"

const topic = Topic.make("t", { codec: Codec.bytes })

describe("the send pipeline", () => {
  it.live("a small send stays after a large one that is still being compressed", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic, compression: "zstd" })
      yield* Effect.forEach([6_000_000, 1], (size) => producer.send(new Uint8Array(size)), { concurrency: 2 })
      assert.deepStrictEqual((yield* receive(consumer, 2)).map(({ value }) => value.length), [6_000_000, 1])
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("the buffer of a resent batch is never reused, because a socket may still hold it", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ transport: "memory" })
      const written: Array<Uint8Array> = []
      const record = (writer: Socket.Writer): Socket.Writer => ({
        ...writer,
        writeAll: (parts) => {
          for (const part of parts) if (part.length > 60_000) written.push(part as Uint8Array)
          return writer.writeAll(parts)
        }
      })
      const client = yield* Effect.provideService(PulsarClient.make({ serviceUrl: broker.serviceUrl }), Transport, {
        connect: (address) =>
          Effect.map(
            TestBroker.memoryTransport(broker).connect(address),
            ({ reader, writer }) => Socket.make({ reader, writer: Effect.map(writer, record) })
          )
      })
      const producer = yield* Effect.provideService(Producer.make({ topic }), PulsarClient.PulsarClient, client)
      const send = Effect.fnUntraced(function*(byte: number) {
        const sending = yield* Effect.forkChild(producer.send(new Uint8Array(100_000).fill(byte)))
        while (sending.pollUnsafe() === undefined) yield* Effect.andThen(settle, TestClock.adjust(100))
        yield* Fiber.join(sending)
      })
      broker.on("SEND", 1, TestBroker.closeSocket)
      for (const byte of [1, 2, 3]) yield* send(byte)
      assert.lengthOf(written, 4)
      assert.strictEqual(written[1][50_000], 1)
    }))
})
