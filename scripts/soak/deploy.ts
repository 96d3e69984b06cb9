/**
 * Rolling restarts over a link of 50 Mbit/s, and kills in the middle of a chunked message, on a Shared subscription of Pulsar 4.0.8:
 *
 *     npm run verify -- deploy -- [--restarts N] [--kills N]
 *
 * The workers have `chunks.rescueAfter`, and a role that may only consume. Every message must arrive within 90 seconds, and leave
 * the backlog. bench/README.md describes the workloads.
 */
import { parseArgs } from "node:util"
import { freesDisk, restart, runAll, stallMillis } from "../../bench/deployRun.ts"
import { admin } from "../../test/pulsar/admin.ts"
import { startBroker } from "../../test/pulsar/broker.ts"

const { values } = parseArgs({
  options: { restarts: { type: "string", default: "30" }, kills: { type: "string", default: "20" } }
})

const maxWaitMillis = 90_000

const broker = await startBroker({ tokenAuth: true, settings: freesDisk })
const workerFor = (serviceUrl: string) => [
  ...[process.execPath, "--import", "./scripts/from-sources.ts", "bench/drivers/worker.ts", serviceUrl],
  ...["--rescue-after", "30", "--token", broker.tokens!.sign("worker")]
]
try {
  await admin(broker.adminUrl, broker.tokens!.admin).grantPermission("public/default", "worker", ["consume"])
  for (
    const [workload, count] of [
      [{ ...restart, megabits: 50 }, values.restarts],
      [{ ...restart, event: "kill" }, values.kills]
    ] as const
  ) {
    const all = await runAll(broker, workerFor, workload, Number(count))
    const failed = all.filter(({ backlog, waitMillis, warnings }) =>
      waitMillis > maxWaitMillis || backlog > 0 || (workload.event === "kill" && !warnings.includes("message_rescued"))
    )
    console.log(workload.event, {
      runs: all.length,
      stalled: all.filter((it) => it.silenceMillis >= stallMillis).length,
      longestWaitMillis: Math.max(0, ...all.map((it) => it.waitMillis)),
      repeats: all.reduce((sum, it) => sum + it.repeats, 0)
    })
    for (const outcome of failed) console.log("FAILED", outcome)
    if (failed.length > 0) process.exitCode = 1
  }
} finally {
  await broker.stop()
}
