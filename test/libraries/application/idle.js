/**
 * Counts the spans that OpenTelemetry's instrumentation of `pg` makes of an idle outbox and inbox.
 */
import * as api from "@opentelemetry/api"
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks"
import { PgInstrumentation } from "@opentelemetry/instrumentation-pg"
import { TracerProvider } from "@opentelemetry/sdk-trace"
import { Client, Codec, Topic } from "effect-pulsar/promises"
import assert from "node:assert/strict"
import { randomUUID } from "node:crypto"
import { once } from "node:events"
import { createRequire } from "node:module"

let spans = 0
api.context.setGlobalContextManager(new AsyncLocalStorageContextManager())
api.trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [{ onStart: () => spans++, onEnd() {} }] }))
new PgInstrumentation().enable()

const { Pool } = createRequire(import.meta.url)("pg")
const pool = new Pool({ connectionString: process.env.DATABASE_URL })
const client = new Client({ serviceUrl: process.env.PULSAR_URL, tracing: api, logLevel: "silent" })
const topic = Topic.make(`idle-${randomUUID()}`, { codec: Codec.string })
const outbox = await client.createOutbox({ pool, topic })
await client.createInbox({ pool, name: "billing", keep: 10 })
const consumer = await client.subscribe({ topic, subscription: "s" })
void outbox.relay({ pollInterval: 10 })
void outbox.monitor({ interval: 10 })

// The message shows that the relay runs.
const db = await pool.connect()
await db.query("BEGIN")
await outbox.send(db, "a")
await db.query("COMMIT")
db.release()
await consumer.receive()

spans = 0
for (let polls = 0; polls < 100; polls++) await once(pool, "release")
assert.equal(spans, 0)
await outbox.backlog()
assert.ok(spans > 0)

await client.close()
await pool.end()
console.log("passed")
