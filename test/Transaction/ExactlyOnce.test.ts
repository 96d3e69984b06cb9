/** The run of `npm run verify -- transactions`, small and on the TestBroker. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { ofTestBroker } from "../conformance/broker.ts"
import { moveUnderFire } from "./exactlyOnce.ts"

it.live.each(["shared", "failover"] as const)(
  "%s: every message is moved exactly once across unloads, disconnects and restarts",
  (type) =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({
        proxyThroughServiceUrl: true,
        transactionCoordinators: 3,
        batchIndexAcks: true,
        failoverDelay: 100
      })
      const { missing, repeated } = yield* moveUnderFire(
        {
          ...ofTestBroker(broker),
          moveCoordinators: async () => broker.unloadCoordinators(),
          kill: () => Effect.runPromise(Effect.andThen(broker.stop, broker.start))
        },
        { seed: 1, type, messages: type === "shared" ? 10_000 : 4000, faults: 8, kills: 2 }
      )
      assert.deepStrictEqual({ missing, repeated }, { missing: [], repeated: [] })
    }),
  120_000
)
