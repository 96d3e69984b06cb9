/**
 * What the tests of outbox and inbox share with their processes, their script and their benchmark.
 */
import { PgClient } from "@effect/sql-pg"
import { Effect, Layer, Redacted, Schema } from "effect"
import { SqlClient } from "effect/sql"
import { randomUUID } from "node:crypto"
import { Codec, NodeTransport, PulsarClient, Topic } from "../../src/index.ts"

export const database = (url: string, options: PgClient.PgPoolConfig = {}) =>
  PgClient.layer({ url: Redacted.make(url), ...options })

export const pulsar = (serviceUrl: string, options: Omit<PulsarClient.Options, "serviceUrl"> = {}) =>
  Layer.provide(PulsarClient.layer({ serviceUrl, ...options }), NodeTransport.layer)

/** Gives the URL of a new, empty database. */
export const newDatabase = (serverUrl: string) =>
  Effect.gen(function*() {
    const sql = yield* SqlClient.SqlClient
    const name = `test_${randomUUID().replaceAll("-", "")}`
    yield* sql`CREATE DATABASE ${sql(name)}`
    return `${serverUrl}/${name}`
  }).pipe(Effect.provide(database(`${serverUrl}/postgres`), { local: true }))

export const count = (table: string) =>
  Effect.flatMap(
    SqlClient.SqlClient,
    (sql) => Effect.map(sql<{ n: number }>`SELECT count(*)::int AS n FROM ${sql(table)}`, ([{ n }]) => n)
  )

/** The rows of an inbox's bare ids, for a FROM clause. */
export const inboxIds = String.raw`pulsar_inbox WHERE id !~ '\\(described|origin:|payload:)'`

export const countIds = Effect.flatMap(
  SqlClient.SqlClient,
  (sql) => Effect.map(sql.unsafe(`SELECT FROM ${inboxIds}`), ({ length }) => length)
)

/** `place` counts the committed orders of a key. */
export const Order = Schema.Struct({ id: Schema.Int, key: Schema.String, place: Schema.Int })
export const ordersTopic = (name: string) => Topic.make(name, { codec: Codec.json(Order) })

/** Runs a server until the scope closes. */
export const running = <A extends { readonly stop: () => Promise<void> }>(start: () => Promise<A>) =>
  Effect.acquireRelease(Effect.promise(start), (server) => Effect.promise(() => server.stop()))
