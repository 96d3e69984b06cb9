/** The subscription that keeps dead letters, where the broker or the admin API gives no verdict at the start. */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Consumer, PulsarAdmin, PulsarError } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { fork, pass, storedOn, test } from "../../guarantees/support.ts"
import { commandsOf } from "../../support/consuming.ts"
import { topic, topicName } from "../../support/memoryClient.ts"

const deadTopic = `${topicName}-s-DLQ`
const subscribe = Consumer.make({ topic, subscription: "s", deadLetter: {} })
const refusal = TestBroker.replyError("NotAllowedError", "Could not create the initial subscription")

describe("a subscription that the broker has deleted", () => {
  const unsubscribe = (name: string) =>
    PulsarAdmin.PulsarAdmin.use((admin) => admin.subscriptions.delete(name, "s", { force: true }))

  test(
    "is made again by a dead letter after 30 seconds, whose producer replaces the old one",
    function*({ broker, plain }) {
      const consumer = yield* subscribe
      const writeLetter = Effect.suspend(() => (plain("bad"), Effect.flatMap(consumer.receive, consumer.deadLetter)))
      yield* Effect.all([writeLetter, pass(29), writeLetter])
      assert.lengthOf(commandsOf(broker, "PRODUCER"), 2, "the start's, and one for both letters")
      yield* Effect.all([unsubscribe(deadTopic), pass(1), writeLetter, pass(1)])
      const { publishers, subscriptions } = broker.stats(deadTopic)
      assert.deepStrictEqual([Object.keys(subscriptions), publishers.length], [["s"], 1])
    }
  )

  test("doesn't cost a letter that the old producer is still sending", function*({ broker, plain }) {
    const consumer = yield* subscribe
    const writeLetter = Effect.suspend(() => (plain("bad"), Effect.flatMap(consumer.receive, consumer.deadLetter)))
    yield* Effect.all([writeLetter, pass(20)])
    broker.withholdReceipts(deadTopic)
    const first = yield* Effect.tap(fork(writeLetter), pass(11))
    const second = yield* Effect.tap(fork(writeLetter), pass(1))
    assert.lengthOf(broker.stats(deadTopic).publishers, 2)
    broker.releaseReceipts()
    yield* Effect.all([Fiber.joinAll([first, second]), pass(1)])
    assert.deepStrictEqual([storedOn(broker, deadTopic).length, broker.stats(deadTopic).publishers.length], [3, 1])
  })

  test("is made again by a retry message while the consumer can't subscribe there", function*({ broker, plain }) {
    const retryTopic = `${topicName}-s-RETRY`
    const consumer = yield* Consumer.make({ topic, subscription: "s", deadLetter: { retryTopic: true } })
    const retry = Effect.suspend(
      () => (plain("bad"), Effect.flatMap(consumer.receive, (it) => consumer.reconsumeLater(it, "1 hour")))
    )
    yield* retry
    broker.on("SUBSCRIBE", "always", TestBroker.replyError("ConsumerBusy"))
    yield* Effect.all([unsubscribe(retryTopic), pass(30), retry])
    assert.hasAllKeys(broker.stats(retryTopic).subscriptions, ["s"])
  })
})

describe("the check of the dead letters' subscription", () => {
  for (
    const [what, action] of [
      ["silence", TestBroker.drop],
      ["an outage", TestBroker.replyError("ServiceNotReady", "not yet")],
      ["another producer's access", TestBroker.replyError("ProducerFenced", "taken")]
    ] as const
  ) {
    test(`passes after ${what}, and the first letter creates the subscription`, function*({ broker, plain }) {
      broker.on("PRODUCER", "always", action)
      const starting = yield* fork(subscribe)
      yield* pass(11)
      const consumer = yield* Fiber.join(starting)
      broker.clearScript()
      plain("bad")
      yield* consumer.deadLetter(yield* consumer.receive)
      assert.strictEqual(broker.backlog(deadTopic, "s"), 1)
    })
  }

  test("passes while the admin API is down, and the first letter asks it again", function*({ broker, plain }) {
    const admin = yield* PulsarAdmin.PulsarAdmin
    yield* admin.subscriptions.create(deadTopic, "support")
    let isDown = true
    const down = PulsarError.make("admin", new PulsarError.ConnectionError({ message: "refused" }))
    const flaky = { ...admin, isKept: (name: string) => isDown ? Effect.fail(down) : admin.isKept!(name) }
    broker.on("PRODUCER", "always", refusal, {
      where: ({ command }) => command.producer!.initialSubscriptionName !== ""
    })
    const consumer = yield* Effect.provideService(subscribe, PulsarAdmin.PulsarAdmin, flaky)
    isDown = false
    plain("bad")
    yield* consumer.deadLetter(yield* consumer.receive)
    assert.deepStrictEqual(storedOn(broker, deadTopic), ["bad"])
  })

  test("fails before the consumer has subscribed", function*({ broker }) {
    broker.on("PRODUCER", "always", refusal)
    assert.strictEqual((yield* Effect.flip(subscribe)).reason._tag, "NotAllowedError")
    assert.isEmpty(commandsOf(broker, "SUBSCRIBE"))
  })
})
