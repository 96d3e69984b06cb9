/** A timeout fails only the sends that are late, so their repeats can be overtaken. */
import { assert, describe, it } from "@effect/vitest"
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

describe.each(Object.entries(producers))("in an outage, %s", (_, open) => {
  for (const [pause, warnings] of [[4000, 1], [0, 0]]) {
    it.effect(
      pause > 0 ? "warns once if later sends outlast a timeout" : "doesn't warn if all sends time out together",
      program(function*(log, broker) {
        const send = yield* open(broker)
        const sends = yield* Effect.forEach(
          [..."12345"],
          (value) => Effect.tap(Effect.forkChild(Effect.flip(send(value))), TestClock.adjust(pause))
        )
        yield* TestClock.adjust(32_000 - 5 * pause)
        assert.lengthOf(sends.filter((it) => it.pollUnsafe() !== undefined), pause > 0 ? 1 : 5)
        yield* TestClock.adjust("20 seconds")
        for (const { reason } of yield* Fiber.joinAll(sends)) assert.strictEqual(reason._tag, "TimeoutError")
        assert.lengthOf(log.codes().filter((code) => code === "timeout_breaks_order"), warnings)
      })
    )
  }
})

it.effect.each(["PRODUCER", "SEND"] as const)(
  "a producer for many topics warns once for all of them, if %s gets no answer",
  (command) =>
    program(function*(log, broker) {
      const { send } = yield* Producer.makeMulti({ codec: Codec.string })
      broker.on(command, "always", TestBroker.drop)
      for (const value of "12") {
        for (const name of "abc") yield* Effect.forkChild(Effect.flip(send(name, value)))
        yield* TestClock.adjust("10 seconds")
      }
      yield* TestClock.adjust("30 seconds")
      assert.lengthOf(log.codes().filter((code) => code === "timeout_breaks_order"), 1)
    })()
)
