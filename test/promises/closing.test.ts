/** How the promise client starts and closes. */
import { Readable } from "node:stream"
import { assert, describe, it } from "vitest"
import { Auth, Client } from "../../src/promises.ts"
import { collect, gate, input, output, rejects, setUp, work } from "./support.ts"

describe("closing the client", () => {
  it.each(["run", "for await"])(
    "waits for the handler of %s, then for its send, and then acknowledges",
    async (how) => {
      const { broker, client, codes, fill, sent } = await setUp()
      await fill("a", "b")
      const consumer = await client.subscribe(work)
      const [began, maySend] = [gate(), gate()]
      const handle = async ({ value }: { value: string }) => {
        began.resolve()
        await maySend.promise
        // Created after the consumer, and after the close has begun.
        const producer = await client.createProducer({ topic: output })
        await producer.send(value)
        broker.withholdReceipts()
        void producer.send("not awaited")
      }
      const loop = async () => {
        for await (const message of consumer) await handle(message).then(() => consumer.ack(message))
      }
      const running = how === "run" ? consumer.run(handle) : loop()
      await began.promise
      broker.clearLog()
      void client.close()
      assert.isFalse(await client.isReady())
      await broker.advance(0)
      maySend.resolve()
      await broker.received("SEND", { count: 2 })
      await broker.advance(0)
      assert.notInclude(broker.commands.map(({ type }) => type), "CLOSE_CONSUMER")
      broker.releaseReceipts()

      await running
      assert.strictEqual(client.connection.state._tag, "Closed")
      assert.deepStrictEqual(await sent(), ["a", "not awaited"])
      assert.strictEqual(broker.backlog("input", "work"), 1)
      assert.deepStrictEqual(codes(), [])
    }
  )

  it("aborts a handler after drainTimeout, warns, and makes no dead letter of its message", async () => {
    const { broker, client, codes, fill } = await setUp({ drainTimeout: "20 minutes" })
    await fill("a")
    const began = gate<AbortSignal>()
    const deadLetter = { maxRedeliverCount: 1, topic: "dead", initialSubscription: "keep" }
    const running = (await client.subscribe({ ...work, deadLetter })).run(async (_, { signal }) => {
      began.resolve(signal)
      await client.close()
    }, { onFailure: () => "deadLetter" })
    const signal = await began.promise
    await broker.advance("15 minutes")
    assert.isFalse(signal.aborted)
    await broker.advance("5 minutes")
    await running
    assert.isTrue(signal.aborted)
    assert.deepStrictEqual(codes(), ["drain_timed_out"])
    assert.strictEqual(broker.backlog("input", "work"), 1)
  })

  it("doesn't wait for ever for a loop's body that awaits it", async () => {
    const { broker, client, codes, fill } = await setUp()
    await fill("a", "b")
    const consumer = await client.subscribe(work)
    const loop = async () => {
      for await (const message of consumer) await consumer.ack(message).then(() => client.close())
    }
    await Promise.all([loop(), broker.advance("10 seconds")])
    assert.deepStrictEqual(codes(), ["drain_timed_out"])
    assert.strictEqual(broker.backlog("input", "work"), 1)
  })

  it("ends the loops that wait, and rejects the calls that wait or come later", async () => {
    const { broker, client, codes } = await setUp()
    const producer = await client.createProducer({ topic: output })
    const consumer = await client.subscribe(work)
    const reader = await client.createReader({ topic: input, start: "earliest" })
    const view = await client.createTableView({ topic: input })
    const loops = [consumer, consumer.active(), reader, view.changes(), client.cluster(), client.connection.changes()]
    const ends = Promise.all(loops.map((loop) => collect<unknown>(loop)))
    const waits = [consumer.receive(), reader.readNext({ timeout: "1 hour" })]
    await broker.advance(0)
    await Promise.all([...waits.map((wait) => rejects(wait, "AlreadyClosedError")), client.close(), client.close()])
    await ends
    for (
      const call of [producer.send("a"), consumer.run(() => {}), collect(consumer), client.subscribe(work)].map(
        (call) => rejects(call, "AlreadyClosedError")
      )
    ) await call
    assert.throws(() => view.get("a"), /closed/)
    assert.deepStrictEqual(codes(), [])
  })

  it("makes a loop to the topic's end throw, so that a part doesn't look like the whole", async () => {
    const { client, fill } = await setUp({ drainTimeout: 10 })
    await fill(..."abcdefgh")
    const reader = await client.createReader({ topic: input, start: "earliest", receiverQueueSize: 2 })
    const loop = async () => {
      for await (const _ of reader.messagesToEnd()) await client.close()
    }
    await rejects(loop(), "AlreadyClosedError")
  })

  it("gives up a producer that is still connecting, and a start that still waits", async () => {
    const { broker, client } = await setUp()
    await broker.stop()
    const creating = rejects(client.createProducer({ topic: input }), "AlreadyClosedError")
    await broker.advance(0)
    await Promise.all([client.close(), creating])

    const waiting = new Client({ clusters: { poll: () => gate<never>().promise } })
    await Promise.all([rejects(waiting.subscribe(work), "AlreadyClosedError"), waiting.close()])
  })

  it("waits for the sends of a producer for many topics, also where a topic's producer is still opening", async () => {
    const { client, sent } = await setUp()
    const producer = await client.createMultiProducer({ codec: input.codec, lazyPartitions: true })
    const sends = [
      producer.send("input", "a"),
      producer.sendAll("output", ["b", "c"]),
      producer.sendStream("output", Readable.from([Buffer.from("d")]), { length: 1 })
    ]
    await Promise.all([client.close(), ...sends])
    assert.deepStrictEqual([await sent(input), await sent()], [["a"], [..."bcd"]])
  })

  it("happens at the end of an await using block, after the pending sends", async () => {
    const { broker, sent } = await setUp()
    {
      await using client = new Client({ serviceUrl: broker.serviceUrl })
      const producer = await client.createProducer({ topic: output })
      for (const value of "abc") void producer.send(value)
    }
    assert.deepStrictEqual(await sent(), [..."abc"])
    await broker.advance(0)
    assert.isEmpty(broker.connections)
  })
})

