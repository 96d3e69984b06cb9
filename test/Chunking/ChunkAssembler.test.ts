import { assert, describe, it } from "@effect/vitest"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as MutableRef from "effect/MutableRef"
import * as Result from "effect/Result"
import * as Scope from "effect/Scope"
import { TestClock } from "effect/testing"
import * as Chunking from "../../src/Chunking.ts"
import type { ChunkOptions } from "../../src/Chunking/chunkAssembler.ts"
import * as ChunkAssembler from "../../src/Chunking/chunkAssembler.ts"
import type { ConsumerSource } from "../../src/Chunking/chunkTelemetry.ts"
import * as ChunkTelemetry from "../../src/Chunking/chunkTelemetry.ts"
import * as ChunkAssembly from "../../src/Chunking/reducer.ts"
import { pendingOf, source } from "./support.ts"

const chunk = (uuid: string, chunkId: number, now: number): ChunkAssembly.Chunk<string> => ({
  _tag: "Chunk",
  source,
  producerName: "p",
  uuid,
  chunkId,
  numChunks: 2,
  totalSize: 2,
  publishTime: 0,
  isPlain: true,
  batchSize: 1,
  entry: { ledgerId: 1n, entryId: BigInt(chunkId) },
  payload: new Uint8Array(1),
  heldBytes: 1,
  metadata: "",
  redeliveryCount: 0,
  now
})

const alone = { handOver: false, streaming: false, shared: false, telemetry: false }

const resolved = (options: ChunkOptions): ChunkAssembler.Resolved =>
  Result.getOrThrow(ChunkAssembler.resolve(options, alone))

/** Starts an assembler with one topic, and collects the outputs of its sweeps and evictions. */
const start = Effect.fnUntraced(function*(options: ChunkOptions) {
  const outputs: Array<ChunkAssembly.Output<string>> = []
  const assembler = ChunkAssembler.make<string>(resolved(options))
  const step = yield* assembler.join(source.topic, (own) => void outputs.push(...own))
  const pending = () => pendingOf(MutableRef.get(assembler.state.ref)).length
  return { assembler, outputs, pending, step }
})

