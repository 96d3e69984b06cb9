/**
 * `npm run bench`: builds the clients, starts the brokers and prints the tables. README.md has the arguments.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { availableParallelism } from "node:os"
import { parseArgs } from "node:util"
import { admin } from "../test/pulsar/admin.ts"
import { startBroker } from "../test/pulsar/broker.ts"
import { exec } from "../test/pulsar/cache.ts"
import { compareBytes } from "./bytesWorkloads.ts"
import { buildClients, optional, type Settings } from "./clients.ts"
import { compareImports } from "./imports.ts"
import { compareLatency } from "./latency.ts"
import { compareScale } from "./scaleWorkloads.ts"
import { compareSegments } from "./segmentWorkloads.ts"
import { compareOnOneTopic, compareServices } from "./serviceWorkloads.ts"
import { type Command, printHeader } from "./table.ts"

const { values: args } = parseArgs({
  options: {
    tables: { type: "string", default: "imports,service,stub,real,scale,latency,segments" },
    only: { type: "string", default: "" },
    clients: { type: "string", default: "" },
    rounds: { type: "string", default: "5" },
    scale: { type: "string", default: "1" },
    "max-pending": { type: "string", default: "1000" },
    url: { type: "string" },
    "admin-url": { type: "string" },
    beside: { type: "string", multiple: true, default: [] },
    together: { type: "boolean", default: false }
  }
})

const { "admin-url": adminUrl, url: serviceUrl } = args
if ((serviceUrl === undefined) !== (adminUrl === undefined)) {
  throw new Error("give both --url and --admin-url, or neither")
}

const canPin = availableParallelism() > 1 && await exec("taskset", ["-c", "1", "true"]).then(
  ({ code }) => code === 0,
  () => false
)
const onCore = (core: number): Command => canPin ? ["taskset", "-c", String(core)] : []

const tables = args.tables.split(",")
const labels = new RegExp(args.clients)
const settings: Settings = {
  clients: await buildClients(args.beside, args.together ? onCore(1) : []),
  only: new RegExp(args.only),
  choose: (rows) => rows.filter(({ label }) => labels.test(label)),
  rounds: Number(args.rounds),
  together: args.together,
  scale: Number(args.scale),
  maxPending: Number(args["max-pending"])
}

const compareOnStub = async (stubBroker: string) => {
  const [program, ...rest] = [...onCore(0), stubBroker, "-port", "0"]
  const stub = spawn(program, rest, { stdio: ["ignore", "ignore", "pipe"] })
  try {
    const [line] = await once(stub.stderr, "data")
    printHeader("Bytes on one core")
    await compareBytes(settings, `pulsar://${/127\.0\.0\.1:\d+/.exec(String(line))![0]}`, undefined, onCore(1))
  } finally {
    stub.kill()
  }
}

if (tables.includes("imports")) {
  await optional("The table of imports", () => compareImports(settings, args.beside))
}

if (tables.includes("service") || tables.includes("real")) {
  const broker = await startBroker({ tls: true })
  try {
    if (tables.includes("service")) {
      printHeader("A typed service")
      await compareServices(settings, broker)
      await compareOnOneTopic(settings, broker)
    }
    if (tables.includes("real")) {
      printHeader("Bytes on a real broker")
      await compareBytes({ ...settings, scale: settings.scale / 2 }, broker.serviceUrl, admin(broker.adminUrl), [])
    }
  } finally {
    await broker.stop()
  }
}
if (tables.includes("scale")) {
  // The table's topics are written once, and have no subscription that would keep their messages.
  const broker = await startBroker({
    memory: "-Xms1g -Xmx3g -XX:MaxDirectMemorySize=2g",
    settings: {
      brokerDeleteInactiveTopicsEnabled: "false",
      defaultRetentionTimeInMinutes: "-1",
      defaultRetentionSizeInMB: "-1",
      schemaCompatibilityStrategy: "ALWAYS_COMPATIBLE",
      loadBalancerEnabled: "false"
    }
  })
  await compareScale(settings, broker).finally(() => broker.stop())
}
if (tables.includes("latency")) {
  const broker = await startBroker({
    memory: "-Xms1g -Xmx3g -XX:MaxDirectMemorySize=2g",
    settings: { schemaCompatibilityStrategy: "ALWAYS_COMPATIBLE", loadBalancerEnabled: "false" }
  })
  await compareLatency(settings, broker).finally(() => broker.stop())
}
if (tables.includes("segments")) {
  const broker = serviceUrl && adminUrl
    ? { serviceUrl, adminUrl, stop: async () => {} }
    : await startBroker({ version: "5.0.2" })
  printHeader("A typed service on segments")
  await compareSegments(settings, broker).finally(() => broker.stop())
}
const { stubBroker } = settings.clients
if (tables.includes("stub") && stubBroker !== undefined) await compareOnStub(stubBroker)
