/**
 * A chaos run against a Pulsar of its own: `npm run verify -- chaos -- [--minutes 3] [--seed N] [--every MILLIS]
 * [--kill-every MILLIS] [--cut-every MILLIS] [--damage] [--schedule] [--broker-log FILE] [--only TEXT] [--copies N]
 * [--drain 30] [--trace FILE]`. Exit code 1 when it found a fault. `--schedule` only prints the faults of the seed. `--only` takes
 * the topics with this in their name, `--copies` so many of each, and `--trace` writes down what happens to each
 * message.
 *
 * Connections are reset, delayed and stalled, and the broker is frozen and killed. Every message must be accounted for `--drain` seconds
 * after the last fault. The default needs two idle cores.
 */
import { parseArgs } from "node:util"
import { format, runChaos } from "../../test/chaos/run.ts"
import * as Schedule from "../../test/chaos/Schedule.ts"

const { values } = parseArgs({
  options: {
    "minutes": { type: "string", default: "3" },
    "seed": { type: "string" },
    "every": { type: "string", default: "1000" },
    "kill-every": { type: "string", default: "60000" },
    "cut-every": { type: "string", default: "60000" },
    "drain": { type: "string", default: "30" },
    "damage": { type: "boolean", default: false },
    "broker-log": { type: "string" },
    "only": { type: "string" },
    "copies": { type: "string", default: "1" },
    "trace": { type: "string" },
    "schedule": { type: "boolean", default: false }
  }
})

const positive = (name: string, text: string): number => {
  const value = Number(text)
  if (!(Number.isFinite(value) && value > 0)) throw new Error(`--${name} ${text}: not a number above 0`)
  return value
}

const seed = values.seed === undefined ? Date.now() % 1_000_000 : Number(values.seed)
if (!Number.isSafeInteger(seed)) throw new Error(`--seed ${values.seed}: not a whole number`)
const options = {
  seed,
  durationMillis: positive("minutes", values.minutes) * 60_000,
  everyMillis: positive("every", values.every),
  cutEveryMillis: positive("cut-every", values["cut-every"]),
  damage: values.damage,
  killEveryMillis: positive("kill-every", values["kill-every"])
}

if (values.schedule) {
  for (const fault of Schedule.schedule(seed, options)) console.log(Schedule.format(fault))
} else {
  console.log(`chaos for ${values.minutes} minutes, --seed ${seed}`)
  const report = await runChaos({
    ...options,
    drainMillis: positive("drain", values.drain) * 1000,
    only: values.only,
    copies: positive("copies", values.copies),
    traceFile: values.trace,
    brokerLog: values["broker-log"],
    log: console.log
  })
  console.log(format(report))
  process.exitCode = report.violations.length === 0 ? 0 : 1
}
