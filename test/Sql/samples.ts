/**
 * Messages with every option. `format1.json` has their rows in the table's format 1. `npm run verify -- outbox` confirms them for the last release.
 */
import { Effect } from "effect"
import { SqlClient } from "effect/sql"
import assert from "node:assert/strict"
import { Codec, Consumer, Topic } from "../../src/index.ts"
import type * as SqlOutbox from "../../src/SqlOutbox.ts"

/** `from` has the modules of the release that is to use the topic. */
export const sampleTopic = (name: string, from = { Codec, Topic }) =>
  from.Topic.make(name, { codec: from.Codec.nullable(from.Codec.string) })

const samples: ReadonlyArray<readonly [string | null, SqlOutbox.SendOptions]> = [
  ["plain", {}],
  ["\0 é", { key: "\0 key", properties: { a: "\0", é: "" }, eventTime: 5 }],
  ["", { key: Uint8Array.of(0, 255), orderingKey: Uint8Array.of(1, 0) }],
  [null, { nullKey: true, deliverAt: 0, replicateTo: ["standalone"] }]
]

/** Gives the messages' ids. The last row gets a delivery time that `send` refuses, and that stored rows may have. */
export const sendSamples = (outbox: Pick<SqlOutbox.SqlOutbox<string | null>, "sendAll">) =>
  Effect.flatMap(
    SqlClient.SqlClient,
    (sql) =>
      outbox.sendAll(samples.map(([value]) => value), (_, index) => samples[index][1]).pipe(
        Effect.tap(sql`UPDATE pulsar_outbox SET options = replace(options, '"deliverAt":0', '"deliverAt":7')`),
        sql.withTransaction
      )
  )

/** The stored rows, with numbers in place of their ids and without their traces. */
export const storedSamples = Effect.flatMap(SqlClient.SqlClient, (sql) => sql`
    SELECT format, schema, encode(payload, 'hex') AS payload, regexp_replace(
      regexp_replace(options, '"trace(parent|state)":"[^"]*",', '', 'g'), '"OUTBOX_ID":"[^"]*"', '"OUTBOX_ID":"' || id || '"'
    ) AS options
    FROM pulsar_outbox ORDER BY id`)

/** Checks that the consumer gets the samples with these ids, and returns the messages. */
export const receiveSamples = Effect.fnUntraced(
  function*(consumer: Consumer.Consumer<string | null>, ids: ReadonlyArray<string>) {
    const messages = yield* Effect.replicateEffect(consumer.receive, samples.length)
    const plain = (it: unknown) => it instanceof Uint8Array ? [...it] : it
    for (const [index, [value, options]] of samples.entries()) {
      const message = messages.find(({ properties }) => properties["OUTBOX_ID"] === ids[index])!
      const { traceparent: _, tracestate: __, ...properties } = message.properties
      const sent = Consumer.sentWith(message)
      assert.deepEqual([message.value, properties], [value, { ...options.properties, OUTBOX_ID: ids[index] }])
      for (const name of ["key", "nullKey", "orderingKey", "eventTime"] as const) {
        assert.deepEqual(plain(sent[name]), plain(options[name]))
      }
    }
    return messages
  }
)
