/**
 * Each trap has a program that falls into it and is told once, and the mended program, which is told nothing.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Data, Deferred, Effect, Fiber, Layer, Redacted, Schema } from "effect"
import { TestClock } from "effect/testing"
import {
  Auth,
  Codec,
  Consumer,
  Producer,
  PulsarClient,
  TableView,
  Topic,
  Transaction,
  type Warnings
} from "../../src/index.ts"
import { BatchView } from "../../src/Protocol/batchView.ts"
import { pulsar } from "../../src/Protocol/PulsarApiGenerated.js"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic, topicName } from "../support/memoryClient.ts"
import { clockAt, minutes, numbered, program } from "./support.ts"

const trap = <Step extends Effect.Effect<unknown, unknown, any>>(
  code: Warnings.Code,
  name: string,
  test: (isWrong: boolean, broker: TestBroker.TestBroker) => Generator<Step, void, never>,
  options?: (isWrong: boolean) => Parameters<typeof TestBroker.layer>[0],
  /** The codes of what else the program does. */
  besides: ReadonlyArray<Warnings.Code> = []
) => {
  for (const isWrong of [true, false]) {
    it.effect(
      `${code}: ${name}${isWrong ? "" : ", mended"}`,
      program(function*(log, broker) {
        yield* Effect.gen(() => test(isWrong, broker))
        yield* TestClock.adjust("1 second")
        assert.deepStrictEqual(
          log.codes().filter((code) => !besides.includes(code as Warnings.Code)),
          isWrong ? [code] : []
        )
        assert.notInclude(JSON.stringify(log.lines), "secret")
      }, options?.(isWrong)) as () => Effect.Effect<void, unknown>
    )
  }
}

const subscription = "s"
const in2026 = Date.UTC(2026, 0, 1)
const volatile = Topic.make("non-persistent://public/default/t", { codec: Codec.string })

trap("settled_too_late", "a handler returns, and nacks later", function*(isWrong) {
  const consumer = yield* Consumer.make({ topic, subscription })
  yield* Effect.forkScoped(consumer.run((message) => {
    const work = Effect.delay(consumer.nack(message), 10)
    return isWrong ? Effect.forkScoped(work) : work
  }))
  yield* (yield* Producer.make({ topic })).sendAll(["a", "b"])
})

describe("the line of a failed handler", () => {
  class Declined extends Data.TaggedError("Declined")<{ code: number; card: Redacted.Redacted }> {}
  class Missing extends Schema.TaggedError<Missing>()("Missing", { id: Schema.Int }) {}

  for (
    const [name, error, expected] of [
      [
        "the fields and place of a Data error",
        new Declined({ code: 51, card: Redacted.make("secret") }),
        /Declined \{ code, card \} at .*Traps.test/
      ],
      ["the fields and place of a Schema error", new Missing({ id: 7 }), /Missing \{ id \} at .*Traps.test/],
      ["a query's cause", new Error("Failed query: x\nparams: secret", { cause: new Error("deadlock") }), /deadlock/]
    ] as const
  ) {
    it.effect(
      `has ${name}`,
      program(function*({ lines }) {
        yield* Effect.forkScoped((yield* Consumer.make({ topic, subscription })).run(() => Effect.fail(error)))
        yield* (yield* Producer.make({ topic })).send("a")
        yield* TestClock.adjust("1 second")
        assert.match(lines[0].text, expected)
        assert.notInclude(lines[0].text, "secret")
      })
    )
  }
})

