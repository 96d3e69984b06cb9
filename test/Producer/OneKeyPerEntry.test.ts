/**
 * Which messages share an entry by default and with `mixKeys`, and where a message with only an ordering key goes.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Result } from "effect"
import * as Schema from "effect/Schema"
import { TestClock } from "effect/testing"
import type { MessageId } from "../../src/MessageId.ts"
import type * as Producer from "../../src/Producer.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { start, textTopic } from "../support/producing.ts"

/** The values of each stored entry. */
const entriesOf = (broker: TestBroker.TestBroker) =>
  broker.entries(textTopic.name).map(({ messages, payload }) =>
    (messages > 1 ? Result.getOrThrow(readBatch(payload, messages)) : [{ payload }])
      .map(({ payload }) => Buffer.from(payload).toString())
  )

/** Each with the key by which a broker chooses its consumer. */
const kinds = {
  bare: ["none", undefined],
  properties: ["none", { properties: { a: "b" } }],
  nullKey: ["none", { nullKey: true }],
  empty: ["empty", { key: "" }],
  a: ["a", { key: "a" }],
  // The bytes of `binary` are sent as this text.
  text: ["text", { key: "/w==" }],
  binary: ["binary", { key: Uint8Array.of(255) }],
  ordered: ["x", { orderingKey: Buffer.from("x") }],
  orderedA: ["x", { key: "a", orderingKey: Buffer.from("x") }],
  otherOrderA: ["y", { key: "a", orderingKey: Buffer.from("y") }]
} as const satisfies Record<string, readonly [string, Producer.SendOptions | undefined]>

const Kind = Schema.Literals(Object.keys(kinds) as Array<keyof typeof kinds>)

const sendInOneGo = Effect.fnUntraced(function*(
  producer: Producer.Producer<string>,
  options: ReadonlyArray<Producer.SendOptions | undefined>,
  isSingly: boolean
) {
  const values = options.map((_, i) => `${i}`)
  const calls: ReadonlyArray<Effect.Effect<unknown, unknown>> = isSingly
    ? values.map((value, i) => producer.send(value, options[i]))
    : [producer.sendAll(values, (_, i) => options[i]!)]
  const fibers = yield* Effect.forEach(calls, (call) => Effect.forkChild(call, { startImmediately: true }))
  yield* producer.flush
  yield* Fiber.joinAll(fibers)
  return values
})

