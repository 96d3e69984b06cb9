import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { consumer, start, topic } from "../support/memoryClient.ts"

it.effect("replicateSubscription is sent only when it is true, and needs a durable subscription", () =>
  Effect.gen(function*() {
    const { broker, client } = yield* start()
    for (const replicateSubscription of [true, false]) yield* Effect.scoped(consumer(client, { replicateSubscription }))
    const [on, off] = (yield* broker.received("SUBSCRIBE")).map(({ command }) => command.subscribe!)
    assert.isTrue(on.replicateSubscriptionState)
    assert.isFalse(Object.hasOwn(off, "replicateSubscriptionState"))
    const error = yield* Effect.flip(consumer(client, { replicateSubscription: true, durable: false }))
    assert.strictEqual(error.reason._tag, "InvalidConfigError")
  }))

it.effect("replicatedFrom names the cluster that a message was copied from", () =>
  Effect.gen(function*() {
    const { broker, client } = yield* start()
    const { receive } = yield* consumer(client)
    broker.publishRaw(topic.name, { replicatedFrom: "east" }, "copied")
    broker.publishRaw(topic.name, {}, "local")
    assert.deepStrictEqual([(yield* receive).replicatedFrom, (yield* receive).replicatedFrom], ["east", undefined])
  }))
