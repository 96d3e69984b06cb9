/** Claims are fetched before their turn, and nothing but the speed shows it. */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, describe } from "@effect/vitest"
import { Context, Effect, Fiber, FileSystem, Layer, Stream } from "effect"
import { TestClock } from "effect/testing"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { deflateSync } from "node:zlib"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  type Consumer,
  Producer,
  PulsarError,
  Reader,
  TableView,
  Topic
} from "../../../src/index.ts"
import { finish, ways } from "../../guarantees/receivingWays.ts"
import { fork, test } from "../../guarantees/support.ts"
import { flowsOf, receive, settle, type Stage, valuesOf } from "../../support/consuming.ts"
import { DistantStore } from "../../support/distantStore.ts"
import { stepUntil } from "../../support/eventually.ts"
import { topicName } from "../../support/memoryClient.ts"

/** Values of ten bytes. */
const numbered = (count: number) => Array.from({ length: count }, (_, i) => `${i}`.padStart(10, "0"))
const numbersOf = (values: ReadonlyArray<string>) => values.map(Number)
const range = (from: number, to: number) => numbersOf(numbered(to + 1)).slice(from)

const backlog = ({ broker }: Pick<Stage, "broker">, count: number, inner = Codec.string) => {
  const distant = new DistantStore()
  const values = numbered(count)
  for (const value of values) broker.publishRaw(topicName, { partitionKey: value }, distant.claim(value))
  const codec = ClaimCheck.wrap(inner, { store: distant.store, threshold: 0 })
  return { codec, distant, topic: Topic.make(topicName, { codec }), values }
}

/** Moves the clock by round trips until an effect has ended. */
const inTrips = Effect.fnUntraced(function*<A, E, R>(effect: Effect.Effect<A, E, R>) {
  yield* settle
  const fiber = yield* fork(effect)
  yield* stepUntil(Effect.andThen(Effect.yieldNow, TestClock.adjust(40)), () => fiber.pollUnsafe() !== undefined)
  return yield* Fiber.join(fiber)
})

const refusal = Effect.die(Object.assign(new Error("no"), { code: "AccessDenied" }))

describe("64 objects at once, each once, in order", () => {
  const check = (distant: DistantStore, got: ReadonlyArray<unknown>, values: ReadonlyArray<string>) =>
    assert.deepStrictEqual([got, distant.gets, distant.mostAtOnce], [values, values, 64])

  for (const [name, way] of Object.entries(ways)) {
    test(name, function*(it) {
      const { distant, topic, values } = backlog(it, 140)
      const got: Array<string> = []
      yield* way(it.broker, { topic, subscription: "s", initialPosition: "earliest" }, (it) => got.push(it.value))
      yield* stepUntil(Effect.andThen(Effect.yieldNow, TestClock.adjust(20)), () => got.length >= values.length)
      check(distant, got, values)
    })
  }

  test("a reader", function*(it) {
    const { distant, topic, values } = backlog(it, 140)
    const reader = yield* Reader.make({ topic, start: "earliest" })
    check(distant, valuesOf(yield* inTrips(Stream.runCollect(reader.messagesToEnd))), values)
  })

  for (const onUndecodable of ["skip", "fail"] as const) {
    test(`a table view with "${onUndecodable}"`, function*(it) {
      const { distant, topic, values } = backlog(it, 140)
      const view = yield* inTrips(TableView.make({ topic, onUndecodable }))
      check(distant, [...(yield* view.entries).values()], values)
    })
  }

  type Wrap = (claims: Codec.Codec<string>) => Codec.Codec<any>
  const pair = (value: string) => ({ key: "k", value })
  const forms: ReadonlyArray<[string, Wrap, Partial<Producer.Options<unknown>>, ((value: string) => unknown)?]> = [
    ["in batches", (it) => it, { batching: { maxMessages: 7 } }],
    ["compressed", (it) => it, { batching: false, compression: "zlib" }],
    ["in Codec.nullable", Codec.nullable, {}],
    ["in a pair", (it) => Codec.keyValue(Codec.string, it), {}, pair],
    ["in a separated pair", (it) => Codec.keyValue(Codec.string, it, { encoding: "separated" }), {}, pair]
  ]
  for (const [name, wrap, options, toValue = (value: string) => value] of forms) {
    test(name, function*({ consumeAs }) {
      const [distant, values] = [new DistantStore(), numbered(140)]
      const codec = wrap(ClaimCheck.wrap(Codec.string, { threshold: 0 }))
      const provided = Effect.provideService(ClaimCheckStore.ClaimCheckStore, distant.store)
      const producer = yield* provided(Producer.make({ ...options, topic: Topic.make(topicName, { codec }) }))
      yield* finish(producer.sendAll(values.map(toValue)))
      const got = valuesOf(yield* inTrips(receive(yield* provided(consumeAs(codec)), values.length)))
      check(distant, got.map((it) => it.value ?? it), values)
    })
  }

  test("between many inline values", function*({ broker, consumeAs }) {
    const [distant, values] = [new DistantStore(), numbered(200)]
    const isClaim = (value: string) => Number(value) % 100 >= 90
    for (const value of values) broker.publishRaw(topicName, {}, isClaim(value) ? distant.claim(value) : value)
    const consumer = yield* consumeAs(ClaimCheck.wrap(Codec.string, { store: distant.store }))
    yield* inTrips(receive(consumer, 46))
    assert.deepStrictEqual(numbersOf(distant.gets), [90])
    yield* inTrips(receive(consumer, 154))
    assert.deepStrictEqual([distant.gets, distant.mostAtOnce], [values.filter(isClaim), 10])
  })

  test("the file store", function*() {
    const folder = mkdtempSync(join(tmpdir(), "claims-"))
    yield* Effect.addFinalizer(() => Effect.sync(() => rmSync(folder, { recursive: true })))
    const services = yield* Layer.build(NodeServices.layer)
    const files = Context.get(services, FileSystem.FileSystem)
    let reads = 0
    const counting = { ...files, readFile: (path: string) => Effect.suspend(() => (reads++, files.readFile(path))) }
    const store = yield* Effect.provide(ClaimCheckStore.ClaimCheckStore, ClaimCheckStore.layerFileSystem({ folder }))
      .pipe(Effect.provideContext(Context.add(services, FileSystem.FileSystem, counting)))
    const topic = Topic.make(topicName, { codec: ClaimCheck.wrap(Codec.string, { store, threshold: 0 }) })
    yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbered(6))
    const reader = yield* Reader.make({ topic, start: "earliest" })
    yield* settle
    reads = 0
    yield* Effect.replicateEffect(reader.readNext, 3)
    yield* stepUntil(Effect.yieldNow, () => reads === 5)
  })
})

