/**
 * Messages as ordinary values of an Effect program.
 */
import { assert, describe, it } from "@effect/vitest"
import { Array as Arr, Effect, Equal, HashSet, Stream } from "effect"
import { receive, stage } from "../../support/consuming.ts"

describe("a message", () => {
  it.effect("a message equals only itself, for Equal, HashSet and Array.dedupe", () =>
    Effect.gen(function*() {
      const { batch, consume } = yield* stage()
      batch(["a", "a"])
      const [a, b] = yield* receive(yield* consume(), 2)
      assert.deepStrictEqual([Equal.equals(a, a), Equal.equals(a, b)], [true, false])
      assert.strictEqual(HashSet.size(HashSet.make(a, b, a)), 2)
      assert.lengthOf(Arr.dedupe([a, b, a]), 2)
    }))

  it.effect("a frozen message can be read, put back and acknowledged", () =>
    Effect.gen(function*() {
      const { batch, broker, consume } = yield* stage()
      batch(["a", "b"], {}, (index) => ({ partitionKey: `k${index}` }))
      const consumer = yield* consume({ ackReceipt: true, ackGrouping: { maxDelay: 0 } })
      const [first] = (yield* Stream.runCollect(Stream.take(consumer.messages, 1))).map((message) =>
        Object.freeze(message)
      )
      assert.deepStrictEqual([first.key, first.messageId.batchIndex], ["k0", 0])
      const again = yield* receive(consumer, 2)
      for (const message of again) Object.freeze(message)
      const copies: Array<typeof first> = [new Proxy(again[1], {}), Object.create(again[1])]
      for (const { key, messageId } of copies) assert.deepStrictEqual([key, messageId.batchIndex], ["k1", 1])
      assert.deepStrictEqual(again.map(({ key }) => key), ["k0", "k1"])
      yield* consumer.ackAll(again)
      assert.strictEqual(broker.backlog("t", "s"), 0)
    }))
})
