/**
 * Schemas with slow steps on a topic: order, back pressure, closing, the topic's schemas, and undecodable messages.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Latch, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Producer,
  type PulsarClient,
  Reader,
  TableView,
  Topic,
  TopicSchema
} from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { stepUntil } from "../../support/eventually.ts"
import { logs } from "../../support/logs.ts"
import { outcomeOf, produce, read, readDeliveries, subscribe, versionOf, write } from "../topics.ts"
import { formats, wait, withStep } from "./steps.ts"

type Program<A> = Effect.Effect<A, unknown, PulsarClient.PulsarClient | TestBroker.TestBroker | Scope.Scope>
const test = (title: string, body: (lines: ReadonlyArray<string>) => Generator<Program<unknown>, void>) =>
  it.effect(title, () => {
    const { lines, within } = logs()
    return Effect.gen(() => body(lines)).pipe(
      Effect.scoped,
      Effect.provide([TestBroker.layer(), ClaimCheckStore.layerMemory]),
      within
    )
  })

/** Moves the clock until a fiber has ended. */
const finish = <A, E>(fiber: Fiber.Fiber<A, E>, step = 50) =>
  Effect.andThen(stepUntil(TestClock.adjust(step), () => fiber.pollUnsafe() !== undefined), Fiber.join(fiber))
const inTime = <A>(program: Program<A>) => Effect.flatMap(Effect.forkChild(program), finish)

const numbered = (work: (n: number) => Effect.Effect<unknown>) => Schema.Struct({ n: withStep(Schema.Int, work) })
const numbers = [0, 1, 2, 3, 4, 5, 6, 7]

/** Work that hangs until its gate opens. */
const gated = () => {
  const [entered, gate] = [Latch.makeUnsafe(), Latch.makeUnsafe()]
  const calls = { started: 0, interrupted: 0 }
  const schema = numbered(() => {
    calls.started++
    return Effect.onInterrupt(Effect.andThen(entered.open, gate.await), () => Effect.sync(() => calls.interrupted++))
  })
  return { entered, gate, calls, schema }
}

type AnyCodec = Codec.Codec<any>
const pair = (n: number) => ({ key: "k", value: { n } })
const wrappers: ReadonlyArray<[string, (codec: AnyCodec) => AnyCodec, (n: number) => unknown]> = [
  ["alone", (codec) => codec, (n) => ({ n })],
  ["in a pair", (codec) => Codec.keyValue(Codec.string, codec), pair],
  ["in a claim check", (codec) => Codec.nullable(ClaimCheck.wrap(codec, { threshold: 1 })), (n) => ({ n })]
]

/** Each opens a resource, and returns the effect that passes its values to `see`. */
const ways: Record<
  string,
  (codec: AnyCodec, see: (it: { readonly value: unknown }) => Effect.Effect<unknown>) => Program<Program<unknown>>
> = {
  receive: (codec, see) => Effect.map(subscribe("t", codec), (it) => Effect.forever(Effect.flatMap(it.receive, see))),
  receiveBatch: (codec, see) =>
    Effect.map(
      subscribe("t", codec),
      (it) => Effect.forever(Effect.flatMap(it.receiveBatch({ maxWait: 5 }), Effect.forEach(see)))
    ),
  messages: (codec, see) => Effect.map(subscribe("t", codec), (it) => Stream.runForEach(it.messages, see)),
  run: (codec, see) => Effect.map(subscribe("t", codec), (it) => it.run(see, { concurrency: 4 })),
  runBatches: (codec, see) =>
    Effect.map(subscribe("t", codec), (it) => it.runBatches((all) => Effect.forEach(all, see, { discard: true }))),
  reader: (codec, see) =>
    Effect.map(
      Reader.make({ topic: Topic.make("t", { codec }), start: "earliest" }),
      (it) => Stream.runForEach(it.messages, see)
    )
}

