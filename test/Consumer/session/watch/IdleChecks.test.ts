/** What stays with `idleChecks: false`. `Budgets.test.ts` counts what goes. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import type { Consumer } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { pass } from "../../../support/consuming.ts"
import { consumer, start, topicName } from "../../../support/memoryClient.ts"

describe.each(["exclusive", "failover", "shared", "keyShared"] as const)("%s without idle checks", (type) => {
  it.effect.each(["before the subscribe", "later"])(
    "a late run ends on a topic that is terminated %s",
    (when) =>
      Effect.gen(function*() {
        const { broker, client } = yield* start({}, { idleChecks: false })
        broker.publishRaw(topicName, {}, "old")
        if (when !== "later") broker.terminate(topicName)
        const { run } = yield* consumer(client, { type })
        yield* pass(70)
        const running = yield* Effect.forkScoped(run(() => Effect.void))
        yield* pass(70)
        if (when === "later") broker.terminate(topicName)
        yield* pass(5)
        assert.strictEqual(running.pollUnsafe()?._tag, "Success")
      })
  )
})

it.effect.each<readonly [string, boolean, Partial<Consumer.Options<string>>]>([
  ["a plain consumer", false, {}],
  ["a consumer that has had a chunk", true, {}],
  ["a consumer with rescueAfter", false, { type: "shared", chunks: { rescueAfter: "1 hour" } }],
  ["a non-durable consumer", true, { durable: false }]
])(
  "without idle checks, whether lost permits are granted again: %j",
  ([title, recovers, options]) =>
    Effect.gen(function*() {
      const { broker, client } = yield* start({}, { idleChecks: false })
      const { run } = yield* consumer(client, { ...options, receiverQueueSize: 1 })
      const values: Array<string> = []
      yield* Effect.forkScoped(run(({ value }) => Effect.sync(() => values.push(value))))
      for (const chunkId of title.includes("chunk") ? [0, 1] : []) {
        broker.publishRaw(
          topicName,
          { uuid: "u", sequenceId: 0, chunkId, numChunksFromMsg: 2, totalChunkMsgSize: 2 },
          "c"
        )
      }
      yield* pass(70)
      broker.on("FLOW", 1, TestBroker.drop)
      for (const value of ["a", "b"]) broker.publishRaw(topicName, {}, value)
      yield* pass(130)
      assert.strictEqual(values.at(-1), recovers ? "b" : "a")
      broker.unload(topicName)
      yield* pass(5)
      assert.strictEqual(values.at(-1), "b")
    })
)