describe("a failed start", () => {
  it("can be tried again when the broker is back", async () => {
    const { broker, client, sent } = await setUp()
    await broker.stop()
    await Promise.all([
      rejects(client.createProducer({ topic: output }), "ConnectionError"),
      broker.advance("30 seconds")
    ])
    await broker.start()
    await (await client.createProducer({ topic: output })).send("a")
    assert.deepStrictEqual(await sent(), ["a"])
    assert.isTrue(await client.isReady())
  })

  it("can be tried again when the client itself could not be made", async () => {
    const { broker } = await setUp()
    let serviceUrl = "nonsense://"
    await using client = new Client({ clusters: { poll: async () => ({ serviceUrl }) } })
    await rejects(client.subscribe(work), "InvalidConfigError")
    serviceUrl = broker.serviceUrl
    assert.strictEqual((await client.subscribe(work)).connection.state._tag, "Connected")
  })

  it.each([
    [undefined, /service URL/],
    [{ auth: "secret" }, /auth is text; it must be a value of Auth/],
    [{ logger: { log() {} } }, /logger .* debug, info, warn and error/],
    [{ logLevel: "loud" }, /logLevel is "loud"/],
    [{ serviceUrl: undefined, clusters: [] }, /clusters must be/],
    [{ auth: Auth.oauth2({ issuerUrl: "", clientId: "", clientSecret: "", scope: {} as never }) }, /scope is/]
  ])("names the invalid option of %j", async (options, text) => {
    const { broker } = await setUp()
    await using client = new Client((options && { serviceUrl: broker.serviceUrl, ...options }) as never)
    await rejects(client.subscribe(work), "InvalidConfigError", text)
  })
})
