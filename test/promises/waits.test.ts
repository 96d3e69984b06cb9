/** The waits of `test/guarantees/waits.test.ts` with promises, and what a call keeps or says while it waits. */
import { Effect, Stream } from "effect"
import { once } from "node:events"
import { mkdtemp, readdir, rm } from "node:fs/promises"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { PassThrough, Readable } from "node:stream"
import { setImmediate as turn } from "node:timers/promises"
import { assert, describe, it, onTestFinished, vi } from "vitest"
import { ClaimCheckStore } from "../../src/index.ts"
import { ClaimCheck, Codec, Topic } from "../../src/promises.ts"
import { toPlainStore } from "../../src/promises/claimStores.ts"
import { drop } from "../../src/testing/TestBroker.ts"
import { collect, gate, rejectionOf, rejects, setUp, work } from "./support.ts"

const never = () => new Promise<never>(() => {})
const value = new Uint8Array(3000)
const { length } = value
const claims = (store: Partial<ClaimCheck.Store> = {}) =>
  ClaimCheck.wrap(Codec.bytes, { store: { put: () => {}, get: never, ...store }, threshold: 100 })

const stalled = {
  "a Node stream": () => {
    const stream = new PassThrough()
    stream.write(value.subarray(1000))
    return stream
  },
  "a web stream": () => new ReadableStream({ start: (it) => it.enqueue(value.subarray(1000)), cancel: never }),
  "a generator": async function*() {
    yield value.subarray(1000)
    await never()
  }
}

interface Wait {
  readonly codec: Codec.Codec<Uint8Array>
  readonly bytes: () => AsyncIterable<Uint8Array> | Uint8Array
  readonly spool?: true
  readonly limit?: number
  /** Whether a close waits up to `sendTimeout` for it. */
  readonly isAwaited?: true
}

const waits: ReadonlyArray<readonly [string, Wait]> = [
  ["the store", { codec: claims({ put: never }), bytes: () => value, limit: 60 }],
  ["the store, after the spool", { codec: claims({ put: never }), bytes: () => value, spool: true, limit: 60 }],
  ["a receipt", { codec: Codec.bytes, bytes: () => new Uint8Array(3000), limit: 30, isAwaited: true }],
  ...Object.entries(stalled).flatMap(([name, bytes]): typeof waits => [
    [`${name} to the store`, { codec: claims(), bytes }],
    [`${name} to the spool`, { codec: Codec.bytes, bytes, spool: true }],
    [`${name} to the broker`, { codec: Codec.bytes, bytes, limit: 30, isAwaited: true }]
  ])
]

describe.each(waits)("a sendStream that waits for %s", (what, { bytes, codec, isAwaited, limit, spool }) => {
  const begin = async () => {
    const world = await setUp()
    if (what === "a receipt") world.broker.on("SEND", "always", drop)
    const topic = Topic.make("files", { codec })
    const producer = await world.client.createProducer({ topic, sending: "chunk", maxMessageSize: 1000 })
    const stop = new AbortController()
    const sent = producer.sendStream(bytes(), { length, signal: stop.signal, ...spool && { spool } })
    let hasEnded = false
    void rejectionOf(sent).then(() => hasEnded = true)
    await world.broker.advance("1 second")
    return { ...world, hasEnded: () => hasEnded, producer, sent, stop }
  }

  it(limit === undefined ? "warns once, and has no time limit" : "ends at its time limit", async () => {
    const { broker, codes, hasEnded } = await begin()
    if (limit !== undefined) await broker.advance(1000 * limit + 1000)
    else for (let minute = 0; minute < 5; minute++) await broker.advance("1 minute")
    assert.strictEqual(hasEnded(), limit !== undefined)
    assert.lengthOf(codes().filter((code) => code === "spool_stalled"), limit === undefined ? 1 : 0)
  })

  it("ends at its signal, unless its last chunk is written", async () => {
    const { broker, sent, stop } = await begin()
    stop.abort("cancelled")
    if (what !== "a receipt") return assert.strictEqual(await rejectionOf(sent), "cancelled")
    await Promise.all([rejects(sent, "TimeoutError"), broker.advance("31 seconds")])
  })

  it.each(["producer", "client"] as const)("ends at the close of its %s", async (closed) => {
    const { broker, sent, ...world } = await begin()
    await Promise.all([
      world[closed].close(),
      isAwaited && broker.advance("31 seconds"),
      isAwaited ? rejectionOf(sent) : rejects(sent, "AlreadyClosedError")
    ])
  })
})

