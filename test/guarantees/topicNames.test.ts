/** Topics as people give them. */
import { assert, describe } from "@effect/vitest"
import { Effect, Schema, type Scope } from "effect"
import {
  Codec,
  Consumer,
  Producer,
  type PulsarClient,
  type PulsarError,
  Reader,
  TableView,
  Topic
} from "../../src/index.ts"
import { settle } from "../support/consuming.ts"
import { logs } from "../support/logs.ts"
import { texts } from "./receivingWays.ts"
import { pass, test } from "./support.ts"

const common = { topic: texts("t"), subscription: "s", type: "shared", initialPosition: "earliest" } as const
const codec = Codec.string

const users: Record<
  string,
  (name: string) => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>
> = {
  "a producer": (name) => Producer.make({ topic: texts(name) }),
  "a consumer": (name) => Consumer.make({ ...common, topic: texts(name) }),
  "a list": (name) => Consumer.make({ ...common, topic: [texts("t"), texts(name)] }),
  "a pattern": (name) => Consumer.make({ ...common, topic: Topic.matching(name, { codec }) }),
  "a dead letter topic": (topic) => Consumer.make({ ...common, deadLetter: { topic } }),
  "a retry topic": (retryTopic) => Consumer.make({ ...common, deadLetter: { retryTopic, maxRedeliverCount: 1 } }),
  "an outbox's encoder": (name) => Producer.makeEncoder({ topic: texts(name) }),
  "a reader": (name) => Reader.make({ topic: texts(name), start: "earliest" }),
  "a table view": (name) => TableView.make({ topic: texts(name) })
}

const refusalOf = <A, R>(effect: Effect.Effect<A, unknown, R>) =>
  Effect.map(Effect.flip(effect), (error) => {
    assert.strictEqual((error as PulsarError.PulsarError).reason._tag, "InvalidConfigError")
    return String(error)
  })

const sendTo = (name: string) => Effect.flatMap(Producer.make({ topic: texts(name) }), (it) => it.send(name))

describe("a blank around a topic's name", () => {
  for (const [user, make] of Object.entries(users)) {
    test(`is refused for ${user}, and one inside it is not`, function*({ broker }) {
      for (const [name, shown] of [["a\r", "a\\r"], [" b", " b"], ["\ufeffc", "\\ufeffc"]]) {
        assert.include(yield* refusalOf(make(name)), `${shown}" begins or ends with a blank`)
      }
      assert.isEmpty(broker.topics())
      yield* make("d e")
    })
  }

  test("has a backlog that a pattern can still consume", function*({ broker }) {
    broker.publishRaw("a ", {}, "left")
    const consumer = yield* Consumer.make({ topic: Topic.matching("a\\s", { codec }), subscription: "s" })
    assert.strictEqual((yield* consumer.receive).value, "left")
  })
})

describe("a pattern as a topic's name", () => {
  for (const user of ["a consumer", "a list", "a reader", "a table view"]) {
    test(`is refused for ${user}`, function*() {
      for (const name of ["audit-.*", "audit-*", "audit-[a-z]+"]) {
        assert.match(yield* refusalOf(users[user](name)), /Topic\.matching.*createTopic: false/)
      }
      yield* users[user]("audit.c++")
    })
  }

  test("is a name with createTopic: false", function*() {
    yield* sendTo("a*")
    const consumer = yield* Consumer.make({ ...common, topic: texts("a*"), createTopic: false })
    assert.strictEqual((yield* consumer.receive).value, "a*")
  })
})

test("a list refuses a topic with two codecs, and not one that is only repeated", function*() {
  const narrow = () => Topic.make("b", { codec: Codec.json(Schema.Struct({ id: Schema.String })) })
  const wide = Topic.make("public/default/b", {
    codec: Codec.json(Schema.Struct({ id: Schema.String, note: Schema.String }))
  })
  assert.match(
    yield* refusalOf(Consumer.make({ ...common, topic: [wide, narrow()] })),
    /b with two codecs; name it once/
  )
  yield* Consumer.make({
    ...common,
    topic: [narrow(), narrow(), texts("a"), texts("a")] as Array<Topic.Readable<unknown>>
  })
})

describe("a pattern", () => {
  const receivedBy = Effect.fnUntraced(function*(pattern: string, options?: Partial<Consumer.Options<string>>) {
    const consumer = yield* Consumer.make({ topic: Topic.matching(pattern, { codec }), subscription: "s", ...options })
    yield* settle
    const messages = yield* consumer.receiveBatch({ maxWait: 0 })
    yield* consumer.ackAll(messages)
    return messages.map(({ value }) => value).sort()
  }, Effect.scoped)

  test("gets the first messages of a topic that was created while its consumer was stopped", function*() {
    assert.deepStrictEqual(yield* receivedBy("audit-.*"), [])
    yield* sendTo("audit-eu")
    assert.deepStrictEqual(yield* receivedBy("audit-.*"), ["audit-eu"])
    assert.deepStrictEqual(yield* receivedBy("audit-.*", { subscription: "a", initialPosition: "latest" }), [])
    assert.deepStrictEqual(yield* receivedBy("audit-.*", { subscription: "b", durable: false }), [])
  })

  test("logs each topic once that it leaves out for its ending", function*({ broker }) {
    const { lines, within } = logs()
    broker.createPartitionedTopic("payments-RETRY", 2)
    yield* Effect.forEach(["payments-eu", "payments-RETRY", "orders-DLQ"], sendTo)
    yield* within(Consumer.make({ topic: Topic.matching("payments-.*", { codec }), subscription: "s" }))
    yield* Effect.andThen(sendTo("payments-DLQ"), pass(61))
    assert.isTrue(lines.every((line) => line.startsWith("Info: ")))
    assert.deepStrictEqual(lines.map((line) => /leaves out \S+\/(\S+),/.exec(line)?.[1]), [
      "payments-RETRY",
      "payments-DLQ"
    ])
  })

  test("matches dead letters and retries only if it has that word", function*({ broker }) {
    broker.createPartitionedTopic("audit-eu-b-DLQ", 2)
    const [plain, dead, retry] = ["audit-DLQ-eu", "audit-eu-b-DLQ", "audit-eu-b-RETRY"]
    yield* Effect.forEach([plain, dead, retry], sendTo)
    const from = { initialPosition: "earliest", durable: false } as const
    assert.deepStrictEqual(yield* receivedBy("audit-.*", from), [plain])
    assert.deepStrictEqual(yield* receivedBy("audit-.*-DLQ", from), [dead])
    assert.deepStrictEqual(yield* receivedBy("audit-.*(-DLQ|-RETRY)?", from), [plain, dead, retry])
  })
})
