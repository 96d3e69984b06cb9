/**
 * Who may be on a subscription, and who gets what of it, on both brokers.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Option, Scope } from "effect"
import * as KeyShared from "../../src/Consumer/keyShared.ts"
import { Consumer, Producer, Readiness } from "../../src/index.ts"
import * as Router from "../../src/Producer/router.ts"
import { eventually } from "../support/eventually.ts"
import type { Broker } from "./broker.ts"
import { needs, testOn, textTopic } from "./support.ts"

export const subscriptions = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    test("a second Exclusive consumer or another type is refused; Shared allows equal names", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Consumer.make({ topic, subscription: "exclusive" })
        const refused = { topic, subscription: "exclusive" }
        for (const type of ["exclusive", "shared"] as const) {
          const error = yield* Effect.flip(Consumer.make({ ...refused, type })).pipe(Effect.timeout("5 seconds"))
          assert.strictEqual(error._tag === "PulsarError" && error.reason._tag, "BusyError")
        }
        const shared = { topic, subscription: "shared", type: "shared", consumerName: "twin" } as const
        yield* Consumer.make(shared)
        yield* Consumer.make(shared)
      }))

    test("failover: the lower priority level is active first, and the next one when it leaves", () =>
      Effect.gen(function*() {
        yield* needs("3.0.7", "priorityLevel is ignored on a topic without partitions")
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "failover" } as const
        const second = yield* Consumer.make({ ...options, consumerName: "a", priorityLevel: 1 })
        const scope = yield* Scope.make()
        const first = yield* Scope.provide(Consumer.make({ ...options, consumerName: "b", priorityLevel: 0 }), scope)
        const producer = yield* Producer.make({ topic, batching: false })
        // The second was there alone, and the broker takes a while to change over.
        let reached = false
        for (let i = 0; i < 30 && !reached; i++) {
          yield* producer.send(`${i}`)
          reached = Option.isSome(yield* Effect.timeoutOption(first.receive, "200 millis"))
        }
        assert.isTrue(reached)
        yield* Scope.close(scope, Exit.void)
        yield* producer.send("to the second")
        const isLast = Effect.map(second.receive, ({ value }) => value === "to the second")
        yield* Effect.repeat(isLast, { until: (last) => last }).pipe(Effect.timeout("20 seconds"))
      }))

    test("failover: three consumers split nine partitions, and take over from one that leaves", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 9))
        const owners = new Map<string, string>()
        const open = Effect.fnUntraced(function*(consumerName: string) {
          const scope = yield* Scope.fork(yield* Effect.scope)
          const consumer = yield* Scope.provide(
            Consumer.make({ topic, subscription: "s", type: "failover", consumerName }),
            scope
          )
          const run = consumer.run((message) => Effect.sync(() => owners.set(message.topic, consumerName)))
          yield* Effect.forkIn(Effect.ignore(run), scope)
          return scope
        })
        const scopes = yield* Effect.forEach(["a", "b", "c"], open)
        const producer = yield* Producer.make({ topic, batching: false, routing: "roundRobin" })
        /** Brokers take a while to change over: one message for each partition, until they are spread like that. */
        const spread = (wanted: ReadonlyArray<number>) =>
          Effect.gen(function*() {
            const counts = () =>
              [...Map.groupBy(owners.values(), (name) => name).values()].map(({ length }) => length).sort()
            for (let i = 0; i < 60 && counts().join() !== wanted.join(); i++) {
              for (let partition = 0; partition < 9; partition++) yield* producer.send("x")
              yield* Effect.sleep("200 millis")
            }
            assert.deepStrictEqual(counts(), wanted)
          })
        yield* spread([3, 3, 3])
        yield* Scope.close(scopes[0], Exit.void)
        yield* spread([4, 5])
      }))

    test("sticky ranges route each message by its hash, preferring the ordering key to the key", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const ranges = [[0, 20_000], [20_001, 40_000], [40_001, 65_535]] as const
        const got = ranges.map(() => new Set<string>())
        yield* Effect.forEach(ranges, (range, i) =>
          Effect.flatMap(
            Consumer.make({ topic, subscription: "s", type: "keyShared", keyShared: { ranges: [range] } }),
            (consumer) => Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => got[i].add(value))))
          ))
        const producer = yield* Producer.make({ topic, batching: false })
        const sent = ranges.map(() => new Set<string>())
        const send = (value: string, key: string, orderingKey?: string) => {
          const hashed = orderingKey ?? key
          const slot = Router.murmur3(Buffer.from(hashed)) % KeyShared.slots
          sent[ranges.findIndex(([first, last]) => slot >= first && slot <= last)].add(value)
          return producer.send(value, {
            key,
            ...(orderingKey === undefined ? undefined : { orderingKey: Buffer.from(orderingKey) })
          })
        }
        yield* Effect.forEach(
          Array.from({ length: 300 }, (_, n) => n),
          (n) => send(`${n}`, `key-${n}`, n % 3 === 0 ? `order-${n}` : undefined),
          {
            concurrency: "unbounded"
          }
        )
        yield* eventually("messages", async () => got.reduce((sum, { size }) => sum + size, 0), (n) => n === 300)
        assert.deepStrictEqual(got.map((values) => [...values].sort()), sent.map((values) => [...values].sort()))
        for (const { size } of sent) assert.isAbove(size, 50)
      }))

    test("overlapping sticky ranges are refused at once, and are free when their owner leaves", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const make = (...ranges: ReadonlyArray<readonly [number, number]>) =>
          Consumer.make({ topic, subscription: "s", type: "keyShared", keyShared: { ranges } })
        const refused = (...ranges: ReadonlyArray<readonly [number, number]>) =>
          Effect.flip(make(...ranges)).pipe(
            Effect.timeout("5 seconds"),
            Effect.map((error) =>
              assert.strictEqual(error._tag === "PulsarError" && error.reason._tag, "NotAllowedError")
            )
          )
        const scope = yield* Scope.make()
        yield* Scope.provide(make([0, 99], [400, 65535]), scope)
        yield* make([100, 399])
        yield* refused([0, 65535])
        yield* refused([1, 1])
        yield* Scope.close(scope, Exit.void)
        yield* refused([0, 65535])
        yield* refused([50, 100])
        yield* refused([399, 500])
        yield* make([400, 600])
        yield* make([50, 99])
      }))

    test("the keyShared policy can't change while a consumer with the old one is connected", () =>
      Effect.gen(function*() {
        yield* needs("4.0", "the first consumer's keyShared options hold for all")
        const topic = textTopic()
        const make = (keyShared: Consumer.KeySharedOptions) =>
          Consumer.make({ topic, subscription: "s", type: "keyShared", keyShared })
        const scope = yield* Scope.make()
        yield* Scope.provide(make({}), scope)
        for (const other of [{ ranges: [[0, 65535]] }, { allowOutOfOrder: true }] as const) {
          const error = yield* Effect.flip(make(other)).pipe(Effect.timeout("5 seconds"))
          assert.strictEqual(error._tag === "PulsarError" && error.reason._tag, "BusyError")
        }
        yield* Scope.close(scope, Exit.void)
        yield* Effect.scoped(make({ ranges: [[0, 65535]] }))
        yield* make({ allowOutOfOrder: true })
      }))

    test("an unsubscribe that is refused halfway names what is gone, and the client is not ready until a second one", (broker) =>
      Effect.gen(function*() {
        const [first, second] = [textTopic(), textTopic()]
        const options = { subscription: "s", type: "shared" } as const
        const consumer = yield* Consumer.make({ ...options, topic: [first, second] })
        yield* Effect.scoped(Effect.gen(function*() {
          yield* Consumer.make({ ...options, topic: second })
          for (let i = 0; i < 2; i++) {
            const { message, reason } = yield* Effect.flip(consumer.unsubscribe)
            assert.strictEqual(reason._tag, "ServerError")
            assert.include(message, `already deleted on ${first.name}, so`)
            assert.deepInclude(yield* consumer.connection.state, { _tag: "Failed", topics: [first.name] })
            assert.isFalse(yield* Readiness.isReady())
          }
        }))
        yield* consumer.unsubscribe
        assert.isTrue(yield* Readiness.isReady())
        assert.isEmpty(yield* Effect.promise(() => broker.subscriptions(second.name)))
      }))

    test("unsubscribing is refused while another consumer is connected, and both keep working", (broker) =>
      Effect.gen(function*() {
        const topic = textTopic()
        const options = { topic, subscription: "s", type: "shared" } as const
        const consumers = [yield* Consumer.make(options), yield* Consumer.make(options)]
        const producer = yield* Producer.make({ topic, batching: false })
        const error = yield* Effect.flip(consumers[0].unsubscribe)
        assert.strictEqual(error.operation, "unsubscribe")
        yield* producer.sendAll(["a", "b", "c", "d"])
        const got: Array<string> = []
        yield* Effect.forEach(
          consumers,
          (consumer) => Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => got.push(value))))
        )
        yield* eventually("messages", async () => got.length, (n) => n === 4)
        assert.deepStrictEqual(yield* Effect.promise(() => broker.subscriptions(topic.name)), ["s"])
      }))
  })
