/**
 * A producer whose allocations fail. Every send must end, and the producer must go on.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Exit, Fiber, Logger } from "effect"
import { TestClock } from "effect/testing"
import { Buffer } from "node:buffer"
import { vi } from "vitest"
import { Codec, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { BufferPool } from "../../src/Protocol/bufferPool.ts"
import { start, topicName } from "../support/memoryClient.ts"

const topic = Topic.make(topicName, { codec: Codec.bytes })

/** Makes one later call of `Buffer.allocUnsafe` by the producer throw. Tells whether that call has come. */
const failAllocation = (index: number) =>
  Effect.suspend(() => {
    const { allocUnsafe } = Buffer
    let calls = 0
    const replace = Effect.sync(() => {
      Buffer.allocUnsafe = (size) => {
        const stack = new Error().stack!
        if (/src\/Producer\//.test(stack) && !/src\/testing\//.test(stack) && calls++ === index) {
          throw new RangeError("Array buffer allocation failed")
        }
        return allocUnsafe(size)
      }
      return () => calls > index
    })
    return Effect.acquireRelease(replace, () => Effect.sync(() => Buffer.allocUnsafe = allocUnsafe))
  })

const shapes: Record<string, Partial<Producer.Options<Uint8Array>>> = {
  "batches": { batching: { maxMessages: 3 } },
  "batches by key": { batching: { byKey: true } },
  "single entries": { batching: false },
  "chunks": { sending: "chunk", maxMessageSize: 1000 }
}

/** With such a key, each entry's head needs an allocation of its own. Shorter ones share a slab. */
const long = (key: string) => key.repeat(17_000)

/** Sends while allocation number `index` fails. Returns false if there were fewer allocations. */
const sendWithFault = Effect.fnUntraced(function*(options: Partial<Producer.Options<Uint8Array>>, index: number) {
  const { broker, client } = yield* start()
  const producer = yield* Effect.provideService(Producer.make({ topic, ...options }), PulsarClient.PulsarClient, client)
  const value = new Uint8Array(2500)
  const sends = [
    ...["a", "b", "a", "b"].map((key) => producer.send(value, { key: long(key) })),
    producer.sendAll([value, value, value, value], (_, i) => ({ key: long(String(i % 2)) })),
    producer.flush
  ] as ReadonlyArray<Effect.Effect<unknown, unknown>>
  const hasFailed = yield* Effect.scoped(Effect.gen(function*() {
    const hasFailed = yield* failAllocation(index)
    const fibers = yield* Effect.forEach(sends, (send) => Effect.forkChild(send, { startImmediately: true }))
    yield* TestClock.adjust("1 second")
    const exits = fibers.map((fiber) => fiber.pollUnsafe())
    assert.notInclude(exits, undefined, `a send is still waiting after allocation ${index} has failed`)
    for (const exit of exits) if (Exit.isFailure(exit!)) assert.include(String(exit.cause), "allocation failed")
    return hasFailed()
  }))
  assert.strictEqual(yield* client.memoryUsed, 0)
  const later = yield* Effect.forkChild(producer.send(value))
  yield* TestClock.adjust("1 second")
  assert.strictEqual((yield* Fiber.join(later))._tag, "MessageId")
  assert.deepStrictEqual(broker.violations, [])
  return hasFailed
}, Effect.scoped)

it.effect("a batch that can't grow is not stored after its sends have failed", () =>
  Effect.gen(function*() {
    const { broker, client } = yield* start()
    const made = Producer.make({ topic, batching: { maxDelay: "100 millis", maxBytes: 4_000_000 } })
    const { send } = yield* Effect.provideService(made, PulsarClient.PulsarClient, client)
    const begin = (size: number) => Effect.forkChild(send(new Uint8Array(size)), { startImmediately: true })
    const first = yield* begin(1)
    // Another test of this process may have left a buffer in the pool.
    const pool = vi.spyOn(BufferPool.prototype, "take").mockReturnValue(undefined)
    const allocation = vi.spyOn(Buffer, "allocUnsafeSlow").mockImplementationOnce(() => {
      throw new RangeError("Array buffer allocation failed")
    })
    const second = yield* Effect.ensuring(
      begin(2_000_000),
      Effect.sync(() => [allocation, pool].forEach((it) => it.mockRestore()))
    )
    for (const failed of [first, second]) {
      assert.include((yield* Effect.flip(Fiber.join(failed))).message, "allocation failed")
    }
    const later = yield* begin(3)
    yield* TestClock.adjust("1 second")
    yield* Fiber.join(later)
    assert.deepStrictEqual((yield* broker.messages(topic)).map(({ value }) => value.length), [3])
  }))

for (const [shape, options] of Object.entries(shapes)) {
  it.effect(`${shape}: whichever allocation fails, every send ends and frees its memory`, () =>
    Effect.gen(function*() {
      let index = 0
      while (yield* sendWithFault(options, index)) index++
      assert.isAbove(index, 1)
    }).pipe(Effect.provide(Logger.layer([]))), 10_000)
}
