/** An inbox's name with a blank around it. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import { SqlClient } from "effect/sql"
import { Consumer, Producer } from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import { textTopic } from "../conformance/support.ts"
import { assertRefused, besidePostgres } from "./suite.ts"

besidePostgres("an inbox with a padded name", ({ test }) => {
  test("is refused, and its rows serve the trimmed one as the error says", function*() {
    const [topic, sql] = [textTopic(), yield* SqlClient.SqlClient]
    yield* assertRefused(SqlInbox.make({ name: "billing " }), "InvalidConfigError", "the column name")
    yield* sql.unsafe(SqlInbox.createTableSql())
    yield* sql`INSERT INTO pulsar_inbox (name, id) VALUES ('billing ', '1')`
    yield* sql`UPDATE pulsar_inbox SET name = 'billing' WHERE name = 'billing '`
    const consumer = yield* Consumer.make({ topic, subscription: "billing" })
    yield* (yield* Producer.make({ topic })).send("a", { properties: { OUTBOX_ID: "1" } })
    const inbox = yield* SqlInbox.make({ name: "billing" })
    yield* inbox.once(() => Effect.sync(() => assert.fail("handled again")))(yield* consumer.receive)
  })
})
