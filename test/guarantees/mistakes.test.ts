/** Certain mistakes are refused before any harm. Each error's advice is followed, and then the program works. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Fiber, Layer, Stream } from "effect"
import { TestClock } from "effect/testing"
import { generateKeyPairSync } from "node:crypto"
import {
  ClaimCheck,
  ClaimCheckStore,
  Clusters,
  Codec,
  Consumer,
  Encryption,
  type Message,
  Producer,
  PulsarAdmin,
  PulsarClient,
  type PulsarError,
  Reader,
  Topic,
  Transaction
} from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topic, topicName } from "../support/memoryClient.ts"
import { clockAt, minutes, numbered, program } from "../Warnings/support.ts"

const refusalOf = <A, R>(effect: Effect.Effect<A, PulsarError.PulsarError, R>) =>
  Effect.map(Effect.flip(effect), ({ reason }) => {
    assert.strictEqual(reason._tag, "InvalidConfigError")
    return reason.message
  })

const in2026 = Date.UTC(2026, 0, 1)
const admin = PulsarAdmin.PulsarAdmin

const timeTakers: Record<string, (time: number) => Effect.Effect<unknown, PulsarError.PulsarError, any>> = {
  "deliverAt": (deliverAt) => Effect.flatMap(Producer.make({ topic }), (it) => it.send("a", { deliverAt })),
  "an outbox's deliverAt": (deliverAt) =>
    Effect.flatMap(Producer.makeEncoder({ topic }), (it) => it.encodeAll(["a"], { deliverAt })),
  "a seek": (time) => Effect.flatMap(Consumer.make({ topic, subscription: "s" }), (it) => it.seek(time)),
  "a reader's start": (start) => Reader.make({ topic, start }),
  "a reader's seek": (time) => Effect.flatMap(Reader.make({ topic, start: "earliest" }), (it) => it.seek(time)),
  "a reset": (time) => admin.use((it) => it.subscriptions.reset(topicName, "s", time)),
  "a new subscription": (at) => admin.use((it) => it.subscriptions.create(topicName, `at-${at}`, { at }))
}

describe("a time in another unit", () => {
  for (const [name, use] of Object.entries(timeTakers)) {
    it.live(
      `is refused for ${name}`,
      program(function*(_, broker) {
        broker.createSubscription(topicName, "s", "earliest")
        broker.publishRaw(topicName, {}, "backlog")
        const time = Date.now() - 60_000
        assert.match(yield* refusalOf(Effect.scoped(use(Math.floor(time / 1e3)))), /seconds.*multiply it by 1000$/)
        assert.match(yield* refusalOf(Effect.scoped(use(time * 1e3))), /microseconds.*divide it by 1000$/)
        assert.match(yield* refusalOf(Effect.scoped(use(time * 1e6))), /nanoseconds.*divide it by 1000000$/)
        assert.match(yield* refusalOf(Effect.scoped(use(60_000))), /looks like a (delay|duration)/)
        assert.strictEqual(broker.backlog(topicName, "s"), 1)
        for (const healthy of [time, 0]) yield* Effect.scoped(use(healthy))
      }) as () => Effect.Effect<void, unknown>
    )
  }

  it.effect(
    "is no TestClock's time, no far Date, and no eventTime",
    program(function*(_, broker) {
      const inAMonth = 30 * 24 * 3600 * 1000
      const producer = yield* Producer.make({ topic })
      yield* producer.send("a", { deliverAt: inAMonth })
      const today = yield* Effect.provideService(Producer.make({ topic }), Clock.Clock, yield* clockAt(in2026))
      yield* today.send("b", { deliverAt: new Date("9999-12-31"), eventTime: in2026 / 1000 })
      assert.lengthOf(broker.entries(topicName), 2)
    })
  )
})

it.effect(
  "a time as a delay is refused, and a delay of a century is not",
  program(function*(log, broker) {
    const today = Effect.provideService(Clock.Clock, yield* clockAt(in2026))
    const producer = yield* today(Producer.make({ topic }))
    const encoder = yield* today(Producer.makeEncoder({ topic }))
    const consumer = yield* today(Consumer.make({ topic, subscription: "s", deadLetter: { retryTopic: true } }))
    const time = in2026 + 60_000
    assert.match(yield* refusalOf(producer.send("a", { deliverAfter: time })), /use deliverAt$/)
    assert.match(yield* refusalOf(encoder.encodeAll(["a"], { deliverAfter: time })), /use deliverAt$/)
    yield* producer.send("a")
    const message = yield* consumer.receive
    assert.match(yield* refusalOf(consumer.reconsumeLater(message, time)), /subtract the present time$/)
    yield* consumer.reconsumeLater(message, time - in2026)
    for (const options of [{ deliverAt: time }, { deliverAt: 2 * time }, { deliverAfter: "36500 days" }] as const) {
      yield* producer.send("b", options)
    }
    assert.deepStrictEqual([broker.entries(topicName).length, log.lines], [4, []])
  })
)

it.effect(
  "a delay is refused on a non-persistent topic, unless it is over",
  program(function*(log) {
    const volatile = Topic.make("non-persistent://public/default/t", { codec: Codec.string })
    const consumer = yield* Consumer.make({ topic: volatile, subscription: "s" })
    const producer = yield* Producer.make({ topic: volatile })
    assert.include(yield* refusalOf(producer.send("early", { deliverAfter: "1 hour" })), "use a persistent topic")
    yield* producer.send("due", { deliverAfter: 0 })
    assert.deepStrictEqual([(yield* consumer.receive).value, log.lines], ["due", []])
  })
)

it.effect(
  "an outbox refuses an incomplete dead letter",
  program(function*() {
    const encoder = yield* Producer.makeEncoder({ topic })
    const properties = { INCOMPLETE_REASON: "damaged" }
    assert.include(yield* refusalOf(encoder.encodeAll(["a"], { properties })), "isIncomplete")
    yield* encoder.encodeAll(["a"], { properties: { ...properties, REAL_TOPIC: "persistent://public/default/other" } })
  })
)

describe("a send's own sequence id", () => {
  const replay = Effect.fnUntraced(function*(
    producer: Partial<Producer.Options<string>>,
    optionsOf: (value: string) => Producer.SendOptions = () => ({})
  ) {
    const { send } = yield* Producer.make({ topic, name: "p", ...producer } as Producer.Options<string>)
    yield* Effect.forEach(numbered(40), (value, sequenceId) => send(value, { sequenceId, ...optionsOf(value) }))
  }, Effect.scoped)

  const cures = {
    "a key": replay({}, (key) => ({ key })),
    "an ordering key": replay({}, (value) => ({ orderingKey: Buffer.from(value) })),
    "a routing function": replay({ routing: () => 1 })
  }
  for (const [cure, cured] of Object.entries(cures)) {
    it.effect(
      `is refused on several partitions without ${cure}`,
      program(function*(_, broker) {
        broker.createPartitionedTopic(topicName, 3)
        for (const routing of ["roundRobin", "single"] as const) {
          assert.include(yield* refusalOf(replay({ routing })), "give the message a key or an orderingKey")
        }
        yield* Effect.replicateEffect(cured, 3)
        assert.lengthOf(yield* broker.messages(topic), 40)
      }, { deduplication: true })
    )
  }

  it.effect(
    "is refused with batches by key, and needs no key on one partition",
    program(function*(_, broker) {
      assert.include(yield* refusalOf(replay({ batching: { byKey: true } })), "leave out batching.byKey")
      yield* Effect.replicateEffect(replay({}), 2)
      assert.lengthOf(yield* broker.messages(topic), 40)
    }, { deduplication: true })
  )
})

describe("a handler's own transaction that splits a batch", () => {
  const deadLetter = { maxRedeliverCount: 1 }
  const options = { topic, subscription: "s", type: "shared", nackDelay: 1, deadLetter } as const
  const inTransaction = (consumer: Consumer.Consumer<string>, ...messages: ReadonlyArray<Message.Message<string>>) =>
    Effect.mapError(Transaction.withTransaction(consumer.ackAll(messages)), () => "the application's own error")
  const loops = {
    run: (it: Consumer.Consumer<string>) => it.run((message) => inTransaction(it, message)),
    runBatches: (it: Consumer.Consumer<string>) =>
      it.runBatches((group) => inTransaction(it, ...group), { maxMessages: 2 })
  }

  for (const [name, loop] of Object.entries(loops)) {
    it.effect(
      `fails ${name} without a dead letter, and runTransactions then handles the batch`,
      program(function*(_, broker) {
        const consumer = yield* Consumer.make(options)
        yield* (yield* Producer.make({ topic })).sendAll(["a", "b", "c"])
        const running = yield* Effect.forkScoped(Effect.flip(loop(consumer)))
        yield* minutes(1)
        assert.deepStrictEqual([broker.entries("t-s-DLQ"), broker.backlog(topic, "s")], [[], 1])
        assert.include((yield* Fiber.join(running)).message, "use runTransactions")
        const handled: Array<string> = []
        yield* Effect.forkScoped(
          consumer.runTransactions((group) => Effect.sync(() => handled.push(...group.map(({ value }) => value))))
        )
        yield* minutes(1)
        assert.deepStrictEqual([handled.sort(), broker.backlog(topic, "s")], [["a", "b", "c"], 0])
      })
    )

    it.effect(
      `doesn't fail ${name} with batchIndexAck`,
      program(function*(log, broker) {
        const consumer = yield* Consumer.make({ ...options, batchIndexAck: true })
        yield* (yield* Producer.make({ topic })).sendAll(["a", "b", "c"])
        yield* Effect.forkScoped(loop(consumer))
        yield* minutes(1)
        assert.deepStrictEqual([log.lines, broker.backlog(topic, "s")], [[], 0])
      }, { batchIndexAcks: true })
    )
  }
})

describe("a handler's own transaction on a consumer that can't take part", () => {
  const kinds = { "leave out readCompacted": { readCompacted: true }, "only a durable": { durable: false } }
  for (const [advice, kind] of Object.entries(kinds)) {
    for (const by of ["message", "id"]) {
      it.effect(
        `fails run without a dead letter, with ${Object.keys(kind)} and an acknowledgement by ${by}`,
        program(function*(_, broker) {
          const deadLetter = { maxRedeliverCount: 1, topic: "t-s-DLQ" }
          const consumer = yield* Consumer.make({ topic, subscription: "s", nackDelay: 1, deadLetter, ...kind })
          yield* (yield* Producer.make({ topic })).send("a")
          const loop = consumer.run((it) => Transaction.withTransaction(consumer.ack(by === "id" ? it.messageId : it)))
          const running = yield* Effect.forkScoped(Effect.flip(loop))
          yield* minutes(1)
          assert.deepStrictEqual([broker.entries("t-s-DLQ"), broker.backlog(topic, "s")], [[], 1])
          assert.include((yield* Fiber.join(running)).message, advice)
        })
      )
    }
  }
})

describe("encryption with a claim check", () => {
  const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" })
  const publicKeys = { key: publicKey.export({ type: "spki", format: "pem" }) as string }
  const encryption = { keyNames: ["key"] as const, keys: Encryption.fromPem({ publicKeys }) }
  const wrappers: Record<string, (codec: Codec.Codec<string>) => readonly [Codec.Codec<any>, unknown]> = {
    "alone": (codec) => [codec, "a"],
    "in nullable": (codec) => [Codec.nullable(codec), "a"],
    "in a copy": (codec) => [Codec.make({ ...codec }), "a"],
    "as the value of a pair": (codec) => [Codec.keyValue(Codec.string, codec), { key: "k", value: "a" }],
    "as the key of a pair": (codec) => [Codec.keyValue(codec, Codec.string), { key: "k", value: "a" }]
  }
  for (const [name, wrap] of Object.entries(wrappers)) {
    it.effect(
      `is refused ${name}, unless the claim check is stated to be encrypted`,
      program(function*(log) {
        const [plain] = wrap(ClaimCheck.wrap(Codec.string, { threshold: 0 }))
        const refused = [
          Producer.make({ topic: Topic.make("t", { codec: plain }), encryption }),
          Producer.makeMulti({ codec: plain, encryption })
        ]
        for (const make of refused) assert.include(yield* refusalOf<unknown, any>(make), "encrypted: true")
        const [codec, value] = wrap(ClaimCheck.wrap(Codec.string, { threshold: 0, encrypted: true }))
        yield* Effect.flatMap(Producer.make({ topic: Topic.make("t", { codec }), encryption }), (it) => it.send(value))
          .pipe(Effect.provide(ClaimCheckStore.layerMemory))
        assert.deepStrictEqual(log.lines, [])
      }) as () => Effect.Effect<void, unknown>
    )
  }

  it.effect.each([false, true])(
    "that a codec hides stores a value only if it is encrypted: %s",
    (encrypted) =>
      program(function*(log) {
        const memory = yield* Effect.provide(ClaimCheckStore.ClaimCheckStore, ClaimCheckStore.layerMemory)
        let puts = 0
        const store: typeof memory = {
          ...memory,
          putStream: (...args) => (puts++, memory.putStream(...args)),
          put: (...args) => (puts++, memory.put(...args))
        }
        const { decode, encode, encodeStream } = ClaimCheck.wrap(Codec.bytes, { threshold: 10, store, encrypted })
        const hiding = Topic.make("t", { codec: Codec.make({ decode, encode, encodeStream }) })
        const producer = yield* Producer.make({ topic: hiding, encryption })
        const secret = Buffer.from("a long secret")
        for (
          const send of [producer.send(secret), producer.sendStream(Stream.make(secret), { length: secret.length })]
        ) {
          if (encrypted) yield* send
          else assert.include((yield* Effect.flip(send)).message, "encrypted: true")
        }
        assert.deepStrictEqual([puts, log.lines], [encrypted ? 2 : 0, []])
        yield* Effect.flatMap(Producer.make({ topic: hiding }), (it) => it.send(secret))
      })()
  )
})

it.effect.each([[undefined, true], ["30 seconds", false]] as const)(
  "with sendTimeout %s, a send outlasts a failover: %s",
  ([sendTimeout, isSent]) =>
    program(function*() {
      const brokers = yield* Effect.replicateEffect(TestBroker.make({ transport: "memory" }), 2)
      const client = PulsarClient.layer({
        clusters: Clusters.failover(brokers.map(({ serviceUrl }) => ({ serviceUrl })))
      })
      const context = yield* Layer.build(Layer.provide(client, TestBroker.layerTransport(...brokers)))
      const producer = yield* Effect.provide(Producer.make({ topic, sendTimeout }), context)
      // A client that starts while its cluster is down leaves it sooner.
      yield* TestClock.adjust("1 second")
      yield* brokers[0].stop
      const sent = yield* Effect.forkScoped(Effect.isSuccess(producer.send("a")))
      yield* minutes(2)
      assert.strictEqual(yield* Fiber.join(sent), isSent)
    })()
)
