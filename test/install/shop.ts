/**
 * The example `shop` on a real Pulsar and a real PostgreSQL, under load, while it is stopped and started again.
 */
import { randomUUID } from "node:crypto"
import { once } from "node:events"
import { cpSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import { Client } from "pg"
import { assert, inject, it, onTestFinished, vi } from "vitest"
import manifest from "../../package.json" with { type: "json" }
import { admin } from "../pulsar/admin.ts"
import { noPostgres, postgresProgram, startPostgres } from "../servers/postgres.ts"
import { isMissing } from "../support/skipping.ts"
import { start } from "./shell.ts"

export const shopPackages = Object.entries(manifest.devDependencies)
  .filter(([name]) => /^(fastify|pg|drizzle-orm|@opentelemetry\/.*)$/.test(name))
  .map(([name, range]) => `${name}@${range.replace("^", "")}`)

const requests = process.env["FULL_SIZE"] ? 5000 : 500
const isRolledBack = (id: number) => id % 10 === 0
const traceIdOf = (id: number) => String(id).padStart(32, "0")
const callerId = "1".repeat(16)

type Span = Readonly<Record<"name" | "traceId" | "spanId" | "parentSpanId", string>>

/** The first words of the names from a span up to the request. */
const ancestryOf = (span: Span | undefined, trace: ReadonlyArray<Span>): string =>
  span === undefined ? "a missing span" : span.name.split(" ")[0] + (span.parentSpanId === callerId
    ? ""
    : ` < ${ancestryOf(trace.find(({ spanId }) => spanId === span.parentSpanId), trace)}`)

export const testShop = (application: string) => {
  const broker = inject("broker")
  it.skipIf("missing" in broker || isMissing(postgresProgram, noPostgres)).each([
    { signals: ["SIGTERM", "SIGTERM"] },
    { signals: ["SIGKILL", "SIGTERM", "SIGKILL", "SIGKILL"] }
  ] as ReadonlyArray<{ signals: ReadonlyArray<NodeJS.Signals> }>)(
    `bills each committed one of ${requests} orders once, through $signals`,
    async ({ signals }) => {
      if ("missing" in broker) return
      const spans: Array<Span> = []
      await using collector = createServer(async (request, response) => {
        // A killed service leaves half a request.
        const [resource] = await text(request).then((body) => JSON.parse(body).resourceSpans, () => [])
        for (const scope of resource?.scopeSpans ?? []) spans.push(...scope.spans)
        response.end("{}")
      })
      await once(collector.listen(0, "127.0.0.1"), "listening")
      const postgres = await startPostgres()
      const db = new Client(`${postgres.url}/postgres`)
      await db.connect()
      onTestFinished(() => db.end().finally(postgres.stop))
      const idsIn = async (table: string): Promise<Array<number>> =>
        (await db.query(`SELECT id::int FROM ${table} ORDER BY 1`)).rows.map(({ id }) => id)

      const topic = `persistent://public/default/shop-${randomUUID()}`
      cpSync(join(application, "node_modules/effect-pulsar/examples/shop"), join(application, "shop"), {
        recursive: true
      })
      const launch = async () => {
        const { printed, stop } = start(application, ["node", "shop/main.ts"], {
          PULSAR_URL: broker.serviceUrl,
          DATABASE_URL: `${postgres.url}/postgres`,
          TOPIC: topic,
          HTTP_PORT: "0",
          OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`
        })
        return { url: await printed(/^http:\S+/m), stop }
      }
      let service = launch()
      const restart = async (signal: NodeJS.Signals) => {
        assert.strictEqual(await (await service).stop(signal), signal === "SIGTERM" ? 0 : null)
        return launch()
      }
      const accepted: Array<number> = []
      const post = async (id: number) => {
        const body = JSON.stringify({ id: `${id}`, customer: `c${id % 50}`, cents: isRolledBack(id) ? 200_000 : 950 })
        const traceparent = `00-${traceIdOf(id)}-${callerId}-01`
        const headers = { "content-type": "application/json", connection: "close", traceparent }
        const response = await fetch(`${(await service).url}/orders`, { method: "POST", body, headers }).catch(() => {})
        if (response?.status === 202) accepted.push(id)
      }
      let next = 1
      const stops = new Map(signals.map((signal, i) => [Math.round(requests * (i + 1) / (signals.length + 1)), signal]))
      await Promise.all(Array.from({ length: 16 }, async () => {
        while (next <= requests) {
          if (stops.has(next)) service = restart(stops.get(next)!)
          await post(next++)
        }
      }))
      await vi.waitFor(async () => {
        assert.isEmpty(await idsIn("pulsar_outbox"))
        assert.strictEqual(await admin(broker.adminUrl).backlog(topic, "billing"), 0)
      }, { timeout: 120_000, interval: 200 })
      assert.strictEqual(await (await service).stop(), 0)

      const committed = await idsIn("orders")
      // A tenth is rolled back, and each stop can fail the requests in flight.
      assert.isAbove(accepted.length, 0.9 * requests - 100)
      assert.includeMembers(committed, accepted)
      assert.isEmpty(committed.filter(isRolledBack))
      assert.deepStrictEqual(await idsIn("invoices"), committed)
      const traces = Map.groupBy(spans, ({ traceId }) => traceId)
      for (const id of signals.includes("SIGKILL") ? [] : committed) {
        const trace = traces.get(traceIdOf(id)) ?? []
        const writes = trace.filter(({ name }) => name === "write invoice")
        assert.deepStrictEqual(
          writes.map((span) => ancestryOf(span, trace)),
          ["write < process < send < POST"],
          `${id}`
        )
      }
    }
  )
}
