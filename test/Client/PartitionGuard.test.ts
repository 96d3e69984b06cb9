import { assert, describe, it } from "@effect/vitest"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as TestClock from "effect/testing/TestClock"
import { guardOf } from "../../src/Client/partitions.ts"
import * as PulsarError from "../../src/PulsarError.ts"

const baseTopic = "persistent://public/default/t"
const topic = `${baseTopic}-partition-0`
const missing = PulsarError.make("partitions", new PulsarError.TopicNotFoundError({ message: "missing" }))

// The conformance suite has the deletion on real brokers, where its timing is left to chance.
describe("the check before a partition is opened again", () => {
  for (
    const [name, isOld, partitionGoneAt, topicGoneAt, expected] of [
      ["takes no time on a new broker", false, Infinity, Infinity, "opens at 0"],
      ["looks twice on an old broker", true, Infinity, Infinity, "opens at 500"],
      ["sees a deletion that an old broker had only begun", true, 200, 700, "TopicNotFoundError at 1000"],
      ["lets a partition be made again whose topic stays", true, 0, Infinity, "opens at 10000"]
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
        const check = yield* guardOf(lookup, { baseTopic, topic }, 4).pipe(
          Effect.match({ onSuccess: () => "opens", onFailure: ({ reason }) => reason._tag }),
          Effect.zipWith(Clock.currentTimeMillis, (outcome, now) => `${outcome} at ${now}`),
          Effect.forkChild
        )
        yield* TestClock.adjust("1 minute")
        assert.strictEqual(yield* Fiber.join(check), expected)
      }))
  }
})
