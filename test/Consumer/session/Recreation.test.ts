/** Where a running consumer's subscription begins if a resubscribe creates it again. `conformance/deletions.ts` has the main cases. */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { PulsarAdmin } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { test } from "../../guarantees/support.ts"
import { pass, rest } from "../../support/consuming.ts"
import { topicName } from "../../support/memoryClient.ts"

const isQuestion = ({ command }: TestBroker.ReceivedCommand) =>
  command.subscribe?.subscription.includes("-start-") === true
const unsubscribe = PulsarAdmin.PulsarAdmin.use((admin) => admin.subscriptions.delete(topicName, "s", { force: true }))

describe("a subscription that is gone", () => {
  const doubts: Record<string, (broker: TestBroker.TestBroker) => unknown> = {
    "refuses the question": (it) =>
      it.on("SUBSCRIBE", "always", TestBroker.replyError("AuthorizationError"), { where: isQuestion }),
    "doesn't answer the question": (it) => it.on("SUBSCRIBE", "always", TestBroker.drop, { where: isQuestion })
  }
  for (const [doubt, script] of Object.entries(doubts)) {
    test(`begins at the earliest message if the broker ${doubt}`, function*({ broker, consume, plain }) {
      const consumer = yield* consume({ initialPosition: "latest" })
      script(broker)
      broker.deleteTopic(topicName)
      plain("new")
      assert.deepStrictEqual(yield* Effect.andThen(pass(8), rest(consumer)), ["new"])
    }, { client: { operationTimeout: "2 seconds" } })
  }

  test("begins at the earliest message if the consumer was kept away for as long as an expiry takes", function*(stage) {
    const { broker, consume, plain } = stage
    const consumer = yield* consume({ initialPosition: "latest" })
    const end = broker.on("LOOKUP", "always", TestBroker.replyError("ServiceNotReady"))
    yield* unsubscribe
    plain("meanwhile")
    yield* Effect.andThen(pass(61), Effect.sync(end))
    assert.deepStrictEqual(yield* Effect.andThen(pass(61), rest(consumer)), ["meanwhile"])
  })

  test(
    "begins at the earliest message if the topic is deleted during the consumer's own resubscribe",
    function*(stage) {
      const { broker, consume, plain } = stage
      const consumer = yield* consume({ initialPosition: "latest" })
      const deleteFirst = TestBroker.run(({ handle }) => (broker.deleteTopic(topicName), plain("new"), handle()))
      broker.on("SUBSCRIBE", 1, deleteFirst)
      yield* consumer.redeliverUnacknowledged
      assert.deepStrictEqual(yield* Effect.andThen(pass(2), rest(consumer)), ["new"])
    }
  )
})

describe("the question for the topic's start", () => {
  test(
    "is not asked after a lost connection or a seek, nor with initialPosition earliest",
    function*({ broker, consume }) {
      const consumer = yield* consume({ initialPosition: "latest" })
      yield* consume({ subscription: "other" })
      yield* Effect.all([consumer.seek("earliest"), pass(1)], { concurrency: 2 })
      broker.dropConnections()
      yield* pass(2)
      assert.isEmpty(broker.commands.filter(isQuestion))
      broker.unload(topicName)
      yield* pass(2)
      assert.lengthOf(broker.commands.filter(isQuestion), 1)
    }
  )
})
