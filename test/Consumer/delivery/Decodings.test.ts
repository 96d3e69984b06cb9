/** A decoding outlives the call that waits for it, and ends with its message. */
import { assert, describe, vi } from "@effect/vitest"
import { Context, Effect, Exit, Fiber, Option, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import { syncBuiltinESMExports } from "node:module"
import nodeZlib, { deflateSync } from "node:zlib"
import { Codec, Consumer, PulsarError, Reader, Topic } from "../../../src/index.ts"
import { fork, pass, storedOn, test } from "../../guarantees/support.ts"
import { settle, valuesOf } from "../../support/consuming.ts"
import { stepUntil } from "../../support/eventually.ts"
import { logs } from "../../support/logs.ts"
import { topicName } from "../../support/memoryClient.ts"

const Caller = Context.Reference("test/Caller", { defaultValue: () => "nobody" })
const broken = Effect.fail(new PulsarError.DecodeError({ message: "down" }))

/** A codec whose step is told how often it has run before. */
const withStep = (step: (run: number, value: string) => Effect.Effect<unknown, PulsarError.DecodeError>) => {
  const runs = { callers: [] as Array<string>, interrupted: 0 }
  const decode = (bytes: Uint8Array | null) =>
    Effect.flatMap(
      Codec.string.decode(bytes),
      (value) =>
        Effect.flatMap(Caller, (caller) => step(runs.callers.push(caller) - 1, value)).pipe(
          Effect.as(value),
          Effect.onInterrupt(() => Effect.sync(() => runs.interrupted++))
        )
    )
  return { codec: { ...Codec.string, decode }, runs }
}

/** Lets a call wait for some seconds, and then interrupts it. */
const waitFor = Effect.fnUntraced(function*<A, E>(call: Effect.Effect<A, E>, seconds: number, caller = "nobody") {
  const fiber = yield* fork(Effect.provideService(call, Caller, caller))
  yield* Effect.all([settle, TestClock.adjust(seconds * 1000), settle])
  const exit = fiber.pollUnsafe()
  yield* Fiber.interrupt(fiber)
  return exit && (yield* exit)
})

type Call = Effect.Effect<string | undefined, unknown>
type Subscribed = Consumer.Consumer<string>
const first = <E>(stream: Stream.Stream<{ readonly value: string }, E>): Call =>
  Effect.map(Stream.runHead(stream), (head) => Option.getOrThrow(head).value)
const handled = (run: (done: (value: string) => Effect.Effect<void>) => Effect.Effect<void, unknown>): Call =>
  Effect.suspend(() => {
    const values: Array<string> = []
    const running = run((value) => Effect.sync(() => void values.push(value)))
    return Effect.raceFirst(Effect.as(running, undefined), Effect.delay(Effect.sync(() => values[0]), 900))
  })

const ofConsumer: Record<string, (consumer: Subscribed) => Call> = {
  receive: (it) => Effect.map(it.receive, ({ value }) => value),
  receiveBatch: (it) => Effect.map(it.receiveBatch({ maxMessages: 1 }), (all) => all[0]?.value),
  messages: (it) => first(it.messages),
  run: (it) => handled((done) => it.run(({ value }) => done(value))),
  runBatches: (it) => handled((done) => it.runBatches(([{ value }]) => done(value), { maxMessages: 1 }))
}
const ofReader: Record<string, (reader: Reader.Reader<string>) => Call> = {
  readNext: (it) => Effect.map(it.readNext, ({ value }) => value),
  "a reader's messages": (it) => first(it.messages),
  messagesToEnd: (it) => first(it.messagesToEnd)
}

const readerOf = (codec: Codec.Codec<string>) =>
  Reader.make({ topic: Topic.make(topicName, { codec }), start: "earliest" })

describe("calls that are shorter than a decoding", () => {
  for (const name of Object.keys({ ...ofConsumer, ...ofReader })) {
    test(`${name} gets the message, which is decoded once, in its first caller's context`, function*(it) {
      const { codec, runs } = withStep(() => Effect.sleep(2500))
      it.plain("a")
      const call = name in ofReader
        ? ofReader[name](yield* readerOf(codec))
        : ofConsumer[name](yield* it.consumeAs(codec))
      yield* settle
      const results = yield* Effect.forEach(["1", "2", "3"], (caller) => waitFor(call, 1, caller))
      assert.deepStrictEqual([results, runs], [[undefined, undefined, "a"], { callers: ["1"], interrupted: 0 }])
    })
  }

  test("a decompression goes on, however long it takes", function*({ broker, consumeAs }) {
    const bytes = Buffer.alloc(1 << 20, "a")
    broker.publishRaw(topicName, { compression: 2, uncompressedSize: bytes.length }, deflateSync(bytes))
    const consumer = yield* consumeAs(Codec.bytes)
    const { inflate } = nodeZlib
    const held = vi.spyOn(nodeZlib, "inflate").mockImplementation(() => {})
    syncBuiltinESMExports()
    yield* Effect.addFinalizer(() => Effect.sync(() => (held.mockRestore(), syncBuiltinESMExports())))
    yield* Effect.replicateEffect(waitFor(consumer.receive, 40), 3)
    const calls = [...held.mock.calls]
    for (const call of calls) inflate(...call)
    assert.lengthOf(calls, 1)
    assert.isTrue(bytes.equals((yield* consumer.receive).value))
  })

  test("a group that closes at maxWait leaves its decoding to the next", function*({ consumeAs, plain }) {
    const { codec, runs } = withStep(() => Effect.sleep(70))
    for (const value of "abcde") plain(value)
    const values: Array<string> = []
    const consumer = yield* consumeAs(codec)
    yield* fork(consumer.runBatches((all) => Effect.sync(() => values.push(all.map((it) => it.value).join(""))), {
      maxWait: 100
    }))
    yield* stepUntil(TestClock.adjust(10), () => values.join("") === "abcde")
    assert.deepStrictEqual([values.length > 1, runs.callers.length, runs.interrupted], [true, 5, 0])
  })

  test("a cumulative acknowledgement spares a message whose abandoned decoding has ended", function*(it) {
    const { codec } = withStep((_, value) => Effect.sleep(value === "a" ? 2000 : 500))
    for (const value of "ab") it.plain(value)
    const consumer = yield* it.consumeAs(codec)
    yield* settle
    const [, second] = yield* Effect.all([waitFor(consumer.receive, 1), consumer.receive], { concurrency: 2 })
    yield* TestClock.adjust(2000)
    yield* Effect.all([consumer.ackCumulative(second), consumer.flushAcks, settle])
    assert.strictEqual(it.broker.backlog(topicName, "s"), 1)
    assert.strictEqual((yield* consumer.receive).value, "a")
  })
})

describe("an abandoned decoding", () => {
  test("is started again after 30 s, and then after twice as long", function*({ consumeAs, plain }) {
    const { codec, runs } = withStep(() => Effect.sleep("100 seconds"))
    plain("a")
    const consumer = yield* consumeAs(codec)
    let seconds = 0
    while ((yield* waitFor(consumer.receive, 10, `${seconds}`)) === undefined) seconds += 10
    assert.deepStrictEqual([seconds, runs], [200, { callers: ["0", "40", "110"], interrupted: 2 }])
  })

  test("is not started again while a call waits, or once it has a result", function*({ consumeAs, plain }) {
    const { codec, runs } = withStep(() => Effect.sleep("100 seconds"))
    for (const value of "ab") plain(value)
    const consumer = yield* consumeAs(codec)
    assert.strictEqual((yield* waitFor(consumer.receive, 100))?.value, "a")
    yield* waitFor(consumer.receive, 1)
    yield* TestClock.adjust("1 hour")
    assert.strictEqual((yield* consumer.receive).value, "b")
    assert.lengthOf(runs.callers, 2)
  })

  test("that hangs draws the warning of a stalled codec", function*({ consumeAs, plain }) {
    const { lines, within } = logs()
    plain("a")
    const consumer = yield* within(consumeAs(withStep(() => Effect.never).codec, { stalledAfter: "20 seconds" }))
    yield* fork(Effect.forever(Effect.timeoutOption(consumer.receive, 1500)))
    yield* Effect.andThen(settle, TestClock.adjust("25 seconds"))
    assert.match(lines.join(), /the codec has been decoding message/)
  })

  for (const [when, pause] of [["while the next call waits", 0], ["before the next call", 5000]] as const) {
    test(`that fails ${when} is tried once more, by that call`, function*({ consumeAs, plain }) {
      const { codec, runs } = withStep((run) => Effect.andThen(Effect.sleep(2000), run === 0 ? broken : Effect.void))
      plain("a")
      const consumer = yield* consumeAs(codec, { onUndecodable: "ack" })
      yield* waitFor(consumer.receive, 1, "first")
      yield* TestClock.adjust(pause)
      const message = yield* waitFor(consumer.receive, 5, "next")
      assert.deepStrictEqual([message?.value, message?.redeliveryCount, runs.callers], ["a", 0, ["first", "next"]])
    })
  }

  test("counts its second failure, although that caller has left too", function*({ plain }) {
    const { codec, runs } = withStep(() => Effect.andThen(Effect.sleep(1500), broken))
    plain("a")
    const read = Effect.flip((yield* readerOf(codec)).readNext)
    const errors = yield* Effect.forEach([1, 2, 3], () => waitFor(read, 1))
    assert.deepStrictEqual(errors.map((it) => it?.reason._tag), [undefined, undefined, "DecodeError"])
    assert.lengthOf(runs.callers, 2)
  })

  test("is not tried again if its caller has seen the failure", function*({ plain }) {
    const { codec, runs } = withStep(() => Effect.andThen(Effect.sleep(500), broken))
    plain("a")
    assert.isDefined(yield* waitFor(Effect.flip((yield* readerOf(codec)).readNext), 1))
    assert.lengthOf(runs.callers, 1)
  })

  test("goes on when another topic of its consumer is unloaded", function*({ broker, consumeAs, plain }) {
    const { codec, runs } = withStep(() => Effect.sleep(2500))
    plain("a")
    const topic = [topicName, "other"].map((name) => Topic.make(name, { codec }))
    const consumer = yield* consumeAs(codec, { topic })
    yield* waitFor(consumer.receive, 1, "first")
    broker.unload("other")
    yield* waitFor(Effect.void, 1)
    const message = yield* waitFor(consumer.receive, 1, "next")
    assert.deepStrictEqual([message?.value, runs], ["a", { callers: ["first"], interrupted: 0 }])
  })

  for (
    const [how, end, interrupted] of [["fails", Effect.fail("no"), 1], ["is interrupted", Effect.never, 0]] as const
  ) {
    test(
      `${interrupted ? "ends" : "goes on"} if a Stream with an unsettled message ${how}`,
      function*({ consumeAs, plain }) {
        const { codec, runs } = withStep((_, value) => Effect.sleep(value === "b" ? 5000 : 0))
        for (const value of "ab") plain(value)
        const { messages, receive } = yield* consumeAs(codec)
        const buffered = Stream.buffer(messages, { capacity: 8 })
        yield* waitFor(Effect.ignore(Stream.runForEach(buffered, () => Effect.delay(end, 500))), 1)
        assert.deepStrictEqual(valuesOf((yield* waitFor(Effect.replicateEffect(receive, 2), 6))!), ["a", "b"])
        assert.strictEqual(runs.interrupted, interrupted)
      }
    )
  }

  test("ends if its message was acknowledged meanwhile", function*({ consumeAs, plain }) {
    const { codec, runs } = withStep((run) => run === 1 ? Effect.never : Effect.void)
    for (const value of "ab") plain(value)
    const consumer = yield* consumeAs(codec)
    const { messageId } = Option.getOrThrow(yield* Stream.runHead(consumer.messages))
    yield* waitFor(consumer.receive, 1)
    yield* consumer.ack(messageId)
    assert.deepStrictEqual([(yield* waitFor(consumer.receive, 1))?.value, runs.interrupted], ["b", 1])
  })
})

describe.each([["abandoned", false], ["awaited", true]])("an %s decoding", (_, isAwaited) => {
  const hanging = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>> = {}) {
    const { codec, runs } = withStep((run) => run === 0 ? Effect.sleep("20 seconds") : Effect.void)
    const scope = yield* Scope.fork(yield* Effect.scope)
    const topic = Topic.make(topicName, { codec })
    const consumer = yield* Scope.provide(
      Consumer.make<string>({ topic, subscription: "s", initialPosition: "earliest", ...options }),
      scope
    )
    const waiting = yield* fork(consumer.receive)
    yield* settle
    if (!isAwaited) yield* Fiber.interrupt(waiting)
    const next = Effect.map(isAwaited ? Fiber.join(waiting) : consumer.receive, ({ value }) => value)
    return { close: Scope.close(scope, Exit.void), consumer, next, runs }
  })

  test("ends at a close", function*({ plain }) {
    plain("a")
    const { close, next, runs } = yield* hanging()
    yield* Effect.andThen(close, settle)
    assert.deepStrictEqual([(yield* Effect.flip(next)).reason._tag, runs.interrupted], ["AlreadyClosedError", 1])
  })

  for (const durable of [true, false]) {
    test(`ends at a seek, with durable: ${durable}`, function*({ plain }) {
      plain("a")
      const { consumer, next, runs } = yield* hanging({ durable })
      yield* waitFor(consumer.seek("latest"), 1)
      assert.strictEqual(runs.interrupted, 1)
      plain("b")
      assert.strictEqual(yield* waitFor(next, 1), "b")
    })

    test(`delivers its message once after a reconnect, with durable: ${durable}`, function*({ broker, plain }) {
      plain("a")
      const { consumer, next, runs } = yield* hanging({ durable })
      broker.dropConnections()
      yield* waitFor(Effect.void, 1)
      // A non-durable subscription resumes after a message that a call has taken.
      assert.strictEqual(runs.interrupted, durable || !isAwaited ? 1 : 0)
      assert.deepStrictEqual([yield* waitFor(next, 20), yield* waitFor(consumer.receive, 1)], ["a", undefined])
    })
  }
})

