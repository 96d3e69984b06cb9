/**
 * Programs in which a message could be lost or changed without an error, on the TestBroker and on a real Pulsar.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { valuesOf } from "../Transaction/support.ts"
import type { Broker } from "./broker.ts"
import { allAcked, receiveN, testOn, textTopic, topicName } from "./support.ts"

export const settling = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    for (const type of ["exclusive", "shared"] as const) {
      for (const how of ["by message", "by id", "before onFailure chooses ack"] as const) {
        test(`${type}: run redelivers a message that its handler nacks ${how}`, (broker) =>
          Effect.gen(function*() {
            const topic = textTopic()
            const consumer = yield* Consumer.make({ topic, subscription: "s", type, nackDelay: 50 })
            yield* (yield* Producer.make({ topic })).sendAll(["a", "later", "b"])
            const seen: Array<string> = []
            yield* Effect.forkScoped(consumer.run((message) => {
              seen.push(message.value)
              if (seen.length !== 2) return Effect.void
              const nack = consumer.nack(how === "by id" ? message.messageId : message)
              return how === "before onFailure chooses ack" ? Effect.andThen(nack, Effect.fail("no")) : nack
            }, { onFailure: () => "ack" }))
            yield* allAcked(broker, topic.name)
            assert.deepStrictEqual(seen, ["a", "later", "b", "later"])
          }))
      }
    }

    for (const wrapping of ["alone", "behind an effect", "in a claim check"] as const) {
      test(`sendAll and sink store each value of a codec that reuses its buffer, ${wrapping}`, () =>
        Effect.gen(function*() {
          const buffer = new Uint8Array(2_000_000)
          const encode = (text: string) => buffer.subarray(0, new TextEncoder().encodeInto(text, buffer).written)
          const reusing = Codec.make<string>({
            ...Codec.string,
            encode: (text) =>
              wrapping === "behind an effect" ? Effect.sync(() => encode(text)) : Effect.succeed(encode(text))
          })
          const codec = wrapping === "in a claim check" ? ClaimCheck.wrap(reusing, { threshold: 0 }) : reusing
          const topic = Topic.make(topicName(), { codec })
          const consumer = yield* Consumer.make({ topic, subscription: "s" })
          const producer = yield* Producer.make({ topic })
          const values = ["a", "b", "c".repeat(1_500_000), "d".repeat(1_500_000), "e"]
          yield* producer.sendAll(values)
          yield* Stream.run(Stream.fromArray(values), producer.sink)
          const summary = (value: string) => `${value[0]}${value.at(-1)}${value.length}`
          assert.deepStrictEqual(
            valuesOf(yield* receiveN(consumer, 10)).map(summary),
            [...values, ...values].map(summary)
          )
        }).pipe(Effect.provide(ClaimCheckStore.layerMemory)))
    }
  })
