/** Chunked messages on a Shared subscription, on a TestBroker that follows the rule of Pulsar 4.0.8. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Fiber, Random, Stream } from "effect"
import { Ties } from "../../../../src/Consumer/session/chunks/ties.ts"
import { Codec, Consumer, Producer, Topic } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { consumer, start, topic } from "../../../support/memoryClient.ts"
import { until } from "../../../sweep/steps.ts"
import { numbered } from "../../../Warnings/support.ts"
import { type Options, type Step, test, type World } from "../../chunkWorld.ts"

const unloading = { chunks: { unloadOnStall: true } }

describe("leaving", () => {
  test(
    "a close waits for the rest of a message, and leaves it untouched to the next consumer",
    function*({ count, handled, put, restarts, worker }) {
      const first = yield* worker({ deadLetter: { maxRedeliverCount: 1 } })
      put("a", 0, 3)
      yield* worker()
      const closing = yield* Effect.forkChild(first.close)
      yield* Effect.sleep("1 second")
      put("a", 3)
      yield* Effect.sleep(10)
      assert.deepStrictEqual([handled, count("ACK"), count("CLOSE_CONSUMER")], [[], 0, 0])
      yield* Effect.andThen(Fiber.join(closing), Effect.sleep(10))
      assert.deepStrictEqual([handled, restarts()], [["a:0"], 0])
    }
  )

  test("a close waits its whole time for a message that had already paused", function*({ handled, put, worker }) {
    const first = yield* worker()
    put("a", 0, 3)
    yield* worker()
    const closing = yield* Effect.forkChild(Effect.delay(first.close, "2 seconds"))
    yield* Effect.sleep("5 seconds")
    put("a", 3)
    yield* Effect.andThen(Fiber.join(closing), Effect.sleep(10))
    assert.deepStrictEqual(handled, ["a:0"])
  })

  test("a closing consumer uses up its permits, and then leaves at once", function*({ handled, put, worker }) {
    const first = yield* worker({ receiverQueueSize: 8 })
    put("a")
    yield* worker()
    const closing = yield* Effect.forkChild(first.close)
    for (const name of "bcdefghijk") {
      yield* Effect.andThen(
        Effect.sleep(20),
        Effect.sync(() => put(name, 0, 5, { count: 5 }))
      )
    }
    assert.isBelow(yield* Fiber.join(closing), 200)
    yield* until(() => handled.length === 11)
  })

  test("a producer that never finishes can't extend a close", function*({ broker, put, worker }) {
    const { close } = yield* worker()
    let chunk = 0
    yield* Effect.forkChild(
      Effect.forever(Effect.delay(Effect.sync(() => put("a", chunk, ++chunk, { count: 999 })), 500))
    )
    broker.on("CLOSE_CONSUMER", 1, TestBroker.drop)
    assert.strictEqual(yield* Effect.delay(close, "1 second"), 5000)
  })

  test(
    "a close doesn't wait without a chunk, nor for a producer that died long ago",
    function*({ broker, put, worker }) {
      broker.publishRaw(topic.name, {}, "small")
      assert.strictEqual(yield* (yield* worker()).close, 0)
      put("a", 0, 3)
      assert.strictEqual(yield* Effect.delay((yield* worker()).close, "10 seconds"), 0)
    }
  )

  test("a running streamed handler gets its chunks and acknowledges", function*({ broker, put }) {
    const bytes = Topic.make(topic.name, { codec: Codec.bytes })
    put("a", 0, 3)
    yield* Effect.forkChild(Effect.delay(Effect.sync(() => put("a", 3)), "2 seconds"))
    yield* Effect.scoped(Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic: bytes, subscription: "s", type: "shared", assembly: "stream" })
      yield* Effect.andThen(
        Effect.forkScoped(consumer.run(({ value }) => Stream.runDrain(value))),
        Effect.sleep("1 second")
      )
    }))
    assert.strictEqual(broker.backlog(topic.name, "s"), 0)
  })

  test("a seek waits for the rest of a message", function*({ count, put, worker }) {
    put("a", 0, 3)
    const seeking = yield* Effect.forkChild((yield* worker()).consumer.seek("earliest"))
    yield* Effect.sleep("1 second")
    assert.strictEqual(count("SEEK"), 0)
    put("a", 3)
    yield* Fiber.join(seeking)
  })

  test("so does the resubscribe of a non-durable consumer", function*({ broker, count, open, put }) {
    const { consumer } = yield* open({ subscription: "own", durable: false, nackDelay: 10 })
    broker.publishRaw(topic.name, {}, "held")
    const held = yield* consumer.receive
    broker.dropConnections()
    put("a", 0, 3)
    yield* Effect.all([Effect.sleep("1 second"), consumer.nack(held), Effect.sleep("1 second")])
    assert.strictEqual(count("CLOSE_CONSUMER"), 0)
    put("a", 3)
    yield* until(() => count("CLOSE_CONSUMER") === 1)
  })
})

describe("a shutdown", () => {
  test("ten consumers of one client share their wait", function*({ put, worker }) {
    const all = yield* Effect.forEach("abcdefghij", (subscription) => worker({ subscription }))
    let sent = 0
    yield* Effect.forkChild(Effect.forever(Effect.delay(Effect.sync(() => put(`m${sent++}`)), 900)))
    const closes = yield* Effect.delay(Effect.forEach(all, ({ close }) => close), "1 second")
    assert.strictEqual(closes.reduce((sum, millis) => sum + millis), 5000)
  })
})

describe("permits", () => {
  for (const traffic of ["chunked", "other"]) {
    test(
      `grants are small while chunks come slowly, and grow with fast ${traffic} messages`,
      function*({ put, small, worker }) {
        const { consumer } = yield* worker()
        const mostPermits = (count: number, pause: number, send: (index: number) => void) =>
          Effect.forEach(
            numbered(count),
            (_, i) => Effect.andThen(Effect.sync(() => send(i)), Effect.delay(consumer.permits, pause))
          ).pipe(
            Effect.map((all) => Math.max(...all.map(([{ available }]) => available)))
          )
        const size = 100_000
        assert.isAtMost(yield* mostPermits(36, 50, (i) => put(`m${Math.floor(i / 6)}`, i % 6, i % 6 + 1, { size })), 32)
        const fast = traffic === "chunked"
          ? mostPermits(1, 1, () => put("a", 0, 6, { size }))
          : mostPermits(200, 1, () => small("".padEnd(size)))
        assert.isAbove(yield* fast, 64)
      }
    )
  }

  test("without a queue, an open message lets no others in", function*({ broker, granted, open, put }) {
    put("a", 0, 1)
    for (const value of "bcdef") broker.publishRaw(topic.name, {}, value)
    yield* Effect.andThen((yield* open({ receiverQueueSize: 0 })).consumer.receive, Effect.sleep(100))
    assert.strictEqual(granted(), 2)
  })

  test("a paused consumer grants what its open message lacks, and no more", function*({ granted, open, put }) {
    const { consumer } = yield* open({ receiverQueueSize: 2 })
    yield* consumer.pause
    for (const name of "abc") put(name)
    yield* Effect.sleep("1 minute")
    assert.strictEqual(granted(), 6)
    assert.strictEqual((yield* consumer.receive).value.trim(), "a")
  })

  test("startPaused grants nothing", function*({ granted, open, put }) {
    put("a")
    yield* Effect.andThen(open({ startPaused: true }), Effect.sleep("1 minute"))
    assert.strictEqual(granted(), 0)
  })

  /** Messages of which each begins before the last has ended. */
  const overlap = ({ put }: World, size: number) => {
    for (let i = 0; i <= 100; i++) {
      if (i < 100) put(`m${i}`, 0, 15, { count: 30, size })
      if (i > 0) put(`m${i - 1}`, 15, 30, { count: 30, size })
    }
  }

  test("overlapping messages don't keep a paused consumer receiving", function*(world) {
    const { consumer } = yield* world.worker({ receiverQueueSize: 2 })
    yield* consumer.pause
    overlap(world, 10)
    yield* Effect.sleep("1 minute")
    assert.isAtMost(world.handled.length, 22)
    yield* Effect.andThen(consumer.resume, until(() => world.handled.length === 100))
  })

  test("a full queue finishes messages only within both byte limits", function*(world) {
    overlap(world, 1000)
    const { consumer } = yield* world.open({ maxReceiveBytes: 100_000, chunks: { maxPendingChunkBytes: 100_000 } })
    yield* Effect.sleep("1 minute")
    assert.isAbove(yield* consumer.queuedBytes, 100_000)
    assert.isAtMost(yield* consumer.queuedBytes, 200_000)
  })
})

