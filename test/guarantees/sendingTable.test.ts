/** Each promise of sending, for each way and wrapper of `sendingWays.ts`. A failure lists the pairs that break the promise. */
import { assert, it } from "@effect/vitest"
import { Cause, Effect, Exit, Fiber, Layer, Scheduler, Scope, Stream } from "effect"
import { ClaimCheck, Codec, Producer, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { topicName } from "../conformance/support.ts"
import { claimsInMemory, setUp } from "../promises/support.ts"
import { settle } from "../support/consuming.ts"
import {
  keepsBytes,
  sinkLeavesNoHole,
  sinkStops,
  slowStore,
  textOf,
  tightMemory,
  topicOf,
  upTo,
  within
} from "./sendingChecks.ts"
import { refilled, reusing, type Step, type Way, ways, type Wrapper, wrappers } from "./sendingWays.ts"
import { fork, storedOn, test } from "./support.ts"

const table = <Row>(
  title: string,
  rows: Record<string, Row>,
  applies: (row: Row, wrapper: Wrapper) => boolean,
  check: (row: Row, wrapper: Wrapper, broker: TestBroker.TestBroker) => Step,
  client = {}
) =>
  it.live(title, () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const broken: Array<string> = []
      for (const [rowName, row] of Object.entries(rows)) {
        for (const [name, wrapper] of Object.entries(wrappers).filter(([, wrapper]) => applies(row, wrapper))) {
          const cell = Effect.provide(Effect.scoped(check(row, wrapper, broker)), slowStore)
          const exit = yield* Effect.exit(Effect.timeout(cell, "30 seconds"))
          if (Exit.isFailure(exit)) broken.push(`${rowName} with ${name}: ${Cause.squash(exit.cause)}`)
        }
      }
      if (broken.length > 0) assert.fail(broken.join("\n"))
    }).pipe(Effect.provide(TestBroker.layer({ client }))), 120_000)

const fits = (way: Way, wrapper: Wrapper) => way.skips?.(wrapper) !== true
const entersAtOnce = (way: Way, wrapper: Wrapper) => fits(way, wrapper) && way.entersLate?.(wrapper) !== true
const takesKey = (way: Way, { codec }: Wrapper) => !way.lacksOptions && codec?.encodeKey === undefined

table("the bytes that arrive are those of the call", ways, fits, keepsBytes)

table(
  "a stopped sink has stored a beginning of its Stream",
  Object.fromEntries(sinkStops.map((stop) => [stop, stop])),
  (stop, { refusesLate }) => !(refusesLate && stop === "a refused value"),
  sinkLeavesNoHole,
  tightMemory
)

table(
  "the messages of a key keep their order",
  ways,
  fits,
  Effect.fnUntraced(function*(way, wrapper, broker) {
    const name = topicName()
    if (takesKey(way, wrapper)) broker.createPartitionedTopic(name, 2)
    const { next, topic, valueOf } = yield* topicOf(wrapper, name)
    const { send } = yield* way.open(topic, wrapper.producer ?? {})
    // The long values come first, because they take the slow paths.
    const sends = upTo(4).map((n) =>
      send(valueOf(n, n < 2 ? 200 : 20), takesKey(way, wrapper) ? { key: "ab"[n % 2] } : {})
    )
    yield* within(way, Effect.all(sends, { concurrency: entersAtOnce(way, wrapper) ? "unbounded" : 1 }))
    const received = yield* Effect.replicateEffect(next, 4)
    for (const n of [0, 1]) {
      const own = received.filter(({ text }) => parseInt(text) % 2 === n)
      assert.deepStrictEqual(own.map(({ text }) => text), [textOf(n), textOf(n + 2, 20)])
      assert.strictEqual(own[0].message.messageId.partition, own[1].message.messageId.partition)
    }
  })
)

table(
  "a message arrives with the options of its call, in valid UTF-8",
  ways,
  (way, wrapper) => fits(way, wrapper) && !way.lacksOptions,
  Effect.fnUntraced(function*(way, wrapper) {
    const { next, topic, valueOf } = yield* topicOf(wrapper)
    const { send } = yield* way.open(topic, wrapper.producer ?? {})
    const [cut, binary] = ["a😀".slice(0, 2), Uint8Array.of(1, 2)]
    const options = { orderingKey: binary, properties: { [cut]: cut }, eventTime: 7 }
    const sends = Effect.forEach(
      [cut, binary],
      (key, n) => fork(send(valueOf(n), takesKey(way, wrapper) ? { ...options, key } : options))
    )
    yield* within(
      way,
      Effect.flatMap(sends, (fibers) => {
        binary.fill(0)
        return Fiber.joinAll(fibers)
      })
    )
    for (const { message, text } of yield* Effect.replicateEffect(next, 2)) {
      // Node reads the invalid form of a lone surrogate as three replacement characters.
      assert.deepStrictEqual(
        [message.properties["a\uFFFD"], message.eventTime, [...message.orderingKey!]],
        ["a\uFFFD", 7, [1, 2]]
      )
      if (takesKey(way, wrapper)) assert.strictEqual(message.key, ["a\uFFFD", "AQI="][parseInt(text)])
    }
  })
)

