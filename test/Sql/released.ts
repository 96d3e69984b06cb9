/**
 * The outbox and the inbox of the last release, from git's history, beside today's.
 */
import { Effect, Layer } from "effect"
import { SqlClient } from "effect/sql"
import assert from "node:assert/strict"
import { randomUUID } from "node:crypto"
import { readFileSync } from "node:fs"
import { join } from "node:path"
import * as Today from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { lastRelease, unpack } from "../released/history.ts"
import { until } from "../support/eventually.ts"
import { receiveSamples, sampleTopic, sendSamples, storedSamples } from "./samples.ts"
import { count, database, newDatabase } from "./support.ts"

const root = join(import.meta.dirname, "../..")

/** Its modules are typed as today's. */
export const loadReleased = Effect.fnUntraced(function*(serviceUrl: string) {
  const folder = join(root, ".cache/released/outbox")
  unpack(root, lastRelease, folder)
  const load = <A>(name: string) => Effect.promise((): Promise<A> => import(join(folder, `src/${name}.ts`)))
  const index = yield* load<typeof Today>("index")
  const modules = {
    index,
    SqlInbox: yield* load<typeof SqlInbox>("SqlInbox"),
    SqlOutbox: yield* load<typeof SqlOutbox>("SqlOutbox")
  }
  const client = yield* Layer.build(Layer.provide(index.PulsarClient.layer({ serviceUrl }), index.NodeTransport.layer))
  const relayOf = (name: string) =>
    Effect.map(modules.SqlOutbox.make({ topic: sampleTopic(name, index) }), (it) => Effect.provide(it.relay(), client))
  return { ...modules, relayOf }
})

/** Each release relays the other's rows from the other's table, and skips the ids that the other has handled. */
export const bothWays = Effect.fnUntraced(function*(serverUrl: string, serviceUrl: string) {
  const released = yield* loadReleased(serviceUrl)
  const relayOf = (name: string) => Effect.map(SqlOutbox.make({ topic: sampleTopic(name) }), (it) => it.relay())
  const today = { index: Today, SqlInbox, SqlOutbox, relayOf }
  const fixture: unknown = JSON.parse(readFileSync(join(import.meta.dirname, "format1.json"), "utf8"))
  for (const [writer, reader] of [[released, today], [today, released]]) {
    yield* Effect.gen(function*() {
      const name = `persistent://public/default/released-${randomUUID()}`
      const consumer = yield* Today.Consumer.make({ topic: sampleTopic(name), subscription: "s" })
      const ids = yield* sendSamples(yield* writer.SqlOutbox.make({ topic: sampleTopic(name, writer.index) }))
      assert.deepEqual(JSON.parse(JSON.stringify(yield* storedSamples)), fixture)
      yield* Effect.forkScoped(yield* reader.relayOf(name))
      const messages = yield* receiveSamples(consumer, ids)
      yield* until(count("pulsar_outbox"), (rows) => rows === 0)
      const handled: Array<number> = []
      for (const [{ SqlInbox }, some] of [[writer, messages.slice(1)], [reader, messages]] as const) {
        const inbox = yield* SqlInbox.make({ name: "n" })
        yield* inbox.onceAll(({ length }) => Effect.sync(() => handled.push(length)))(some)
      }
      assert.deepEqual(handled, [messages.length - 1, 1])
    }).pipe(Effect.scoped, Effect.provide(database(yield* newDatabase(serverUrl))))
  }
  return { writtenByEach: (fixture as ReadonlyArray<unknown>).length }
})

/** A relay of each release works on one table at the same time. With one lock between them, no row is sent twice. */
export const sideBySide = Effect.fnUntraced(function*(serviceUrl: string, rows: number) {
  const sql = yield* SqlClient.SqlClient
  const topic = sampleTopic(`persistent://public/default/released-${randomUUID()}`)
  const consumer = yield* Today.Consumer.make({ topic, subscription: "s" })
  const released = yield* loadReleased(serviceUrl)
  const outboxes = [
    yield* SqlOutbox.make({ topic }),
    yield* released.SqlOutbox.make({ topic: sampleTopic(topic.name, released.index) })
  ]
  yield* Effect.forkScoped(Effect.all([outboxes[0].relay(), yield* released.relayOf(topic.name)], { concurrency: 2 }))
  const values = Array.from({ length: rows }, (_, i) => String(i))
  // A commit wakes the relay of the release that has sent the row.
  for (const [i, value] of values.entries()) yield* sql.withTransaction(outboxes[i % 2].send(value, { key: "k" }))
  const messages = yield* Effect.replicateEffect(consumer.receive, rows)
  assert.deepEqual(messages.map(({ value }) => value), values)
  const byRelay = [...Map.groupBy(messages, ({ producerName }) => producerName).values()].map(({ length }) => length)
  assert.equal(byRelay.length, 2)
  return { byRelay }
})