describe("ChunkAssembler", () => {
  it.effect("sweeps every 30 seconds: a message expires 60 seconds after its last chunk", () =>
    Effect.gen(function*() {
      const { outputs, pending, step } = yield* start({})
      yield* TestClock.adjust("15 seconds")
      step(chunk("u", 0, 15_000))
      yield* TestClock.adjust("50 seconds")
      assert.lengthOf(outputs, 0)
      yield* TestClock.adjust("25 seconds")
      assert.deepStrictEqual(outputs.map((output) => output._tag), ["Incomplete", "AskAgain"])
      assert.deepInclude(outputs[0], { reason: "expired", age: 75_000 })
      assert.strictEqual(pending(), 0)
    }))

  it.effect("expireIncompleteAfter and cleanupInterval set when a message expires", () =>
    Effect.gen(function*() {
      const { outputs, step } = yield* start({ expireIncompleteAfter: "200 millis", cleanupInterval: "50 millis" })
      step(chunk("u", 0, 0))
      yield* TestClock.adjust("199 millis")
      assert.lengthOf(outputs, 0)
      yield* TestClock.adjust("1 millis")
      assert.lengthOf(outputs, 2)
    }))

  it.effect("no message expires with cleanupInterval false or expireIncompleteAfter 0", () =>
    Effect.gen(function*() {
      for (const options of [{ cleanupInterval: false }, { expireIncompleteAfter: 0 }] as const) {
        const { outputs, pending, step } = yield* start(options)
        step(chunk("u", 0, 0))
        yield* TestClock.adjust("2 days")
        assert.lengthOf(outputs, 0)
        assert.strictEqual(pending(), 1)
      }
    }))

  it.effect("a step returns its outputs synchronously", () =>
    Effect.gen(function*() {
      const { step } = yield* start({})
      const [first] = step(chunk("u", 0, 0))
      assert.deepStrictEqual(first, { _tag: "Permits", source, permits: 1 })
      const [second] = step(chunk("u", 1, 0))
      assert.strictEqual(second._tag, "Deliver")
      assert.deepStrictEqual(step({ _tag: "Epoch", topic: source.topic }), [])
    }))

  it.effect("closing a topic's scope drops its chunks silently and stops its sweep", () =>
    Effect.gen(function*() {
      const { assembler, outputs, pending, step } = yield* start({})
      const scope = yield* Scope.make()
      const other: ConsumerSource = { ...source, topic: "other" }
      const stepOther = yield* Scope.provide(assembler.join(other.topic, () => assert.fail("swept")), scope)
      step(chunk("u", 0, 0))
      stepOther({ ...chunk("u", 0, 0), source: other })
      assert.strictEqual(pending(), 2)
      yield* Scope.close(scope, Exit.void)
      assert.strictEqual(pending(), 1)
      assert.strictEqual(ChunkAssembly.pendingBytes(MutableRef.get(assembler.state.ref)), 1)
      yield* TestClock.adjust("1 hour")
      assert.deepStrictEqual(outputs.map(({ _tag }) => _tag), ["Incomplete", "AskAgain"])
    }))

  it.effect("a message evicted for another topic is reported to its own topic's listener", () =>
    Effect.gen(function*() {
      const { assembler, outputs, step } = yield* start({ maxPendingChunkBytes: 2 })
      const other: ConsumerSource = { ...source, topic: "other" }
      const stepOther = yield* assembler.join(other.topic, () => assert.fail("its own come from its steps"))
      step(chunk("u", 0, 0))
      step(chunk("v", 0, 0))
      const own = stepOther({ ...chunk("u", 0, 0), source: other })
      assert.deepStrictEqual(own, [{ _tag: "Permits", source: other, permits: 1 }])
      assert.deepStrictEqual(outputs.map(({ _tag }) => _tag), ["Incomplete", "AskAgain"])
      assert.deepInclude(outputs[0], { uuid: "u", reason: "memory_limit", source })
    }))

  it.effect("a defect in one sweep's listener doesn't stop later sweeps", () =>
    Effect.gen(function*() {
      let sweeps = 0
      const step = yield* ChunkAssembler.make<string>(resolved({})).join(source.topic, () => {
        if (sweeps++ === 0) throw new Error("no")
      })
      step(chunk("u", 0, 0))
      yield* TestClock.adjust("1 minute")
      step(chunk("v", 0, 60_000))
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(sweeps, 2)
    }))
})