for (const end of ["flush", "closing"]) {
  table(
    `${end} waits for the earlier sends`,
    ways,
    entersAtOnce,
    Effect.fnUntraced(function*(way, wrapper, broker) {
      const { texts, topic, valueOf } = yield* topicOf(wrapper)
      const scope = yield* Scope.fork(yield* Effect.scope)
      const { flush, send } = yield* Scope.provide(way.open(topic, wrapper.producer ?? {}), scope)
      yield* within(
        way,
        Effect.gen(function*() {
          // Closing fails the sends that wait for their partition to join a transaction, so the first one is awaited.
          const first = yield* fork(send(valueOf(0)))
          if (end === "closing" && way === ways["a transaction"]) yield* Fiber.join(first)
          const sending = [first, yield* fork(send(valueOf(1)))]
          yield* end === "flush" ? flush : Scope.close(scope, Exit.void)
          const { length } = broker.entries(topic.name)
          yield* Fiber.joinAll(sending)
          assert.lengthOf(broker.entries(topic.name), length)
        })
      )
      assert.deepStrictEqual(yield* texts(2), [textOf(0), textOf(1)])
    })
  )
}

for (const name of ["batches", "a slow codec", "a claim check"]) {
  test(`a payload of 1 MiB and a stream's larger pieces are copied, with ${name}`, function*() {
    const mib = 1024 * 1024
    const store = yield* Layer.build(slowStore)
    const { texts, topic } = yield* Effect.provideContext(topicOf(wrappers[name]), store)
    const { send, sendStream } = yield* Effect.provideContext(Producer.make({ topic }), store)
    const buffer = Buffer.alloc(mib)
    yield* Effect.forEach(["a", "b"], (text) => send(buffer.fill(text)), { concurrency: "unbounded" })
    const long = ["c", "d", "e"].map((text) => text.repeat(mib + 1)).join("")
    yield* sendStream(refilled(Buffer.from(long), mib + 1), { length: long.length })
    const sent = ["a".repeat(mib), "b".repeat(mib), long]
    assert.deepStrictEqual((yield* texts(3)).map((text, i) => text === sent[i]), [true, true, true])
  })
}

test("a codec may reuse its buffer wherever the sending fiber yields", function*() {
  const { texts, topic, valueOf } = yield* topicOf({ codec: reusing })
  const { send, sendAll } = yield* Producer.make({ topic, maxPendingMessages: 1 })
  for (const steps of upTo(8)) {
    const sends = upTo(6).map((n): Step => n < 3 ? send(valueOf(n)) : sendAll([valueOf(n)]))
    yield* Effect.provideService(
      Effect.all(sends, { concurrency: "unbounded" }),
      Scheduler.MaxOpsBeforeYield,
      // With a limit below 3, no fiber of Effect 4.1 makes progress.
      steps + 3
    )
    assert.sameMembers(yield* texts(6), upTo(6).map((n) => textOf(n)))
  }
})

test("encodedAs(\"topic\") sends the bytes of the call while it asks for the schema", function*({ broker }) {
  const texts = Topic.make("t", { codec: Codec.string })
  yield* Producer.make({ topic: texts })
  const { send } = yield* Producer.make({ topic: Topic.make("t", { codec: Codec.encodedAs("topic") }) })
  const buffer = Buffer.alloc(1)
  yield* Effect.forEach(["a", "b"], (text) => send(buffer.fill(text)), { concurrency: "unbounded" })
  assert.deepStrictEqual((yield* broker.messages(texts)).map(({ value }) => value), ["a", "b"])
})

