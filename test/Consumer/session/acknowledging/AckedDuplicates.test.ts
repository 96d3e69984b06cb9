/** Acknowledged entries are remembered only while the broker may still redeliver them. */
import { assert, describe, it } from "@effect/vitest"
import { setDone } from "../../../../src/Consumer/messages/ackedBatch.ts"
import { AckedDuplicates } from "../../../../src/Consumer/session/acknowledging/ackedDuplicates.ts"
import type { EntryId } from "../../../../src/MessageId.ts"

const entry = (entryId: number): EntryId => ({ ledgerId: 1n, entryId: BigInt(entryId) })

describe("AckedDuplicates", () => {
  it("remembers an ack only for an entry from an earlier epoch or with a redelivery request", () => {
    const copies = new AckedDuplicates(true)
    copies.onDone([entry(1)])
    assert.isFalse(copies.isDone(entry(1)))
    copies.forgetEpoch(entry(5))
    copies.onAsked([entry(8)])
    for (const id of [4, 5, 6, 8]) copies.onDone([entry(id)])
    assert.deepStrictEqual([4, 5, 6, 8].map((id) => copies.isDone(entry(id))), [true, true, false, true])
  })

  it("a subscribe forgets acknowledged entries, and only a seek forgets partly acknowledged batches", () => {
    const copies = new AckedDuplicates(true)
    copies.forgetEpoch(entry(5))
    copies.onDone([entry(1)])
    copies.onDoneUpTo(entry(2), [entry(4)])
    assert.deepStrictEqual([1, 2, 3, 4].map((id) => copies.isDone(entry(id))), [true, true, false, true])
    const batch = copies.batchOf(entry(3), 2)
    assert.deepStrictEqual([setDone(batch, 1), setDone(batch, 1), batch.left], [true, false, 1])
    copies.subscribe()
    assert.deepStrictEqual([1, 2, 3, 4].map((id) => copies.isDone(entry(id))), [false, false, false, false])
    assert.strictEqual(copies.batchOf(entry(3), 2), batch)
    copies.void()
    assert.strictEqual(copies.batchOf(entry(3), 2).left, 2)
  })

  it("forgets the oldest ranges of acknowledged entries and the oldest batches at its limits", () => {
    const copies = new AckedDuplicates(true)
    copies.forgetEpoch(entry(1_000_000))
    for (let id = 0; id < 20_000; id++) copies.onDone([entry(id)])
    for (let id = 20_000; id < 40_000; id += 2) copies.onDone([entry(id)])
    assert.deepStrictEqual([0, 20_000, 39_998, 39_999].map((id) => copies.isDone(entry(id))), [
      false,
      false,
      true,
      false
    ])
    const batch = copies.batchOf(entry(1), 2)
    for (let id = 2; id < 20_000; id++) copies.batchOf(entry(id), 2)
    assert.notStrictEqual(copies.batchOf(entry(1), 2), batch)
  })

  it("remembers nothing on a non-persistent topic, where all entries have one id", () => {
    const copies = new AckedDuplicates(false)
    copies.forgetEpoch(entry(0))
    copies.onDone([entry(0)])
    copies.onDoneUpTo(entry(0), [])
    assert.isFalse(copies.isDone(entry(0)) || copies.mayRepeat(entry(0)))
    assert.notStrictEqual(copies.batchOf(entry(0), 2), copies.batchOf(entry(0), 2))
  })
})
