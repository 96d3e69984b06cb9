/** An outage of the client's own parts uses no attempt, however it reaches the loop. */
import { assert, describe, it } from "@effect/vitest"
import { Data, Duration, Effect, Schedule, Stream } from "effect"
import { AsyncResource } from "node:async_hooks"
import * as ClaimCheck from "../../../src/ClaimCheck.ts"
import * as Content from "../../../src/ClaimCheck/content.ts"
import * as Framing from "../../../src/ClaimCheck/framing.ts"
import { withQueues } from "../../../src/ClaimCheck/storeCalls.ts"
import * as ClaimCheckStore from "../../../src/ClaimCheckStore.ts"
import * as Codec from "../../../src/Codec.ts"
import * as Producer from "../../../src/Producer.ts"
import { PulsarClient } from "../../../src/PulsarClient.ts"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import { attempt, promiseClient, texts } from "../../guarantees/receivingWays.ts"
import { clientOf, topicName } from "../../support/memoryClient.ts"
import { after, keyed } from "../order/support.ts"
import { backlogOn, lettersOn, loops, start } from "./support.ts"

const same = assert.deepStrictEqual
const deadLetter = { topic: "dead", maxRedeliverCount: 1 }
const options = { deadLetter, nackDelay: 100 }
const orders = ["a1", "b1", "c1"]
const out = texts("out")

/** Each ends when its result has run. */
const troubles = {
  "is away": (broker: TestBroker.TestBroker) => Effect.as(broker.stop, broker.start),
  "answers no send": (broker: TestBroker.TestBroker) =>
    Effect.sync(() => {
      const answer = broker.on("SEND", "always", TestBroker.drop)
      return Effect.sync(() => (answer(), broker.closeProducer({ topic: out.name })))
    })
}

type Sends = Effect.Effect<(value: string) => Effect.Effect<unknown, unknown>, unknown, any>

const sends: Record<string, Sends> = {
  send: Effect.map(Producer.make({ topic: out }), (producer) => producer.send),
  "an unbatched send": Effect.map(Producer.make({ topic: out, batching: false }), (producer) => producer.send),
  sendAll: Effect.map(Producer.make({ topic: out }), (producer) => (value) => producer.sendAll([value])),
  sendStream: Effect.map(
    Producer.make({ topic: out }),
    (producer) => (value) => producer.sendStream(Stream.make(Buffer.from(value)), { length: value.length })
  ),
  "a send under Effect.retry": Effect.map(
    Producer.make({ topic: out, sendTimeout: 100 }),
    (producer) => (value) => Effect.retry(producer.send(value), Schedule.spaced("1 minute"))
  ),
  "a producer that the handler opens": Effect.map(
    PulsarClient,
    (client) => (value) =>
      Effect.flatMap(Producer.make({ topic: out }), (producer) => producer.send(value)).pipe(
        Effect.scoped,
        Effect.provideService(PulsarClient, client)
      )
  ),
  "a producer for many topics": Effect.map(
    Producer.makeMulti({ codec: Codec.string }),
    (producer) => (value) => producer.send("out", value)
  )
}

const withTarget = Effect.fnUntraced(function*() {
  const target = yield* TestBroker.make({ transport: "memory" })
  return { ...yield* keyed(), target, client: yield* clientOf([target]) }
})

