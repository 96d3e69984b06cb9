/** The checks of one way and one wrapper that run on both TestBroker and Pulsar. */
import { assert } from "@effect/vitest"
import { Deferred, Effect, Exit, Fiber, Layer, Stream } from "effect"
import { ClaimCheckStore, Codec, Consumer, Producer, Topic } from "../../src/index.ts"
import { topicName } from "../conformance/support.ts"
import type { Step, Way, Wrapper } from "./sendingWays.ts"
import { fork } from "./support.ts"

export const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)

/** A text that begins with its number, and whose pieces all differ. */
export const textOf = (n: number, length = 200) => upTo(length / 4).map((i) => `${n}-${i},`).join("").slice(0, length)

/** A store in memory that reads an object's bytes only after a wait, as a disk or a bucket does. */
export const slowStore = Layer.effect(
  ClaimCheckStore.ClaimCheckStore,
  Effect.map(ClaimCheckStore.makeMemory, (store) =>
    ClaimCheckStore.make({
      ...store,
      put: (key, bytes) => Effect.andThen(Effect.yieldNow, store.put(key, bytes))
    }))
)

/** A new topic with a consumer. */
export const topicOf = Effect.fnUntraced(function*({ codec, consumer, shape }: Wrapper, name = topicName()) {
  const topic: Topic.Topic<any> = Topic.make(name, { codec: codec ?? Codec.bytes })
  const { deliveries } = yield* Consumer.make({ ...consumer, topic, subscription: "s" })
  const pull = yield* Stream.toPull(Stream.rechunk(deliveries, 1))
  const receive = Effect.flatMap(
    pull,
    ([it]) => "value" in it ? Effect.succeed(it) : Effect.fail("error" in it ? it.error : it)
  )
  const wrap = (bytes: any) => shape?.wrap(bytes) ?? bytes
  const next = Effect.map(receive, (message) => ({
    message,
    text: Buffer.from(shape?.unwrap(message.value) ?? message.value).toString()
  }))
  return {
    topic,
    wrap,
    next,
    valueOf: (n: number, length?: number) => wrap(Buffer.from(textOf(n, length))),
    texts: (count: number) => Effect.replicateEffect(Effect.map(next, ({ text }) => text), count)
  }
})

export const within = (way: Way, sends: Step) => way.around?.(sends) ?? sends

export const keepsBytes = Effect.fnUntraced(function*(way: Way, wrapper: Wrapper) {
  const { texts, topic, wrap } = yield* topicOf(wrapper)
  const { send } = yield* way.open(topic, wrapper.producer ?? {})
  const sent = upTo(3).map((n) => textOf(n))
  const buffer = Buffer.alloc(sent[0].length)
  yield* within(way, Effect.flatMap(Effect.forEach(sent, (text) => fork(send(wrap(buffer.fill(text))))), Fiber.joinAll))
  assert.sameMembers(yield* texts(3), sent)
})

/** The client of `sinkLeavesNoHole`. Its long values wait for memory, and a short one would still fit. */
export const tightMemory = { memoryLimit: 1000 }
export const sinkStops = ["a refused value", "a failed source", "an interruption"] as const

export const sinkLeavesNoHole = Effect.fnUntraced(function*(stop: typeof sinkStops[number], wrapper: Wrapper) {
  const { next, topic, valueOf, wrap } = yield* topicOf(wrapper)
  const producer = yield* Producer.make({ ...wrapper.producer, topic })
  const isRefused = stop === "a refused value"
  const values = upTo(12).map((n) =>
    isRefused && n === 5 ? wrap("no bytes") : valueOf(n, !isRefused && n < 4 ? 600 : 20)
  )
  const ended = yield* Deferred.make<void>()
  const end = stop === "a failed source"
    ? Effect.fail("broken")
    : Effect.andThen(Deferred.succeed(ended, undefined), Effect.never)
  const running = yield* fork(Stream.run(Stream.onEnd(Stream.rechunk(Stream.fromArray(values), 2), end), producer.sink))
  if (stop === "an interruption") yield* Effect.andThen(Deferred.await(ended), Fiber.interrupt(running))
  assert.strictEqual(Exit.hasFails(yield* Fiber.await(running)), stop !== "an interruption")
  yield* Effect.andThen(producer.flush, producer.send(valueOf(99)))
  const stored: Array<number> = []
  while ((stored.at(-1) ?? 0) < 99) stored.push(parseInt((yield* next).text))
  assert.deepStrictEqual(stored, [...upTo(stored.length - 1), 99])
  return stored.length - 1
})