test("a decoding that fails after a reconnect makes a dead letter on a non-persistent topic", function*(it) {
  const { codec } = withStep(() => Effect.andThen(Effect.sleep("5 seconds"), broken))
  const name = "non-persistent://public/default/t"
  const consumer = yield* it.consumeAs(codec, {
    topic: Topic.make(name, { codec }),
    type: "shared",
    onUndecodable: "deadLetter",
    deadLetter: { topic: "letters" }
  })
  yield* Effect.andThen(fork(consumer.receive), settle)
  it.broker.publishRaw(name, {}, "a")
  yield* settle
  it.broker.dropConnections()
  yield* pass(6)
  assert.deepStrictEqual(storedOn(it.broker, "letters"), ["a"])
})

test("a reader keeps a batched message that is put back after a reconnect", function*({ batch, broker }) {
  const { codec } = withStep((_, value) => Effect.sleep(value === "a" ? 5000 : 0))
  batch(["a", "b", "c"])
  const { readNext } = yield* readerOf(codec)
  yield* fork(Effect.delay(Effect.sync(() => broker.dropConnections()), 500))
  const waiting = yield* fork(readNext)
  yield* Effect.andThen(pass(3), Fiber.interrupt(waiting))
  assert.deepStrictEqual(valuesOf((yield* waitFor(Effect.replicateEffect(readNext, 2), 6))!), ["a", "b"])
})

