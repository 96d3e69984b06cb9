/** One id on several topics of an inbox, as `sentWith` causes. */
import { assert } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Codec, Consumer, type Message, Producer, Topic } from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import { receiveN, textTopic, topicName } from "../conformance/support.ts"
import { logs } from "../support/logs.ts"
import { besidePostgres, subscribe } from "./suite.ts"
import { count } from "./support.ts"

type Text = Message.Message<string>
const withId = { properties: { OUTBOX_ID: "17" } }

/** Receives these values from a new topic, all with the same id. */
const onNewTopic = Effect.fnUntraced(function*(values: ReadonlyArray<string>, options: Producer.SendOptions = withId) {
  const topic = textTopic()
  const consumer = yield* subscribe(topic)
  yield* (yield* Producer.make({ topic })).sendAll(values, options)
  return yield* receiveN(consumer, values.length)
})

/** The values that a new inbox handles of one group. Like another process, it knows only the table. */
const handledOf = <A>(...messages: ReadonlyArray<Message.Message<A>>) =>
  Effect.scoped(Effect.gen(function*() {
    const handled: Array<A> = []
    const inbox = yield* SqlInbox.make<A>({ name: "n" })
    yield* inbox.onceAll((fresh) => Effect.sync(() => handled.push(...fresh.map(({ value }) => value))))(messages)
    return handled
  }))

besidePostgres("an inbox that gets one id on several topics", ({ test }) => {
  test("handles another payload of another topic once, without a warning", function*() {
    const [order] = yield* onNewTopic(["order"])
    const [payment, copy] = yield* onNewTopic(["payment", "payment"], Consumer.sentWith(order))
    const log = logs()
    const handled = yield* log.within(Effect.forEach([order, payment, copy, order], (it) => handledOf(it)))
    assert.deepStrictEqual([handled, log.lines], [[["order"], ["payment"], [], []], []])
  })

  test("does the same within one group, and for workers at the same time", function*() {
    const [[order], [payment], [parcel]] = yield* Effect.forEach(
      ["order", "payment", "parcel"],
      (it) => onNewTopic([it])
    )
    assert.deepStrictEqual(yield* handledOf(order, payment, order, payment), ["order", "payment"])
    const groups = [[parcel, order], [payment, parcel], [parcel], [parcel]]
    const handled = yield* Effect.forEach(groups, (group) => handledOf(...group), { concurrency: "unbounded" })
    assert.deepStrictEqual(handled.flat(), ["parcel"])
  })

  test("skips the same topic and the same payload, and records nothing of a skipped message", function*() {
    const [order, changed] = yield* onNewTopic(["order", "payment"])
    const [moved, payment] = yield* onNewTopic(["order", "payment"])
    yield* handledOf(order)
    const rows = yield* count("pulsar_inbox")
    assert.deepStrictEqual([yield* handledOf(changed, moved), yield* count("pulsar_inbox")], [[], rows])
    assert.deepStrictEqual(yield* handledOf(payment), ["payment"])
  })

  test("skips every message of an id that has only its bare row", function*(sql) {
    yield* sql.unsafe(SqlInbox.createTableSql())
    yield* sql`INSERT INTO pulsar_inbox (name, id) VALUES ('n', '17')`
    for (const value of ["order", "payment"]) assert.isEmpty(yield* handledOf(...yield* onNewTopic([value])))
    assert.strictEqual(yield* count("pulsar_inbox"), 1)
  })

  test("remembers the later message when the rows of the first have expired", function*(sql) {
    const [[order], [payment]] = [yield* onNewTopic(["order"]), yield* onNewTopic(["payment"])]
    yield* handledOf(order)
    const first = (yield* sql`SELECT id FROM pulsar_inbox`.values).flat()
    assert.include(first, "17")
    assert.deepStrictEqual(yield* handledOf(payment), ["payment"])
    yield* sql`DELETE FROM pulsar_inbox WHERE id IN ${sql.in(first)}`
    assert.deepStrictEqual(yield* handledOf(payment, order), ["order"])
  })

  test("handles a message again whose bare row an operator has deleted", function*(sql) {
    const [order] = yield* onNewTopic(["order"])
    yield* handledOf(order)
    yield* sql`DELETE FROM pulsar_inbox WHERE id = '17'`
    assert.deepStrictEqual([yield* handledOf(order), yield* handledOf(order)], [["order"], []])
  })

  test("takes a retry message for one of its first topic, but not a message that has only copied its properties", function*() {
    const topic = textTopic()
    const consumer = yield* Consumer.make({
      topic,
      subscription: "s",
      type: "shared",
      deadLetter: { retryTopic: `${topic.name}-later` }
    })
    yield* (yield* Producer.make({ topic })).sendAll(["order", "order, encoded anew"], withId)
    const [order, again]: ReadonlyArray<Text> = yield* receiveN(consumer, 2)
    yield* consumer.reconsumeLater(again, 1)
    const retried = yield* consumer.receive
    const [payment] = yield* onNewTopic(["payment"], { properties: retried.properties })
    assert.deepStrictEqual(yield* handledOf(order, retried, payment), ["order", "payment"])
  })

  test("doesn't take two streamed messages for equal", function*() {
    const streamed = Effect.gen(function*() {
      const topic = Topic.make(topicName(), { codec: Codec.bytes })
      const consumer = yield* Consumer.make({ topic, subscription: "s", assembly: "stream" })
      const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
      yield* producer.sendStream(Stream.make(Buffer.from(topic.name.repeat(50))), { ...withId, spool: true })
      return yield* consumer.receive
    })
    const [first, second] = [yield* streamed, yield* streamed]
    assert.lengthOf(yield* handledOf(first, second, first), 2)
  })
})
