/**
 * The relay's rate beside a bare loop of select, `sendAll` and delete. Both drain the
 * same rows, in turns, on a PostgreSQL that this program starts:
 *
 *     node bench/outbox.ts pulsar://127.0.0.1:6650 [ROWS] [REPETITIONS] [--bytes 200] [--keys 50] [--batch-bytes 131072]
 *
 * The bare loop sends the same keys, properties and batches. It takes no lock, and reads no schema from a row.
 */
import { Effect, Layer } from "effect"
import { SqlClient } from "effect/sql"
import { parseArgs } from "node:util"
import { Codec, Producer, Topic } from "../src/index.ts"
import * as SqlOutbox from "../src/SqlOutbox.ts"
import { startPostgres } from "../test/servers/postgres.ts"
import { database, pulsar } from "../test/Sql/support.ts"
import { until } from "../test/support/eventually.ts"

const { positionals: [serviceUrl, rows = "50000", repetitions = "5"], values: options } = parseArgs({
  allowPositionals: true,
  options: {
    "batch-bytes": { type: "string", default: "131072" },
    bytes: { type: "string", default: "200" },
    keys: { type: "string", default: "50" }
  }
})
const values = Array.from({ length: Number(rows) }, (_, i) => String(i).padEnd(Number(options.bytes), "x"))
const batching = { byKey: true, maxBytes: Number(options["batch-bytes"]) } as const
const topic = Topic.make(`persistent://public/default/bench-outbox-${crypto.randomUUID()}`, { codec: Codec.string })

const program = Effect.gen(function*() {
  const sql = yield* SqlClient.SqlClient
  const outbox = yield* SqlOutbox.make({ topic })

  const bareLoop = Effect.gen(function*() {
    const producer = yield* Producer.make({
      topic: Topic.make(topic.name, { codec: Codec.encoded(topic.codec) }),
      batching
    })
    while (true) {
      const some = yield* sql<{ id: bigint; options: string; payload: Uint8Array }>`
        SELECT id, options, payload FROM pulsar_outbox WHERE topic = ${topic.name} ORDER BY id LIMIT 500`
      if (some.length === 0) return yield* Effect.never
      yield* producer.sendAll(some.map(({ payload }) => payload), (_, i) => JSON.parse(some[i].options))
      yield* sql`DELETE FROM pulsar_outbox WHERE topic = ${topic.name} AND id = ANY (${some.map(({ id }) => id)})`
    }
  }).pipe(Effect.scoped, Effect.withTracerEnabled(false))

  /** Gives rows a second. */
  const measure = Effect.fnUntraced(function*<E, R>(drain: Effect.Effect<never, E, R>) {
    yield* sql`TRUNCATE pulsar_outbox RESTART IDENTITY`
    yield* sql.withTransaction(outbox.sendAll(values, (_, i) => ({ key: String(i % Number(options.keys)) })))
    yield* sql`ANALYZE pulsar_outbox`
    const lastRow = sql`SELECT 1 FROM pulsar_outbox WHERE topic = ${topic.name} AND id = ${values.length}`
    const since = performance.now()
    yield* Effect.raceFirst(drain, until(lastRow, ({ length }) => length === 0))
    return values.length / (performance.now() - since) * 1000
  })

  const ours = outbox.relay({ producer: { batching } })
  // The two take turns in going first.
  const pair = (index: number) =>
    index % 2 === 0
      ? Effect.all([measure(bareLoop), measure(ours)])
      : Effect.map(Effect.all([measure(ours), measure(bareLoop)]), ([relay, other]) => [other, relay] as const)
  yield* pair(0)
  const runs = yield* Effect.forEach(Array.from({ length: Number(repetitions) }), (_, index) => pair(index))
  const median = (of: (run: readonly [number, number]) => number) =>
    runs.map(of).sort((a, b) => a - b)[runs.length >> 1]
  const ratios = runs.map(([other, relay]) => (relay / other).toFixed(2)).sort()
  console.log(`| bare loop, rows/s | relay, rows/s | relay / bare loop | range |\n|---:|---:|---:|---:|`)
  console.log(
    `| ${median(([other]) => other).toFixed(0)} | ${median(([, relay]) => relay).toFixed(0)} | ` +
      `${median(([other, relay]) => relay / other).toFixed(2)} | ${ratios[0]} to ${ratios.at(-1)} |`
  )
})

const postgres = await startPostgres({ fsync: true })
await program.pipe(
  Effect.scoped,
  Effect.provide(Layer.merge(database(`${postgres.url}/postgres`), pulsar(serviceUrl))),
  Effect.runPromise
).finally(postgres.stop)
