/** Topics take turns, and finish their batches. The figures are counts of calls, so they don't depend on the machine. */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Stream } from "effect"
import * as ClaimCheck from "../../../src/ClaimCheck.ts"
import * as Codec from "../../../src/Codec.ts"
import type { Consumer, RunOptions } from "../../../src/Consumer.ts"
import type { Message } from "../../../src/Message.ts"
import * as SingleMessage from "../../../src/Protocol/singleMessage.ts"
import * as Topic from "../../../src/Topic.ts"
import { diceOf } from "../../order/draw/dice.ts"
import { stage } from "../../support/consuming.ts"
import { DistantStore } from "../../support/distantStore.ts"
import { after } from "../order/support.ts"
import { start, types } from "../outages/support.ts"
import { keyOf, ofTenant, tenantOf, tenants, times } from "./support.ts"

const same = assert.deepStrictEqual

/** A message is named by its tenant, its key, its batch and its index, as `t3/k/2/99`. */
const batch = (tenant: string, number: number, size: number, key = "k") =>
  times(size, (index) => `${tenant}/${key}/${number}/${index}`)
const batchOf = (value: string) => `${tenantOf(value)}/${value.split("/")[2]}`

/** How many of these handled messages a crash would repeat. */
const halfDone = (done: ReadonlyArray<string>, size: number) =>
  Map.groupBy(done, batchOf).values().reduce((sum, { length }) => sum + length % size, 0)

const backlog = Effect.fnUntraced(function*(topics: number, batches: number, size: number, keys = 1) {
  const names = times(topics, (i) => `t${i}`)
  const staged = yield* tenants([...names, "quiet"], { batchIndexAcks: false })
  for (const name of names) times(batches, (i) => staged.sendBatch(batch(name, i, size, `k${i % keys}`)))
  return { ...staged, names }
})

type Handler = (message: Message<string>) => Effect.Effect<void>
type Way = (consumer: Consumer<string>, handler: Handler) => Effect.Effect<unknown, unknown>

const withRun = (options: RunOptions<string, never>): Way => (consumer, handler) =>
  consumer.run(handler, { drainTimeout: 0, ...options })

const ways = {
  run: withRun({}),
  runBatches: (consumer, handler) =>
    consumer.runBatches(Effect.forEach(handler), { maxMessages: 30, maxWait: 0, drainTimeout: 0 }),
  receive: (consumer, handler) =>
    Effect.forever(Effect.flatMap(consumer.receive, (it) => Effect.andThen(handler(it), consumer.ack(it)))),
  messages: (consumer, handler) =>
    Stream.runForEach(consumer.messages, (it) => Effect.andThen(handler(it), consumer.ack(it)))
} satisfies Record<string, Way>

const everyWay = Object.entries(ways).flatMap(([name, way]) => types.map((type) => ({ name, way, type })))

/** Handles messages until `isOver` says so, and returns them. `each` may send more. All workers take turns. */
const handleUntil = Effect.fnUntraced(function*(
  consumer: Consumer<string>,
  way: Way,
  isOver: (done: ReadonlyArray<string>) => boolean,
  each: (done: ReadonlyArray<string>) => Effect.Effect<void> = () => Effect.yieldNow
) {
  const done: Array<string> = []
  const over = yield* Deferred.make<void>()
  yield* after(100)
  const handler: Handler = ({ value }) =>
    Effect.suspend(() => {
      if (Deferred.isDoneUnsafe(over)) return Effect.never
      done.push(value)
      return isOver(done) ? Effect.asVoid(Deferred.succeed(over, undefined)) : each(done)
    })
  yield* Effect.raceFirst(way(consumer, handler), Effect.andThen(Deferred.await(over), after(0)))
  return done
})

const count = (calls: number) => ({ length }: ReadonlyArray<string>) => length === calls

