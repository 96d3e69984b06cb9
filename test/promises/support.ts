/** A test broker with a promise client, which both end with the test. */
import { assert, onTestFinished } from "vitest"
import { ClaimCheck, Client, type ClientOptions, Codec, type LogEntry, PulsarError, Topic } from "../../src/promises.ts"
import { startTestBroker } from "../../src/testing/promises.ts"

export const input = Topic.make("input", { codec: Codec.string })
export const output = Topic.make("output", { codec: Codec.string })
export const work = { topic: input, subscription: "work", type: "shared", initialPosition: "earliest" } as const

export const setUp = async (
  options: Partial<ClientOptions> = {},
  brokerOptions?: Parameters<typeof startTestBroker>[0]
) => {
  const broker = await startTestBroker(brokerOptions)
  const logs: Array<LogEntry> = []
  const client = new Client({ serviceUrl: broker.serviceUrl, logger: (entry) => logs.push(entry), ...options })
  onTestFinished(() => client.close().finally(broker.close))
  return {
    broker,
    client,
    logs,
    codes: () => logs.flatMap(({ code }) => code ?? []),
    /** Sends each value to `input` in an entry of its own. */
    fill: async (...values: ReadonlyArray<string>) => {
      await using producer = await client.createProducer({ topic: input, batching: false })
      await producer.sendAll(values)
    },
    sent: async (topic = output) => (await broker.messages(topic)).map(({ value }) => value)
  }
}

/** A topic whose values all go into `objects`, and are removed after a failed send. */
export const claimsInMemory = () => {
  const objects = new Map<string, Uint8Array>()
  const store: ClaimCheck.Store = {
    put: (key, bytes) => objects.set(key, bytes),
    get: (key) => objects.get(key),
    remove: (key) => objects.delete(key)
  }
  const codec = ClaimCheck.wrap(Codec.string, { store, threshold: 0, keys: "unique", onSendFailed: "remove" })
  return { objects, topic: Topic.make("claims", { codec }) }
}

export const gate = <A = void>() => Promise.withResolvers<A>()

export const rejectionOf = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(() => assert.fail("the promise has resolved"), (error) => error)

/** Asserts that a promise rejects with a `PulsarError` of this reason. */
export const rejects = async (promise: Promise<unknown>, reason: string, text = /./): Promise<void> => {
  const error = await rejectionOf(promise)
  assert.instanceOf(error, PulsarError)
  assert.strictEqual(error.reason._tag, reason, error.message)
  assert.match(error.message, text)
}

export const collect = async <A>(items: AsyncIterable<A>): Promise<Array<A>> => {
  const all: Array<A> = []
  for await (const item of items) all.push(item)
  return all
}
