/**
 * The workloads of the typed service. In each round a client fills a new topic, and reads it.
 */
import { randomUUID } from "node:crypto"
import { admin } from "../test/pulsar/admin.ts"
import type { RunningBroker } from "../test/pulsar/broker.ts"
import type { Settings } from "./clients.ts"
import { Results, runDriver } from "./table.ts"

const workloads = [
  { name: "JSON", format: "json", count: 400_000, kind: "" },
  { name: "Avro", format: "avro", count: 400_000, kind: "" },
  { name: "JSON by key", format: "json", count: 100_000, kind: "-by-key" },
  { name: "JSON with TLS", format: "json", count: 200_000, kind: "-tls" },
  { name: "JSON with tracing", format: "json", count: 400_000, kind: "-traced" }
]

export const compareServices = async ({ clients, only, rounds, scale }: Settings, broker: RunningBroker) => {
  const api = admin(broker.adminUrl)
  for (const { format, kind, name, ...workload } of workloads.filter(({ name }) => only.test(name))) {
    const count = Math.ceil(workload.count * scale)
    const [url, ...caFile] = kind === "-tls" ? [broker.tlsServiceUrl!, broker.caFile!] : [broker.serviceUrl]
    const results = Object.entries({ produce: new Results(), consume: new Results() })
    const own = clients.own("service")
    // The driver with promises has no tracing.
    const drivers = [...clients.peers("service"), ...own, ...kind === "-traced" ? [] : [clients.byPromises]]
    for (let round = 0; round < rounds; round++) {
      for (const { command, label } of drivers) {
        const topic = `bench-${randomUUID()}`
        await api.createPartitionedTopic(topic, 8)
        await api.createSubscription(topic, "keep", "earliest")
        for (const [mode, result] of results) {
          await result.measure(label, [...command, url, topic, mode + kind, format, String(count), ...caFile])
          if (mode + kind === "consume" && label === own[0].label) {
            await result.measure("with `Effect.gen`", [...command, url, topic, "consume-gen", format, String(count)])
          }
        }
        await api.deleteTopic(topic, true)
      }
      for (const [mode, result] of kind === "" || kind === "-traced" ? results : []) {
        await result.measure("no client", [...clients.floor("service"), mode + kind, format, String(count)])
        if (mode + kind !== "consume") continue
        await result.measure("no client, `Effect.gen`", [
          ...clients.floor("service"),
          "consume-gen",
          format,
          String(count)
        ])
      }
    }
    for (const [mode, result] of results) result.print(`${mode} ${name}`, count)
  }
}

const streamWorkloads = [
  { name: "Stream of 10,000 keys", count: 50_000, fill: "produce-by-key" },
  { name: "Stream of 16 keys", count: 200_000, fill: "produce-few-grouped-by-key" }
]

/** One message after the other on Key_Shared. All clients read the same topic. */
export const compareStreams = async (
  { clients, only, rounds, scale }: Settings,
  { adminUrl, serviceUrl }: Pick<RunningBroker, "adminUrl" | "serviceUrl">
) => {
  const api = admin(adminUrl)
  const own = clients.own("service")
  for (const { fill, name, ...workload } of streamWorkloads.filter(({ name }) => only.test(name))) {
    const count = Math.ceil(workload.count * scale)
    const topic = `bench-${randomUUID()}`
    const argsOf = (mode: string) => [serviceUrl, topic, mode, "json", String(count)]
    await api.createPartitionedTopic(topic, 8)
    await api.createSubscription(topic, "keep", "earliest")
    await runDriver([...own[0].command, ...argsOf(fill)])
    const results = new Results()
    for (let round = 0; round < rounds; round++) {
      for (const { command, label } of [...clients.peers("service"), ...own, clients.byPromises]) {
        await results.measure(label, [...command, ...argsOf("consume-stream-by-key")])
      }
      await results.measure("500 at once", [...own[0].command, ...argsOf("consume-stream-arrays-by-key")])
    }
    await api.deleteTopic(topic, true)
    results.print(name, count)
  }
}

const checkoutWorkloads = [
  { name: "sends without keys", count: 400_000, fill: undefined },
  { name: "one handler, mixed batches", count: 400_000, fill: "produce" },
  { name: "one handler, single messages", count: 100_000, fill: "produce-by-key" }
]

/** Work that is the same for each version of this client, for `--beside`. All consumers read the same topic. */
export const compareCheckouts = async (
  { clients, only, rounds, scale }: Settings,
  { adminUrl, serviceUrl }: Pick<RunningBroker, "adminUrl" | "serviceUrl">
) => {
  const api = admin(adminUrl)
  const own = clients.own("service")
  if (own.length === 1) return
  for (const { fill, name, ...workload } of checkoutWorkloads.filter(({ name }) => only.test(name))) {
    const count = Math.ceil(workload.count * scale)
    const topic = `bench-${randomUUID()}`
    const argsOf = (mode: string) => [serviceUrl, topic, mode, "json", String(count)]
    await api.createPartitionedTopic(topic, 8)
    if (fill !== undefined) {
      await api.createSubscription(topic, "keep", "earliest")
      await runDriver([...own[0].command, ...argsOf(fill)])
    }
    const results = new Results()
    for (let round = 0; round < rounds; round++) {
      for (const { command, label } of own) {
        await results.measure(label, [...command, ...argsOf(fill === undefined ? "produce-no-keys" : "consume-serial")])
      }
    }
    await api.deleteTopic(topic, true)
    results.print(name, count)
  }
}
