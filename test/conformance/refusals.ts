/**
 * Refusals that waiting doesn't end. Each fails at once, is not retryable, and names the option to change.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Schema } from "effect"
import { randomUUID } from "node:crypto"
import { Codec, Consumer, Producer, type PulsarError, Reader, Topic } from "../../src/index.ts"
import type { Broker } from "./broker.ts"
import { testOn, textTopic } from "./support.ts"

export const refused = <R>(
  make: Effect.Effect<unknown, PulsarError.PulsarError, R>,
  words: string,
  tag = "NotAllowedError"
) =>
  Effect.map(Effect.timeout(Effect.flip(make), "20 seconds"), (error) => {
    assert.include(error.message, words)
    assert.deepStrictEqual([error.reason._tag, error.isRetryable], [tag, false])
  })

export const refusals = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    test("an unknown listener name is refused", (broker) =>
      Effect.gen(function*() {
        // A namespace of its own: Pulsar gives simultaneous lookups in one bundle the same answer, whatever their listeners.
        const namespace = `public/listener-${randomUUID()}`
        yield* Effect.promise(() => broker.setSchemaPolicy(namespace, {}))
        yield* refused(
          Producer.make({ topic: Topic.make(`${namespace}/t`, { codec: Codec.string }) }),
          "option listenerName"
        )
      }), {
      listenerName: "nowhere"
    })

    test("consumer or reader properties of more than 1024 characters are refused", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const properties = { a: "x".repeat(1024) }
        yield* refused(Consumer.make({ topic, subscription: "s", properties }), "option properties")
        yield* refused(Reader.make({ topic, start: "latest", properties }), "option properties")
        yield* Consumer.make({ topic, subscription: "s", properties: { a: "x".repeat(1023) } })
      }))

    test("a subscription name that brokers reserve is refused", () =>
      Effect.forEach(
        ["pulsar.dedup", "pulsar.repl.east"],
        (subscription) => refused(Consumer.make({ topic: textTopic(), subscription }), "choose another name")
      ))

    test("a namespace that doesn't exist is refused", () => {
      const topic = Topic.make("public/nowhere/t", { codec: Codec.string })
      return Effect.forEach(
        ["Namespace not found", "; check the topic's name, or create its tenant and namespace"],
        (words) => refused(Producer.make({ topic }), words, "TopicNotFoundError")
      )
    })

    test("a second Exclusive consumer is told the types that allow it and keep the order", () =>
      Effect.gen(function*() {
        const options = { topic: textTopic(), subscription: "s" }
        yield* Consumer.make(options)
        const { message } = yield* Effect.flip(Consumer.make(options))
        const types = Array.from(message.matchAll(/"(\w+)"/g), ([, type]) => type as Consumer.SubscriptionType)
        assert.deepStrictEqual(types, ["failover", "keyShared"])
        for (const type of types) {
          yield* Effect.replicateEffect(Consumer.make({ ...options, subscription: type, type }), 2)
        }
      }))

    test("a new required field is refused, with advice that works", () =>
      Effect.gen(function*() {
        const { name } = textTopic()
        const topicOf = (fields: Record<string, Schema.Codec<unknown>>) =>
          Topic.make(name, { codec: Codec.json(Schema.Struct({ id: Schema.String, ...fields })) })
        yield* Producer.make({ topic: topicOf({}) })
        const topic = topicOf({ count: Schema.Int })
        const words = "no default for it; check the name; a new field needs Schema.optionalKey"
        yield* refused(Producer.make({ topic }), words, "IncompatibleSchemaError")
        yield* refused(Consumer.make({ topic, subscription: "s" }), words, "IncompatibleSchemaError")
        yield* Producer.make({ topic: topicOf({ count: Schema.optionalKey(Schema.Int) }) })
      }))
  })
