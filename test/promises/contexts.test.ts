/** The context that the client passes to a handler, a transaction's work or a store. */
import { assert, it, vi } from "vitest"
import { ClaimCheck, Codec, Topic } from "../../src/promises.ts"
import { gate, setUp, work } from "./support.ts"

type Context = { readonly signal: AbortSignal }
type Client = Awaited<ReturnType<typeof setUp>>["client"]
type Hang = (context: Context) => Promise<never>

const handling = (loop: "run" | "runBatches" | "runTransactions") => async (client: Client, hang: Hang) =>
  (await client.subscribe(work))[loop]((_: unknown, context: Context) => hang(context))

const ways: Record<string, (client: Client, hang: Hang) => Promise<unknown>> = {
  run: handling("run"),
  runBatches: handling("runBatches"),
  runTransactions: handling("runTransactions"),
  withTransaction: (client, hang) => client.withTransaction(hang),
  "a store": async (client, hang) => {
    const store: ClaimCheck.Store = { put: (_key, _bytes, context) => hang(context), get: () => undefined }
    const topic = Topic.make("claims", { codec: ClaimCheck.wrap(Codec.string, { store, threshold: 0 }) })
    return (await client.createProducer({ topic, sendTimeout: 100 })).send("a")
  }
}

it.each(Object.keys(ways))("%s: a spread, a derived object and a proxy of the context have its signal", async (way) => {
  const { client, fill } = await setUp({ drainTimeout: 1 })
  await fill("a")
  const called = gate<Context>()
  ways[way](client, (context) => (called.resolve(context), gate<never>().promise)).catch(() => {})
  const given = await called.promise
  const signals = [{ ...given }, Object.create(given), new Proxy(given, {})].map(({ signal }: Context) => signal)
  for (const signal of signals) assert.strictEqual(signal, given.signal)
  await client.close()
  await vi.waitUntil(() => given.signal.aborted)
})
