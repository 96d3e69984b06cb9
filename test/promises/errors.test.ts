/**
 * An error prints like any `Error`, and its stack names the code that awaited it.
 */
import { inspect } from "node:util"
import { assert, describe, it } from "vitest"
import { ClaimCheck, Client, PulsarAdmin } from "../../src/promises.ts"
import { collect, input, rejectionOf, setUp, work } from "./support.ts"

describe("errors", () => {
  const calls: Record<string, (client: Client) => Promise<unknown>> = {
    "wrong options of the client": () => new Client({ serviceUrl: "nowhere" }).partitions("a"),
    "wrong options of a consumer": (client) => client.subscribe({ ...work, type: "wrong" as never }),
    "a send that fails at once": async (client) =>
      (await client.createProducer({ topic: input })).send("a", { eventTime: NaN }),
    "a receive that times out": async (client) => (await client.subscribe(work)).receive({ timeout: 1 }),
    "a run": async (client) => (await client.subscribe(work)).run(() => {}, { concurrency: -1 }),
    "a loop": async (client) => {
      const consumer = await client.subscribe(work)
      await consumer.close()
      await collect(consumer)
    },
    "a transaction": (client) => client.withTransaction(() => new Promise(() => {}), { timeout: 50 }),
    "a claim check's stream": () =>
      collect(ClaimCheck.getStream(Uint8Array.of(0xac, 1, 9), { store: { put() {}, get: () => null } })),
    "an admin call": async () =>
      (await PulsarAdmin.make({ adminUrl: "http://127.0.0.1:1" })).topics.create(input as never)
  }

  it.each(Object.keys(calls))("%s", async (name) => {
    const { client } = await setUp()
    const placeOrder = async () => void await calls[name](client)
    const error = await rejectionOf(placeOrder()) as Error
    assert.match(inspect(error), /^.*Error.*\n {4}at [^]*placeOrder[^]*_tag:/)
    assert.include(inspect(error), error.message)
  })

  it("calls that fail together each get their own stack", async () => {
    const client = new Client({ serviceUrl: "nowhere" })
    const [first, second] = [async function first() {
      await client.partitions("a")
    }, async function second() {
      await client.partitions("a")
    }]
    const errors = await Promise.all([first(), second()].map(rejectionOf)) as Array<Error>
    assert.deepStrictEqual(errors.map(({ stack }) => /at (?:async )?(first|second)/.exec(stack!)?.[1]), [
      "first",
      "second"
    ])
  })

  it("a transaction rejects with the very error that its work has thrown", async () => {
    const { client } = await setUp()
    const error = await rejectionOf(client.partitions(""))
    assert.strictEqual(await rejectionOf(client.withTransaction(() => Promise.reject(error))), error)
  })
})