for (const [seconds, order] of [[0.5, ["released", "closed"]], [3, ["closed", "released"]]] as const) {
  test(`a close waits a second for a step's finalizer that takes ${seconds} s`, function*({ consumeAs, plain }) {
    const events: Array<string> = []
    const release = Effect.delay(Effect.sync(() => events.push("released")), seconds * 1000)
    plain("a")
    yield* fork(Effect.scoped(Effect.gen(function*() {
      yield* Effect.addFinalizer(() => Effect.sync(() => events.push("closed")))
      const consumer = yield* consumeAs(withStep(() => Effect.ensuring(Effect.never, release)).codec)
      yield* Effect.andThen(Effect.forkScoped(consumer.run(() => Effect.void)), Effect.sleep(2000))
    })))
    yield* pass(7)
    assert.deepStrictEqual(events, [...order])
  })
}

describe("a codec that transfers its payload's buffer", () => {
  const transferring = (step: (run: number) => Effect.Effect<unknown, PulsarError.DecodeError>) => {
    const lengths: Array<number> = []
    const decode = (bytes: Uint8Array | null) => {
      const moved = structuredClone(bytes!, { transfer: [bytes!.buffer as ArrayBuffer] })
      return Effect.as(step(lengths.push(moved.length) - 1), moved.length)
    }
    return { codec: { ...Codec.int32, schemaInfo: undefined, decode }, lengths }
  }
  const parts = ["a".repeat(100_000), "b".repeat(100_000)]
  const options = { type: "shared", nackDelay: 100, onUndecodable: "ack" } as const

  for (const decodeConcurrency of [1, 4]) {
    test(`outlives its call, with decodeConcurrency ${decodeConcurrency}`, function*({ chunk, consumeAs }) {
      const { codec, lengths } = transferring(() => Effect.sleep(1500))
      for (const uuid of "uvwx") for (const id of [0, 1]) chunk(uuid, id, parts)
      const consumer = yield* consumeAs(codec, { ...options, decodeConcurrency })
      const got = (yield* Effect.replicateEffect(waitFor(consumer.receive, 1), 8)).filter((it) => it !== undefined)
      assert.deepStrictEqual([got.map((it) => it.redeliveryCount), lengths.length], [[0, 0, 0, 0], 4])
    })
  }

  test("gets a redelivery instead of a second try with no bytes", function*({ chunk, consumeAs }) {
    const { codec, lengths } = transferring((run) =>
      Effect.andThen(Effect.sleep(1500), run === 0 ? broken : Effect.void)
    )
    for (const id of [0, 1]) chunk("u", id, parts)
    const consumer = yield* consumeAs(codec, options)
    const got = (yield* Effect.replicateEffect(waitFor(consumer.receive, 1), 6)).filter((it) => it !== undefined)
    assert.deepStrictEqual([got.map((it) => it.redeliveryCount), lengths], [[1], [200_000, 200_000]])
  })
})