describe("Producer: one key in an entry", () => {
  it.effect.prop(
    "a batch ends where the key changes, and nowhere else, so that the topic has the order of the sends",
    { sent: Schema.Array(Kind).check(Schema.isMinLength(8)), isSingly: Schema.Boolean },
    ({ isSingly, sent }) =>
      Effect.scoped(Effect.gen(function*() {
        const { broker, producer } = yield* start()
        const it = yield* producer({ topic: textTopic, batching: { maxDelay: "5 seconds" } })
        yield* sendInOneGo(it, sent.map((kind) => kinds[kind][1]), isSingly)
        const runs: Array<Array<string>> = []
        sent.forEach((kind, i) => {
          if (i === 0 || kinds[kind][0] !== kinds[sent[i - 1]][0]) runs.push([])
          runs.at(-1)!.push(`${i}`)
        })
        assert.deepStrictEqual(entriesOf(broker), runs)
      })),
    { arbitrary: { runs: 100 } }
  )

  it.effect.each([false, true])(
    "with mixKeys all keys share a batch (single sends: %s)",
    (isSingly) =>
      Effect.gen(function*() {
        const { broker, producer } = yield* start()
        const it = yield* producer({ topic: textTopic, batching: { mixKeys: true, maxDelay: "5 seconds" } })
        const values = yield* sendInOneGo(it, Object.values(kinds).map(([, options]) => options), isSingly)
        assert.deepStrictEqual(entriesOf(broker), [values])
      })
  )

  it.effect("with zstd, mixKeys stores small values of many keys in a tenth of the bytes", () =>
    Effect.gen(function*() {
      const values = Array.from(
        { length: 500 },
        (_, id) =>
          JSON.stringify({
            id,
            note: "please leave it at the door",
            state: "paid",
            currency: "EUR",
            country: "Netherlands",
            carrier: "parcel service"
          })
      )
      const storedBytes = Effect.fnUntraced(function*(batching: Producer.Options<string>["batching"]) {
        const { broker, producer } = yield* start()
        const it = yield* producer({ topic: textTopic, compression: "zstd", batching })
        const sending = it.sendAll(values, (_, i) => ({ key: `customer-${i}` }))
        yield* Effect.all([sending, it.flush], { concurrency: 2 })
        assert.deepStrictEqual((yield* broker.messages(textTopic)).map(({ value }) => value), values)
        return broker.entries(textTopic.name).reduce((sum, { payload }) => sum + payload.length, 0)
      })
      const apart = yield* storedBytes(undefined)
      assert.isAbove(apart, values.join("").length / 2)
      assert.isBelow(yield* storedBytes({ mixKeys: true }), apart / 10)
    }))

  it.effect("sends within one batch delay get their own answers, also around a refusal", () =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      const it = yield* producer({ topic: textTopic, batching: { maxDelay: "5 seconds" } })
      broker.on("SEND", 2, TestBroker.replyError("NotAllowedError"))
      const send = (key: string) => Effect.forkChild(Effect.result(it.send(key, { key })), { startImmediately: true })
      const sends = [yield* send("a"), yield* send("b"), yield* send("c")]
      yield* Fiber.joinAll(sends.slice(0, 2))
      sends.push(yield* send("d"))
      yield* TestClock.adjust("5 seconds")
      assert.deepStrictEqual(
        (yield* Fiber.joinAll(sends)).map(Result.match({
          onSuccess: (id) => `${(id as MessageId).entryId}`,
          onFailure: ({ reason }) => reason._tag
        })),
        ["0", "NotAllowedError", "1", "2"]
      )
      assert.deepStrictEqual(entriesOf(broker), [["a"], ["c"], ["d"]])
    }))

  it.effect("byKey with mixKeys is refused", () =>
    Effect.gen(function*() {
      const { producer } = yield* start()
      const error = yield* Effect.flip(producer({ topic: textTopic, batching: { byKey: true, mixKeys: true } }))
      assert.strictEqual(error.reason._tag, "InvalidConfigError")
      assert.match(error.message, /byKey.*mixKeys.*leave out one/)
    }))
})

describe("Producer: routing by an ordering key", () => {
  const keys = Array.from({ length: 20 }, (_, i) => `customer-${i}`)
  const partitionsOf = (
    options: Pick<Producer.Options<string>, "routing" | "hashingScheme">,
    optionsOf: (key: string) => Producer.SendOptions
  ) =>
    Effect.gen(function*() {
      const { broker, producer } = yield* start()
      broker.createPartitionedTopic(textTopic.name, 4)
      const it = yield* producer({ topic: textTopic, batching: false, ...options })
      return (yield* it.sendAll(keys, optionsOf)).map((id) => (id as MessageId).partition)
    })

  it.effect.each([{}, { routing: "single" }, { hashingScheme: "murmur3" }] as const)(
    "it chooses the partition as a key of its text would, but never in place of a key: %o",
    (options) =>
      Effect.gen(function*() {
        const byKey = yield* partitionsOf(options, (key) => ({ key }))
        assert.strictEqual(new Set(byKey).size, 4)
        assert.deepStrictEqual(yield* partitionsOf(options, (key) => ({ orderingKey: Buffer.from(key) })), byKey)
        assert.deepStrictEqual(yield* partitionsOf(options, (key) => ({ key, orderingKey: Buffer.from("x") })), byKey)
      })
  )

  it.effect("a routing function keeps deciding, and sees no key", () =>
    Effect.gen(function*() {
      const routing = ({ key }: { readonly key: string | undefined }) => key === undefined ? 3 : 0
      const partitions = yield* partitionsOf({ routing }, (key) => ({ orderingKey: Buffer.from(key) }))
      assert.deepStrictEqual(partitions, keys.map(() => 3))
    }))
})
