/** A stream that is read slowly, or not at all, on Shared and Key_Shared. */
import { assert, describe } from "@effect/vitest"
import { type Duration, Effect, Exit, Scope, Stream } from "effect"
import { isTemporary } from "../../../../src/Client/inquiry/temporarySubscription.ts"
import { Consumer } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { deadLetter, files, type Options, test, type World } from "../../chunkWorld.ts"

const size = 50_000
const count = 20
/** The queue has room for two chunks, and the memory for six. */
const limits = { maxReceiveBytes: 2 * size, chunks: { maxPendingChunkBytes: 6 * size } }
const temporary = {
  where: ({ command }: TestBroker.ReceivedCommand) => isTemporary(command.subscribe?.subscription ?? "")
}

const putFile = ({ put }: World, name: string, chunks = count) =>
  put(name, 0, chunks, { count, size, partitionKey: name })
const readings = ({ broker }: World) =>
  broker.commands.filter(({ command }) => command.subscribe?.subscription.includes("chunks")).length
const refuse = ({ broker }: World) =>
  broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "too many"), temporary)
/** How many entries the first consumer has got. */
const taken = ({ broker }: World) => broker.stats(files.name).subscriptions["s"].consumers[0].permits.spent

type WorkerOptions = Pick<Options, "type" | "chunks" | "receiverQueueSize" | "ackTimeout" | "deadLetter"> & {
  readonly concurrency?: number
  /** What each chunk of the file "slow" takes. */
  readonly each?: Duration.Input
}

const streamer = Effect.fnUntraced(
  function*({ handled }: World, { concurrency = 1, each = "10 seconds", ...options }: WorkerOptions = {}) {
    const scope = yield* Scope.fork(yield* Effect.scope)
    const consumer = yield* Scope.provide(
      Consumer.make({ topic: files, subscription: "s", type: "shared", assembly: "stream", ...limits, ...options }),
      scope
    )
    const handle = Effect.fnUntraced(function*(bytes: Consumer.ByteStream, key: string | undefined, times: number) {
      const paced = key === "slow" ? Stream.tap(bytes, () => Effect.sleep(each)) : bytes
      const text = yield* Stream.mkString(Stream.decodeText(paced))
      handled.push(`${text.trim()}:${times}:${text.length}`)
    })
    const run = { concurrency, ordering: "none", drainTimeout: "1 hour" } as const
    yield* Effect.forkIn(consumer.run((it) => handle(it.value, it.key, it.redeliveryCount), run), scope)
    yield* Effect.sleep(1)
    return { close: Scope.close(scope, Exit.void) }
  }
)

const whole = (name: string) => `${name}:0:${count * size}`

describe("a slow stream", () => {
  for (const type of ["shared", "keyShared"] as const) {
    test(`keeps no message from an idle handler, and arrives whole: ${type}`, function*(world) {
      yield* streamer(world, { type, concurrency: 2 })
      for (const name of ["slow", "a", "b"]) putFile(world, name)
      yield* Effect.sleep("5 seconds")
      assert.deepStrictEqual(world.handled, ["a", "b"].map(whole))
      const before = readings(world)
      yield* Effect.sleep("5 minutes")
      assert.deepStrictEqual(world.handled, ["a", "b", "slow"].map(whole))
      assert.isAbove(readings(world), before, "its chunks were parked")
      assert.deepStrictEqual([world.backlog(), world.restarts()], [0, 0])
    })

    test(`lets its busy consumer queue only one more file: ${type}`, function*(world) {
      yield* streamer(world, { type })
      for (const name of ["slow", "a", "b", "c"]) putFile(world, name)
      yield* Effect.sleep("3 minutes")
      assert.isAbove(taken(world), count)
      assert.isAtMost(taken(world), 2 * count)
      yield* Effect.sleep("1 minute")
      assert.deepStrictEqual(world.handled, ["slow", "a", "b", "c"].map(whole))
    })
  }

  test("stops no other consumer", function*(world) {
    yield* streamer(world)
    putFile(world, "slow")
    yield* streamer(world)
    for (const name of "abcde") putFile(world, name)
    yield* Effect.sleep("10 seconds")
    assert.isAtLeast(world.handled.length, 4)
  })

  test("is not parked if it has room", function*(world) {
    yield* streamer(world, { chunks: {} })
    putFile(world, "slow")
    yield* Effect.sleep("5 minutes")
    assert.deepStrictEqual([world.handled, readings(world)], [[whole("slow")], 1])
  })

  test("is not parked on a topic whose last places other consumers may take", function*(world) {
    world.limitSubscriptions(3)
    yield* streamer(world)
    putFile(world, "slow")
    yield* Effect.sleep("25 seconds")
    yield* Effect.all([world.open({ subscription: "t" }), world.open({ subscription: "u" }), Effect.sleep("5 minutes")])
    assert.deepStrictEqual([world.handled, world.restarts()], [[whole("slow")], 0])
    assert.lengthOf(world.warnings("topic_near_limit"), 1)
  })

  test("is parked if the topic was near its limit only for a moment", function*(world) {
    world.limitSubscriptions(3)
    yield* streamer(world)
    putFile(world, "slow")
    yield* Effect.sleep(2400)
    world.broker.clearScript()
    yield* Effect.sleep("5 seconds")
    assert.deepStrictEqual([taken(world), world.warnings("topic_near_limit")], [count, []])
  })

  test("waits for its parked chunks while the topic is full for a moment", function*(world) {
    yield* streamer(world)
    putFile(world, "slow")
    yield* Effect.sleep("5 seconds")
    world.limitSubscriptions(1)
    yield* Effect.sleep("20 seconds")
    world.broker.clearScript()
    yield* Effect.sleep("5 minutes")
    assert.deepStrictEqual([world.handled, world.restarts()], [[whole("slow")], 0])
  })

  test("has its ack timeout only once its rest fits into the queue", function*(world) {
    yield* streamer(world, { ackTimeout: "30 seconds", deadLetter: { ...deadLetter, maxRedeliverCount: 1 } })
    putFile(world, "slow")
    yield* Effect.sleep("5 minutes")
    assert.deepStrictEqual([world.handled, world.restarts()], [[whole("slow")], 0])
  })

  test("still times out after that", function*(world) {
    yield* streamer(world, { ackTimeout: "5 seconds" })
    putFile(world, "slow")
    yield* Effect.sleep("184 seconds")
    assert.strictEqual(world.restarts(), 0)
    yield* Effect.sleep("4 seconds")
    assert.strictEqual(world.restarts(), 1)
  })
})

