/** Runs a real Pulsar cluster until it is interrupted: `node scripts/cluster.ts [--data DIR] [--secured]`.
 * `--secured` runs Pulsar 5 with TLS, tokens and a listener, and prints the JSON that its tests take as PULSAR_CLUSTER.
 */
import { parseArgs } from "node:util"
import { startCluster } from "../test/pulsar/cluster.ts"
import { runServer } from "../test/pulsar/foreground.ts"
import { startSecuredCluster } from "../test/pulsar/securedCluster.ts"

const { values } = parseArgs({ options: { data: { type: "string" }, secured: { type: "boolean" } } })

await runServer(async () => {
  if (values.secured) {
    const { access, stop } = await startSecuredCluster(values.data)
    console.log(JSON.stringify(access))
    return { stop }
  }
  const cluster = await startCluster({ dataDir: values.data })
  const adminUrls = cluster.brokers.map(({ adminUrl }) => adminUrl).join(",")
  console.log(`${cluster.serviceUrl} proxy ${cluster.proxy.serviceUrl} admin ${adminUrls}`)
  return { stop: () => cluster.stop() }
})
