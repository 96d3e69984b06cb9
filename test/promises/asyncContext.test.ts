import { AsyncLocalStorage } from "node:async_hooks"
import { assert, describe, it, onTestFinished } from "vitest"
import { Auth, Codec, Topic } from "../../src/promises.ts"
import { makePair } from "../support/keys.ts"
import { gate, input, output, setUp, work } from "./support.ts"

/** Records the stores that each function has seen. */
const watch = () => {
  const storage = new AsyncLocalStorage<string>()
  onTestFinished(() => storage.disable())
  const seen: Record<string, Array<string | undefined>> = {}
  const note = (name: string) => void (seen[name] = [...new Set(seen[name]).add(storage.getStore())])
  return { storage, seen, note }
}

describe("async context", () => {
  it("background work sees the context in which the client was made, not that of a call", async () => {
    const { note, seen, storage } = watch()
    const { broker, client } = await storage.run("app", setUp, {
      logLevel: "debug",
      logger: () => note("logger"),
      onEvent: () => note("onEvent"),
      auth: Auth.token(() => (note("token"), "token"))
    })
    const { privatePem, publicPem } = makePair("P-256")
    const keys = { publicKey: () => (note("keys"), { pem: publicPem }), privateKey: () => (note("keys"), privatePem) }
    broker.createPartitionedTopic("output", 2)
    const roundTrip = await storage.run("first request", async () => {
      const consumer = await client.subscribe({ ...work, encryption: { keys } })
      const lazy = await client.createProducer({ topic: output, lazyPartitions: true, routing: () => 1 })
      const multi = await client.createMultiProducer({ codec: input.codec, encryption: { keyNames: ["k"], keys } })
      return async () => {
        await multi.send("input", "a")
        await client.withTransaction(() =>
          Promise.all([lazy.send("a"), consumer.receive().then((it) => consumer.ack(it))])
        )
      }
    })
    await storage.run("second request", roundTrip)
    broker.dropConnections()
    await storage.run("third request", roundTrip)
    assert.deepStrictEqual(seen, { logger: ["app"], onEvent: ["app"], token: ["app"], keys: ["app"] })
  })

  it("a handler and the line about its failure see the context of run, not one that an earlier callback has entered", async () => {
    const { note, seen, storage } = watch()
    const { client, fill } = await setUp({ logger: ({ code }) => code === "handler_failed" && note("logger") })
    await fill("a", "b")
    const [consumer, done] = [await client.subscribe(work), gate()]
    void storage.run("loop", () =>
      consumer.run(({ value }) => {
        note("handler")
        storage.enterWith(value)
        if (value === "a") throw new Error("failed")
        done.resolve()
      }, {
        onFailure: () => (storage.enterWith("onFailure"), "nack"),
        retry: { times: 1, min: 0, when: () => (storage.enterWith("when"), true) }
      }))
    await done.promise
    assert.deepStrictEqual(seen, { handler: ["loop"], logger: ["loop"] })
  })

  it("in a transaction, a codec and afterCommit see the context of their own call", async () => {
    const { note, seen, storage } = watch()
    const { client } = await setUp()
    const codec = Codec.make({ encode: async (text: string) => (note(text), Buffer.from(text)), decode: String })
    const producer = await client.createProducer({ topic: Topic.make("t", { codec }) })
    await client.withTransaction(() =>
      Promise.all(
        ["a", "b"].map((id) =>
          storage.run(id, () => Promise.all([producer.send(id), client.afterCommit(() => note(`after ${id}`))]))
        )
      )
    )
    assert.deepStrictEqual(seen, { a: ["a"], b: ["b"], "after a": ["a"], "after b": ["b"] })
  })
})
