/** A real broker that doesn't go back to the unacknowledged messages when its only consumer has subscribed again, or is new. */
import { assert, it } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { randomBytes } from "node:crypto"
import { describe, inject } from "vitest"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../../../src/index.ts"
import { topicName } from "../../../conformance/support.ts"
import { admin } from "../../../pulsar/admin.ts"
import { eventually } from "../../../support/eventually.ts"
import { tap } from "../../../Transaction/tap.ts"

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

describe.skipIf("missing" in given)("a consumer that subscribes just after the only other has nacked and left", () => {
  if ("missing" in given) return
  const ask = admin(given.adminUrl)

  /** Succeeds with the number of the new consumer's resubscribes. */
  const replace = Effect.fnUntraced(function*(type: "shared" | "keyShared") {
    const { client, commands, hold } = yield* tap(given.serviceUrl)
    const withClient = Effect.provideService(PulsarClient.PulsarClient, client)
    const topic = Topic.make(topicName(), { codec: Codec.bytes })
    const producer = yield* withClient(Producer.make({ topic, batching: false, initialSubscription: "s" }))
    yield* Effect.forEach([..."abcdefgh"], (key) => producer.send(randomBytes(1_000_000), { key }))
    yield* Effect.promise(() => ask.unload(topic.name))

    const open = withClient(Consumer.make({ topic, subscription: "s", type, nackDelay: 0 }))
    const firstScope = yield* Scope.fork(yield* Effect.scope)
    const first = yield* Scope.provide(open, firstScope)
    const messages = yield* Effect.replicateEffect(first.receive, 8)
    // The broker gets all three commands at once, so that its read for the redelivery outlasts the subscribe.
    const holdOf = <A, E, R>(name: Parameters<typeof hold>[0], action: Effect.Effect<A, E, R>) =>
      Effect.suspend(() => Effect.andThen(Effect.forkScoped(action), hold(name)))
    const releases = yield* Effect.all([
      holdOf("REDELIVER_UNACKNOWLEDGED_MESSAGES", Effect.forEach(messages.slice(4), (it) => first.nack(it))),
      holdOf("CLOSE_CONSUMER", Scope.close(firstScope, Exit.void)),
      holdOf("SUBSCRIBE", Effect.flatMap(open, ({ run }) => run(() => Effect.void)))
    ])
    for (const release of releases) release()
    yield* eventually("an empty backlog", () => ask.backlog(topic.name, "s"), (count) => count === 0, 90)
    return commands("SUBSCRIBE").filter(({ subscribe }) => subscribe!.subscription === "s").length - 2
  })

  it.live("gets all messages, although the topic stays quiet", () =>
    Effect.gen(function*() {
      const types = ["shared", "keyShared", "shared", "keyShared"] as const
      const resubscribes = yield* Effect.forEach(types, replace, { concurrency: "unbounded" })
      assert.isAtMost(Math.max(...resubscribes), 1)
    }), 240_000)
})