describe("the window", () => {
  test("is empty at first and after a seek, and grows with each delivered message", function*(it) {
    const { codec, distant } = backlog(it, 60)
    const consumer = yield* it.consumeAs(codec)
    for (const _ of ["at first", "after a seek"]) {
      yield* settle
      assert.isEmpty(distant.gets)
      const fetched = yield* Effect.replicateEffect(
        Effect.map(inTrips(consumer.receive), () => distant.gets.length),
        17
      )
      assert.deepStrictEqual(fetched, range(0, 16).map((i) => 2 * i + 1))
      distant.before = () => Effect.never
      yield* inTrips(consumer.receive)
      yield* finish(consumer.seek("earliest"))
      assert.isEmpty(distant.running)
      distant.before = () => Effect.sleep(40)
      distant.gets.length = 0
    }
  })

  test("starts no fetch without a receiving call, frees no permit and starts no ack timeout", function*(it) {
    const { codec, distant } = backlog(it, 100)
    const consumer = yield* it.consumeAs(codec, { receiverQueueSize: 40, type: "shared", ackTimeout: "5 seconds" })
    yield* consumer.ackAll(yield* inTrips(receive(consumer, 19)))
    yield* Effect.andThen(TestClock.adjust("1 minute"), settle)
    assert.deepStrictEqual([distant.gets.length, flowsOf(it.broker)], [19 + 18, [40]])
    assert.deepStrictEqual((yield* inTrips(receive(consumer, 20))).map((it) => it.redeliveryCount), Array(20).fill(0))
  })

  test("holds maxReceiveBytes, and passes over what doesn't fit or has no length", function*({ broker, consumeAs }) {
    const distant = new DistantStore()
    const values = numbered(30).map((value, i) => value.padEnd(i === 22 ? 20_000 : 3000))
    for (const [i, value] of values.entries()) {
      broker.publishRaw(topicName, {}, distant.claim(value, i === 21 ? "foreign" : undefined))
    }
    const codec = ClaimCheck.wrap(Codec.string, { store: distant.store })
    const consumer = yield* consumeAs(codec, { maxReceiveBytes: 9000 })
    yield* inTrips(receive(consumer, 21))
    assert.deepStrictEqual(numbersOf(distant.gets), [...range(0, 20), 23, 24, 25])
    assert.deepStrictEqual(valuesOf(yield* inTrips(receive(consumer, 9))), values.slice(21))
    assert.deepStrictEqual([distant.gets.length, distant.mostAtOnce], [30, 4])
  })

  test("holds 64 MiB if maxReceiveBytes is 0", function*({ broker, consumeAs }) {
    const distant = new DistantStore()
    for (const value of numbered(20)) {
      const large = `sha256-${value.padStart(64, "0")}-${32 << 20}`
      broker.publishRaw(topicName, {}, Number(value) < 10 ? value : distant.claim(value, large))
    }
    yield* inTrips(receive(yield* consumeAs(ClaimCheck.wrap(Codec.string, { store: distant.store })), 10))
    assert.deepStrictEqual(numbersOf(distant.gets), [10, 11])
  })

  test("is cancelled by a close", function*(it) {
    const { codec, distant } = backlog(it, 30)
    distant.before = (value) => Number(value) < 5 ? Effect.void : Effect.never
    yield* Effect.scoped(Effect.gen(function*() {
      const consumer = yield* it.consumeAs(codec)
      yield* inTrips(receive(consumer, 5))
      yield* inTrips(Effect.timeoutOption(consumer.receive, 100))
      assert.lengthOf(distant.running, 6)
    }))
    yield* settle
    assert.isEmpty(distant.running)
  })
})

