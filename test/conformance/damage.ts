/**
 * A bit of an entry flips on its way to the client.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Layer, Stream } from "effect"
import { Codec, Consumer, Producer, PulsarClient, Reader, Topic } from "../../src/index.ts"
import { scopedProxy, transportThrough } from "../support/proxy.ts"
import type { Broker } from "./broker.ts"
import { values } from "./continuity.ts"
import { receiveN, testOn, textTopic } from "./support.ts"

const victim = "this one is hit"
const sent = ["before", victim, "after"]

/** A client that gets the victim's first `times` deliveries with a flipped bit. */
const flipping = Effect.fnUntraced(function*({ serviceUrl }: Broker, times: number) {
  const link = { flips: 0 }
  const proxy = yield* scopedProxy(serviceUrl, (client, dial) => {
    const server = dial()
    client.on("close", () => server.destroySoon()).pipe(server)
    server.on("close", () => client.destroySoon()).on("data", (bytes: Buffer) => {
      const at = bytes.indexOf(victim)
      if (at >= 0 && link.flips < times) {
        bytes[at] ^= 1
        link.flips++
      }
      client.write(bytes)
    })
  })
  const client = yield* Layer.build(Layer.provide(PulsarClient.layer({ serviceUrl }), transportThrough(proxy)))
  return { link, through: Effect.provideContext(client) }
})

export const damage = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)
    const from = { subscription: "s", initialPosition: "earliest" } as const
    const filled = Effect.fnUntraced(function*(options?: Pick<Producer.Options<string>, "sending" | "maxMessageSize">) {
      const topic = textTopic()
      const producer = yield* Producer.make({ topic, ...options } as Producer.Options<string>)
      yield* Effect.forEach(sent, (value) => producer.send(value.padEnd(options === undefined ? 0 : 60)))
      return topic
    })

    for (const type of ["exclusive", "failover", "shared", "keyShared"] as const) {
      for (const durable of [true, false]) {
        test(`a ${durable ? "" : "non-"}durable ${type} consumer gets the sound entry`, (broker) =>
          Effect.gen(function*() {
            const { link, through } = yield* flipping(broker, 1)
            const consumer = yield* through(Consumer.make({ topic: yield* filled(), ...from, type, durable }))
            const got = new Set<string>()
            while (got.size < 3) got.add((yield* receiveN(consumer, 1))[0].value)
            if (type === "exclusive" || type === "failover") assert.deepStrictEqual([...got], sent)
            else assert.sameMembers([...got], sent)
            assert.strictEqual(link.flips, 1)
          }))
      }
    }

    for (const type of ["exclusive", "shared"] as const) {
      test(`a ${type} consumer gets a chunked message whose first chunk was hit`, (broker) =>
        Effect.gen(function*() {
          const { link, through } = yield* flipping(broker, 1)
          const topic = yield* filled({ sending: "chunk", maxMessageSize: 20 })
          const consumer = yield* through(Consumer.make({ topic, ...from, type }))
          const got = new Set<string>()
          while (got.size < 3) got.add((yield* receiveN(consumer, 1))[0].value.trim())
          assert.sameMembers([...got], sent)
          assert.strictEqual(link.flips, 1)
        }))
    }

    test("a reader gets the sound entry in its place, and ends", (broker) =>
      Effect.gen(function*() {
        const { link, through } = yield* flipping(broker, 1)
        const reader = yield* through(Reader.make({ topic: yield* filled(), start: "earliest" }))
        assert.deepStrictEqual([values(yield* Stream.runCollect(reader.messagesToEnd)), link.flips], [sent, 1])
      }))

    test("an entry that is damaged again stays by default, and its dead letter has the raw bytes", (broker) =>
      Effect.gen(function*() {
        const { through } = yield* flipping(broker, Infinity)
        const [topic, letters] = [yield* filled(), textTopic().name]
        const passVictim = (options: Partial<Consumer.Options<string>>) =>
          Effect.gen(function*() {
            const consumer = yield* through(Consumer.make({ topic, ...from, ...options }))
            const after = Stream.filter(consumer.messages, ({ value }) => value === "after")
            yield* Stream.runHead(after)
          }).pipe(Effect.scoped)
        yield* passVictim({})
        yield* passVictim({ onUndecodable: "deadLetter", deadLetter: { topic: letters } })
        const dead = yield* Consumer.make({ topic: Topic.make(letters, { codec: Codec.bytes }), subscription: "s" })
        const [letter] = yield* receiveN(dead, 1)
        assert.include(Buffer.from(letter.value).toString(), "uhis one is hit")
        assert.include(Consumer.letterInfo(letter), { reason: "undecodable", isIncomplete: true })
      }))
  })
