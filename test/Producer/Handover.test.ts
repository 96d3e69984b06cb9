/**
 * The decisions of a hand-over between segments, and a producer on a broker without scalable topics.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import * as Schema from "effect/Schema"
import { Codec, Topic } from "../../src/index.ts"
import { dueSuccessions, inCallOrder, storedWhole } from "../../src/Producer/segments/handover.ts"
import { start, textTopic } from "../support/producing.ts"

const upTo = (maximum: number) => Schema.Int.check(Schema.isBetween({ minimum: 0, maximum }))

interface Segment {
  readonly id: number
  readonly start: number
  readonly end: number
}

/** Splits, merges or rebuckets the segment at `pick`, where that is possible. */
const change = (active: ReadonlyArray<Segment>, kind: string, pick: number): ReadonlyArray<Segment> => {
  const at = pick % active.length
  const { end, start } = active[at]
  const id = Math.max(...active.map(({ id }) => id)) + 1
  const middle = (start + end) >> 1
  return kind === "split" && start < end
    ? active.toSpliced(at, 1, { id, start, end: middle }, { id: id + 1, start: middle + 1, end })
    : kind === "merge" && at > 0
    ? active.toSpliced(at - 1, 2, { id, start: active[at - 1].start, end })
    : active.toSpliced(at, 1, { id, start, end })
}

const overlaps = (a: Segment, b: Segment) => a.start <= b.end && b.start <= a.end

describe("a hand-over", () => {
  it.prop("keeps one owner for each hash, and waits for exactly the sealed segments that share a child", {
    steps: Schema.Array(Schema.Struct({
      kind: Schema.Literals(["split", "merge", "rebucket", "settle"]),
      pick: upTo(20)
    })).check(Schema.isMinLength(20))
  }, ({ steps }) => {
    let active = change(change([{ id: 0, start: 0, end: 0xffff }], "split", 0), "split", 0)
    let owners = active
    const settled = new Set<Segment>()
    const isSettled = (owner: Segment) => settled.has(owner)
    const kinOf = (kin: ReadonlyArray<Segment>): ReadonlyArray<Segment> => {
      const children = active.filter((child) => kin.some((owner) => overlaps(owner, child)))
      const more = owners.filter((owner) => children.some((child) => overlaps(owner, child)))
      return more.length === kin.length ? kin : kinOf(more)
    }
    for (const { kind, pick } of steps) {
      const sealed = owners.filter((owner) => !active.includes(owner))
      if (kind !== "settle") active = change(active, kind, pick)
      else if (sealed.length > 0) settled.add(sealed[pick % sealed.length])
      const due = dueSuccessions(owners, active, isSettled)
      assert.deepStrictEqual(due.flatMap(({ parents }) => parents), owners.filter((it) => kinOf([it]).every(isSettled)))
      for (const { children, parents } of due) {
        assert.deepStrictEqual(parents, kinOf([parents[0]]))
        assert.includeMembers([...active], [...children])
        owners = owners.toSpliced(owners.indexOf(parents[0]), parents.length, ...children)
      }
      assert.deepStrictEqual([...owners.map(({ start }) => start), 0x10000], [0, ...owners.map(({ end }) => end + 1)])
    }
    const last = dueSuccessions(owners, active, () => true)
    assert.deepStrictEqual(last.flatMap(({ children }) => children), active.filter((it) => !owners.includes(it)))
  })

  it.prop("moves each unconfirmed message once and in call order, however buckets and chunks have mixed them", {
    calls: Schema.Array(Schema.Array(Schema.Struct({ bucket: upTo(3), entries: upTo(3) })))
  }, ({ calls }) => {
    const messages = calls.flatMap((call, group) => call.map((message, index) => ({ ...message, group, index })))
      .map((message, sequenceId) => ({ ...message, sequenceId }))
    const pending = messages.flatMap((message) => Array.from({ length: message.entries }, () => message))
    const moves = inCallOrder(pending.toSorted((a, b) => b.bucket - a.bucket))
    const expected = calls
      .map((call, group) => ({ group, indexes: call.flatMap(({ entries }, index) => entries > 0 ? [index] : []) }))
    assert.deepStrictEqual(moves, expected.filter(({ indexes }) => indexes.length > 0))
  })

  it.prop("takes a message for stored only if all its chunks are written and found", {
    messages: Schema.Array(Schema.NonEmptyArray(Schema.Boolean)),
    isLastWritten: Schema.Boolean
  }, ({ isLastWritten, messages }) => {
    const pending = messages.flatMap((chunks, sequenceId) => chunks.map((isFound) => ({ sequenceId, isFound })))
    const unwritten = isLastWritten ? undefined : messages.length - 1
    assert.deepStrictEqual(
      storedWhole(pending, ({ isFound }) => isFound, unwritten),
      pending.filter(({ sequenceId }) => sequenceId !== unwritten && !messages[sequenceId].includes(false))
    )
  })
})

it.effect("a topic:// name fails at once before Pulsar 5, and other producers keep their connection", () =>
  Effect.gen(function*() {
    const { broker, producer } = yield* start({ broker: { scalableTopics: false } })
    const classic = yield* producer({ topic: textTopic, batching: false })
    const error = yield* Effect.flip(
      producer({ topic: Topic.make("topic://public/default/s", { codec: Codec.string }) })
    )
    assert.include(error.message, "need Pulsar 5")
    yield* classic.send("still here")
    assert.strictEqual(broker.connectionCount, 1)
  }))
