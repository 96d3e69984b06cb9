/**
 * The workloads of the typed service.
 */
import { generateKeyPairSync, randomUUID } from "node:crypto"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { admin } from "../test/pulsar/admin.ts"
import type { RunningBroker } from "../test/pulsar/broker.ts"
import { buildFolder, type Clients, type Settings } from "./clients.ts"
import { type Client, type Command, type Meet, Results, runDriver, takeTurns } from "./table.ts"

const workloads = [
  { name: "JSON", format: "json", count: 400_000, kind: "" },
  { name: "Avro", format: "avro", count: 400_000, kind: "" },
  { name: "JSON by key", format: "json", count: 100_000, kind: "-by-key" },
  { name: "zod by key", format: "zod", count: 100_000, kind: "-by-key" },
  { name: "encrypted by key", format: "json", count: 100_000, kind: "-encrypted-by-key" },
  { name: "JSON with TLS", format: "json", count: 200_000, kind: "-tls" },
  { name: "JSON with tracing", format: "json", count: 400_000, kind: "-traced" }
]

/** Returns the folder of a new pair of keys. Java reads a private key only as PKCS #1. */
const writeKeys = (): string => {
  const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 })
  writeFileSync(join(buildFolder, "public.pem"), publicKey.export({ type: "spki", format: "pem" }))
  writeFileSync(join(buildFolder, "private.pem"), privateKey.export({ type: "pkcs1", format: "pem" }))
  return buildFolder
}

const withBothApis = (clients: Clients) => [
  ...clients.peers("service"),
  ...clients.own("service"),
  ...clients.own("servicePromises", "by promises")
]

/** What a row does in one round. */
type Turn = (label: string, command: Command, meet: Meet) => Promise<void>

/** In each round a client fills a new topic, and reads it. */
export const compareServices = async ({ choose, clients, only, scale, ...turns }: Settings, broker: RunningBroker) => {
  const api = admin(broker.adminUrl)
  for (const { format, kind, name, ...workload } of workloads.filter(({ name }) => only.test(name))) {
    const count = Math.ceil(workload.count * scale)
    const [url, ...file] = kind === "-tls"
      ? [broker.tlsServiceUrl!, broker.caFile!]
      : [broker.serviceUrl, ...kind.includes("encrypted") ? [writeKeys()] : []]
    const results = { produce: new Results(), consume: new Results() }
    const argsOf = (mode: string) => [mode, format, String(count), ...file]
    const produceAndConsume: Turn = async (label, command, meet) => {
      await results.produce.measure(label, [...command, ...argsOf(`produce${kind}`)])
      await meet()
      await results.consume.measure(label, [...command, ...argsOf(`consume${kind}`)])
    }
    const consumeWithGen: Turn = (label, command) =>
      results.consume.measure(label, [...command, ...argsOf("consume-gen")])
    const fillAndConsumeWithGen: Turn = async (label, command, meet) => {
      await runDriver([...command, ...argsOf("produce")])
      await meet()
      await consumeWithGen(label, command, meet)
    }
    const onNewTopic = (turn: Turn): Turn => async (label, command, meet) => {
      const topic = `bench-${randomUUID()}`
      await api.createPartitionedTopic(topic, 8)
      await api.createSubscription(topic, "keep", "earliest")
      await turn(label, [...command, url, topic], meet)
      await api.deleteTopic(topic, true)
    }
    // The driver with promises has no tracing.
    const drivers = kind === "-traced"
      ? [...clients.peers("service"), ...clients.own("service")]
      : withBothApis(clients)
    const withGen = kind === "" ? clients.own("service", "with `Effect.gen`") : []
    const floor = clients.floor("service")
    const rows = [
      ...drivers.map((driver) => ({ ...driver, turn: onNewTopic(produceAndConsume) })),
      ...withGen.map((driver) => ({ ...driver, turn: onNewTopic(fillAndConsumeWithGen) })),
      ...kind === "-by-key" && format === "json"
        ? [{ label: "a bare client", command: clients.floor("keyed"), turn: onNewTopic(produceAndConsume) }]
        : [],
      ...kind === "" || kind === "-traced" ? [{ label: "no client", command: floor, turn: produceAndConsume }] : [],
      ...kind === "" ? [{ label: "no client, `Effect.gen`", command: floor, turn: consumeWithGen }] : []
    ]
    await takeTurns(choose(rows), turns, ({ command, label, turn }, meet) => turn(label, command, meet))
    for (const [mode, result] of Object.entries(results)) result.print(`${mode} ${name}`, count)
  }
}

interface OneTopic {
  readonly name: string
  readonly count: number
  /** The mode in which this client first fills the topic. */
  readonly fill?: string
  readonly rows: (clients: Clients) => ReadonlyArray<Client & { readonly mode: string }>
}

const inMode = (mode: string, rows: ReadonlyArray<Client>) => rows.map((row) => ({ ...row, mode }))

/** One message after the other on Key_Shared. */
const streams: OneTopic["rows"] = (clients) => [
  ...inMode("consume-stream-by-key", withBothApis(clients)),
  ...inMode("consume-stream-arrays-by-key", clients.own("service", "500 at once"))
]

/** Work that is the same for each version of this client. It needs `--beside`. */
const checkouts = (mode: string): OneTopic["rows"] => (clients) =>
  clients.own("service").length === 1 ? [] : inMode(mode, clients.own("service"))

const oneTopicWorkloads: ReadonlyArray<OneTopic> = [
  { name: "Stream of 10,000 keys", count: 50_000, fill: "produce-by-key", rows: streams },
  { name: "Stream of 16 keys", count: 200_000, fill: "produce-few-grouped-by-key", rows: streams },
  {
    name: "a view's load",
    count: 200_000,
    fill: "produce-unique-keys",
    rows: (clients) => inMode("view", withBothApis(clients))
  },
  { name: "sends without keys", count: 400_000, rows: checkouts("produce-no-keys") },
  { name: "one handler, mixed batches", count: 400_000, fill: "produce", rows: checkouts("consume-serial") },
  { name: "one handler, single messages", count: 100_000, fill: "produce-by-key", rows: checkouts("consume-serial") }
]

/** All clients use the same topic, so they read the same entries. */
export const compareOnOneTopic = async (
  { choose, clients, only, scale, ...turns }: Settings,
  { adminUrl, serviceUrl }: RunningBroker
) => {
  const api = admin(adminUrl)
  for (const { fill, name, ...workload } of oneTopicWorkloads.filter(({ name }) => only.test(name))) {
    const rows = choose(workload.rows(clients))
    if (rows.length === 0) continue
    // A view's topic is filled in two halves.
    const count = 2 * Math.ceil(workload.count * scale / 2)
    const topic = `bench-${randomUUID()}`
    const argsOf = (mode: string, count: number) => [serviceUrl, topic, mode, "json", String(count)]
    await api.createPartitionedTopic(topic, 8)
    if (fill !== undefined) {
      await api.createSubscription(topic, "keep", "earliest")
      // A producer sends its count twice. A consumer warms up on the first half, but a view loads the whole topic both times.
      await runDriver([
        ...clients.own("service")[0].command,
        ...argsOf(fill, rows[0].mode === "view" ? count / 2 : count)
      ])
    }
    const results = new Results()
    await takeTurns(
      rows,
      turns,
      ({ command, label, mode }) => results.measure(label, [...command, ...argsOf(mode, count)])
    )
    await api.deleteTopic(topic, true)
    results.print(name, count)
  }
}
