/**
 * Receives and sends claims with 40 ms in front of the broker and the bucket, beside the same job by hand with the AWS SDK:
 *
 *     node bench/claims.ts [--rounds 3] [--only PATTERN]
 *
 * It uses the broker of PULSAR_URL and PULSAR_ADMIN_URL, or starts one. bench/README.md describes the workload.
 */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { startBroker } from "../test/pulsar/broker.ts"
import { cached, run } from "../test/pulsar/cache.ts"
import { startSeaweed } from "../test/servers/seaweed.ts"
import { atDistance, fill } from "./claimsRun.ts"
import type { Job } from "./drivers/claims.ts"
import { type Figures, runDriver } from "./table.ts"

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "3" }, only: { type: "string", default: "" } }
})

const sdkVersion = "3.1200.0"
const sdk = await cached(`aws-sdk-${sdkVersion}`, async (cwd) => {
  writeFileSync(join(cwd, "package.json"), "{}")
  await run("npm", ["install", "--ignore-scripts", `@aws-sdk/client-s3@${sdkVersion}`], { cwd })
})

/** A row that fetches one object at a time gets the backlog `few`, and one that sends gets the numbers of `sent`. */
const workloads = [
  {
    name: "100 kB",
    size: 100e3,
    objects: 100,
    many: { count: 6000, warmUp: 1000 },
    few: { count: 150, warmUp: 30 },
    sent: { count: 2000, warmUp: 400 }
  },
  {
    name: "20 MB",
    size: 20e6,
    objects: 8,
    many: { count: 70, warmUp: 10 },
    few: { count: 35, warmUp: 5 },
    sent: { count: 20, warmUp: 4 }
  }
]

const rows: ReadonlyArray<{ label: string; job: Partial<Job>; backlog: "many" | "few" | "sent" }> = [
  { label: "by hand, with the AWS SDK", job: { way: "by hand", sdk }, backlog: "many" },
  { label: "by hand, 64 at once", job: { way: "by hand", sdk, atOnce: 64 }, backlog: "many" },
  { label: "`run`", job: {}, backlog: "many" },
  { label: "`run` with promises", job: { way: "promises" }, backlog: "many" },
  { label: "`run`, `decodeConcurrency: 1`", job: { options: { decodeConcurrency: 1 } }, backlog: "few" },
  { label: "sending by hand, with the AWS SDK", job: { way: "sending by hand", sdk }, backlog: "sent" },
  { label: "sending with `sink`", job: { way: "sink" }, backlog: "sent" }
]

const format = (value: number) => value.toLocaleString("en", { maximumSignificantDigits: 3 })

const cellsOf = (runs: ReadonlyArray<Figures>, measured: number) => {
  const sorted = (figure: keyof Figures) => runs.map((it) => it[figure]).sort((a, b) => a - b)
  const [rates, middle] = [sorted("msgs_per_s"), runs.length >> 1]
  return [
    format(rates[middle]),
    `${format(rates[0])} to ${format(rates.at(-1)!)}`,
    `${format(sorted("cpu_s")[middle] / measured * 1000)} ms`,
    `${Math.round(sorted("peak_rss_mb")[middle])} MB`
  ]
}

const { PULSAR_ADMIN_URL, PULSAR_URL } = process.env
const ownBroker = PULSAR_URL ? undefined : await startBroker()
const servers = {
  broker: ownBroker ?? { serviceUrl: PULSAR_URL!, adminUrl: PULSAR_ADMIN_URL! },
  bucket: await startSeaweed()
}
try {
  using link = await atDistance(servers)
  console.log("| objects | client | messages a second | range | CPU a message | peak RSS |")
  console.log("| --- | --- | ---: | ---: | ---: | ---: |")
  for (const { name, objects, size, ...counts } of workloads) {
    const results = rows.filter(({ label }) => new RegExp(values.only).test(`${name}: ${label}`))
      .map((row) => ({ ...row, runs: [] as Array<Figures> }))
    if (results.length === 0) continue
    const sizes = Array<number>(objects).fill(size)
    const backlogs = {
      many: await fill(servers, sizes, counts.many.count),
      few: await fill(servers, sizes, counts.few.count),
      sent: await fill(servers, [], 0)
    }
    for (let round = 0; round < Number(values.rounds); round++) {
      for (const { backlog, job, label, runs } of results) {
        const bytes = () => link.counts[backlog === "sent" ? "bytesUp" : "bytesDown"]
        const before = bytes()
        const figures = await runDriver(await link.workerOf(backlogs[backlog], { ...job, ...counts[backlog], size }))
        const moved = (bytes() - before) / (counts[backlog].count * size)
        const note = `${name}: ${label} has moved ${moved} of the objects`
        if (figures === undefined || moved < 1) throw new Error(note)
        // Both clients repeat a request that a busy server has failed.
        if (moved > 1.02) console.error(note)
        runs.push(figures)
      }
    }
    for (const [i, { backlog, label, runs }] of results.entries()) {
      const { count, warmUp } = counts[backlog]
      console.log(`| ${[i === 0 ? name : "", label, ...cellsOf(runs, count - warmUp)].join(" | ")} |`)
    }
  }
} finally {
  await servers.bucket.stop()
  await ownBroker?.stop()
}
