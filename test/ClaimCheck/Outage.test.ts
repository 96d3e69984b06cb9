/** A store's outage says nothing against a message, so no `onUndecodable` skips it. A missing object is undecodable. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, Producer, Reader, TableView, Topic } from "../../src/index.ts"
import { minutes, program } from "../Warnings/support.ts"

const stage = Effect.gen(function*() {
  const memory = yield* ClaimCheckStore.makeMemory
  const state = { isDown: false, isEmpty: false }
  const get: ClaimCheckStore.Store["get"] = (key) =>
    state.isDown ? Effect.die("down") : state.isEmpty ? Effect.undefined : memory.get(key)
  const topic = Topic.make("t", { codec: ClaimCheck.wrap(Codec.string, { threshold: 2, store: { ...memory, get } }) })
  return { state, topic, producer: yield* Producer.make({ topic }) }
})

it.effect(
  "a table view fails refresh during an outage, and then catches up by itself",
  program(function*(log) {
    const { producer, state, topic } = yield* stage
    yield* producer.send("old", { key: "k" })
    const view = yield* TableView.make({ topic })
    state.isDown = true
    yield* producer.send("new", { key: "k" })
    const refresh = yield* Effect.forkChild(Effect.flip(view.refresh))
    yield* minutes(0.1)
    assert.isTrue((yield* Fiber.join(refresh)).isRetryable)
    assert.isTrue((yield* Effect.flip(TableView.make({ topic }))).isRetryable)
    assert.include(log.codes(), "view_behind")
    state.isDown = false
    yield* minutes(0.1)
    assert.strictEqual(yield* view.get("k"), "new")

    state.isEmpty = true
    yield* producer.send("gone", { key: "k" })
    yield* view.refresh
    assert.include(log.codes(), "message_skipped")
  })
)

for (const onUndecodable of ["fail", "skip"] as const) {
  it.effect(
    `a reader with "${onUndecodable}" stays at its message during an outage`,
    program(function*() {
      const { producer, state, topic } = yield* stage
      const reader = yield* Reader.make({ topic, start: "earliest", onUndecodable })
      const values = Stream.runCollect(Stream.map(reader.messagesToEnd, ({ value }) => value))
      yield* producer.sendAll(["stored", "a", "last"])
      state.isDown = true
      assert.isTrue((yield* Effect.flip(reader.readNext)).isRetryable)
      assert.isTrue((yield* Effect.flip(values)).isRetryable)
      state.isDown = false
      assert.deepStrictEqual(yield* values, ["stored", "a", "last"])
    })
  )
}

for (const onUndecodable of ["ack", "deadLetter"] as const) {
  it.effect(
    `a consumer with "${onUndecodable}" gets its message after an outage`,
    program(function*() {
      const { producer, state, topic } = yield* stage
      const deadLetter = { initialSubscription: "d" }
      const consumer = yield* Consumer.make({ topic, subscription: "s", onUndecodable, deadLetter })
      const seen: Array<string> = []
      yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => seen.push(value))))
      state.isDown = true
      yield* producer.send("stored")
      yield* minutes(0.5)
      state.isDown = false
      yield* minutes(2)
      assert.deepStrictEqual(seen, ["stored"])
    })
  )
}