describe("a line says what becomes of a message", () => {
  it.effect(
    "a non-persistent topic redelivers none",
    program(function*({ lines }) {
      const consumer = yield* Consumer.make({ topic: volatile, subscription })
      yield* Effect.forkScoped(consumer.run(() => Effect.fail("no"), { ordering: "partition" }))
      yield* (yield* Producer.make({ topic: volatile })).send("a")
      yield* TestClock.adjust("1 second")
      assert.include(JSON.stringify(lines), "it will not come again")
      assert.notInclude(JSON.stringify(lines), "redelivered")
    })
  )

  for (
    const [onUndecodable, fate] of [
      ["nack", "nacked"],
      ["ack", "dropped"],
      ["deadLetter", "sent to the dead letter topic"]
    ] as const
  ) {
    it.effect(
      `an undecodable one is ${fate}`,
      program(function*(log) {
        const numbers = Topic.make(topicName, { codec: Codec.withoutSchema(Codec.int32) })
        const deadLetter = { initialSubscription: "d" }
        const consumer = yield* Consumer.make({ topic: numbers, subscription, onUndecodable, deadLetter })
        yield* Effect.forkScoped(consumer.receive)
        yield* (yield* Producer.make({ topic })).send("a")
        yield* TestClock.adjust("1 second")
        assert.match(log.lines[0].text, new RegExp(`is skipped: .*; it is ${fate} \\(option onUndecodable\\)$`))
      })
    )
  }

  it.effect(
    "one that becomes a dead letter during the close does not count as unacknowledged",
    program(function*(log, broker) {
      yield* (yield* Producer.make({ topic })).send("a")
      const closing = yield* Effect.forkChild(Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic, subscription, initialPosition: "earliest", deadLetter: {} })
        broker.on("SEND", 1, TestBroker.delay(500))
        const began = yield* Deferred.make<void>()
        const handler = () => Effect.andThen(Deferred.succeed(began, undefined), Effect.delay(Effect.fail("no"), 1000))
        yield* Effect.forkScoped(consumer.run(handler, { onFailure: () => "deadLetter" }))
        yield* Deferred.await(began)
      })))
      yield* Effect.andThen(minutes(1), Fiber.join(closing))
      assert.deepStrictEqual([log.codes(), broker.backlog(topicName, subscription)], [[], 0])
    })
  )

  it.effect(
    "an undecodable one becomes a dead letter at its last delivery",
    program(function*(log) {
      const consumer = yield* Consumer.make({
        topic: Topic.make(topicName, { codec: Codec.withoutSchema(Codec.int32) }),
        subscription,
        type: "shared",
        deadLetter: { maxRedeliverCount: 1, initialSubscription: "d" }
      })
      yield* Effect.forkScoped(consumer.receive)
      yield* (yield* Producer.make({ topic })).send("a")
      yield* minutes(2)
      assert.deepStrictEqual(log.lines.map(({ text }) => /; it is (.*) \(/.exec(text)?.[1]), [
        "nacked",
        "sent to the dead letter topic"
      ])
    })
  )

  it.effect(
    "a defect passes onFailure by",
    program(function*(log) {
      const consumer = yield* Consumer.make({ topic, subscription })
      yield* Effect.forkScoped(
        consumer.run(() => Effect.promise(() => Promise.reject("down")), { onFailure: () => "ack" })
      )
      yield* (yield* Producer.make({ topic })).send("a")
      yield* TestClock.adjust("1 second")
      assert.include(log.lines[0].text, "onFailure gets no defects")
    })
  )
})

describe("no false alarm", () => {
  it.effect(
    "closed_inside_batch: not for a batch that another consumer has finished",
    program(function*(log, broker) {
      yield* Effect.scoped(Effect.gen(function*() {
        const options = { topic, subscription, type: "shared", nackDelay: "1 second" } as const
        const first = yield* Consumer.make({ ...options, receiverQueueSize: 1 })
        yield* (yield* Producer.make({ topic })).sendAll(["a", "b"])
        yield* first.pause
        const second = yield* Consumer.make(options)
        yield* Effect.forkScoped(second.run(() => Effect.void))
        yield* first.ack(yield* first.receive)
        yield* first.nack(yield* first.receive)
        yield* TestClock.adjust("2 seconds")
        assert.strictEqual(broker.backlog(topicName, subscription), 0)
      }))
      assert.deepStrictEqual(log.codes(), [])
    })
  )

  it.effect(
    "codec_differs_from_topic: not for the value of a separated pair",
    program(function*(log) {
      const json = Codec.json(Schema.Struct({ id: Schema.String }))
      const pair = Codec.keyValue(Codec.string, json, { encoding: "separated" })
      yield* Consumer.make({ topic: Topic.make("orders", { codec: pair }), subscription })
      yield* Producer.make({ topic: Topic.make("orders", { codec: Codec.withoutSchema(json) }) })
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(log.codes(), [])
    })
  )
})

