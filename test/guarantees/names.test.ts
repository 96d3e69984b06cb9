/** Names other than a topic's, with a blank or an invisible character around them. */
import { assert, describe } from "@effect/vitest"
import { Effect, type Scope } from "effect"
import {
  Clusters,
  Codec,
  Consumer,
  Producer,
  PulsarAdmin,
  PulsarClient,
  type PulsarError,
  Reader,
  TableView
} from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { texts } from "./receivingWays.ts"
import { test } from "./support.ts"

type Services = PulsarAdmin.PulsarAdmin | PulsarClient.PulsarClient | Scope.Scope | Transport
type Use = (name: string) => Effect.Effect<unknown, PulsarError.PulsarError, Services>

const topic = texts("t")
const common = { topic, subscription: "s" }
const admin = PulsarAdmin.PulsarAdmin.use.bind(PulsarAdmin.PulsarAdmin)
const cluster = { serviceUrl: "pulsar://a" }

const users: Record<string, Use> = {
  "a subscription": (subscription) => Consumer.make({ topic, subscription }),
  "a consumerName": (consumerName) => Consumer.make({ ...common, consumerName }),
  "a consumer's name": (name) => Consumer.make({ ...common, name }),
  "the dead letters' subscription": (initialSubscription) =>
    Consumer.make({ ...common, deadLetter: { initialSubscription } }),
  "a producer": (name) => Producer.make({ topic, name }),
  "a producer's subscription": (initialSubscription) => Producer.make({ topic, initialSubscription }),
  "a producer of many topics": (name) => Producer.makeMulti({ codec: Codec.string, name }),
  "a reader's prefix": (subscriptionPrefix) => Reader.make({ topic, start: "earliest", subscriptionPrefix }),
  "a reader's subscription": (subscription) => Reader.make({ topic, start: "earliest", subscription }),
  "a table view": (readerName) => TableView.make({ topic, readerName }),
  "a listener": (listenerName) => PulsarClient.make({ ...cluster, listenerName }),
  "a probe's topic": (probeTopic) => PulsarClient.make({ clusters: Clusters.failover([cluster], { probeTopic }) }),
  "a new cluster": (name) => admin((it) => it.clusters.create(name, {})),
  "a new tenant": (name) => admin((it) => it.tenants.create(name)),
  "a tenant's admin": (name) => admin((it) => it.tenants.create("shop", { adminRoles: [name] })),
  "a tenant's cluster": (name) => admin((it) => it.tenants.create("shop", { allowedClusters: [name] })),
  "a new namespace": (name) => admin((it) => it.namespaces.create(`public/${name}`)),
  "a granted role": (name) => admin((it) => it.namespaces.grant("public/default", name, ["produce"])),
  "a new topic": (name) => admin((it) => it.topics.create(name)),
  "a new schema's topic": (name) => admin((it) => it.schemas.create(name, Codec.string.schemaInfo!)),
  "a new subscription": (name) => admin((it) => it.subscriptions.create("t", name)),
  "a new subscription's topic": (name) => admin((it) => it.subscriptions.create(name, "s"))
}

describe("a blank around a name", () => {
  for (const [user, use] of Object.entries(users)) {
    test(`is refused for ${user}`, function*({ broker }) {
      for (const [name, shown] of [["a\r", "a\\r"], [" b", " b"], ["\ufeffc", "\\ufeffc"]]) {
        const { message, reason } = yield* Effect.flip(
          Effect.provideService(use(name), Transport, TestBroker.memoryTransport(broker))
        )
        assert.strictEqual(reason._tag, "InvalidConfigError")
        assert.include(message, `${shown}"`)
        assert.include(message, "begins or ends with a blank")
      }
      assert.isEmpty(broker.topics())
    })
  }

  test("is refused in replicateTo, where that cluster would get nothing", function*() {
    const sent = (yield* Producer.make({ topic })).send("a", { replicateTo: "east, west".split(",") })
    assert.include((yield* Effect.flip(sent)).message, `replicateTo: " west" begins or ends with a blank`)
  })

  test("is not a blank inside it", function*() {
    yield* Consumer.make({ topic, subscription: "a b", name: "c d", deadLetter: { initialSubscription: "e f" } })
  })
})
