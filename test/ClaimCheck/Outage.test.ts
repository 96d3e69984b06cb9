/** A store's outage says nothing against a message, so no `onUndecodable` skips it. A missing object is undecodable. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { mkdir, mkdtemp, readFile, rename, rm } from "node:fs/promises"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { ClaimCheck, ClaimCheckStore, Codec, Consumer, Producer, Reader, TableView, Topic } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import { rejects, setUp } from "../promises/support.ts"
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

for (const onUndecodable of ["nack", "ack", "deadLetter"] as const) {
  it.effect(
    `a consumer with "${onUndecodable}" gets its message after an outage, however often it was redelivered`,
    program(function*() {
      const { producer, state, topic } = yield* stage
      const deadLetter = { initialSubscription: "d", maxRedeliverCount: 1 }
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", onUndecodable, deadLetter })
      const seen: Array<string> = []
      yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => seen.push(value))))
      state.isDown = true
      yield* producer.send("stored")
      yield* minutes(3.5)
      state.isDown = false
      yield* minutes(2)
      assert.deepStrictEqual(seen, ["stored"])
    })
  )
}

const failure = (fields: object) => () => Promise.reject(Object.assign(new Error("no"), fields))

it.each<readonly [string, boolean, Promises.ClaimCheck.Store["get"]]>([
  ["no such file", false, (key) => readFile(join(import.meta.dirname, key))],
  ["no such key", false, failure({ name: "NoSuchKey" })],
  ["status 404", false, failure({ code: 404 })],
  ["ClaimNotFoundError", false, (key) => Promise.reject(new ClaimCheck.ClaimNotFoundError({ key, message: "no" }))],
  ["ClaimKeyError", false, (key) => Promise.reject(new ClaimCheck.ClaimKeyError({ key, message: "no" }))],
  ["no file of credentials", true, () => readFile(join(import.meta.dirname, "credentials"))],
  ["no such bucket", true, failure({ code: "NoSuchBucket", statusCode: 404 })],
  ["no such host", true, failure({ code: "ENOTFOUND" })]
])("a store's own error (%s) is an outage: %s", async (_, isOutage, get) => {
  const { client } = await setUp()
  const codec = Promises.ClaimCheck.wrap(Codec.string, { threshold: 2, store: { put() {}, get } })
  const topic = Topic.make("t", { codec })
  await (await client.createProducer({ topic })).sendAll(["stored", "a"], { key: "k" })
  if (isOutage) await rejects(client.createTableView({ topic }), "DecodeError")
  else assert.strictEqual((await client.createTableView({ topic })).get("k"), "a")
})

it("a file store has an outage while its folder is gone or empty", async ({ onTestFinished }) => {
  const { client } = await setUp()
  const home = await mkdtemp(join(tmpdir(), "outage-"))
  onTestFinished(() => rm(home, { recursive: true }))
  const [folder, aside] = [join(home, "store"), join(home, "aside")]
  const store = await Promises.ClaimCheck.fileStore({ folder })
  const topic = Topic.make("t", { codec: Promises.ClaimCheck.wrap(Codec.string, { threshold: 2, store }) })
  await (await client.createProducer({ topic })).sendAll(["stored", "a"])
  const reader = await client.createReader({ topic, start: "earliest", onUndecodable: "skip" })
  await rename(folder, aside)
  await rejects(reader.readNext(), "DecodeError")
  await mkdir(folder)
  await rejects(reader.readNext(), "DecodeError")
  await rename(aside, folder)
  assert.strictEqual((await reader.readNext()).value, "stored")
})
