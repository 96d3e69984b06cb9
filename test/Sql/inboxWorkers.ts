/** One worker with an inbox in each API. Its handler writes each message into the table `handled`. */
import { drizzle } from "drizzle-orm/node-postgres"
import { Context, Effect, Layer, type Scope } from "effect"
import { SqlClient } from "effect/sql"
import { Pool } from "pg"
import { Consumer, type Message, Producer, type PulsarClient, Topic } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { textTopic } from "../conformance/support.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { drained, published, type Suite } from "./suite.ts"
import { database } from "./support.ts"

type Text = Message.Message<string>

/** What both APIs call alike. Each call gives an Effect or a promise. */
export interface Tools {
  readonly consumer: Record<"ack" | "nack" | "deadLetter" | "reconsumeLater", (...args: Array<any>) => unknown>
  /** Both send to the worker's own topic. */
  readonly send: (value: string, options: Producer.SendOptions) => unknown
  readonly sendByOutbox: Tools["send"]
}

export interface Setting {
  readonly databaseUrl: string
  readonly loop: "run" | "runBatches"
  /** Whether the application begins the transaction. */
  readonly isJoined?: boolean
  readonly type?: Consumer.SubscriptionType
  /** Default 1, so that a message's second failure makes a dead letter. */
  readonly maxRedeliverCount?: number
  readonly poolMessages?: boolean
  readonly id?: ((message: Text) => string) | undefined
  readonly beforeWrite?: (message: Text) => void
  /** The handler awaits the result. */
  readonly afterWrite?: (message: Text, tools: Tools) => unknown
}

/** Starts a worker, and the relay of its outbox. The result is its log. */
export type Start = (
  setting: Setting,
  options: Consumer.Options<string> & { readonly topic: Topic.Topic<string> },
  serviceUrl: string
) => Effect.Effect<ReadonlyArray<string>, unknown, PulsarClient.PulsarClient | Scope.Scope>

const insert = "INSERT INTO handled (value, count) VALUES ($1, $2)"

const withEffect: Start = Effect.fnUntraced(function*(setting, options) {
  const [log, { topic }] = [logs(), options]
  const services = yield* Layer.build(database(setting.databaseUrl))
  const sql = Context.get(services, SqlClient.SqlClient)
  const inbox = yield* Effect.provide(SqlInbox.make({ name: "billing", id: setting.id }), services)
  const outbox = yield* Effect.provide(SqlOutbox.make({ topic }), services)
  const consumer = yield* log.within(Consumer.make(options))
  const tools: Tools = { consumer, send: (yield* Producer.make({ topic })).send, sendByOutbox: outbox.send }
  const write = Effect.fnUntraced(function*(message: Text) {
    setting.beforeWrite?.(message)
    yield* sql.unsafe(insert, [message.value, message.redeliveryCount])
    yield* (setting.afterWrite?.(message, tools) ?? Effect.void) as Effect.Effect<unknown, unknown>
  })
  const around = (work: Effect.Effect<void, unknown>) => setting.isJoined ? sql.withTransaction(work) : work
  const running = setting.loop === "run"
    ? consumer.run((message) => around(inbox.once(write)(message)))
    : consumer.runBatches((messages) => around(inbox.onceAll((fresh) => Effect.forEach(fresh, write))(messages)))
  yield* Effect.forkScoped(log.within(running))
  if (setting.afterWrite !== undefined) yield* Effect.forkScoped(outbox.relay())
  return log.lines
})

const withPromises: Start = Effect.fnUntraced(function*(setting, options, serviceUrl) {
  const [lines, { topic }] = [[] as Array<string>, options]
  const pool = new Pool({ connectionString: setting.databaseUrl }).on("error", () => {})
  const client = new Promises.Client({ serviceUrl, logger: ({ message }) => lines.push(message) })
  yield* Effect.addFinalizer(() => Effect.promise(() => client.close().then(() => pool.end())))
  const [inbox, outbox, consumer, { send }] = yield* Effect.promise(() =>
    Promise.all([
      client.createInbox({ pool, name: "billing", id: setting.id }),
      client.createOutbox({ pool, topic }),
      client.subscribe<string>(options as never),
      client.createProducer({ topic })
    ])
  )
  const write = async (messages: ReadonlyArray<Text>, db: Promises.Queryable) => {
    for (const message of messages) {
      setting.beforeWrite?.(message)
      await db.query(insert, [message.value, message.redeliveryCount])
      await setting.afterWrite?.(message, { consumer, send, sendByOutbox: (...args) => outbox.send(db, ...args) })
    }
  }
  const handle: Promises.Handler<ReadonlyArray<Text>> = setting.isJoined
    ? (messages) =>
      drizzle(pool).transaction((tx) =>
        inbox.joinAll(tx, messages, (fresh) => write(fresh, (tx._.session as any).client))
      )
    : inbox.onceAll((fresh, { db }) => write(fresh, db))
  void (setting.loop === "runBatches"
    ? consumer.runBatches(handle)
    : consumer.run(
      setting.isJoined ? (it, context) => handle([it], context) : inbox.once((it, { db }) => write([it], db))
    ))
  if (setting.afterWrite !== undefined) void outbox.relay()
  return lines
})

export const apis = [["Effect", withEffect], ["promises", withPromises]] as const

export const startWorker = Effect.fnUntraced(function*({ api, broker }: Suite, start: Start, setting: Setting) {
  const sql = yield* SqlClient.SqlClient
  yield* sql`CREATE TABLE handled (place serial, value text, count int)`
  const topic = textTopic()
  const [letterTopic, retryTopic] = [Topic.make(`${topic.name}-letters`, { codec: topic.codec }), `${topic.name}-later`]
  const letters = yield* Consumer.make({ topic: letterTopic, subscription: "s" })
  const producer = yield* Producer.make({ topic })
  const { maxRedeliverCount = 1, poolMessages, type = "keyShared" } = setting
  const deadLetter = { topic: letterTopic.name, maxRedeliverCount, ...(type === "shared" && { retryTopic }) }
  const options = { topic, subscription: "s", type, nackDelay: 50, deadLetter, poolMessages }
  const lines = yield* start(setting, options, broker.serviceUrl)
  const backlog = async () =>
    await api.backlog(topic.name, "s") + (type === "shared" ? await api.backlog(retryTopic, "s") : 0)
  /** The key of a value is its first letter. */
  const optionsOf = (value: string) => ({ key: value[0], properties: { OUTBOX_ID: value } })
  return {
    backlog,
    hasLogged: (words: string) => lines.some((line) => line.includes(words)),
    send: (value: string) => producer.send(value, optionsOf(value)),
    sendAll: (values: ReadonlyArray<string>) => producer.sendAll(values, optionsOf),
    /** The committed writes with their `redeliveryCount`, and the dead letters, once all messages are settled. */
    outcome: Effect.gen(function*() {
      yield* until(backlog, (entries) => entries === 0)
      yield* Effect.andThen(drained(), until(backlog, (entries) => entries === 0))
      const rows = yield* sql<{ value: string; count: number }>`SELECT value, count FROM handled ORDER BY place`
      return {
        handled: rows.map(({ count, value }) => `${value}#${count}`),
        letters: yield* published(letterTopic, letters)
      }
    })
  }
})
