/**
 * Rolling restarts over a link of 50 Mbit/s, and kills in the middle of a chunked message, on a Shared subscription:
 *
 *     npm run verify -- stalls -- [--restarts 5] [--kills 2]
 *
 * The restarts run on Pulsar 4.0.8, and the kills on 4.0.8 and 3.0.7. The workers have `chunks.rescueAfter`, and a role that may only
 * consume. Every message must arrive without an unload and leave the backlog, and each kill must end in a rescue. The waits are printed
 * and not judged, because they depend on the machine. bench/README.md describes the workloads.
 */
import { parseArgs } from "node:util"
import { freesDisk, restart, runAll, stallMillis, type Workload } from "../../bench/deployRun.ts"
import { admin } from "../../test/pulsar/admin.ts"
import { type RunningBroker, startBroker } from "../../test/pulsar/broker.ts"

const { values } = parseArgs({
  options: { restarts: { type: "string", default: "5" }, kills: { type: "string", default: "2" } }
})

const play = async (broker: RunningBroker, title: string, workload: Workload, count: number) => {
  const workerFor = (serviceUrl: string) => [
    ...[process.execPath, "--import", "./scripts/from-sources.ts", "bench/drivers/worker.ts", serviceUrl],
    ...["--rescue-after", "30", "--token", broker.tokens!.sign("worker")]
  ]
  const all = await runAll(broker, workerFor, workload, count)
  const failed = all.filter(({ backlog, waitMillis, warnings }) =>
    waitMillis === Infinity || backlog > 0 || (workload.event === "kill" && !warnings.includes("message_rescued"))
  )
  console.log(title, {
    runs: all.length,
    stalled: all.filter((it) => it.silenceMillis >= stallMillis).length,
    longestWaitMillis: Math.max(0, ...all.map((it) => it.waitMillis)),
    repeats: all.reduce((sum, it) => sum + it.repeats, 0)
  })
  for (const outcome of failed) console.log("FAILED", outcome)
  if (failed.length > 0) process.exitCode = 1
}

for (const version of ["4.0.8", "3.0.7"] as const) {
  // A stalled 3.0.7 rereads the withheld chunks all the time. With a small read buffer, its bookie on busy cores then times out.
  const settings = { ...freesDisk, ...version === "3.0.7" && { readBufferSizeBytes: "65536" } }
  const broker = await startBroker({ version, tokenAuth: true, settings })
  try {
    await admin(broker.adminUrl, broker.tokens!.admin).grantPermission("public/default", "worker", ["consume"])
    if (version === "4.0.8") {
      await play(broker, `restarts on ${version}`, { ...restart, megabits: 50 }, Number(values.restarts))
    }
    await play(broker, `kills on ${version}`, { ...restart, event: "kill" }, Number(values.kills))
  } finally {
    await broker.stop()
  }
}
