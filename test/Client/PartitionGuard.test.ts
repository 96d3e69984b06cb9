import { assert, describe, it } from "@effect/vitest"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as TestClock from "effect/testing/TestClock"
import { guardOf, partOf } from "../../src/Client/parts.ts"
import * as PulsarError from "../../src/PulsarError.ts"

const baseTopic = "persistent://public/default/t"
const topic = `${baseTopic}-partition-0`
const missing = PulsarError.make("partitions", new PulsarError.TopicNotFoundError({ message: "missing" }))

// The conformance suite tests topic deletion on real brokers, where its timing can't be controlled.
describe("the deleted-topic check before a partition reconnects", () => {
  for (
    const [name, isOld, partitionGoneAt, topicGoneAt, expected] of [
      ["a partition reconnects without delay on a new broker", false, Infinity, Infinity, "opens at 0"],
      ["a partition is checked twice before it reconnects on an old broker", true, Infinity, Infinity, "opens at 500"],
      ["a topic deletion that an old broker has only begun is detected", true, 200, 700, "TopicNotFoundError at 1000"],
      ["a missing partition is recreated after 10 seconds if its topic stays", true, 0, Infinity, "opens at 10000"]
    ] as const
  ) {
    it.effect(name, () =>
      Effect.gen(function*() {
        const existingPartitions = (asked: string) =>
          Clock.currentTimeMillis.pipe(
            Effect.filterOrFail((now) => now < (asked === topic ? partitionGoneAt : topicGoneAt), () => missing),
            Effect.as(asked === topic ? 0 : 4)
          )
        const lookup = { existingPartitions, reportsMissingTopics: () => !isOld }
        const check = yield* guardOf(lookup, { ...partOf(topic), partitions: 4 }).pipe(
          Effect.match({ onSuccess: () => "opens", onFailure: ({ reason }) => reason._tag }),
          Effect.zipWith(Clock.currentTimeMillis, (outcome, now) => `${outcome} at ${now}`),
          Effect.forkChild
        )
        yield* TestClock.adjust("1 minute")
        assert.strictEqual(yield* Fiber.join(check), expected)
      }))
  }
})