describe("a handler's time limit", () => {
  const cases = Object.keys(sends).flatMap((way) =>
    Object.entries(troubles).map(([trouble, cause]) => ({ way, trouble, cause }))
  )

  it.effect.each(cases)("uses no attempt if the broker of $way $trouble", ({ cause, way }) =>
    Effect.gen(function*() {
      const { broker, client, consume, send, target } = yield* withTarget()
      const forward = yield* Effect.provideService(sends[way], PulsarClient, client) as Effect.Effect<
        (value: string) => Effect.Effect<unknown, unknown>
      >
      const mend = yield* cause(target)
      send(...orders)
      const consumer = yield* consume(options)
      yield* Effect.forkScoped(
        consumer.run(({ value }) => Effect.timeout(forward(value), "8 seconds"), { concurrency: 3, drainTimeout: 0 })
      )
      yield* after(25_000, 50)
      yield* mend
      yield* after(90_000, 90)
      same([lettersOn(broker), backlogOn(broker)], [0, 0])
    }))

  it.effect.each(["run", "runBatches"].flatMap((loop) => ["send", "sendAll", "many"].map((way) => ({ loop, way }))))(
    "uses no attempt with promises, under $loop with $way",
    ({ loop, way }) =>
      Effect.gen(function*() {
        const { broker, send, target } = yield* withTarget()
        const [source, sink] = [yield* promiseClient(broker), yield* promiseClient(target)]
        const producer = yield* attempt(() => sink.createProducer({ topic: out }))
        const many = yield* attempt(() => sink.createMultiProducer({ codec: Codec.string }))
        const consumer = yield* attempt(() => source.subscribe({ topic: texts("t"), subscription: "s", ...options }))
        yield* target.stop
        send(...orders)
        const handler = async () => {
          await Promise.resolve()
          await (way === "send" ? producer.send("x") : way === "many" ? many.send("out", "x") : producer.sendAll(["x"]))
        }
        const limited = { concurrency: 3, timeout: "1 second" } as const
        yield* Effect.forkScoped(
          attempt(() => loop === "run" ? consumer.run(handler, limited) : consumer.runBatches(handler, limited))
        )
        const counts = new Set<number>()
        for (let step = 0; step < 25; step++) {
          yield* after(1000, 2)
          counts.add(broker.stats(topicName).subscriptions["s"].msgBacklog)
        }
        yield* target.start
        yield* after(90_000, 90)
        same([lettersOn(broker), backlogOn(broker), counts], [0, 0, new Set([3])])
      })
  )

  const ofSilentStore = ["the application's", "the package's"].flatMap((kind) =>
    ["send", "getStream"].map((way) => ({ kind, way }))
  )

  it.effect.each(ofSilentStore)(
    "uses no attempt if $way waits for $kind claim store",
    ({ kind, way }) =>
      Effect.gen(function*() {
        const { broker, client, consume, send } = yield* withTarget()
        let isDown = true
        const bytes = Buffer.from("value")
        const answer = <A>(value: A) => Effect.suspend(() => isDown ? Effect.never : Effect.succeed(value))
        const own = ClaimCheckStore.make({
          put: () => answer(undefined),
          get: () => answer(bytes),
          has: () => answer(false),
          remove: () => answer(undefined)
        })
        const limits = { maxRequests: 8, maxBytes: Infinity, firstRequests: 1, isBuffered: false }
        const store = kind === "the package's" ? withQueues(own, { ...limits, timeout: Duration.minutes(1) }) : own
        const topic = Topic.make("out", { codec: ClaimCheck.wrap(Codec.string, { store, threshold: 1 }) })
        const producer = yield* Effect.provideService(Producer.make({ topic }), PulsarClient, client)
        const claim = Framing.claim(Content.keyOf(yield* Content.of(bytes)))
        const work: Effect.Effect<unknown, unknown> = way === "send"
          ? producer.send("value")
          : Effect.provideService(Stream.runDrain(ClaimCheck.getStream(claim)), ClaimCheckStore.ClaimCheckStore, store)
        send(...orders)
        const consumer = yield* consume(options)
        yield* Effect.forkScoped(consumer.run(() => Effect.timeout(work, "8 seconds"), { concurrency: 3 }))
        yield* after(25_000, 50)
        isDown = false
        yield* after(90_000, 90)
        same([lettersOn(broker), backlogOn(broker)], [0, 0])
      })
  )

  it.effect("with promises, uses attempts although a timer of an earlier call makes sends that wait", () =>
    Effect.gen(function*() {
      const { broker, send, target } = yield* withTarget()
      const [source, sink] = [yield* promiseClient(broker), yield* promiseClient(target)]
      const producer = yield* attempt(() => sink.createProducer({ topic: out }))
      const consumer = yield* attempt(() => source.subscribe({ topic: texts("t"), subscription: "s", ...options }))
      yield* target.stop
      send("a1", "b1")
      let tick: (() => unknown) | undefined
      yield* Effect.forkScoped(attempt(() =>
        consumer.run(() => {
          if (tick === undefined) return void (tick = AsyncResource.bind(() => producer.send("x").catch(() => {})))
          tick()
          throw new TypeError("bad")
        })
      ))
      yield* after(10_000, 20)
      same(lettersOn(broker), 1)
      yield* target.start
      yield* after(60_000, 60)
    }))

  it.effect("uses attempts if only another call's send waits, or its own has had its receipt", () =>
    Effect.gen(function*() {
      const { broker, client, consume, send, target } = yield* withTarget()
      const producer = yield* Effect.provideService(Producer.make({ topic: out }), PulsarClient, client)
      const counts: Array<string> = []
      const consumer = yield* consume(options)
      yield* Effect.forkScoped(consumer.run(({ redeliveryCount, value }) => {
        counts.push(`${value}:${redeliveryCount}`)
        const own = value === "h1" || (value === "s1" && redeliveryCount > 0) ? Effect.void : producer.send(value)
        return Effect.timeout(Effect.andThen(own, Effect.never), "8 seconds")
      }, { concurrency: 3, drainTimeout: 0 }))
      send("s1")
      yield* after(1000, 2)
      yield* target.stop
      send("w1", "h1")
      yield* after(30_000, 60)
      same(new Set(counts), new Set(["s1:0", "s1:1", "h1:0", "h1:1", "w1:0"]))
      same(lettersOn(broker), 2)
      yield* target.start
      yield* after(120_000, 60)
    }))
})

