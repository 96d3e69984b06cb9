/** The option `poolMessages`: a buffer is reused only when its message can no longer be read. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Latch, Schema, Stream } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../../src/index.ts"
import type { Message } from "../../../src/Message.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { assertAllAcked, settle, stage } from "../../support/consuming.ts"

const start = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>> = {}) {
  const { batch, broker, chunk, consume, plain } = yield* stage()
  const consumer = yield* consume({ poolMessages: true, type: "shared", ...options })
  let sequenceId = 0
  /** Publishes a message of two chunks, and returns its text. */
  const publish = (size = 100) => {
    const text = "".padEnd(size, `${++sequenceId},`)
    const parts = [text.slice(0, Math.ceil(size / 2)), text.slice(Math.ceil(size / 2))]
    for (const id of [0, 1]) chunk(`u${sequenceId}`, id, parts, { sequenceId })
    return text
  }
  const next = Effect.fnUntraced(function*(size?: number) {
    const text = publish(size)
    const message = yield* consumer.receive
    assert.strictEqual(message.value, text)
    return message
  })
  return { batch, broker, consumer, next, plain, publish }
})

const isIntact = ({ payload, value }: Message<string>) => new TextDecoder().decode(payload!) === value

describe("poolMessages", () => {
  for (const poolMessages of [true, undefined]) {
    it.effect(`poolMessages ${poolMessages}: messages of one size ${poolMessages ? "share one" : "each keep their"} buffer`, () =>
      Effect.gen(function*() {
        const { consumer, next } = yield* start({ poolMessages })
        const messages = yield* Effect.forEach([100, 100, 100], (size) => Effect.tap(next(size), consumer.ack))
        assert.strictEqual(new Set(messages.map(({ payload }) => payload!.buffer)).size, poolMessages ? 1 : 3)
      }))
  }

  const large = (letter: string) => letter.repeat(70_000)
  const fields = (letter: string) => ({
    partitionKey: letter,
    orderingKey: Buffer.from(letter),
    properties: [{ key: "letter", value: letter }]
  })

  for (const poolMessages of [true, undefined]) {
    for (const form of ["unbatched", "alone in a batch", "two in a batch"]) {
      const isReused = poolMessages === true && form !== "two in a batch"
      it.effect(`poolMessages ${poolMessages}: large messages, ${form}, ${isReused ? "share a buffer" : "keep their bytes"}, and keep their metadata`, () =>
        Effect.gen(function*() {
          const { batch, consumer, plain } = yield* start({ poolMessages })
          const count = form === "two in a batch" ? 2 : 1
          const messages: Array<Message<string>> = []
          for (const letter of "abc") {
            if (form === "unbatched") plain(large(letter), fields(letter))
            else batch(Array(count).fill(large(letter)), {}, () => fields(letter))
            for (let i = 0; i < count; i++) messages.push(yield* Effect.tap(consumer.receive, consumer.ack))
          }
          assert.strictEqual(new Set(messages.map(({ payload }) => payload!.buffer)).size, isReused ? 1 : 3)
          assert.strictEqual(messages.every(isIntact), !isReused)
          for (const { key, orderingKey, properties, value: [letter] } of messages) {
            assert.deepStrictEqual(
              [key, Buffer.from(orderingKey!).toString(), properties],
              [letter, letter, { letter }]
            )
          }
        }))
    }
  }

  it.effect("a large message that was nacked keeps its bytes, also if it is acknowledged later", () =>
    Effect.gen(function*() {
      const { consumer, plain } = yield* start()
      plain(large("a"))
      const first = yield* Effect.tap(consumer.receive, consumer.nack)
      yield* consumer.ack(first)
      plain(large("b"))
      yield* consumer.receive
      assert.isTrue(isIntact(first))
    }))

  for (const isChunked of [false, true]) {
    const kind = isChunked ? "chunked" : "unchunked"

    it.effect(`a large ${kind} message whose payload was transferred is acknowledged`, () =>
      Effect.gen(function*() {
        const { broker, consumer, plain, publish } = yield* start()
        for (let i = 0; i < 2; i++) {
          if (isChunked) publish(70_000)
          else plain(large("a"))
          const message = yield* consumer.receive
          assert.isTrue(isIntact(message))
          structuredClone(message.payload, { transfer: [message.payload!.buffer as ArrayBuffer] })
          yield* consumer.ack(message)
        }
        yield* Effect.andThen(consumer.flushAcks, settle)
        assertAllAcked(broker)
      }))

    it.effect(`a large ${kind} message keeps its bytes if onFailure acknowledges it, because its work may run on`, () =>
      Effect.gen(function*() {
        const { consumer, plain, publish } = yield* start()
        const failed: Array<Message<string>> = []
        yield* Effect.forkScoped(
          consumer.run((message) => Effect.fail(failed.push(message)), { onFailure: () => "ack" })
        )
        for (const letter of "ab") {
          if (isChunked) publish(70_000)
          else plain(large(letter))
          yield* settle
        }
        assert.deepStrictEqual(failed.map(isIntact), [true, true])
      }))

    const otherAcks: Record<
      string,
      (consumer: Consumer.Consumer<string>, message: Message<string>) => Effect.Effect<void, unknown>
    > = {
      "ack with its id": (consumer, { messageId }) => consumer.ack(messageId),
      "ack with its topic and id": (consumer, { messageId, topic }) => consumer.ack({ messageId, topic }),
      "ackAll with its id": (consumer, { messageId }) => consumer.ackAll([messageId]),
      "ackCumulative": (consumer, message) => consumer.ackCumulative(message),
      "ackCumulative with its id": (consumer, { messageId }) => consumer.ackCumulative(messageId)
    }
    for (const [call, ack] of Object.entries(otherAcks)) {
      it.effect(`a large ${kind} message keeps its bytes after ${call}, in a handler and in a Stream`, () =>
        Effect.gen(function*() {
          const { consumer, plain, publish } = yield* start({ type: "exclusive" })
          const seen: Array<Message<string>> = []
          const ackAndGoOn = (message: Message<string>) =>
            Effect.andThen(ack(consumer, message), Effect.sync(() => seen.push(message)))
          const publishTwo = Effect.forEach(
            ["a", "b"],
            (letter) => Effect.andThen(Effect.sync(() => isChunked ? publish(70_000) : plain(large(letter))), settle)
          )
          yield* Effect.race(Stream.runForEach(consumer.messages, ackAndGoOn), publishTwo)
          const mayEnd = Latch.makeUnsafe()
          yield* Effect.forkScoped(
            consumer.run((message) => Effect.andThen(ackAndGoOn(message), mayEnd.await), { concurrency: 2 })
          )
          yield* publishTwo
          const intact = seen.map(isIntact)
          yield* mayEnd.open
          assert.deepStrictEqual(intact, [true, true, true, true])
        }))
    }

    it.effect(`a large ${kind} message keeps its bytes if onUndecodable acknowledges it`, () =>
      Effect.gen(function*() {
        const { chunk, consumeAs, plain } = yield* stage()
        const payloads: Array<Uint8Array> = []
        const consumer = yield* consumeAs(Codec.json(Schema.Number), {
          poolMessages: true,
          onUndecodable: ({ payload }) => (payloads.push(payload!), "ack")
        })
        yield* Effect.forkScoped(consumer.receive)
        for (const letter of "ab") {
          if (isChunked) { for (const id of [0, 1]) chunk(letter, id, [large(letter), large(letter)]) }
          else plain(large(letter))
          yield* settle
        }
        assert.deepStrictEqual(payloads.map((payload) => String.fromCharCode(payload[0])), ["a", "b"])
      }))

    it.effect(`the buffer of a large ${kind} message is reused after its handler's success`, () =>
      Effect.gen(function*() {
        const { consumer, plain, publish } = yield* start()
        const buffers = new Set<ArrayBufferLike>()
        yield* Effect.forkScoped(consumer.run(({ payload }) => Effect.sync(() => buffers.add(payload!.buffer))))
        for (const letter of "abc") {
          if (isChunked) publish(70_000)
          else plain(large(letter))
          yield* settle
        }
        assert.strictEqual(buffers.size, 1)
      }))
  }

  it.live("poolMessages reads a backlog of large messages with one buffer", () =>
    Effect.gen(function*() {
      const { serviceUrl } = yield* TestBroker.make({ maxMessageSize: 600_000 })
      const topic = Topic.make("t", { codec: Codec.bytes })
      const sent = Array.from({ length: 8 }, (_, i) => Buffer.alloc(4_700_000, i))
      const buffers = new Set<ArrayBufferLike>()
      yield* Effect.gen(function*() {
        yield* (yield* Producer.make({ topic, sending: "chunk" })).sendAll(sent)
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          initialPosition: "earliest",
          poolMessages: true
        })
        for (const bytes of sent) {
          const message = yield* consumer.receive
          assert.isTrue(bytes.equals(message.value))
          buffers.add(message.value.buffer)
          yield* consumer.ack(message)
        }
      }).pipe(Effect.scoped, Effect.provide(PulsarClient.layer({ serviceUrl })), Effect.provide(NodeTransport.layer))
      assert.strictEqual(buffers.size, 1)
    }))

  it.effect.prop(
    "a pooled message keeps its bytes until it is acknowledged, whichever other messages are acknowledged",
    {
      steps: Schema.Array(Schema.Struct({
        size: Schema.Int.check(Schema.isBetween({ minimum: 40, maximum: 120 })),
        acks: Schema.Array(Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 20 })))
      }))
    },
    ({ steps }) =>
      Effect.scoped(Effect.gen(function*() {
        const { consumer, next } = yield* start()
        const all: Array<Message<string>> = []
        const acked = new Set<Message<string>>()
        for (const { acks, size } of steps) {
          all.push(yield* next(size))
          assert.isTrue(all.every((message) => acked.has(message) || isIntact(message)))
          const chosen = acks.slice(0, 2).map((at) => all[at % all.length])
          for (const message of chosen) acked.add(message)
          yield* consumer.ackAll(chosen)
        }
      }))
  )

  it.effect("a pooled message that a Stream put back keeps its bytes for the next receiver", () =>
    Effect.gen(function*() {
      const { consumer, next, publish } = yield* start()
      publish()
      const first = yield* Stream.runCollect(Stream.take(consumer.messages, 1))
      const second = yield* consumer.receive
      yield* consumer.ackAll(first)
      yield* next()
      assert.isTrue(isIntact(second))
    }))

  it.effect("a pooled message keeps its bytes while its dead letter is written", () =>
    Effect.gen(function*() {
      const { consumer, next } = yield* start({ deadLetter: {} })
      const message = yield* next()
      yield* Effect.forkChild(consumer.deadLetter(message), { startImmediately: true })
      yield* consumer.ack(message)
      yield* next()
      yield* settle
      assert.isTrue(isIntact(message))
    }))
})
