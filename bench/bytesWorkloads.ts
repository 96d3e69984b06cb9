/**
 * The workloads with raw bytes and empty handlers, on the stub broker or on a real one.
 */
import { randomBytes, randomUUID } from "node:crypto"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import type { Admin } from "../test/pulsar/admin.ts"
import { buildFolder, type Settings } from "./clients.ts"
import { type Command, Results, runDriver } from "./table.ts"

const producing = { mode: "produce", variants: ["sendAll", "send", "sink"] }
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
]

/** For each mode, the calls of the addon and of this client with promises. */
const asyncCalls: Readonly<Record<string, Record<"addon" | "promises", ReadonlyArray<string>>>> = {
  "produce": { addon: ["send"], promises: ["sendAll", "send"] },
  "produce-nobatch": { addon: ["send"], promises: ["send"] },
  "chunked-produce": { addon: ["send"], promises: ["send"] },
  "consume": { addon: ["batchReceive", "receive", "listener"], promises: ["receiveBatch", "run"] },
  "chunked-consume": { addon: ["receive"], promises: ["run"] }
}

const floors = [["no client", "stream"], ["a bare socket", "bare"]]

const payload = join(buildFolder, "payload")

/** Without `broker` the URL is that of the stub broker. `prefix` goes in front of each driver's command. */
export const compareBytes = async (settings: Settings, url: string, broker: Admin | undefined, prefix: Command) => {
  const { clients, maxPending, only, rounds, scale } = settings
  const asyncDrivers = [["addon", await clients.addon()], ["promises", clients.bytesByPromises]] as const
  writeFileSync(payload, randomBytes(Math.max(...workloads.map(({ size }) => size))))
  for (const { mode, name, size, variants, ...workload } of workloads.filter(({ name }) => only.test(name))) {
    const count = Math.ceil(workload.count * scale)
    const own = variants.flatMap((variant) =>
      clients.own("bytes").map(({ command, label }, i) => ({
        label: i === 0 ? `\`${variant}\`` : `\`${variant}\`, ${label}`,
        command: [...command, "--variant", variant]
      }))
    )
    const withPromises = asyncDrivers.flatMap(([name, command]) =>
      command === undefined
        ? []
        : asyncCalls[mode][name].map((call) => ({
          label: `${name}, \`${call}\``,
          command: [...command, "--variant", call]
        }))
    )
    const drivers = [...clients.peers("bytes"), ...own, ...withPromises]
    // The stub broker makes up messages from the topic's name.
    const topic = broker === undefined
      ? `nb-size${size}-${mode.startsWith("chunked") ? "chunk5000000" : "batch100"}`
      : `bench-${randomUUID()}`
    const withFlags = (command: Command, mode: string): Command => {
      // A consumer of made-up messages compares them with nothing, and the payload would only count in its memory.
      const file = broker === undefined && mode.includes("consume") ? {} : { payload }
      const flags = { url, topic, mode, size, count, warmup: count >> 1, ...file, subscription: randomUUID() }
      const words = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)])
      return [...prefix, ...command, ...words, "--max-pending", String(maxPending)]
    }
    await broker?.createTopic(topic)
    if (broker !== undefined && mode.includes("consume")) {
      await broker.createSubscription(topic, "keep", "earliest")
      await runDriver(withFlags(drivers[0].command, mode.replace("consume", "produce")))
    }
    const results = new Results()
    for (let round = 0; round < rounds; round++) {
      for (const { command, label } of drivers) await results.measure(label, withFlags(command, mode))
      for (const [label, way] of broker === undefined && mode === "chunked-consume" ? floors : []) {
        const words = [new URL(url).port, topic, `${size}`, `${count}`, way]
        await results.measure(label, [...prefix, ...clients.floor("chunks"), ...words])
      }
    }
    await broker?.deleteTopic(topic, true)
    results.print(name, count)
  }
}
