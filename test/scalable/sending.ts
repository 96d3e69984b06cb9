import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Fiber, Latch, Layer, Random, Scope, Stream } from "effect"
import * as Schema from "effect/Schema"
import { SqlClient } from "effect/sql"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  NodeTransport,
  Producer,
  PulsarClient,
  PulsarError,
  Reader,
  Topic,
  Transaction
} from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { idOf, noise } from "../conformance/support.ts"
import { noPostgres, postgresProgram, startPostgres } from "../servers/postgres.ts"
import { count, database, newDatabase } from "../Sql/support.ts"
import { eventually, until } from "../support/eventually.ts"
import { makePair, sourceOf } from "../support/keys.ts"
import { logs } from "../support/logs.ts"
import { collect } from "../support/memory.ts"
import { ownRegistry, states } from "../support/metrics.ts"
import { isMissing } from "../support/skipping.ts"
import type { ScalableBroker } from "./broker.ts"
import { connectionOf, storedEntries, storedTexts, textsOf } from "./stored.ts"
import { assertWhole, byKey, keyed, scalableName, scalableTopic, type Suite, testsOn } from "./support.ts"

/** Keys with the hashes that Java 5.0.1 gives them. */
const hashes = {
  "": 0,
  "a": 0x3c2569b2,
  "ab": 0x9bbfd75f,
  "abc": 0xb3dd93fa,
  "hello": 0x248bfa47,
  "customer-7": 0x7213d296,
  "order-12345": 0x6a6661c6,
  "größe": 0xe3d3963f,
  "日本語": 0xa5a47297,
  "\u{1f600}": 0xbeb42efa,
  "\ud83d": 0x96615806
}

/** Starts a send for each value, in order. */
const sendEach = (producer: Producer.Producer<string>, values: ReadonlyArray<string>) =>
  Effect.forkChild(
    Effect.forEach(values, (value) => producer.send(value, byKey(value)), { concurrency: "unbounded" }),
    {
      startImmediately: true
    }
  )

const start = <A, E, R>(effect: Effect.Effect<A, E, R>) => Effect.forkChild(effect, { startImmediately: true })

const split = (broker: ScalableBroker, { name }: { readonly name: string }, segment = 0) =>
  Effect.promise(() => broker.split(name, segment))

const some = (what: string, list: ReadonlyArray<unknown>, count = 1) =>
  eventually(what, async () => list.length, (length) => length >= count)

const isLayout = ({ type }: { readonly type: number }) => type === CommandType.SCALABLE_TOPIC_UPDATE

/** Splits and merges in turn, with a send after each. Only the active segment's session may stay in memory. */
const churn = Effect.fnUntraced(function*(broker: ScalableBroker, pairs: number) {
  const { internals } = yield* PulsarClient.PulsarClient
  const topic = yield* scalableTopic(broker)
  const { handlers } = (yield* connectionOf(topic.name)).connection
  const sessions = new Map<number, WeakRef<object>>()
  const addProducer = handlers.addProducer.bind(handlers)
  handlers.addProducer = (id, session) => {
    sessions.set(id, new WeakRef(session))
    addProducer(id, session)
  }
  const producer = yield* Producer.make({ topic })
  for (let i = 0; i < pairs; i++) {
    yield* split(broker, topic, 3 * i)
    yield* producer.sendAll(keyed(4), byKey)
    yield* Effect.promise(() => broker.merge(topic.name, 3 * i + 1, 3 * i + 2))
    yield* producer.sendAll(keyed(4), byKey)
  }
  const alive = async () => (collect(), [...sessions.values()].filter((it) => it.deref() !== undefined).length)
  yield* eventually("freed sessions", alive, (count) => count === 1)
  assert.strictEqual(internals.activity.producers.size, 1)
  assert.deepStrictEqual((yield* states("pulsar_producer_receipts")).map(({ count, topic }) => [topic, count]), [
    [topic.name, 8 * pairs]
  ])
}, ownRegistry)

