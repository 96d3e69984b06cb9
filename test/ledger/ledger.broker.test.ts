/** The count by ledger on a real broker, small: `npm run verify -- ledger` runs a million messages. `chaos.broker.test.ts` has the case with a kill. */
import { assert, describe, it } from "@effect/vitest"
import { inject } from "vitest"
import { faultsOf, runLedger } from "./run.ts"

const given = inject("broker")
const common = { messages: 20_000, size: 1024, unloads: 3, kills: 0 }

describe.skipIf("missing" in given)("counted by ledger on a real Pulsar", () => {
  const { adminUrl, serviceUrl } = "missing" in given ? { adminUrl: "", serviceUrl: "" } : given

  for (const deduplication of [true, false]) {
    const what = deduplication ? "each of them once" : "none of them lost"
    it.concurrent(`20,000 messages over three unloads: ${what}, in order`, async () => {
      const report = await runLedger({ ...common, serviceUrl, adminUrl, deduplication })
      assert.deepStrictEqual(faultsOf(report, deduplication), [])
      assert.strictEqual(report.faults, 3)
      assert.isAtLeast(report.stored, common.messages)
    }, 60_000)
  }
})