describe.each(formats)("a slow schema on a topic of %s", (format) => {
  describe.each(wrappers)("%s", (_, wrap, valueOf) => {
    const codecOf = (schema: ReturnType<typeof numbered>) => Effect.map(Codec.effectful(format, schema), wrap)
    const values = numbers.map(valueOf)

    test("messages keep their order, although later steps end sooner", function*() {
      const codec = yield* codecOf(numbered((n) => n % 3 === 2 ? Effect.void : Effect.sleep(8 - n)))
      const producer = yield* produce("t", codec)
      yield* inTime(Effect.forEach(values, (it) => producer.send(it, { key: "k" }), { concurrency: "unbounded" }))
      for (const [way, open] of Object.entries(ways)) {
        const seen: Array<unknown> = []
        const using = yield* Effect.forkChild(yield* open(codec, ({ value }) => Effect.sync(() => seen.push(value))))
        yield* stepUntil(TestClock.adjust(50), () => seen.length >= values.length)
        assert.deepStrictEqual(seen, values, way)
        yield* Fiber.interrupt(using)
      }
      const view = yield* inTime(TableView.make({ topic: Topic.make("t", { codec }) }))
      assert.deepStrictEqual(yield* view.get("k"), values.at(-1))
    })

    test("an interrupted send ends the step", function*() {
      const { calls, entered, schema } = gated()
      const producer = yield* produce("t", yield* codecOf(schema))
      yield* Effect.raceFirst(producer.send(values[0]), entered.await)
      yield* stepUntil(Effect.yieldNow, () => calls.interrupted === 1)
    })

    test("an interrupted receive leaves the step to the next call", function*() {
      const { calls, entered, gate, schema } = gated()
      const codec = yield* codecOf(schema)
      yield* write("t", yield* codecOf(numbered(() => wait)), ...values)
      const reader = yield* Reader.make({ topic: Topic.make("t", { codec }), start: "earliest" })
      const all = [(yield* subscribe("t", codec)).receive, reader.readNext]
      for (const call of all) {
        yield* entered.close
        yield* Effect.raceFirst(call, entered.await)
      }
      yield* gate.open
      for (const next of all) assert.deepStrictEqual((yield* next).value, values[0])
      assert.deepStrictEqual(calls, { started: 2, interrupted: 0 })
    })

    test(`the synchronous codec's message is nacked in spite of onUndecodable: "ack"`, function*(lines) {
      let isCached = false
      const schema = numbered(() => isCached ? Effect.void : wait).check(Schema.makeFilter(({ n }) => n > 0))
      yield* write("t", yield* codecOf(numbered(() => wait)), values[0], values[1])
      const codec = wrap(format === "json" ? Codec.json(schema) : Codec.avro(schema))
      const consumer = yield* subscribe("t", codec, { type: "shared", onUndecodable: "ack", nackDelay: 100 })
      const receiving = yield* Effect.forkChild(consumer.receive)
      const skipped = () => lines.filter((line) => line.includes("is skipped"))
      yield* stepUntil(Effect.yieldNow, () => skipped().length === 2)
      for (const line of skipped()) assert.include(line, "make the codec with Codec.effectful; it is nacked")
      isCached = true
      assert.deepStrictEqual((yield* finish(receiving)).value, values[1])
      assert.include(skipped()[2], "it is dropped")
    })

    test(`a message whose step dies is nacked in spite of onUndecodable: "ack"`, function*(lines) {
      const outages = [
        Effect.promise(() => Promise.reject(new Error("down"))),
        Effect.orDie(Effect.tryPromise(() => Promise.reject("down")))
      ]
      const schema = numbered(() => outages.pop() ?? wait).check(Schema.makeFilter(({ n }) => n > 0))
      yield* write("t", yield* codecOf(numbered(() => wait)), values[0], values[1])
      const codec = yield* codecOf(schema)
      const consumer = yield* subscribe("t", codec, { type: "shared", onUndecodable: "ack", nackDelay: 100 })
      const receiving = yield* Effect.forkChild(consumer.receive)
      const skipped = () => lines.filter((line) => line.includes("is skipped"))
      yield* stepUntil(Effect.yieldNow, () => skipped().length === 2)
      for (const line of skipped()) assert.include(line, "down; it is nacked")
      assert.deepStrictEqual((yield* finish(receiving)).value, values[1])
      assert.include(skipped()[2], "it is dropped")
    })

    test(
      `a message whose step or codec interrupts itself is nacked in spite of onUndecodable: "ack"`,
      function*(lines) {
        const healthy = yield* Codec.effectful(format, numbered(() => wait))
        const interruptions = [Effect.interrupt, Effect.andThen(wait, Effect.interrupt)]
        let left: typeof interruptions = []
        const step = () => left.pop() ?? wait
        const own = Codec.make({ ...healthy, decode: (...args) => Effect.andThen(step(), healthy.decode(...args)) })
        for (const [topic, codec] of [["step", yield* codecOf(numbered(step))], ["own", wrap(own)]] as const) {
          yield* write(topic, wrap(healthy), values[0])
          left = [...interruptions]
          const consumer = yield* subscribe(topic, codec, { type: "shared", onUndecodable: "ack", nackDelay: 100 })
          const received = yield* inTime(Effect.timeout(consumer.receive, "1 minute"))
          assert.deepStrictEqual([received.value, received.redeliveryCount], [values[0], interruptions.length])
        }
        assert.isEmpty(lines.filter((line) => line.includes("it is dropped")))
      }
    )
  })

  test("reads an older version, and is refused or reported where it doesn't fit the topic", function*() {
    const { fields } = numbered(() => wait)
    const old = yield* Codec.effectful(format, Schema.Struct(fields))
    const added = Schema.NullOr(Schema.String).pipe(Schema.withDecodingDefault(Effect.as(wait, "default")))
    const next = yield* Codec.effectful(format, Schema.Struct({ added, ...fields }))
    yield* write("t", old, { n: 1 })
    yield* write("t", next, { n: 2, added: "a" })
    assert.deepStrictEqual(yield* read("t", next, 2), [{ n: 1, added: "default" }, { n: 2, added: "a" }])
    assert.deepStrictEqual(yield* read("t", old, 2), [{ n: 1 }, { n: 2 }])

    const Other = Schema.Struct({ n: withStep(Schema.Boolean, () => wait) })
    for (const options of [{}, { register: false }]) {
      const codec = yield* Codec.effectful(format, Other, options)
      assert.strictEqual((yield* Effect.flip(produce("t", codec))).reason._tag, "IncompatibleSchemaError")
      const twin = format === "json" ? Codec.json(Other, options) : Codec.avro(Other, options)
      assert.deepStrictEqual(
        yield* TopicSchema.check(Topic.make("t", { codec })),
        yield* TopicSchema.check(Topic.make("t", { codec: twin }))
      )
    }
  })

  test("writes by the topic's definition and time unit, also in a pair", function*() {
    const schema = Schema.Struct({ at: Schema.Date, ...numbered(() => wait).fields })
    const value = { key: "k", value: { at: new Date(1_700_000_000_123), n: 1 } }
    const all = format === "avro"
      ? [{ jsr310: true }, {}, { register: false }]
      : [{ javaForms: true }, { register: false }]
    for (const options of all) {
      const codec = Codec.keyValue(Codec.string, yield* Codec.effectful(format, schema, options), {
        encoding: "separated"
      })
      yield* write("t", codec, value)
      assert.deepStrictEqual(yield* read("t", codec, 1), [value])
    }
    const stored = yield* readDeliveries("t", Codec.bytes, all.length)
    for (const it of stored) assert.deepStrictEqual([versionOf(it), outcomeOf(it)], [0, outcomeOf(stored[0])])
  })

  test("a step's defect is reported as the codec's, and not as the value's", function*() {
    const codec = yield* Codec.effectful(
      format,
      numbered(() => Effect.andThen(wait, Effect.die(new Error("no vault"))))
    )
    assert.include((yield* Effect.flip(write("t", codec, { n: 1 }))).message, "the codec died: Error: no vault")
    yield* write("t", yield* Codec.effectful(format, numbered(() => wait)), { n: 1 })
    assert.deepStrictEqual(yield* read("t", codec, 1), ["the codec died: Error: no vault"])
  })
})