describe("a stranded message", () => {
  /** The first consumer's two permits run out in a read that has the last chunk. */
  const strand = function*({ broker, put, worker }: World, chunks?: Options["chunks"]): Generator<Step> {
    yield* worker({ receiverQueueSize: 2, chunks })
    put("a")
    broker.forgetChunkOwners(topic.name, "s")
    put("b")
  }

  test("is restarted within a second, which doesn't count as a redelivery", function*(world) {
    yield* strand(world)
    yield* Effect.sleep("1 second")
    assert.deepStrictEqual(world.handled, ["a:0", "b:0"])
  })

  // The title seeds the random delay.
  for (const seed of [1, 2, 3, 4]) {
    test(`is restarted within 2 seconds with chunks of 5 MB, seed ${seed}`, function*(world) {
      yield* world.worker({ receiverQueueSize: 2 })
      world.put("a", 0, 3, { count: 3, size: 5e6 })
      world.broker.forgetChunkOwners(topic.name, "s")
      yield* Effect.sleep("1 second")
      assert.isEmpty(world.handled)
      yield* Effect.sleep("1 second")
      assert.deepStrictEqual(world.handled, ["a:0"])
    })
  }

  test("waits for an explicit stallTimeout", function*(world) {
    yield* strand(world, { stallTimeout: "5 seconds" })
    yield* Effect.sleep("9 seconds")
    assert.deepStrictEqual(world.handled, [])
    yield* until(() => world.handled.length === 2)
  })

  test("stays with a stallTimeout of 0", function*(world) {
    yield* strand(world, { stallTimeout: 0 })
    yield* Effect.sleep("30 seconds")
    assert.strictEqual(world.restarts(), 0)
  })

  test("a slow producer beside other traffic causes no loop", function*({ broker, handled, put, restarts, worker }) {
    yield* worker({ receiverQueueSize: 1 })
    for (let chunk = 0; chunk < 30; chunk++) {
      put("a", chunk, chunk + 1, { count: 30 })
      broker.publishRaw(topic.name, {}, "small")
      yield* Effect.sleep("2 seconds")
    }
    assert.include(handled, "a:0")
    assert.isAtMost(restarts(), 3)
  })

  test("a slow producer is not restarted while other messages arrive", function*({ broker, put, restarts, worker }) {
    yield* worker({ receiverQueueSize: 2 })
    put("a", 0, 1)
    yield* Effect.replicateEffect(Effect.delay(Effect.sync(() => broker.publishRaw(topic.name, {}, "small")), 100), 50)
    assert.strictEqual(restarts(), 0)
  })

  it("chunks whose first one is gone are not sent back again and again", () => {
    const ties = new Ties()
    const chunk = (chunkId: number) => ({ chunkId, numChunksFromMsg: 9, uuid: "a" }) as never
    ties.onChunk({ ledgerId: 1n, entryId: 2n }, chunk(2), 10, 0, 0)
    ties.onRestarted("a", 0)
    assert.deepStrictEqual([3, 2, 3].map((id) => ties.hasCrossedRestart(chunk(id))), [true, false, false])
  })

  test("chunks that cross its restart follow the first ones", function*({ broker, handled, put, worker }) {
    yield* worker({ receiverQueueSize: 2, priorityLevel: 1 })
    put("a", 0, 2)
    yield* worker()
    broker.publishRaw(topic.name, {}, "later")
    broker.on(
      "REDELIVER_UNACKNOWLEDGED_MESSAGES",
      1,
      TestBroker.run(({ handle }) => {
        put("a", 2)
        handle()
      })
    )
    yield* Effect.sleep("1 second")
    assert.deepStrictEqual(handled, ["later:0", "a:1"])
  })

  /** Closes a consumer that restarts the message "a" meanwhile. `cross` runs while that request is on its way. */
  const restartWhileClosing = function*({ broker, put, worker }: World, cross: () => void): Generator<Step> {
    const closing = worker({ receiverQueueSize: 2 }).pipe(
      Effect.tap(worker({ priorityLevel: 1 })),
      Effect.tap(Effect.sync(() => {
        put("a", 0, 2)
        broker.publishRaw(topic.name, {}, "later")
      })),
      Effect.flatMap(({ close }) => Effect.delay(close, 10))
    )
    broker.on(
      "REDELIVER_UNACKNOWLEDGED_MESSAGES",
      1,
      TestBroker.run(({ handle }) => {
        cross()
        handle()
      })
    )
    yield* Effect.andThen(Effect.forkChild(closing), Effect.sleep("1 second"))
  }

  test("a closing consumer keeps permits for a restarted message that is still tied to it", function*(world) {
    yield* restartWhileClosing(world, () => {
      for (let i = 0; i < 4; i++) world.broker.publishRaw(topic.name, {}, "small")
    })
    world.put("a", 2)
    yield* Effect.sleep("5 seconds")
    assert.include(world.handled, "a:0")
  })

  test("a closing consumer doesn't keep the chunks that cross its restart", function*(world) {
    yield* restartWhileClosing(world, () => world.put("a", 2))
    assert.include(world.handled, "a:1")
  })

  test("a restart of long ago gets no permits at a close", function*({ broker, count, put, restarts, worker }) {
    const { close } = yield* worker({ receiverQueueSize: 2, priorityLevel: 1 })
    put("a", 0, 2)
    yield* worker()
    broker.publishRaw(topic.name, {}, "later")
    broker.forgetChunkOwners(topic.name, "s")
    yield* until(() => restarts() > 0)
    put("a", 2)
    const flows = yield* Effect.delay(Effect.sync(() => count("FLOW")), "2 minutes")
    assert.deepStrictEqual([yield* close, count("FLOW")], [0, flows])
  })

  for (const seed of Array.from({ length: Number(process.env["DEPLOYS"] ?? 10) }, (_, i) => i)) {
    test(
      `rolling restarts with random sizes and queues lose nothing, seed ${seed}`,
      function*({ handled, put, warnings, worker }) {
        const start = Effect.flatMap(
          Random.nextIntBetween(1, 40),
          (receiverQueueSize) => worker({ receiverQueueSize, ...unloading })
        )
        const workers = yield* Effect.replicateEffect(start, 3)
        const produce = Effect.fnUntraced(function*(producer: string) {
          for (let i = 0; i < 40; i++) {
            const count = yield* Random.nextIntBetween(2, 12)
            const half = yield* Random.nextIntBetween(1, count - 1)
            put(producer + i, 0, half, { count })
            yield* Effect.sleep(yield* Random.nextIntBetween(1, 80))
            put(producer + i, half, count, { count })
          }
        })
        const roll = Effect.forEach(workers, ({ close }) => Effect.tap(Effect.delay(close, 200), start))
        const [closes] = yield* Effect.all([roll, produce("a"), produce("b")], { concurrency: "unbounded" })
        yield* until(() => new Set(handled.map((it) => it.split(":")[0])).size === 80)
        // Only a close that has run out of time may leave a message behind.
        if (Math.max(...closes) < 3000) assert.isEmpty(warnings("stall_unload"))
      }
    )
  }
})

