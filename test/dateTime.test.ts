/**
 * No option takes Effect's `DateTime`, so each refusal says how to convert it.
 */
import { assert, it } from "@effect/vitest"
import { DateTime, Effect } from "effect"
import { Consumer, Producer, PulsarAdmin, Reader } from "../src/index.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { topic } from "./support/memoryClient.ts"

const utc = DateTime.makeUnsafe("2026-01-31T10:00:00Z")

it.effect.each([utc, DateTime.setZoneOffset(utc, 3_600_000)])(
  "each refusal of %s names DateTime.toEpochMillis",
  (given) =>
    Effect.gen(function*() {
      const time = given as never
      const producer = yield* Producer.make({ topic })
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      const reader = yield* Reader.make({ topic, start: "earliest" })
      const { subscriptions, topics } = yield* PulsarAdmin.PulsarAdmin
      const calls = [
        producer.send("a", { eventTime: time }),
        producer.sendAll(["a"], { deliverAt: time }),
        consumer.seek(time),
        consumer.seek(() => time),
        reader.seek(time),
        Effect.asVoid(Reader.make({ topic, start: time })),
        subscriptions.reset(topic.name, "s", time),
        topics.messageIdsAt(topic.name, time)
      ]
      for (const call of calls) {
        assert.include((yield* Effect.flip(Effect.asVoid(call))).message, "DateTime.toEpochMillis")
      }
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer()))
)
