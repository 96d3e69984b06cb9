import { assert, describe, it } from "@effect/vitest"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import { BatchContainer, progressedAtOf } from "../../src/Producer/batch.ts"
import { CallGroup, type Fields } from "../../src/Producer/pipeline/pendingSend.ts"
import { readBatch } from "../../src/Protocol/batchView.ts"
import { filled } from "../support/producing.ts"

const noFields: Fields = {
  partitionKey: undefined,
  partitionKeyB64Encoded: false,
  orderingKey: undefined,
  properties: undefined,
  eventTime: undefined,
  deliverAtTime: undefined,
  sequenceId: undefined,
  replicateTo: undefined
}
const group = (sizes: ReadonlyArray<number>, fields?: Fields, since = 0) => {
  const made = new CallGroup(sizes.length, since, () => {})
  made.items = sizes.map((size) => ({ payload: filled(size), fields, alone: undefined }))
  return made
}
const size = Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 400 }))

describe("BatchContainer", () => {
  it.prop(
    "batches keep to maxMessages, maxBytes and the entry size limit, and have the right ranges and sequence ids",
    {
      groups: Schema.Array(Schema.Array(size).check(Schema.isMinLength(1))).check(Schema.isMinLength(3)),
      maxMessages: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 6 })),
      maxBytes: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 900 })),
      keyed: Schema.Boolean
    },
    ({ groups, keyed, maxBytes, maxMessages }) => {
      const limit = 1000
      const container = new BatchContainer({ maxMessages, maxBytes })
      const fields = keyed ? { ...noFields, partitionKey: "k".repeat(50) } : undefined
      let sequenceId = 0
      let taken = 0
      let sizes: Array<number> = []
      const take = () => {
        const batch = container.take()
        if (batch === undefined) return
        const count = batch.ranges.reduce((sum, range) => sum + range.count, 0)
        assert.strictEqual(count, batch.count)
        assert.isAtMost(count, maxMessages)
        assert.strictEqual(batch.payloadBytes, sizes.reduce((a, b) => a + b, 0))
        if (count > 1) {
          assert.isAtMost(batch.payloadBytes, maxBytes)
          assert.isAtMost(batch.body.length + (keyed ? 50 : 0), limit)
        }
        assert.deepStrictEqual([batch.firstSequenceId, batch.lastSequenceId], [taken, taken + count - 1])
        if (count === 1) {
          assert.lengthOf(batch.body, sizes[0])
        } else {
          const messages = Result.getOrThrow(readBatch(batch.body, count))
          assert.deepStrictEqual(messages.map(({ payload }) => payload.length), sizes)
          assert.deepStrictEqual(messages.map(({ sequenceId }) => sequenceId), sizes.map((_, i) => taken + i))
        }
        assert.strictEqual(container.count, 0)
        assert.strictEqual(container.bytes, 0)
        taken += count
        sizes = []
      }
      for (const one of groups) {
        const messages = group(one, fields)
        one.forEach((bytes, i) => {
          if (container.isFull || !container.hasRoomFor(bytes, keyed ? 150 : 0, limit)) take()
          container.add(messages, i, sequenceId++)
          sizes.push(bytes)
          assert.strictEqual(container.bytes, sizes.reduce((a, b) => a + b, 0))
        })
      }
      take()
      assert.strictEqual(taken, sequenceId)
    },
    { arbitrary: { runs: 300 } }
  )

  it("a batch's timeout counts from the message with the oldest progress", () => {
    const container = new BatchContainer({ maxMessages: 10, maxBytes: 1000 })
    const many = group([1, 1], undefined, 100)
    container.add(group([1], undefined, 500), 0, 0)
    container.add(group([1], undefined, 300), 0, 1)
    container.add(many, 0, 2)
    assert.strictEqual(container.progressedAt, 100)
    const { ranges } = container.take()!
    // One message of a multi-message call makes progress.
    many.progressedAt = 400
    assert.strictEqual(progressedAtOf(ranges), 300)
    assert.isUndefined(container.take())
  })
})
