/** The verdict on a consumer that holds batches, and acknowledges none. diagnosis.broker.test.ts stages that on a real broker. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { PartitionStats } from "../../src/PulsarAdmin/answers.ts"
import { judge } from "../../src/PulsarAdmin/verdict.ts"

interface Signs {
  readonly holder?: object
  readonly peers?: ReadonlyArray<object>
  readonly own?: object
  readonly oldest?: { readonly messages: number; readonly isChunk: boolean }
}

/** The verdict after this many times `stalledAfter`. */
const verdictAfter = (times: number, { holder, oldest, own, peers = [] }: Signs) => {
  const consumers = [{ consumerName: "a", unackedMessages: 20, msgOutCounter: 10_000, ...holder }, ...peers]
  const stats = { type: "Key_Shared", msgBacklog: 20, consumers, ...own }
  const partition = Schema.decodeUnknownSync(PartitionStats)({ subscriptions: { s: stats } })
  const clock = { now: times * 10_000, stalledAfterMillis: 10_000, consumedSince: 0 }
  return judge("s", { partition, subscription: partition.subscriptions.s, cursor: undefined, oldest, ...clock })
}

const average = { avgMessagesPerEntry: 500 }

describe.each<[string, Signs]>([
  ["the broker's average", { holder: average }],
  ["the unacknowledged messages", { holder: { unackedMessages: 10_000 } }],
  ["the oldest entry", { oldest: { messages: 500, isChunk: false } }],
  ["the average on Failover", { holder: average, own: { type: "Failover" } }],
  ["the average, beside a peer that acknowledges", { holder: average, peers: [{ lastAckedTimestamp: 199_000 }] }]
])("batches of 500, known from %s", (_, signs) => {
  it("raise no alarm before 20 times stalledAfter", () => {
    assert.strictEqual(verdictAfter(19.9, signs).state, "unknown")
  })

  it("are named then, with the doubt that remains", () => {
    const { message, state } = verdictAfter(20, signs)
    assert.strictEqual(state, "notAcknowledging")
    assert.include(message, "a batch of about 500 messages")
  })
})

it("a small batch gets stalledAfter for each of its messages, and then leaves no doubt", () => {
  const signs = { holder: { avgMessagesPerEntry: 5 } }
  assert.strictEqual(verdictAfter(4.9, signs).state, "unknown")
  assert.strictEqual(verdictAfter(5, signs).state, "notAcknowledging")
  assert.notInclude(verdictAfter(5, signs).message, "batch")
})
