/** The count by ledger on a real broker, larger in the suite `full-size`. `chaos.broker.test.ts` has the case with a kill. */
import { assert, describe, it } from "@effect/vitest"
import { inject } from "vitest"
import { faultsOf, runLedger } from "./run.ts"

const given = inject("broker")
const [messages, unloads] = process.env["FULL_SIZE"] === "1" ? [300_000, 25] : [20_000, 3]
const common = { messages, size: 1024, unloads, kills: 0 }

describe.skipIf("missing" in given)("counted by ledger on a real Pulsar", () => {
  const { adminUrl, serviceUrl } = "missing" in given ? { adminUrl: "", serviceUrl: "" } : given

  for (const deduplication of [true, false]) {
    const what = deduplication ? "each of them once" : "none of them lost"
    it.concurrent(`${messages} messages over ${unloads} unloads: ${what}, in order`, async () => {
      const report = await runLedger({ ...common, serviceUrl, adminUrl, deduplication })
      assert.deepStrictEqual(faultsOf(report, deduplication), [])
      assert.strictEqual(report.faults, unloads)
      assert.isAtLeast(report.stored, messages)
    }, 60_000 + messages)
  }
})
