/**
 * Programs in which a message could be lost or changed without an error, on the TestBroker and on a real Pulsar.
 */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { Consumer, Producer } from "../../src/index.ts"
import type { Broker } from "./broker.ts"
import { allAcked, testOn, textTopic } from "./support.ts"

export const settling = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    for (const type of ["exclusive", "shared"] as const) {
      for (const how of ["by message", "before onFailure chooses ack"] as const) {
        test(`${type}: run redelivers a message that its handler nacks ${how}`, (broker) =>
          Effect.gen(function*() {
            const topic = textTopic()
            const consumer = yield* Consumer.make({ topic, subscription: "s", type, nackDelay: 50 })
            yield* (yield* Producer.make({ topic })).sendAll(["a", "later", "b"])
            const seen: Array<string> = []
            yield* Effect.forkScoped(consumer.run((message) => {
              seen.push(message.value)
              if (seen.length !== 2) return Effect.void
              const nack = consumer.nack(message)
              return how === "before onFailure chooses ack" ? Effect.andThen(nack, Effect.fail("no")) : nack
            }, { onFailure: () => "ack" }))
            yield* allAcked(broker, topic.name)
            assert.deepStrictEqual(seen, ["a", "later", "b", "later"])
          }))
      }
    }
  })
