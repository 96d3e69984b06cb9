/**
 * Sets of entries, against the plain ones that they stand for.
 */
import { assert, describe, it } from "@effect/vitest"
import * as Schema from "effect/Schema"
import type { EntryId } from "../src/MessageId.ts"
import * as EntrySet from "../src/MessageId/entrySet.ts"
import { id } from "./Chunking/support.ts"

const int = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))
const options = { arbitrary: { runs: 300, size: 60 } }

describe("entrySet", () => {
  const Entries = Schema.Array(Schema.Tuple([int(0, 2), int(0, 30)]))
  const entry = ([ledger, entry]: readonly [number, number]): EntryId => ({
    ledgerId: BigInt(ledger),
    entryId: BigInt(entry)
  })

  it.prop(
    "an entry set behaves as a sorted set",
    { first: Entries, second: Entries, probe: Entries },
    ({ first, probe, second }) => {
      const all = [...first, ...second].map(entry)
      const expected = [...new Set(all.map(id))].sort()
      const added = all.reduce(EntrySet.add, EntrySet.empty)
      const joined = EntrySet.addAll(EntrySet.fromEntries(first.map(entry)), second.map(entry))
      for (const set of [added, joined]) {
        const entries = EntrySet.toArray(set)
        assert.deepStrictEqual(entries.map(id).sort(), expected)
        assert.strictEqual(set.size, expected.length)
        assert.deepStrictEqual(entries, [...entries].sort(EntrySet.compare))
        for (const other of probe.map(entry)) {
          assert.strictEqual(EntrySet.has(set, other), expected.includes(id(other)))
          assert.strictEqual(EntrySet.isBehind(set, other), entries.every((e) => EntrySet.compare(e, other) < 0))
        }
        // Neighbours are one run.
        for (let i = 1; i < set.runs.length; i++) {
          const [a, b] = [set.runs[i - 1], set.runs[i]]
          assert.isTrue(a.ledgerId < b.ledgerId || a.last + 1n < b.first)
        }
      }
      assert.deepStrictEqual(added, joined)
    },
    options
  )

  it.prop(
    "union, without and upTo agree with ordinary sets",
    { first: Entries, second: Entries, at: Entries },
    ({ at, first, second }) => {
      const [a, b] = [first, second].map((entries) => EntrySet.fromEntries(entries.map(entry)))
      const both = new Set(EntrySet.toArray(b).map(id))
      assert.deepStrictEqual(EntrySet.union(a, b), EntrySet.fromEntries([...first, ...second].map(entry)))
      assert.deepStrictEqual(
        EntrySet.without(a, b),
        EntrySet.fromEntries(first.map(entry).filter((one) => !both.has(id(one))))
      )
      assert.deepStrictEqual(EntrySet.first(a), EntrySet.toArray(a)[0])
      for (const one of at.map(entry)) {
        const upTo = first.map(entry).filter((other) => EntrySet.compare(other, one) <= 0)
        assert.deepStrictEqual(EntrySet.upTo(a, one), EntrySet.fromEntries(upTo))
      }
    },
    options
  )

  it("an entry set is compact for consecutive chunks, and exact for any 64-bit id", () => {
    const last = 0xffff_ffff_ffff_ffffn
    const set = EntrySet.fromEntries(
      Array.from({ length: 5000 }, (_, i) => ({ ledgerId: last, entryId: last - BigInt(i) }))
    )
    assert.lengthOf(set.runs, 1)
    assert.isTrue(EntrySet.has(set, { ledgerId: last, entryId: last }))
    assert.isFalse(EntrySet.has(set, { ledgerId: last, entryId: last - 5000n }))
  })
})
