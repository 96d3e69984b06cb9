/**
 * What applications log: a message, an id, a resource. Whatever prints it, it is a few words, and never a payload, a value or
 * a secret. What is behind these objects refers to itself: printed as it is, some printers never come to an end.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Formatter, Redacted, Stream } from "effect"
import { TestClock } from "effect/testing"
import { inspect } from "node:util"
import * as Auth from "../src/Auth.ts"
import * as Codec from "../src/Codec.ts"
import * as Consumer from "../src/Consumer.ts"
import * as Producer from "../src/Producer.ts"
import { PulsarClient } from "../src/PulsarClient.ts"
import * as Reader from "../src/Reader.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import * as Topic from "../src/Topic.ts"

const token = Redacted.make("secret-token")
const printed = TestBroker.layer({ token, client: { auth: Auth.token(token) } })
const topic = Topic.make("t", { codec: Codec.int32 })
const name = "persistent://public/default/t"

/** As it is in JSON, when all ways of printing it say no more than that. */
const json = (value: unknown): unknown => {
  const texts = [JSON.stringify(value), inspect(value, { depth: 9 }), Formatter.format(value), `${value}`]
  for (const text of texts) {
    assert.notMatch(text, /secret/)
    assert.isBelow(text.length, 600)
  }
  return JSON.parse(texts[0])
}

describe("what is logged", () => {
  it.effect("a logged message shows its kind, origin and size", () =>
    Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic, name: "shop" })
      const sent = { key: "customer-7", properties: { source: "web" }, eventTime: 5 }
      const id = yield* producer.send(7, sent)
      const message = yield* consumer.receive
      const shown = {
        _id: "Message",
        _tag: "Message",
        topic: name,
        messageId: `${id}`,
        ...sent,
        publishTime: 0,
        producerName: "shop",
        sequenceId: 0,
        redeliveryCount: 0,
        size: 4
      }
      assert.deepStrictEqual(json(message), shown)
      assert.strictEqual(json(message.messageId), `${id}`)
    }).pipe(Effect.provide(printed)))

  it.effect("a logged undecodable or incomplete message shows the reason", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", deliverIncomplete: true })
      const deliveries = yield* Effect.forkChild(Stream.runCollect(Stream.take(consumer.deliveries, 2)))
      broker.publishRaw("t", {}, "secret value of a customer")
      const chunk = { uuid: "u", chunkId: 0, numChunksFromMsg: 2, totalChunkMsgSize: 20 }
      broker.publishRaw("t", chunk, "secret beginning")
      yield* TestClock.adjust("2 minutes")
      const [undecodable, incomplete] = yield* Fiber.join(deliveries)
      assert.deepInclude(json(undecodable), { _tag: "Undecodable", messageId: `${undecodable.messageId}`, size: 26 })
      assert.property(json(undecodable), "error")
      assert.deepInclude(json(incomplete), {
        _tag: "Incomplete",
        chunk: { uuid: "u", numChunks: 2, receivedChunks: 1, complete: false, reason: "expired" }
      })
    }).pipe(Effect.provide(printed)))

  it.effect("a logged resource shows its purpose, and whether it is connected", () =>
    Effect.gen(function*() {
      const client = yield* PulsarClient
      const { serviceUrl } = client
      const connection = { _tag: "Connected", since: 0 }
      assert.deepStrictEqual(json(client), { _id: "PulsarClient", serviceUrl, connection: { _tag: "Idle" } })
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const producer = yield* Producer.make({ topic, name: "shop" })
      const reader = yield* Reader.make({ topic, start: "earliest", subscription: "r" })
      assert.deepStrictEqual(json(consumer), { _id: "Consumer", topic: name, subscription: "s", connection })
      assert.deepStrictEqual(json(producer), { _id: "Producer", topic: name, name: "shop", connection })
      assert.deepStrictEqual(json(reader), { _id: "Reader", topic: name, subscription: "r", connection })
      assert.deepStrictEqual(json(consumer.connection), connection)
      assert.deepStrictEqual(json(client), { _id: "PulsarClient", serviceUrl, connection })
      assert.deepStrictEqual(json(yield* TestBroker.TestBroker), { _id: "TestBroker", serviceUrl, topics: [name] })
    }).pipe(Effect.provide(printed)))
})