test("a file that was slow only in the queue times out unread", function*(world) {
  const options = { ...limits, subscription: "s", type: "shared", assembly: "stream", ackTimeout: "5 seconds" } as const
  const consumer = yield* Consumer.make({ topic: files, ...options })
  world.small("a".repeat(size))
  world.put("b", 0, 2, { count: 2, size })
  yield* Effect.sleep("10 seconds")
  yield* consumer.ack(yield* consumer.receive)
  yield* Effect.andThen(consumer.receive, Effect.sleep("6 seconds"))
  assert.strictEqual(world.restarts(), 1)
})

describe("a paused consumer in the middle of a message", () => {
  const pauseInside = Effect.fnUntraced(function*({ open, put, worker }: World) {
    put("a", 0, 1, { count })
    yield* (yield* open({ receiverQueueSize: 1 })).consumer.pause
    yield* worker()
  })

  test("stops no peer, however many messages lie between the chunks", function*(world) {
    yield* pauseInside(world)
    for (let chunkId = 1; chunkId < count; chunkId++) {
      for (let i = 0; i < 20; i++) yield* Effect.delay(Effect.sync(() => world.small("between")), 1)
      world.put("a", chunkId, chunkId + 1, { count })
    }
    yield* Effect.sleep("15 seconds")
    world.small("last")
    yield* Effect.sleep("1 second")
    assert.include(world.names(), "last")
    assert.isAtLeast(world.handled.length, 19 * 20 - 60)
  })

  test("takes few other messages if the rest never comes", function*(world) {
    yield* pauseInside(world)
    for (let i = 0; i < 600; i++) yield* Effect.delay(Effect.sync(() => world.small("later")), 100)
    assert.isAtMost(taken(world), 50)
  })
})

test("a draining consumer takes the rest of a file, and leaves it untouched to its peer", function*(world) {
  const { close } = yield* streamer(world, { each: "30 seconds" })
  world.small("slow", { partitionKey: "slow" })
  yield* Effect.sleep("1 second")
  yield* Effect.forkChild(close)
  yield* Effect.sleep("1 second")
  putFile(world, "a")
  yield* streamer(world)
  putFile(world, "b")
  yield* Effect.sleep("5 seconds")
  assert.deepStrictEqual(world.names(), ["b"])
  yield* Effect.sleep("30 seconds")
  assert.deepStrictEqual(world.handled.at(-1), whole("a"))
})

test("an assembling consumer with a full queue takes the rest on Pulsar 5 too", function*(world) {
  yield* world.open({ receiverQueueSize: 1 })
  world.put("a", 0, 3)
  world.small("between")
  world.put("a", 3)
  yield* Effect.sleep("5 seconds")
  assert.strictEqual(taken(world), 7)
}, "5.0.1")

describe("the broker still waits for a stream", () => {
  test("that is read within two seconds", function*(world) {
    yield* streamer(world, { each: 80 })
    for (let i = 0; i < 5; i++) putFile(world, i === 0 ? "slow" : `${i}`)
    yield* Effect.sleep("5 seconds")
    assert.deepStrictEqual([world.handled.length, readings(world)], [5, 0])
  })

  const cases: Record<string, WorkerOptions> = {
    "on Failover": { type: "failover" },
    "without a receiver queue": { receiverQueueSize: 0 },
    "if a lack of room acknowledges a message": { chunks: { onIncomplete: "ack" } },
    "if it refuses a second reading": {}
  }
  for (const [title, options] of Object.entries(cases)) {
    test(title, function*(world) {
      if (title.includes("refuses")) refuse(world)
      yield* streamer(world, options)
      putFile(world, "slow")
      yield* Effect.sleep("25 seconds")
      assert.isAtMost(taken(world), 6)
      yield* Effect.sleep("5 minutes")
      assert.deepStrictEqual(world.handled, [whole("slow")])
    })
  }
})