describe.each(["consumer", "reader"] as const)("a %s that waits for the store", (kind) => {
  const begin = async () => {
    const world = await setUp()
    const [asked, object] = [gate(), gate<Uint8Array>()]
    const signals: Array<AbortSignal> = []
    const codec = claims({ get: (_, { signal }) => (signals.push(signal), asked.resolve(), object.promise) })
    const topic = Topic.make("files", { codec })
    await (await world.client.createProducer({ topic })).send(value)
    const owner = kind === "consumer"
      ? await world.client.subscribe({ ...work, topic })
      : await world.client.createReader({ topic, start: "earliest" })
    return { ...world, asked, next: "receive" in owner ? owner.receive : owner.readNext, object, owner, signals }
  }

  it("ends its call at a signal and at a timeout, and the next call goes on with the same fetch", async () => {
    const { asked, broker, next, object, signals } = await begin()
    const stop = new AbortController()
    const cancelled = rejectionOf(next({ signal: stop.signal }))
    await asked.promise
    stop.abort("cancelled")
    assert.strictEqual(await cancelled, "cancelled")
    await Promise.all([rejects(next({ timeout: "5 seconds" }), "TimeoutError"), broker.advance("5 seconds")])
    assert.deepStrictEqual(signals.map(({ aborted }) => aborted), [false])
    object.resolve(value)
    assert.deepStrictEqual([(await next()).value, signals.length], [value, 1])
  })

  it.each(["owner", "client"] as const)("ends its call and the fetch at the close of its %s", async (closed) => {
    const { asked, next, signals, ...world } = await begin()
    const failed = rejects(next(), "AlreadyClosedError")
    await asked.promise
    await Promise.all([world[closed].close(), failed])
    assert.deepStrictEqual(signals.map(({ aborted }) => aborted), [true])
  })
})

it("a close removes the temporary file of a claim check's stalled stream", async () => {
  const folder = await mkdtemp(join(tmpdir(), "claims-"))
  onTestFinished(() => rm(folder, { recursive: true }))
  const hasFiles = (count: number) =>
    vi.waitFor(async () => assert.lengthOf(await readdir(join(folder, ".incoming")), count), {
      interval: 2,
      timeout: 10_000
    })
  const { client } = await setUp()
  const codec = ClaimCheck.wrap(Codec.bytes, { store: await ClaimCheck.fileStore({ folder }), threshold: 0 })
  const { sendStream } = await client.createProducer({ topic: Topic.make("files", { codec }) })
  const failed = rejects(sendStream(stalled["a Node stream"](), { length }), "AlreadyClosedError")
  await hasFiles(1)
  await Promise.all([client.close(), failed, hasFiles(0)])
})

it("a stream over ClaimCheck.getStream closes while the store is silent, and aborts its call", async () => {
  const asked = gate<AbortSignal>()
  const store: ClaimCheck.Store = { put: () => {}, get: (_, { signal }) => (asked.resolve(signal), never()) }
  const payload = await Effect.runPromise(ClaimCheck.wrap(Codec.bytes, { store, threshold: 0 }).encode(value))
  const stream = Readable.from(ClaimCheck.getStream(payload!, { store })).resume()
  const signal = await asked.promise
  await once(stream.destroy(), "close")
  assert.isTrue(signal.aborted)
})