describe("traps of a consumer", () => {
  trap("batch_mixes_keys", "mixed batches on Key_Shared, on several partitions", function*(isWrong, broker) {
    broker.createPartitionedTopic(topicName, 3)
    yield* Consumer.make({ topic, subscription, type: "keyShared" })
    const producer = yield* Producer.make({ topic, batching: { mixKeys: isWrong } })
    yield* producer.sendAll(numbered(60), (_, i) => ({ key: `secret${i % 20}` }))
  })

  const stopInsideBatch = (type: "exclusive" | "keyShared", batchIndexAck: boolean) =>
    Effect.scoped(Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription, type, batchIndexAck })
      yield* (yield* Producer.make({ topic })).sendAll(["a", "b"], { key: "secret" })
      yield* consumer.ack(yield* consumer.receive)
    }))

  trap("closed_inside_batch", "a broker that by default redelivers whole batches", function*() {
    yield* stopInsideBatch("exclusive", false)
  }, (isWrong) => ({ serverVersion: `Pulsar Server${isWrong ? "4.0.8" : "4.2.4"}` }))

  trap("closed_inside_batch", "Key_Shared on a broker with transactions", function*(isWrong) {
    yield* stopInsideBatch("keyShared", !isWrong)
  }, () => ({ batchIndexAcks: true }))

  trap("delay_ignored", "an early message on Shared", function*(isWrong) {
    const clock = yield* Clock.Clock
    const behind = Object.assign(Object.create(clock), { currentTimeMillisUnsafe: () => 0 })
    yield* Effect.provideService(
      Consumer.make({ topic, subscription, type: "shared", delays: isWrong ? undefined : "ignore" }),
      Clock.Clock,
      behind
    )
    yield* (yield* Producer.make({ topic })).sendAll(["a", "b"], { deliverAfter: "30 seconds" })
    yield* minutes(1)
  })

  trap("own_messages_skipped", "sending before the first subscribe", function*(isWrong) {
    yield* (yield* Producer.make({ topic })).send("secret")
    yield* Consumer.make({ topic, subscription, initialPosition: isWrong ? undefined : "latest" })
  })

  for (const type of ["shared", "exclusive"] as const) {
    it.effect(
      `own_messages_skipped: not if a peer on ${type} may have handled them`,
      program(function*(log, broker) {
        const subscribe = Consumer.make({ topic, subscription, type })
        yield* Effect.scoped(Effect.gen(function*() {
          const peerClient = yield* Effect.provide(
            PulsarClient.make({ serviceUrl: broker.serviceUrl }),
            TestBroker.layerTransport(broker)
          )
          const peer = yield* Effect.provideService(subscribe, PulsarClient.PulsarClient, peerClient)
          yield* (yield* Producer.make({ topic })).send("a")
          yield* peer.ack(yield* peer.receive)
          if (type === "exclusive") yield* Effect.flip(subscribe)
        }))
        yield* subscribe
        const infos = log.infos.filter((text) => text.includes("begins after"))
        assert.deepStrictEqual([log.codes(), infos.length], [[], type === "shared" ? 1 : 0])
      })
    )
  }

  it.effect(
    "own_messages_skipped: not for a subscription that has handled them",
    program(function*(log) {
      const producer = yield* Producer.make({ topic })
      for (const value of ["a", "b"]) {
        yield* Effect.scoped(Effect.gen(function*() {
          const consumer = yield* Consumer.make({ topic, subscription })
          yield* producer.send(value)
          yield* consumer.ack(yield* consumer.receive)
        }))
      }
      assert.deepStrictEqual(log.lines, [])
    })
  )

  trap(
    "redelivered_without_limit",
    "endless nacks on Exclusive, but not one nack for each message",
    function*(isWrong) {
      const consumer = yield* Consumer.make({ topic, subscription, nackDelay: "1 second" })
      const producer = yield* Producer.make({ topic })
      yield* producer.send("secret")
      yield* Effect.forkScoped(Effect.forever(Effect.gen(function*() {
        yield* consumer.nack(yield* consumer.receive)
        if (!isWrong) yield* Effect.andThen(consumer.ack(yield* consumer.receive), producer.send("next"))
      })))
      yield* minutes(1)
    }
  )

  trap("view_without_keys", "a topic without keys", function*(isWrong) {
    yield* (yield* Producer.make({ topic })).sendAll(
      ["a", "b"],
      (_, i) => ({ key: isWrong || i === 0 ? undefined : "secret" })
    )
    yield* TableView.make({ topic })
  })

  trap("redelivered_without_limit", "a message that is nacked for ever", function*(isWrong) {
    const deadLetter = isWrong ? undefined : { maxRedeliverCount: 100 }
    const consumer = yield* Consumer.make({ topic, subscription, type: "shared", nackDelay: "1 second", deadLetter })
    yield* (yield* Producer.make({ topic })).send("secret")
    yield* Effect.forkScoped(Effect.forever(Effect.flatMap(consumer.receive, consumer.nack)))
    yield* TestClock.adjust("30 seconds")
  })

  trap("chunks_on_shared", "chunks on a broker that can stall", function*(isWrong) {
    yield* Consumer.make({ topic, subscription, type: isWrong ? "shared" : "failover" })
    yield* (yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })).send("x".repeat(5000))
  }, () => ({ serverVersion: "Pulsar Server4.2.4" }))

  trap("topic_not_persistent", "a nack", function*(isWrong) {
    const consumer = yield* Consumer.make({ topic: volatile, subscription })
    yield* (yield* Producer.make({ topic: volatile })).send("a")
    yield* (isWrong ? consumer.nack : consumer.ack)(yield* consumer.receive)
  })
})

