/** The verdict on Key_Shared after a join. test/order/brokerLimits.broker.test.ts stages the stall on a real broker. */
import { assert, it } from "@effect/vitest"
import { Schema } from "effect"
import { PartitionStats } from "../../src/PulsarAdmin/answers.ts"
import { judge } from "../../src/PulsarAdmin/verdict.ts"

/** The numbers are those of Pulsar 4.0.8. */
const verdictOf = (own: object = {}, holder: object = {}, joiner: object = {}) => {
  const consumers = [
    { consumerName: "a", availablePermits: 550, unackedMessages: 1736, drainingHashesCount: 14, ...holder },
    { consumerName: "b", availablePermits: 849, ...joiner }
  ]
  const stats = { type: "Key_Shared", msgBacklog: 12_420, msgInReplay: 4000, lastAckedTimestamp: 1, consumers, ...own }
  const partition = Schema.decodeUnknownSync(PartitionStats)({ subscriptions: { s: stats } })
  const times = { now: 60_000, stalledAfterMillis: 10_000, consumedSince: 0 }
  return judge("s", { partition, subscription: partition.subscriptions.s, cursor: undefined, ...times })
}

it("names the consumer whose moved keys stop all others", () => {
  const { message, state } = verdictOf()
  assert.strictEqual(state, "notDelivering")
  assert.match(message, /stopped all keys.* 4000 entries .* of consumer a; .* stop that consumer/)
})

it("blames the handlers below the broker's limit, without moved keys, and if a consumer is full", () => {
  const verdicts = [
    verdictOf({ msgInReplay: 3999 }),
    verdictOf({}, { drainingHashesCount: 0 }),
    verdictOf({}, {}, { availablePermits: 0 })
  ]
  assert.deepStrictEqual(verdicts.map(({ state }) => state), Array(3).fill("notAcknowledging"))
})

it("doesn't report the limit while acknowledgements arrive", () => {
  assert.strictEqual(verdictOf({}, { lastAckedTimestamp: 59_000 }).state, "ok")
})
