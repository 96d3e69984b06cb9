/**
 * Runs the workloads with several clients in turns, and prints the medians as a table. README.md has the arguments.
 */
import { spawn } from "node:child_process"
import { randomBytes } from "node:crypto"
import { once } from "node:events"
import { mkdirSync, writeFileSync } from "node:fs"
import { text } from "node:stream/consumers"
import { parseArgs } from "node:util"
import { admin } from "../test/pulsar/admin.ts"

const { values: args } = parseArgs({
  options: {
    url: { type: "string", default: "pulsar://127.0.0.1:6650" },
    admin: { type: "string" },
    peer: { type: "string", multiple: true, default: [] },
    own: { type: "string", multiple: true, default: [`=${process.execPath} .cache/bench/driver.js`] },
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "5" },
    scale: { type: "string", default: "1" },
    "max-pending": { type: "string", default: "1000" }
  }
})

const producing = { mode: "produce", variants: ["sendAll", "send"] }
const consuming = { mode: "consume", variants: ["receiveBatch", "messages", "run"] }
const workloads = [
  { name: "produce 100 B", size: 100, count: 1_000_000, ...producing },
  { name: "produce 1 KiB", size: 1024, count: 400_000, ...producing },
  { name: "consume 100 B", size: 100, count: 1_000_000, ...consuming },
  { name: "consume 1 KiB", size: 1024, count: 400_000, ...consuming },
  { name: "produce unbatched", size: 1024, count: 100_000, mode: "produce-nobatch", variants: ["send"] },
  { name: "produce 25 MB", size: 25_000_000, count: 40, mode: "chunked-produce", variants: ["send"] },
  {
    name: "consume 25 MB",
    size: 25_000_000,
    count: 40,
    mode: "chunked-consume",
    variants: ["messages", "poolMessages"]
  }
].map((workload) => ({ ...workload, count: Math.ceil(workload.count * Number(args.scale)) }))
type Workload = typeof workloads[number]

interface Figures {
  readonly msgs_per_s: number
  readonly cpu_s: number
  readonly peak_rss_mb: number
}

const payload = ".cache/bench/payload"
const broker = args.admin === undefined ? undefined : admin(args.admin)
const uniqueName = () => `bench-${randomBytes(6).toString("hex")}`

const parseClient = (given: string) => {
  const at = given.indexOf("=")
  return { label: given.slice(0, at), command: given.slice(at + 1).split(" ") }
}

/** Undefined when the driver fails. */
const runDriver = async ([program, ...rest]: ReadonlyArray<string>, topic: string, { count, mode, size }: Workload) => {
  const flags = { url: args.url, topic, mode, size, count, warmup: count >> 1, payload, subscription: uniqueName() }
  const words = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)])
  const child = spawn(program, [...rest, ...words, "--max-pending", args["max-pending"]], { timeout: 120_000 })
  const [output, errors] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "exit")])
  const line = output.split("\n").findLast((line) => line.startsWith(`{"`))
  if (line !== undefined) return JSON.parse(line) as Figures
  console.error(`${program} failed at ${mode}: ${errors.slice(-300)}`)
  return undefined
}

/** A stub broker makes up messages from the topic's name. A real broker gets them from the first client. */
const prepareTopic = async (workload: Workload, producer: ReadonlyArray<string>): Promise<string> => {
  const { mode, size } = workload
  if (broker === undefined) return `nb-size${size}-${mode.startsWith("chunked") ? "chunk5000000" : "batch100"}`
  const topic = uniqueName()
  await broker.createTopic(topic)
  if (mode.includes("produce")) return topic
  await broker.createSubscription(topic, "keep", "earliest")
  await runDriver(producer, topic, { ...workload, mode: mode.replace("consume", "produce") })
  return topic
}

const format = (value: number) => value.toLocaleString("en", { maximumSignificantDigits: 3 })

const cellsOf = (runs: ReadonlyArray<Figures | undefined>, count: number): ReadonlyArray<string> => {
  if (!runs.every((run) => run !== undefined)) return ["failed", "", "", ""]
  const sorted = (figure: keyof Figures) => runs.map((run) => run[figure]).sort((a, b) => a - b)
  const median = (figure: keyof Figures) => sorted(figure)[runs.length >> 1]
  const micros = median("cpu_s") / count * 1e6
  return [
    format(median("msgs_per_s")),
    [0, -1].map((at) => format(sorted("msgs_per_s").at(at)!)).join(" to "),
    micros < 1000 ? `${format(micros)} µs` : `${format(micros / 1000)} ms`,
    `${Math.round(median("peak_rss_mb"))} MB`
  ]
}

mkdirSync(".cache/bench", { recursive: true })
writeFileSync(payload, randomBytes(Math.max(...workloads.map(({ size }) => size))))
console.log("| workload | client | messages a second | range | CPU a message | peak RSS |")
console.log("| --- | --- | ---: | ---: | ---: | ---: |")
for (const workload of workloads.filter(({ name }) => new RegExp(args.only).test(name))) {
  const own = workload.variants.flatMap((variant) =>
    args.own.map(parseClient).map(({ command, label }) => ({
      label: `\`${variant}\` ${label}`.trim(),
      command: [...command, "--variant", variant]
    }))
  )
  const clients = [...args.peer.map(parseClient), ...own]
  const runs = clients.map((): Array<Figures | undefined> => [])
  const topic = await prepareTopic(workload, clients[0].command)
  for (let round = 0; round < Number(args.rounds); round++) {
    for (const [i, { command }] of clients.entries()) {
      if (!runs[i].includes(undefined)) runs[i].push(await runDriver(command, topic, workload))
    }
  }
  await broker?.deleteTopic(topic, true)
  for (const [i, { label }] of clients.entries()) {
    console.log(`| ${[i === 0 ? workload.name : "", label, ...cellsOf(runs[i], workload.count)].join(" | ")} |`)
  }
}
