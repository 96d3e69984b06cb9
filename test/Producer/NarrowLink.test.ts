/**
 * Sends over a link that carries 1 Mbit/s in each direction, on the TestClock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Queue } from "effect"
import { Socket } from "effect/socket"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { logs } from "../support/logs.ts"
import { assertSame, bytesTopic, filled, noise, sends, stored } from "../support/producing.ts"

const bytesPerSecond = 125_000
const carry = ({ length }: Uint8Array | string) =>
  length < 1000 ? Effect.void : Effect.sleep(1000 * length / bytesPerSecond)
const packetsOf = (bytes: Uint8Array) =>
  Array.from(
    { length: Math.ceil(bytes.length / bytesPerSecond) },
    (_, i) => bytes.subarray(i * bytesPerSecond, (i + 1) * bytesPerSecond)
  )

/** `buffered` is the number of packets that the operating system accepts before they leave. */
const setUp = Effect.fnUntraced(function*(buffered: number, options?: Partial<PulsarClient.Options>) {
  const broker = yield* TestBroker.make({ transport: "memory" })
  const link = { isCut: false }
  const narrow = (socket: Socket.Socket) =>
    Socket.make({
      reader: Effect.map(socket.reader, (reader) => ({
        ...reader,
        pull: Effect.tap(reader.pull, (all) => Effect.forEach(all, carry))
      })),
      writer: Effect.gen(function*() {
        const writer = yield* socket.writer
        const packets = yield* Queue.bounded<Uint8Array>(buffered)
        yield* Queue.take(packets).pipe(
          Effect.tap((packet) => link.isCut ? Effect.never : carry(packet)),
          Effect.flatMap(writer.write),
          Effect.forever,
          Effect.forkScoped
        )
        return {
          ...writer,
          writeAll: (parts) => Queue.offerAll(packets, packetsOf(Buffer.concat(parts as ReadonlyArray<Uint8Array>)))
        }
      })
    })
  const client = yield* PulsarClient.make({ serviceUrl: broker.serviceUrl, ...options }).pipe(
    Effect.provideService(Transport, {
      connect: (to) => Effect.map(TestBroker.memoryTransport(broker).connect(to), narrow)
    })
  )
  return { broker, link, withClient: Effect.provideService(PulsarClient.PulsarClient, client) }
})

const chunking = { topic: bytesTopic, sending: "chunk" } as const
const large = noise(10_400_000)
const pass = (seconds: number) => Effect.replicateEffect(TestClock.adjust("1 second"), seconds)

describe("Producer: on a narrow link", () => {
  it.effect.each([[1, 30_000], [42, 600_000]])(
    "a chunk may take longer than sendTimeout: %j",
    ([buffered, keepAliveInterval]) =>
      Effect.gen(function*() {
        const { broker, withClient } = yield* setUp(buffered, { keepAliveInterval })
        const producer = yield* withClient(Producer.make(chunking))
        yield* pass(25)
        const sending = yield* Effect.forkChild(producer.send(large))
        yield* pass(90)
        assert.lengthOf(broker.commands.filter(({ type }) => type === "CONNECT"), 1)
        yield* Fiber.join(sending)
        assertSame(stored(broker)[0], large)
      })
  )

  it.effect("a resent chunk gets its time although the new socket accepts it at once", () =>
    Effect.gen(function*() {
      const { broker, withClient } = yield* setUp(60, { keepAliveInterval: 600_000 })
      const producer = yield* withClient(Producer.make(chunking))
      const sending = yield* Effect.forkChild(producer.send(large))
      yield* pass(60)
      broker.dropConnections()
      yield* pass(50)
      assert.strictEqual((yield* Fiber.join(sending))._tag, "MessageId")
    }))

  it.effect("a send times out when its bytes stop", () =>
    Effect.gen(function*() {
      const { link, withClient } = yield* setUp(1)
      const producer = yield* withClient(Producer.make(chunking))
      const sending = yield* Effect.forkChild(Effect.flip(producer.send(large)))
      yield* pass(20)
      link.isCut = true
      yield* pass(32)
      assert.match((yield* Fiber.join(sending)).message, /no receipt.*leaving slowly.*maxMessageSize/)
      yield* pass(10)
    }))

  it.effect("a send times out if no connection lasts for a whole chunk", () =>
    Effect.gen(function*() {
      const { broker, withClient } = yield* setUp(1)
      const producer = yield* withClient(Producer.make(chunking))
      const sending = yield* Effect.forkChild(Effect.flip(producer.send(large)))
      yield* Effect.replicateEffect(Effect.map(pass(20), () => broker.dropConnections()), 4)
      assert.include((yield* Fiber.join(sending)).message, "leaving slowly")
      assert.isEmpty(sends(broker))
    }))

  it.effect.each(
    [["producer", false, 1], ["consumer", false, 1], ["producer", true, 0], ["same producer", false, 0]] as const
  )(
    "receipts behind large messages cause one warning: %j",
    ([other, dedicatedConnection, warnings]) => {
      const { lines, within } = logs()
      return within(Effect.gen(function*() {
        const { withClient } = yield* setUp(100)
        const files = yield* withClient(
          Producer.make({ ...chunking, dedicatedConnection: dedicatedConnection || other === "consumer" })
        )
        if (other === "consumer") yield* withClient(Consumer.make({ topic: bytesTopic, subscription: "s" }))
        const small = other === "same producer"
          ? files
          : yield* withClient(Producer.make({ ...chunking, topic: Topic.make("small", { codec: Codec.bytes }) }))
        for (let i = 0; i < 2; i++) {
          yield* Effect.forkChild(files.send(large.subarray(0, 600_000)))
          yield* Effect.replicateEffect(Effect.andThen(pass(1), Effect.forkChild(small.send(filled(100)))), 12)
        }
        assert.lengthOf(lines.filter((line) => /a receipt took.*dedicatedConnection/.test(line)), warnings)
      }))
    }
  )
})
