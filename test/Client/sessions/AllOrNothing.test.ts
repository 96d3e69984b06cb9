/**
 * Creating a partitioned producer or consumer opens all of its partitions, or none.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import * as Consumer from "../../../src/Consumer.ts"
import * as Producer from "../../../src/Producer.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { start, topic, topicName } from "../../support/memoryClient.ts"

describe("creating on a partitioned topic when one partition is rejected", () => {
  for (const kind of ["PRODUCER", "SUBSCRIBE"] as const) {
    it.effect(`one rejected ${kind} closes the other partitions at once, although the caller's scope stays open`, () =>
      Effect.gen(function*() {
        const { broker, client } = yield* start()
        broker.createPartitionedTopic(topicName, 4)
        broker.on(kind, 3, TestBroker.replyError("AuthorizationError", "not this one"))
        const make: Effect.Effect<
          unknown,
          import("../../../src/PulsarError.ts").PulsarError,
          PulsarClient.PulsarClient | import("effect").Scope.Scope
        > = kind === "PRODUCER" ? Producer.make({ topic }) : Consumer.make({ topic, subscription: "s" })
        const error = yield* Effect.flip(Effect.provideService(make, PulsarClient.PulsarClient, client))
        assert.strictEqual(error.reason._tag, "AuthorizationError")
        // A partition that was still opening sends its close command without waiting for the response.
        yield* TestClock.adjust(1)
        for (const connection of broker.connections) {
          assert.deepStrictEqual([connection.producers, connection.consumers], [[], []])
        }
      }))
  }
})
