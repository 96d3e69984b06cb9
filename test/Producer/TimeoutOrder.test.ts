/** A timeout fails only the sends that are late, so their repeats can be overtaken. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Producer } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic } from "../support/memoryClient.ts"
import { program } from "../Warnings/support.ts"

const producers = {
  "a producer": (broker: TestBroker.TestBroker) =>
    Effect.map(Producer.make({ topic }), ({ send }) => {
      broker.on("SEND", "always", TestBroker.drop)
      return (value: string) => send(value, { key: "a" })
    }),
  "a producer for many topics that has not opened one": (broker: TestBroker.TestBroker) =>
    Effect.map(Producer.makeMulti({ codec: Codec.string }), ({ send }) => {
      broker.on("PRODUCER", "always", TestBroker.drop)
      return (value: string) => send(topic.name, value, { key: "a" })
    })
}

it.effect.each(Object.entries(producers))(
  "in an outage, the error of %s says that later sends go on",
  ([, open]) =>
    program(function*(_, broker) {
      const send = yield* open(broker)
      const [first, second] = yield* Effect.forEach(
        ["1", "2"],
        (value) => Effect.tap(Effect.forkChild(Effect.flip(send(value))), TestClock.adjust("16 seconds"))
      )
      assert.match((yield* Fiber.join(first)).message, /can overtake a repeat; .* set sendTimeout: 0$/)
      assert.isUndefined(second.pollUnsafe())
      yield* TestClock.adjust("20 seconds")
    })()
)
