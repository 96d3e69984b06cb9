/**
 * A session's bookkeeping classes, each alone: redelivery backoffs, nacked entries and unconfirmed acknowledgements.
 */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import * as Duration from "effect/Duration"
import { ackSetOf } from "../../../../src/Consumer/messages/deliveredEntry.ts"
import { type Acks, UnconfirmedAcks } from "../../../../src/Consumer/session/acknowledging/unconfirmedAcks.ts"
import { IncompleteBackoff, NackedEntries } from "../../../../src/Consumer/session/redelivering/nackedEntries.ts"
import { resolveBackoff } from "../../../../src/Consumer/settings.ts"
import type { EntryId } from "../../../../src/MessageId.ts"

const entry = (entryId: number, ledgerId = 1): EntryId => ({ ledgerId: BigInt(ledgerId), entryId: BigInt(entryId) })
const numbers = (entries: ReadonlyArray<EntryId>) => entries.map(({ entryId }) => Number(entryId))

describe("Backoff", () => {
  const delays = ({ max, min, multiplier = 2 }: { min: number; max: number; multiplier?: number }) => {
    const delayOf = resolveBackoff("x", { min: Duration.millis(min), max: Duration.millis(max), multiplier })
    if (delayOf._tag === "Failure") throw new Error(delayOf.failure)
    return [-1, 0, 1, 2, 3, 4, 1e6].map(delayOf.success)
  }

  it("a redelivery backoff grows by its multiplier from min to max", () => {
    assert.deepStrictEqual(delays({ min: 100, max: 1000 }), [100, 100, 200, 400, 800, 1000, 1000])
    assert.deepStrictEqual(delays({ min: 100, max: 1000, multiplier: 1.5 }), [100, 100, 150, 225, 337, 506, 1000])
    assert.deepStrictEqual(delays({ min: 0, max: 1000 }), [0, 0, 0, 0, 0, 0, 0])
    assert.deepStrictEqual(delays({ min: 5, max: 5, multiplier: 1 }), [5, 5, 5, 5, 5, 5, 5])
  })
})

describe("NackedEntries", () => {
  it("the nack delay follows the redelivery count, and a second nack doesn't change it", () => {
    const tracker = new NackedEntries((count) => 10 * 2 ** count)
    tracker.schedule([entry(3)], 1, 0)
    tracker.schedule([entry(3)], 0, 5)
    tracker.schedule([entry(4)], 0, 5)
    assert.strictEqual(tracker.size, 2)
    assert.deepStrictEqual(numbers(tracker.takeEntries(15)), [4])
    assert.deepStrictEqual(numbers(tracker.takeEntries(20)), [3])
    assert.deepStrictEqual(tracker.takeEntries(1e9), [])
  })

  it("a second nack with more chunks adds them to the redelivery", () => {
    const tracker = new NackedEntries(() => 10)
    tracker.schedule([entry(5)], 0, 0)
    tracker.schedule([entry(1), entry(3), entry(5)], 0, 0)
    assert.deepStrictEqual(numbers(tracker.takeEntries(10)).sort(), [1, 3, 5])
    assert.strictEqual(tracker.size, 0)
  })

  it("an acknowledged entry is not redelivered", () => {
    const tracker = new NackedEntries(() => 10)
    tracker.schedule([entry(1), entry(2)], 0, 0)
    tracker.schedule([entry(4)], 0, 0)
    tracker.remove(entry(2))
    tracker.removeUpTo(entry(3))
    assert.deepStrictEqual(numbers(tracker.takeEntries(10)), [4])
  })
})

describe("IncompleteBackoff", () => {
  const times = (count: number, next: (i: number) => number) => Array.from({ length: count }, (_, i) => next(i))

  it("on Shared, the backoff for incomplete messages doubles from nackDelay up to the expiry time", () => {
    const patience = new IncompleteBackoff({ isCounted: true, nackDelay: 1000, holdMillis: 60_000 })
    assert.deepStrictEqual(times(8, (i) => patience.next([entry(1)], i)), [
      0,
      2000,
      4000,
      8000,
      16_000,
      32_000,
      60_000,
      60_000
    ])
    const eager = new IncompleteBackoff({ isCounted: true, nackDelay: 0, holdMillis: Infinity })
    assert.deepStrictEqual([0, 1, 2, 100].map((count) => eager.next([entry(1)], count)), [0, 200, 400, 3_600_000])
  })

  it("on Exclusive, the backoff for incomplete messages grows to an hour, and restarts with more chunks", () => {
    const patience = new IncompleteBackoff({ isCounted: false, nackDelay: 100, holdMillis: 60_000 })
    const minutes = (entries: ReadonlyArray<EntryId>) => patience.next(entries, 0) / 60_000
    assert.deepStrictEqual(times(8, () => minutes([entry(1), entry(2)])), [0, 2, 4, 8, 16, 32, 60, 60])
    assert.strictEqual(minutes([entry(3)]), 0)
    assert.strictEqual(minutes([entry(1), entry(2), entry(3)]), 0)
    assert.strictEqual(minutes([entry(1), entry(2), entry(3)]), 2)
    for (let i = 10; i < 1010; i++) minutes([entry(i)])
    assert.deepStrictEqual([minutes([entry(1009)]), minutes([entry(3)])], [2, 0])
  })
})

