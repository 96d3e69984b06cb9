/** A real broker that doesn't go back to the unacknowledged messages when its only consumer has subscribed again, or is new. */
import { assert, it } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { randomBytes } from "node:crypto"
import { describe, inject } from "vitest"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../../../src/index.ts"
import { topicName } from "../../../conformance/support.ts"
import { admin } from "../../../pulsar/admin.ts"
import { eventually } from "../../../support/eventually.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a Key_Shared loop that starts over just after its peer has left", () => {
  if ("missing" in given) return
  const ask = admin(given.adminUrl)

  it.live("gets all messages again, although the topic stays quiet", () =>
    Effect.gen(function*() {
      const topic = Topic.make(topicName(), { codec: Codec.bytes })
      const keys = Array.from({ length: 20 }, (_, i) => `k${i}`)
      const producer = yield* Producer.make({ topic, batching: false, initialSubscription: "s" })
      // Large entries that are in no cache make the read of the peer's messages outlast the subscribe.
      yield* Effect.forEach(keys, (key) => producer.send(randomBytes(1_000_000), { key }))
      yield* Effect.promise(() => ask.unload(topic.name))

      const open = (consumerName: string) =>
        Consumer.make({ topic, subscription: "s", type: "keyShared", consumerName, startPaused: true })
      const peerScope = yield* Scope.fork(yield* Effect.scope)
      const [consumer, peer] = [yield* open("w0"), yield* Scope.provide(open("w1"), peerScope)]
      const handled = new Set<string | undefined>()
      let isStuck = true
      yield* Effect.forkScoped(consumer.run(({ key }) => isStuck ? Effect.never : Effect.sync(() => handled.add(key))))
      yield* Effect.all([consumer.resume, peer.resume])
      const stats = async () => (await ask.stats(topic.name)).subscriptions["s"]
      yield* eventually("all deliveries", stats, ({ unackedMessages }) => unackedMessages === keys.length)

      yield* Scope.close(peerScope, Exit.void)
      isStuck = false
      yield* consumer.redeliverUnacknowledged
      yield* eventually("an empty backlog", stats, ({ msgBacklog }) => msgBacklog === 0, 90)
      assert.sameMembers([...handled], keys)
    }).pipe(Effect.provide(PulsarClient.layer({ serviceUrl: given.serviceUrl })), Effect.provide(NodeTransport.layer)))
})

describe.skipIf("missing" in given)(
  "a Shared consumer that subscribes just after the only other has nacked and left",
  () => {
    if ("missing" in given) return
    const ask = admin(given.adminUrl)

    /** The broker misses its rewind only in some rounds. Succeeds with the wait for an empty backlog. */
    const replace = Effect.gen(function*() {
      const topic = Topic.make(topicName(), { codec: Codec.bytes })
      const producer = yield* Producer.make({ topic, batching: false, initialSubscription: "s" })
      yield* Effect.replicateEffect(producer.send(randomBytes(1_000_000)), 8)
      yield* Effect.promise(() => ask.unload(topic.name))
      const open = Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: 0 })
      yield* Effect.scoped(Effect.gen(function*() {
        const { nack, receive } = yield* open
        const messages = yield* Effect.replicateEffect(receive, 8)
        yield* Effect.andThen(Effect.forEach(messages.slice(4), (message) => nack(message)), Effect.sleep(1))
      }))
      yield* Effect.forkScoped((yield* open).run(() => Effect.void))
      return eventually("an empty backlog", () => ask.backlog(topic.name, "s"), (count) => count === 0, 90)
    })

    it.live(
      "gets all messages, although the topic stays quiet",
      () =>
        Effect.flatMap(Effect.replicateEffect(replace, 6), (waits) => Effect.all(waits)).pipe(
          Effect.scoped,
          Effect.provide(PulsarClient.layer({ serviceUrl: given.serviceUrl })),
          Effect.provide(NodeTransport.layer)
        ),
      240_000
    )
  }
)
