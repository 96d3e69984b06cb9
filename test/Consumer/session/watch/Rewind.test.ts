/** A new consumer on a broker that has not gone back to the unacknowledged messages. `Rewind.broker.test.ts` provokes that on Pulsar 4. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { Codec, type Consumer } from "../../../../src/index.ts"
import { CommandType } from "../../../../src/Protocol/frame.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { pass, rest, stage } from "../../../support/consuming.ts"
import { logs } from "../../../support/logs.ts"

/** A consumer with a schema would subscribe twice to a topic that is in use without one. */
const pulsarOf = (version: string) =>
  Effect.map(stage({ serverVersion: `Pulsar Server${version}` }), (it) => ({
    ...it,
    consume: (options: Partial<Consumer.Options<string>>) => it.consumeAs(Codec.withoutSchema(Codec.string), options)
  }))
const pulsar4 = pulsarOf("4.0.8")

const subscribesOf = (broker: TestBroker.TestBroker) =>
  broker.commands.filter(({ command }) => command.subscribe?.subscription === "s").length

/** The first subscribe has its permits, and gets nothing for them. */
const missRewind = (broker: TestBroker.TestBroker) => {
  const where = ({ command }: TestBroker.ReceivedCommand) => {
    const first = broker.commands.find((it) => it.type === "SUBSCRIBE")!.command.subscribe!
    return subscribesOf(broker) === 1 &&
      (command.flow ?? command.consumerStats)!.consumerId.low === first.consumerId.low
  }
  const permitsAndBacklog = TestBroker.reply(({ command }) => ({
    type: CommandType.CONSUMER_STATS_RESPONSE,
    consumerStatsResponse: { requestId: command.consumerStats!.requestId, availablePermits: 1000, msgBacklog: 1 }
  }))
  broker.on("FLOW", "always", TestBroker.drop, { where })
  broker.on("CONSUMER_STATS", "always", permitsAndBacklog, { where })
}

describe.each(["shared", "keyShared"] as const)("a new %s consumer on Pulsar 4", (type) => {
  it.effect("ends a missed rewind by one resubscribe", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar4
      missRewind(broker)
      plain("a")
      const consumer = yield* logs().within(consume({ type }))
      yield* pass(45)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
      assert.strictEqual(subscribesOf(broker), 2)
    }))

  it.effect("does so only once a delayed oldest message is overdue", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar4
      missRewind(broker)
      plain("a", { deliverAtTime: 200_000 })
      const consumer = yield* logs().within(consume({ type }))
      yield* pass(200)
      assert.strictEqual(subscribesOf(broker), 1)
      yield* pass(95)
      assert.deepStrictEqual(yield* rest(consumer), ["a"])
    }))

  const besideSlowPeer = Effect.fnUntraced(function*(version: string, grows: boolean) {
    const { broker, consume, plain } = yield* pulsarOf(version)
    const log = logs()
    const peer = yield* consume({ type })
    plain("slow", { partitionKey: "k" })
    yield* peer.receive
    yield* Effect.andThen(log.within(consume({ type })), pass(1))
    if (grows) plain("delayed", { deliverAtTime: 1e9 })
    yield* pass(300)
    assert.deepStrictEqual(log.lines, [])
    return subscribesOf(broker) - 2
  })

  it.effect.each(
    [
      ["once beside a slow peer", "4.0.8", false, 1],
      ["never if the topic has grown", "4.0.8", true, 0],
      ["never on Pulsar 5", "5.0.2", false, 0]
    ] as const
  )(
    "subscribes again %s",
    ([, version, grows, count]) =>
      Effect.map(
        besideSlowPeer(version, grows),
        (resubscribes) => assert.strictEqual(resubscribes, count)
      )
  )

  it.effect("stays while it holds a message", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* pulsar4
      plain("held")
      plain("delayed", { deliverAtTime: 1e9 })
      yield* Effect.andThen((yield* consume({ type })).receive, pass(200))
      assert.strictEqual(subscribesOf(broker), 1)
    }))
})