describe("after a kill", () => {
  const kill = function*({ put, victim, worker }: World, options?: Options): Generator<Step> {
    const die = yield* victim()
    put("a", 0, 3)
    yield* Effect.andThen(Effect.replicateEffect(worker(options), 2), die)
    put("a", 3)
  }

  test("the survivors name the stall and its cure within a minute, and unload nothing", function*(world) {
    yield* kill(world, { chunks: { rescueAfter: 0 } })
    yield* Effect.sleep("59 seconds")
    assert.match(
      world.warnings("subscription_stalled")[1],
      /at 1:0 .* effect-pulsar unload persistent:\/\/public\/default\/t$/
    )
    yield* Effect.sleep("5 minutes")
    assert.deepStrictEqual([world.handled, world.warnings("subscription_stalled").length], [[], 2])
  })

  for (const version of ["4.2.5", "5.0.0"]) {
    test(`the message is rescued on ${version}, which is not known to have the fix`, function*(world) {
      yield* kill(world)
      yield* Effect.sleep("3 minutes")
      assert.deepStrictEqual([world.names(), world.warnings("message_rescued").length], [["a"], 1])
    }, version)
  }

  test("with unloadOnStall one of them unloads, a minute after the topic's load at the earliest", function*(world) {
    yield* kill(world, unloading)
    yield* Effect.forkChild(
      Effect.forever(Effect.delay(Effect.sync(() => world.broker.publishRaw(topic.name, {}, "b")), 7001))
    )
    yield* Effect.sleep("59 seconds")
    assert.notInclude(world.handled, "a:0")
    yield* Effect.sleep("30 seconds")
    assert.include(world.handled, "a:0")
    yield* Effect.sleep("5 minutes")
    assert.lengthOf(world.warnings("stall_unload"), 1)
  })

  test("the unload also comes while the consumers always hold later messages", function*(world) {
    yield* kill(world, unloading)
    yield* world.open()
    yield* Effect.forkChild(
      Effect.forever(Effect.delay(Effect.sync(() => world.broker.publishRaw(topic.name, {}, "b")), 500))
    )
    yield* Effect.sleep("90 seconds")
    assert.lengthOf(world.warnings("stall_unload"), 1)
  })

  test("survivors that get only small messages warn too", function*(world) {
    yield* kill(world)
    yield* Effect.replicateEffect(
      Effect.delay(Effect.sync(() => world.broker.publishRaw(topic.name, {}, "b")), 200),
      295
    )
    assert.lengthOf(world.warnings("subscription_stalled"), 2)
  })

  test("a later batch that a consumer holds doesn't put the unload off", function*(world) {
    yield* kill(world, { ...unloading, priorityLevel: 1 })
    yield* world.open()
    yield* (yield* Producer.make({ topic })).sendAll(numbered(100))
    yield* Effect.sleep("90 seconds")
    assert.lengthOf(world.warnings("stall_unload"), 1)
  })

  test("two subscriptions that stall together cause one unload", function*(world) {
    const other = { subscription: "other" }
    yield* world.open({ ...other, consumerName: "victim" })
    yield* world.worker({ ...other, ...unloading, priorityLevel: 1 })
    yield* kill(world, unloading)
    yield* Effect.sleep("2 minutes")
    assert.lengthOf(world.warnings("stall_unload"), 1)
  })

  const isLeftAlone = (title: string, prepare: (world: World) => Generator<Step>, version?: string) =>
    test(`nothing is unloaded ${title}`, function*(world) {
      yield* prepare(world)
      yield* Effect.sleep("5 minutes")
      assert.strictEqual(world.broker.publishRaw(topic.name, {}, "").ledgerId, 1n)
    }, version)

  isLeftAlone("on a broker without the fault", (world) => kill(world, unloading), "5.0.1")

  isLeftAlone("under a rate limit", function*(world) {
    world.broker.broker.cluster.policies.set(topic.name, { dispatchRate: { dispatchThrottlingRateInMsg: 1 } })
    yield* kill(world, unloading)
  })

  isLeftAlone("while the topic doesn't answer, as when it recovers its transactions", function*(world) {
    yield* kill(world, unloading)
    world.broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.delay("3 seconds"))
  })

  isLeftAlone("for a busy handler", function*({ open, put, worker }) {
    put("a")
    yield* Effect.andThen((yield* open()).consumer.receive, worker(unloading))
  })

  isLeftAlone("for a delayed message", function*({ put, warnings, worker }) {
    put("a", 0, 6, { deliverAtTime: (yield* Clock.currentTimeMillis) + 3_600_000 })
    yield* Effect.andThen(worker(unloading), Effect.sleep("2 minutes"))
    assert.isEmpty(warnings("subscription_stalled"))
  })

  isLeftAlone("for a dead producer", function*({ put, warnings, worker }) {
    put("a", 0, 3)
    yield* Effect.andThen(worker(unloading), Effect.sleep("2 minutes"))
    assert.isEmpty(warnings("subscription_stalled"))
  })

  /** Leaves an orphan with a consumer that has gone. `before` stores what a busy consumer holds. */
  const deploy = function*({ open, put, worker }: World, size: number, before?: () => void): Generator<Step> {
    yield* open({ priorityLevel: 1 })
    before?.()
    const old = yield* open()
    put("orphan", 0, 5, { size })
    yield* Effect.delay(worker({ ...unloading, priorityLevel: 2 }), "15 seconds")
    yield* old.close
  }

  test("the unload frees a whole message after an orphan", function*(world) {
    world.put("orphan", 0, 3)
    yield* kill(world, unloading)
    yield* Effect.sleep("2 minutes")
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  isLeftAlone("for a large orphan after a deploy", (world) => deploy(world, 4_500_000))

  isLeftAlone("for an orphan after a deploy, and a busy handler of a later message", function*(world) {
    yield* deploy(world, 10)
    world.put("a")
  })

  isLeftAlone(
    "for a busy handler, and a later orphan after a deploy",
    (world) => deploy(world, 10, () => world.put("a"))
  )

  isLeftAlone("for a busy handler whose messages the broker has miscounted", function*({ broker, open, put, worker }) {
    put("a")
    yield* Effect.andThen(open(), worker(unloading))
    broker.broker.cluster.topics.get(topic.name)!.subscriptions.get("s")!.consumers[0].unackedMessages -= 2
  })

  it.effect("unloadOnStall needs an admin client", () =>
    Effect.gen(function*() {
      const { client } = yield* start()
      const { reason } = yield* Effect.flip(consumer(client, { type: "shared", ...unloading }))
      assert.deepStrictEqual([reason._tag, /provide PulsarAdmin/.test(reason.message)], ["InvalidConfigError", true])
    }))
})
