/** An `http://` service URL with two brokers, which redirect lookups to each other. Runs with `npm run verify -- cluster`. */
import { assert, it } from "@effect/vitest"
import { Effect, Layer } from "effect"
import { Consumer, NodeTransport, Producer, PulsarClient } from "../../src/index.ts"
import { receiveN, textTopic } from "../conformance/support.ts"
import { admin } from "../pulsar/admin.ts"
import { startCluster } from "../pulsar/cluster.ts"

it.live(
  "lookups by REST follow redirects, and nothing is lost when the URL's first host dies",
  () =>
    Effect.gen(function*() {
      const cluster = yield* Effect.acquireRelease(
        Effect.promise(() => startCluster()),
        (it) => Effect.promise(it.stop)
      )
      const [first, second] = cluster.brokers
      const topic = textTopic()
      yield* Effect.promise(() => admin(first.adminUrl).createPartitionedTopic(topic.name, 50))
      const numbers = (from: number) => Array.from({ length: 500 }, (_, i) => String(from + i))
      const clientOf = (options: PulsarClient.Options) =>
        Layer.provide(PulsarClient.layer(options), NodeTransport.layer)

      // Only the leader assigns a namespace's topics, so the other broker redirects.
      const refusals = yield* Effect.forEach([first, second], ({ adminUrl }, i) =>
        Effect.gen(function*() {
          yield* Effect.promise(() => admin(adminUrl).createNamespace(`public/new-${i}`))
          const { lookup } = (yield* PulsarClient.PulsarClient).internals
          return yield* Effect.match(lookup.broker(`persistent://public/new-${i}/t`), {
            onSuccess: () => "",
            onFailure: ({ message }) => message
          })
        }).pipe(Effect.provide(clientOf({ serviceUrl: adminUrl, maxLookupRedirects: 0 }))))
      assert.include(refusals.join(), "gave up after 0 redirects")

      yield* Effect.gen(function*() {
        const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
        const producer = yield* Producer.make({ topic, batching: false, sendTimeout: "2 minutes" })
        yield* producer.sendAll(numbers(0))
        yield* Effect.promise(first.kill)
        yield* producer.sendAll(numbers(500))
        const missing = new Set([...numbers(0), ...numbers(500)])
        while (missing.size > 0) {
          const [message] = yield* receiveN(consumer, 1)
          missing.delete(message.value)
          yield* consumer.ack(message)
        }
      }).pipe(Effect.scoped, Effect.provide(clientOf({ serviceUrl: `${first.adminUrl},${second.adminUrl}` })))
    }),
  600_000
)
