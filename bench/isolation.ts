/**
 * Measures what failing keys, an outage and troublesome tenants do to the other messages, beside Java with nacks:
 *
 *     node bench/isolation.ts [--only PATTERN] [--url URL --admin-url URL] [--beside CHECKOUT]...
 *
 * bench/README.md describes the workloads and the columns.
 */
import { parseArgs } from "node:util"
import { startBroker } from "../test/pulsar/broker.ts"
import { buildClients } from "./clients.ts"
import { measureKeys } from "./isolationKeys.ts"
import type { Case, Row } from "./isolationRun.ts"
import { measureTenants } from "./isolationTenants.ts"
import type { Client } from "./table.ts"

const { values } = parseArgs({
  options: {
    "only": { type: "string", default: "" },
    "url": { type: "string" },
    "admin-url": { type: "string", default: "http://127.0.0.1:8080" },
    "beside": { type: "string", multiple: true, default: [] }
  }
})

const built = await buildClients(values.beside)
const [peers, own] = [built.peers("isolation"), built.own("isolation")]
const rowsOf = <Name extends Case>(clients: ReadonlyArray<Client>, ...cases: ReadonlyArray<Name>): Array<Row<Name>> =>
  clients.flatMap(({ command, label }) => cases.map((name) => ({ command, label, name })))
    .filter(({ label, name }) => new RegExp(values.only).test(`${label}, ${name}`))
const keyRows = rowsOf([...peers, ...own], "no", "partial", "total", "ignoring")
const tenantRows = [...rowsOf(peers, "tenants"), ...rowsOf(own, "tenants", "tenants-paused")]

const broker = values.url === undefined
  ? await startBroker({ settings: { journalSyncData: "false" } })
  : { serviceUrl: values.url, adminUrl: values["admin-url"], stop: async () => {} }
try {
  if (keyRows.length > 0) await measureKeys(broker, keyRows)
  if (tenantRows.length > 0) await measureTenants(broker, tenantRows)
} finally {
  await broker.stop()
}
