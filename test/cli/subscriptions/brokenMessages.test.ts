/** What `skip --id` and the diagnosis make of each order of chunks. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { Consumer, PulsarAdmin } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { clientsOf } from "../../PulsarAdmin/real.ts"
import { texts } from "../../PulsarAdmin/suite.ts"
import { until } from "../../support/eventually.ts"
import { stage } from "../chunks.ts"
import { assertFailure } from "../runCli.ts"

const consume =
  (broker: TestBroker.TestBroker, type: Consumer.SubscriptionType) => <A, E, R>(work: Effect.Effect<A, E, R>) =>
    Consumer.make({ topic: texts("t"), subscription: "s", type }).pipe(
      Effect.andThen(work),
      Effect.scoped,
      Effect.provide(clientsOf({ serviceUrl: broker.serviceUrl, adminUrl: broker.adminUrl! }))
    )

describe("skip --id --unfinished", () => {
  for (
    const [entries, at, left] of [
      ["a0 b0 x a1 b1 b2", 0, "b0 x b1 b2"],
      ["x a0 a1 a0 b0", 1, "x b0"],
      ["a1 x a2 a0 a1 a2", 0, "x a0 a1 a2"],
      ["a0 a1 a2 a0 a1", 3, "a0 a1 a2"],
      ["a0 x a1", 2, "x"],
      ["a0 a1 a0 a1 a2", 0, undefined],
      ["a1 a2 a0", 0, undefined],
      ["a0 a1 a2", 1, undefined],
      ["x a0", 0, undefined]
    ] as const
  ) {
    it.live(`of entry ${at} in ${entries} leaves ${left ?? "all"}`, () =>
      Effect.gen(function*() {
        const { cli, waiting } = yield* stage(entries)
        const { code } = yield* cli("skip", "t", "-s", "s", "--id", `1:${at}:-1`, "--unfinished", "-y")
        assert.deepStrictEqual([code, yield* waiting], [left === undefined ? 1 : 0, left ?? entries])
      }))
  }

  it.live("beside an Exclusive consumer it takes only the oldest entries", () =>
    Effect.gen(function*() {
      const { broker, cli, waiting } = yield* stage("a0 b0 a1 x")
      const skip = (...more: Array<string>) => cli("skip", "t", "-s", "s", "--id", "1:0:-1", "-y", ...more)
      yield* Effect.gen(function*() {
        assertFailure(yield* skip(), 1, /stop that consumer first, or wait/)
        assertFailure(yield* skip("--dead-letter"), 1, /leave out --dead-letter/)
        assert.strictEqual((yield* skip("--id", "1:1:-1")).code, 0)
        assert.strictEqual(yield* waiting, "x")
      }).pipe(consume(broker, "exclusive"))
    }))
})

describe("the diagnosis of a consumer that acknowledges nothing", () => {
  for (
    const [entries, state, problem] of [
      ["a0 a1", "notDelivering", "unfinished"],
      ["a1 a2", "notDelivering", "firstChunkMissing"],
      ["a0 a1 x", "notAcknowledging", "unfinished"],
      ["a0 a1 a2", "notAcknowledging", undefined],
      ["a0 x a1 a2 b0", "notAcknowledging", undefined]
    ] as const
  ) {
    it.live(`${entries}: ${state}, and no entry is read twice`, () =>
      Effect.gen(function*() {
        const { broker } = yield* stage(entries)
        const look = PulsarAdmin.diagnose("t", { stalledAfter: 0 })
        const subscribes = () => broker.commands.filter(({ type }) => type === "SUBSCRIBE").length
        yield* Effect.gen(function*() {
          yield* until(look, ({ stats }) => stats!.subscriptions.s.msgOutCounter === entries.split(" ").length)
          const before = subscribes()
          const [verdict] = (yield* look).verdicts
          assert.deepStrictEqual(
            [verdict.state, verdict.chunkedMessage?.problem, subscribes()],
            [state, problem, before]
          )
        }).pipe(consume(broker, "failover"))
      }))
  }
})
