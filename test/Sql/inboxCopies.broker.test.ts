/** A payment goes to two subscriptions with an inbox each, and one of them sends a copy to the payment's own topic. */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { SqlClient } from "effect/sql"
import { join } from "node:path"
import { z } from "zod"
import { Codec, Consumer, type Message, Producer, Reader } from "../../src/index.ts"
import * as SqlInbox from "../../src/SqlInbox.ts"
import * as SqlOutbox from "../../src/SqlOutbox.ts"
import { textTopic } from "../conformance/support.ts"
import { lastRelease, whyUnavailable } from "../released/history.ts"
import { logs } from "../support/logs.ts"
import { isMissing } from "../support/skipping.ts"
import { loadReleased } from "./released.ts"
import { besidePostgres } from "./suite.ts"

type Text = Message.Message<string>
type Id = SqlInbox.Options<string>["id"]

const ids: Record<string, Id> = {
  "the outbox's id": undefined,
  "an id from the message": ({ key }) => key,
  "an id that contains the outbox's": ({ properties }) => `tenant:${properties["OUTBOX_ID"]}`
}

const stage = Effect.fnUntraced(function*(id?: Id, payment = "payment") {
  const [first, sql] = [textTopic(), yield* SqlClient.SqlClient]
  const worker = Effect.fnUntraced(function*(name: string, topic: typeof first = first) {
    const deadLetter = { retryTopic: `${topic.name}-${name}-later`, initialSubscription: false } as const
    const consumer = yield* Consumer.make({ topic, subscription: name, type: "shared", deadLetter })
    const inbox = yield* SqlInbox.make<string>({ name: topic === first ? name : topic.name, id })
    /** Whether the inbox calls the handler. */
    const handles = <E>(message: Text, handler: Effect.Effect<unknown, E> = Effect.void, by = inbox) => {
      let isCalled = false
      return Effect.map(by.once(() => (isCalled = true, handler))(message), () => isCalled)
    }
    const handlesNext = Effect.flatMap(consumer.receive, handles)
    return { consumer, handles, handlesNext, next: consumer.receive }
  })
  const [topic, billing, ledger] = [first, yield* worker("billing"), yield* worker("ledger")]
  const [outbox, producer] = [yield* SqlOutbox.make({ topic }), yield* Producer.make({ topic })]
  yield* Effect.forkScoped(outbox.relay())
  yield* sql.withTransaction(outbox.send(payment, { key: "17" }))
  /** Lets a worker's handler send a copy of its next message. */
  const postpone = (by = billing, through: "producer" | "outbox" = "producer", value?: string) =>
    Effect.flatMap(by.next, (message) => {
      const copy = [value ?? message.value, { ...Consumer.sentWith(message), deliverAfter: 1 }] as const
      const send = Effect.suspend((): Effect.Effect<unknown, unknown> =>
        through === "outbox" ? outbox.send(...copy) : producer.send(...copy)
      )
      return Effect.map(by.handles(message, send), (isCalled) => assert.isTrue(isCalled))
    })
  return { billing, ledger, outbox, postpone, producer, sql, topic, worker }
})

const times = <E>(count: number, handles: Effect.Effect<boolean, E>) => Effect.replicateEffect(handles, count)

