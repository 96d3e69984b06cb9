/** Positions and cursors on random topics of plain messages, batches and interleaved chunked messages. */
import { assert, describe, it } from "@effect/vitest"
import { Schema } from "effect"
import * as TopicPosition from "../../src/Consumer/position.ts"
import { Cursor } from "../../src/Consumer/session/position/cursor.ts"
import * as Ids from "../../src/MessageId.ts"
import { compareEntries, type EntryId, MessageId } from "../../src/MessageId.ts"
import { isEnd } from "../../src/MessageId/entryOrder.ts"
import * as Uint64 from "../../src/Protocol/uint64.ts"
import { ReaderCursor } from "../../src/Reader/readerCursor.ts"

const int = (minimum: number, maximum: number) => Schema.Int.check(Schema.isBetween({ minimum, maximum }))

/** A message of the model topic, with its one or more entries. */
interface Item {
  readonly name: string
  readonly id: MessageId
  readonly entries: ReadonlyArray<EntryId>
}

/** A recipe for a topic, with one element per entry. `chunk` 0..2 selects one of three interleaved messages. */
const shape = Schema.Array(Schema.Union([
  Schema.Struct({ batch: int(1, 4) }),
  Schema.Struct({ chunk: int(0, 2) }),
  Schema.Struct({ plain: Schema.Literal(true) }),
  Schema.Struct({ chunk: int(0, 2) }),
  Schema.Struct({ roll: Schema.Literal(true) })
])).check(Schema.isMinLength(8))

const build = (recipe: typeof shape.Type) => {
  let ledgerId = 1n
  let entryId = 0n
  const items: Array<Item> = []
  const entries: Array<EntryId> = []
  const open: Array<Array<EntryId>> = [[], [], []]
  for (const step of recipe) {
    if ("roll" in step) {
      ledgerId++
      entryId = 0n
      continue
    }
    const entry = { ledgerId, entryId: entryId++ }
    entries.push(entry)
    const name = `${items.length}`
    if ("plain" in step) items.push({ name, id: new MessageId(entry.ledgerId, entry.entryId), entries: [entry] })
    else if ("batch" in step) {
      for (let i = 0; i < step.batch; i++) {
        const id = new MessageId(entry.ledgerId, entry.entryId, -1, i, step.batch)
        items.push({ name: `${name}.${i}`, id, entries: [entry] })
      }
    } else {
      const chunks = open[step.chunk]
      chunks.push(entry)
      if (chunks.length < 3) continue
      const id = new MessageId(entry.ledgerId, entry.entryId, -1, -1, 0, [...chunks])
      items.push({ name, id, entries: [...chunks] })
      open[step.chunk] = []
    }
  }
  return { items, entries }
}

const fromBytes = (id: MessageId): MessageId => {
  const result = Ids.fromBytes(Ids.toBytes(id))
  return result._tag === "Success" ? result.success : id
}

describe("TopicPosition", () => {
  it.prop(
    "a position after or at a message yields exactly the later messages, with chunked ones whole",
    { recipe: shape, pick: int(0, 1000), inclusive: Schema.Boolean, bytes: Schema.Boolean },
    ({ bytes, inclusive, pick, recipe }) => {
      const { items } = build(recipe)
      if (items.length === 0) return
      const at = pick % items.length
      const target = items[at]
      const place = TopicPosition.ofMessage(bytes ? fromBytes(target.id) : target.id, inclusive)
      const cursor = new Cursor("nonDurable")
      cursor.moveTo(place)
      const got = items.filter(({ entries, id }) =>
        entries.every((entry) => compareEntries(entry, place.from) >= 0) &&
        !cursor.isDropped(entries, id.batchIndex)
      )
      const wanted = items.slice(inclusive ? at : at + 1)
      for (const item of got) assert.include(wanted, item)
      // Chunked messages that began before the position may be missing. All others must arrive.
      const first = bytes || inclusive ? target.entries[0] : place.from
      for (const item of wanted) {
        if (item === target || item.entries.every((entry) => compareEntries(entry, first) >= 0)) {
          assert.include(got, item)
        }
      }
    }
  )

  it("a SEEK into a batch carries an ack set of the remaining messages", () => {
    const seek = (batchIndex: number, inclusive: boolean) =>
      TopicPosition.toSeek(TopicPosition.ofMessage(new MessageId(3n, 5n, -1, batchIndex, 70), inclusive))
    const bits = (words: ReadonlyArray<unknown> | null | undefined) =>
      (words ?? []).map((word) => typeof word === "number" ? BigInt(word) : Uint64.toBigInt(word as never)).reduce(
        (all, word, i) => all | (word << BigInt(64 * i)),
        0n
      )
    const all = (1n << 70n) - 1n
    assert.strictEqual(bits(seek(0, false).ackSet), all & ~1n)
    assert.strictEqual(bits(seek(66, true).ackSet), all & ~((1n << 66n) - 1n))
    assert.isUndefined(seek(0, true).ackSet)
    const behind = seek(69, false)
    assert.isUndefined(behind.ackSet)
    assert.deepStrictEqual(behind.entryId, Uint64.fromBigInt(6n))
  })

  it("the last message id of an empty topic resolves to its first entry", () => {
    const none = new MessageId(7n, Uint64.max)
    for (const inclusive of [true, false]) {
      assert.deepStrictEqual(TopicPosition.ofMessage(none, inclusive).from, { ledgerId: 7n, entryId: 0n })
    }
    assert.isTrue(isEnd(TopicPosition.ofMessage(new MessageId(Uint64.max, Uint64.max), true).after))
  })
})

