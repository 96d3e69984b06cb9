/** Handlers that never end, and the log of failures, with promises. */
import { assert, describe, it, vi } from "vitest"
import { Codec, Topic } from "../../src/promises.ts"
import { input, setUp, work } from "./support.ts"

const ordered = { ...work, type: "exclusive" } as const
const never = new Promise<void>(() => {})

describe("a promise that never settles", () => {
  it.each([[500, 60], [90_000, 90]])(
    "with a timeout of %i ms holds its key for %i more seconds",
    async (timeout, seconds) => {
      const { broker, client, codes, sent } = await setUp()
      const producer = await client.createProducer({ topic: input, batching: false })
      await producer.sendAll(["hangs", "next"], { key: "a" })
      const calls: Array<string> = []
      const consumer = await client.subscribe({ ...ordered, deadLetter: { topic: "dead", maxRedeliverCount: 1 } })
      void consumer.run(({ value }) => (calls.push(value), value === "hangs" ? never : undefined), { timeout })
      await vi.waitUntil(() => calls.length === 1, 30_000)
      await broker.advance(timeout)
      await broker.advance((seconds - 15) * 1000)
      assert.deepStrictEqual(calls, ["hangs"])
      await broker.advance(15_000)
      await vi.waitUntil(() => calls.length === 2, 30_000)
      assert.include(codes(), "handler_abandoned")
      await broker.advance(timeout)
      await broker.advance(seconds * 1000)
      await vi.waitUntil(() => calls.includes("next"), 30_000)
      assert.deepStrictEqual(await sent(Topic.make("dead", { codec: input.codec })), ["hangs"])
    }
  )

  it("is isolated in runBatches", async () => {
    const { broker, client } = await setUp()
    const producer = await client.createProducer({ topic: input })
    await Promise.all([..."abcdefgh"].map((key) => producer.send(key, { key })))
    const done: Array<string> = []
    void (await client.subscribe(ordered)).runBatches((messages) => {
      const values = messages.map(({ value }) => value)
      return values.includes("c") ? never : done.push(...values)
    }, { timeout: 500 })
    for (let step = 0; step < 60 && done.length < 7; step++) await broker.advance("10 seconds")
    assert.sameMembers(done, [..."abdefgh"])
  })
})

describe("the log of failures", () => {
  it("gives pino the topic, the subscription and the message id as fields", async () => {
    const lines: Array<Record<string, unknown>> = []
    const log = (fields: object) => lines.push({ ...fields })
    const { client, fill } = await setUp({ logger: { debug: log, info: log, warn: log, error: log } })
    await fill("a")
    let id = ""
    void (await client.subscribe(work)).run(({ messageId }) => Promise.reject(new Error(id = String(messageId))))
    const { err: _, ...fields } = await vi.waitUntil(
      () => lines.find((it) => it.pulsar_code === "handler_failed"),
      30_000
    )
    assert.deepStrictEqual(fields, {
      pulsar_code: "handler_failed",
      pulsar_topic: "persistent://public/default/input",
      pulsar_subscription: "work",
      pulsar_message_id: id
    })
  })

  it("has one line for the retries of a message, at most 20 for a kind of error, and a sum of the rest", async () => {
    const { broker, client, fill, logs } = await setUp()
    await fill(...Array.from({ length: 30 }, (_, i) => String(i)))
    let calls = 0
    void (await client.subscribe(work)).run((_, { attempt }) => {
      calls++
      if (attempt <= 3) throw new RangeError("busy")
    }, { retry: { times: 3, min: 1 } })
    await vi.waitUntil(() => calls === 120, 30_000)
    assert.strictEqual(new Set(logs.map(({ messageId }) => messageId)).size, 20)
    assert.lengthOf(logs, 20)
    await broker.advance("1 minute")
    assert.match(
      logs[20].message,
      /subscription work had 70 more failures in the last minute than the log shows \(RangeError\)$/
    )
    assert.deepStrictEqual([logs.length, logs[20].code, logs[20].subscription], [21, "handler_failed", "work"])
  })

  it("doesn't call an undecodable message skipped if it holds its key", async () => {
    const { client, codes } = await setUp()
    await (await client.createProducer({ topic: input })).send("no JSON", { key: "a" })
    const decode = (bytes: Uint8Array | null) => JSON.parse(Buffer.from(bytes!).toString())
    const topic = Topic.make("input", { codec: Codec.make({ encode: () => new Uint8Array(), decode }) })
    void (await client.subscribe({ ...ordered, topic })).run(() => {})
    await vi.waitUntil(() => codes().length > 0, 30_000)
    assert.deepStrictEqual(codes(), ["undecodable_holds_key"])
  })
})
