/**
 * Layouts and the order of segments, against a model that knows which segment has held each hash.
 */
import { assert, describe, it } from "@effect/vitest"
import { Result, Schema } from "effect"
import * as Layout from "../../src/Client/segments/layout.ts"
import * as Plan from "../../src/Consumer/segments/plan.ts"
import { Checkpoint, MessageId } from "../../src/index.ts"
import { pulsar, type SegmentInfoProtoInput } from "../../src/Protocol/PulsarApiGenerated.js"

const topic = "topic://t/n/x"
const { ScalableTopicDAG } = pulsar.proto

const segment = (
  id: number,
  hashStart: number,
  hashEnd: number,
  more: Omit<SegmentInfoProtoInput, "hashStart" | "hashEnd"> = {}
) => ({
  segmentId: id,
  hashStart,
  hashEnd,
  state: 0,
  createdAtEpoch: 0,
  createdAtMs: id,
  ...more
})

const parse = (segments: ReadonlyArray<SegmentInfoProtoInput>, epoch = 0, controllerBrokerUrl = "") =>
  Layout.fromWire(
    topic,
    ScalableTopicDAG.decode(ScalableTopicDAG.encode({ epoch, segments: [...segments], controllerBrokerUrl }).finish())
  )

const layoutOf = (...args: Parameters<typeof parse>) => Result.getOrThrow(parse(...args))

const Choices = Schema.Array(Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 9999 }))).check(
  Schema.isMaxLength(60)
)

/** Each choice splits, merges or rebuckets active segments, or prunes any sealed one. */
const historyOf = (choices: ReadonlyArray<number>) => {
  let all = [segment(0, 0, 0xffff)]
  let nextId = 1
  const layouts = [layoutOf(all)]
  for (const choice of choices) {
    const pick = <A>(from: ReadonlyArray<A>) => from[(choice >> 2) % from.length]
    const active = all.filter(({ state }) => state === 0).sort((a, b) => a.hashStart - b.hashStart)
    const one = pick(active)
    const neighbour = active[active.indexOf(one) + 1]
    const middle = (one.hashStart + one.hashEnd) >> 1
    const replace = (parents: typeof all, ...ranges: Array<[number, number]>) => {
      for (const parent of parents) parent.state = 1
      all.push(...ranges.map((range) => segment(nextId++, ...range)))
    }
    if (choice % 4 === 0 && one.hashStart < one.hashEnd) {
      replace([one], [one.hashStart, middle], [middle + 1, one.hashEnd])
    } else if (choice % 4 === 1 && neighbour !== undefined) {
      replace([one, neighbour], [one.hashStart, neighbour.hashEnd])
    } else if (choice % 4 === 2) replace([one], [one.hashStart, one.hashEnd])
    else {
      const pruned = pick(all.filter(({ state }) => state === 1))
      all = all.filter((it) => it !== pruned)
    }
    layouts.push(layoutOf(all.toReversed(), layouts.length))
  }
  return layouts
}

