/**
 * Many messages through a Pulsar of its own, counted by ledger (test/ledger/run.ts):
 *
 *     npm run verify -- ledger -- [--messages 1000000] [--size 1024] [--unloads 50] [--kills 2] [--no-deduplication]
 *
 * A kill is SIGKILL and a restart on the same data. Exit code 1 when a message is lost, there twice (with
 * deduplication), or out of order.
 */
import { parseArgs } from "node:util"
import { faultsOf, runLedger } from "../../test/ledger/run.ts"
import { startBroker } from "../../test/pulsar/broker.ts"

const { values } = parseArgs({
  allowNegative: true,
  options: {
    messages: { type: "string", default: "1000000" },
    size: { type: "string", default: "1024" },
    unloads: { type: "string", default: "50" },
    kills: { type: "string", default: "2" },
    deduplication: { type: "boolean", default: true }
  }
})

const whole = (name: "messages" | "size" | "unloads" | "kills", least: number): number => {
  const value = Number(values[name])
  if (!(Number.isSafeInteger(value) && value >= least)) {
    throw new Error(`--${name} ${values[name]}: not a whole number >= ${least}`)
  }
  return value
}

const options = {
  messages: whole("messages", 1),
  size: whole("size", 8),
  unloads: whole("unloads", 0),
  kills: whole("kills", 0),
  deduplication: values.deduplication
}
const broker = await startBroker()
const started = Date.now()
try {
  const report = await runLedger({
    ...options,
    serviceUrl: broker.serviceUrl,
    adminUrl: broker.adminUrl,
    kill: async () => {
      await broker.kill()
      await broker.restart()
    },
    log: (line) => console.log(`${((Date.now() - started) / 1000).toFixed(1)} s: ${line}`)
  })
  console.log({ ...report, failures: Object.fromEntries(report.failures) })
  const faults = faultsOf(report, options.deduplication)
  for (const fault of faults) console.error(fault)
  process.exitCode = faults.length === 0 ? 0 : 1
} finally {
  await broker.stop()
}
