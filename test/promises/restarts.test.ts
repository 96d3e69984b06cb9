/** A `run` that starts while an aborted one still has a handler. */
import { assert, describe, it, vi } from "vitest"
import { gate, setUp, work } from "./support.ts"

const start = async () => {
  const { client, fill } = await setUp({ drainTimeout: "1 hour" })
  await fill("1", "2", "3")
  return {
    consumer: await client.subscribe({ ...work, type: "exclusive" }),
    controller: new AbortController(),
    done: new Array<string>()
  }
}

describe("a restarted loop with promises", () => {
  it("keeps the order", async () => {
    const { consumer, controller, done } = await start()
    const [begun, finish] = [gate(), gate()]
    void consumer.run(async ({ value }) => {
      begun.resolve()
      await finish.promise
      done.push(value)
    }, { signal: controller.signal })
    await begun.promise
    await vi.waitUntil(() => consumer.permits[0].queued === 2)
    controller.abort()
    void consumer.run(({ value }) => done.push(value))
    // Turns of the event loop, in which a loop that doesn't wait would empty the queue.
    for (let i = 0; i < 20; i++) await new Promise(setImmediate)
    finish.resolve()
    await vi.waitUntil(() => done.length === 3)
    assert.deepStrictEqual(done, ["1", "2", "3"])
  })

  it("doesn't wait for the handler that awaits it", async () => {
    const { consumer, controller, done } = await start()
    await consumer.run(async ({ value }) => {
      controller.abort()
      await consumer.lastMessageIds()
      const inner = new AbortController()
      await consumer.run((next) => done.push(next.value) === 2 && inner.abort(), { signal: inner.signal })
      done.push(value)
    }, { signal: controller.signal })
    assert.deepStrictEqual(done, ["2", "3", "1"])
  })
})
