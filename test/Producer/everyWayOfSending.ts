import { assert } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Consumer, Producer, Topic, Transaction } from "../../src/index.ts"
import { receiveN, textTopic } from "../conformance/support.ts"

/**
 * Sends in every way and checks the added properties. It needs a broker with transactions, and a client whose
 * `messageProperties` give `tenant: "acme"`.
 */
export const everyWayOfSending = Effect.gen(function*() {
  const topic = textTopic()
  const dead = textTopic()
  const letters = yield* Consumer.make({ topic: dead, subscription: "s" })
  const retry = Topic.make(`${topic.name}-retry`, { codec: topic.codec })
  const retried = yield* Consumer.make({ topic: retry, subscription: "observer", delays: "ignore" })
  const consumer = yield* Consumer.make({
    topic,
    subscription: "s",
    type: "shared",
    deadLetter: { maxRedeliverCount: 5, topic: dead.name, retryTopic: retry.name }
  })
  const producer = yield* Producer.make({ topic, sending: "auto", maxMessageSize: 1000 })
  yield* producer.send("send")
  yield* producer.sendAll(["all 1", "all 2"])
  yield* Stream.run(Stream.make("sink"), producer.sink)
  yield* producer.sendStream(Stream.make(Buffer.from("stream")), { length: 6 })
  yield* producer.send("chunks".repeat(1000))
  yield* Transaction.withTransaction(producer.send("transaction"))
  const messages = yield* receiveN(consumer, 7)
  assert.deepStrictEqual(messages.map(({ properties }) => properties), messages.map(() => ({ tenant: "acme" })))

  // Dead-letter one message whose producer overrides the property, and one that has the client's value.
  const other = yield* Producer.make({ topic, messageProperties: { tenant: "other" } })
  yield* other.send("foreign")
  yield* consumer.deadLetter(yield* consumer.receive)
  yield* consumer.deadLetter(messages[0])
  yield* consumer.reconsumeLater(messages[1], "1 hour")
  const written = [...yield* receiveN(letters, 2), yield* retried.receive]
  assert.deepStrictEqual(written.map(({ properties }) => properties["tenant"]), ["other", "acme", "acme"])
})
