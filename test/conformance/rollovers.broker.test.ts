/** Healthy readers and views on topics of many ledgers. Each must end equal to what was sent, read it once, and never fail. */
import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { inject } from "vitest"
import { Codec, Producer, Reader, TableView, Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { logged } from "../Warnings/support.ts"
import { ofPulsar } from "./broker.ts"
import { numbers } from "./continuity.ts"
import { needs, testOn, topicName } from "./support.ts"

const given = inject("broker")
/** A multiple of 4. */
const ledgers = Number(process.env["LEDGERS"] ?? 8)
const perLedger = 3000

describe.skipIf("missing" in given)("a topic that rolls over", () => {
  if ("missing" in given) return
  const test = testOn(() => ofPulsar(given.serviceUrl, given.adminUrl), 150_000)
  const api = admin(given.adminUrl)

  /** A subscription stands in for a retention, and `trim` for its end. */
  const makeTopic = Effect.gen(function*() {
    yield* needs("3.0", "a topic can't be trimmed on request")
    const name = topicName()
    yield* Effect.promise(() => api.createTopic(name).then(() => api.createSubscription(name, "keeper", "earliest")))
    const sent = new Map<string, string>()
    const send = Effect.fnUntraced(
      function*(keys: ReadonlyArray<string>, value: string, batching: false | { mixKeys: true }) {
        const producer = yield* Producer.make({ topic: Topic.make(name, { codec: Codec.string }), batching })
        yield* producer.sendAll(keys.map(() => value), (_, i) => ({ key: keys[i] }))
        for (const key of keys) sent.set(key, value)
      },
      Effect.scoped
    )
    const unload = Effect.promise(() => api.unload(name))
    /** Each ledger sets half of the keys of the one before again. */
    const fill = (ledger: number) =>
      Effect.andThen(send(numbers(perLedger, ledger * perLedger / 2), `v${ledger}`, { mixKeys: true }), unload)
    const trimmed = () => api.request("POST", `${name.replace("://", "/")}/trim`).then(() => api.internalStats(name))
    const trim = Effect.andThen(
      Effect.promise(() => api.deleteSubscription(name, "keeper")),
      eventually("trimmed", trimmed, ({ ledgers }) => ledgers.length <= 2)
    )
    /** The topic with a codec that counts its calls. */
    const counted = () => {
      const calls = { count: 0 }
      const decode: typeof Codec.string.decode = (bytes) => (calls.count++, Codec.string.decode(bytes))
      return { calls, topic: Topic.make(name, { codec: { ...Codec.string, decode } }) }
    }
    // With transactions on, Pulsar 5.0.2 compacts nothing while the newest ledger is empty.
    const compact = Effect.andThen(send(["last"], "v", false), Effect.promise(() => api.compact(name)))
    return { compact, counted, fill, name, send, sent, trim, unload }
  })

  const lastValues = <E>(messages: Stream.Stream<{ readonly key: string | undefined; readonly value: string }, E>) =>
    Effect.map(Stream.runCollect(messages), (all) => new Map(all.map(({ key, value }) => [key!, value])))

  const assertSame = (actual: ReadonlyMap<string, string>, expected: ReadonlyMap<string, string>) =>
    assert.deepStrictEqual(
      [actual.size, [...expected].find(([key, value]) => actual.get(key) !== value)],
      [expected.size, undefined]
    )

  test("a new view and new readers read a quiet topic once, and the view keeps its keys after a trim", () =>
    logged(Effect.fnUntraced(function*(log) {
      const { counted, fill, sent, trim } = yield* makeTopic
      for (let ledger = 0; ledger < ledgers; ledger++) yield* fill(ledger)
      for (const readCompacted of [false, true]) {
        const { calls, topic } = counted()
        const reader = yield* Reader.make({ topic, start: "earliest", readCompacted })
        assertSame(yield* lastValues(reader.messagesToEnd), sent)
        assert.strictEqual(calls.count, ledgers * perLedger)
      }
      const { calls, topic } = counted()
      const view = yield* TableView.make({ topic })
      yield* Effect.timeout(view.refresh, "30 seconds")
      assert.deepStrictEqual([calls.count, log.codes()], [ledgers * perLedger, []])
      yield* Effect.andThen(trim, view.refresh)
      assertSame(yield* view.entries, sent)
    })))

  for (const isCompacted of [false, true]) {
    test(`a view and a reader follow it${isCompacted ? ", while it is compacted and then trimmed" : ""}`, () =>
      logged(Effect.fnUntraced(function*(log) {
        const { compact, counted, fill, sent, trim, unload } = yield* makeTopic
        const [ofView, ofReader] = [counted(), counted()]
        const view = yield* TableView.make({ topic: ofView.topic })
        const reader = yield* Reader.make({ topic: ofReader.topic, start: "earliest" })
        const total = ledgers * perLedger + (isCompacted ? ledgers >> 2 : 0)
        const following = yield* Effect.forkChild(lastValues(Stream.take(reader.messages, total)))
        for (let ledger = 0; ledger < ledgers; ledger++) {
          yield* fill(ledger)
          if (isCompacted && ledger % 4 === 3) yield* compact
        }
        assertSame(yield* Fiber.join(following), sent)
        // A refresh interrupts the view's read, which then decodes the messages again that it had taken.
        yield* eventually("the view's last message", () => ofView.calls.count >= total)
        // The view decodes its last messages before it applies them.
        const lastKey = numbers(perLedger, (ledgers - 1) * perLedger / 2).at(-1)!
        yield* eventually("the view's last value", view.get(lastKey))
        yield* view.refresh
        assert.deepStrictEqual([ofView.calls.count, ofReader.calls.count], [total, total])
        assert.deepStrictEqual(log.codes().filter((code) => code !== "acks_unconfirmed"), [])
        if (isCompacted) {
          yield* Effect.all([unload, trim, view.refresh])
          const { calls, topic } = counted()
          assertSame(yield* (yield* TableView.make({ topic })).entries, sent)
          assert.strictEqual(calls.count, sent.size)
        }
        assertSame(yield* view.entries, sent)
        assert.isFalse(yield* reader.hasNext)
      })))
  }

  // With transactions on, Pulsar 5.0.2 then names no last message.
  for (const way of ["a reader", "a compacted read", "a view"]) {
    test(`${way} gets all keys of a topic that a compaction has loaded`, () =>
      Effect.gen(function*() {
        const { counted, name, send, sent, unload } = yield* makeTopic
        yield* Effect.andThen(send(numbers(10_000), "v", false), unload)
        yield* Effect.promise(() => api.request("PUT", `${name.replace("://", "/")}/compaction`))
        const options = { topic: counted().topic, start: "earliest", readCompacted: way !== "a reader" } as const
        const found = way === "a view"
          ? (yield* TableView.make({ topic: options.topic })).entries
          : lastValues((yield* Reader.make(options)).messagesToEnd)
        assertSame(yield* found, sent)
      }))
  }
})