describe("traps of a producer", () => {
  trap("time_in_other_unit", "eventTime in seconds, by producers that come and go", function*(isWrong) {
    const eventTime = isWrong ? in2026 / 1000 : in2026
    const send = Effect.flatMap(Producer.make({ topic }), (it) => it.sendAll(["a", "b"], { eventTime }))
    yield* Effect.provideService(Effect.replicateEffect(Effect.scoped(send), 3), Clock.Clock, yield* clockAt(in2026))
  })

  trap("sequence_id_not_rising", "row ids in commit order, but not a replay", function*(isWrong) {
    const send = (ids: Array<number>) =>
      Effect.scoped(
        Effect.flatMap(
          Producer.make({ topic, name: "p" }),
          (it) => Effect.forEach(ids, (sequenceId) => it.send("a", { sequenceId }))
        )
      )
    yield* send([1, 2, 3])
    yield* send(isWrong ? [5, 4] : [2, 3, 4])
  }, () => ({ deduplication: true }))

  trap(
    "deduplication_off",
    "a repeated id",
    function*() {
      const producer = yield* Producer.make({ topic, name: "p" })
      yield* Effect.forEach([1, 2, 2, 3, 3], (sequenceId) => producer.send("a", { sequenceId }))
    },
    (isWrong) => ({ deduplication: !isWrong }),
    ["sequence_id_not_rising"]
  )

  trap("keys_moved", "partitions are added", function*(isWrong, broker) {
    broker.createPartitionedTopic(topicName, 2)
    yield* (yield* Producer.make({ topic })).send("a", { key: isWrong ? "secret" : undefined })
    broker.createPartitionedTopic(topicName, 5)
    yield* minutes(2)
  })
})

describe("traps of a client", () => {
  trap("password_without_tls", "Auth.basic to another machine", function*(isWrong) {
    const broker = yield* TestBroker.make({ transport: "memory", host: isWrong ? "broker.example" : "127.0.0.1" })
    const client = PulsarClient.layer({
      serviceUrl: broker.serviceUrl,
      auth: Auth.basic("me", Redacted.make("secret"))
    })
    yield* Effect.provide(
      Producer.make({ topic }),
      yield* Layer.build(Layer.provide(client, TestBroker.layerTransport(broker)))
    )
  })

  trap("transactions_on_old_broker", "two transactions", function*() {
    const producer = yield* Producer.make({ topic })
    const twice = Effect.replicateEffect(Transaction.withTransaction(producer.send("a")), 2)
    yield* Effect.forkScoped(twice)
  }, (isWrong) => ({ serverVersion: isWrong ? "Pulsar Server2.10.5" : "Pulsar Server4.0.8" }))
})

describe("keys in a batch", () => {
  const Key = Schema.UndefinedOr(Schema.Literals(["a", "b", "ab", "é"]))
  const Single = Schema.Struct({ key: Key, orderingKey: Key, hasProperty: Schema.Boolean, isNull: Schema.Boolean })

  it.prop(
    "a batch mixes keys if the ordering keys, or else keys, differ",
    [Schema.NonEmptyArray(Single)],
    ([singles]) => {
      const bytes = Buffer.concat(singles.flatMap(({ hasProperty, isNull, key, orderingKey }) => {
        const metadata = pulsar.proto.SingleMessageMetadata.encode({
          payloadSize: 0,
          properties: hasProperty ? [{ key: "p", value: "v" }] : [],
          partitionKey: key,
          orderingKey: orderingKey === undefined ? undefined : Buffer.from(orderingKey),
          nullValue: isNull || undefined
        }).finish()
        return [Uint8Array.of(0, 0, 0, metadata.length), metadata]
      }))
      const view = BatchView.read(bytes, singles.length)
      assert(view._tag === "Success")
      assert.strictEqual(
        view.success.mixesKeys(),
        new Set(singles.map(({ key, orderingKey }) => orderingKey ?? key)).size > 1
      )
    }
  )
})
