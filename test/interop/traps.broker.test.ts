/**
 * Each cell of the table "Pulsar's usual traps" in docs/migrating.md, except the row for tenants, which `bench/isolation.ts` measures.
 * `java/Traps.java` runs the same steps with the Java client.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Effect, Queue, Schema, type Scope, Stream } from "effect"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import { Codec, Consumer, Producer, type PulsarClient, type PulsarError, Reader, Topic } from "../../src/index.ts"
import { tableOn } from "../conformance/oldTopics.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"
import { adminUrl, missing, newTopic, serviceUrl, withClient } from "./interop.ts"
import { spawnJava } from "./peers.ts"

const codec = Codec.string
const subscription = "s"
const api = () => admin(adminUrl)
const range = (length: number) => Array.from({ length }, (_, i) => i)
const next = (consumer: Consumer.Consumer<string>) => Effect.map(consumer.receive, ({ value }) => value)
const send = (name: string, value: string, options?: Producer.SendOptions) =>
  Effect.flatMap(Producer.make({ topic: Topic.make(name, { codec }) }), (producer) => producer.send(value, options))
const orReason = <A, R>(effect: Effect.Effect<A, PulsarError.PulsarError, R>) =>
  Effect.catch(effect, ({ reason }) => Effect.succeed(reason._tag))

/** Counts the attempts at a message that may be redelivered twice. */
const attempts = Effect.fnUntraced(function*(topic: Topic.Topic<string>, type: "exclusive" | "shared") {
  const deadLetter = { maxRedeliverCount: 2 }
  const consumer = yield* Consumer.make({ topic, subscription, type, nackDelay: "100 millis", deadLetter })
  let count = 0
  yield* send(topic.name, "bad")
  yield* Effect.forkScoped(consumer.run(() => Effect.fail(++count)))
  yield* eventually("the dead letter", () => api().backlog(topic.name, subscription), (backlog) => backlog === 0, 60)
  return count
})