it.each(["an aborted transaction", "a refused send"])("a close ends a hanging remove after %s", async (cause) => {
  const { broker, client, codes } = await setUp()
  const asked = gate<AbortSignal>()
  const store: ClaimCheck.Store = {
    put: () => {},
    get: never,
    remove: (_, { signal }) => (asked.resolve(signal), never())
  }
  const codec = ClaimCheck.wrap(Codec.bytes, {
    store,
    threshold: 0,
    keys: "unique",
    onSendFailed: "remove",
    timeout: "1 hour"
  })
  const producer = await client.createProducer({ topic: Topic.make("files", { codec }), batching: false })
  const failed = rejectionOf(
    cause === "a refused send"
      ? producer.send(value, { properties: { huge: "x".repeat(6e6) } })
      : client.withTransaction(() => producer.send(value).then(() => Promise.reject(new Error("no"))))
  )
  const signal = await asked.promise
  await Promise.all([client.close(), broker.advance("2 minutes")])
  await failed
  await vi.waitUntil(() => signal.aborted && codes().includes("claim_not_sent"), 5000)
})

describe("a message has the options of its call", () => {
  const codec = claims({ put: () => turn() })
  const topic = Topic.make("files", { codec })
  type Client = Awaited<ReturnType<typeof setUp>>["client"]
  type Options = { properties: Record<string, string>; eventTime: Date }
  const ways: Record<string, (client: Client) => Promise<(options: Options) => Promise<unknown>>> = {
    "sendStream with a claim check": async (client) => {
      const { sendStream } = await client.createProducer({ topic })
      return (options) => sendStream(value, { length, ...options })
    },
    "send before its topic has a producer": async (client) => {
      const { send } = await client.createMultiProducer({ codec })
      return (options) => send("files", value, options)
    },
    "sendAll before its topic has a producer": async (client) => {
      const { sendAll } = await client.createMultiProducer({ codec })
      return (options) => sendAll("files", [value], options)
    },
    "a spooled sendStream for many topics": async (client) => {
      const { sendStream } = await client.createMultiProducer({ codec })
      return (options) => sendStream("files", value, { spool: true, ...options })
    }
  }

  it.each(Object.entries(ways))("%s", async (_, open) => {
    const { broker, client } = await setUp()
    const options = { properties: { page: "1" }, eventTime: new Date(2e12) }
    const sent = (await open(client))(options)
    options.properties.page = "2"
    options.eventTime.setTime(3e12)
    await sent
    const [{ eventTime, properties }] = await broker.messages(Topic.make("files", { codec: ClaimCheck.frames }))
    assert.deepStrictEqual([properties, Number(eventTime)], [{ page: "1" }, 2e12])
  })
})

it("ClaimCheck.getStream writes a store's warning to standard error", async () => {
  const [log, warn] = (["log", "warn"] as const).map((name) => vi.spyOn(console, name).mockReturnValue())
  onTestFinished(() => [log, warn].forEach((spy) => spy.mockRestore()))
  const store = toPlainStore(ClaimCheckStore.make({
    put: () => Effect.void,
    get: () => Effect.never,
    has: () => Effect.never,
    remove: () => Effect.void,
    getStream: () => Stream.fromEffect(Effect.as(Effect.logWarning("a request has stalled"), value))
  }))
  const payload = await Effect.runPromise(ClaimCheck.wrap(Codec.bytes, { store, threshold: 0 }).encode(value))
  assert.deepStrictEqual(await collect(ClaimCheck.getStream(payload!, { store })), [value])
  assert.deepStrictEqual([log.mock.calls, warn.mock.calls], [[], [["%s", "pulsar warn: a request has stalled"]]])
})

describe("a handler that has timed out", () => {
  it.each([["ignores", 2], ["obeys", 0]] as const)(
    "and %s its signal draws %i warnings in two runs",
    async (how, count) => {
      const { broker, client, codes, fill } = await setUp()
      const consumer = await client.subscribe(work)
      for (let run = 0; run < 2; run++) {
        await fill("a", "b", "c")
        const stop = new AbortController()
        const ran = consumer.run((_, { signal }) => {
          const { promise, resolve } = gate()
          if (how === "obeys") signal.addEventListener("abort", () => resolve())
          return promise
        }, { concurrency: 2, timeout: "10 seconds", signal: stop.signal, onFailure: () => "ack" })
        for (let step = 0; step < 4; step++) await broker.advance("11 seconds")
        stop.abort()
        await ran
      }
      assert.lengthOf(codes().filter((code) => code === "handler_outlives_timeout"), count)
    }
  )
})
