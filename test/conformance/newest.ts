/** A key ends on its newest message, through restarts, unloads, takeovers and cuts. `a1` is the first message of the key `a`. */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Layer } from "effect"
import { Consumer, Producer, PulsarClient, type Topic } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { scopedProxy, transportThrough } from "../support/proxy.ts"
import type { Broker } from "./broker.ts"
import { allAcked, idOf, testOn, textTopic } from "./support.ts"

const byKey = (value: string) => ({ key: value[0] })

/** Sends the values as one batch, although their keys differ. */
export const sendMixed = (topic: Topic.Topic<string>, ...values: ReadonlyArray<string>) =>
  Effect.scoped(
    Effect.flatMap(
      Producer.make({ topic, batching: { mixKeys: true } }),
      (producer) => producer.sendAll(values, byKey)
    )
  )

/** An upsert, which fails for the key `x` until `isMended`. */
export const upsert = () => {
  const store = { writes: [] as Array<string>, isMended: false }
  return Object.assign(store, {
    handler: ({ value }: { readonly value: string }) =>
      value[0] === "x" && !store.isMended ? Effect.fail("down") : Effect.sync(() => store.writes.push(value)),
    until: (value: string, times = 1) =>
      eventually(value, () => store.writes, (all) => all.filter((it) => it === value).length >= times, 30),
    lastOf: (key: string) => store.writes.findLast((value) => value[0] === key)
  })
}

/** Holds `x1` in a batch with `a1`, lets `a2` follow, and mends the cause after the trouble. */
export const holdInMixedBatch = Effect.fnUntraced(function*(
  options: Consumer.Options<string> & { readonly topic: Topic.Topic<string> },
  trouble: "restart" | Effect.Effect<unknown>,
  send: typeof sendMixed = sendMixed
) {
  const store = upsert()
  const work = Effect.tap(
    Consumer.make({ ...options, nackDelay: 200, ackGrouping: { maxDelay: 0 } }),
    (consumer) => Effect.forkScoped(consumer.run(store.handler))
  )
  const begin = Effect.all([work, send(options.topic, "x1", "a1"), send(options.topic, "a2"), store.until("a2")])
  if (trouble === "restart") yield* Effect.andThen(Effect.scoped(begin), work)
  else yield* Effect.andThen(begin, trouble)
  yield* send(options.topic, "b1")
  yield* store.until("b1")
  assert.notInclude(store.writes, "x1")
  store.isMended = true
  yield* store.until("x1")
  assert.strictEqual(store.lastOf("a"), "a2", store.writes.join())
})

