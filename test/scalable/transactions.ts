import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { Consumer, Producer, PulsarClient, Transaction } from "../../src/index.ts"
import { textTopic } from "../conformance/support.ts"
import { type Suite, testsOn } from "./support.ts"

const scalable = Transaction.withTransaction({ scalable: true })

const assertRefused = (effect: Effect.Effect<unknown, Error, PulsarClient.PulsarClient>, text: string) =>
  Effect.map(Effect.flip(effect), ({ message }) => assert.include(message, text))

export const transactions: Suite = (title, getBroker) =>
  describe(title, () => {
    const { test } = testsOn(getBroker)

    test("a scalable transaction refuses a classic topic, which goes on delivering", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        const producer = yield* Producer.make({ topic })
        yield* assertRefused(scalable(producer.send("refused")), "takes only topic:// topics")
        yield* producer.send("plain")
        const message = yield* consumer.receive
        assert.deepStrictEqual([message.value, message.messageId.entryId], ["plain", 0n])
        yield* assertRefused(scalable(consumer.ack(message)), "takes only topic:// topics")
        yield* Transaction.withTransaction(consumer.ack(message))
      }))

    test("a nested transaction takes the outer one's kind, and can't ask for the other", () =>
      Effect.gen(function*() {
        yield* scalable(Transaction.withTransaction(Effect.void))
        yield* assertRefused(Transaction.withTransaction(scalable(Effect.void)), "with scalable: true")
        yield* assertRefused(scalable(Transaction.withTransaction(Effect.void, { scalable: false })), "takes only")
      }))
  })