describe("the application's code", () => {
  const Caller = Context.Reference("test/Caller", { defaultValue: () => -1 })

  test("runs at its message's turn, in the context of that call", function*(it) {
    const steps: Array<[number, number]> = []
    const decode = (bytes: Uint8Array | null) =>
      Effect.tap(Codec.string.decode(bytes), (value) => Effect.map(Caller, (it) => steps.push([Number(value), it])))
    const { codec, distant } = backlog(it, 30, { ...Codec.string, decode })
    const consumer = yield* it.consumeAs(codec)
    yield* inTrips(Effect.forEach(range(0, 9), (i) => Effect.provideService(consumer.receive, Caller, i)))
    yield* TestClock.adjust("1 second")
    assert.deepStrictEqual([steps, distant.gets.length], [range(0, 9).map((i) => [i, i]), 19])
  })

  test("gets the object of the store that its call provides", function*(it) {
    const { distant, values } = backlog(it, 10)
    const other = new DistantStore()
    other.claim(values[5])
    const consumer = yield* it.consumeAs(ClaimCheck.wrap(Codec.string))
    const from = ({ store }: DistantStore) => Effect.provideService(ClaimCheckStore.ClaimCheckStore, store)
    yield* inTrips(Effect.andThen(from(distant)(receive(consumer, 5)), from(other)(consumer.receive)))
    assert.strictEqual(other.gets[0], values[5])
  })

  const own: Record<string, (store: ClaimCheckStore.Store) => Codec.Codec<string>> = {
    "a wrapper around our store": (store) =>
      ClaimCheck.wrap(Codec.string, { store: { ...store, get: (key) => store.get(key) } }),
    "a wrapper around our codec": (store) => {
      const codec = ClaimCheck.wrap(Codec.string, { store })
      return {
        ...codec,
        decode: (bytes: Uint8Array | null, context?: Codec.DecodeContext) => codec.decode(bytes, context)
      }
    }
  }
  for (const [name, codecOf] of Object.entries(own)) {
    for (const [decodeConcurrency, most] of [[undefined, 1], [5, 5], [20, 20]] as const) {
      test(`${name} has ${most} fetches at once with decodeConcurrency ${decodeConcurrency}`, function*(it) {
        const { distant, values } = backlog(it, 60)
        const got = yield* inTrips(receive(yield* it.consumeAs(codecOf(distant.store), { decodeConcurrency }), 60))
        assert.deepStrictEqual([valuesOf(got), distant.gets, distant.mostAtOnce], [values, values, most])
      })
    }
  }

  test("with decodeConcurrency 1, only concurrent calls decode side by side", function*(it) {
    const { codec, distant } = backlog(it, 30)
    const consumer = yield* it.consumeAs(codec, { decodeConcurrency: 1 })
    yield* inTrips(receive(consumer, 10))
    assert.deepStrictEqual([distant.gets.length, distant.mostAtOnce], [10, 1])
    yield* inTrips(Effect.replicateEffect(consumer.receive, 4, { concurrency: 4 }))
    assert.deepStrictEqual([distant.gets.length, distant.mostAtOnce], [14, 4])
  })

  test("with decodeConcurrency, slow steps of compressed messages run side by side, each once", function*(it) {
    const values = numbered(12).map((value, i) => value.padEnd(i === 8 ? 2 << 20 : 2000))
    for (const value of values) {
      it.broker.publishRaw(topicName, { compression: 2, uncompressedSize: value.length }, deflateSync(value))
    }
    const steps: Array<string> = []
    const decode = (bytes: Uint8Array | null) =>
      Effect.tap(Codec.string.decode(bytes), (value) => Effect.suspend(() => Effect.sleep(steps.push(value) && 40)))
    const consumer = yield* it.consumeAs({ ...Codec.string, decode }, { decodeConcurrency: 4 })
    const got = yield* inTrips(receive(consumer, 6))
    yield* stepUntil(Effect.yieldNow, () => steps.length === 9)
    assert.isTrue(valuesOf([...got, ...yield* inTrips(receive(consumer, 6))]).join() === values.join())
    assert.sameMembers(numbersOf(steps), range(0, 11))
  })

  test("with decodeConcurrency, a synchronous codec fills a group without waiting", function*({ consume, plain }) {
    for (const value of numbered(20)) plain(value)
    const consumer = yield* consume({ decodeConcurrency: 4 })
    yield* settle
    assert.deepStrictEqual(valuesOf(yield* consumer.receiveBatch({ maxWait: 0 })), numbered(20))
  })

  test("with decodeConcurrency, a codec gets no payload that is still encrypted", function*({ consumeAs, plain }) {
    const encryptionKeys = [{ key: "k", value: new Uint8Array(1) }]
    for (const value of "abc") plain(value)
    plain("secret", { encryptionKeys })
    const seen: Array<string> = []
    const decode = (bytes: Uint8Array | null) => (seen.push(String(Buffer.from(bytes!))), Codec.string.decode(bytes))
    const consumer = yield* consumeAs({ ...Codec.string, decode }, { decodeConcurrency: 4 })
    yield* inTrips(Stream.runDrain(Stream.take(consumer.deliveries, 4)))
    assert.sameMembers(seen, [..."abc"])
  })

  test("with decodeConcurrency, a synchronous failure before a message's turn doesn't count", function*(it) {
    let handled = 0
    const early = () => new PulsarError.DecodeError({ message: "too early" })
    const decode = (bytes: Uint8Array | null) =>
      Number(Buffer.from(bytes!)) > handled ? Effect.fail(early()) : Codec.string.decode(bytes)
    for (const value of "01234") it.plain(value)
    const consumer = yield* it.consumeAs({ ...Codec.string, decode }, { decodeConcurrency: 4, onUndecodable: "ack" })
    yield* Effect.all([settle, fork(consumer.run(() => Effect.sync(() => handled++))), settle])
    assert.strictEqual(handled, 5)
  })

  test("a codec's own failure fetches nothing again", function*(it) {
    const decode = (bytes: Uint8Array | null) =>
      Effect.filterOrFail(
        Codec.string.decode(bytes),
        (it) => Number(it) !== 8,
        () => new PulsarError.DecodeError({ message: "no" })
      )
    const { codec, distant, values } = backlog(it, 20, { ...Codec.string, decode })
    yield* inTrips(receive(yield* it.consumeAs(codec, { onUndecodable: "ack" }), 19))
    assert.deepStrictEqual(distant.gets, values)
  })
})

