/**
 * Refusals that waiting doesn't end. Each fails at once, is not retryable, and names the option to change.
 */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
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

    test("an unknown listener name is refused", () =>
      refused(Producer.make({ topic: textTopic() }), "option listenerName"), {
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
        (subscription) =>
          refused(Consumer.make({ topic: textTopic(), subscription }), "choose another name")
      ))

    test("a namespace that doesn't exist is refused", () => {
      const topic = Topic.make("public/nowhere/t", { codec: Codec.string })
      return refused(Producer.make({ topic }), "Namespace not found", "TopicNotFoundError")
    })
  })
