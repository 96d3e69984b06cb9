/**
 * Follows the manual's rolling switch with the real Node addon on a real broker, and checks the tables of its names:
 *
 *     npx node scripts/soak/addon.ts
 *
 * It uses the broker that PULSAR_URL and PULSAR_ADMIN_URL name, or starts one. `bench/README.md` says what the addon needs.
 *
 * It runs on x64. Every key must stay on its partition, and the manual must name all options and methods of the addon.
 */
import { spawnSync } from "node:child_process"
import { join } from "node:path"
import { installNodePeers } from "../../bench/nodePeers.ts"
import { startBroker } from "../../test/pulsar/broker.ts"

const { node: [command, ...args] } = await installNodePeers()
const broker = process.env["PULSAR_URL"] === undefined ? await startBroker() : undefined
const { status } = spawnSync(
  command,
  [...args, "--import", "./scripts/from-sources.ts", "test/interop/addonSwitch.ts"],
  {
    cwd: join(import.meta.dirname, "../.."),
    env: { ...process.env, ...broker && { PULSAR_URL: broker.serviceUrl, PULSAR_ADMIN_URL: broker.adminUrl } },
    stdio: "inherit"
  }
)
await broker?.stop()
process.exitCode = status ?? 1
