/** The broker delays nothing on Exclusive and Failover, or where its delays are off, so the consumer does. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, Reader, Topic } from "../../../../src/index.ts"
import { fork, test } from "../../../guarantees/support.ts"
import { assertAllAcked, pass, rest, settle, stageOf } from "../../../support/consuming.ts"
import { clientOf, topic, topicName } from "../../../support/memoryClient.ts"
import { clockAt } from "../../../Warnings/support.ts"

const same = assert.deepStrictEqual
const inSeconds = (seconds: number) => ({ deliverAtTime: 1000 * seconds, partitionKey: "k" })

describe.each(["exclusive", "failover"] as const)("a delayed message on %s", (type) => {
  test("is handled when it is due, and holds up neither its key nor the queue", function*({ broker, consume, plain }) {
    for (const seconds of [9, 6, 7, 6]) plain(`${seconds}`, inSeconds(seconds))
    plain("now", { partitionKey: "k" })
    const calls: Array<string> = []
    yield* fork((yield* consume({ type, receiverQueueSize: 2 })).run(({ value }) => Effect.succeed(calls.push(value))))
    yield* pass(5)
    same(calls, ["now"])
    yield* pass(2)
    same(calls, ["now", "6", "6", "7"])
    yield* pass(3)
    assertAllAcked(broker)
  })
})

describe.each(["shared", "keyShared"] as const)("a delayed message that the broker sends early on %s", (type) => {
  /** To a consumer whose clock stands a minute behind, a message that is due now is a minute early. */
  const early = { deliverAtTime: 1, publishTime: 0 }
  const behind = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
    Effect.andThen(
      pass(1),
      Effect.flatMap(clockAt(-60_000), (clock) => Effect.provideService(effect, Clock.Clock, clock))
    )

  test("waits outside the queue, unless delays are ignored", function*({ consume, plain }) {
    for (const value of "abc") plain(value, early)
    plain("now")
    same(yield* rest(yield* behind(consume({ type, subscription: "at once", delays: "ignore" }))), [..."abc", "now"])
    const consumer = yield* behind(consume({ type, receiverQueueSize: 1 }))
    same(yield* rest(consumer), ["now"])
    same(yield* Effect.andThen(pass(61), rest(consumer)), [..."abc"])
  })

  test("waits beyond the budget too, where a failing key still holds up no other", function*({ consume, plain }) {
    for (const value of "abcde") plain(value, { ...early, partitionKey: value })
    for (const value of ["bad", "now"]) plain(value, { partitionKey: value })
    const consumer = yield* behind(consume({ type, maxReceiveBytes: 6000 }))
    const calls: Array<string> = []
    const handle = ({ value }: { readonly value: string }) =>
      value === "bad" ? Effect.fail(value) : Effect.succeed(calls.push(value))
    yield* fork(consumer.run(handle, { ordering: "key" }))
    same(yield* Effect.as(pass(5), calls), ["now"])
    same(yield* Effect.as(pass(60), calls), ["now", ..."abcde"])
  })

  test("keeps its permit beyond the budget, until that has room", function*({ consume, plain }) {
    yield* pass(30)
    for (const value of "abc") plain(value, early)
    for (const value of "de") plain(value, { ...early, deliverAtTime: 30_000 })
    plain("now")
    const consumer = yield* behind(consume({ type, maxReceiveBytes: 6000, receiverQueueSize: 2 }))
    same(yield* Effect.andThen(pass(55), rest(consumer)), [])
    same(yield* Effect.andThen(pass(10), rest(consumer)), [..."abc", "now"])
    same(yield* Effect.andThen(pass(30), rest(consumer)), [..."de"])
  })

  test("beyond the budget comes after a non-durable consumer's reconnect", function*({ broker, consume, plain }) {
    for (const value of "abcd") plain(value, early)
    plain("now")
    const consumer = yield* behind(consume({ type, durable: false, maxReceiveBytes: 6000 }))
    yield* Effect.andThen(consumer.ack(yield* consumer.receive), settle)
    broker.dropConnections()
    same(yield* Effect.andThen(pass(61), rest(consumer)), [..."abcd"])
  })

  for (const chunks of [{}, { maxPendingChunkBytes: 1 }]) {
    test(`in chunks waits beyond the budget, with ${JSON.stringify(chunks)}`, function*({ chunk, consume, plain }) {
      for (const value of "abc") plain(value, early)
      for (const at of [0, 1, 2]) chunk("u", at, [..."xyz"], early)
      plain("now")
      const consumer = yield* behind(consume({ type, maxReceiveBytes: 6000, chunks }))
      same(yield* Effect.andThen(pass(5), rest(consumer)), ["now"])
      same(yield* Effect.andThen(pass(60), rest(consumer)), [..."abc", "xyz"])
    })
  }
})

