/** An inbox whose database is away, under a consumer that makes a dead letter of a message's second failure. */
import { assert, describe } from "@effect/vitest"
import { Context, Effect, Layer, type Scope } from "effect"
import { SqlClient } from "effect/sql"
import { Pool } from "pg"
import { Consumer, type Message, Producer, type PulsarClient, Topic } from "../../src/index.ts"
import { Client, type Queryable } from "../../src/promises.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import { textTopic } from "../conformance/support.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { scopedProxy } from "../support/proxy.ts"
import { besidePostgres, published } from "./suite.ts"
import { database } from "./support.ts"

interface Setting {
  readonly serviceUrl: string
  readonly databaseUrl: string
  readonly options: Consumer.Options<string>
  readonly loop: "run" | "runBatches"
  /** Called in the inbox's transaction, before the handler writes the message into the table `handled`. */
  readonly onHandler: (message: Message.Message<string>) => void
}

/** Starts a worker. The result says whether it has logged an outage. */
type Start = (setting: Setting) => Effect.Effect<() => boolean, unknown, PulsarClient.PulsarClient | Scope.Scope>

const withEffect: Start = Effect.fnUntraced(function*({ databaseUrl, loop, onHandler, options }) {
  const log = logs()
  const services = yield* Layer.build(database(databaseUrl))
  const sql = Context.get(services, SqlClient.SqlClient)
  const inbox = yield* Effect.provide(SqlInbox.make({ name: "billing" }), services)
  const consumer = yield* log.within(Consumer.make(options))
  const write = (message: Message.Message<string>) => {
    onHandler(message)
    return sql`INSERT INTO handled (value, count) VALUES (${message.value}, ${message.redeliveryCount})`
  }
  const running = loop === "run"
    ? consumer.run(inbox.once(write))
    : consumer.runBatches(inbox.onceAll((messages) => Effect.forEach(messages, write)))
  yield* Effect.forkScoped(log.within(running))
  return () => log.lines.some((line) => line.includes("has an outage"))
})

const withPromises: Start = ({ databaseUrl, loop, onHandler, options, serviceUrl }) =>
  Effect.gen(function*() {
    const codes: Array<unknown> = []
    const pool = new Pool({ connectionString: databaseUrl }).on("error", () => {})
    const client = new Client({ serviceUrl, logger: ({ code }) => codes.push(code) })
    yield* Effect.addFinalizer(() => Effect.promise(() => client.close().then(() => pool.end())))
    const inbox = yield* Effect.promise(() => client.createInbox({ pool, name: "billing" }))
    const consumer = yield* Effect.promise(() => client.subscribe<string>(options as never))
    const write = async (messages: ReadonlyArray<Message.Message<string>>, db: Queryable) => {
      for (const message of messages) {
        onHandler(message)
        await db.query("INSERT INTO handled (value, count) VALUES ($1, $2)", [message.value, message.redeliveryCount])
      }
    }
    void (loop === "run"
      ? consumer.run(inbox.once((message, { db }) => write([message], db)))
      : consumer.runBatches(inbox.onceAll((messages, { db }) => write(messages, db))))
    return () => codes.includes("outage")
  })

besidePostgres("an inbox whose database is away", ({ api, broker, postgres, test }) => {
  const setUp = Effect.fnUntraced(function*(start: Start, url: string, loop: Setting["loop"]) {
    const sql = yield* SqlClient.SqlClient
    yield* sql`CREATE TABLE handled (place serial, value text, count int)`
    const proxy = yield* scopedProxy(postgres().port)
    const topic = textTopic()
    const letterTopic = Topic.make(`${topic.name}-letters`, { codec: topic.codec })
    const letters = yield* Consumer.make({ topic: letterTopic, subscription: "s" })
    const producer = yield* Producer.make({ topic })
    const hasOutage = yield* start({
      serviceUrl: broker.serviceUrl,
      databaseUrl: url.replace(`:${postgres().port}/`, `:${proxy.port}/`),
      options: {
        topic,
        subscription: "s",
        type: "keyShared",
        nackDelay: 50,
        deadLetter: { topic: letterTopic.name, maxRedeliverCount: 1 }
      },
      loop,
      onHandler: ({ redeliveryCount, value }) => {
        if (value === "cuts always" || (value === "cuts once" && redeliveryCount === 0)) proxy.cut()
      }
    })
    const backlog = () => api.backlog(topic.name, "s")
    return {
      proxy,
      /** The key of a value is its first letter. */
      send: (value: string) => producer.send(value, { key: value[0], properties: { OUTBOX_ID: value } }),
      /** Ends when the worker has noticed the outage, or has given up all messages. */
      awaitOutage: until(async () => hasOutage() || await backlog() === 0),
      outcome: Effect.gen(function*() {
        yield* until(backlog, (entries) => entries === 0)
        const rows = yield* sql<{ value: string; count: number }>`SELECT value, count FROM handled ORDER BY place`
        return {
          handled: rows.map(({ count, value }) => `${value}#${count}`),
          letters: yield* published(letterTopic, letters)
        }
      })
    }
  })

  describe.each([["Effect", withEffect], ["promises", withPromises]] as const)("with %s", (_, start) => {
    for (
      const [loop, mode] of [["run", "not listening"], ["run", "hanging up"], ["runBatches", "not listening"]] as const
    ) {
      test(
        `${loop} uses no attempt while the server is ${mode}, and then handles each message once`,
        function*(_, url) {
          const { awaitOutage, outcome, proxy, send } = yield* setUp(start, url, loop)
          yield* Effect.promise(() => proxy.set(mode))
          const values = ["a1", "b1", "c1", "d1", "e1", "a2", "a3"]
          yield* Effect.forEach(values, send)
          yield* awaitOutage
          yield* Effect.promise(() => proxy.set("open"))
          const { handled, letters } = yield* outcome
          assert.isEmpty(letters)
          assert.sameMembers(handled, values.map((value) => `${value}#0`))
          assert.deepStrictEqual(handled.filter((it) => it.startsWith("a")), ["a1#0", "a2#0", "a3#0"])
        }
      )
    }

    test("a connection that is lost after the handler began uses an attempt", function*(_, url) {
      const { outcome, send } = yield* setUp(start, url, "run")
      yield* Effect.forEach(["cuts once", "cuts always", "comes last"], send)
      assert.deepStrictEqual(yield* outcome, { handled: ["cuts once#1", "comes last#0"], letters: ["cuts always"] })
    })
  })
})