besidePostgres("a copy for a message's own topic", ({ broker, test }) => {
  for (const [what, id] of Object.entries(ids)) {
    for (const through of ["producer", "outbox"] as const) {
      test(`is new only for its own subscription, also the second time: by the ${through}, with ${what}`, function*() {
        const { billing, ledger, postpone } = yield* stage(id)
        yield* Effect.replicateEffect(postpone(billing, through), 2)
        assert.isTrue(yield* billing.handlesNext)
        assert.deepStrictEqual(yield* times(3, ledger.handlesNext), [true, false, false])
      })
    }

    test(`is new for all if its payload has changed, but its own copy is not: with ${what}`, function*() {
      const { billing, ledger, postpone } = yield* stage(id)
      yield* postpone(billing, "producer", "refund")
      yield* postpone(billing)
      assert.deepStrictEqual(yield* times(3, ledger.handlesNext), [true, true, false])
    })

    test(`is passed on as its original by another subscription, and as new by its own: with ${what}`, function*() {
      const { billing, ledger, postpone, worker } = yield* stage(id)
      const next = textTopic()
      const [downstream, producer] = [yield* worker("billing", next), yield* Producer.make({ topic: next })]
      const forward = (message: Text) => producer.send(message.value.toUpperCase(), Consumer.sentWith(message))
      yield* postpone(billing)
      for (const by of [ledger, ledger, billing]) yield* Effect.flatMap(by.next, forward)
      assert.deepStrictEqual(yield* times(3, downstream.handlesNext), [true, false, true])
    })

    test(`stands for an original that is late, and can be postponed again: with ${what}`, function*() {
      const { billing, ledger, postpone } = yield* stage(id)
      yield* postpone(billing)
      assert.isTrue(yield* billing.handlesNext)
      const original = yield* ledger.next
      yield* postpone(ledger)
      assert.deepStrictEqual([yield* ledger.handles(original), yield* ledger.handlesNext], [false, true])
      assert.isFalse(yield* billing.handlesNext)
    })
  }

  for (const through of ["producer", "outbox"] as const) {
    test(`is unchanged although its schema has put the keys in another order: by the ${through}`, function*() {
      const original = `{ "total": 5.0, "lines": [{ "n": 1, "id": "a" }], "id": "1" }`
      const { billing, ledger, postpone } = yield* stage(undefined, original)
      const line = z.object({ id: z.string(), n: z.number() })
      const codec = Codec.standard(z.object({ id: z.string(), lines: z.array(line), total: z.number() }))
      const copy = yield* Effect.flatMap(codec.decode(Buffer.from(original)), (it) => codec.encode(it))
      yield* Effect.replicateEffect(postpone(billing, through, Buffer.from(copy!).toString()), 2)
      assert.isTrue(yield* billing.handlesNext)
      const log = logs()
      assert.deepStrictEqual(yield* log.within(times(3, ledger.handlesNext)), [true, false, false])
      assert.deepStrictEqual(log.lines, [])
    })
  }

  for (
    const [original, copy] of [
      ["[1,2]", "[2,1]"],
      [`{"a":9007199254740993}`, `{"a":9007199254740992}`],
      [`{"a":0.10000000000000000001}`, `{"a":0.1}`],
      [`{"a":null}`, "{}"]
    ]
  ) {
    test(`is new for all if it has ${copy} for ${original}`, function*() {
      const { billing, ledger, postpone } = yield* stage(undefined, original)
      yield* postpone(billing, "producer", copy)
      assert.deepStrictEqual(yield* times(2, ledger.handlesNext), [true, true])
    })
  }

  test("keeps its meaning on a retry topic", function*() {
    const { billing, ledger, postpone } = yield* stage()
    yield* postpone(billing)
    assert.isTrue(yield* ledger.handlesNext)
    for (const { consumer, next } of [billing, ledger]) yield* consumer.reconsumeLater(yield* next, 1)
    assert.deepStrictEqual([yield* billing.handlesNext, yield* ledger.handlesNext], [true, false])
  })

  test("is new for all if a reader sends it, or if it gets an id of its own", function*() {
    const { billing, ledger, outbox, postpone, producer, sql, topic } = yield* stage()
    yield* postpone(billing)
    const reader = yield* Reader.make({ topic, start: "earliest" })
    const [, copy] = [yield* reader.readNext, yield* reader.readNext]
    yield* producer.send(copy.value, Consumer.sentWith(copy))
    const { properties } = Consumer.sentWith(yield* billing.next)
    yield* producer.send(copy.value, { properties: { ...properties, OUTBOX_ID: "mine" } })
    yield* sql.withTransaction(outbox.send(copy.value, { properties: copy.properties }))
    const messages = yield* Effect.replicateEffect(ledger.next, 5)
    assert.lengthOf((yield* Effect.forEach(messages, (it) => ledger.handles(it))).filter(Boolean), 4)
  })

  const unavailable = whyUnavailable(join(import.meta.dirname, "../.."), lastRelease)
  describe.skipIf(isMissing(unavailable === undefined, `the last release's inbox needs git's history: ${unavailable}`))(
    "beside the last release",
    () => {
      for (const [what, id] of Object.entries(ids)) {
        test(`is handled by a peer of its subscription, with ${what}`, function*() {
          const { billing, postpone } = yield* stage(id)
          const peer = yield* (yield* loadReleased(broker.serviceUrl)).SqlInbox.make<string>({ name: "billing", id })
          yield* postpone(billing)
          const copy = yield* billing.next
          assert.deepStrictEqual(
            [yield* billing.handles(copy, Effect.void, peer), yield* billing.handles(copy)],
            [true, false]
          )
        })
      }
    }
  )
})