describe("a delayed message on Exclusive", () => {
  test("is not covered by a cumulative acknowledgement", function*({ broker, consume, plain }) {
    plain("later", inSeconds(6))
    plain("now")
    const consumer = yield* consume()
    yield* Effect.andThen(consumer.ackCumulative(yield* consumer.receive), pass(1))
    same(broker.backlog(topicName, "s"), 1)
    same(yield* Effect.andThen(pass(5), rest(consumer)), ["later"])
  })

  for (const durable of [true, false]) {
    test(`comes once after a reconnect, with durable ${durable}`, function*({ broker, consume, plain }) {
      plain("later", inSeconds(6))
      for (const value of ["a", "b"]) plain(value)
      const consumer = yield* consume({ durable })
      yield* Effect.andThen(consumer.ack(yield* consumer.receive), pass(1))
      broker.dropConnections()
      same(yield* Effect.andThen(pass(6), rest(consumer)), ["b", "later"])
    })
  }

  test("keeps its place among those of the same time, although the wall clock has no fractions", function*(stage) {
    const clock = yield* Clock.Clock
    const rounded = () => Math.floor(clock.currentTimeMillisUnsafe() / 1000) * 1000
    const coarse: Clock.Clock = Object.assign(Object.create(clock), { currentTimeMillisUnsafe: rounded })
    const client = yield* Effect.provideService(clientOf([stage.broker]), Clock.Clock, coarse)
    const consumer = yield* Effect.provideService(stageOf(stage.broker, client).consume(), Clock.Clock, coarse)
    for (const [value, millis] of [["first", 900], ["second", 200]] as const) {
      yield* TestClock.adjust(millis)
      stage.plain(value, inSeconds(6))
      yield* settle
    }
    same(yield* Effect.andThen(pass(7), rest(consumer)), ["first", "second"])
  })

  test("is dropped by a seek", function*({ consume, plain }) {
    plain("later", inSeconds(6))
    const consumer = yield* Effect.tap(consume(), settle)
    yield* Effect.all([consumer.seek("latest"), pass(7)], { concurrency: 2 })
    same(yield* rest(consumer), [])
  })

  for (const assembly of ["whole", "parked", "stream"] as const) {
    test(`in chunks holds up no other (${assembly})`, function*({ chunk, plain }) {
      const parts = [..."abcdef"]
      for (const at of parts.keys()) chunk("u", at, parts, inSeconds(6))
      plain("now")
      const options = {
        topic: Topic.make(topicName, { codec: Codec.bytes }),
        subscription: "s",
        initialPosition: "earliest",
        receiverQueueSize: 2
      } as const
      const calls: Array<string> = []
      const note = (pieces: ReadonlyArray<Uint8Array>) => calls.push(String(Buffer.concat(pieces)))
      yield* fork(
        assembly === "stream"
          ? (yield* Consumer.make({ ...options, assembly })).run(({ value }) =>
            Effect.map(Stream.runCollect(value), note)
          )
          : (yield* Consumer.make({ ...options, chunks: assembly === "parked" ? { maxPendingChunkBytes: 1 } : {} }))
            .run(({ value }) => Effect.succeed(note([value])))
      )
      same(yield* Effect.as(pass(5), calls), ["now"])
      same(yield* Effect.as(pass(3), calls), ["now", "abcdef"])
    })
  }

  test("fails the consumer when such messages fill the budget, and both cures work", function*({ consume, plain }) {
    for (const value of "abcd") plain(value, inSeconds(6))
    const options = { maxReceiveBytes: 6000 }
    const failing = yield* fork(Effect.flip((yield* consume(options)).receive))
    const { message, reason } = yield* Fiber.join(failing)
    same(reason._tag, "NotAllowedError")
    assert.match(message, /3 delayed messages .* type: "shared".* delays: "ignore"/)
    same(yield* rest(yield* consume({ ...options, subscription: "at once", delays: "ignore" })), [..."abcd"])
    const shared = yield* consume({ ...options, subscription: "shared", type: "shared" })
    same([yield* rest(shared), yield* Effect.andThen(pass(7), rest(shared))], [[], [..."abcd"]])
  })

  test("reaches a reader at once", function*({ plain }) {
    plain("later", inSeconds(600))
    const reader = yield* Reader.make({ topic, start: "earliest" })
    same((yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value), ["later"])
  })

  test("is not made by a producer's clock that is ahead", function*({ consume, plain }) {
    plain("now", { ...inSeconds(600), publishTime: 600_000 })
    same(yield* rest(yield* consume()), ["now"])
  })
})
