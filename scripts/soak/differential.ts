/**
 * Gives generated histories of a topic to this client and to Java's, and compares what they deliver (test/differential/):
 *
 *     npm run verify -- differential -- [--seed 1] [--count 100] [--version 4.0.8] [--concurrency 8] [--client FILE]
 *
 * The histories have the seeds from `--seed` on. `--client` names the
 * `src/index.ts` of another checkout. With PULSAR_URL and PULSAR_ADMIN_URL, and without `--version`, that broker is used.
 *
 * A seed fixes the steps and not their timing, and Java's client and the broker have rare races of their own. So a history with a difference
 * that no rule explains is played four more times. It fails if it differs in any of those too, and its steps are printed in any case.
 *
 * A history has sends, compaction, trimming, resets, deletions and seeks to absent positions.
 */
import { resolve } from "node:path"
import { pathToFileURL } from "node:url"
import { parseArgs } from "node:util"
import { makeHistory } from "../../test/differential/history.ts"
import { rules } from "../../test/differential/rules.ts"
import { type Report, startBench } from "../../test/differential/run.ts"
import { startBroker } from "../../test/pulsar/broker.ts"
import { parseVersion } from "../../test/pulsar/versions.ts"

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "100" },
    concurrency: { type: "string", default: "8" },
    version: { type: "string" },
    client: { type: "string" }
  }
})

const whole = (name: "seed" | "count" | "concurrency"): number => {
  const value = Number(values[name])
  if (!(Number.isSafeInteger(value) && value >= 1)) {
    throw new Error(`--${name} ${values[name]}: not a whole number >= 1`)
  }
  return value
}

const seeds = Array.from({ length: whole("count") }, (_, i) => whole("seed") + i).values()
const length = whole("concurrency")
const library = values.client === undefined ? undefined : await import(pathToFileURL(resolve(values.client)).href)
const { PULSAR_ADMIN_URL: adminUrl, PULSAR_URL: serviceUrl } = process.env
const broker = values.version === undefined && serviceUrl && adminUrl
  ? { serviceUrl, adminUrl, stop: async () => {} }
  : await startBroker({
    version: values.version === undefined ? undefined : parseVersion(values.version),
    settings: { acknowledgmentAtBatchIndexLevelEnabled: "true" }
  })

const replays = 4

const reports: Array<Report> = []
const failed: Array<number> = []
try {
  const bench = await startBench(broker, library)
  await Promise.all(Array.from({ length }, async () => {
    for (const seed of seeds) {
      const report = await bench.play(makeHistory(seed))
      reports.push(report)
      if (report.unexplained.length === 0) continue
      const plays = [report]
      while (plays.length <= replays) plays.push(await bench.play(makeHistory(seed)))
      const different = plays.filter(({ unexplained }) => unexplained.length > 0).length
      if (different > 1) failed.push(seed)
      const title = `seed ${seed} differs in ${different} of ${plays.length} plays${different > 1 ? ": FAILED" : ""}`
      console.log([title, ...report.trace, ...report.unexplained].join("\n    "))
    }
  }))
  await bench.close()
} finally {
  await broker.stop()
}

for (const { name, reason } of rules) {
  const count = reports.filter(({ explained }) => explained.includes(name)).length
  console.log(`"${name}" in ${count} histories. ${reason}`)
}
const compared = reports.reduce((sum, report) => sum + report.compared, 0)
console.log(
  `${reports.length} histories, ${compared} messages and keys compared; failed: ${failed.join(", ") || "none"}`
)
process.exitCode = failed.length === 0 ? 0 : 1
