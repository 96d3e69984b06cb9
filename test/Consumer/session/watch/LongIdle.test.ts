/** A consumer that has been idle for minutes asks only for statistics. It must still notice what the last id would show. */
import { assert } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { PulsarAdmin } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { topic } from "../../../support/memoryClient.ts"
import { test } from "../../chunkWorld.ts"

const terminate = PulsarAdmin.PulsarAdmin.use(({ topics }) => topics.terminate(topic.name))

test("an application that begins to wait late learns that the topic was terminated", function*({ open }) {
  const { consumer } = yield* Effect.tap(Effect.andThen(terminate, open()), Effect.sleep("3 minutes"))
  assert.isEmpty(yield* Effect.timeout(Stream.runCollect(consumer.messages), "65 seconds"))
})

for (
  const [reaction, action] of Object.entries({
    "closes the connection": TestBroker.closeSocket,
    "doesn't answer": TestBroker.drop
  })
) {
  test(`a forgotten consumer subscribes again if the broker ${reaction}`, function*({ broker, count, worker }) {
    yield* Effect.andThen(worker(), Effect.sleep("3 minutes"))
    const where = () => count("SUBSCRIBE") === 1
    broker.on("CONSUMER_STATS", "always", action, { where })
    broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.replyError("MetadataError", "Consumer not found"), { where })
    yield* Effect.sleep("95 seconds")
    assert.strictEqual(count("SUBSCRIBE"), 2)
  })
}

test("forgotten permits are granted again when a backlog appears", function*({ broker, handled, small, worker }) {
  broker.on("FLOW", 1, TestBroker.drop)
  yield* Effect.andThen(worker(), Effect.sleep("3 minutes"))
  small("a")
  yield* Effect.sleep("70 seconds")
  assert.deepStrictEqual(handled, ["a:0"])
})

test(
  "forgotten permits are granted again within two minutes, although delayed messages have caused silences",
  function*({ broker, handled, small, worker }) {
    broker.publishRaw(topic.name, { deliverAtTime: Number.MAX_SAFE_INTEGER }, "delayed")
    yield* Effect.andThen(worker({ type: "shared", receiverQueueSize: 1 }), Effect.sleep("3 minutes"))
    small("a")
    yield* Effect.sleep("10 seconds")
    // The broker has used all permits when it loses the next ones.
    const { availablePermits } = broker.stats(topic.name).subscriptions["s"].consumers[0]
    const lost = broker.commands.length
    broker.on("FLOW", "always", TestBroker.drop, { where: ({ at }) => at < broker.commands[lost - 1].at + 20_000 })
    for (let i = 0; i <= availablePermits; i++) small("b")
    yield* Effect.sleep("130 seconds")
    assert.lengthOf(handled, availablePermits + 2)
  }
)

for (const [later, seconds] of [[[], 600], [["b"], 125]] as const) {
  test(
    `a Stream that acknowledges nothing ends within ${seconds} s of a termination, with ${later.length} new messages`,
    function*({ open, small }) {
      small("a")
      const collecting = yield* Effect.forkScoped(Stream.runCollect((yield* open()).consumer.messages))
      yield* Effect.sleep("9 minutes")
      for (const value of later) small(value)
      const all = yield* Effect.andThen(terminate, Effect.timeout(Fiber.join(collecting), 1000 * seconds))
      assert.deepStrictEqual(all.map(({ value }) => value), ["a", ...later])
    }
  )
}

test(
  "a Stream that has long acknowledged in groups gets its last group soon after a termination",
  function*({ backlog, open, small }) {
    const { ackAll, flushAcks, messages } = (yield* open()).consumer
    const running = yield* Effect.forkScoped(Stream.runForEach(Stream.grouped(messages, 2), (group) => ackAll(group)))
    yield* Effect.replicateEffect(Effect.delay(Effect.sync(() => small("a")), "90 seconds"), 9)
    yield* Effect.all([terminate, Effect.timeout(Fiber.join(running), "125 seconds"), flushAcks, Effect.sleep(10)])
    assert.strictEqual(backlog(), 0)
  }
)