describe("Cursor", () => {
  // The model broker sends entries in order. The reader takes and puts back messages, evicts chunks, and reconnects.
  it.prop(
    "a reader gets every message in any history, and exactly once unless chunks were evicted",
    {
      recipe: shape,
      start: int(0, 1000),
      steps: Schema.Array(Schema.Union([
        Schema.Struct({ send: int(1, 6) }),
        Schema.Struct({ take: int(1, 6), seen: int(0, 6) }),
        Schema.Struct({ reconnect: Schema.Literal(true) }),
        Schema.Struct({ giveUp: Schema.Literal(true) })
      ])).check(Schema.isMinLength(8))
    },
    ({ recipe, start, steps }) => {
      const { entries, items } = build(recipe)
      const from = items.length === 0 ? undefined : items[start % items.length]
      const place = from === undefined ? TopicPosition.everything : TopicPosition.ofMessage(from.id, true)
      const cursor = new ReaderCursor("nonDurable")
      cursor.moveTo(place)
      const seen: Array<Item> = []
      let queue: Array<Item> = []
      let pending = new Map<Item, Array<EntryId>>()
      let sent = 0
      let toRepeat: Array<EntryId> = []
      const finished = new Set<Item>()

      const arrive = (entry: EntryId) => {
        cursor.onArrived(entry)
        for (const item of items) {
          if (!item.entries.some((one) => compareEntries(one, entry) === 0)) continue
          if (item.entries.length > 1) {
            // The reducer ignores the chunks of a completed message.
            if (finished.has(item)) continue
            const have = pending.get(item) ?? []
            if (!have.some((one) => compareEntries(one, entry) === 0)) have.push(entry)
            pending.set(item, have)
            if (have.length < item.entries.length) continue
            pending.delete(item)
            finished.add(item)
          }
          if (cursor.isDropped(item.entries, item.id.batchIndex)) cursor.done(item.entries)
          else queue.push(item)
        }
      }
      const subscribe = () => {
        const held = [...pending.values()].flat()
        const first = cursor.resumeFrom(
          queue.map((item) => ({ messageId: item.id, received: item })),
          held.length === 0 ? undefined : Ids.firstOf(held)
        )!
        queue = []
        pending = new Map()
        toRepeat = []
        finished.clear()
        sent = isEnd(first) ? 0 : entries.findIndex((entry) => compareEntries(entry, first) >= 0)
        if (sent < 0) sent = entries.length
      }
      const take = (count: number, used: number) => {
        const taken = queue.splice(0, count)
        for (const { id } of taken) cursor.onTaken(id)
        const back = taken.slice(used)
        for (const { id } of back.toReversed()) cursor.onPutBack(id)
        queue.unshift(...back)
        for (const item of taken.slice(0, used)) {
          seen.push(item)
          cursor.done(item.entries)
        }
      }

      subscribe()
      for (const step of steps) {
        if ("send" in step) { for (let n = step.send; n > 0 && sent < entries.length; n--) arrive(entries[sent++]) }
        else if ("take" in step) take(step.take, step.seen)
        else if ("reconnect" in step) subscribe()
        else {
          // Evict the pending messages, and request redelivery of their chunks.
          for (const have of pending.values()) {
            cursor.want(have)
            toRepeat.push(...have)
          }
          pending = new Map()
        }
      }
      while (sent < entries.length || toRepeat.length > 0) {
        while (sent < entries.length) arrive(entries[sent++])
        for (const entry of toRepeat.splice(0)) arrive(entry)
      }
      take(queue.length, queue.length)
      // Messages that began before the start are not expected.
      const expected = items.filter(({ entries, id }) =>
        entries.every((entry) => isEnd(place.from) || compareEntries(entry, place.from) >= 0) &&
        (from === undefined || Ids.Order(id, from.id) >= 0)
      )
      const names = seen.map(({ name }) => name).toSorted()
      // A delivered message may repeat if it arrived again after a reconnect and was then evicted.
      const got = steps.some((step) => "giveUp" in step) ? [...new Set(names)] : names
      assert.deepStrictEqual(got, expected.map(({ name }) => name).toSorted())
    },
    { arbitrary: { runs: 500, size: 40 } }
  )
})