describe.each([undefined, 16])("a failed fetch, with decodeConcurrency %s,", (decodeConcurrency) => {
  const options = { decodeConcurrency, onUndecodable: "deadLetter", type: "shared", deadLetter: {} } as const

  test("is repeated at its turn, lets the others go on, and begins the window anew", function*(it) {
    const { codec, distant, values } = backlog(it, 40)
    const timesOf = (value: string) => distant.gets.filter((it) => it === value).length
    distant.before = (value) =>
      Effect.andThen(Effect.sleep(40), value === values[14] && timesOf(value) === 1 ? refusal : Effect.void)
    const consumer = yield* it.consumeAs(codec, options)
    assert.deepStrictEqual(valuesOf(yield* inTrips(receive(consumer, 12))), values.slice(0, 12))
    yield* TestClock.adjust("1 second")
    const begun = distant.gets.length
    assert.deepStrictEqual(valuesOf(yield* inTrips(receive(consumer, 3))), values.slice(12, 15))
    assert.deepStrictEqual(distant.gets.slice(begun), [values[14]])
    assert.deepStrictEqual(valuesOf(yield* inTrips(receive(consumer, 25))), values.slice(15))
    assert.lengthOf(distant.gets, 41)
  })

  test("doesn't happen to an application's store whose link is too narrow for two", function*(it) {
    const { distant, values } = backlog(it, 8)
    const codec = ClaimCheck.wrap(Codec.string, { store: { ...distant.store, get: (key) => distant.store.get(key) } })
    // Each object needs the link for 40 of the 60 seconds that the claim check allows.
    const share = (left: number): Effect.Effect<void> =>
      left <= 0 ? Effect.void : Effect.flatMap(Effect.sleep(4000), () => share(left - 4 / distant.running.length))
    distant.before = () => share(40)
    const receiving = yield* fork(receive(yield* it.consumeAs(codec, options), 8))
    yield* Effect.andThen(settle, TestClock.adjust("15 minutes"))
    const got = yield* Fiber.join(receiving)
    assert.deepStrictEqual(got.map((it) => [it.value, it.redeliveryCount]), values.map((value) => [value, 0]))
  })

  test("blames its object after three refusals", function*(it) {
    const { distant, topic, values } = backlog(it, 30)
    let isDown = false
    distant.before = (value) =>
      Effect.flatMap(Effect.sleep(40), () => Number(value) === 9 && !isDown ? refusal : Effect.void)
    const reader = yield* Reader.make({ topic, start: "earliest", decodeConcurrency })
    yield* inTrips(Effect.replicateEffect(reader.readNext, 9))
    const errors = yield* inTrips(Effect.replicateEffect(Effect.flip(reader.readNext), 3))
    // Only the codec that runs ahead can't know that its fetch will be repeated.
    const blamed = [false, decodeConcurrency !== undefined, true]
    assert.deepStrictEqual(errors.map(({ message }) => message.includes("serves other objects")), blamed)
    isDown = true
    assert.deepStrictEqual(valuesOf(yield* inTrips(Stream.runCollect(reader.messagesToEnd))), values.slice(9))
  })

  test("counts when it fails at its turn", function*(it) {
    const { codec, distant } = backlog(it, 12)
    const missing = Effect.die(Object.assign(new Error("no"), { code: "NoSuchKey" }))
    distant.before = (value) => Effect.andThen(Effect.sleep(40), [0, 6].includes(Number(value)) ? missing : Effect.void)
    const consumer = yield* it.consumeAs(codec, { decodeConcurrency })
    const all = yield* inTrips(Stream.runCollect(Stream.take(consumer.deliveries, 12)))
    assert.deepStrictEqual(range(0, 11).filter((i) => all[i]._tag === "Undecodable"), [0, 6])
    assert.deepStrictEqual(numbersOf(distant.gets).filter((i) => i === 0 || i === 6), [0, 6, 6])
  })
})

