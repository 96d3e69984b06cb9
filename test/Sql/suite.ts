/**
 * Tests on a real PostgreSQL and a real Pulsar. Each test has a database of its own.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, type Scope } from "effect"
import { SqlClient } from "effect/sql"
import { afterAll, beforeAll, inject } from "vitest"
import { Consumer, type Message, Producer, type PulsarClient, type PulsarError, type Topic } from "../../src/index.ts"
import { receiveN, textTopic } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { noPostgres, type Postgres, postgresProgram, startPostgres } from "../servers/postgres.ts"
import { until } from "../support/eventually.ts"
import type { logs } from "../support/logs.ts"
import { ownRegistry } from "../support/metrics.ts"
import { isMissing } from "../support/skipping.ts"
import { count, database, newDatabase, pulsar } from "./support.ts"

type Services = SqlClient.SqlClient | PulsarClient.PulsarClient | Scope.Scope
type Body = (sql: SqlClient.SqlClient, url: string) => Generator<Effect.Effect<unknown, unknown, Services>, void, never>

export interface Suite {
  readonly api: ReturnType<typeof admin>
  readonly broker: { readonly serviceUrl: string; readonly adminUrl: string }
  readonly postgres: () => Postgres
  readonly test: (title: string, body: Body) => void
}

export const besidePostgres = (title: string, tests: (suite: Suite) => void) => {
  const broker = inject("broker")
  describe.skipIf("missing" in broker || isMissing(postgresProgram, noPostgres))(title, () => {
    if ("missing" in broker) return
    let postgres: Postgres
    beforeAll(async () => void (postgres = await startPostgres()))
    afterAll(() => postgres?.stop())
    const run = (body: Body) =>
      Effect.flatMap(
        newDatabase(postgres.url),
        (url) =>
          Effect.flatMap(SqlClient.SqlClient, (sql) => Effect.scoped(Effect.gen(() => body(sql, url)))).pipe(
            Effect.provide(Layer.merge(database(url), pulsar(broker.serviceUrl))),
            ownRegistry
          )
      )
    tests({
      api: admin(broker.adminUrl),
      broker,
      postgres: () => postgres,
      test: (title, body) => it.live(title, () => run(body))
    })
  })
}

export const subscribe = <A>(topic: Topic.Topic<A>) => Consumer.make({ topic, subscription: "s" })

export const valuesOf = <A>(consumer: Consumer.Consumer<A>, n: number) =>
  Effect.map(receiveN(consumer, n), (messages) => messages.map(({ value }) => value))

/** All values that the consumer has not received yet. It finds their end with a message of its own. */
export const published = Effect.fnUntraced(function*(topic: Topic.Topic<string>, consumer: Consumer.Consumer<string>) {
  yield* (yield* Producer.make({ topic })).send("the end")
  const values: Array<string> = []
  while (values.at(-1) !== "the end") values.push((yield* consumer.receive).value)
  return values.slice(0, -1)
})

export const drained = (table = "pulsar_outbox") => until(count(table), (rows) => rows === 0)

export const logged = ({ lines }: ReturnType<typeof logs>, words: RegExp, times = 1) =>
  until(Effect.sync(() => lines.filter((line) => words.test(line)).length), (found) => found >= times)

export const assertRefused = <A, E, R>(
  effect: Effect.Effect<A, E, R>,
  tag: PulsarError.Reason["_tag"],
  words: string
) =>
  Effect.map(Effect.flip(effect), (error) => {
    assert.strictEqual((error as PulsarError.PulsarError).reason._tag, tag)
    assert.include((error as Error).message, words)
  })

/** Enough of a message for an inbox. */
export const withId = (id: string | undefined) =>
  ({ value: id, properties: id === undefined ? {} : { OUTBOX_ID: id } }) as unknown as Message.Message<string>

/** A topic with a size limit of its own, which the broker doesn't announce. */
export const limitedTopic = Effect.fnUntraced(function*(api: Suite["api"], bytes: number, given?: Topic.Topic<string>) {
  const topic = given ?? textTopic()
  const probe = yield* Producer.make({ topic })
  yield* Effect.promise(() => api.setMaxMessageSize(topic.name, bytes))
  // The policy takes a moment to reach the topic.
  yield* Effect.eventually(Effect.flip(probe.send("x".repeat(2 * bytes))))
  return topic
})