describe("a crash repeats about as much as with one topic", () => {
  it.effect.each(everyWay)("with 8 topics under $name on $type", ({ type, way }) =>
    Effect.gen(function*() {
      const { consume } = yield* backlog(8, 2, 100)
      const done = yield* handleUntil(yield* consume({ type }), way, count(437))
      same([halfDone(done, 100), new Set(done.map(tenantOf)).size], [37, 5])
    }))

  it.effect("with 64 topics", () =>
    Effect.gen(function*() {
      const { consume } = yield* backlog(64, 2, 100)
      const done = yield* handleUntil(yield* consume(), ways.run, count(2437))
      same([halfDone(done, 100), new Set(done.map(tenantOf)).size], [37, 25])
    }))

  it.effect("with 16 workers and batches by key", () =>
    Effect.gen(function*() {
      const { consume } = yield* backlog(64, 5, 100, 5)
      const done = yield* handleUntil(yield* consume(), withRun({ concurrency: 16 }), count(2437))
      assert.isAtMost(halfDone(done, 100), 1000)
    }))

  it.effect("with 16 workers and batches of several keys", () =>
    Effect.gen(function*() {
      const names = times(64, (i) => `t${i}`)
      const { consume, sendBatch } = yield* tenants(names)
      for (const name of names) times(3, (i) => sendBatch(times(100, (j) => `${name}/k${j % 10}/${i}/${j}`)))
      const done = yield* handleUntil(yield* consume({ type: "failover" }), withRun({ concurrency: 16 }), count(2437))
      assert.isAtMost(halfDone(done, 100), 300)
    }))
})

it.effect.each(["exclusive", "shared"] as const)(
  "a backlog on 12 topics ends on %s, with a restart after each 1,010 messages",
  (type) =>
    Effect.gen(function*() {
      const { broker, consume, names } = yield* backlog(12, 6, 100)
      const done = new Set<string>()
      let calls = 0
      for (let restarts = 0; done.size < 7200 && restarts < 10; restarts++) {
        const isOver = (now: ReadonlyArray<string>) => done.add(now.at(-1)!).size === 7200 || now.length === 1010
        calls +=
          (yield* Effect.scoped(Effect.flatMap(consume({ type }), (it) => handleUntil(it, ways.run, isOver)))).length
      }
      same([done.size, calls, names.filter((name) => broker.backlog(name, "s") > 0)], [7200, 7270, []])
    })
)

describe("a quiet tenant waits behind no backlog", () => {
  /** Sends its messages after 250 calls. Returns how many calls come before its first one, and before its last. */
  const waits = Effect.fnUntraced(function*(
    { consume, sendBatch }: Effect.Success<ReturnType<typeof backlog>>,
    size: number,
    way: Way,
    type: typeof types[number] = "keyShared",
    at = 250
  ) {
    const values = batch("quiet", 0, size)
    let arrival: Effect.Effect<void> | undefined
    const done = yield* handleUntil(yield* consume({ type }), way, (done) => done.at(-1) === values.at(-1), (done) => {
      if (done.length < at || (done.length > at && arrival === undefined)) return Effect.yieldNow
      if (done.length === at) sendBatch(values)
      return arrival = Effect.ensuring(after(0), Effect.sync(() => arrival = undefined))
    })
    return { first: done.indexOf(values[0]) - at, last: done.length - at }
  })

  it.effect.each(everyWay.filter(({ name }) => name === "run" || name === "receive"))(
    "with a message or a batch of 20, beside 8 topics with batches of 500, under $name on $type",
    ({ type, way }) =>
      Effect.gen(function*() {
        for (const size of [1, 20]) {
          const { first, last } = yield* waits(yield* backlog(8, 2, 500), size, way, type)
          assert.isAtMost(first, 8)
          assert.isAtMost(last, 9 * size)
        }
      })
  )

  it.effect.each(everyWay.filter(({ name, type }) => name === "run" || type === "keyShared"))(
    "with a batch of 100, beside 32 topics with such, under $name on $type",
    ({ name, type, way }) =>
      Effect.gen(function*() {
        const { last } = yield* waits(yield* backlog(32, 2, 100), 100, way, type)
        // Each topic has a whole group in its turn.
        assert.isAtMost(last, name === "runBatches" ? 32 * 30 : 180)
      })
  )

  it.effect("but for one batch of its size in each worker", () =>
    Effect.gen(function*() {
      const { first } = yield* waits(
        yield* backlog(32, 4, 100, 4),
        100,
        withRun({ concurrency: 16 }),
        "keyShared",
        2437
      )
      assert.isAtMost(first, 980)
    }))

  it.effect("nor for all batches that a topic has begun while it was alone", () =>
    Effect.gen(function*() {
      const { first } = yield* waits(
        yield* backlog(1, 80, 100, 80),
        100,
        withRun({ concurrency: 16 }),
        "keyShared",
        2437
      )
      assert.isAtMost(first, 200)
    }))

  it.effect("nor for the batches that have paused", () =>
    Effect.gen(function*() {
      const { consume, sendBatch } = yield* backlog(32, 1, 100)
      let isThrottled = true
      const calls: Array<string> = []
      const handler = ({ value }: Message<string>) =>
        isThrottled && value.endsWith("/1") ? Effect.fail("429") : Effect.sleep(calls.push(value) && 1)
      const consumer = yield* consume()
      yield* Effect.forkScoped(consumer.run(handler, { drainTimeout: 0, onFailure: () => ({ retryAfter: 1000 }) }))
      yield* after(500, 50)
      isThrottled = false
      yield* after(600, 60)
      const before = calls.length
      sendBatch(batch("quiet", 0, 100))
      yield* after(100, 10)
      assert.closeTo(calls.indexOf("quiet/k/0/0"), before + 16, 17)
    }))
})

