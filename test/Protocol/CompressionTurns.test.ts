/** Each running codec takes about a megabyte, so a burst must not start all of its jobs at once. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { syncBuiltinESMExports } from "node:module"
import zlib from "node:zlib"
import { vi } from "vitest"
import { Codec, Producer, Topic } from "../../src/index.ts"
import * as Compression from "../../src/Protocol/compression.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"

const topic = Topic.make("t", { codec: Codec.bytes })
const burstOf = (count: number, size: number) => Array.from({ length: count }, (_, i) => new Uint8Array(size).fill(i))

/** Counts the jobs of a function of `node:zlib` until the scope closes. A job ends with its callback, or with its stream. */
const counting = Effect.fnUntraced(function*(name: "zstdCompress" | "zstdDecompress" | "createZstdCompress") {
  const jobs = { begun: 0, running: 0, most: 0 }
  const original = zlib[name] as (...args: Array<unknown>) => zlib.ZstdCompress
  const counted = (...args: Array<unknown>) => {
    jobs.begun++
    jobs.most = Math.max(jobs.most, ++jobs.running)
    if (name === "createZstdCompress") return original(...args).once("end", () => jobs.running--)
    const done = args.pop() as (...result: Array<unknown>) => void
    return original(...args, (...result: Array<unknown>) => {
      jobs.running--
      done(...result)
    })
  }
  const spy = vi.spyOn(zlib, name).mockImplementation(counted)
  syncBuiltinESMExports()
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      spy.mockRestore()
      syncBuiltinESMExports()
    })
  )
  return jobs
})

for (const [what, count, size] of [["batches", 200, 320_000], ["unbatched values", 20, 1_100_000]] as const) {
  it.live(`four of a burst's ${what} are compressed at once`, () =>
    Effect.gen(function*() {
      const jobs = yield* counting("zstdCompress")
      const make = Producer.make({ topic, compression: "zstd", ...what !== "batches" && { batching: false } })
      const producers = yield* Effect.replicateEffect(make, 10)
      yield* Effect.forEach(burstOf(count, size), (value, i) => producers[i % producers.length].send(value), {
        concurrency: "unbounded"
      })
      assert.deepStrictEqual(jobs, { begun: count, running: 0, most: 4 })
    }).pipe(Effect.provide(TestBroker.layer())))
}

it.live("four small spooled streams are compressed at once", () =>
  Effect.gen(function*() {
    const jobs = yield* counting("createZstdCompress")
    const producer = yield* Producer.make({ topic, compression: "zstd", sending: "chunk" })
    yield* Effect.forEach(burstOf(40, 200_000), (value) => producer.sendStream(Stream.make(value), { spool: true }), {
      concurrency: "unbounded"
    })
    assert.deepStrictEqual(jobs, { begun: 40, running: 0, most: 4 })
  }).pipe(Effect.provide(TestBroker.layer())))

it.live("four payloads are decompressed at once, and one that fails frees its turn", () =>
  Effect.gen(function*() {
    const jobs = yield* counting("zstdDecompress")
    const packed = burstOf(40, 1000).map((bytes, i) => i < 10 ? bytes.fill(1) : Compression.compress("zstd", bytes))
    const results = yield* Effect.forEach(
      packed,
      (bytes) => Effect.isSuccess(Compression.decompressAsync(Compression.toWire("zstd"), bytes, 1000, 1000)),
      { concurrency: "unbounded" }
    )
    assert.deepStrictEqual([results.filter(Boolean).length, jobs], [30, { begun: 40, running: 0, most: 4 }])
  }))

it.live("an interrupted job keeps its turn until its work ends, and one that still waits never begins", () =>
  Effect.gen(function*() {
    const jobs = yield* counting("zstdCompress")
    const compress = Compression.compressAsync("zstd", new Uint8Array(1000))
    yield* Fiber.interruptAll(yield* Effect.replicateEffect(Effect.forkChild(compress, { startImmediately: true }), 10))
    yield* Effect.replicateEffect(compress, 10, { concurrency: "unbounded" })
    assert.deepStrictEqual([jobs.begun, jobs.most], [14, 4])
  }))
