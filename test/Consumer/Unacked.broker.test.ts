/** How a real broker counts and limits unacknowledged messages. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer, type Scope } from "effect"
import { randomUUID } from "node:crypto"
import { inject } from "vitest"
import { Codec, Consumer, type Message, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { nothingFor, receiveN } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { eventually } from "../support/eventually.ts"

const given = inject("broker")
const numbers = (count: number) => Array.from({ length: count }, (_, i) => String(i))

describe.skipIf("missing" in given)("unacknowledged messages on a real broker", () => {
  if ("missing" in given) return
  const { adminUrl, serviceUrl } = given
  const api = admin(adminUrl)
  const client = PulsarClient.layer({ serviceUrl }).pipe(Layer.provide(NodeTransport.layer))
  const test = (title: string, body: Effect.Effect<void, unknown, PulsarClient.PulsarClient | Scope.Scope>) =>
    it.live(title, () => Effect.provide(Effect.scoped(body), client), 60_000)
  const newTopic = () => Topic.make(`persistent://public/default/unacked-${randomUUID()}`, { codec: Codec.string })
  const path = (topic: string) => topic.replace("://", "/")
  const unacked = (topic: string) => async () => (await api.stats(topic)).subscriptions["s"].unackedMessages

  test(
    "the broker blocks at maxUnackedMessagesOnConsumer, and resumes after acks from any consumer",
    Effect.gen(function*() {
      const topic = newTopic()
      yield* Effect.promise(() => api.createTopic(topic.name))
      yield* Effect.promise(() => api.request("POST", `${path(topic.name)}/maxUnackedMessagesOnConsumer`, 500))
      yield* eventually(
        "policy",
        () => api.request<number | null>("GET", `${path(topic.name)}/maxUnackedMessagesOnConsumer`),
        (limit) => limit === 500
      )
      const options = { topic, subscription: "s", type: "shared", receiverQueueSize: 10 } as const
      const consumer = yield* Consumer.make(options)
      const producer = yield* Producer.make({ topic, batching: false })
      yield* producer.sendAll(numbers(1000))
      const all: Array<Message.Message<string>> = []
      const drain = Effect.gen(function*() {
        while (true) {
          const next = yield* Effect.timeoutOption(consumer.receive, "1 second")
          if (next._tag === "None") return
          all.push(next.value)
        }
      })
      yield* drain
      assert.isAtLeast(all.length, 490)
      assert.isAtMost(all.length, 520)
      const stats = yield* Effect.promise(() => api.stats(topic.name))
      assert.isTrue(stats.subscriptions["s"].consumers[0].blockedConsumerOnUnackedMsgs)
      yield* consumer.ackAll(all.slice(0, 300))
      yield* consumer.flushAcks
      yield* drain
      assert.isAbove(all.length, 700)
      // Acknowledge by id, through a consumer that didn't receive the messages.
      const other = yield* Consumer.make({ ...options, startPaused: true })
      yield* other.ackAll(all.slice(300).map(({ messageId }) => messageId))
      yield* other.flushAcks
      yield* drain
      assert.strictEqual(new Set(all.map(({ value }) => value)).size, 1000)
      yield* consumer.ackAll(all)
      yield* consumer.flushAcks
      yield* eventually("backlog", () => api.backlog(topic.name, "s"), (n) => n === 0)
    })
  )

  test(
    "confirmed acks lower the broker's unackedMessages, for whole entries and batched messages",
    Effect.gen(function*() {
      const settings = yield* Effect.promise(() =>
        api.request<Record<string, string>>("GET", "brokers/configuration/runtime")
      )
      const batchIndexAck = settings["acknowledgmentAtBatchIndexLevelEnabled"] === "true"
      for (const batched of [true, false]) {
        const topic = newTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "s",
          type: "shared",
          ackReceipt: true,
          batchIndexAck
        })
        const producer = yield* Producer.make({
          topic,
          batching: batched ? { maxMessages: 10, maxDelay: "1 second" } : false
        })
        yield* producer.sendAll(numbers(50))
        const messages = yield* receiveN(consumer, 50)
        yield* eventually("unacknowledged", unacked(topic.name), (n) => n === 50)
        if (!batched) {
          yield* consumer.ackAll(messages.filter((_, i) => i % 2 === 0))
          assert.strictEqual(yield* Effect.promise(unacked(topic.name)), 25)
        } else {
          yield* consumer.ackAll(messages.filter((_, i) => i % 10 < 9))
          assert.strictEqual(yield* Effect.promise(unacked(topic.name)), batchIndexAck ? 5 : 50)
        }
        yield* consumer.ackAll(messages)
        assert.strictEqual(yield* Effect.promise(unacked(topic.name)), 0)
      }
    })
  )

  test(
    "ackTimeout doesn't redeliver a message after skip_all",
    Effect.gen(function*() {
      const topic = newTopic()
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", ackTimeout: "1 second" })
      const producer = yield* Producer.make({ topic, batching: false })
      yield* producer.send("a")
      yield* receiveN(consumer, 2)
      yield* Effect.promise(() => api.request("POST", `${path(topic.name)}/subscription/s/skip_all`))
      yield* nothingFor(consumer, 2500)
      yield* eventually("backlog", () => api.backlog(topic.name, "s"), (n) => n === 0)
    })
  )
})
