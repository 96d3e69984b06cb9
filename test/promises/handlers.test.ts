/** Async handlers and `for await` loops of the promise client. Vitest fails a run that has an unhandled rejection. */
import { assert, describe, it, vi } from "vitest"
import { Codec, letterInfo, Topic } from "../../src/promises.ts"
import { collect, gate, input, rejectionOf, rejects, setUp, work } from "./support.ts"

describe("an async handler", () => {
  it("acknowledges by resolving, and not before", async () => {
    const { broker, client, fill } = await setUp()
    await fill("a")
    const [began, mayEnd] = [gate(), gate()]
    void (await client.subscribe(work)).run(() => (began.resolve(), mayEnd.promise))
    await began.promise
    await broker.advance("1 second")
    assert.strictEqual(broker.backlog("input", "work"), 1)
    mayEnd.resolve()
    await broker.received("ACK")
    assert.strictEqual(broker.backlog("input", "work"), 0)
  })

  it.each([
    ["rejects", (error: Error) => Promise.reject(error)],
    ["throws", (error: Error) => {
      throw error
    }]
  ])("that %s has its own error in the log, in onFailure and in the dead letter", async (_, fail) => {
    const { broker, client, fill, logs } = await setUp()
    await fill("a")
    const error = new RangeError("the card has expired")
    const deadLetter = { maxRedeliverCount: 1, topic: "dead", initialSubscription: "keep" }
    const consumer = await client.subscribe({ ...work, deadLetter })
    const stop = new AbortController()
    const first = consumer.run(() => (stop.abort(), fail(error)), { signal: stop.signal })
    await first
    assert.deepInclude(logs[0], { level: "warn", code: "handler_failed" })
    assert.strictEqual(logs[0].error, error)
    assert.include(logs[0].message, "the card has expired")

    const failures: Array<unknown> = []
    void consumer.run(() => fail(error), { onFailure: (error) => (failures.push(error), "deadLetter") })
    await broker.advance("1 minute")
    await broker.received("ACK")
    assert.strictEqual(failures[0], error)
    const [letter] = await broker.messages(Topic.make("dead", { codec: Codec.string }))
    assert.include(JSON.stringify(letterInfo(letter)), "RangeError")
    assert.include(JSON.stringify(letterInfo(letter)), "the card has expired")
  })

  it("is retried with growing pauses, while the next message overtakes", async () => {
    const { broker, client, fill, logs } = await setUp()
    await fill("a", "b")
    const calls: Array<string> = []
    void (await client.subscribe(work)).run(async ({ value }, { attempt }) => {
      calls.push(`${value}${attempt}`)
      if (value === "a" && attempt < 4) throw new Error("busy")
    }, { concurrency: 2, retry: { times: Infinity, min: "1 minute", max: "3 minutes" } })
    await broker.advance("20 seconds")
    assert.deepStrictEqual(calls, ["a1", "b1"])
    for (const pause of ["41 seconds", "121 seconds", "181 seconds"] as const) await broker.advance(pause)
    assert.deepStrictEqual(calls, ["a1", "b1", "a2", "a3", "a4"])
    assert.deepStrictEqual(logs.map(({ message }) => /(\d+) ms/.exec(message)?.[1]), ["60000", "120000", "180000"])
    assert.strictEqual(broker.backlog("input", "work"), 0)
  })

  it("has failed after the last retry, or when the error is not worth one", async () => {
    const { client, fill } = await setUp()
    await fill("busy", "invalid")
    const [calls, failed]: Array<Array<unknown>> = [[], []]
    void (await client.subscribe(work)).run(({ value }) => (calls.push(value), Promise.reject(value)), {
      retry: { times: 2, min: 0, when: (error) => (error === "busy" || undefined)! },
      onFailure: (error) => (failed.push(error), "ack")
    })
    await vi.waitFor(() => assert.deepStrictEqual(failed.toSorted(), ["busy", "invalid"]), {
      interval: 2,
      timeout: 10_000
    })
    assert.deepStrictEqual(calls.toSorted(), ["busy", "busy", "busy", "invalid"])
  })

  it("is aborted at its timeout, and its late rejection is not unhandled", async () => {
    const { broker, client, fill, logs } = await setUp()
    await fill("a")
    const aborted = gate()
    void (await client.subscribe(work)).run(async (_, { signal }) => {
      signal.addEventListener("abort", () => aborted.resolve())
      await aborted.promise
      throw signal.reason
    }, { timeout: "20 seconds" })
    await broker.advance("20 seconds")
    await aborted.promise
    assert.match(logs[0].message, /redelivered.*the handler has not ended within 20000 ms/)
    assert.strictEqual(broker.backlog("input", "work"), 1)
  })

  it("of runBatches gets the whole group again, although it has emptied its array", async () => {
    const { broker, client } = await setUp()
    await (await client.createProducer({ topic: input })).sendAll(["a", "b"])
    const groups: Array<string> = []
    void (await client.subscribe(work)).runBatches((messages, { attempt }) => {
      groups.push((messages as unknown as Array<{ value: string }>).splice(0).map(({ value }) => value).join(""))
      if (attempt === 1) throw new Error("busy")
    }, { retry: { times: 1, min: 0 } })
    await broker.received("ACK")
    assert.deepStrictEqual(groups, ["ab", "ab"])
  })

  it("that is no function, or has invalid options, is refused before the first message", async () => {
    const { client } = await setUp()
    const consumer = await client.subscribe(work)
    await rejects(consumer.run({ eachMessage() {} } as never), "InvalidConfigError", /handler .* must be a function/)
    await rejects(consumer.run(() => {}, { retry: {} as never }), "InvalidConfigError", /retry.times is missing/)
    await rejects(consumer.run(() => {}, { concurrency: 0 }), "InvalidConfigError", /concurrency is 0/)
    await rejects(client.subscribe({ ...work, listener() {} } as never), "InvalidConfigError", /consumer.run/)
    const ported = { ...work, initialPosition: undefined, subscriptionInitialPosition: "Earliest" }
    await rejects(client.subscribe(ported), "InvalidConfigError", /write initialPosition/)
  })
})