it.effect.each([2, 4, 16])(
  "with %d workers, a batch that has waited for its key begins before its topic's later ones",
  (concurrency) =>
    Effect.gen(function*() {
      const names = times(10, (i) => `t${i}`)
      const { consume, sendBatch } = yield* tenants(names)
      for (const name of names) times(30, (i) => sendBatch(batch(name, i, 8, i < 3 ? "hot" : `k${i}`)))
      const done = yield* handleUntil(yield* consume(), withRun({ concurrency }), count(2400))
      for (const name of names) assert.isAtMost(ofTenant(done, name).indexOf(`${name}/hot/2/7`), 56)
    })
)

it.effect("a topic that is alone in having messages takes them as a consumer of only that topic does", () =>
  Effect.gen(function*() {
    const callsWith = Effect.fnUntraced(function*(names: ReadonlyArray<string>) {
      const { consume, send, sendBatch } = yield* tenants(names)
      times(20, (i) => sendBatch(batch("busy", i, 20, `k${i}`)))
      send("busy/late/20/0")
      return yield* handleUntil(yield* consume(), withRun({ concurrency: 16 }), count(401))
    })
    same(yield* callsWith(["busy", "idle"]), yield* callsWith(["busy"]))
  }))

it.effect.each(["key", "topic"] as const)(
  "a begun batch goes on at the end of its %s's pause",
  (scope) =>
    Effect.gen(function*() {
      const { consume } = yield* backlog(4, 3, 500, 3)
      const calls: Array<string> = []
      const handler = ({ value }: Message<string>) => calls.push(value) === 5 ? Effect.fail("429") : Effect.sleep(1)
      const consumer = yield* consume()
      const onFailure = () => ({ retryAfter: 50, ...scope === "topic" && { scope } })
      yield* Effect.forkScoped(consumer.run(handler, { drainTimeout: 0, onFailure }))
      yield* after(100, 100)
      assert.closeTo(calls.lastIndexOf(calls[4]), 57, 5)
    })
)

describe("under runBatches", () => {
  it.effect("groups stay full", () =>
    Effect.gen(function*() {
      const consumer = yield* (yield* backlog(8, 10, 51)).consume()
      yield* after(100)
      const run = yield* start(consumer, "runBatches", () => undefined)
      yield* after(100)
      same([run.done().length, run.calls.length], [4080, 41])
    }))

  it.effect.each(types)(
    "a failing topic's batches spoil only their first group on %s",
    (type) =>
      Effect.gen(function*() {
        const consumer = yield* (yield* backlog(3, 12, 30, 12)).consume({ type })
        yield* after(100)
        const errorOf = (value: string) => tenantOf(value) === "t1" ? { isRetryable: true } : undefined
        const run = yield* start(consumer, "runBatches", errorOf, { maxMessages: 20 })
        yield* after(500, 5)
        const spoiled = run.calls.filter(({ hasFailed, values }) =>
          hasFailed && ofTenant(values, "t1").length < values.length
        )
        assert.isAtMost(spoiled.length, 1)
        assert.isAtLeast(run.done().length, 660)
      })
  )
})

