/** `runToEnd` and `runBatchesToEnd` with promises. */
import { assert, expect, it } from "vitest"
import { gate, setUp, work } from "./support.ts"

it("a job resolves with its report, and its handler has retry and timeout", async () => {
  const { client, fill } = await setUp()
  await fill("a", "b")
  const consumer = await client.subscribe(work)
  const calls: Array<string> = []
  const report = await consumer.runToEnd(
    ({ value }) => calls.push(value) === 1 ? new Promise(() => {}) : undefined,
    { timeout: 50, retry: { times: 1, min: 1 }, stopAfter: { idle: "1 minute" } }
  )
  assert.deepStrictEqual(report, { isDone: true, endedBy: "done", handled: 2, mayRepeat: 0, left: [] })
  await fill("c", "d", "e")
  const { endedBy, handled } = await consumer.runBatchesToEnd(() => {}, { stopAfter: { messages: 2 } })
  assert.deepStrictEqual([endedBy, handled], ["messages", 2])
})

it.each(["close", "signal"])("a job that its %s cuts short rejects, so that it can't pass for done", async (how) => {
  const { client, fill } = await setUp()
  await fill("a")
  const consumer = await client.subscribe(work)
  const [called, stop] = [gate(), new AbortController()]
  const fail = () => Promise.reject(new Error(`${called.resolve()}`))
  const job = consumer.runToEnd(fail, { signal: stop.signal, stopAfter: { idle: "1 minute" } })
  const rejected = expect(job).rejects.toMatchObject(
    how === "close" ? { reason: { _tag: "AlreadyClosedError" } } : { name: "AbortError" }
  )
  await called.promise
  await Promise.all([how === "close" ? consumer.close() : stop.abort(), rejected])
})
