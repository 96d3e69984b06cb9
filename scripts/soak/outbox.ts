/**
 * The long runs of the outbox and the inbox, on PostgreSQL servers and a Pulsar of their own:
 *
 *     npm run verify -- outbox -- [TRANSACTIONS] [crash|failover|pgbouncer|burst|released]...
 *
 * - `crash`: the full size of `test/Sql/storm.ts`. The database and the broker are killed and started again.
 * - `failover`: the same, but the primary dies for good. Its address leads to the synchronous standby, which is promoted later.
 * - `pgbouncer`: that failover behind PgBouncer in transaction mode.
 * - `burst`: what 10,000 and 100,000 rows cost the database.
 * - `released`: tables shared with the last release, which needs git's history.
 *
 * With PULSAR_URL and PULSAR_ADMIN_URL it uses that broker, and unloads the topic in place of killing the broker.
 *
 * Each committed row must have one effect, and first copies must keep each key's order. Ten times the rows may cost twelve times the pages.
 */
import { Effect, type Scope } from "effect"
import { SqlClient } from "effect/sql"
import assert from "node:assert/strict"
import type { PulsarClient } from "../../src/index.ts"
import { admin } from "../../test/pulsar/admin.ts"
import { startBroker } from "../../test/pulsar/broker.ts"
import { startAddress } from "../../test/servers/address.ts"
import { startPgbouncer } from "../../test/servers/pgbouncer.ts"
import { startPostgres, startStandby } from "../../test/servers/postgres.ts"
import { burst } from "../../test/Sql/burst.ts"
import { bothWays, sideBySide } from "../../test/Sql/released.ts"
import { type Storm, storm } from "../../test/Sql/storm.ts"
import { count, database, pulsar, running } from "../../test/Sql/support.ts"

type Plan = Omit<Storm, "databaseUrl" | "crashDatabase">

const crash = Effect.fnUntraced(function*(plan: Plan) {
  const postgres = yield* running(() => startPostgres())
  const databaseUrl = `${postgres.url}/postgres`
  return yield* Effect.provide(
    Effect.scoped(storm({ ...plan, databaseUrl, crashDatabase: postgres.crash })),
    database(databaseUrl)
  )
})

const readOnlySeconds = 8
/** After a failure a relay pauses for 0.1 seconds, and then twice as long each time. */
const mostRounds = 1 + Math.ceil(Math.log2(readOnlySeconds / 0.1))

const failover = Effect.fnUntraced(function*(plan: Plan, isPooled: boolean) {
  const primary = yield* running(() => startPostgres({ synchronous: true }))
  const standby = yield* running(() => startStandby(primary))
  let rounds = 0
  const address = yield* running(() =>
    startAddress(primary.port, (sent) => {
      if (sent.includes("pg_try_advisory_xact_lock")) rounds++
      return false
    })
  )
  const databaseUrl = `${(isPooled ? yield* running(() => startPgbouncer(address.port)) : address).url}/postgres`

  const promote = Effect.gen(function*() {
    const sql = yield* SqlClient.SqlClient
    assert.deepEqual(
      yield* Effect.provide(
        Effect.flatMap(SqlClient.SqlClient, (sql) => sql`SELECT sync_state FROM pg_stat_replication`.values),
        database(`${primary.url}/postgres`)
      ),
      [["sync"]]
    )
    yield* Effect.promise(primary.stop)
    address.moveTo(standby.port)
    rounds = 0
    yield* Effect.sleep(`${readOnlySeconds} seconds`)
    const readOnly = { roundsOnStandby: rounds, rowsOnStandby: yield* count("pulsar_outbox") }
    yield* sql`SELECT pg_promote()`
    return readOnly
  }).pipe(Effect.provide(database(`${standby.url}/postgres`)))

  let seen = { roundsOnStandby: 0, rowsOnStandby: 0 }
  const crashDatabase = async () => void (seen = await Effect.runPromise(promote))
  const result = yield* Effect.provide(
    Effect.scoped(storm({ ...plan, databaseUrl, crashDatabase, isPooled })),
    database(databaseUrl, { prepare: !isPooled })
  )
  assert.ok(seen.roundsOnStandby > 0, "no relay has met the standby")
  assert.ok(seen.roundsOnStandby <= plan.processes * mostRounds, `a relay spins: ${seen.roundsOnStandby} rounds`)
  return { ...result, ...seen }
})

const runs: Record<string, (plan: Plan) => Effect.Effect<object, unknown, PulsarClient.PulsarClient | Scope.Scope>> = {
  crash,
  failover: (plan) => failover(plan, false),
  pgbouncer: (plan) => failover(plan, true),
  burst: Effect.fnUntraced(function*() {
    const { url } = yield* running(() => startPostgres())
    const [small, large] = [yield* burst(url, 10_000), yield* burst(url, 100_000)]
    assert.ok(large.pages <= 12 * small.pages && large.rows <= 12 * small.rows, JSON.stringify({ small, large }))
    return { small, large }
  }),
  released: Effect.fnUntraced(function*({ serviceUrl }) {
    const { url } = yield* running(() => startPostgres())
    const shared = Effect.provide(Effect.scoped(sideBySide(serviceUrl, 2000)), database(`${url}/postgres`))
    return { ...yield* bothWays(url, serviceUrl), ...yield* shared }
  })
}

const [sizes, names] = [true, false].map((is) => process.argv.slice(2).filter((it) => /^\d+$/.test(it) === is))
for (const name of names) assert.ok(name in runs, `${name} is not one of ${Object.keys(runs).join(", ")}`)

const openBroker = Effect.gen(function*() {
  const { PULSAR_ADMIN_URL: adminUrl, PULSAR_URL: serviceUrl } = process.env
  if (adminUrl && serviceUrl) return { adminUrl, serviceUrl, disturbBroker: admin(adminUrl).unload }
  const broker = yield* running(() => startBroker())
  const disturbBroker = () => broker.kill().then(() => broker.restart())
  return { adminUrl: broker.adminUrl, serviceUrl: broker.serviceUrl, disturbBroker }
})

await Effect.gen(function*() {
  const plan = { ...yield* openBroker, transactions: Number(sizes[0] ?? 10_000), processes: 3 }
  for (const name of names.length > 0 ? names : Object.keys(runs)) {
    const run = runs[name](plan).pipe(Effect.scoped, Effect.provide(pulsar(plan.serviceUrl)))
    console.log(name, JSON.stringify(yield* Effect.timeout(run, "15 minutes")))
  }
}).pipe(Effect.scoped, Effect.runPromise)