it.effect("the claims in batches are fetched ahead in the order of their turns", () =>
  Effect.gen(function*() {
    const { broker, consume } = yield* stage()
    const distant = new DistantStore()
    const codec = ClaimCheck.wrap(Codec.string, { store: distant.store })
    const names = times(40, (i) => `t${i}`)
    for (const name of names) {
      const writer = new SingleMessage.BatchWriter(64)
      for (const claim of batch(name, 0, 20).map((value) => distant.claim(value))) {
        writer.add(SingleMessage.encodeMetadata({ payloadSize: claim.length }), claim)
      }
      broker.publishRaw(name, { numMessagesInBatch: 20 }, Buffer.from(writer.take()))
    }
    const run = yield* start(
      yield* consume({ topic: names.map((it) => Topic.make(it, { codec })) }),
      "run",
      () => undefined
    )
    // One after the other they would take 32 seconds.
    yield* after(6000, 150)
    same([run.done().length, distant.gets.length], [800, 800])
  }))

it.effect.each(times(25, (seed) => seed))(
  "random backlog %d ends, with each key in its order",
  (seed) =>
    Effect.gen(function*() {
      const { below, oneIn, oneOf } = diceOf("backlog", seed)
      const names = times(2 + below(6), (i) => `t${i}`)
      const { broker, consume, sendBatch } = yield* tenants(names)
      const partitions = oneOf(0, 0, 3)
      if (partitions > 0) { for (const name of names) broker.createPartitionedTopic(name, partitions) }
      const type = oneOf(...types)
      const consumer = yield* consume({
        type,
        receiverQueueSize: oneOf(5, 1000),
        maxReceiveBytes: oneOf(50_000, undefined)
      })
      const sent: Array<string> = []
      const sendSome = () =>
        times(15, () => {
          const name = oneOf(...names)
          const part = below(Math.max(1, partitions))
          const keys = type !== "keyShared" && oneIn(3) ? 4 : 1
          const first = below(4)
          const values = times(
            oneOf(1, 2, 3, 7, 8, 30),
            (i) => `${name}/k${part}-${first + i % keys}/${sent.length}/${i}`
          )
          sent.push(...values)
          sendBatch(values, partitions === 0 ? name : `${name}-partition-${part}`)
        })
      const done: Array<string> = []
      const work = (values: ReadonlyArray<string>) =>
        Effect.flatMap(
          Effect.sleep(below(3)),
          () => oneIn(15) ? Effect.fail("429") : Effect.succeed(done.push(...values))
        )
      const scope = oneOf("topic", undefined)
      const options = {
        concurrency: oneOf(1, 2, 8),
        concurrencyPerTopic: oneOf(undefined, undefined, 1, 2),
        ordering: type === "shared" ? oneOf("none", "key") : type === "keyShared" ? "key" : oneOf("key", "partition"),
        onFailure: () => ({ retryAfter: 5, scope })
      } as const
      yield* Effect.forkScoped(
        oneIn(3)
          ? consumer.runBatches((all) => work(all.map(({ value }) => value)), {
            ...options,
            maxMessages: 10,
            maxWait: 1
          })
          : consumer.run(({ value }) => work([value]), options)
      )
      for (let round = 0; round < 200 && (round < 3 || done.length < sent.length); round++) {
        if (round < 3) sendSome()
        yield* after(round < 3 ? 20 : 200)
      }
      const byKey = (values: ReadonlyArray<string>) => Map.groupBy(values, (it) => `${tenantOf(it)}/${keyOf(it)}`)
      if (options.ordering === "none") same(done.toSorted(), sent.toSorted())
      else same(byKey(done), byKey(sent))
    })
)