describe("a group", () => {
  for (const isWrapped of [false, true]) {
    for (const arrival of ["before", "during"]) {
      test(
        `counts a claim of ${isWrapped ? "a wrapped" : "our"} codec that arrives ${arrival} the call by its key`,
        function*(it) {
          const distant = new DistantStore()
          const claims = ClaimCheck.wrap(Codec.string, { store: distant.store })
          const codec: Codec.Codec<string> = isWrapped
            ? {
              ...claims,
              decode: (bytes: Uint8Array | null, context?: Codec.DecodeContext) => claims.decode(bytes, context)
            }
            : claims
          const values = numbered(2).map((value) => value.padEnd(9000))
          const send = (value: string) => it.broker.publishRaw(topicName, {}, distant.claim(value))
          for (const value of values.slice(0, arrival === "before" ? 2 : 1)) send(value)
          const consumer: Consumer.Consumer<string> = yield* it.consumeAs(codec)
          const group = consumer.receiveBatch({ maxBytes: 10_000, maxWait: "1 second" })
          if (arrival === "during") yield* fork(Effect.delay(Effect.sync(() => send(values[1])), 200))
          assert.deepStrictEqual([valuesOf(yield* inTrips(group)), distant.gets], [[values[0]], [values[0]]])
          assert.deepStrictEqual([valuesOf(yield* inTrips(group)), distant.gets], [[values[1]], values])
        }
      )
    }
  }
})