export const sending: Suite = (title, getBroker) =>
  describe(title, () => {
    const { slow, test } = testsOn(getBroker)

    test("a key goes to the segment of its hash, as text and as bytes", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker, 4)
        const producer = yield* Producer.make({ topic })
        for (const [key, hash] of Object.entries(hashes)) {
          const ids = [yield* producer.send(`${hash}`, { key })]
          if (key.isWellFormed()) ids.push(yield* producer.send(`${hash}`, { key: Buffer.from(key) }))
          for (const id of ids) assert.strictEqual(idOf(id).segment, hash >>> 30, key)
        }
        for (const entry of yield* storedEntries(broker, topic.name)) {
          const { entryHashMax, entryHashMin } = entry.metadata
          const hash = Number(textsOf(entry)[0]) & 0xffff
          assert.isTrue(Object.hasOwn(entry.metadata, "entryHashMin"))
          assert.deepStrictEqual([entryHashMin, entryHashMax], [hash, hash])
        }
      }))

    test("a batch holds one bucket, and names its lowest and highest hash", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(Object.keys(hashes), (key) => ({ key }))
        const entries = (yield* storedEntries(broker, topic.name)).map((
          { metadata: it }
        ) => [it.numMessagesInBatch, it.entryHashMin, it.entryHashMax])
        assert.deepStrictEqual(entries, [[3, 0xd296, 0xfa47], [2, 0x93fa, 0x963f], [2, 0, 0x2efa], [4, 0x5806, 0x7297]])
      }))

    test("concurrent sends stay whole across a split, a merge and a rebucket", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic })
        const sent: Array<string> = []
        const sends: Array<Fiber.Fiber<ReadonlyArray<Producer.SendReceipt>, unknown>> = []
        const traffic = yield* Effect.forkChild(Effect.forever(
          Effect.gen(function*() {
            const [singles, many] = [keyed(10, 20, sent.length), keyed(15, 20, sent.length + 10)]
            sent.push(...singles, ...many)
            sends.push(yield* sendEach(producer, singles))
            sends.push(yield* Effect.forkChild(producer.sendAll(many, byKey), { startImmediately: true }))
            yield* Fiber.join(sends.at(-12) ?? sends[0])
          }).pipe(Effect.uninterruptible)
        ))
        const reaches = (segment: number) =>
          Effect.repeat(producer.send("", { key: "" }), { until: (id) => idOf(id).segment === segment })
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* reaches(1)
        yield* Effect.promise(() => broker.merge(topic.name, 1, 2))
        yield* reaches(3)
        yield* Effect.promise(() => broker.rebucket(topic.name, 3, 8))
        yield* reaches(4)
        const count = sends.length
        const ids = (yield* Fiber.joinAll(sends.slice(0, count - count % 2))).flat().map(idOf)
        yield* Fiber.interrupt(traffic)
        const confirmed = sent.slice(0, ids.length)
        const entries = yield* storedEntries(broker, topic.name)
        const wanted = new Set(confirmed)
        assertWhole(entries.flatMap(textsOf).filter((text) => wanted.has(text)), confirmed)
        const places = new Map(entries.flatMap((entry) => textsOf(entry).map((text) => [text, entry.segment])))
        assert.deepStrictEqual(ids.map(({ segment }) => segment), confirmed.map((text) => places.get(text)))
        assert.strictEqual((yield* producer.connection.state)._tag, "Connected")
      }))

    test("receipts that were lost before a split are found on the parent", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic, batching: { maxMessages: 5 } })
        const values = keyed(70)
        yield* producer.sendAll(values.slice(0, 10), byKey)
        const { cut, swallow } = yield* connectionOf(topic.name)
        const lost = swallow(() => true)
        const stored = yield* sendEach(producer, values.slice(10, 60))
        const isLast = (it: typeof lost[0]) =>
          it.type === CommandType.SEND_RECEIPT && `${it.sendReceipt!.sequenceId}` === "59"
        yield* eventually("the receipts", async () => lost, (it) => it.some(isLast))
        yield* Effect.promise(() => broker.split(topic.name, 0))
        const refused = yield* sendEach(producer, values.slice(60))
        cut()
        for (const id of yield* Fiber.join(stored)) assert.strictEqual(idOf(id).segment, 0)
        for (const id of yield* Fiber.join(refused)) assert.isAbove(idOf(id).segment, 0)
        assertWhole(yield* storedTexts(broker, topic.name), values)
      }))

    test("lost receipts are sent again with a warning, if the parent can't be read", (broker) =>
      Effect.gen(function*() {
        const { lines, within } = logs()
        const topic = yield* scalableTopic(broker)
        const producer = yield* within(Producer.make({ topic }))
        const { internals: { lookup } } = yield* PulsarClient.PulsarClient
        const { cut, swallow } = yield* connectionOf(topic.name)
        const lost = swallow(() => true)
        const sent = yield* start(producer.send("twice"))
        yield* some("the receipt", lost)
        yield* split(broker, topic)
        const locate = lookup.broker
        const refused = Effect.fail(PulsarError.make("lookup", new PulsarError.AuthorizationError({ message: "no" })))
        Object.assign(lookup, { broker: (name: string) => name.endsWith("-0") ? refused : locate(name) })
        cut()
        assert.strictEqual(idOf(yield* Fiber.join(sent)).segment, 1)
        Object.assign(lookup, { broker: locate })
        assert.deepStrictEqual(yield* storedTexts(broker, topic.name), ["twice", "twice"])
        assert.lengthOf(lines.filter((line) => line.includes("up to 1 messages may be stored twice")), 1)
      }))

    for (const form of ["refusals around a close", "only a close", "only a refusal", "silence"]) {
      test(`a seal that shows as ${form} holds back its own range until the layout comes`, (broker) =>
        Effect.gen(function*() {
          const topic = yield* scalableTopic(broker, 2)
          const producer = yield* Producer.make({ topic, batching: { maxMessages: 2 }, onQueueFull: "fail" })
          const seen = yield* start(
            Stream.runCollect(Stream.takeUntil(producer.connection.changes, ({ _tag }) => _tag === "Failed"))
          )
          const { loseEntries, swallow, tell } = yield* connectionOf(topic.name)
          const values = Array.from({ length: 12 }, (_, i) => `${["a", "hello", "customer-7"][i % 3]}:${i}`)
          const lost = loseEntries()
          const early = yield* sendEach(producer, values.slice(0, 6))
          const flushed = yield* start(producer.flush)
          const held = swallow((it) => isLayout(it) || it.type === CommandType.CLOSE_PRODUCER)
          yield* split(broker, topic)
          yield* eventually("the layout", async () => held, (it) => it.some(isLayout))
          const [{ producerId }] = lost
          const refuse = ({ sequenceId }: typeof lost[0], error: number) =>
            tell({ type: CommandType.SEND_ERROR, sendError: { producerId, sequenceId, error, message: "sealed" } })
          if (form === "refusals around a close") refuse(lost.at(-1)!, 2)
          if (form.endsWith("close")) {
            tell({ type: CommandType.CLOSE_PRODUCER, closeProducer: { producerId, requestId: 0 } })
          }
          if (form.includes("refusal")) {
            refuse(lost[0], 15)
          }
          const late = yield* start(producer.sendAll(values.slice(6), byKey))
          assert.strictEqual(idOf(yield* producer.send("ab:0", { key: "ab" })).segment, 1)
          assert.isUndefined(flushed.pollUnsafe())
          assert.strictEqual(yield* producer.pendingMessages, 12)
          swallow(() => false)
          held.filter(isLayout).forEach(tell)
          yield* Fiber.join(flushed)
          const ids = (yield* Fiber.joinAll([early, late])).flat()
          assert.deepStrictEqual(ids.map((id) => idOf(id).segment), values.map((_, i) => i % 3 === 2 ? 3 : 2))
          assertWhole(yield* storedTexts(broker, topic.name), [...values, "ab:0"])
          assert.isUndefined(seen.pollUnsafe())
          assert.strictEqual((yield* PulsarClient.PulsarClient).internals.budget.used, 0)
        }))
    }

    test("without a layout the sends of a sealed segment time out", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic, sendTimeout: "2 seconds" })
        ;(yield* connectionOf(topic.name)).swallow(isLayout)
        yield* split(broker, topic)
        const { reason } = yield* Effect.flip(producer.send("late"))
        assert.strictEqual(reason._tag, "TimeoutError")
      }))

    test("values that are being encoded keep their place across two changes, and a close waits for them", (broker) =>
      Effect.gen(function*() {
        const { name } = yield* scalableTopic(broker)
        const encoded = yield* Latch.make()
        const codec = {
          ...Codec.string,
          encode: (text: string) =>
            Effect.andThen(text.endsWith("0") ? encoded.await : Effect.void, Codec.string.encode(text))
        }
        const scope = yield* Scope.fork(yield* Effect.scope)
        const producer = yield* Scope.provide(Producer.make({ topic: Topic.make(name, { codec }) }), scope)
        const values = keyed(40, 8)
        const first = yield* start(producer.sendAll(values.slice(0, 15), byKey))
        const withdrawn = yield* start(producer.send("withdrawn:0", { key: "withdrawn" }))
        const second = yield* sendEach(producer, values.slice(15))
        const { activity } = (yield* PulsarClient.PulsarClient).internals
        const segments = async () => [...activity.producers].map((view) => view().topic.at(-1)).sort().join()
        yield* split(broker, { name })
        yield* eventually("the split", segments, (it) => it === "1,2")
        yield* Fiber.interrupt(withdrawn)
        const closed = yield* start(Scope.close(scope, Exit.void))
        yield* Effect.promise(() => broker.merge(name, 1, 2))
        yield* eventually("the merge", segments, (it) => it === "3")
        yield* encoded.open
        yield* Fiber.joinAll([first, second])
        yield* Fiber.join(closed)
        assertWhole(yield* storedTexts(broker, name), values)
      }))

    test("a chunked message that a seal cuts goes whole to the child, and a stream only if none of it is stored", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic, name: "same", sending: "auto", maxMessageSize: 2 })
        const { loseEntries, swallow } = yield* connectionOf(topic.name)
        const stream = producer.sendStream(Stream.make(Buffer.from("0123456789")), { length: 10, key: "" })
        /** Seals the first key's segment after some of five chunks. */
        const cutAfter = Effect.fnUntraced(function*(chunks: number, segment: number, send: typeof stream) {
          let receipts = 0
          swallow(({ type }) => (receipts += Number(type === CommandType.SEND_RECEIPT), false))
          const lost = loseEntries(chunks)
          const sent = yield* start(send)
          yield* eventually(
            "the chunks",
            async () => [receipts, lost.length],
            (it) => `${it}` === `${chunks},${5 - chunks}`
          )
          yield* split(broker, topic, segment)
          return yield* Fiber.join(sent)
        })
        const id = idOf(yield* cutAfter(2, 0, producer.send("abcdefghij", { key: "" })))
        assert.deepStrictEqual([id.segment, id.chunks?.length], [1, 5])
        assert.strictEqual(idOf(yield* cutAfter(0, 1, stream)).segment, 3)
        const error = yield* Effect.flip(cutAfter(2, 3, stream))
        assert.isTrue(error.isRetryable && error.message.includes("send it again"), error.message)
        const messages = Map.groupBy(yield* storedEntries(broker, topic.name), ({ metadata }) => metadata.uuid)
        assert.deepStrictEqual(
          [...messages.values()].map((chunks) => `${chunks[0].segment} ${chunks.flatMap(textsOf).join("")}`),
          [
            "0 abcd",
            "1 abcdefghij",
            "3 0123456789",
            "3 0123"
          ]
        )
      }))

    test("a transaction's sends move with their segment, also during its commit", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic })
        const { loseEntries } = yield* connectionOf(topic.name)
        const values = keyed(40)
        const scope = yield* Effect.scope
        const rest = yield* Transaction.withTransaction({ scalable: true })(Effect.gen(function*() {
          yield* producer.sendAll(values.slice(0, 20), byKey)
          const lost = loseEntries()
          const rest = yield* Effect.forkIn(producer.sendAll(values.slice(20), byKey), scope)
          yield* some("the sends", lost)
          yield* Effect.forkIn(split(broker, topic), scope)
          return rest
        }))
        for (const id of yield* Fiber.join(rest)) assert.isAbove(idOf(id).segment, 0)
        const onChildren = Effect.map(
          storedEntries(broker, topic.name),
          (all) => all.filter(({ segment }) => segment > 0)
        )
        const committed = yield* Effect.repeat(onChildren, { until: (all) => all.flatMap(textsOf).length >= 20 })
        assertWhole(committed.flatMap(textsOf), values.slice(20))
      }))

    test("a transaction aborts if a receipt was lost before the seal", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic })
        const { cut, swallow } = yield* connectionOf(topic.name)
        const error = yield* Effect.flip(
          Transaction.withTransaction({ scalable: true })(Effect.gen(function*() {
            const lost = swallow(({ type }) =>
              type === CommandType.SEND_RECEIPT || type === CommandType.CLOSE_PRODUCER || isLayout({ type })
            )
            const sent = yield* start(producer.send("in doubt"))
            yield* some("the receipt", lost)
            yield* split(broker, topic)
            cut()
            yield* Fiber.join(sent)
          }))
        )
        assert.include(error.message, "was lost before its seal")
      }))

    test("an exclusive producer takes the children at once, and ends if one is taken", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic, accessMode: "exclusiveWithFencing" })
        const rival = Producer.make({ topic, accessMode: "exclusive" })
        yield* split(broker, topic)
        yield* producer.sendAll(["a", "ab"], byKey)
        assert.strictEqual((yield* Effect.flip(rival)).reason._tag, "ProducerFencedError")
        const { swallow, tell } = yield* connectionOf(topic.name)
        const held = swallow(isLayout)
        yield* Effect.promise(() => broker.merge(topic.name, 1, 2))
        yield* Effect.provide(
          rival,
          yield* Layer.build(Layer.provide(PulsarClient.layer({ serviceUrl: broker.clientUrl }), NodeTransport.layer))
        )
        swallow(() => false)
        held.forEach(tell)
        assert.strictEqual((yield* Effect.flip(producer.send("late"))).reason._tag, "ProducerFencedError")
      }))

    test("a schema belongs to the whole topic", (broker) =>
      Effect.gen(function*() {
        const { name } = yield* scalableTopic(broker)
        const of = <S extends Schema.Codec<any, any>>(schema: S) =>
          Topic.make(name, { codec: Codec.avro(schema, { name: "Order" }) })
        const first = of(Schema.Struct({ id: Schema.String }))
        const encoder = yield* Producer.makeEncoder({ topic: first })
        yield* Effect.flatMap(Producer.make({ topic: first }), ({ send }) => send({ id: "a" }))
        const relay = yield* Producer.make({ topic: Topic.make(name, { codec: Codec.encodedAs("message") }) })
        const lost = (yield* connectionOf(name)).loseEntries()
        const moved = yield* start(relay.sendAll(yield* encoder.encodeAll([{ id: "b" }])))
        yield* some("the send", lost)
        yield* split(broker, { name })
        yield* Fiber.join(moved)
        const second = of(Schema.Struct({ id: Schema.String, note: Schema.NullOr(Schema.String) }))
        yield* Effect.flatMap(
          Producer.make({ topic: second }),
          ({ send }) => send({ id: "c", note: null }, { key: "ab" })
        )
        assert.deepStrictEqual(
          (yield* storedEntries(broker, name)).map(({ metadata }) => metadata.schemaVersion.at(-1)),
          [0, 0, 1]
        )
        const wrong = yield* Effect.flip(Producer.make({ topic: of(Schema.Struct({ id: Schema.Boolean })) }))
        assert.strictEqual(wrong.reason._tag, "IncompatibleSchemaError")
      }))

    test("lazy segments open at their first send, also behind a producer for many topics", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker, 4)
        const { producers } = (yield* PulsarClient.PulsarClient).internals.activity
        const multi = yield* Producer.makeMulti({ codec: Codec.string, lazyPartitions: true })
        const segmentOf = (key: string) => Effect.map(multi.send(topic.name, key, { key }), (id) => idOf(id).segment)
        assert.deepStrictEqual([yield* segmentOf("ab"), producers.size], [2, 2])
        yield* split(broker, topic, 3)
        assert.strictEqual(yield* segmentOf("größe"), 5)
        yield* split(broker, topic, 2)
        assert.strictEqual(yield* segmentOf("abc"), 7)
      }))

    test("a missing topic is created, and a deleted one ends its producer", (broker) =>
      Effect.gen(function*() {
        const topic = Topic.make(scalableName(), { codec: Codec.string })
        const producer = yield* Producer.make({ topic })
        assert.isAtLeast(idOf(yield* producer.send("first")).segment, 0)
        yield* Effect.promise(() => broker.deleteScalable(topic.name, true))
        const { reason } = yield* Effect.flip(Effect.forever(producer.send("later")))
        assert.deepStrictEqual([reason._tag, (yield* producer.connection.state)._tag], ["TopicNotFoundError", "Failed"])
      }))

    test("options that need partitions or one line of sequence ids are refused", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const refused = [
          { routing: "roundRobin" },
          { hashingScheme: "murmur3" },
          { initialSubscription: "s" },
          { initialSequenceId: 0 }
        ] as const
        const producer = yield* Producer.make({ topic, routing: undefined })
        const errors = yield* Effect.forEach([
          ...refused.map((options) => Effect.asVoid(Producer.make({ topic, ...options }))),
          Effect.asVoid(producer.send("", { sequenceId: 1 }))
        ], Effect.flip)
        assert.deepStrictEqual(
          errors.map(({ reason }) => `${reason._tag} ${reason.message.split(" ")[0]}`),
          [...refused.flatMap(Object.keys), "sequenceId"].map((option) => `InvalidConfigError ${option}`)
        )
      }))

    test("a sealed segment's session is freed, and its counts stay in the topic's series", (broker) => churn(broker, 2))

    // Other tests run beside this one, so `soak.ts` measures the heap.
    slow("after 500 splits and merges only one session is left", (broker) => churn(broker, 250))

    test("compressed, encrypted and claim-checked messages can be read after they have moved", (broker) =>
      Effect.gen(function*() {
        const { name } = yield* scalableTopic(broker)
        const topic = Topic.make(name, { codec: ClaimCheck.wrap(Codec.string, { threshold: 500, encrypted: true }) })
        const keys = sourceOf({ k: makePair("P-256") })
        const producer = yield* Producer.make({
          topic,
          compression: "zstd",
          sending: "auto",
          maxMessageSize: 200,
          batching: { byKey: true },
          encryption: { keyNames: ["k"], keys }
        })
        const values = keyed(30, 4).map((value, i) => `${value}:${noise([0, 0, 0, 200, 400][i % 5]).toString("hex")}`)
        const lost = (yield* connectionOf(name)).loseEntries()
        const sent = yield* sendEach(producer, values)
        yield* some("the entries", lost, 15)
        yield* split(broker, topic)
        yield* Fiber.join(sent)
        const reader = yield* Reader.make({ topic, start: "earliest", encryption: { keys } })
        assertWhole((yield* Stream.runCollect(Stream.take(reader.messages, 30))).map(({ value }) => value), values)
      }).pipe(Effect.provide(ClaimCheckStore.layerMemory)))

    slow("sends stay whole through sixty splits and merges under full load", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker, 2)
        const producer = yield* Producer.make({ topic, sendTimeout: "2 minutes" })
        const sent: Array<string> = []
        let isOver = false
        const round = Effect.suspend(() => {
          const values = keyed(25, 20, sent.length)
          sent.push(...values)
          return sent.length % 2 === 0
            ? producer.sendAll(values, byKey)
            : Effect.flatMap(sendEach(producer, values), Fiber.join)
        })
        const traffic = yield* start(
          Effect.replicateEffect(Effect.repeat(round, { until: () => isOver }), 8, { concurrency: 8 })
        )
        const change = Effect.gen(function*() {
          const active = (yield* Effect.promise(() => broker.segments(topic.name))).filter(({ isSealed }) => !isSealed)
            .sort((a, b) => a.start - b.start)
          const at = yield* Random.nextIntBetween(0, active.length - 1)
          if (at > 0 && active.length > 2) {
            yield* Effect.promise(() => broker.merge(topic.name, active[at - 1].id, active[at].id))
          } else yield* split(broker, topic, active[at].id)
        })
        for (let i = 0; i < 60; i++) yield* Effect.delay(change, 200)
        isOver = true
        yield* Fiber.join(traffic)
        assertWhole(yield* storedTexts(broker, topic.name), sent)
      }).pipe(Random.withSeed(1)))

    if (!isMissing(postgresProgram, noPostgres)) {
      slow("an outbox publishes its rows in order across a split", (broker) =>
        Effect.gen(function*() {
          const postgres = yield* Effect.acquireRelease(
            Effect.promise(() => startPostgres()),
            (it) => Effect.promise(() => it.stop())
          )
          const topic = yield* scalableTopic(broker)
          const values = keyed(200)
          yield* Effect.gen(function*() {
            const outbox = yield* SqlOutbox.make({ topic })
            const lost = (yield* connectionOf(topic.name)).loseEntries(5)
            yield* (yield* SqlClient.SqlClient).withTransaction(outbox.sendAll(values, byKey))
            yield* Effect.forkScoped(outbox.relay())
            yield* some("the rows", lost)
            yield* split(broker, topic)
            yield* until(count("pulsar_outbox"), (rows) => rows === 0)
          }).pipe(Effect.scoped, Effect.provide(database(yield* newDatabase(postgres.url))))
          assertWhole(yield* storedTexts(broker, topic.name), values)
        }))
    }
  })
