/**
 * The tables of the outbox and the inbox, with their rows.
 */
import { Effect } from "effect"
import { SqlClient } from "effect/sql"
import assert from "node:assert/strict"
import { Consumer } from "../../../src/index.ts"
import * as SqlInbox from "../../../src/SqlInbox.ts"
import * as SqlOutbox from "../../../src/SqlOutbox.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { noPostgres, postgresProgram, startPostgres } from "../../servers/postgres.ts"
import { receiveSamples, sampleTopic, sendSamples } from "../../Sql/samples.ts"
import { database, running } from "../../Sql/support.ts"
import { isMissing } from "../../support/skipping.ts"
import { format } from "../sample.ts"
import { name, textOf } from "../topics.ts"

const inDatabase = <A, E, R>(program: Effect.Effect<A, E, R>) =>
  Effect.flatMap(
    running(startPostgres),
    ({ url }) => Effect.provide(Effect.scoped(program), database(`${url}/postgres`))
  )

/** An id that needs escapes, and one that is stored as a digest. */
const handledIds = ["1", "\0\"é", textOf(300)]

/** A name that needs escapes. The samples up to aa04f8c2 have `paddedName`, which is refused today. */
const inboxName = "\"é\0s"
const paddedName = "é\0"

/** Gives the ids that the inbox has not handled before. */
const handle = Effect.fnUntraced(function*({ make }: typeof SqlInbox, name: string, ids: ReadonlyArray<string>) {
  const inbox = yield* make<string>({ name, keep: Infinity })
  const fresh: Array<string> = []
  const messages = ids.map((id): any => ({ value: id, properties: { OUTBOX_ID: id } }))
  yield* Effect.forEach(messages, inbox.once(({ value }) => Effect.sync(() => fresh.push(value))))
  return fresh
})

export const tables = {
  "an outbox and an inbox": format({
    since: "ae51ba5",
    skip: () => isMissing(postgresProgram, noPostgres),
    write: (build) =>
      inDatabase(Effect.gen(function*() {
        const sql = yield* SqlClient.SqlClient
        const outbox = yield* build.load<typeof SqlOutbox>("SqlOutbox")
        const inbox = yield* build.load<typeof SqlInbox>("SqlInbox")
        const ids = yield* sendSamples(yield* outbox.make({ topic: sampleTopic(name, build) }))
        yield* handle(inbox, inboxName, handledIds)
        const dump = (table: string, create: string) =>
          Effect.map(
            sql`SELECT json_agg(it)::text FROM ${sql(table)} AS it`.values,
            ([[rows]]) => ({ table, create, rows: String(rows) })
          )
        const dumps = [dump("pulsar_outbox", outbox.createTableSql()), dump("pulsar_inbox", inbox.createTableSql())]
        return { ids, dumps: yield* Effect.all(dumps) }
      })),
    open: ({ dumps, ids }) =>
      inDatabase(Effect.gen(function*() {
        const sql = yield* SqlClient.SqlClient
        for (const { create, rows, table } of dumps) {
          yield* sql.unsafe(create)
          yield* sql`INSERT INTO ${sql(table)} OVERRIDING SYSTEM VALUE
            SELECT * FROM json_populate_recordset(NULL::${sql(table)}, ${rows}::text::json)`
        }
        const topic = sampleTopic(name)
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* Effect.forkScoped((yield* SqlOutbox.make({ topic })).relay())
        yield* receiveSamples(consumer, ids)
        // The upgrade step for a padded name.
        const [from, to] = [paddedName, inboxName].map((it) => JSON.stringify(it).slice(1, -1))
        yield* sql`UPDATE pulsar_inbox SET name = ${to} WHERE name = ${from}`
        assert.deepEqual(yield* handle(SqlInbox, inboxName, [...handledIds, "new"]), ["new"])
      })).pipe(Effect.provide(TestBroker.layer()))
  })
}
