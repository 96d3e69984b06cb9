/** Large messages that wait give up their bytes, and are read again at their turn. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect } from "effect"
import * as Codec from "../../../src/Codec.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { settle } from "../../support/consuming.ts"
import { heldMemory } from "../../support/memory.ts"
import { after, keyed } from "../order/support.ts"
import { backlogOn, deadLetter, start, types } from "./support.ts"

const mebibyte = 1024 * 1024
const large = (name: string, size = mebibyte) => name.padEnd(size, name)
/** A message's name, if its payload is whole. */
const nameOf = (value: string) => value === large(value.slice(0, 2), value.length) ? value.slice(0, 2) : "damaged"

describe("a large message", () => {
  it.effect.each(types)("that has failed stops no other key on %s", (type) =>
    Effect.gen(function*() {
      const { broker, consume, plain, send } = yield* keyed()
      const names = [..."abcdefgh"].map((key) => `${key}1`)
      for (const name of names) plain(large(name), { partitionKey: name[0] })
      send("z1")
      let isThrottled = true
      const done: Array<string> = []
      const consumer = yield* consume({ type, maxReceiveBytes: 3 * mebibyte })
      yield* Effect.forkScoped(consumer.run(({ redeliveryCount, value }) =>
        isThrottled && value !== "z1"
          ? Effect.fail("429")
          : Effect.sync(() => done.push(`${nameOf(value)} ${redeliveryCount}`)), {
        onFailure: () => ({ retryAfter: "1 minute" })
      }))
      yield* after(5000, 5)
      assert.deepStrictEqual(done, ["z1 0"])
      isThrottled = false
      yield* after(70_000, 14)
      assert.sameMembers(
        done,
        [...names, "z1"].map((name) => `${name} 0`)
      )
      assert.strictEqual(backlogOn(broker), 0)
    }))

  it.effect("of 30 MB, with two more behind its held key, stops no other key", () =>
    Effect.gen(function*() {
      const { broker, chunk, consume, send } = yield* keyed()
      for (const name of ["a1", "a2", "a3"]) {
        const parts = Array<string>(10).fill(large(name, 3_000_000))
        parts.forEach((_, at) => chunk(name, at, parts, { partitionKey: "a" }))
      }
      send("z1")
      let isBad = true
      const done: Array<string> = []
      const consumer = yield* consume({ maxReceiveBytes: undefined, nackDelay: "1 minute" })
      yield* Effect.forkScoped(
        consumer.run(({ value }) =>
          isBad && value !== "z1"
            ? Effect.fail("bad")
            : Effect.sync(() => done.push(`${nameOf(value)} ${value.length}`))
        )
      )
      yield* after(5000, 5)
      assert.deepStrictEqual(done, ["z1 2"])
      isBad = false
      yield* after(70_000, 14)
      assert.deepStrictEqual([done.slice(1), backlogOn(broker)], [["a1 30000000", "a2 30000000", "a3 30000000"], 0])
    }))

  it.effect("that is delayed on Exclusive doesn't make the consumer fail, and keeps no memory", () =>
    Effect.gen(function*() {
      const { broker, consume, plain, send } = yield* keyed()
      const names = Array.from({ length: 70 }, (_, i) => String(i + 10))
      const deliverAtTime = (yield* Clock.currentTimeMillis) + 60_000
      for (const name of names) plain(large(name), { deliverAtTime, publishTime: 1 })
      send("z1")
      const before = heldMemory().buffers
      const done: Array<string> = []
      const consumer = yield* consume({ maxReceiveBytes: 8 * mebibyte })
      yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => done.push(nameOf(value)))))
      yield* after(10_000, 10)
      broker.clearLog()
      assert.isBelow(heldMemory().buffers - before, 24 * mebibyte)
      assert.deepStrictEqual(done, ["z1"])
      yield* after(80_000, 40)
      assert.deepStrictEqual([done.slice(1), backlogOn(broker)], [names, 0])
    }))

  it.effect("behind a key that is only busy keeps its bytes, and isn't read twice", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* keyed()
      for (let i = 10; i < 22; i++) plain(large(String(i)), { partitionKey: "a" })
      const consumer = yield* consume({ maxReceiveBytes: 3 * mebibyte })
      yield* Effect.forkScoped(consumer.run(() => Effect.sleep(1000), { concurrency: 4 }))
      yield* after(15_000, 15)
      const readings = broker.commands.filter(({ command }) => command.subscribe?.subscription.includes("chunks"))
      assert.deepStrictEqual([backlogOn(broker), readings.length], [0, 0])
    }))

  it.effect("keeps its bytes and its attempts if the broker refuses a second reading", () =>
    Effect.gen(function*() {
      const { broker, consume, plain } = yield* keyed()
      const names = [..."abcdef"].map((key) => `${key}1`)
      for (const name of names) plain(large(name))
      const consumer = yield* consume({ type: "shared", maxReceiveBytes: 3 * mebibyte })
      broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "too many"))
      let calls = 0
      const run = yield* start(consumer, "run", () => ++calls <= 3 ? "429" : undefined, {
        onFailure: () => ({ retryAfter: 4000 })
      })
      yield* after(6000, 12)
      assert.deepStrictEqual([backlogOn(broker), new Set(run.calls.flatMap(({ counts }) => counts))], [0, new Set([0])])
    }))

  it.effect("becomes a whole dead letter after it has given up its bytes", () =>
    Effect.gen(function*() {
      const { broker, consumeAs, plain } = yield* keyed()
      for (const name of ["a1", "b1", "c1"]) plain(large(name), { partitionKey: name[0] })
      const consumer = yield* consumeAs(Codec.string, { deadLetter, maxReceiveBytes: mebibyte, nackDelay: 1000 })
      yield* Effect.forkScoped(consumer.run(() => Effect.fail("bad")))
      yield* Effect.andThen(after(10_000, 20), settle)
      const letters = broker.entries("dead").map(({ payload }) => Buffer.from(payload).toString())
      assert.sameMembers(
        letters.map((it) => `${nameOf(it)} ${it.length}`),
        ["a1", "b1", "c1"].map((it) => `${it} ${mebibyte}`)
      )
    }))
})
