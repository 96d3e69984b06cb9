/**
 * Java as the next consumer, after this client has closed inside a batch. It is here so that `npm run verify -- brokers` runs it on each version.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { Consumer, Producer } from "../../src/index.ts"
import { adminUrl, missing, newTopic, serviceUrl, withClient } from "../interop/interop.ts"
import { javaPeer } from "../interop/peers.ts"
import { ofPulsar } from "./broker.ts"
import { allAcked, receiveN } from "./support.ts"

describe.skipIf(missing)("Java 5.0.2 as the next consumer", () => {
  it.live("after a close inside a batch, Java gets its rest and finishes it", () =>
    withClient(Effect.gen(function*() {
      const broker = ofPulsar(serviceUrl, adminUrl)
      const topic = newTopic("rest")
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
        const producer = yield* Producer.make({ topic, batching: { maxDelay: "10 seconds", mixKeys: true } })
        yield* producer.sendAll(Array.from({ length: 1000 }, () => Uint8Array.of(1)), (_, i) => ({ key: `${i}` }))
        yield* consumer.ackAll(yield* receiveN(consumer, 900))
      }))
      const mayConflict = yield* Effect.promise(broker.hasTransactions)
      const first = !mayConflict && (yield* Effect.promise(broker.takesBatchIndexAcks)) ? 900 : 0
      const got = yield* Effect.promise(async () =>
        // Without batch index acknowledgements, Java has to finish the batch by an acknowledgement of the whole.
        (await javaPeer()).consume([
          ...["--url", serviceUrl, "--topic", topic.name, "--subscription", "s", "--type", "Shared"],
          ...["--count", `${1000 - first}`, "--whole-batch-acks"]
        ])
      )
      assert.deepStrictEqual(got.map(({ key }) => key), Array.from({ length: 1000 - first }, (_, i) => `${first + i}`))
      yield* allAcked(broker, topic.name)
    })))
})