describe("an error of ours", () => {
  class ForwardingFailed extends Data.TaggedError("ForwardingFailed")<{ readonly cause: unknown }> {}
  const lost = new PulsarError.ConnectionError({ message: "lost" })
  const ofStore = new ClaimCheck.ClaimStoreError({ key: "k", operation: "put", message: "503" })
  const errors = {
    "a send's": PulsarError.make("send", lost, "out"),
    "a producer's opening": PulsarError.make("createProducer", lost, "out"),
    "a claim store's": PulsarError.make("send", new PulsarError.EncodeError({ message: "put", cause: ofStore }), "out")
  }

  it.effect.each(loops.flatMap((loop) => Object.entries(errors).map(([kind, error]) => ({ loop, kind, error }))))(
    "uses no attempt under $loop if the handler wraps $kind",
    ({ error, loop }) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        send(...orders)
        let isDown = true
        const wrapped = new ForwardingFailed({ cause: new Error("failed", { cause: error }) })
        yield* start(yield* consume(options), loop, () => isDown ? wrapped : undefined)
        yield* after(25_000, 50)
        isDown = false
        yield* after(31_000, 31)
        same([lettersOn(broker), backlogOn(broker)], [0, 0])
      })
  )

  it.effect("uses no attempt as a defect", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      send("a1")
      const consumer = yield* consume(options)
      yield* Effect.forkScoped(consumer.run(() => Effect.orDie(Effect.fail(errors["a send's"]))))
      yield* after(25_000, 50)
      same([lettersOn(broker), backlogOn(broker)], [0, 1])
    }))
})

describe("a claim store that fails five times", () => {
  it.effect.each(loops.flatMap((loop) => (["keyShared", "shared"] as const).map((type) => ({ loop, type }))))(
    "leaves all attempts to the handler of $loop on $type",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { broker, consumeAs } = yield* keyed()
        const objects = new Map<string, Uint8Array>()
        let failures = 5
        const store = ClaimCheckStore.make({
          put: (key, bytes) => Effect.sync(() => void objects.set(key, new Uint8Array(bytes))),
          has: (key) => Effect.sync(() => objects.has(key)),
          remove: (key) => Effect.sync(() => void objects.delete(key)),
          get: (key) =>
            Effect.suspend(() =>
              failures-- > 0
                ? Effect.fail(new ClaimCheck.ClaimStoreError({ key, operation: "get", message: "503" }))
                : Effect.succeed(objects.get(key)!)
            )
        })
        const codec = ClaimCheck.wrap(Codec.string, { store, threshold: 1 })
        const sent = Effect.flatMap(
          Producer.make({ topic: Topic.make(topicName, { codec }), batching: false }),
          (it) => it.send("a1", { key: "a" })
        )
        yield* Effect.provideService(sent, PulsarClient, yield* clientOf([broker]))
        const consumer = yield* consumeAs(codec, {
          ...options,
          type,
          deadLetter: { topic: "dead", maxRedeliverCount: 3 }
        })
        let calls = 0
        const run = yield* start(consumer, loop, () => calls++ === 0 ? "once" : undefined)
        yield* after(60_000, 60)
        same([run.calls.map(({ counts }) => counts[0]), lettersOn(broker), backlogOn(broker)], [[0, 1], 0, 0])
      })
  )
})
