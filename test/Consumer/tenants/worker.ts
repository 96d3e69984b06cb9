/** The worker of `manyTenants.ts`, in which the topics `tenant-down-N` fail. It answers each `Goal` with a `Reading`, once it has reached it. */
import { setTimeout as sleep } from "node:timers/promises"
import { Client, Codec, Topic } from "../../../src/promises.ts"
import { heldMemory } from "../../support/memory.ts"

/** A number of handled messages, or of topics that take no more messages. */
export type Goal = { readonly handled: number } | { readonly stuck: number }

export interface Reading {
  /** JavaScript's objects and the buffers beside them, above those before the client was made. */
  readonly bytes: number
  /** Since the last reading. */
  readonly cpuMillis: number
}

const [serviceUrl, type, scope] = process.argv.slice(2) as [string, "keyShared" | "shared", "key" | "topic"]

const heldBytes = () => {
  const { buffers, heap } = heldMemory()
  return heap + buffers
}
const bytesBefore = heldBytes()
let cpuBefore = process.cpuUsage()
const report = () =>
  setImmediate(() => {
    const { system, user } = process.cpuUsage(cpuBefore)
    process.send!({ bytes: heldBytes() - bytesBefore, cpuMillis: (system + user) / 1000 } satisfies Reading)
    cpuBefore = process.cpuUsage()
  })

const client = new Client({ serviceUrl, operationTimeout: "5 minutes", metrics: "namespace", logger: () => {} })
const consumer = await client.subscribe({
  topic: Topic.matching("persistent://public/default/tenant-.*", { codec: Codec.string }),
  subscription: "s",
  type
})

const countStuck = async () => {
  const gauge = scope === "topic" ? "paused_topics" : "stopped_partitions"
  return Number(new RegExp(`^pulsar_consumer_${gauge}\\{.*\\} (\\d+)$`, "m").exec(await client.metrics())![1])
}

let handled = 0
let wanted = 0
process.on("message", async (goal: Goal) => {
  if ("stuck" in goal) {
    while (await countStuck() < goal.stuck) await sleep(1000)
    report()
  } else if (handled >= (wanted = goal.handled)) report()
})

report()
await consumer.run(({ topic }) => {
  if (topic.includes("-down-")) throw new Error("down")
  if (++handled === wanted) report()
}, { concurrency: 16, onFailure: () => ({ retryAfter: "1 hour", scope }) })
