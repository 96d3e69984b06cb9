/**
 * A close during the pause before a handler's retry.
 */
import { assert, describe, it, vi } from "vitest"
import { Topic } from "../../src/promises.ts"
import { gate, input, setUp, work } from "./support.ts"

describe("a close during a retry's pause", () => {
  it.each([["run", "before"], ["run", "after"], ["runBatches", "before"]])(
    "%s doesn't wait for a pause that begins %s the close and outlasts it, and makes no dead letter",
    async (loop, when) => {
      const { broker, client, codes, fill, sent } = await setUp({ drainTimeout: "1 hour" })
      await fill("first", "second")
      const consumer = await client.subscribe({ ...work, deadLetter: { topic: "dead", maxRedeliverCount: 1 } })
      const [called, mayFail] = [gate(), gate()]
      let calls = 0
      const handler = async () => {
        calls++
        called.resolve()
        if (when === "after") await mayFail.promise
        throw new Error("down")
      }
      const options = {
        retry: { times: 3, min: "2 hours", max: "2 hours" },
        onFailure: () => "deadLetter" as const
      } as const
      const running = loop === "run"
        ? consumer.run(handler, { ...options, concurrency: 8, ordering: "partition" })
        : consumer.runBatches(handler, options)
      await (when === "after" ? called.promise : vi.waitUntil(() => codes().includes("handler_failed"), 30_000))
      await Promise.all([client.close(), mayFail.resolve(), running])
      assert.deepStrictEqual([calls, broker.backlog(input.name, "work")], [1, 2])
      assert.isEmpty(await sent(Topic.make("dead", { codec: input.codec })))
      assert.notInclude(codes(), "drain_timed_out")
    }
  )

  it("after a stop by signal, the next run begins with the paused message", async () => {
    const { client, fill } = await setUp()
    await fill("first", "second")
    const [consumer, stop] = [await client.subscribe(work), new AbortController()]
    await consumer.run(async () => {
      await Promise.resolve().then(() => stop.abort())
      throw new Error("down")
    }, {
      concurrency: 8,
      ordering: "partition",
      retry: { times: 1, min: "1 hour", max: "1 hour" },
      signal: stop.signal
    })
    const values: Array<string> = []
    await consumer.run(({ value }) => void (values.push(value) === 2 && consumer.close()))
    assert.deepStrictEqual(values, ["first", "second"])
  })

  it("on Shared, a close waits for no pause, however short", async () => {
    const { broker, client, codes, fill } = await setUp()
    await fill("first")
    let calls = 0
    const running = (await client.subscribe(work)).run(() => Promise.reject(new Error(`down ${++calls}`)), {
      retry: { times: 10, min: 3000, multiplier: 1 }
    })
    await vi.waitUntil(() => codes().includes("handler_failed"), 30_000)
    await Promise.all([client.close(), running])
    assert.deepStrictEqual([calls, broker.backlog(input.name, "work")], [1, 1])
  })
})
