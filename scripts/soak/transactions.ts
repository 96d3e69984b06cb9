/**
 * Exactly once under fire, on a Pulsar of its own (test/Transaction/exactlyOnce.ts):
 *
 *     npm run verify -- transactions -- [--messages 50000] [--faults 20] [--kills 2] [--seed 1] [--chaos]
 *                                  [--type shared|failover] [--log FILE]
 *
 * It runs on a Shared subscription, and then on Failover with `batchIndexAck`, for which the broker has that feature on.
 * This client and the Java client both count the output. Exit code 1 when a message is missing or repeated, a reader is
 * blocked, or the backlog stays. `--log` keeps the broker's log.
 */
import { Effect } from "effect"
import { parseArgs } from "node:util"
import { ofPulsar } from "../../test/conformance/broker.ts"
import { javaTransactions } from "../../test/interop/peers.ts"
import { admin } from "../../test/pulsar/admin.ts"
import { startBroker } from "../../test/pulsar/broker.ts"
import { lastValue, moveUnderFire, tally } from "../../test/Transaction/exactlyOnce.ts"

const { values } = parseArgs({
  options: {
    messages: { type: "string", default: "50000" },
    faults: { type: "string", default: "20" },
    kills: { type: "string", default: "2" },
    seed: { type: "string", default: "1" },
    chaos: { type: "boolean", default: false },
    type: { type: "string" },
    log: { type: "string" }
  }
})
const [messages, faults, kills, seed] = [values.messages, values.faults, values.kills, values.seed].map((text) => {
  if (!/^\d+$/.test(text)) throw new Error(`${text} is not a whole number`)
  return Number(text)
})

const types = (["shared", "failover"] as const).filter((type) => (values.type ?? type) === type)
if (types.length === 0) throw new Error(`${values.type} is neither shared nor failover`)

/** The open transactions of the coordinator and of a topic, and how far the topic's subscription has read. */
const describe = async (adminUrl: string, topic: string) => {
  const paths = [
    `v3/transactions/transactionBufferStats/${topic}?lowWaterMarks=true`,
    "v3/transactions/coordinatorStats",
    "v3/transactions/slowTransactions/1",
    `v2/persistent/${topic}/internalStats`
  ]
  const answers = paths.map(async (path) => `${path}: ${await (await fetch(`${adminUrl}/admin/${path}`)).text()}`)
  return (await Promise.all(answers)).join("\n")
}

/** The first and the last value show at which fault of the log they were moved. */
const spanOf = (values: ReadonlyArray<number>) =>
  values.length === 0 ? "0" : `${values.length} (${values.slice(0, 5)} to ${values.at(-1)})`

const started = Date.now()
for (const type of types) {
  const log = (line: string) => console.log(`${((Date.now() - started) / 1000).toFixed(1)} s, ${type}: ${line}`)
  const broker = await startBroker({
    settings: {
      transactionCoordinatorEnabled: "true",
      // With more threads, Pulsar 4 can forget its aborted transactions when two topics load together.
      numTransactionReplayThreadPoolSize: "1",
      // Otherwise a second crash soon after the first can make it abort a committed transaction (docs/broker-issues.md).
      managedLedgerDefaultMarkDeleteRateLimit: "0",
      acknowledgmentAtBatchIndexLevelEnabled: String(type === "failover")
    },
    logFile: values.log
  })
  try {
    const ours = await Effect.runPromise(
      moveUnderFire(
        {
          ...ofPulsar(broker.serviceUrl, broker.adminUrl),
          moveCoordinators: () => admin(broker.adminUrl).unloadNamespace("pulsar/system"),
          describe: (topic) => describe(broker.adminUrl, topic.replace("persistent://", "")),
          kill: () => broker.kill().then(() => broker.restart())
        },
        { type, messages, faults, kills, seed, chaos: values.chaos, log }
      )
    )
    log(ours.outcomes.join(", "))
    const java = tally((await javaTransactions(["read", broker.serviceUrl, ours.output, lastValue])).flat(), messages)
    for (const [reader, { missing, repeated }] of Object.entries({ ours, java })) {
      log(`${reader}: missing ${spanOf(missing)}, repeated ${spanOf(repeated)}`)
      if (missing.length + repeated.length > 0) process.exitCode = 1
    }
  } finally {
    await broker.stop()
  }
}
