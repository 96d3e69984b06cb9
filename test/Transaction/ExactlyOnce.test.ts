/** The run of `npm run test:transactions`, small and on the TestBroker. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { ofTestBroker } from "../conformance/broker.ts"
import { moveUnderFire } from "./exactlyOnce.ts"

it.live(
  "every message is moved exactly once across unloads, disconnects and restarts",
  () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ proxyThroughServiceUrl: true, transactionCoordinators: 3 })
      const { missing, repeated } = yield* moveUnderFire({
        ...ofTestBroker(broker),
        moveCoordinators: async () => broker.unloadCoordinators(),
        kill: () => Effect.runPromise(Effect.andThen(broker.stop, broker.start))
      }, { seed: 1, messages: 10_000, faults: 8, kills: 2 })
      assert.deepStrictEqual({ missing, repeated }, { missing: [], repeated: [] })
    }),
  120_000
)
