/** A transfer that makes progress doesn't fail, however many share a store. */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert, describe, it } from "@effect/vitest"
import { Clock, Context, Effect, Exit, FileSystem, Layer, Schema, Stream } from "effect"
import { TestClock } from "effect/testing"
import { execFileSync, spawnSync } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { ClaimCheck, ClaimCheckStore, Codec, Producer, Reader, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { test } from "../guarantees/support.ts"
import { logs } from "../support/logs.ts"
import { topicName } from "../support/memoryClient.ts"
import { because } from "../support/skipping.ts"
import { NarrowLink } from "./narrowLink.ts"

const valuesOf = (count: number, size: number) =>
  Array.from({ length: count }, (_, i) => Buffer.alloc(size, `${i},`) as Uint8Array)

const failuresOf = <A>(all: ReadonlyArray<A>, call: (it: A) => Effect.Effect<unknown, unknown>) =>
  Effect.map(
    Effect.forEach(all, (it) => Effect.exit(call(it)), { concurrency: "unbounded" }),
    (exits) => exits.filter(Exit.isFailure).length
  ).pipe(logs().within)

type Way = (
  link: NarrowLink,
  store: ClaimCheckStore.Store,
  timeout: number,
  value: Uint8Array
) => Effect.Effect<unknown, unknown>

const ways = {
  put: (_, store, timeout, value) => ClaimCheck.wrap(Codec.bytes, { store, timeout, threshold: 0 }).encode(value),
  get: (link, store, timeout, value) => ClaimCheck.wrap(Codec.bytes, { store, timeout }).decode(link.claim(value)),
  putStream: (_, store, timeout, value) =>
    Effect.provideService(
      ClaimCheck.putStream(Stream.make(value), { timeout }),
      ClaimCheckStore.ClaimCheckStore,
      store
    ),
  getStream: (link, store, timeout, value) =>
    Effect.provideService(
      Stream.runDrain(ClaimCheck.getStream(link.claim(value), { timeout })),
      ClaimCheckStore.ClaimCheckStore,
      store
    )
} satisfies Record<string, Way>

const stores = {
  "the S3 store": (link: NarrowLink) => link.bucket,
  "an application's store": (link: NarrowLink) => Effect.succeed(link.ownStore)
}

describe.each(Object.entries(stores))("%s", (_, storeOf) => {
  for (const [name, way] of Object.entries<Way>(ways)) {
    it.effect(`150 overlapping calls of ${name} need twice the timeout, and all succeed`, () =>
      Effect.gen(function*() {
        const link = new NarrowLink(name.startsWith("put") ? 1.5e6 : 0.5e6, 200)
        const store = yield* storeOf(link)
        const values = valuesOf(150, link.bytesPerSecond / 5)
        const [failures, seconds] = yield* link.run(failuresOf(values, (value) => way(link, store, 15_000, value)))
        assert.deepStrictEqual([failures, link.objects.size, link.requests], [0, 150, 150])
        assert.isBelow(seconds, 33)
      }))

    it.effect(`on a dead store, 150 calls of ${name} fail within twice the timeout`, () =>
      Effect.gen(function*() {
        const link = new NarrowLink(0, 1000)
        const store = yield* storeOf(link)
        const [failures, seconds] = yield* link.run(
          failuresOf(valuesOf(150, 70_000), (value) => way(link, store, 60_000, value))
        )
        assert.strictEqual(failures, 150)
        assert.isTrue(seconds >= 60 && seconds <= 120, `${seconds}`)
      }))
  }

  it.effect("gets more and more calls at once if each takes nearly a third of the timeout, however many run", () =>
    Effect.gen(function*() {
      const link = Object.assign(new NarrowLink(1e9), { latencyMillis: 800 })
      const [store, values] = [yield* storeOf(link), valuesOf(100, 200_000)]
      const [failures, seconds] = yield* link.run(failuresOf(values, (value) => ways.put(link, store, 3000, value)))
      assert.strictEqual(failures, 0)
      assert.isBelow(seconds, 20)
    }))

  for (const share of [0.1, 0.15, 0.2, 0.3, 0.45]) {
    it.effect(`loses no call on a link that needs ${share} of the timeout for each object`, () =>
      Effect.gen(function*() {
        const link = new NarrowLink(200_000 / (share * 3))
        const [store, values] = [yield* storeOf(link), valuesOf(40, 200_000)]
        const [failures] = yield* link.run(failuresOf(values, (value) => ways.put(link, store, 3000, value)))
        assert.deepStrictEqual([failures, link.requests], [0, 40])
      }))
  }

  it.effect("one object that hangs fails alone, although later calls go on", () =>
    Effect.gen(function*() {
      const link = new NarrowLink(300_000, 1000)
      const [store, values] = [yield* storeOf(link), valuesOf(100, 300_000)]
      link.stalls = (key) => key === ClaimCheck.keyOf(link.claim(values[0]))
      const [failures] = yield* link.run(failuresOf(values, (value) => ways.get(link, store, 60_000, value)))
      assert.strictEqual(failures, 1)
    }))

  it.effect("streams that wait for the application hold no place", () =>
    Effect.gen(function*() {
      const link = new NarrowLink(1e8)
      const [store, values] = [yield* storeOf(link), valuesOf(41, 100_000)]
      const provided = Effect.provideService(ClaimCheckStore.ClaimCheckStore, store)
      let reading = 0
      for (const value of values.slice(1)) {
        const read = Stream.runForEach(ClaimCheck.getStream(link.claim(value)), () => (reading++, Effect.never))
        yield* Effect.forkChild(provided(read))
        yield* Effect.forkChild(provided(ClaimCheck.putStream(Stream.concat(Stream.make(value), Stream.never))))
      }
      yield* link.run(Effect.all([ways.put(link, store, 5000, values[0]), ways.get(link, store, 5000, values[0])]))
      assert.strictEqual(reading, 40)
    }))
})

it.effect("a stream waits for a later put of the same bytes, while the calls between them move", () =>
  Effect.gen(function*() {
    const link = new NarrowLink(100_000, 1000)
    const [store, values] = [yield* link.bucket, valuesOf(40, 100_000)]
    const late = ClaimCheck.putStream(Stream.fromEffect(Effect.delay(Effect.succeed(values[39]), 2000)), {
      timeout: 15_000
    })
    const puts = Effect.delay(failuresOf(values, (value) => ways.put(link, store, 15_000, value)), 1000)
    const [[, failures]] = yield* link.run(
      Effect.all([Effect.provideService(late, ClaimCheckStore.ClaimCheckStore, store), puts], { concurrency: 2 })
    )
    assert.deepStrictEqual([failures, link.requests], [0, 40])
  }))

it.effect("on a dead store, puts of the same bytes fail within twice the timeout", () =>
  Effect.gen(function*() {
    const link = new NarrowLink(0, 1000)
    const [store, values] = [yield* link.bucket, Array(5).fill(valuesOf(1, 100_000)[0])]
    const [failures, seconds] = yield* link.run(failuresOf(values, (value) => ways.put(link, store, 15_000, value)))
    assert.deepStrictEqual([failures, seconds <= 30], [5, true])
  }))

describe("sends behind a value that is being stored", () => {
  const values = [...valuesOf(1, 1e6), ...valuesOf(1, 10), ...valuesOf(1, 70_000)]
  const producerOf = (store: ClaimCheckStore.Store) =>
    Producer.make({ topic: Topic.make(topicName, { codec: ClaimCheck.wrap(Codec.bytes, { store }) }), batching: false })

  const sendings = {
    send: (producer: Producer.Producer<Uint8Array>) =>
      Effect.forEach(values, (value) => producer.send(value), { concurrency: "unbounded" }),
    sink: (producer: Producer.Producer<Uint8Array>) =>
      Stream.run(Stream.rechunk(Stream.fromArray(values), 1), producer.sink)
  }
  for (const [name, sending] of Object.entries(sendings)) {
    test(`outlast sendTimeout, in their order: ${name}`, function*({ broker }) {
      const link = new NarrowLink(20_000, 1000)
      const [, seconds] = yield* link.run<unknown, unknown, never>(sending(yield* producerOf(yield* link.bucket)))
      assert.isAbove(seconds, 45)
      assert.deepStrictEqual(
        broker.entries(topicName).map(({ payload }) => ClaimCheck.lengthOf(ClaimCheck.keyOf(payload) ?? "")),
        [1e6, undefined, 70_000]
      )
    })
  }

  test("go on when a dead store has failed that value, and then have their own timeout", function*({ broker }) {
    const link = new NarrowLink(0, 1000)
    const producer = yield* producerOf(link.ownStore)
    broker.on("SEND", 1, TestBroker.delay("1 hour"))
    const [errors, seconds] = yield* link.run(
      Effect.forEach(values.slice(0, 2), (value) => Effect.flip(producer.send(value)), { concurrency: 2 })
    )
    assert.deepStrictEqual(errors.map(({ reason }) => reason._tag), ["EncodeError", "TimeoutError"])
    assert.closeTo(seconds, 90, 3)
    yield* TestClock.adjust("1 hour")
  })
})

describe("readers of the S3 store", () => {
  const readAll = (store: ClaimCheckStore.Store, options: { readonly decodeConcurrency?: number }) =>
    Reader.make({
      topic: Topic.make(topicName, { codec: ClaimCheck.wrap(Codec.bytes, { store, timeout: "4 seconds" }) }),
      start: "earliest",
      ...options
    }).pipe(Effect.flatMap((reader) => Stream.runCount(reader.messagesToEnd)))

  test("eight share a link on which eight objects take half of the timeout", function*({ broker }) {
    const link = new NarrowLink(40_000)
    const store = yield* link.bucket
    for (const value of valuesOf(20, 10_000)) broker.publishRaw(topicName, {}, link.claim(value))
    const [counts, seconds] = yield* link.run(Effect.replicateEffect(readAll(store, {}), 8, { concurrency: 8 }))
    assert.deepStrictEqual([counts, link.requests], [Array(8).fill(20), 160])
    assert.isBelow(seconds, 40 * 1.25)
  })

  test("are no slower than one at a time behind a gateway that serves two", function*({ broker }) {
    const link = Object.assign(new NarrowLink(1e8, 40), { mostServed: 2 })
    for (const value of valuesOf(200, 100)) broker.publishRaw(topicName, {}, link.claim(value))
    const [, alone] = yield* link.run(readAll(yield* link.bucket, { decodeConcurrency: 1 }))
    const [count, ahead] = yield* link.run(readAll(yield* link.bucket, {}))
    assert.strictEqual(count, 200)
    assert.isAtMost(ahead, alone)
  })

  test("a fetch that moves outlasts its timeout, and the calls that give up waiting for it", function*(it) {
    const link = new NarrowLink(1000, 1000)
    it.broker.publishRaw(topicName, {}, link.claim(valuesOf(1, 200_000)[0]))
    const consumer = yield* it.consumeAs(ClaimCheck.wrap(Codec.bytes, { store: yield* link.bucket }))
    const [, seconds] = yield* link.run(Effect.eventually(Effect.timeout(consumer.receive, "5 seconds")))
    assert.deepStrictEqual([link.requests, seconds < 205], [1, true])
  })
})

it.effect.prop(
  "while bytes move no call of the S3 store fails, and once it is dead all fail within twice the timeout",
  {
    bytesPerSecond: Schema.Literals([20_000, 200_000, 5e6]),
    mostServed: Schema.Literals([1, 2, 5, 1000]),
    stallsEvery: Schema.Literals([4, 11, 1000]),
    callers: Schema.Literals([1, 3, 20, 60]),
    way: Schema.Literals(["put", "get", "putStream", "getStream"]),
    diesAfter: Schema.Literals([0, 3, 40, 10_000])
  },
  ({ bytesPerSecond, callers, diesAfter, mostServed, stallsEvery, way }) =>
    Effect.gen(function*() {
      const link = Object.assign(new NarrowLink(bytesPerSecond, 1000), { mostServed })
      const stalled = new Set<string>()
      link.stalls = (key) => link.requests % stallsEvery === 0 && !stalled.has(key) && !!stalled.add(key)
      const [store, since] = [yield* link.bucket, yield* Clock.currentTimeMillis]
      yield* Effect.forkChild(Effect.delay(Effect.sync(() => link.bytesPerSecond = 0), diesAfter * 1000))
      const failedAt: Array<number> = []
      const note = Effect.map(Clock.currentTimeMillis, (now) => void failedAt.push((now - since) / 1000))
      const call = (value: Uint8Array) => Effect.onError(ways[way](link, store, 60_000, value), () => note)
      const [, seconds] = yield* link.run(failuresOf(valuesOf(callers, 50_000), call))
      assert.isAtMost(seconds, diesAfter + 120)
      assert.isAtLeast(Math.min(...failedAt), diesAfter + 30)
    }),
  { arbitrary: { runs: Number(process.env["HISTORIES"] ?? 25) } }
)

describe("the file store", () => {
  const newFolder = Effect.acquireRelease(
    Effect.sync(() => mkdtempSync(join(tmpdir(), "claims-"))),
    (folder) => Effect.sync(() => rmSync(folder, { recursive: true }))
  )

  test("writes and reads an object that takes longer than the timeout on a slow mount", function*() {
    const services = yield* Layer.build(NodeServices.layer)
    const files = Context.get(services, FileSystem.FileSystem)
    /** The mount moves 100 kB a second. */
    const slowly = <A, E>(bytes: number, step: Effect.Effect<A, E>) =>
      Effect.andThen(TestClock.adjust(bytes / 100), step)
    const slow: FileSystem.FileSystem = {
      ...files,
      readFile: (path) => Effect.flatMap(files.readFile(path), (bytes) => slowly(bytes.length, Effect.succeed(bytes))),
      open: (path, options) =>
        Effect.map(files.open(path, options), (file) =>
          Object.assign(Object.create(file), {
            read: (bytes: Uint8Array) => slowly(bytes.length, file.read(bytes)),
            writeAll: (bytes: Uint8Array) => slowly(bytes.length, file.writeAll(bytes))
          }))
    }
    const store = yield* ClaimCheckStore.ClaimCheckStore.pipe(
      Effect.provide(ClaimCheckStore.layerFileSystem({ folder: yield* newFolder })),
      Effect.provideContext(Context.add(services, FileSystem.FileSystem, slow))
    )
    const [codec, [value]] = [ClaimCheck.wrap(Codec.bytes, { store, timeout: "10 seconds" }), valuesOf(1, 3e6)]
    const fetched = yield* Effect.flatMap(codec.encode(value), codec.decode)
    assert.strictEqual(Buffer.compare(fetched, value), 0)
  })

  it.live.skipIf(because(process.platform === "win32", "it needs mkfifo"))(
    "a send ends in time although a hung mount has taken all threads of Node's pool",
    () =>
      Effect.map(newFolder, (folder) => {
        execFileSync("mkfifo", [join(folder, "hung")])
        const program = `
          import { Effect } from "effect"
          import { open, writeSync } from "node:fs"
          import { ClaimCheck, Codec } from ${JSON.stringify(import.meta.resolve("../../src/promises.ts"))}
          const store = await ClaimCheck.fileStore({ folder: process.argv[1] })
          for (let i = 0; i < 4; i++) open(process.argv[1] + "/hung", () => {})
          const send = ClaimCheck.wrap(Codec.bytes, { store, timeout: 100 }).encode(new Uint8Array(1e6))
          writeSync(1, (await Effect.runPromise(Effect.flip(send))).message)
          process.kill(process.pid, "SIGKILL")`
        const { stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", program, folder], {
          env: { ...process.env, UV_THREADPOOL_SIZE: "4" },
          timeout: 25_000,
          killSignal: "SIGKILL"
        })
        assert.include(String(stdout), "no byte moved for 100ms")
      })
  )
})
