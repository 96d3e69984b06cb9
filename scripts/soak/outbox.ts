/**
 * The full size of `test/Sql/storm.ts`, on a PostgreSQL and a Pulsar of its own. Both are killed and started again.
 *
 *     npm run test:outbox -- [TRANSACTIONS]
 */
import { Effect, Layer } from "effect"
import { startBroker } from "../../test/pulsar/broker.ts"
import { startPostgres } from "../../test/servers/postgres.ts"
import { storm } from "../../test/Sql/storm.ts"
import { database, pulsar } from "../../test/Sql/support.ts"

await Effect.gen(function*() {
  const postgres = yield* Effect.acquireRelease(Effect.promise(() => startPostgres()), (it) => Effect.promise(it.stop))
  const broker = yield* Effect.acquireRelease(
    Effect.promise(() => startBroker({ startTimeoutMs: 300_000 })),
    (it) => Effect.promise(() => it.stop())
  )
  const { adminUrl, serviceUrl } = broker
  const databaseUrl = `${postgres.url}/postgres`
  const result = yield* storm({
    transactions: Number(process.argv[2] ?? 10_000),
    processes: 3,
    databaseUrl,
    serviceUrl,
    adminUrl,
    crashDatabase: postgres.crash,
    disturbBroker: () => broker.kill().then(() => broker.restart())
  }).pipe(Effect.scoped, Effect.provide(Layer.merge(database(databaseUrl), pulsar(serviceUrl))))
  console.log(JSON.stringify(result))
}).pipe(Effect.scoped, Effect.timeout("15 minutes"), Effect.runPromise)
