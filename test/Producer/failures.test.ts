/** What a send's timeout advises. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { start, textTopic } from "../support/producing.ts"

it.effect.each([[5, false], [20, true]] as const)(
  "with a broker's limit of %i MiB, a timeout names the bookies' limit: %s",
  ([limit, isNamed]) =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start({ broker: { maxMessageSize: limit * 2 ** 20 } })
      const { send } = yield* producer({ topic: textTopic, sending: "chunk", sendTimeout: "1 second" })
      broker.withholdReceipts()
      const sending = yield* Effect.forkChild(Effect.flip(send("a")))
      yield* TestClock.adjust("2 seconds")
      const { message } = yield* Fiber.join(sending)
      assert.include(message, "dedicatedConnection")
      assert.strictEqual(message.includes("nettyMaxFrameSizeBytes"), isNamed)
    })
)