describe("the end of a reader", () => {
  it("a close waits for the body of a loop to the end, and then makes the loop throw", async () => {
    const { client, fill, sent } = await setUp()
    await fill("a", "b")
    const producer = await client.createProducer({ topic: { ...work.topic, name: "output" } })
    const reader = await client.createReader({ topic: work.topic, start: "earliest" })
    const copy = async () => {
      for await (const { value } of reader.messagesToEnd()) {
        void client.close()
        for (const suffix of ["1", "2", "3"]) await producer.send(value + suffix)
      }
    }
    await rejects(copy(), "AlreadyClosedError", /reader is closed/)
    assert.deepStrictEqual(await sent(), ["a1", "a2", "a3"])
  })
})

describe("the end of a consumer", () => {
  it("rejects run and a loop when the consumer fails for good", async () => {
    const { broker, client, fill } = await setUp()
    await fill()
    const [one, two] = await Promise.all([0, 1].map(() => client.subscribe({ ...work, createTopic: false })))
    const ends = [one.run(() => {}), collect(two)].map((end) => rejects(end, "TopicNotFoundError"))
    broker.deleteTopic("input")
    await Promise.all(ends)
    assert.isFalse(await client.isReady())
  })

  it("resolves run at the end of a terminated topic", async () => {
    const { broker, client, fill } = await setUp()
    await fill("a", "b")
    broker.terminate("input")
    const values: Array<string> = []
    await (await client.subscribe(work)).run(({ value }) => values.push(value))
    assert.deepStrictEqual(values, ["a", "b"])
  })

  it("ends run and a loop without an error after unsubscribe", async () => {
    const { broker, client } = await setUp()
    const consumer = await client.subscribe(work)
    const ends = Promise.all([consumer.run(() => {}), collect(consumer)])
    await consumer.unsubscribe()
    assert.deepStrictEqual(await ends, [undefined, []])
    assert.throws(() => broker.backlog("input", "work"), /no subscription/)
  })
})

describe("for await", () => {
  const values = Array.from({ length: 20 }, (_, i) => `${i}`)

  it("loses no message of a consumer at a break or a throw", async () => {
    const { client, fill } = await setUp()
    await fill(...values)
    const consumer = await client.subscribe(work)
    const seen: Array<string> = []
    const loop = async (leave: (value: string) => boolean) => {
      for await (const message of consumer) {
        if (leave(message.value)) break
        seen.push(message.value)
        await consumer.ack(message)
      }
    }
    await loop((value) => value === "4")
    await rejectionOf(loop((value) => value === "9" && assert.fail("the body throws")))
    await loop((value) => value === "19")
    assert.deepStrictEqual([...seen, (await consumer.receive()).value], values)
  })

  it("goes on after a break with a reader's next message", async () => {
    const { client, fill } = await setUp()
    await fill(...values)
    const reader = await client.createReader({ topic: input, start: "earliest" })
    for await (const { value } of reader) if (value === "4") break
    assert.strictEqual((await reader.readNext()).value, "5")
    assert.deepStrictEqual((await collect(reader.messagesToEnd())).map(({ value }) => value), values.slice(6))
    assert.isFalse(await reader.hasNext())
  })

  it("can be left while it waits, and then takes no message", async () => {
    const { client, fill } = await setUp()
    const consumer = await client.subscribe(work)
    const iterator = consumer[Symbol.asyncIterator]()
    const waiting = iterator.next()
    await iterator.return!()
    assert.isTrue((await waiting).done)
    await fill("a")
    assert.strictEqual((await consumer.receive()).value, "a")
  })
})

describe("receive", () => {
  it("gives up at its timeout or its signal, and loses no message", async () => {
    const { client, fill } = await setUp()
    const consumer = await client.subscribe(work)
    await rejects(consumer.receive({ timeout: 1 }), "TimeoutError", /no message came within 1 ms/)
    const stop = new AbortController()
    const waiting = rejectionOf(consumer.receive({ signal: stop.signal }))
    stop.abort("enough")
    assert.strictEqual(await waiting, "enough")
    await fill("a")
    assert.strictEqual(await rejectionOf(consumer.receive({ signal: stop.signal })), "enough")
    assert.strictEqual((await consumer.receive()).value, "a")
  })

  it("refuses a bare number, which would wait for ever", async () => {
    const { client } = await setUp()
    await rejects((await client.subscribe(work)).receive(1000 as never), "InvalidConfigError", /keys timeout, signal/)
  })
})
