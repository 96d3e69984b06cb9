/**
 * The tests that kill a real broker, and share one for that. `npm run verify -- chaos` runs longer.
 */
import { assert, it } from "@effect/vitest"
import { afterAll, beforeAll, describe, inject } from "vitest"
import { faultsOf, runLedger } from "../ledger/run.ts"
import type { RunningBroker } from "../pulsar/broker.ts"
import { format, runChaos, startChaosBroker } from "./run.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("chaos", () => {
  let broker: RunningBroker
  beforeAll(async () => void (broker = await startChaosBroker()))
  afterAll(() => broker?.stop())

  it(
    "20,000 messages over two unloads and a SIGKILL of the broker, with deduplication: each once, in order",
    async ({ onTestFailed }) => {
      const lines: Array<string> = []
      onTestFailed(() => console.log(lines.join("\n")))
      const report = await runLedger({
        messages: 20_000,
        size: 1024,
        unloads: 2,
        kills: 1,
        serviceUrl: broker.serviceUrl,
        adminUrl: broker.adminUrl,
        deduplication: true,
        log: (line) => lines.push(`${new Date().toISOString()} ${line}`),
        kill: async () => {
          await broker.kill()
          await broker.restart()
        }
      })
      assert.deepStrictEqual(faultsOf(report, true), [])
      assert.strictEqual(report.faults, 3)
      assert.strictEqual(report.stored, 20_000)
    },
    600_000
  )

  it(
    "half a minute of faults, a kill among them, seed 7: every send answered, nothing lost, nothing stored twice",
    async () => {
      const lines: Array<string> = []
      const report = await runChaos({
        broker,
        seed: 7,
        durationMillis: 30_000,
        killEveryMillis: 30_000,
        // Others are at work on this machine, too.
        drainMillis: 90_000,
        log: (line) => lines.push(line)
      }).catch((cause) => assert.fail(`${lines.join("\n")}\n${cause}`))
      const story = () => `${lines.join("\n")}\n${format(report)}`
      assert.deepStrictEqual(report.violations, [], story())
      assert.isAbove(report.sent, 1500, story())
      assert.isAbove(report.connections, 5, story())
    },
    600_000
  )
})
