/** A transaction of the promise client follows the application's promises. */
import { setImmediate } from "node:timers/promises"
import { assert, describe, it } from "vitest"
import { TransactionError } from "../../src/promises.ts"
import { claimsInMemory, gate, output, rejectionOf, setUp, work } from "./support.ts"

describe("a transaction with promises", () => {
  it("an abort removes the objects of its claim checks, and a commit keeps them", async () => {
    const [{ client }, { objects, topic }] = [await setUp(), claimsInMemory()]
    const producer = await client.createProducer({ topic })
    await client.withTransaction(() => producer.send("committed"))
    await rejectionOf(client.withTransaction(async () => {
      await producer.sendAll(["a", "b"])
      await client.outsideTransaction(() => producer.send("outside"))
      throw new Error("no credit")
    }))
    assert.deepStrictEqual(Array.from(objects.values(), (it) => Buffer.from(it).toString()), ["committed", "outside"])
  })

  it("commits its sends and acknowledgements, and then runs afterCommit", async () => {
    const { broker, client, fill, sent } = await setUp()
    await fill("a")
    const consumer = await client.subscribe(work)
    const message = await consumer.receive()
    const { producer } = await client.withTransaction(async () => {
      const producer = await client.createProducer({ topic: output })
      await client.afterCommit(() => producer.send("after"))
      await setImmediate()
      await Promise.all([producer.send("inside"), consumer.ack(message)])
      assert.deepStrictEqual([await sent(), broker.backlog("input", "work")], [[], 1])
      return { producer }
    })
    await producer.send("later")
    assert.deepStrictEqual([await sent(), broker.backlog("input", "work")], [["inside", "after", "later"], 0])
  })

  it("aborts with the work's own error, and leaves the sends of other callers alone", async () => {
    const { client, sent } = await setUp()
    const producer = await client.createProducer({ topic: output })
    const [error, began, mayFail] = [new Error("no"), gate(), gate()]
    const failure = rejectionOf(client.withTransaction(async () => {
      await producer.send("inside")
      await client.outsideTransaction(() => producer.send("outside"))
      began.resolve()
      await mayFail.promise
      throw error
    }))
    await began.promise
    await producer.send("other caller")
    mayFail.resolve()
    assert.strictEqual(await failure, error)
    assert.deepStrictEqual(await sent(), ["outside", "other caller"])
  })

  it("refuses the sends of work that goes on after the timeout", async () => {
    const { broker, client, sent } = await setUp()
    const producer = await client.createProducer({ topic: output })
    const late = gate<unknown>()
    const failure = rejectionOf(client.withTransaction(async ({ signal }) => {
      await new Promise((resolve) => signal.addEventListener("abort", resolve))
      late.resolve(rejectionOf(producer.send("late")))
    }, { timeout: "10 seconds" }))
    await broker.advance("10 seconds")
    assert.instanceOf(await failure, TransactionError)
    assert.match(String(await late.promise), /transaction/)
    assert.deepStrictEqual(await sent(), [])
  })

  it("may commit while the client closes", async () => {
    const { broker, client, sent } = await setUp()
    const producer = await client.createProducer({ topic: output })
    const maySend = gate()
    const committed = client.withTransaction(() => maySend.promise.then(() => producer.send("a")))
    const closed = client.close()
    await broker.advance(0)
    maySend.resolve()
    await Promise.all([committed, closed])
    assert.deepStrictEqual(await sent(), ["a"])
  })

  it("of runTransactions drops the sends of a handler that has failed", async () => {
    const { broker, client, fill, sent } = await setUp()
    await fill("a")
    const producer = await client.createProducer({ topic: output })
    let calls = 0
    void (await client.subscribe({ ...work, nackDelay: 1 })).runTransactions(async ([{ value }]) => {
      await setImmediate()
      await producer.send(`${value}${++calls}`)
      if (calls === 1) throw new Error("no")
    })
    await broker.received("END_TXN", { count: 2 })
    assert.deepStrictEqual([await sent(), broker.backlog("input", "work")], [["a2"], 0])
  })
})
