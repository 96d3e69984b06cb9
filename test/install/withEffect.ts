/**
 * `promised.ts` for the Effect API.
 */
import { Effect, Schema } from "effect"
import { Codec, Consumer, Producer, Topic } from "effect-pulsar"
import * as TestBroker from "effect-pulsar/testing/TestBroker"

const topic = Topic.make("notes", { codec: Codec.json(Schema.Struct({ text: Schema.String })) })

const roundTrip = Effect.gen(function*() {
  const consumer = yield* Consumer.make({ topic, subscription: "s" })
  const producer = yield* Producer.make({ topic, compression: "lz4" })
  // @ts-expect-error The text is missing.
  yield* Effect.flip(producer.send({}))
  yield* producer.send({ text: "received" })
  const message = yield* consumer.receive
  yield* consumer.ack(message)
  return message.value.text
})

export const run = (): Promise<string> =>
  Effect.runPromise(Effect.provide(Effect.scoped(roundTrip), TestBroker.layer()))
