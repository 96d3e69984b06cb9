/**
 * The workers and senders with which the guides begin run as they stand there, in both APIs, on a broker in memory.
 * `docs.test.ts` checks their types, and `Sql/guides.broker.test.ts` has the guides that need a real broker or a database.
 */
import { assert, describe, it, onTestFinished, vi } from "vitest"
import { Client, Codec, Topic } from "../src/promises.ts"
import { startTestBroker } from "../src/testing/promises.ts"
import { apis, programOf, startProgram } from "./support/guides.ts"

const orders = Topic.make("orders", { codec: Codec.string })

const brokerWith = async (values: ReadonlyArray<string>) => {
  const broker = await startTestBroker()
  onTestFinished(() => broker.close())
  await using client = new Client({ serviceUrl: broker.serviceUrl })
  const producer = await client.createProducer({ topic: orders, initialSubscription: "billing" })
  await producer.sendAll(values, { key: "customer-7" })
  const valuesOf = async (name: string) =>
    (await broker.messages(Topic.make(name, { codec: Codec.string }))).map(({ value }) => value)
  return { broker, valuesOf, variables: { PULSAR_URL: broker.serviceUrl } }
}

describe.each(apis)("the guides' programs with $api", { timeout: 60_000 }, ({ api, exitCode }) => {
  it("Sending stores three orders", async () => {
    const { valuesOf, variables } = await brokerWith([])
    await startProgram(programOf("sending", api), variables).printed(/the book is stored as \d+:\d+/)
    assert.deepStrictEqual(await valuesOf("orders"), ["a book", "a lamp", "a desk"])
  })

  it("Consuming handles a key's orders in their order, and stops at SIGTERM", async () => {
    const { broker, variables } = await brokerWith(["a book", "a lamp"])
    const worker = startProgram(programOf("consuming", api), variables)
    await worker.printed(/charging for a book[^]*charging for a lamp/)
    assert.strictEqual(await worker.stop(), exitCode)
    assert.strictEqual(broker.backlog("orders", "billing"), 0)
  })

  it("Failures makes a dead letter of a hopeless order, and goes on with its key", async () => {
    const { valuesOf, variables } = await brokerWith(["a lamp", "a desk"])
    const worker = startProgram(programOf("redelivery", api), variables)
    await worker.printed(/charged for a desk/)
    assert.strictEqual(await worker.stop(), exitCode)
    assert.deepStrictEqual(await valuesOf("orders-billing-DLQ"), ["a lamp"])
  })

  it("Deploying serves its readiness and its metrics, and stops at SIGTERM", async () => {
    const { variables } = await brokerWith(["a book"])
    const worker = startProgram(programOf("observing", api), { ...variables, PULSAR_TOKEN: "token", PORT: "0" })
    const port = await worker.printed(/(?<=http:\/\/127\.0\.0\.1:|port: )\d+/)
    await worker.printed(/charging for a book/)
    assert.strictEqual((await fetch(`http://127.0.0.1:${port}/ready`)).status, 200)
    await vi.waitFor(async () => {
      const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
      assert.match(metrics, /^pulsar_consumer_received_total\{.*\} 1$/m)
      assert.match(metrics, /^pulsar_consumer_disconnected\{.*\} 0$/m)
    })
    assert.strictEqual(await worker.stop(), exitCode)
  })
})
