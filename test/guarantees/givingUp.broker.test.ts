/** A consumer does nothing with what it has given up, on a real Pulsar. */
import { assert, describe, inject, it, onTestFinished, vi } from "vitest"
import { Client } from "../../src/promises.ts"
import { textTopic } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a consumer on a real Pulsar", () => {
  if ("missing" in given) return
  const api = admin(given.adminUrl)
  const connect = () => {
    const lines: Array<string> = []
    const client = new Client({
      serviceUrl: given.serviceUrl,
      logLevel: "info",
      logger: ({ message }) => lines.push(message)
    })
    onTestFinished(() => client.close())
    return { client, lines }
  }

  it("doesn't subscribe again during an unsubscribe", async () => {
    const [{ client }, topic] = [connect(), textTopic()]
    for (let i = 0; i < 5; i++) {
      const consumer = await client.subscribe({ topic, subscription: `s${i}` })
      // On Exclusive, a redelivery is a resubscribe.
      await Promise.all([consumer.unsubscribe(), consumer.redeliverUnacknowledged()])
    }
    // This subscribe follows all others on the connection.
    await client.subscribe({ topic, subscription: "last" })
    assert.deepStrictEqual(Object.keys((await api.stats(topic.name)).subscriptions), ["last"])
  })

  it("doesn't retry a message that a peer has taken over, and goes on after that peer", async () => {
    const [{ client, lines }, topic] = [connect(), textTopic()]
    await api.createPartitionedTopic(topic.name, 1)
    const failover = { topic, subscription: "s", type: "failover" } as const
    const consumer = await client.subscribe({ ...failover, priorityLevel: 1 })
    const producer = await client.createProducer({ topic })
    const [calls, takenOver] = [new Array<string>(), Promise.withResolvers<void>()]
    void consumer.run(async ({ value }) => {
      if (calls.push(value) > 1) return
      await takenOver.promise
      throw new Error("down")
    }, { retry: { times: Infinity } })
    await producer.send("v1")
    await vi.waitUntil(() => calls.length > 0, 30_000)

    const peer = await client.subscribe({ ...failover, ackReceipt: true })
    await peer.ack(await peer.receive())
    takenOver.resolve()
    await vi.waitUntil(() => calls.length > 1 || lines.some((line) => line.includes("the handler failed")), 30_000)
    await peer.close()
    await producer.send("v2")
    await vi.waitUntil(() => calls.includes("v2"), 30_000)
    assert.deepStrictEqual(calls, ["v1", "v2"])
  })
})