for (const name of ["batches", "a claim check", "a codec behind an effect"]) {
  test(`a sink of long arrays stops before the array with a refused value, with ${name}`, function*({ broker }) {
    const { topic, valueOf } = yield* topicOf(wrappers[name])
    const { flush, sink } = yield* Producer.make({ topic, maxPendingMessages: 10_000 })
    const values = upTo(3001).map((n) => n === 2990 ? "no bytes" : valueOf(n, 8))
    yield* Effect.flip(
      Stream.run(Stream.fromArrays(values.slice(0, 10), values.slice(10, 3000), values.slice(3000)), sink)
    )
    yield* flush
    assert.lengthOf(yield* broker.messages(topic), 10)
  })
}

it("with promises, sendStream sends the bytes of a refilled array or iterator", async () => {
  const { client, sent } = await setUp()
  const { topic } = claimsInMemory()
  const { sendStream } = await client.createMultiProducer({ codec: topic.codec })
  const buffer = Buffer.alloc(200)
  await Promise.all([0, 1].map((n) => sendStream(topic.name, buffer.fill(textOf(n)), { length: 200 })))
  await sendStream(topic.name, Stream.toAsyncIterable(refilled(Buffer.from(textOf(2)))), { length: 200 })
  assert.sameMembers(await sent(topic), upTo(3).map((n) => textOf(n)))
})

test("encodeStream may reuse the buffer of its payload", function*() {
  const { texts, topic, valueOf } = yield* topicOf(wrappers["a codec that collects a stream"])
  const { sendStream } = yield* Producer.make({ topic, maxPendingMessages: 1 })
  yield* Effect.forEach(upTo(3), (n) => sendStream(Stream.succeed(valueOf(n)), { length: 200 }), {
    concurrency: "unbounded"
  })
  assert.sameMembers(yield* texts(3), upTo(3).map((n) => textOf(n)))
})

class Labelled extends Uint8Array {
  #label = ""
  get label() {
    return this.#label
  }
  set label(text) {
    this.#label = text
  }
}

test("a codec gets the fields of an array that holds more than bytes", function*() {
  const codec = Codec.make<any>({ ...Codec.bytes, encode: (it) => Codec.string.encode((it.payload ?? it).label) })
  const arrays = [new Labelled(1), Buffer.alloc(1)].map((bytes) => Object.assign(bytes, { label: "a" }))
  for (const name of ["send", "sendAll", "the outbox", "makeMulti's send", "makeMulti's sendAll"]) {
    const { texts, topic } = yield* topicOf({ codec })
    const { send } = yield* ways[name].open(topic, {})
    // While its producer opens, `makeMulti` copies a bare array of any class.
    for (const value of [...arrays.map((payload) => ({ payload })), ...arrays]) yield* send(value)
    assert.deepStrictEqual(yield* texts(4), [..."aaaa"], name)
  }
})

test("a function for the options gets the caller's array, or its copy after a refill", function*() {
  const { next, topic } = yield* topicOf({})
  const [kept, reused] = [Buffer.from("a"), Buffer.from("b")]
  const optionsOf = (bytes: Uint8Array) => ({ key: bytes === kept ? "kept" : String(bytes) })
  const encoded = yield* (yield* Producer.makeEncoder({ topic })).encodeAll([kept], optionsOf)
  assert.strictEqual(encoded[0].options.key, "kept")
  const { sendAll } = yield* Producer.makeMulti({ codec: Codec.bytes })
  const sending = yield* fork(sendAll(topic.name, [kept, reused], optionsOf))
  reused.fill("c")
  yield* Fiber.join(sending)
  assert.deepStrictEqual([(yield* next).message.key, (yield* next).message.key], ["kept", "b"])
})

test("a stopped sink has stored a beginning of each partition's share", function*({ broker }) {
  broker.createPartitionedTopic("t", 2)
  let routed = 0
  const topic = Topic.make("t", { codec: Codec.string })
  const { flush, sink } = yield* Producer.make({ topic, batching: false, routing: () => routed++ % 2 })
  const values = upTo(12).map((n) => textOf(n, n === 2 || n === 3 ? 600 : 20))
  broker.withholdReceipts()
  const sending = yield* fork(Stream.run(Stream.rechunk(Stream.fromArray(values), 2), sink))
  yield* Effect.andThen(settle, Fiber.interrupt(sending))
  broker.releaseReceipts()
  yield* flush
  assert.deepStrictEqual([0, 1].map((i) => storedOn(broker, `t-partition-${i}`).map((it) => parseInt(it))), [
    [0, 2],
    [1]
  ])
}, { client: tightMemory })

test("a piece of text fails putStream, and doesn't become an empty object", function*() {
  const putting = Effect.provide(ClaimCheck.putStream(Stream.succeed("text" as never)), slowStore)
  assert.strictEqual((yield* Effect.flip(putting))._tag, "ClaimStoreError")
})
