/**
 * Plays seeded random histories of keys that fail (test/order), and judges their order:
 *
 *     npm run verify -- order -- [--on memory|3.0.7|4.0.8|5.0.2]... [--first SEED] [--histories N] [--at-once 8]
 *
 * By default, 5,000 histories run on TestBroker and a simulated clock, and 300 on each of the three versions. A failure prints its seed
 * and the history of one key. On TestBroker a seed repeats its history. On Pulsar it repeats the inputs, but not the timing.
 * With PULSAR_URL and PULSAR_ADMIN_URL, name that broker's version in `--on`, and give it the settings below.
 */
import { parseArgs } from "node:util"
import { checkOnPulsar, checkOnTestBroker } from "../../test/order/check.ts"
import { startBroker } from "../../test/pulsar/broker.ts"
import { parseVersion } from "../../test/pulsar/versions.ts"

const { values } = parseArgs({
  options: {
    "on": { type: "string", multiple: true, default: ["memory", "3.0.7", "4.0.8", "5.0.2"] },
    "first": { type: "string", default: "0" },
    "histories": { type: "string" },
    "at-once": { type: "string", default: "8" }
  }
})

const settings = {
  transactionCoordinatorEnabled: "true",
  acknowledgmentAtBatchIndexLevelEnabled: "true",
  // Otherwise a busy broker sends runs of entries twice, which would hide the client's own repeats (docs/broker-issues.md).
  dispatcherDispatchMessagesInSubscriptionThread: "false"
}

const playAll = async (on: string, usual: number, atOnce: number, check: (seed: number) => Promise<string | void>) => {
  const count = Number(values.histories ?? usual)
  const seeds = Array.from({ length: count }, (_, i) => Number(values.first) + i).values()
  const failed: Array<number> = []
  await Promise.all(Array.from({ length: atOnce }, async () => {
    for (const seed of seeds) {
      const faults = await check(seed)
      if (faults === undefined) continue
      failed.push(seed)
      console.log(faults)
    }
  }))
  console.log(`${on}: ${failed.length} of ${count} histories have failed ${failed.slice(0, 50).join(" ")}`)
  if (failed.length > 0) process.exitCode = 1
}

const { PULSAR_ADMIN_URL, PULSAR_URL } = process.env
for (const on of values.on) {
  if (on === "memory") {
    await playAll(on, 5000, 1, checkOnTestBroker)
    continue
  }
  const version = parseVersion(on)
  const broker = PULSAR_URL === undefined
    ? await startBroker({ version, settings })
    : { serviceUrl: PULSAR_URL, adminUrl: PULSAR_ADMIN_URL ?? "http://127.0.0.1:8080", stop: async () => {} }
  const { adminUrl, serviceUrl } = broker
  try {
    await playAll(on, 300, Number(values["at-once"]), (seed) => checkOnPulsar(seed, { serviceUrl, adminUrl, version }))
  } finally {
    await broker.stop()
  }
}