describe("a step that hangs", () => {
  const plain = Codec.avro(Schema.Struct({ n: Schema.Int }))
  const values = numbers.map((n) => ({ n }))

  for (const [way, open] of Object.entries(ways)) {
    test(`holds back the later messages of ${way}, and a close ends it`, function*() {
      const { calls, entered, schema } = gated()
      yield* write("t", plain, ...values)
      const scope = yield* Scope.make()
      const using = yield* Effect.forkChild(
        Effect.exit(yield* Scope.provide(open(yield* Codec.effectful("avro", schema), Effect.die), scope))
      )
      yield* entered.await
      yield* TestClock.adjust("1 second")
      assert.strictEqual(calls.started - calls.interrupted, 1)
      yield* Scope.close(scope, Exit.void)
      const exit = yield* Fiber.join(using)
      if (!way.startsWith("run")) {
        assert.nestedPropertyVal(Exit.findErrorOption(exit), "value.reason._tag", "AlreadyClosedError")
      }
      assert.strictEqual(calls.interrupted, calls.started)
    })
  }

  for (const way of ["run", "runBatches"] as const) {
    test(`ends when the consumer of ${way} unsubscribes`, function*() {
      const { calls, entered, schema } = gated()
      yield* write("t", plain, ...values)
      const consumer = yield* subscribe("t", yield* Codec.effectful("avro", schema))
      const running = yield* Effect.forkChild(Effect.timeout(consumer[way](Effect.die), "1 minute"))
      yield* entered.await
      yield* consumer.unsubscribe
      assert.nestedPropertyVal(yield* Effect.flip(finish(running, 1000)), "reason._tag", "AlreadyClosedError")
      assert.strictEqual(calls.interrupted, calls.started)
    })
  }

  test("costs one fiber for each message in run", function*() {
    const fibers = new Set<number>()
    const note = Effect.map(Effect.fiberId, (id) => fibers.add(id))
    yield* write("t", plain, values[0], values[1])
    const consumer = yield* subscribe("t", yield* Codec.effectful("avro", numbered(() => Effect.andThen(wait, note))))
    let handled = 0
    yield* Effect.forkScoped(consumer.run(() => Effect.map(note, () => handled++)))
    yield* stepUntil(Effect.yieldNow, () => handled === 2)
    assert.strictEqual(fibers.size, 1 + handled)
  })

  test("ends when its table view closes", function*() {
    const { calls, entered, schema } = gated()
    const codec = yield* Codec.effectful("avro", schema)
    const producer = yield* produce("t", plain)
    yield* Effect.scoped(
      Effect.all([
        TableView.make({ topic: Topic.make("t", { codec }) }),
        producer.send({ n: 1 }, { key: "k" }),
        entered.await
      ])
    )
    assert.deepStrictEqual(calls, { started: 1, interrupted: 1 })
  })

  test("holds back a producer's source, and ends when the producer has closed", function*(lines) {
    const { calls, entered, schema } = gated()
    const topic = Topic.make("t", { codec: yield* Codec.effectful("avro", schema) })
    const scope = yield* Scope.make()
    const producer = yield* Scope.provide(Producer.make({ topic, sendTimeout: 0, maxPendingMessages: 10 }), scope)
    const sending = yield* Effect.forkChild(
      Effect.flip(Stream.run(Stream.forever(Stream.fromArray(values)), producer.sink))
    )
    yield* entered.await
    yield* TestClock.adjust("1 second")
    assert.isAtMost(calls.started, 32)
    yield* finish(yield* Effect.forkChild(Scope.close(scope, Exit.void)), 5000)
    yield* Fiber.join(sending)
    assert.strictEqual(calls.interrupted, calls.started)
    assert.match(lines.join("\n"), /closing waits for sends that are not queued yet/)
  })
})