describe.skipIf(missing)("Pulsar's usual traps", { timeout: 180_000 }, () => {
  let peer: Awaited<ReturnType<typeof spawnJava>>
  let lines: AsyncIterator<string>
  beforeAll(async () => {
    peer = await spawnJava(fileURLToPath(new URL("java/Traps.java", import.meta.url)), serviceUrl)
    lines = createInterface(peer.stdout)[Symbol.asyncIterator]()
  }, 300_000)
  afterAll(() => void peer.kill("SIGKILL"))

  const java = (trap: string, topic: string) =>
    Effect.promise(async (): Promise<string> => {
      peer.stdin.write(`${trap} ${topic}\n`)
      return (await lines.next()).value
    })

  type Steps<A> = Effect.Effect<A, PulsarError.PulsarError, PulsarClient.PulsarClient | Scope.Scope>

  /** `outcomes` are those of Java and of this client. Each gets a new topic. */
  const trap = (
    name: string,
    outcomes: readonly [string, string],
    ours: (topic: Topic.Topic<string>) => Steps<unknown>,
    { after = () => Effect.succeed(""), partitions }: {
      after?: (topic: string) => Steps<string>
      partitions?: number
    } = {}
  ) =>
    it.live(`${name}: ${outcomes.join(", against ")}`, () =>
      withClient(Effect.gen(function*() {
        const sides = [(topic: Topic.Topic<string>) => java(name, topic.name), ours]
        const got = yield* Effect.forEach(sides, (side) =>
          Effect.gen(function*() {
            const topic = Topic.make(newTopic("trap").name, { codec })
            if (partitions) yield* Effect.promise(() => api().createPartitionedTopic(topic.name, partitions))
            return `${yield* Effect.scoped(orReason(side(topic)))}${yield* after(topic.name)}`
          }))
        assert.deepStrictEqual(got, [...outcomes])
      })))

  trap("failure", ["a2 b1", "b1 a1 a2"], (topic) =>
    Effect.gen(function*() {
      const handled = yield* Queue.unbounded<string>()
      const consumer = yield* Consumer.make({ topic, subscription, type: "keyShared" })
      for (const value of ["a1", "a2", "b1"]) yield* send(topic.name, value, { key: value[0] })
      yield* Effect.forkScoped(
        consumer.run(({ redeliveryCount, value }) =>
          value === "a1" && redeliveryCount === 0 ? Effect.fail("busy") : Queue.offer(handled, value)
        )
      )
      return (yield* Queue.takeN(handled, 3)).join(" ")
    }))

  trap("outage", ["good is a dead letter", "handled"], (topic) =>
    Effect.gen(function*() {
      const handled = yield* Queue.unbounded<string>()
      const consumer = yield* Consumer.make({
        topic,
        subscription,
        type: "keyShared",
        deadLetter: { maxRedeliverCount: 2 }
      })
      yield* send(topic.name, "good")
      let calls = 0
      yield* Effect.forkScoped(
        consumer.run(() => ++calls > 3 ? Queue.offer(handled, "handled") : Effect.fail("down"), {
          onFailure: () => "outage"
        })
      )
      return yield* Queue.take(handled)
    }))

  trap("batches", ["split", "whole"], (topic) =>
    Effect.gen(function*() {
      const arrivals = yield* Queue.unbounded<string>()
      for (const name of ["x", "y"]) {
        const consumer = yield* Consumer.make({ topic, subscription, type: "keyShared" })
        yield* Effect.forkScoped(consumer.run(({ key }) => Queue.offer(arrivals, name + key)))
      }
      const producer = yield* Producer.make({ topic })
      for (const burst of range(20)) {
        yield* producer.sendAll(range(20).map(String), (_, i) => ({ key: `${(burst + i) % 20}` }))
      }
      return new Set(yield* Queue.takeN(arrivals, 400)).size > 20 ? "split" : "whole"
    }))

  trap("orderingKey", ["split", "whole"], (topic) =>
    Effect.gen(function*() {
      const producer = yield* Producer.make({ topic })
      const ids = yield* Effect.forEach(range(100), () => producer.send("", { orderingKey: Uint8Array.of(1) }))
      return new Set(ids.map((id) => "partition" in id && id.partition)).size > 1 ? "split" : "whole"
    }), { partitions: 4 })

  trap("exclusiveAttempts", ["10", "3"], (topic) => attempts(topic, "exclusive"))

  trap("sharedAttempts", ["3, 0 kept", "3, 1 kept"], (topic) => attempts(topic, "shared"), {
    // The broker trims a topic by itself once its ledger has closed.
    after: (topic) =>
      Effect.promise(async () => {
        const letters = `${topic}-${subscription}-DLQ`
        assert.strictEqual((await api().internalStats(letters)).numberOfEntries, 1)
        await api().unload(letters)
        await api().internalStats(letters)
        await api().request("POST", `${letters.replace("://", "/")}/trim`)
        return `, ${(await api().internalStats(letters)).numberOfEntries} kept`
      })
  })

  trap("delay", ["delayed plain", "plain delayed"], (topic) =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription })
      const producer = yield* Producer.make({ topic })
      yield* producer.send("delayed", { deliverAfter: "3 seconds" })
      yield* producer.send("plain")
      return `${yield* next(consumer)} ${yield* next(consumer)}`
    }))

  trap(
    "seconds",
    ["tomorrow", "InvalidConfigError"],
    (topic) => send(topic.name, "tomorrow", { deliverAt: Math.floor(Date.now() / 1000) + 86_400 })
  )

  trap("newSubscription", ["after", "after"], (topic) =>
    Effect.gen(function*() {
      yield* send(topic.name, "before")
      const consumer = yield* Consumer.make({ topic, subscription })
      return yield* Effect.andThen(send(topic.name, "after"), next(consumer))
    }))

  const pattern = (name: string) => Consumer.make({ topic: Topic.matching(`${name}.*`, { codec }), subscription })

  trap("patternRestart", ["after", "before"], ({ name }) =>
    Effect.gen(function*() {
      yield* Effect.scoped(Effect.gen(function*() {
        const first = yield* Effect.andThen(send(`${name}-older`, "first"), pattern(name))
        yield* first.ack(yield* first.receive)
      }))
      yield* send(name, "before")
      const consumer = yield* pattern(name)
      return yield* Effect.andThen(send(name, "after"), next(consumer))
    }))

  trap("patternLetters", ["letter", "plain"], ({ name }) =>
    Effect.gen(function*() {
      yield* Effect.andThen(send(`${name}-other-DLQ`, "letter"), send(name, "plain"))
      const consumer = yield* pattern(name)
      assert.isEmpty((yield* Effect.promise(() => api().stats(`${name}-other-DLQ`))).subscriptions)
      return yield* next(consumer)
    }))

  trap("scale", ["1999.00", "IncompatibleSchemaError"], ({ name }) => {
    const topicWith = (scale: number) => {
      const x = Schema.BigDecimal.annotate({ avro: { type: "bytes", logicalType: "decimal", precision: 10, scale } })
      return Topic.make(name, { codec: Codec.avro(Schema.Struct({ x }), { name: "Price" }) })
    }
    return Effect.andThen(Consumer.make({ topic: topicWith(2), subscription }), Producer.make({ topic: topicWith(4) }))
  })

  it.live("a reader whose unread messages are deleted: ends as usual, against MessagesMissedError", () =>
    withClient(Effect.gen(function*() {
      const { put, topic, trim } = yield* tableOn(api)([])
      yield* Effect.promise(() => api().createSubscription(topic.name, "keeper", "earliest"))
      yield* put(range(3000).map(String))
      assert.strictEqual(yield* java("openReader", topic.name), "true")
      const reader = yield* Reader.make({ topic, start: "earliest" })
      yield* Effect.promise(() => api().deleteSubscription(topic.name, "keeper"))
      yield* Effect.andThen(trim, put(["new"]))
      assert.isBelow(Number(yield* java("readToEnd", topic.name)), 3000)
      assert.strictEqual(yield* orReason(Stream.runCount(reader.messagesToEnd)), "MessagesMissedError")
    })))
})
