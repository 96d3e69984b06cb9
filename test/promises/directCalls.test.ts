/** The calls that don't wait start no fiber, and behave as those that do. */
import { Effect } from "effect"
import { setImmediate as turn } from "node:timers/promises"
import { assert, describe, it } from "vitest"
import { z } from "zod"
import { Codec, Topic } from "../../src/promises.ts"
import { input, rejectionOf, rejects, setUp, work } from "./support.ts"

const fibersOf = (call: () => unknown): number => {
  const before = Effect.runFork(Effect.void).id
  call()
  return Effect.runFork(Effect.void).id - before - 1
}

describe("calls without a fiber", () => {
  it("a send that joins a batch, a receive of a queued message, an ack and a view's get start none", async () => {
    const { broker, client } = await setUp()
    const producer = await client.createProducer({ topic: input, batching: { maxDelay: "20 seconds" } })
    const consumer = await client.subscribe(work)
    // The first call of each kind starts a timer.
    const sends = [producer.send("a", { key: "k" })]
    assert.strictEqual(fibersOf(() => sends.push(producer.send("b", { key: "k" }))), 0)
    await Promise.all([producer.flush(), ...sends])
    const first = await consumer.receive()
    // A call that finds the event loop's turn used up yields in a fiber.
    await turn()
    let second!: ReturnType<typeof consumer.receive>
    assert.strictEqual(fibersOf(() => second = consumer.receive()), 0)
    assert.strictEqual(fibersOf(() => consumer.ack(first)), 0)
    await consumer.ack(await second)
    await consumer.close()
    assert.strictEqual(broker.backlog("input", "work"), 0)
    const view = await client.createTableView({ topic: input })
    assert.strictEqual(fibersOf(() => assert.strictEqual(view.get("k"), "b")), 0)
  })

  it("the other ways to settle, a reader's next message and the getters start none", async () => {
    const { client } = await setUp()
    const producer = await client.createProducer({ topic: input })
    await producer.sendAll(["a", "b", "c", "d", "e", "f"], { key: "k" })
    const consumer = await client.subscribe({ ...work, type: "exclusive", initialPosition: "earliest" })
    const [a, b, c, d, e, f] = await consumer.receiveBatch({ maxMessages: 6 })
    // The first call of each kind starts a timer.
    await consumer.ackCumulative(a)
    assert.strictEqual(fibersOf(() => consumer.ackCumulative(b)), 0)
    assert.strictEqual(fibersOf(() => consumer.ackAll([c, d])), 0)
    await consumer.nack(e)
    assert.strictEqual(fibersOf(() => consumer.nack(f)), 0)

    const reader = await client.createReader({ topic: input, start: "earliest" })
    assert.strictEqual((await reader.readNext()).value, "a")
    await turn()
    let second!: ReturnType<typeof reader.readNext>
    assert.strictEqual(fibersOf(() => second = reader.readNext()), 0)
    assert.strictEqual((await second).value, "b")

    const view = await client.createTableView({ topic: input })
    const getters = () => [
      producer.lastSequenceId,
      producer.pendingMessages,
      consumer.heldKeys,
      reader.connection.state._tag,
      view.size
    ]
    assert.strictEqual(fibersOf(() => assert.deepStrictEqual(getters(), [5, 0, [], "Connected", 1])), 0)
  })

  it("a reader's queued messages keep their order beside an undecodable one and a seek", async () => {
    const { client } = await setUp()
    await (await client.createProducer({ topic: input })).sendAll(["1", "2", "x", "3", "4"])
    const topic = Topic.make(input.name, { codec: Codec.standard(z.number()) })
    const reader = await client.createReader({ topic, start: "earliest" })
    const next = async () => (await reader.readNext()).value
    assert.deepStrictEqual([await next(), await next()], [1, 2])
    await rejects(reader.readNext(), "DecodeError")
    assert.strictEqual(await next(), 3)
    const [, ...again] = await Promise.all([reader.seek("earliest"), next(), next()])
    assert.deepStrictEqual(again.sort(), [1, 2])
  })

  it("sends keep their order when some must wait for a queue slot", async () => {
    const { client, sent } = await setUp()
    const producer = await client.createProducer({ topic: input, maxPendingMessages: 3 })
    const values = Array.from({ length: 50 }, (_, i) => `${i}`)
    await Promise.all(values.map((value, i) => i % 7 === 3 ? producer.sendAll([value]) : producer.send(value)))
    assert.deepStrictEqual(await sent(input), values)
  })

  it("a failure is a rejection, and never a throw", async () => {
    const { client } = await setUp()
    const thrown = new Error("no key")
    const producer = await client.createProducer({ topic: Topic.make("t", { codec: Codec.string }) })
    await rejects(producer.send(1 as never), "EncodeError")
    const options = {
      get key(): string {
        throw thrown
      }
    }
    assert.strictEqual(await rejectionOf(producer.send("a", options)), thrown)
    const consumer = await client.subscribe(work)
    await rejects(consumer.ack(undefined as never), "NotAllowedError")
    assert.instanceOf(await rejectionOf(consumer.ackAll(undefined as never)), TypeError)
    await producer.close()
    await rejects(producer.send("a"), "AlreadyClosedError")
  })
})