describe("layouts", () => {
  it.prop(
    "an assigned segment shows that its parents are drained, and nothing of other keys",
    { choices: Choices },
    ({ choices }) => {
      const layout = historyOf(choices).at(-1)!
      const ancestors = new Map<number, ReadonlySet<number>>()
      for (const { id, parents } of layout.segments.values()) {
        ancestors.set(id, new Set(parents.flatMap((parent) => [parent, ...ancestors.get(parent)!])))
        const drained = [...layout.segments.keys()].filter((other) =>
          Plan.precedesAssigned(layout, new Set([id]), other)
        )
        assert.includeMembers(drained, [...parents])
        assert.includeMembers([...ancestors.get(id)!], drained)
      }
    }
  )

  it.prop("each hash has the one active segment whose range holds it", { choices: Choices }, ({ choices }) => {
    const { active } = historyOf(choices).at(-1)!
    for (const hash of active.flatMap(({ end, start }) => [start, (start + end) >> 1, end])) {
      assert.deepStrictEqual(
        [active[Layout.indexAt(active, hash)]],
        active.filter(({ end, start }) => start <= hash && hash <= end)
      )
    }
  })

  it.prop(
    "a segment is read only after all earlier ones that share a hash with it, whichever are pruned, and all are read",
    { choices: Choices, turns: Choices },
    ({ choices, turns }) => {
      const layout = historyOf(choices).at(-1)!
      const all = [...layout.segments.values()]
      const finished = new Set<number>()
      for (let turn = 0;; turn++) {
        const open = Plan.wanted(layout, "parentsFirst", finished)
        const isFree = (one: Layout.Segment) =>
          all.every(({ end, id, start }) => id >= one.id || finished.has(id) || end < one.start || start > one.end)
        assert.isTrue(open.every(isFree))
        const sealed = open.filter(({ isSealed }) => isSealed)
        if (sealed.length === 0) return void assert.sameMembers([...open], [...layout.active])
        finished.add(sealed[(turns[turn] ?? 0) % sealed.length].id)
      }
    }
  )

  it.prop(
    "layouts that come twice or out of order end at the newest",
    { choices: Choices, order: Choices },
    ({ choices, order }) => {
      const layouts = historyOf(choices)
      let known = layouts[0]
      for (const heard of order.map((i) => layouts[i % layouts.length])) {
        const next = Layout.next(known, heard)
        assert.strictEqual(next, heard.epoch > known.epoch ? heard : known)
        known = next as Layout.Layout
      }
    }
  )

  it("an equal epoch can name a new controller, and a later first segment is another topic", () => {
    const known = layoutOf([segment(0, 0, 0xffff, { state: 1 }), segment(1, 0, 0xffff)], 1)
    const moved = layoutOf([segment(0, 0, 0xffff, { state: 1 }), segment(1, 0, 0xffff)], 1, "pulsar://b")
    assert.deepStrictEqual(Layout.next(known, moved), moved)
    const again = layoutOf([segment(0, 0, 0xffff, { createdAtMs: 99 })])
    assert.strictEqual(Layout.next(known, again), "recreated")
    assert.strictEqual(Layout.next(layoutOf([segment(1, 0, 0xffff)], 2), again), "recreated")
  })

  it("a layout with a gap, an overlap or a cycle is refused", () => {
    const sealed = { state: 1 }
    const bad: ReadonlyArray<readonly [ReadonlyArray<SegmentInfoProtoInput>, string]> = [
      [[], "no active segment takes the hash 0"],
      [[segment(0, 0, 9), segment(1, 11, 0xffff)], "no active segment takes the hash 10"],
      [[segment(0, 0, 0xfffe)], "no active segment takes the hash 65535"],
      [[segment(0, 0, 10), segment(1, 10, 0xffff)], "segment 1 overlaps the active segment 0"],
      [[segment(0, 0, 0xffff), segment(1, 5, 6, sealed)], "segment 1 overlaps the active segment 0"],
      [
        [segment(0, 0, 0xffff, { ...sealed, parentIds: [1] }), segment(1, 0, 0xffff, { parentIds: [0] })],
        "as in a cycle"
      ],
      [[segment(0, 0, 0xffff, { childIds: [0] })], "as in a cycle"],
      [[segment(0, 0, 9), segment(0, 10, 0xffff)], "segment 0 is there twice"],
      [[segment(0, 0, 0x10000)], "has the range 0 to 65536"],
      [[segment(0, 0, 0xffff, { entryBucketSplits: [9, 9] })], "begin at 9, 9"]
    ]
    for (const [segments, reason] of bad) assert.include(String(Result.merge(parse(segments))), reason)
  })
})

describe("the bytes of Java's v5 client", () => {
  const hex = (text: string) => Buffer.from(text.replaceAll(" ", ""), "hex")
  const id = new MessageId.MessageId(100n, 48n, -1, -1, 0, undefined, undefined, 3)

  it("a message id has its segment", () => {
    const java = hex("0000000000000003 00000006 086410303000 00000000 ffffffff ffffffff")
    assert.deepStrictEqual(MessageId.toBytes(id), java)
    assert.deepStrictEqual(Result.getOrThrow(MessageId.fromBytes(java)), id)
    assert.strictEqual(String(id), "100:48:-1@3")
  })

  it("a checkpoint has an id for each segment, or names an end", () => {
    const kinds = [
      [new Map([[3, id]]), "00 00000001 0000000000000003 00000006 086410303000"],
      ["earliest", "01"],
      ["latest", "02"]
    ] as const
    for (const [positions, bytes] of kinds) {
      assert.deepStrictEqual([...Checkpoint.toBytes(Checkpoint.make(positions))], [...hex(bytes)])
      assert.deepStrictEqual(Result.getOrThrow(Checkpoint.fromBytes(hex(bytes))).positions, positions)
    }
  })

  it("other bytes are no checkpoint", () => {
    for (
      const bytes of [
        "",
        "03",
        "0100",
        "00",
        "00 ffffffff",
        "00 00000000 00",
        "00 00000001 0000000000000003 00000007 086410303000"
      ]
    ) {
      assert.isTrue(Result.isFailure(Checkpoint.fromBytes(hex(bytes))), bytes)
    }
  })
})
