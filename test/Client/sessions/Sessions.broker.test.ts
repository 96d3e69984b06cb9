/**
 * Sessions against a real Pulsar: missing, terminated and migrated topics, and a service URL with dead hosts.
 */
import { assert, it } from "@effect/vitest"
import { Duration, Effect, Exit, Scope, Stream } from "effect"
import { describe, inject } from "vitest"
import * as Codec from "../../../src/Codec.ts"
import * as Consumer from "../../../src/Consumer.ts"
import * as NodeTransport from "../../../src/NodeTransport.ts"
import * as Producer from "../../../src/Producer.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import * as Reader from "../../../src/Reader.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import { admin } from "../../pulsar/admin.ts"
import { consumer, producer } from "../../support/memoryClient.ts"
import { waitFor } from "../../support/waitFor.ts"

const given = inject("broker")

const topicOf = (name: string) => Topic.make(name, { codec: Codec.string })

describe.skipIf("missing" in given)("sessions with a real Pulsar", () => {
  if ("missing" in given) return
  const { adminUrl, serviceUrl } = given
  const ask = admin(adminUrl)
  const client = (url = serviceUrl) => PulsarClient.make({ serviceUrl: url }).pipe(Effect.provide(NodeTransport.layer))
  const fresh = (what: string) => `persistent://public/default/${what}-${process.hrtime.bigint()}`

  it.live("a missing tenant, namespace or topic fails creation at once with a non-retryable error", () =>
    Effect.gen(function*() {
      const namespace = `public/sessions-${process.hrtime.bigint()}`
      yield* Effect.promise(() => ask.createNamespace(namespace))
      yield* Effect.promise(() => ask.allowAutoTopicCreation(namespace, false))
      // A second attempt would outlast the test.
      const mine = yield* PulsarClient.make({
        serviceUrl,
        backoff: { initial: "1 hour", max: "1 hour" },
        operationTimeout: "1 day"
      }).pipe(Effect.provide(NodeTransport.layer))
      for (const name of ["persistent://nope/default/t", "persistent://public/nope/t", `persistent://${namespace}/t`]) {
        for (const create of [producer, consumer]) {
          const error = yield* Effect.flip(Effect.scoped(Effect.asVoid(
            create(mine, { topic: topicOf(name) }) as ReturnType<typeof producer>
          )))
          assert.include(["TopicNotFoundError", "AuthorizationError"], error.reason._tag, `${name}: ${error.message}`)
          assert.isFalse(error.isRetryable)
        }
      }
      // The failures leave the client usable.
      const sender = yield* producer(mine, { topic: topicOf(fresh("s057")) })
      yield* sender.send("fine")
      yield* Effect.promise(() => ask.deleteNamespace(namespace, true))
    }))

  it.live("a rate-limited producer with dedicatedConnection doesn't stall other topics", () =>
    Effect.gen(function*() {
      const namespace = `public/limited-${process.hrtime.bigint()}`
      yield* Effect.promise(() => ask.createNamespace(namespace))
      const rate = { publishThrottlingRateInMsg: 10, publishThrottlingRateInByte: -1 }
      yield* Effect.promise(() => ask.request("POST", `namespaces/${namespace}/publishRate`, rate))
      const clientScope = yield* Scope.fork(yield* Effect.scope)
      const use = Effect.provideService(PulsarClient.PulsarClient, yield* Scope.provide(client(), clientScope))
      const [limited, free] = [topicOf(`persistent://${namespace}/logs`), topicOf(fresh("free"))]
      const orders = yield* use(Producer.make({ topic: free }))
      const billing = yield* use(Consumer.make({ topic: free, subscription: "s" }))
      const logs = yield* use(Producer.make({ topic: limited, dedicatedConnection: true, sendTimeout: "2 seconds" }))
      // One batch far exceeds the rate limit. The broker stores it, and then stops reading the connection.
      const flood = logs.sendAll(Array.from({ length: 1000 }, String))
      const stopped = yield* Effect.flip(Effect.forever(flood))
      assert.strictEqual(stopped.reason._tag, "TimeoutError")
      yield* Effect.timeout(orders.send("order"), "10 seconds")
      assert.strictEqual((yield* billing.receive).value, "order")
      // Close the client first, because the limited producer would wait for the broker to confirm its close.
      yield* Scope.close(clientScope, Exit.void)
    }))

  it.live("terminating a topic fails its producer's next send within two seconds, and fails new producers", () =>
    Effect.gen(function*() {
      const name = fresh("b13")
      const mine = yield* client()
      const sender = yield* producer(mine, { topic: topicOf(name) })
      yield* sender.send("last")
      yield* Effect.promise(() => ask.terminate(name))
      const error = yield* Effect.flip(
        waitFor("the send", sender.send("too late"), "2 seconds")
      )
      assert.strictEqual(error.reason._tag, "TopicTerminatedError")
      const again = yield* Effect.flip(Effect.scoped(producer(mine, { topic: topicOf(name) })))
      assert.strictEqual(again.reason._tag, "TopicTerminatedError")
    }))

  it.live("producers and consumers of a migrated topic connect to the new cluster, through any host of its URL", () =>
    Effect.gen(function*() {
      const namespace = `public/s056-${process.hrtime.bigint()}`
      const green = yield* TestBroker.make({ namespaces: [namespace] })
      yield* Effect.promise(async () => {
        const brokerServiceUrl = `pulsar://127.0.0.1:1,${green.host}:${green.port}`
        await ask.request("POST", "clusters/standalone/migrate?migrated=false", { brokerServiceUrl })
        await ask.createNamespace(namespace)
        await ask.request("POST", `namespaces/${namespace}/migration`, true)
      })
      const topic = topicOf(`persistent://${namespace}/t`)
      const mine = yield* client()
      const receiver = yield* consumer(mine, { topic })
      const sender = yield* producer(mine, { topic })
      yield* sender.send("moved")
      assert.strictEqual((yield* receiver.receive).value, "moved")
      assert.strictEqual(green.entries(topic.name).length, 1)
      yield* Effect.promise(() => ask.deleteNamespace(namespace, true))
    }))

  it.live("dead hosts in the service URL are skipped when creating a producer on 8 partitions", () =>
    Effect.gen(function*() {
      const name = fresh("b15")
      yield* Effect.promise(() => ask.createPartitionedTopic(name, 8))
      const live = serviceUrl.replace("pulsar://", "")
      for (let i = 0; i < 10; i++) {
        yield* Effect.scoped(Effect.gen(function*() {
          const mine = yield* client(`pulsar://127.0.0.1:1,127.0.0.1:2,${live}`)
          yield* producer(mine, { topic: topicOf(name) })
        }))
      }
      yield* Effect.promise(() => ask.deleteTopic(name, true))
    }))

  it.live("50 Producer.make calls that are interrupted at various times leave no producer on the broker", () =>
    Effect.gen(function*() {
      const name = fresh("b11")
      const mine = yield* client()
      const keeper = yield* producer(mine, { topic: topicOf(name) })
      for (let i = 0; i < 50; i++) {
        yield* Effect.ignore(
          Effect.timeoutOrElse(Effect.scoped(Effect.andThen(producer(mine, { topic: topicOf(name) }), Effect.never)), {
            duration: Duration.millis(i % 25),
            orElse: () => Effect.void
          })
        )
      }
      yield* keeper.send("still here")
      const stats = yield* Effect.promise(() => ask.stats(name))
      assert.deepStrictEqual(stats.publishers.map(({ producerName }) => producerName), [keeper.name])
    }))

  it.live("partitions added to a topic in use are written to, and read from their beginning", () =>
    Effect.gen(function*() {
      const name = fresh("b21")
      yield* Effect.promise(() => ask.createPartitionedTopic(name, 2))
      const mine = yield* client()
      const use = Effect.provideService(PulsarClient.PulsarClient, mine)
      const topic = topicOf(name)
      const receiver = yield* use(
        Consumer.make({ topic, subscription: "s", type: "shared", partitionUpdateInterval: "1 second" })
      )
      const sender = yield* use(Producer.make({ topic, batching: false, partitionUpdateInterval: "1 second" }))
      const reader = yield* use(Reader.make({ topic, start: "latest", partitionUpdateInterval: "1 second" }))
      yield* Effect.promise(() => ask.updatePartitions(name, 4))
      const early = yield* producer(mine, { topic: topicOf(`${name}-partition-3`) })
      for (let i = 0; i < 6; i++) yield* early.send(`early ${i}`)
      const seen = new Map<string, number>()
      const read = new Map<string, number>()
      const count = (counts: Map<string, number>, topic: string) => void counts.set(topic, (counts.get(topic) ?? 0) + 1)
      const take = Effect.flatMap(receiver.receive, (message) => {
        count(seen, message.topic)
        return receiver.ack(message)
      })
      yield* Effect.forkScoped(Effect.forever(take))
      yield* Effect.forkScoped(Stream.runForEach(reader.messages, ({ topic }) => Effect.sync(() => count(read, topic))))
      const since = Date.now()
      while (seen.size < 4 || read.size < 4) {
        assert.isBelow(Date.now() - since, 15_000, `only ${[...seen.keys()]}`)
        yield* sender.send("round")
        yield* Effect.sleep("50 millis")
      }
      const ofNew = (counts: Map<string, number>) => counts.get(`${name}-partition-3`) ?? 0
      while (ofNew(seen) < 7 || ofNew(read) < 7) {
        assert.isBelow(Date.now() - since, 20_000, "what was there before anybody looked")
        yield* sender.send("round")
        yield* Effect.sleep("50 millis")
      }
      yield* Effect.promise(() => ask.deleteTopic(name, true))
    }))
})
