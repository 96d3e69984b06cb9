/**
 * Temporary subscriptions on a topic at its limit of consumers. Pulsar 2 keeps each one that it refuses.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { Consumer, PulsarClient } from "../../src/index.ts"
import { digestOf } from "../large/digest.ts"
import { assertArrive, broker, newTopic, onPulsar, recording, tiny } from "../large/support.ts"
import { writeOverlapping } from "../large/uploads.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { because } from "../support/skipping.ts"
import { tap } from "../Transaction/tap.ts"

const isSkipped = because(
  !process.env["PULSAR_TEST_VERSION"],
  "it is for old brokers; `npm run verify -- brokers` runs it"
)

describe.skipIf(isSkipped)("a topic at its limit of consumers", () => {
  onPulsar(
    "gathers no refused subscriptions, and has none once there is room",
    Effect.fnUntraced(function*() {
      const topic = yield* newTopic({ policies: { maxConsumersPerTopic: 2 } })
      const sent = yield* writeOverlapping(topic.name, { writers: 2, ...tiny })
      const other = yield* Effect.flatMap(Effect.scope, Scope.fork)
      yield* Scope.provide(Consumer.make({ topic, subscription: "other" }), other)
      const { client, commands } = yield* tap(broker().serviceUrl)
      const consumer = yield* Effect.provideService(
        Consumer.make({
          topic,
          subscription: "s",
          initialPosition: "earliest",
          chunks: { maxPendingChunkedMessages: 1 }
        }),
        PulsarClient.PulsarClient,
        client
      )
      const handled = yield* recording((record) => consumer.run((message) => record(digestOf(message))))
      const readings = async () =>
        Object.keys((await admin(broker().adminUrl).stats(topic.name)).subscriptions)
          .filter((name) => /^s-(?!idle-)/.test(name))

      yield* eventually("repeated refusals", async () => commands("ERROR").length, (count) => count >= 10, 30)
      assert.isAtMost(
        (yield* Effect.promise(readings)).length,
        4,
        "one for each reading that began before the first refusal"
      )

      yield* Scope.close(other, Exit.void)
      yield* assertArrive(handled, sent)
      yield* eventually("no reading", readings, (names) => names.length === 0, 30)
    })
  )
})