export const newest = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    /** A consumer with a client of its own, whose connections pass the proxy. */
    const behindProxy = Effect.fnUntraced(function*(broker: Broker, options: Consumer.Options<string>) {
      const proxy = yield* scopedProxy(broker.serviceUrl)
      const layer = PulsarClient.layer({ serviceUrl: broker.serviceUrl, backoff: { initial: 20, max: 100 } })
      const client = yield* Layer.build(Layer.fresh(Layer.provide(layer, transportThrough(proxy))))
      return { proxy, consumer: yield* Effect.provide(Consumer.make(options), client) }
    })

    /** A handler whose first call ends only by its interruption. */
    const hangingOnce = (handler: ReturnType<typeof upsert>["handler"]) => {
      const [begun, interrupted] = [Deferred.makeUnsafe<void>(), Deferred.makeUnsafe<void>()]
      return {
        begun: Deferred.await(begun),
        interrupted: Effect.timeout(Deferred.await(interrupted), "20 seconds"),
        handler: (message: { readonly value: string }) =>
          Deferred.doneUnsafe(begun, Effect.void)
            ? Effect.onInterrupt(Effect.never, () => Deferred.succeed(interrupted, undefined))
            : handler(message)
      }
    }

    for (const type of ["exclusive", "failover"] as const) {
      for (const trouble of ["restart", "unload"] as const) {
        test(`${type}: a hold in a batch of several keys, and then a ${trouble}`, (broker) =>
          Effect.gen(function*() {
            const topic = textTopic()
            const unload = Effect.promise(() => broker.unload(topic.name))
            yield* holdInMixedBatch({ topic, subscription: "s", type }, trouble === "restart" ? trouble : unload)
            yield* allAcked(broker, topic.name)
          }))
      }
    }

    test("with the default producer, a hold leaves no other key in the backlog", (broker) =>
      Effect.gen(function*() {
        const [topic, store] = [textTopic(), upsert()]
        yield* Effect.forkScoped((yield* Consumer.make({ topic, subscription: "s" })).run(store.handler))
        const producer = yield* Producer.make({ topic })
        const [x1, , , x2] = yield* producer.sendAll(["x1", "a1", "b1", "x2", "a2", "b2"], byKey)
        const ofHeldKey = new Set([x1, x2].map((receipt) => idOf(receipt).entryId)).size
        yield* producer.sendAll(["a3", "b3"], byKey)
        yield* store.until("b3")
        yield* eventually("the backlog", () => broker.backlog(topic.name, "s"), (entries) => entries === ofHeldKey)
      }))

    test("a Failover peer that joins interrupts the running handler", (broker) =>
      Effect.gen(function*() {
        const [topic, store] = [textTopic(), upsert()]
        const options = { topic, subscription: "s", type: "failover" } as const
        const old = hangingOnce(store.handler)
        // Only on a partition does the broker choose by the priority level.
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 1))
        yield* Effect.forkScoped((yield* Consumer.make({ ...options, priorityLevel: 1 })).run(old.handler))
        yield* Effect.andThen(sendMixed(topic, "a1", "a2"), old.begun)
        yield* Effect.forkScoped((yield* Consumer.make(options)).run(store.handler))
        yield* Effect.andThen(old.interrupted, store.until("a2"))
        assert.deepStrictEqual(store.writes, ["a1", "a2"])
      }))

    test("a lone worker's promise runs on through an unload, and its key still ends on the newest message", (broker) =>
      Effect.gen(function*() {
        const [topic, store] = [textTopic(), upsert()]
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "keyShared" })
        const [first, calls] = [Promise.withResolvers<void>(), [] as Array<string>]
        const save = async (value: string) => {
          if (calls.push(value) === 1) await first.promise
          store.writes.push(value)
        }
        yield* Effect.forkScoped(consumer.run(({ value }) => Effect.tryPromise(() => save(value)), { concurrency: 2 }))
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(["a1", "a2"], byKey)
        yield* eventually("the first call", () => calls.length === 1)
        yield* Effect.promise(() => broker.unload(topic.name))
        yield* Effect.andThen(producer.send("b1", { key: "b" }), store.until("b1"))
        first.resolve()
        yield* Effect.andThen(store.until("a1", 2), store.until("a2"))
        assert.deepStrictEqual(store.writes, ["b1", "a1", "a1", "a2"])
      }))

    test("an Exclusive worker that is cut off doesn't overwrite the values of its replacement", (broker) =>
      Effect.gen(function*() {
        const [topic, store] = [textTopic(), upsert()]
        const options = { topic, subscription: "s" } as const
        const { consumer, proxy } = yield* behindProxy(broker, options)
        const old = hangingOnce(store.handler)
        yield* Effect.forkScoped(consumer.run(old.handler))
        const producer = yield* Producer.make({ topic })
        yield* Effect.andThen(producer.sendAll(["a1", "b1", "b2"], byKey), old.begun)
        yield* eventually("the queue", consumer.permits, ([{ queued }]) => queued === 2)

        yield* Effect.promise(() => proxy.set("hanging up"))
        yield* eventually("the cut", () => broker.clients(topic.name), ({ consumers }) => consumers === 0)
        yield* Effect.forkScoped((yield* Consumer.make(options)).run(store.handler))
        yield* Effect.all([old.interrupted, store.until("b2"), allAcked(broker, topic.name)])
        assert.deepStrictEqual(store.writes, ["a1", "b1", "b2"])
      }))

    test("on Key_Shared, redeliverUnacknowledged after a join leaves no key on an old message", (broker) =>
      Effect.gen(function*() {
        const [topic, store] = [textTopic(), upsert()]
        const options = { topic, subscription: "s", type: "keyShared" } as const
        const keys = [..."abcdefghijklmnop"]
        const consumer = yield* Consumer.make(options)
        const mayEnd = yield* Deferred.make<void>()
        let calls = 0
        const slowAtFirst = (message: { readonly value: string }) =>
          Effect.andThen(calls++ < keys.length ? Deferred.await(mayEnd) : Effect.void, () => store.handler(message))
        yield* Effect.forkScoped(consumer.run(slowAtFirst, { concurrency: 2 * keys.length }))
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(keys.map((key) => `${key}1`), byKey)
        yield* eventually("the handlers", () => calls === keys.length)

        yield* Effect.forkScoped((yield* Consumer.make(options)).run(store.handler))
        yield* consumer.redeliverUnacknowledged
        yield* producer.sendAll(keys.map((key) => `${key}2`), byKey)
        yield* Effect.forEach(keys, (key) => store.until(`${key}2`))
        yield* Effect.andThen(Deferred.succeed(mayEnd, undefined), allAcked(broker, topic.name))
        assert.deepStrictEqual(keys.map(store.lastOf), keys.map((key) => `${key}2`))
      }))

    test("on Key_Shared, a consumer that was cut off doesn't free the key of its peer's copy", (broker) =>
      Effect.gen(function*() {
        const [topic, store] = [textTopic(), upsert()]
        const options = { topic, subscription: "s", type: "keyShared", ackGrouping: { maxDelay: 0 } } as const
        const keys = [..."abcdefghijklmnop"]
        const { consumer, proxy } = yield* behindProxy(broker, options)
        const mayEnd = yield* Deferred.make<void>()
        let running = 0
        const slowly = (message: { readonly value: string }) =>
          Effect.andThen(Effect.andThen(Effect.sync(() => running++), Deferred.await(mayEnd)), store.handler(message))
        yield* Effect.forkScoped(consumer.run(slowly, { concurrency: keys.length }))
        const producer = yield* Producer.make({ topic })
        yield* producer.sendAll(keys.map((key) => `${key}1`), byKey)
        yield* eventually("the handlers", () => running === keys.length)

        yield* Effect.promise(() => proxy.set("hanging up"))
        yield* eventually("the cut", () => broker.clients(topic.name), ({ consumers }) => consumers === 0)
        const peer = yield* Consumer.make(options)
        yield* eventually("the copies", peer.permits, ([{ queued }]) => queued === keys.length)
        yield* Deferred.succeed(mayEnd, undefined)
        yield* Effect.promise(() => proxy.set("open"))
        yield* eventually("the return", () => broker.clients(topic.name), ({ consumers }) => consumers === 2)
        yield* producer.sendAll(keys.map((key) => `${key}2`), byKey)
        // Nothing announces that the broker keeps these messages back.
        yield* Effect.sleep(500)

        yield* Effect.forkScoped(peer.run(store.handler))
        yield* Effect.forEach(keys, (key) => store.until(`${key}2`))
        yield* allAcked(broker, topic.name)
        assert.deepStrictEqual(keys.map(store.lastOf), keys.map((key) => `${key}2`))
      }))
  })
