/** Replicated subscriptions between two standalone brokers with geo-replication. Runs with `npm run verify -- cluster`. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { startBroker } from "../pulsar/broker.ts"
import { eventually } from "../support/eventually.ts"

const names = ["east", "west"]
const topic = Topic.make("persistent://geo/all/numbers", { codec: Codec.string })

const startCluster = Effect.fnUntraced(function*(name: string) {
  const { adminUrl, serviceUrl } = yield* Effect.acquireRelease(
    Effect.promise(() => startBroker({ settings: { clusterName: name } })),
    (broker) => Effect.promise(() => broker.stop())
  )
  const client = yield* PulsarClient.make({ serviceUrl })
  return {
    name,
    adminUrl,
    serviceUrl,
    api: admin(adminUrl),
    on: Effect.provideService(PulsarClient.PulsarClient, client)
  }
})

it.live(
  "a replicated subscription resumes on the other cluster at its first unacknowledged message",
  () =>
    Effect.gen(function*() {
      const [east, west] = yield* Effect.forEach(names, startCluster)
      yield* Effect.promise(async () => {
        for (const [{ api }, other] of [[east, west], [west, east]]) {
          await api.request("PUT", `clusters/${other.name}`, {
            serviceUrl: other.adminUrl,
            brokerServiceUrl: other.serviceUrl
          })
          await api.request("PUT", "tenants/geo", { allowedClusters: names })
          await api.request("PUT", "namespaces/geo/all", { replication_clusters: names })
        }
      })
      const subscribe = (subscription: string) =>
        Consumer.make({ topic, subscription, type: "shared", replicateSubscription: subscription !== "local" })
      const consumers = yield* east.on(Effect.forEach(["whole", "gap", "local"], subscribe))
      const producer = yield* east.on(Producer.make({ topic }))
      for (let i = 0; i < 50; i++) {
        // Brokers take a snapshot a second, so the messages have to spread over several.
        yield* Effect.delay(producer.send(String(i)), 300)
        for (const consumer of consumers) {
          const message = yield* consumer.receive
          if (i < 40 && (i !== 20 || consumer.subscription !== "gap")) yield* consumer.ack(message)
        }
      }
      const subscriptions = async () => Object.keys((await west.api.stats(topic.name)).subscriptions).sort()
      yield* eventually("subscriptions", subscriptions, (found) => String(found) === "gap,whole")
      for (const [subscription, firstOpen] of [["whole", 40], ["gap", 20]] as const) {
        const consumer = yield* west.on(subscribe(subscription))
        const { replicatedFrom, value } = yield* consumer.receive
        assert.strictEqual(replicatedFrom, "east")
        const first = Number(value)
        assert.isAtMost(first, firstOpen)
        assert.isAtLeast(first, firstOpen - 10)
        for (let i = first + 1; i < 50; i++) assert.strictEqual((yield* consumer.receive).value, String(i))
      }
    }).pipe(Effect.provide(NodeTransport.layer)),
  300_000
)
