/** Runs the programs of docs/streams.md as they stand there. `test/docs.test.ts` checks their types. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import type { Message } from "../../../src/Message.ts"
import { assertAllAcked, pass, settle, stage, valuesOf } from "../../support/consuming.ts"
import { topic, topicName } from "../../support/memoryClient.ts"

const folder = new URL("../../../.cache/streams/", import.meta.url)
const guide = readFileSync(new URL("../../../docs/streams.md", import.meta.url), "utf8")

const start = Effect.fnUntraced(function*(name: string, ...args: ReadonlyArray<unknown>) {
  const file = new URL(`${name}.ts`, folder)
  mkdirSync(folder, { recursive: true })
  writeFileSync(file, guide.split(/^```.*$/m).find((block) => block.includes(`export const ${name} `))!)
  const program: Effect.Effect<void, unknown> = (yield* Effect.promise(() => import(file.href)))[name](...args)
  return yield* Effect.tap(Effect.forkScoped(program), settle)
})

/** Each value's first letter is its key. */
const setUp = Effect.fnUntraced(function*(...values: ReadonlyArray<string>) {
  const { broker, consume, plain } = yield* stage()
  for (const value of values) plain(value, { partitionKey: value[0] })
  const deadLetter = { maxRedeliverCount: 1, topic: "dead" }
  const consumer = yield* consume({ type: "keyShared", nackDelay: 100, ackGrouping: { maxDelay: 0 }, deadLetter })
  const calls: Array<string> = []
  const save = Effect.fnUntraced(function*(value: string) {
    if (value.includes("slow")) yield* Effect.sleep(500)
    calls.push(value)
    if (value === "bad") yield* Effect.fail("refused")
  })
  const handle = (message: Message<string>) => Effect.andThen(save(message.value), consumer.ack(message))
  const dead = Effect.map(broker.messages({ ...topic, name: "dead" }), valuesOf)
  return { broker, calls, consume, consumer, dead, handle, save }
})

describe("the guide to Streams", () => {
  it.effect.each([
    { name: "oneByOne", expected: ["a", "bad", "c", "bad"] },
    { name: "withRetries", expected: ["a", "bad", "bad", "bad", "bad", "c"] }
  ])("$name gets past a bad message, and repeats no other", ({ expected, name }) =>
    Effect.gen(function*() {
      const { broker, calls, consumer, dead, save } = yield* setUp("a", "bad", "c")
      yield* start(name, consumer, save)
      yield* pass(3)
      assert.deepStrictEqual(calls, expected)
      assert.deepStrictEqual(yield* dead, ["bad"])
      assertAllAcked(broker)
    }))

  it.effect.each([
    { name: "concurrently", expected: ["a", "b", "a slow"] },
    { name: "byKey", expected: ["b", "a slow", "a"] }
  ])("$name lets the right messages overtake a slow one", ({ expected, name }) =>
    Effect.gen(function*() {
      const { broker, calls, consumer, handle } = yield* setUp("a slow", "a", "b")
      yield* start(name, consumer, handle)
      yield* pass(1)
      assert.deepStrictEqual(calls, expected)
      assertAllAcked(broker)
    }))

  it.effect("inBatches saves a message once that a reconnect has put into its group twice", () =>
    Effect.gen(function*() {
      const { broker, calls, consumer, save } = yield* setUp("a", "b")
      const groups: Array<ReadonlyArray<string>> = []
      const ackAll = (group: Array<Message<string>>) => {
        groups.push(valuesOf(group))
        return consumer.ackAll(group)
      }
      yield* start("inBatches", { ...consumer, ackAll }, (all: Array<string>) => save(all.join()))
      broker.unload(topicName)
      yield* Effect.all([settle, TestClock.adjust(500), settle, pass(1)])
      assert.deepStrictEqual(groups, [["a", "b", "a", "b"]])
      assert.deepStrictEqual(calls, ["a,b"])
      assertAllAcked(broker)
    }))

  it.effect("merged acknowledges each message at its own consumer", () =>
    Effect.gen(function*() {
      const { broker, calls, consume, consumer, save } = yield* setUp("a", "b")
      yield* start("merged", consumer, yield* consume({ subscription: "other" }), save)
      yield* pass(1)
      assert.sameMembers(calls, ["a", "b", "a", "b"])
      for (const subscription of ["s", "other"]) assertAllAcked(broker, subscription)
    }))

  it.effect("gracefully finishes its message, and begins no other", () =>
    Effect.gen(function*() {
      const { broker, calls, consumer, handle } = yield* setUp("a slow", "b")
      const fiber = yield* start("gracefully", consumer, handle)
      yield* Effect.all([Fiber.interrupt(fiber), pass(1)], { concurrency: 2 })
      assert.deepStrictEqual(calls, ["a slow"])
      assert.strictEqual(broker.backlog(topicName, "s"), 1)
    }))
})
