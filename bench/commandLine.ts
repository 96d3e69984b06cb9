/**
 * Times the commands that move messages, beside Pulsar's `pulsar-client` and other built checkouts:
 *
 *     npm run build && node bench/commandLine.ts SERVICE_URL [CHECKOUT]...
 *
 * Each figure is the median of three new processes, including their start. Their output is discarded.
 */
import { randomBytes, randomUUID } from "node:crypto"
import { mkdtempDisposableSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { basename, join, resolve } from "node:path"
import { Client, Codec, Topic } from "../src/promises.ts"
import { ensureDistribution } from "../test/pulsar/broker.ts"
import { javaCommand, run } from "../test/pulsar/cache.ts"

const [serviceUrl, ...checkouts] = process.argv.slice(2)
if (serviceUrl === undefined) throw new Error("usage: commandLine.ts SERVICE_URL [CHECKOUT]...")
const rounds = 3
const count = 50_000

using folder = mkdtempDisposableSync(join(tmpdir(), "bench-"))
const fileOf = (name: string, content: string | Uint8Array) => {
  writeFileSync(join(folder.path, name), content)
  return join(folder.path, name)
}
const values = Array.from({ length: count }, (_, id) => JSON.stringify({ id, note: "x".repeat(180) }))
const keyOf = (i: number) => `customer-${i % 10_000}`
const large = randomBytes(50_000_000)
const lines = fileOf("lines", values.join("\n"))
const keyed = fileOf("keyed", values.map((text, i) => JSON.stringify({ key: keyOf(i), text })).join("\n"))
const largeFile = fileOf("large", large)

await using client = new Client({ serviceUrl })
/** A new topic with a subscription that keeps its messages. */
const topicWith = async (payloads: ReadonlyArray<string | Uint8Array> = []) => {
  const topic = Topic.make(`command-${randomUUID()}`, { codec: Codec.bytes })
  await (await client.subscribe({ topic, subscription: "keeper" })).close()
  await using producer = await client.createProducer({ topic, sending: "auto" })
  await producer.sendAll(payloads.map((it) => Buffer.from(it)), (_, i) => ({ key: keyOf(i) }))
  return topic.name
}
const [target, one, many, chunked] = await Promise.all([[], values.slice(0, 1), values, [large]].map(topicWith))

/** The arguments of both tools. Java's has no counterpart of some. */
interface Work {
  readonly own: ReadonlyArray<string>
  readonly java?: ReadonlyArray<string>
  readonly input?: string
}
const consume = (topic: string, count: number): Work => {
  const common = ["consume", topic, "-s", randomUUID(), "-n", `${count}`]
  return { own: [...common, "--position", "earliest"], java: [...common, "-p", "Earliest", "--hide-content"] }
}
const workloads: Readonly<Record<string, () => Work>> = {
  "produce one message": () => ({ own: ["produce", target, "-m", "a"], java: ["produce", target, "-m", "a"] }),
  "produce 50,000 lines": () => ({ own: ["produce", target, "--lines"], input: lines }),
  "produce 50,000 JSON lines with keys": () => ({ own: ["produce", target, "--json"], input: keyed }),
  "produce 50 MB": () => ({
    own: ["produce", target, "-f", largeFile],
    java: ["produce", target, "-f", largeFile, "-ch", "-db"]
  }),
  "consume one message": () => consume(one, 1),
  "consume 50,000 messages": () => consume(many, count),
  "consume 50 MB": () => consume(chunked, 1),
  "read 50,000 as JSON": () => ({ own: ["read", many, "--json"] }),
  "read the last of 50,000": () => ({ own: ["read", many, "--last", "1"] }),
  "read 50 MB": () => ({ own: ["read", chunked] })
}

const home = await ensureDistribution()
const java = [
  javaCommand(),
  ...["-cp", join(home, "lib/*"), "org.apache.pulsar.client.cli.PulsarClientTool", join(home, "conf/client.conf")],
  ...["--url", serviceUrl]
]
const own = (root: string) => ({ own }: Work) => [
  process.execPath,
  resolve(root, "dist/cli/main.js"),
  ...own,
  "--url",
  serviceUrl
]
const tools: ReadonlyArray<readonly [string, (work: Work) => ReadonlyArray<string> | undefined]> = [
  ["effect-pulsar", own(join(import.meta.dirname, ".."))],
  ["`pulsar-client`", (work) => work.java && [...java, ...work.java]],
  ...checkouts.map((root) => [basename(root), own(root)] as const)
]

/** The seconds on the clock, and those of CPU time. */
const timed = async (command: ReadonlyArray<string>, input = "/dev/null") => {
  const script = `TIMEFORMAT="%R %U %S"; time "$@" < "$0" > /dev/null`
  const { stderr } = await run("bash", ["-c", script, input, ...command])
  const [real, user, system] = stderr.trim().split("\n").at(-1)!.split(" ").map(Number)
  return [real, user + system]
}

const printRow = (...cells: ReadonlyArray<string>) => console.log(`| ${cells.join(" | ")} |`)
printRow("work", ...tools.flatMap(([label]) => [`${label}: time`, "CPU"]))
printRow("---", ...tools.flatMap(() => ["---:", "---:"]))
for (const [name, workOf] of Object.entries(workloads)) {
  const runs = tools.map((): Array<ReadonlyArray<number>> => [])
  for (let round = 0; round < rounds; round++) {
    for (const [i, [, commandOf]] of tools.entries()) {
      const work = workOf()
      const command = commandOf(work)
      if (command !== undefined) runs[i].push(await timed(command, work.input))
    }
  }
  const median = (all: ReadonlyArray<number>) =>
    all.toSorted((a, b) => a - b)[rounds >> 1]?.toFixed(2).concat(" s") ?? ""
  printRow(name, ...runs.flatMap((all) => [0, 1].map((column) => median(all.map((it) => it[column])))))
}
