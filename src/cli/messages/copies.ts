/**
 * Copies of messages: the same bytes, key, properties, event time and schema on a topic.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as RcMap from "effect/RcMap"
import * as Codec from "../../Codec.ts"
import * as Consumer from "../../Consumer.ts"
import { type Packing, sendFitting } from "../../Consumer/deadLetter/packing.ts"
import type { Envelope } from "../../Message.ts"
import * as Producer from "../../Producer.ts"
import * as Topic from "../../Topic.ts"

export interface Copy extends Codec.Encoded {
  readonly fields: Producer.EncodedMessage["options"]
}

/** A copy of the original message of a dead letter. */
export const copyOf = (letter: Envelope) =>
  Effect.map(letter.schema, (schema): Copy => ({ payload: letter.payload, schema, fields: Consumer.sentWith(letter) }))

/** The message id in a send receipt. Null if the broker's deduplication dropped the message. */
export const idOf = (receipt: Producer.SendReceipt): string | null =>
  receipt._tag === "Deduplicated" ? null : String(receipt)

/** Returns a function that sends copies in order, and returns their ids when all have a receipt. */
export const makeCopier = Effect.fnUntraced(function*(
  options:
    & Producer.SendingOptions
    & Pick<Producer.Options<Codec.Encoded>, "compression" | "hashingScheme" | "sendTimeout">
) {
  const producers = yield* RcMap.make({
    lookup: (name: string) =>
      Producer.make({ ...options, topic: Topic.make(name, { codec: Codec.encodedAs("message") }) }),
    idleTimeToLive: Infinity
  })
  return Effect.fnUntraced(function*(topic: string, copies: ReadonlyArray<Copy>) {
    const producer = yield* RcMap.get(producers, topic)
    return (yield* producer.sendAll(copies, (_, index) => copies[index].fields)).map(idOf)
  }, Effect.scoped)
})

/**
 * Like {@link makeCopier}, for dead letters and their originals. Each is an entry of its own, so that one that fails again
 * doesn't redeliver others. One above the topic's own size limit is sent again, compressed or in chunks.
 */
export const makeLetterCopier = Effect.fnUntraced(function*(
  sendTimeout: Duration.Input | undefined,
  hashingScheme?: Producer.HashingScheme
) {
  const copiers = yield* RcMap.make({
    lookup: (packing: Packing) => makeCopier({ ...packing, sending: "chunk", sendTimeout, hashingScheme }),
    idleTimeToLive: Infinity
  })
  const sendOne = (topic: string, copy: Copy) =>
    sendFitting(copy.payload, (packing) => Effect.flatMap(RcMap.get(copiers, packing), (send) => send(topic, [copy])))
  return Effect.fnUntraced(function*(topic: string, copies: ReadonlyArray<Copy>) {
    // Open the producer first, so that the sends enter its queue in order.
    yield* (yield* RcMap.get(copiers, {}))(topic, [])
    return (yield* Effect.forEach(copies, (copy) => sendOne(topic, copy), { concurrency: "unbounded" })).flat()
  }, Effect.scoped)
})
