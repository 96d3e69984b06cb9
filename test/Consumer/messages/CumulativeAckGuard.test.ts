/**
 * A cumulative acknowledgement covers the delivered messages before it. It never covers an entry of an undelivered
 * message, or of one that ends later.
 */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import { CumulativeAckGuard } from "../../../src/Consumer/messages/cumulativeAck.ts"
import { compareEntries, type EntryId, lastOf } from "../../../src/MessageId.ts"

const entry = (entryId: number, ledgerId = 1): EntryId => ({ ledgerId: BigInt(ledgerId), entryId: BigInt(entryId) })
const show = ({ entryId, ledgerId }: EntryId) => `${ledgerId}:${entryId}`
const ack = (ackGuard: CumulativeAckGuard, ...own: ReadonlyArray<number>) => {
  const entries = own.map((id) => entry(id))
  return ackGuard.acknowledge(lastOf(entries), entries)
}

describe("CumulativeAckGuard", () => {
  it("without held entries, a cumulative ack goes up to the given entry", () => {
    const ackGuard = new CumulativeAckGuard()
    ackGuard.onDelivered([entry(1)])
    assert.deepStrictEqual(ack(ackGuard, 3), { upTo: entry(3), entries: [] })
  })

  it("a cumulative ack stops before a held entry, and acknowledges later delivered entries individually", () => {
    const ackGuard = new CumulativeAckGuard()
    ackGuard.exclude([entry(2)])
    for (const id of [3, 4, 5]) ackGuard.onDelivered([entry(id)])
    assert.deepStrictEqual(ack(ackGuard, 1), { upTo: entry(1), entries: [] })
    assert.deepStrictEqual(ack(ackGuard, 4), { upTo: entry(1), entries: [entry(3), entry(4)] })
    assert.deepStrictEqual(ack(ackGuard, 5), { upTo: entry(1), entries: [entry(5)] })
    ackGuard.settled([entry(2)])
    assert.deepStrictEqual(ack(ackGuard, 5), { upTo: entry(5), entries: [] })
  })

  it("an interleaved chunked message is acknowledged whole or not at all", () => {
    for (const end of ["settled", "acknowledged"]) {
      const ackGuard = new CumulativeAckGuard()
      ackGuard.exclude([entry(0)])
      ackGuard.onDelivered([entry(1)])
      ackGuard.exclude([entry(2)])
      ackGuard.release([entry(2), entry(0)])
      ackGuard.onDelivered([entry(2), entry(0)])
      assert.deepStrictEqual(ack(ackGuard, 1), { upTo: entry(-1), entries: [entry(1)] })
      if (end === "settled") ackGuard.settled([entry(2), entry(0)])
      assert.deepStrictEqual(ack(ackGuard, 3), { upTo: entry(3), entries: [] })
      assert.isTrue(ackGuard.isIdle)
    }
  })

  it("beyond 1,000 interleaved messages, the oldest is left out of cumulative acks until it is settled", () => {
    const ackGuard = new CumulativeAckGuard()
    for (let id = 0; id < 4000; id += 4) {
      ackGuard.release([entry(id), entry(id + 2)])
      ackGuard.onDelivered([entry(id), entry(id + 2)])
    }
    ackGuard.release([entry(4000), entry(4002)])
    ackGuard.onDelivered([entry(4003)])
    assert.deepStrictEqual(ack(ackGuard, 4003).upTo, entry(-1))
    ackGuard.settled([entry(0), entry(2)])
    assert.deepStrictEqual(ack(ackGuard, 4003), { upTo: entry(4003), entries: [] })
  })

  // Random interleaved messages over two ledgers arrive in order. Delivered ones are acknowledged at random,
  // cumulatively or individually.
  it.prop(
    "a cumulative ack covers exactly the delivered messages up to the given one",
    {
      entries: Schema.NonEmptyArray(Schema.Struct({
        message: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 12 })),
        act: Schema.Literals(["nothing", "nothing", "ack", "ackCumulative"]),
        which: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 100 }))
      })),
      /** `hidden` messages are skipped or incomplete. Those also in `shown` are delivered after all. */
      hidden: Schema.Array(Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 12 }))),
      shown: Schema.Array(Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 12 }))),
      secondLedger: Schema.Int.check(Schema.isBetween({ minimum: 1, maximum: 30 }))
    },
    ({ entries, hidden, secondLedger, shown }) => {
      const ackGuard = new CumulativeAckGuard()
      const all = entries.map((_, i) => i < secondLedger ? entry(i) : entry(i - secondLedger, 2))
      const chunksOf = (message: number) => all.filter((_, i) => entries[i].message === message)
      const handedOver: Array<ReadonlyArray<EntryId>> = []
      const meant = new Set<string>()
      const acked = new Set<string>()
      const acknowledge = (own: ReadonlyArray<EntryId>) => {
        const last = lastOf(own)
        for (const message of handedOver) {
          if (compareEntries(lastOf(message), last) <= 0) { for (const one of message) meant.add(show(one)) }
        }
        const sent = ackGuard.acknowledge(last, own)
        for (const one of all) if (compareEntries(one, sent.upTo) <= 0) acked.add(show(one))
        for (const one of sent.entries) acked.add(show(one))
      }
      entries.forEach(({ act, message, which }, i) => {
        const chunks = chunksOf(message)
        const isWhole = chunks[chunks.length - 1] === all[i]
        if (chunks.length > 1) ackGuard.exclude([all[i]])
        if (isWhole) {
          const isHidden = hidden.includes(message)
          if (chunks.length > 1 && !isHidden) ackGuard.release(chunks)
          ackGuard.onDelivered(chunks)
          if (isHidden) ackGuard.exclude(chunks)
          if (isHidden && shown.includes(message)) ackGuard.release(chunks)
          if (!isHidden || shown.includes(message)) handedOver.push(chunks)
        }
        const own = handedOver[which % handedOver.length]
        if (own === undefined || act === "nothing") return
        if (act === "ackCumulative") return acknowledge(own)
        ackGuard.settled(own)
        for (const one of own) {
          meant.add(show(one))
          acked.add(show(one))
        }
      })
      assert.deepStrictEqual([...acked].sort(), [...meant].sort())
    },
    { arbitrary: { runs: 500 } }
  )
})
