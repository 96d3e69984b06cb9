/**
 * The tables of the outbox and the inbox, with their rows.
 */
import { Effect } from "effect"
import { SqlClient } from "effect/sql"
import assert from "node:assert/strict"
import { hash, randomUUID } from "node:crypto"
import * as Content from "../../../src/ClaimCheck/content.ts"
import * as Framing from "../../../src/ClaimCheck/framing.ts"
import { Codec, Consumer } from "../../../src/index.ts"
import * as SqlInbox from "../../../src/SqlInbox.ts"
import * as SqlOutbox from "../../../src/SqlOutbox.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { noPostgres, postgresProgram, startPostgres } from "../../servers/postgres.ts"
import { receiveSamples, sampleTopic, sendSamples } from "../../Sql/samples.ts"
import { database, running } from "../../Sql/support.ts"
import { isMissing } from "../../support/skipping.ts"
import { format } from "../sample.ts"
import { entriesOf, name, reading, subscribeTo, textOf, writing } from "../topics.ts"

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

const dump = Effect.fnUntraced(function*(table: string, create: string) {
  const sql = yield* SqlClient.SqlClient
  const [[rows]] = yield* sql`SELECT json_agg(it)::text FROM ${sql(table)} AS it`.values
  return { table, create, rows: String(rows) }
})

const restore = Effect.fnUntraced(function*({ create, rows, table }: Effect.Success<ReturnType<typeof dump>>) {
  const sql = yield* SqlClient.SqlClient
  yield* sql.unsafe(create)
  yield* sql`INSERT INTO ${sql(table)} OVERRIDING SYSTEM VALUE
    SELECT * FROM json_populate_recordset(NULL::${sql(table)}, ${rows}::text::json)`
})

const skip = () => isMissing(postgresProgram, noPostgres)

const outboxAndInbox = format({
  since: "ae51ba5",
  skip,
  write: (build) =>
    inDatabase(Effect.gen(function*() {
      const outbox = yield* build.load<typeof SqlOutbox>("SqlOutbox")
      const inbox = yield* build.load<typeof SqlInbox>("SqlInbox")
      const ids = yield* sendSamples(yield* outbox.make({ topic: sampleTopic(name, build) }))
      yield* handle(inbox, inboxName, handledIds)
      const dumps = [dump("pulsar_outbox", outbox.createTableSql()), dump("pulsar_inbox", inbox.createTableSql())]
      return { ids, dumps: yield* Effect.all(dumps) }
    })),
  open: ({ dumps, ids }) =>
    inDatabase(Effect.gen(function*() {
      const sql = yield* SqlClient.SqlClient
      yield* Effect.forEach(dumps, restore)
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

const [payments, refunds] = [`${name}-payments`, `${name}-refunds`]
/** The object is always the same, and the key is unique. */
const newClaim = () => Framing.claim(Content.keyOf({ length: 5, sha256: hash("sha256", "large") }, randomUUID()))

const sent = (id: string, topic: string, payload: string | Uint8Array, properties?: object): any => ({
  topic,
  payload: Buffer.from(payload),
  properties: { OUTBOX_ID: id, ...properties }
})

/** Gives the labels of the messages that the inbox doesn't skip. */
const newAmong = Effect.fnUntraced(function*({ make }: typeof SqlInbox, messages: Readonly<Record<string, any>>) {
  const inbox = yield* make({ name: "n", keep: Infinity })
  const fresh: Array<string> = []
  for (const [label, message] of Object.entries(messages)) {
    yield* inbox.once(() => Effect.sync(() => fresh.push(label)))(message)
  }
  return fresh
})

/** Each message of the check depends on one row: that of a topic, that of a payload, or the one that announces both. */
const topicsAndPayloads = format({
  since: "6ca7d724",
  skip,
  write: (build) =>
    inDatabase(Effect.gen(function*() {
      const inbox = yield* build.load<typeof SqlInbox>("SqlInbox")
      const messages = {
        order: sent(handledIds[1], `${name}-partition-0`, "order"),
        payment: sent(handledIds[1], payments, "payment"),
        claim: sent(handledIds[2], name, newClaim())
      }
      assert.deepEqual(yield* newAmong(inbox, messages), Object.keys(messages))
      return yield* dump("pulsar_inbox", inbox.createTableSql())
    })),
  open: (table) =>
    inDatabase(Effect.gen(function*() {
      yield* restore(table)
      const fresh = yield* newAmong(SqlInbox, {
        "from another partition": sent(handledIds[1], `${name}-partition-1`, "changed"),
        "from the second topic": sent(handledIds[1], payments, "changed"),
        "from the retry topic": sent(handledIds[1], `${name}-s-RETRY`, "changed", { REAL_TOPIC: name }),
        "with a known payload": sent(handledIds[1], refunds, "payment"),
        "with another key of a known object": sent(handledIds[2], refunds, newClaim()),
        "with a new topic and a new payload": sent(handledIds[1], refunds, "refund")
      })
      assert.deepEqual(fresh, ["with a new topic and a new payload"])
    }))
})

/** An inbox saves the id of a copy, which the copy has in its properties. `id` is the inbox's option. */
const copies = (properties: Readonly<Record<string, string>>, id?: SqlInbox.Options<string>["id"]) => {
  const options = { name: "n", keep: Infinity, id }
  return format({
    since: "8a2b87d2",
    skip,
    write: (build) =>
      inDatabase(Effect.gen(function*() {
        const module = yield* build.load<typeof SqlInbox>("SqlInbox")
        const inbox = yield* module.make(options)
        const entries = yield* writing(build, function*(broker) {
          const topic = build.Topic.make(name, { codec: build.Codec.withoutSchema(build.Codec.string) })
          const consumer = yield* build.Consumer.make({ topic, subscription: "s" })
          const producer = yield* build.Producer.make({ topic, name: "p", batching: false })
          yield* producer.send("payment", { properties })
          const postpone = inbox.once((message) => producer.send(message.value, build.Consumer.sentWith(message)))
          yield* Effect.replicateEffect(Effect.flatMap(consumer.receive, postpone), 2)
          return entriesOf(broker)
        })
        return { entries, table: yield* dump("pulsar_inbox", module.createTableSql()) }
      })),
    open: ({ entries, table }) =>
      inDatabase(Effect.gen(function*() {
        yield* restore(table)
        const inbox = yield* SqlInbox.make(options)
        const labels = ["the original", "its copy", "the copy's copy", "a duplicate of that"]
        const messages = yield* reading(function*(broker) {
          const consumer = yield* subscribeTo(broker, [...entries, entries[2]], Codec.withoutSchema(Codec.string))
          return yield* Effect.replicateEffect(consumer.receive, labels.length)
        })
        const fresh: Array<string> = []
        for (const [i, message] of messages.entries()) {
          yield* inbox.once(() => Effect.sync(() => fresh.push(labels[i])))(message)
        }
        assert.deepEqual(fresh, ["the copy's copy"])
      }))
  })
}

export const tables = {
  "an outbox and an inbox": outboxAndInbox,
  "an inbox's rows for topics and payloads": topicsAndPayloads,
  "an inbox's copies of a message from an outbox": copies({ OUTBOX_ID: "1" }),
  "an inbox's copies of a message with an id of its own": copies({ payment: "1" }, (it) => it.properties["payment"])
}