describe("UnconfirmedAcks", () => {
  it("only the furthest cumulative ack is sent, and it is remembered until the next subscribe", () => {
    const tracker = new UnconfirmedAcks(10, () => 0)
    tracker.addUpTo(entry(10), [entry(10)])
    tracker.addUpTo(entry(5), [entry(5)])
    assert.isTrue(tracker.duplicates.isDone(entry(7)))
    assert.isFalse(tracker.duplicates.isDone(entry(11)))
    assert.deepStrictEqual(tracker.take()?.upTo, entry(10))
    assert.isUndefined(tracker.take())
    tracker.forgetEpoch(entry(11))
    assert.isTrue(tracker.duplicates.isDone(entry(7)))
    tracker.requeue()
    assert.isFalse(tracker.duplicates.isDone(entry(7)))
  })

  it("whole entries and partly acknowledged batches both count toward a full group", () => {
    const part = { entries: [entry(1)], isDone: false, ackSet: ackSetOf(2, (i) => i === 1) }
    for (const first of ["part", "whole"]) {
      const tracker = new UnconfirmedAcks(2, () => 0)
      if (first === "part") tracker.addPart(part)
      else tracker.add([entry(2)])
      assert.isFalse(tracker.isFull)
      if (first === "part") tracker.add([entry(2)])
      else tracker.addPart(part)
      assert.isTrue(tracker.isFull)
    }
  })

  it("a batch that is completed before the flush is sent without an ack set", () => {
    const tracker = new UnconfirmedAcks(10, () => 0)
    const part = { entries: [entry(1)], isDone: false, ackSet: ackSetOf(2, (i) => i === 1) }
    tracker.addPart(part)
    part.isDone = true
    tracker.add(part.entries)
    assert.deepInclude(tracker.take(), { entries: [entry(1)], parts: [] })
  })

  it("an ack resent after a reconnect is remembered until the next reconnect", () => {
    const tracker = new UnconfirmedAcks(1000, () => 0)
    tracker.add([entry(1)])
    tracker.take()
    tracker.forgetEpoch(entry(1))
    tracker.requeue()
    tracker.answered(tracker.take()!)
    assert.isTrue(tracker.duplicates.isDone(entry(1)))
    tracker.requeue()
    assert.isFalse(tracker.duplicates.isDone(entry(1)))
  })

  const step = Schema.Struct({
    what: Schema.Literals(["add", "upTo", "flush", "answer", "lose", "giveUp"]),
    at: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 200 }))
  })

  it.prop(
    "every ack is sent despite losses, and no receipt completes before its ack is confirmed",
    { steps: Schema.Array(step) },
    ({ steps }) => {
      let receipts = 0
      const tracker = new UnconfirmedAcks<number>(1000, () => receipts++)
      const told = new Set<number>()
      let toldUpTo = -1
      let now = 0
      let furthest = -1
      const added = new Set<number>()
      const waiting = new Map<number, Array<{ readonly entry: number; readonly isUpTo: boolean }>>()
      const givenUp = new Set<number>()
      const sent: Array<Acks<number>> = []
      const wait = (number: number, isUpTo: boolean) => {
        const receipt = tracker.receipt(() => now)
        waiting.set(receipt, [...waiting.get(receipt) ?? [], { entry: number, isUpTo }])
      }
      const answer = (acks: Acks<number>) => {
        for (const { entryId } of acks.entries) told.add(Number(entryId))
        if (acks.upTo !== undefined) toldUpTo = Math.max(toldUpTo, Number(acks.upTo.entryId))
        if (!tracker.answered(acks)) return
        for (const { receipt } of acks.receipts) {
          assert.isFalse(givenUp.has(receipt))
          for (const { entry, isUpTo } of waiting.get(receipt)!) {
            assert.isTrue(isUpTo ? entry <= toldUpTo : told.has(entry), `receipt ${receipt} before ${entry} was told`)
          }
          waiting.delete(receipt)
        }
      }
      const flush = () => {
        const acks = tracker.take()
        if (acks !== undefined) sent.push(acks)
      }
      for (const { at, what } of steps) {
        now++
        switch (what) {
          case "add":
            tracker.add([entry(at)])
            added.add(at)
            wait(at, false)
            break
          case "upTo":
            tracker.addUpTo(entry(at), [entry(at)])
            furthest = Math.max(furthest, at)
            wait(at, true)
            break
          case "flush":
            flush()
            break
          case "answer": {
            const [acks] = sent.splice(at % Math.max(1, sent.length), 1)
            if (acks !== undefined) answer(acks)
            break
          }
          case "lose":
            sent.length = 0
            tracker.requeue()
            assert.deepStrictEqual(tracker.unconfirmed, [])
            break
          case "giveUp":
            for (const receipt of tracker.giveUp(now - at)) {
              givenUp.add(receipt)
              waiting.delete(receipt)
            }
            break
        }
        assert.strictEqual(tracker.waitingSince === undefined, waiting.size === 0)
        if (tracker.waitingSince !== undefined) assert.isAtMost(tracker.waitingSince, now)
      }
      tracker.requeue()
      sent.length = 0
      flush()
      for (const acks of sent) answer(acks)
      assert.strictEqual(waiting.size, 0)
      for (const one of added) assert.isTrue(told.has(one), `${one} was forgotten`)
      assert.strictEqual(toldUpTo, furthest)
    }
  )
})

describe("ackSetOf", () => {
  it.prop(
    "ackSetOf sets one bit per remaining message, in words of 64 bits",
    { left: Schema.Array(Schema.Boolean) },
    ({ left }) => {
      const words = ackSetOf(left.length, (i) => left[i])
      assert.strictEqual(words.length, Math.ceil(left.length / 64))
      left.forEach((isLeft, i) => {
        const { high, low } = words[i >> 6]
        const bit = ((BigInt(high >>> 0) << 32n | BigInt(low >>> 0)) >> BigInt(i & 63)) & 1n
        assert.strictEqual(bit === 1n, isLeft)
      })
    }
  )
})
