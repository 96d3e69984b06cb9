/**
 * The outbox and the inbox on a real PostgreSQL and a real Pulsar. Each test has a database of its own.
 */
import { assert, describe } from "@effect/vitest"
import { Context, Deferred, Effect, Exit, Fiber, Layer, Metric, Schema, Scope, Stream } from "effect"
import { SqlClient } from "effect/sql"
import { randomBytes, randomUUID } from "node:crypto"
import { join } from "node:path"
import { Codec, Consumer, type Message, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { bytesTopic, receiveN, textTopic, topicName } from "../conformance/support.ts"
import { run } from "../pulsar/cache.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"
import { start } from "../support/memoryClient.ts"
import { overlappingSends } from "./overlappingSends.ts"
import { startProcess, storm } from "./storm.ts"
import { assertRefused, besidePostgres, drained, limitedTopic, logged, subscribe, valuesOf, withId } from "./suite.ts"
import { count, database, ordersTopic, pulsar } from "./support.ts"

besidePostgres("beside PostgreSQL", ({ api, broker, postgres, test }) => {
  describe("an outbox", () => {
    overlappingSends(test)

    for (const deduplication of [false, true]) {
      test(
        `publishes a committed row even if a row with a later id committed first (deduplication: ${deduplication})`,
        function*(sql) {
          const namespace = `public/outbox-${randomUUID()}`
          yield* Effect.promise(() =>
            api.createNamespace(namespace).then(() => api.setDeduplication(namespace, deduplication))
          )
          const topic = Topic.make(`${namespace}/t`, { codec: Codec.string })
          const consumer = yield* subscribe(topic)
          const outbox = yield* SqlOutbox.make({ topic })
          // Only a commit can wake this relay.
          yield* Effect.forkScoped((yield* SqlOutbox.make({ topic })).relay({ pollInterval: "1 hour" }))
          const [sent, mayCommit] = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
          yield* Effect.forkScoped(sql.withTransaction(
            Effect.all([outbox.send("A"), Deferred.succeed(sent, undefined), Deferred.await(mayCommit)])
          ))
          yield* Deferred.await(sent)
          yield* sql.withTransaction(outbox.send("B"))
          assert.deepStrictEqual(yield* valuesOf(consumer, 1), ["B"])
          yield* drained()
          yield* Deferred.succeed(mayCommit, undefined)
          assert.deepStrictEqual(yield* valuesOf(consumer, 1), ["A"])
          yield* Effect.flip(sql.withTransaction(Effect.andThen(outbox.send("C"), Effect.fail("rollback"))))
          yield* sql.withTransaction(outbox.send("D"))
          assert.deepStrictEqual(yield* valuesOf(consumer, 1), ["D"])
        }
      )
    }

    test("refuses bad input at the call, and stores nothing", function*(sql) {
      const topic = textTopic()
      const outbox = yield* SqlOutbox.make({ topic })
      yield* assertRefused(outbox.send("a"), "NotAllowedError", "withTransaction")
      const send = (value: unknown, options?: object) => sql.withTransaction(outbox.send(value as string, options))
      yield* assertRefused(send(5), "EncodeError", "expected a string")
      yield* assertRefused(send("a", { eventTime: "today" }), "InvalidConfigError", "eventTime")
      yield* assertRefused(send("a", { sequenceId: 1 }), "InvalidConfigError", "sequenceId")
      assert.strictEqual(yield* count("pulsar_outbox"), 0)

      for (const table of ["", "a.b.c", "x".repeat(64), "a\0"]) {
        yield* assertRefused(SqlOutbox.make({ topic, table }), "InvalidConfigError", "table is")
      }
      yield* sql`CREATE TABLE theirs (id int)`
      yield* assertRefused(SqlOutbox.make({ topic, table: "theirs" }), "InvalidConfigError", "lacks the columns topic")
      const volatile = Topic.make("non-persistent://public/default/t", topic)
      yield* assertRefused(SqlOutbox.make({ topic: volatile }), "InvalidConfigError", "non-persistent")
      const sqlite = {
        withoutTransforms: () => ({ onDialectOrElse: ({ orElse }: { orElse: () => unknown }) => orElse() })
      }
      const elsewhere = Effect.provideService(SqlOutbox.make({ topic }), SqlClient.SqlClient, sqlite as never)
      yield* assertRefused(elsewhere, "InvalidConfigError", "PostgreSQL")
      const relay = (options: object) => outbox.relay(options)
      yield* assertRefused(relay({ producer: { name: "relay" } }), "InvalidConfigError", "without topic, name")
      yield* assertRefused(relay({ producer: { sendTimeout: "1 minute" } }), "InvalidConfigError", "below lockTimeout")
      yield* assertRefused(relay({ producer: { compression: "rar" } }), "InvalidConfigError", "compression")
      yield* assertRefused(relay({ wakeOn: Effect.void }), "InvalidConfigError", "it must be a Stream")
      yield* assertRefused(relay({ strictOrder: true }), "InvalidConfigError", "strictOrder")
      yield* assertRefused(outbox.monitor({ interval: 0 }), "InvalidConfigError", "interval is 0")
      yield* assertRefused(outbox.waiting({ limit: 0 }), "InvalidConfigError", "limit is 0")
      yield* assertRefused(outbox.waiting({ after: "first" }), "InvalidConfigError", "the id of a row")
      for (const id of [randomUUID(), "", "9".repeat(19), undefined as never]) {
        yield* assertRefused(outbox.remove(id), "InvalidConfigError", "the id of a row")
      }
    })

    test("keeps every option, odd names and the trace, under a client that renames columns", function*(_, url) {
      const renaming = database(url, {
        transformResultNames: (it) => it.toUpperCase(),
        transformQueryNames: (it) => `_${it}`
      })
      yield* Effect.gen(function*() {
        const sql = yield* SqlClient.SqlClient
        const topic = Topic.make(`${topicName()}'; -- "x"`, { codec: Codec.nullable(Codec.string) })
        const consumer = yield* Consumer.make({ topic, subscription: "s", delays: "ignore" })
        const messageProperties = { a: "outbox", b: "outbox" }
        const outbox = yield* SqlOutbox.make({ topic, table: `public.out "box"; -- $1 '`, messageProperties })
        const [key, orderingKey] = [Uint8Array.of(0, 255), Uint8Array.of(1, 0)]
        const properties = { a: "message", nul: "\0", OUTBOX_ID: "passed on" }
        const before = Date.now()
        const [traceId, ...ids] = yield* sql.withTransaction(Effect.all([
          Effect.map(Effect.currentSpan, (span) => span.traceId),
          outbox.send("\0", { key, orderingKey, properties, eventTime: new Date(5) }),
          outbox.send(null, { key: "\0 key", deliverAfter: "1 hour" }),
          outbox.send("")
        ]))
        const [{ options }] = yield* sql.withoutTransforms()<{ options: string }>`
          SELECT options FROM ${sql.literal(`"out ""box""; -- $1 '"`)} WHERE payload IS NULL`
        assert.closeTo(JSON.parse(options).deliverAt, before + 3_600_000, Date.now() - before)
        const relay = outbox.relay().pipe(
          Effect.provide(pulsar(broker.serviceUrl, { messageProperties: { b: "client", c: "client" } }))
        )
        yield* Effect.forkScoped(relay)
        const messages = yield* receiveN(consumer, 3)
        const [full, tombstone, empty] = ids.map((id) => messages.find((it) => it.properties["OUTBOX_ID"] === id)!)
        assert.deepStrictEqual([full.value, tombstone.value, empty.value], ["\0", null, ""])
        assert.deepInclude(full.properties, { a: "message", b: "outbox", c: "client", nul: "\0" })
        assert.include(full.properties["traceparent"], traceId)
        const sent = Consumer.sentWith(full)
        assert.deepStrictEqual(
          [[...sent.key as Uint8Array], [...sent.orderingKey!], sent.eventTime],
          [[0, 255], [1, 0], 5]
        )
        assert.strictEqual(tombstone.key, "\0 key")
      }).pipe(Effect.scoped, Effect.provide(renaming))
    })

    test("sends rows by the schema that they were written with", function*(sql) {
      const avro = (...fields: ReadonlyArray<string>) =>
        Codec.avro({ type: "record", name: "Price", fields: fields.map((name) => ({ name, type: "double" })) })
      const name = topicName()
      const [older, newer] = [avro("net", "gross"), avro("gross", "net")].map((codec) => Topic.make(name, { codec }))
      const price = { net: 100, gross: 119 }
      const consumer = yield* subscribe(newer)
      const [oldOutbox, newOutbox] = [yield* SqlOutbox.make({ topic: older }), yield* SqlOutbox.make({ topic: newer })]
      yield* sql.withTransaction(Effect.all([oldOutbox.send(price), newOutbox.send(price), oldOutbox.send(price)]))
      yield* Effect.forkScoped(newOutbox.relay())
      assert.deepStrictEqual(yield* valuesOf(consumer, 3), [price, price, price])

      const topic = Topic.make(topicName(), {
        codec: Codec.keyValue(Codec.string, avro("net", "gross"), { encoding: "separated" })
      })
      const pairs = [{ key: "k", value: price }, { key: null, value: price }, { key: "k", value: null }]
      const ofPairs = yield* subscribe(topic)
      const outbox = yield* SqlOutbox.make({ topic })
      yield* sql.withTransaction(outbox.sendAll(pairs))
      yield* Effect.forkScoped(outbox.relay())
      assert.sameDeepMembers(yield* valuesOf(ofPairs, 3), pairs)
    })

    test("converts times to the topic's unit, and holds a row that it can't convert", function*(sql) {
      const [name, at] = [topicName(), new Date(1_700_000_000_123)]
      const definitionIn = (logicalType: string) => ({
        type: "record",
        name: "Event",
        fields: [{ name: "at", type: ["null", { type: "long", logicalType }], default: null }]
      })
      const consumer = yield* subscribe(Topic.make(name, { codec: Codec.avro(definitionIn("timestamp-millis")) }))
      const codec = Codec.avro(Schema.Struct({ at: Schema.Date }), { name: "Event" })
      const outbox = yield* SqlOutbox.make({ topic: Topic.make(name, { codec }) })
      const finer = Codec.avro<any>({ ...definitionIn("timestamp-nanos"), name: "Other" })
      const other = yield* SqlOutbox.make({ topic: Topic.make(name, { codec: finer }) })
      yield* sql.withTransaction(outbox.send({ at }))
      const relay = yield* Effect.forkScoped(outbox.relay())
      const message = yield* consumer.receive
      assert.deepStrictEqual(message.value, { at })
      assert.include(Buffer.from((yield* message.schema)!.data).toString(), "timestamp-millis")
      yield* drained()
      yield* Fiber.interrupt(relay)
      const log = logs()
      yield* sql.withTransaction(other.send({ at }))
      yield* Effect.forkScoped(log.within(other.relay()))
      yield* logged(log, /is held up at row \d+.*the topic has timestamp-millis/)
    })

    test("relays a row of format 1, as it was stored", function*(sql) {
      const topic = textTopic()
      const consumer = yield* subscribe(topic)
      yield* sql`CREATE TABLE pulsar_outbox (id bigint GENERATED ALWAYS AS IDENTITY, topic text NOT NULL, format smallint NOT NULL,
        created_at timestamptz NOT NULL DEFAULT clock_timestamp(), options text NOT NULL, schema text, payload bytea,
        PRIMARY KEY (topic, id))`
      yield* sql`INSERT INTO pulsar_outbox (topic, format, options, schema, payload) VALUES (${topic.name}, 1,
        '{"keyBytes":"aw==","orderingKey":"AQ==","properties":{"OUTBOX_ID":"1"},"eventTime":5}',
        '{"type":"STRING","name":"String","data":"","properties":{}}', 'hello')`
      yield* Effect.forkScoped((yield* SqlOutbox.make({ topic })).relay())
      const message = yield* consumer.receive
      assert.deepStrictEqual([message.value, message.eventTime, message.properties], ["hello", 5, { OUTBOX_ID: "1" }])
      assert.strictEqual(Buffer.from(Consumer.sentWith(message).key!).toString(), "k")
      assert.strictEqual((yield* message.schema)?.type, "STRING")
    })

    test("relays more rows than a statement takes, and a payload above 16 MiB, in order", function*(sql) {
      const topic = bytesTopic()
      const consumer = yield* subscribe(topic)
      const outbox = yield* SqlOutbox.make({ topic })
      const values = Array.from(
        { length: 7000 },
        (_, i) => i === 700 ? randomBytes(17_000_000) : Buffer.from(String(i))
      )
      yield* sql.withTransaction(outbox.sendAll(values))
      yield* Effect.forkScoped(outbox.relay({ pollInterval: "1 hour" }))
      assert.isTrue((yield* valuesOf(consumer, values.length)).every((value, i) => values[i].equals(value)))
      yield* drained()
    })

    test("gives each key to one consumer of a Key_Shared subscription", function*(sql) {
      const topic = textTopic()
      const owners = new Map<string, Set<number>>()
      let received = 0
      for (const n of [1, 2, 3]) {
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
        yield* Effect.forkScoped(
          consumer.run(({ value }) =>
            Effect.sync(() => (received++, owners.set(value, (owners.get(value) ?? new Set()).add(n))))
          )
        )
      }
      const outbox = yield* SqlOutbox.make({ topic })
      yield* sql.withTransaction(
        outbox.sendAll(Array.from({ length: 2000 }, (_, i) => String(i % 47)), (key) => ({ key }))
      )
      yield* Effect.forkScoped(outbox.relay())
      yield* until(Effect.sync(() => received), (n) => n === 2000)
      assert.deepStrictEqual([...owners.values()].filter(({ size }) => size > 1), [])
      assert.isAbove(new Set([...owners.values()].flatMap((it) => [...it])).size, 1)
    })

    test("names a row that can't be sent, which holds up only its topic", function*(sql) {
      const [topic, other] = [textTopic(), textTopic()]
      const [consumer, ofOther] = [yield* subscribe(topic), yield* subscribe(other)]
      const [outbox, otherOutbox] = [yield* SqlOutbox.make({ topic }), yield* SqlOutbox.make({ topic: other })]
      yield* sql.withTransaction(outbox.sendAll(["1", "2", "x".repeat(6_000_000), "4", "5"]))
      yield* sql`UPDATE pulsar_outbox SET created_at = now() - interval '1 hour', format = CASE id WHEN 4 THEN 2 ELSE 1 END`
      const log = logs()
      yield* Effect.forkScoped(log.within(outbox.relay({ producer: { sending: "batch" }, pollInterval: 10 })))
      yield* logged(log, /held up at row 3, .* bytes/)
      assert.deepStrictEqual(yield* valuesOf(consumer, 2), ["1", "2"])
      yield* Effect.forkScoped(otherOutbox.relay())
      yield* sql.withTransaction(otherOutbox.send("other"))
      assert.deepStrictEqual(yield* valuesOf(ofOther, 1), ["other"])
      const gauge = (name: string) =>
        Effect.map(
          Metric.snapshot,
          (all) =>
            Number(
              Reflect.get(all.find((it) => it.id === name && it.attributes?.["topic"] === topic.name)!.state, "value")
            )
        )
      yield* until(gauge("pulsar_outbox_waiting_rows"), (rows) => rows === 3)
      assert.closeTo(yield* gauge("pulsar_outbox_oldest_row_age_seconds"), 3600, 120)

      yield* sql`DELETE FROM pulsar_outbox WHERE id = 3`
      yield* logged(log, /held up at row 4, .*format 2/)
      yield* sql`UPDATE pulsar_outbox SET format = 1`
      assert.deepStrictEqual(yield* valuesOf(consumer, 2), ["4", "5"])
      yield* logged(log, /works again/)
      assert.strictEqual(log.lines.findIndex((line) => line.includes("works again")), log.lines.length - 1)
    })

    test("chunks a row above the topic's size limit, if the producer has lower limits", function*(sql) {
      const [topic, large] = [yield* limitedTopic(api, 100_000), "x".repeat(200_000)]
      const [consumer, outbox] = [yield* subscribe(topic), yield* SqlOutbox.make({ topic })]
      yield* sql.withTransaction(outbox.sendAll(["1", large, "3"], () => ({ key: "k" })))
      yield* Effect.forkScoped(outbox.relay({ producer: { maxMessageSize: 50_000, batching: { maxBytes: 50_000 } } }))
      assert.deepStrictEqual(yield* valuesOf(consumer, 3), ["1", large, "3"])
    })

    test("leaves the database's connections to the service while the broker is down", function*(_, url) {
      const { broker, client } = yield* start()
      const oneConnection = yield* Layer.build(Layer.fresh(database(url, { maxConnections: 1 })))
      const sql = Context.get(oneConnection, SqlClient.SqlClient)
      const outbox = yield* Effect.provide(SqlOutbox.make({ topic: textTopic() }), oneConnection)
      yield* Effect.forkScoped(Effect.provideService(outbox.relay(), PulsarClient.PulsarClient, client))
      yield* Effect.andThen(sql.withTransaction(outbox.send("before")), drained())
      yield* broker.stop
      yield* Stream.runHead(Stream.filter(client.connection.changes, ({ _tag }) => _tag === "Reconnecting"))
      // A round would keep the connection for its send timeout of 30 seconds.
      yield* Effect.timeout(Effect.replicateEffect(sql.withTransaction(outbox.send("during")), 5), "10 seconds")
      yield* Effect.andThen(broker.start, drained())
    })

    test("warns while its producer reconnects", function*(sql) {
      const { broker, client } = yield* start()
      const outbox = yield* SqlOutbox.make({ topic: textTopic() })
      const log = logs()
      const relay = outbox.relay({ pollInterval: 10, producer: { sendTimeout: 200 } })
      yield* Effect.forkScoped(log.within(Effect.provideService(relay, PulsarClient.PulsarClient, client)))
      yield* Effect.andThen(sql.withTransaction(outbox.send("before")), drained())
      yield* Effect.andThen(broker.stop, logged(log, /is held up, and will retry: its producer is reconnecting/))
      yield* Effect.andThen(broker.start, logged(log, /works again/))
    })

    test("waits for a broker that is down at the start, and ends with its client", function*(sql) {
      const outbox = yield* SqlOutbox.make({ topic: textTopic() })
      const log = logs()
      const down = pulsar("pulsar://127.0.0.1:1", { operationTimeout: 50 })
      yield* Effect.raceFirst(
        log.within(Effect.provide(outbox.relay(), down)),
        logged(log, /is held up, and will retry/)
      )

      const scope = yield* Scope.make()
      const client = yield* Layer.buildWithScope(pulsar(broker.serviceUrl), scope)
      const relay = yield* Effect.forkScoped(Effect.provide(outbox.relay(), client))
      yield* Effect.andThen(sql.withTransaction(outbox.send("a")), drained())
      yield* Scope.close(scope, Exit.void)
      yield* sql.withTransaction(outbox.send("b"))
      yield* assertRefused(Fiber.join(relay), "AlreadyClosedError", "closed")
      assert.strictEqual(yield* count("pulsar_outbox"), 1)
    })

    for (const isExclusive of [false, true]) {
      test(
        `takes over from a frozen relay, ${isExclusive ? "and fences it" : "whose late copy has no effect"}`,
        function*(sql, url) {
          const topic = ordersTopic(topicName())
          const consumer = yield* subscribe(topic)
          const outbox = yield* SqlOutbox.make({ topic })
          const order = (id: number) => sql.withTransaction(outbox.send({ id, key: "k", place: id }, { key: "k" }))
          yield* order(0)
          const fault = isExclusive ? "freezeExclusive" : "freeze"
          const frozen = yield* startProcess("relay", url, broker.serviceUrl, topic.name, fault, "2")
          // The first send waits for its schema's registration. A relay that wakes up there gives up its round unsent.
          yield* Effect.all([consumer.receive, drained(), order(1), frozen.says(fault)])
          yield* order(2)
          const accessMode = isExclusive ? "exclusiveWithFencing" : "shared"
          // A broker closes the whole connection of a producer that it fences.
          yield* Effect.forkScoped(
            outbox.relay({ pollInterval: 50, producer: { accessMode, dedicatedConnection: true } })
          )
          const messages = yield* receiveN(consumer, 2)
          frozen.child.kill("SIGCONT")
          if (isExclusive) yield* Effect.andThen(frozen.says("ProducerFencedError"), order(3))
          messages.push(yield* consumer.receive)
          assert.deepStrictEqual(messages.map(({ value }) => value.id), [1, 2, isExclusive ? 3 : 1])

          const handled: Array<number> = []
          const inbox = yield* SqlInbox.make({ name: "n" })
          yield* Effect.forEach(messages, inbox.once(({ value }) => Effect.sync(() => handled.push(value.id))))
          assert.deepStrictEqual(handled, isExclusive ? [1, 2, 3] : [1, 2])
        }
      )
    }
  })

  describe("an inbox", () => {
    test(
      "handles a message once, also through a retry topic, in one transaction with the handler's outbox sends",
      function*(sql) {
        const [topic, output] = [textTopic(), textTopic()]
        const results = yield* subscribe(output)
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared",
          deadLetter: { maxRedeliverCount: 3, retryTopic: true }
        })
        const inbox = yield* SqlInbox.make({ name: `it's "--"`, table: "in box" })
        const outbox = yield* SqlOutbox.make({ topic: output })
        yield* (yield* Producer.make({ topic })).sendAll(["a", "a", "b"], (id) => ({ properties: { OUTBOX_ID: id } }))
        const calls: Array<string> = []
        const handler = inbox.once(({ value }: Message.Message<string>) =>
          Effect.andThen(outbox.send(value), () => calls.push(value) === 2 ? Effect.fail("once") : Effect.void)
        )
        yield* Effect.forkScoped(consumer.run(handler, { onFailure: () => ({ reconsumeLater: 1 }) }))
        yield* Effect.forkScoped(outbox.relay())
        assert.deepStrictEqual(yield* valuesOf(results, 2), ["a", "b"])
        assert.deepStrictEqual(calls, ["a", "b", "b"])
        assert.deepStrictEqual(
          yield* sql`SELECT name, id, format FROM "in box" WHERE length(id) = 1 ORDER BY id`.values,
          [
            [`it's \\"--\\"`, "a", 1],
            [`it's \\"--\\"`, "b", 1]
          ]
        )
      }
    )

    test("warns once of an id that is made of the message id", function*() {
      const topic = textTopic()
      const consumer = yield* subscribe(topic)
      yield* (yield* Producer.make({ topic })).sendAll(["a", "b"])
      const inbox = yield* SqlInbox.make<string>({ name: "n", id: ({ messageId }) => `order-${messageId}` })
      const log = logs()
      yield* log.within(Effect.replicateEffect(Effect.flatMap(consumer.receive, inbox.once(() => Effect.void)), 2))
      assert.lengthOf(log.lines, 1)
      assert.include(log.lines[0], "the inbox n goes by the message id")
    })

    test("gives a batch handler the new messages, and one bad message becomes one dead letter", function*(sql) {
      const [topic, dead] = [textTopic(), textTopic()]
      const letters = yield* subscribe(dead)
      const deadLetter = { maxRedeliverCount: 1, topic: dead.name }
      const consumer = yield* Consumer.make({
        topic,
        subscription: "s",
        type: "shared",
        nackDelay: 10,
        deadLetter,
        batchIndexAck: true
      })
      const values = Array.from({ length: 500 }, (_, i) => String(i % 400))
      yield* (yield* Producer.make({ topic })).sendAll(values)
      yield* sql`CREATE TABLE numbers (n int CHECK (n <> 313))`
      const inbox = yield* SqlInbox.make<string>({ name: "n", id: ({ value }) => value })
      yield* Effect.forkScoped(consumer.runBatches(
        inbox.onceAll((messages) =>
          sql`INSERT INTO numbers SELECT unnest(${messages.map(({ value }) => Number(value))}::int[])`
        ),
        { maxMessages: 100 }
      ))
      assert.deepStrictEqual(yield* valuesOf(letters, 1), ["313"])
      yield* until(Effect.promise(() => api.backlog(topic.name, "s")), (entries) => entries === 0)
      assert.strictEqual(yield* count("numbers"), 399)
    })

    test("accepts any text as a message's id, and its error for a message without an id names the option to set", function*() {
      const inbox = yield* SqlInbox.make({ name: "n" })
      const long = randomBytes(5000).toString("hex")
      const ids = ["\0", "\\u0000", "\ud800", "\ud801", `'); --`, `${long}a`, `${long}b`]
      const calls: Array<ReadonlyArray<string>> = []
      const handle = inbox.onceAll((messages: ReadonlyArray<Message.Message<string>>) =>
        Effect.sync(() => calls.push(messages.map(({ value }) => value)))
      )
      yield* Effect.andThen(handle([...ids, ...ids].map(withId)), handle(ids.map(withId)))
      assert.deepStrictEqual(calls, [ids])
      yield* assertRefused(handle([withId(undefined)]), "InvalidConfigError", "the option id")
      yield* assertRefused(handle([withId("")]), "InvalidConfigError", "the option id")
    })

    test("deletes only its own old ids", function*(sql) {
      yield* sql.unsafe(SqlInbox.createTableSql())
      yield* sql`INSERT INTO pulsar_inbox (name, id, handled_at)
        SELECT name, name || n, now() - CASE n WHEN 1 THEN interval '6 days' ELSE interval '8 days' END
        FROM generate_series(1, 2500) AS n, unnest(ARRAY['own', 'other']) AS name`
      const inbox = yield* SqlInbox.make({ name: "own" })
      yield* until(count("pulsar_inbox"), (rows) => rows === 2501)
      const handled: Array<unknown> = []
      yield* Effect.forEach(
        ["own1", "own2", "other1"].map(withId),
        inbox.once(({ value }) => Effect.sync(() => handled.push(value)))
      )
      assert.deepStrictEqual(handled, ["own2", "other1"])
    })
  })

  test(
    "clients that start together create the tables, and batches in opposite order don't deadlock",
    function*(sql, url) {
      const inboxes = yield* Effect.forEach(
        yield* Effect.forEach([1, 2, 3, 4, 5, 6], () => Layer.build(database(url))),
        (client) =>
          Effect.provide(Effect.andThen(SqlOutbox.make({ topic: textTopic() }), SqlInbox.make({ name: "n" })), client),
        { concurrency: "unbounded" }
      )
      // A slow insert makes the two groups overlap.
      yield* sql`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$
      BEGIN IF NEW.id LIKE '%00' THEN PERFORM pg_sleep(0.02); END IF; RETURN NEW; END $$`
      yield* sql`CREATE TRIGGER slow BEFORE INSERT ON pulsar_inbox FOR EACH ROW EXECUTE FUNCTION slow()`
      const messages = Array.from({ length: 1000 }, (_, i) => withId(String(i)))
      let effects = 0
      yield* Effect.forEach(
        [messages, messages.toReversed()],
        (group, i) => inboxes[i].onceAll((fresh) => Effect.sync(() => effects += fresh.length))(group),
        { concurrency: "unbounded" }
      )
      assert.strictEqual(effects, 1000)
    }
  )

  test("tables that a migration created work without the CREATE privilege", function*(sql, url) {
    for (const { createTableSql } of [SqlOutbox, SqlInbox]) yield* sql.unsafe(createTableSql())
    yield* sql`CREATE ROLE service LOGIN`
    yield* sql`REVOKE CREATE ON SCHEMA public FROM PUBLIC`
    yield* sql`GRANT SELECT, INSERT, DELETE ON pulsar_outbox, pulsar_inbox TO service`
    const topic = textTopic()
    class Outbox extends Context.Service<Outbox, SqlOutbox.SqlOutbox<string>>()("test/Outbox") {}
    const log = logs()
    yield* Effect.gen(function*() {
      const consumer = yield* subscribe(topic)
      const [inbox, outbox] = [yield* SqlInbox.make({ name: "n", keep: 1 }), yield* Outbox]
      yield* Effect.forkScoped(outbox.relay())
      yield* inbox.once(() => outbox.send("a"))(withId("1"))
      const message = yield* Effect.tap(consumer.receive, consumer.ack)
      assert.strictEqual(message.value, "a")
      yield* Effect.andThen(drained(), drained("pulsar_inbox"))
    }).pipe(
      Effect.scoped,
      Effect.provide(
        Layer.provideMerge(SqlOutbox.layer(Outbox, { topic }), database(url.replace("postgres@", "service@")))
      ),
      log.within
    )
    assert.deepStrictEqual(log.lines, [])
  })

  test("an outbox tells its codec of a refused insert", function*(sql) {
    const told: Array<boolean> = []
    const codec: Codec.Codec<string> = {
      ...Codec.string,
      onUnsent: (_, { isCertain }) => Effect.sync(() => told.push(isCertain))
    }
    const outbox = yield* SqlOutbox.make({ topic: Topic.make("a", { codec }) })
    const send = sql.withTransaction(Effect.andThen(sql`SET LOCAL search_path = tenant`, outbox.send("a")))
    yield* Effect.andThen(sql`CREATE SCHEMA tenant`, Effect.flip(send))
    yield* sql.unsafe(SqlOutbox.createTableSql({ table: "tenant.pulsar_outbox" }))
    yield* Effect.flip(send)
    assert.deepStrictEqual(told, [true, true])
  })

  test("an outbox tells its codec of a rollback, also after the scope of its making", function*(sql) {
    const told = Promise.withResolvers<unknown>()
    const codec: Codec.Codec<string> = {
      ...Codec.string,
      onUnsent: (bytes, { isCertain }) => Effect.sync(() => told.resolve([Buffer.from(bytes).toString(), isCertain]))
    }
    const outbox = yield* Effect.scoped(SqlOutbox.make({ topic: Topic.make("a", { codec }) }))
    yield* sql.withTransaction(outbox.send("kept"))
    yield* Effect.flip(sql.withTransaction(outbox.send("undone").pipe(Effect.andThen(Effect.fail("no")))))
    assert.deepStrictEqual(yield* Effect.timeout(Effect.promise(() => told.promise), "20 seconds"), ["undone", true])
  })

  test("examples/outbox.ts runs", function*(_, url) {
    const root = join(import.meta.dirname, "../..")
    const env = { ...process.env, DATABASE_URL: url, PULSAR_URL: broker.serviceUrl }
    const args = ["--import", "./scripts/from-sources.ts", "examples/outbox.ts"]
    const { stdout } = yield* Effect.promise(() => run(process.execPath, args, { cwd: root, env, timeoutMs: 100_000 }))
    assert.strictEqual(stdout, "invoices for the paid order: 1\ninvoices for the declined order: 0\n")
  })

  test(
    "each commit takes effect exactly once, while processes are killed and both servers fail",
    function*(_, databaseUrl) {
      const plan = { ...broker, databaseUrl, transactions: 600, processes: 2 }
      const { effects } = yield* storm({ ...plan, crashDatabase: postgres().crash, disturbBroker: api.unload })
      assert.strictEqual(effects, 540)
    }
  )
})
