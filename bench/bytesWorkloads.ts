/**
 * The workloads with raw bytes and handlers that only check them, on the stub broker or on a real one.
 */
import { randomBytes, randomUUID } from "node:crypto"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import type { Admin } from "../test/pulsar/admin.ts"
import { buildFolder, type Settings } from "./clients.ts"
import { type Client, type Command, Results, runDriver, takeTurns } from "./table.ts"

interface Workload {
  readonly name: string
  readonly mode: string
  readonly size: number
  readonly count: number
  /** Replaces `--max-pending`. */
  readonly maxPending?: number
  readonly poolMessages?: boolean
  /** The calls of this client with Effect. */
  readonly effect: ReadonlyArray<string>
  readonly promises: ReadonlyArray<string>
  /** The calls of the addon. In a workload without them, Java is the only peer. */
  readonly addon?: ReadonlyArray<string>
}

const send = { effect: ["send"], promises: ["send"] }
const run = { effect: ["run"], promises: ["run"] }
const producing = {
  mode: "produce",
  effect: ["sendAll", "send", "sink"],
  promises: ["sendAll", "send"],
  addon: ["send"]
}
const consuming = {
  mode: "consume",
  effect: ["receiveBatch", "messages", "run"],
  promises: ["receiveBatch", "run"],
  addon: ["batchReceive", "receive", "listener"]
}
const pooling = { ...run, poolMessages: true }

const of64KiB = { size: 65_536, count: 16_000, maxPending: 100 }
const of1MB = { size: 1_000_000, count: 1000, maxPending: 10 }
const of25MB = { size: 25_000_000, count: 40 }

const workloads: ReadonlyArray<Workload> = [
  { name: "produce 100 B", size: 100, count: 1_000_000, ...producing },
  { name: "produce 1 KiB", size: 1024, count: 400_000, ...producing },
  { name: "consume 100 B", size: 100, count: 1_000_000, ...consuming },
  { name: "consume 1 KiB", size: 1024, count: 400_000, ...consuming },
  { name: "produce unbatched", mode: "produce-nobatch", size: 1024, count: 100_000, ...send, addon: ["send"] },
  { name: "produce one after another", mode: "produce-serial", size: 1024, count: 20_000, ...send },
  { name: "produce 64 KiB", mode: "produce", ...of64KiB, ...send },
  { name: "consume 64 KiB", mode: "consume", ...of64KiB, ...run },
  { name: "consume 64 KiB, pooled", mode: "consume", ...of64KiB, ...pooling },
  { name: "produce 1 MB", mode: "produce", ...of1MB, ...send },
  { name: "consume 1 MB", mode: "consume", ...of1MB, ...run },
  { name: "consume 1 MB, pooled", mode: "consume", ...of1MB, ...pooling },
  { name: "produce 25 MB", mode: "chunked-produce", ...of25MB, ...send, addon: ["send"] },
  {
    name: "consume 25 MB",
    mode: "chunked-consume",
    ...of25MB,
    ...run,
    effect: ["messages", "run"],
    addon: ["receive"]
  },
  { name: "consume 25 MB, pooled", mode: "chunked-consume", ...of25MB, ...pooling }
]

const floors = [{ label: "no client", way: "stream" }, { label: "a bare socket", way: "bare" }]

const payload = join(buildFolder, "payload")

const driversOf = async ({ choose, clients }: Settings, workload: Workload): Promise<ReadonlyArray<Client>> => {
  const calling = (call: string) => (client: Client) => ({ ...client, command: [...client.command, "--variant", call] })
  // Installing the addon can take minutes, so it is left until a row needs it.
  const addonRows = choose((workload.addon ?? []).map((call) => ({ label: `addon, \`${call}\``, call })))
  const addon = addonRows.length === 0 ? undefined : await clients.addon()
  return choose([
    ...clients.peers("bytes").filter(({ label }) => label === "Java" || workload.addon !== undefined),
    ...workload.effect.flatMap((call) => clients.own("bytes", `\`${call}\``).map(calling(call))),
    ...addon === undefined ? [] : addonRows.map(({ call, label }) => calling(call)({ label, command: addon })),
    ...workload.promises.flatMap((call) => clients.own("bytesPromises", `promises, \`${call}\``).map(calling(call)))
  ])
}

/** The stub broker makes up messages from the topic's name. */
const madeUpTopic = ({ mode, size }: Workload) =>
  `nb-size${size}-${mode.startsWith("chunked") ? "chunk5000000" : size < of64KiB.size ? "batch100" : "batch1"}`

/** Without `broker` the URL is that of the stub broker. `prefix` goes in front of each driver's command. */
export const compareBytes = async (settings: Settings, url: string, broker: Admin | undefined, prefix: Command) => {
  const { choose, clients, only, scale } = settings
  writeFileSync(payload, randomBytes(Math.max(...workloads.map(({ size }) => size))))
  for (const workload of workloads.filter(({ name }) => only.test(name))) {
    const { maxPending = settings.maxPending, mode, name, poolMessages, size } = workload
    const count = Math.ceil(workload.count * scale)
    const topic = broker === undefined ? madeUpTopic(workload) : `bench-${randomUUID()}`
    const flagsOf = (mode: string): Command => {
      // A consumer of made-up messages compares them with nothing, and the payload would only count in its memory.
      const file = broker === undefined && mode.includes("consume") ? {} : { payload }
      const flags = { url, topic, mode, size, count, warmup: count >> 1, ...file, subscription: randomUUID() }
      const words = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)])
      return [...words, "--max-pending", String(maxPending), ...poolMessages ? ["--pool-messages"] : []]
    }
    const hasFloors = broker === undefined && mode === "chunked-consume" && !poolMessages
    const rows = [
      ...(await driversOf(settings, workload)).map((driver) => ({ ...driver, flags: () => flagsOf(mode) })),
      ...choose(hasFloors ? floors : []).map(({ label, way }) => ({
        label,
        command: clients.floor("chunks"),
        flags: () => [new URL(url).port, topic, `${size}`, `${count}`, way]
      }))
    ]
    await broker?.createTopic(topic)
    if (broker !== undefined && mode.includes("consume")) {
      await broker.createSubscription(topic, "keep", "earliest")
      // Java's batches are the backlog's, if Java is there. With `--fill` it sends each message once.
      const java = clients.peers("bytes").find(({ label }) => label === "Java")
      const filler = java === undefined ? clients.own("bytes")[0].command : [...java.command, "--fill"]
      await runDriver([...filler, ...flagsOf(mode.replace("consume", "produce"))])
    }
    const results = new Results()
    await takeTurns(
      rows,
      settings,
      ({ command, flags, label }) => results.measure(label, [...prefix, ...command, ...flags()])
    )
    await broker?.deleteTopic(topic, true)
    results.print(name, count)
  }
}