describe("the chunks option", () => {
  it("the chunk options default to 10 messages, 64 MiB, 60 seconds and redeliver", () => {
    assert.deepStrictEqual(resolved({}), {
      config: ChunkAssembly.defaultConfig,
      cleanupInterval: 30_000,
      stallTimeout: 5_000
    })
    assert.deepInclude(ChunkAssembly.defaultConfig, {
      maxPendingChunkedMessages: 10,
      maxPendingChunkBytes: 64 * 1024 * 1024,
      expireIncompleteAfter: 60_000,
      onIncomplete: "redeliver"
    })
  })

  it("every chunk option reaches the reducer's configuration", () => {
    const options: ChunkOptions = {
      maxPendingChunkedMessages: 12,
      maxPendingChunkBytes: 0,
      expireIncompleteAfter: "12 millis",
      maxIncompleteAge: "1 hour",
      cleanupInterval: "5 seconds",
      stallTimeout: 0,
      onIncomplete: "deadLetter",
      maxChunks: 100,
      maxChunkedMessageSize: 1000,
      rememberedMessages: 0
    }
    assert.deepStrictEqual(resolved(options), {
      config: {
        maxPendingChunkedMessages: 12,
        maxPendingChunkBytes: 0,
        expireIncompleteAfter: 12,
        maxIncompleteAge: 3_600_000,
        onIncomplete: "deadLetter",
        maxChunks: 100,
        maxTotalSize: 1000,
        rememberedMessages: 0,
        streaming: false,
        gathersCopies: false,
        telemetry: false,
        waitsForRoom: true,
        keepsExpired: false
      },
      cleanupInterval: 5000,
      stallTimeout: Infinity
    })
    const handedOver = Result.getOrThrow(ChunkAssembler.resolve(options, {
      handOver: true,
      streaming: true,
      shared: true,
      telemetry: true
    }))
    assert.deepInclude(handedOver.config, {
      onIncomplete: "handOver",
      streaming: true,
      gathersCopies: true,
      telemetry: true
    })
    assert.strictEqual(
      Result.getOrThrow(ChunkAssembler.resolve({}, { ...alone, streaming: true })).config.maxTotalSize,
      2 ** 31 - 1
    )
    assert.isUndefined(resolved({ cleanupInterval: false }).cleanupInterval)
  })

  it("invalid chunk options fail with one InvalidConfigError that names them all", () => {
    const wrong: Array<[keyof ChunkOptions, ChunkOptions]> = [
      ["maxPendingChunkedMessages", { maxPendingChunkedMessages: -1 }],
      ["maxPendingChunkedMessages", { maxPendingChunkedMessages: 1.5 }],
      ["maxPendingChunkBytes", { maxPendingChunkBytes: NaN }],
      ["expireIncompleteAfter", { expireIncompleteAfter: -5 }],
      ["maxIncompleteAge", { maxIncompleteAge: "soon" as "1 second" }],
      ["cleanupInterval", { cleanupInterval: 0 }],
      ["maxChunks", { maxChunks: 1 }],
      ["maxChunkedMessageSize", { maxChunkedMessageSize: 0 }],
      ["rememberedMessages", { rememberedMessages: -1 }]
    ]
    for (const [name, options] of wrong) {
      const result = ChunkAssembler.resolve(options, alone)
      if (Result.isSuccess(result)) return assert.fail(`${name} was accepted`)
      assert.strictEqual(result.failure.reason._tag, "InvalidConfigError")
      assert.include(result.failure.message, name)
    }
    const both = ChunkAssembler.resolve({ maxChunks: 0, rememberedMessages: -1 }, alone)
    assert.match(Result.isFailure(both) ? both.failure.message : "", /maxChunks.*rememberedMessages/)
  })
})

describe("telemetry", () => {
  it("producer chunk events carry their measurements and the producer's attributes", () => {
    const producer = { topic: "t", baseTopic: "t", producerId: 3, producerName: "p" }
    const attributes = { uuid: "u", topic: "t", base_topic: "t", producer_id: 3, producer_name: "p" }
    assert.deepStrictEqual([
      ChunkTelemetry.producerEvent("ProducerChunkStart", producer, "u", {
        total_size: 9,
        num_chunks: 3,
        chunk_size: 4
      }),
      ChunkTelemetry.producerEvent("ProducerChunkSent", producer, "u", { chunk_id: 2, chunk_size: 1 }),
      ChunkTelemetry.producerEvent("ProducerChunkComplete", producer, "u", {
        total_size: 9,
        num_chunks: 3,
        duration_ms: 7
      })
    ], [
      { _tag: "ProducerChunkStart", measurements: { total_size: 9, num_chunks: 3, chunk_size: 4 }, attributes },
      { _tag: "ProducerChunkSent", measurements: { chunk_id: 2, chunk_size: 1 }, attributes },
      { _tag: "ProducerChunkComplete", measurements: { total_size: 9, num_chunks: 3, duration_ms: 7 }, attributes }
    ])
  })

  it("ConsumerChunkComplete carries its measurements and the consumer's attributes", () => {
    assert.deepStrictEqual(
      ChunkTelemetry.consumerEvent("ConsumerChunkComplete", source, "u", { num_chunks: 3, total_size: 99, age_ms: 5 }),
      {
        _tag: "ConsumerChunkComplete",
        measurements: { num_chunks: 3, total_size: 99, age_ms: 5 },
        attributes: {
          uuid: "u",
          topic: source.topic,
          base_topic: source.baseTopic,
          partition: 2,
          subscription_name: "s",
          consumer_id: 7
        }
      }
    )
  })
})

describe("the Chunking module", () => {
  it("Chunking exports the splitter and the reducer", () => {
    assert.strictEqual(Chunking.Splitter.chunkCount(3, 2), 2)
    assert.strictEqual(Chunking.Assembly.step, ChunkAssembly.step)
    assert.isFunction(Chunking.ChunkSplitError)
  })
})
