/**
 * Runs the tests of scalable topics on Pulsar with the slow ones: those that wait for a real broker's timers, and those with the Java v5 client.
 * It starts Pulsar 5.0.2, unless PULSAR_5_URL and PULSAR_5_ADMIN_URL name one. Further arguments go to Vitest:
 *
 *     npm run verify -- scalable -- [-t PATTERN]
 *
 * With `--silent=false`, the tests "beside the Java client" print what each client has lost, doubled or reordered.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { startBroker } from "../../test/pulsar/broker.ts"

const { PULSAR_5_ADMIN_URL, PULSAR_5_URL } = process.env
const own = PULSAR_5_URL
  ? undefined
  : await startBroker({ version: "5.0.2", settings: { transactionCoordinatorEnabled: "true" } })
const { adminUrl, serviceUrl } = own ?? { serviceUrl: PULSAR_5_URL, adminUrl: PULSAR_5_ADMIN_URL }

const vitest = spawn(
  process.execPath,
  ["node_modules/vitest/vitest.mjs", "run", "test/scalable/pulsar", "--reporter=verbose", ...process.argv.slice(2)],
  {
    stdio: "inherit",
    // With PULSAR_URL set, the run starts no second broker for classic topics.
    env: {
      ...process.env,
      SCALABLE: "all",
      PULSAR_URL: serviceUrl,
      PULSAR_ADMIN_URL: adminUrl,
      PULSAR_5_URL: serviceUrl,
      PULSAR_5_ADMIN_URL: adminUrl
    }
  }
)
const [code] = await once(vitest, "exit")
await own?.stop()
process.exitCode = code ?? 1
