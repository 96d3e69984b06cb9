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
