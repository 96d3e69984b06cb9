/**
 * The typed service by key on four segments of a scalable topic, beside the same work on four partitions of the same broker.
 */
import { randomUUID } from "node:crypto"
import { admin } from "../test/pulsar/admin.ts"
import type { RunningBroker } from "../test/pulsar/broker.ts"
import { keepingNamespace, ofPulsar5 } from "../test/scalable/broker.ts"
import type { Settings } from "./clients.ts"
import { Results, takeTurns } from "./table.ts"

export const compareSegments = async (
  { choose, clients, scale, ...turns }: Settings,
  { adminUrl, serviceUrl }: Pick<RunningBroker, "adminUrl" | "serviceUrl">
) => {
  const broker = await ofPulsar5(serviceUrl, adminUrl)
  const count = Math.ceil(100_000 * scale)
  const results = Object.entries({ produce: new Results(), consume: new Results() })
  const own = (label: string, isScalable: boolean, byKey: boolean) =>
    clients.own("service", label).map((client) => ({ ...client, isScalable, byKey }))
  const drivers = choose([
    ...(await clients.javaV5()).map((java) => ({ ...java, isScalable: true, byKey: false })),
    ...own("4 partitions", false, true),
    ...own("4 segments", true, true),
    ...own("4 segments, batches by bucket", true, false)
  ])
  await takeTurns(drivers, turns, async ({ byKey, command, isScalable, label }) => {
    const topic = `${isScalable ? "topic" : "persistent"}://${keepingNamespace}/bench-${randomUUID()}`
    await (isScalable ? broker.createScalable : broker.createPartitionedTopic)(topic, 4)
    for (const [mode, result] of results) {
      const kind = mode === "consume" ? "-by-key" : byKey ? "-grouped-by-key" : ""
      await result.measure(label, [...command, serviceUrl, topic, mode + kind, "json", String(count)])
    }
    await (isScalable ? broker.deleteScalable(topic, true) : admin(adminUrl).deleteTopic(topic, true))
  })
  for (const [mode, result] of results) result.print(`${mode} JSON by key`, count)
  for (const label of ["4 segments", "4 segments, batches by bucket"]) {
    const ratios = results.map(([mode, result]) => `${result.cpuRatio(label, "4 partitions")} to ${mode}`)
    console.log(`\n${label}: the CPU to that on partitions is ${ratios.join(" and ")}.`)
  }
}
