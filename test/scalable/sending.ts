import { assert, describe } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Producer } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import { eventually, idOf } from "../conformance/support.ts"
import { connectionOf, storedEntries, storedTexts, textsOf } from "./stored.ts"
import { assertWhole, byKey, keyed, scalableTopic, type Suite, testsOn } from "./support.ts"

/** Keys with the hashes that Java 5.0.1 gives them. */
const hashes = {
  "": 0,
  "a": 0x3c2569b2,
  "ab": 0x9bbfd75f,
  "abc": 0xb3dd93fa,
  "hello": 0x248bfa47,
  "customer-7": 0x7213d296,
  "order-12345": 0x6a6661c6,
  "größe": 0xe3d3963f,
  "日本語": 0xa5a47297,
  "\u{1f600}": 0xbeb42efa,
  "\ud83d": 0x96615806
}

/** Starts a send for each value, in order. */
const sendEach = (producer: Producer.Producer<string>, values: ReadonlyArray<string>) =>
  Effect.forkChild(
    Effect.forEach(values, (value) => producer.send(value, byKey(value)), { concurrency: "unbounded" }),
    {
      startImmediately: true
    }
  )

export const sending: Suite = (title, getBroker) =>
  describe(title, () => {
    const { test } = testsOn(getBroker)

    test("a key goes to the segment of its hash, as text and as bytes", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker, 4)
        const producer = yield* Producer.make({ topic })
        for (const [key, hash] of Object.entries(hashes)) {
          const ids = [yield* producer.send(`${hash}`, { key })]
          if (key.isWellFormed()) ids.push(yield* producer.send(`${hash}`, { key: Buffer.from(key) }))
          for (const id of ids) assert.strictEqual(idOf(id).segment, hash >>> 30, key)
        }
        for (const entry of yield* storedEntries(broker, topic.name)) {
          const { entryHashMax, entryHashMin } = entry.metadata
          const hash = Number(textsOf(entry)[0]) & 0xffff
          assert.isTrue(Object.hasOwn(entry.metadata, "entryHashMin"))
          assert.deepStrictEqual([entryHashMin, entryHashMax], [hash, hash])
        }
      }))

    test("a batch holds one bucket, and names its lowest and highest hash", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(Object.keys(hashes), (key) => ({ key }))
        const entries = (yield* storedEntries(broker, topic.name)).map((
          { metadata: it }
        ) => [it.numMessagesInBatch, it.entryHashMin, it.entryHashMax])
        assert.deepStrictEqual(entries, [[3, 0xd296, 0xfa47], [2, 0x93fa, 0x963f], [2, 0, 0x2efa], [4, 0x5806, 0x7297]])
      }))

    test("concurrent sends stay whole across a split, a merge and a rebucket", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic })
        const sent: Array<string> = []
        const sends: Array<Fiber.Fiber<ReadonlyArray<Producer.SendReceipt>, unknown>> = []
        const traffic = yield* Effect.forkChild(Effect.forever(
          Effect.gen(function*() {
            const [singles, many] = [keyed(10, 20, sent.length), keyed(15, 20, sent.length + 10)]
            sent.push(...singles, ...many)
            sends.push(yield* sendEach(producer, singles))
            sends.push(yield* Effect.forkChild(producer.sendAll(many, byKey), { startImmediately: true }))
            yield* Effect.sleep(2)
          }).pipe(Effect.uninterruptible)
        ))
        const reaches = (segment: number) =>
          Effect.repeat(producer.send("", { key: "" }), { until: (id) => idOf(id).segment === segment })
        yield* Effect.promise(() => broker.split(topic.name, 0))
        yield* reaches(1)
        yield* Effect.promise(() => broker.merge(topic.name, 1, 2))
        yield* reaches(3)
        yield* Effect.promise(() => broker.rebucket(topic.name, 3, 8))
        yield* reaches(4)
        const count = sends.length
        const ids = (yield* Fiber.joinAll(sends.slice(0, count - count % 2))).flat().map(idOf)
        yield* Fiber.interrupt(traffic)
        const confirmed = sent.slice(0, ids.length)
        const entries = yield* storedEntries(broker, topic.name)
        const wanted = new Set(confirmed)
        assertWhole(entries.flatMap(textsOf).filter((text) => wanted.has(text)), confirmed)
        const places = new Map(entries.flatMap((entry) => textsOf(entry).map((text) => [text, entry.segment])))
        assert.deepStrictEqual(ids.map(({ segment }) => segment), confirmed.map((text) => places.get(text)))
        assert.strictEqual((yield* producer.connection.state)._tag, "Connected")
      }))

    test("receipts that were lost before a split are found on the parent", (broker) =>
      Effect.gen(function*() {
        const topic = yield* scalableTopic(broker)
        const producer = yield* Producer.make({ topic, batching: { maxMessages: 5 } })
        const values = keyed(70)
        yield* producer.sendAll(values.slice(0, 10), byKey)
        const { cut, swallow } = yield* connectionOf(topic.name)
        const lost = swallow(() => true)
        const stored = yield* sendEach(producer, values.slice(10, 60))
        const isLast = (it: typeof lost[0]) =>
          it.type === CommandType.SEND_RECEIPT && `${it.sendReceipt!.sequenceId}` === "59"
        yield* eventually("the receipts", async () => lost, (it) => it.some(isLast))
        yield* Effect.promise(() => broker.split(topic.name, 0))
        const refused = yield* sendEach(producer, values.slice(60))
        cut()
        for (const id of yield* Fiber.join(stored)) assert.strictEqual(idOf(id).segment, 0)
        for (const id of yield* Fiber.join(refused)) assert.isAbove(idOf(id).segment, 0)
        assertWhole(yield* storedTexts(broker, topic.name), values)
      }))
  })
