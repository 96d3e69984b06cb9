import { assert, describe, it } from "@effect/vitest"
import { LocalAcks } from "../../../../src/Consumer/session/position/localAcks.ts"
import * as EntrySet from "../../../../src/MessageId/entrySet.ts"
import { seeded } from "../../../Codec/randomDefinitions.ts"

const entry = (n: number) => ({ ledgerId: BigInt(n >> 12), entryId: BigInt(n & 4095) })

describe("a non-durable consumer's acknowledgements", () => {
  it.each([false, true])(
    "property: past the limits too, no unacknowledged entry is forgotten (Shared: %s)",
    (isShared) => {
      const [acks, random, held] = [new LocalAcks(isShared), seeded(1), new Set<number>()]
      for (let n = 0; n < 100_000; n++) {
        acks.onArrived(entry(n))
        acks.onTaken([entry(n)])
        held.add(n)
        const other = n - random(50)
        if (held.delete(other)) acks.onAcknowledged([entry(other)])
      }
      assert.isAbove(held.size, 25_000)
      assert.isEmpty([...held].map(entry).filter((it) => acks.covers([it]) || !EntrySet.has(acks.unacknowledged, it)))
      if (isShared) assert.strictEqual(acks.unacknowledged.size, held.size)
      else assert.isBelow(acks.unacknowledged.runs.length, 10_100)
    }
  )

  it("an id that has not arrived hides no message", () => {
    const acks = new LocalAcks(false)
    acks.onArrived(entry(1))
    acks.onAcknowledged([entry(2)])
    acks.onAcknowledgedUpTo(entry(3))
    assert.isFalse(acks.covers([entry(2)]))
  })
})
