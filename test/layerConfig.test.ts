/** Plain values and Configs side by side, in the options of each `layerConfig`. */
import { assert, describe, it } from "@effect/vitest"
import { Config, ConfigProvider, Context, Duration, Effect, Layer, Stream } from "effect"
import { Auth, Codec, Consumer, Producer, PulsarAdmin, PulsarClient, Reader, TableView, Topic } from "../src/index.ts"
import { readConfigs } from "../src/options/configurable.ts"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { Transport } from "../src/Transport.ts"
import { commandsOf } from "./support/consuming.ts"
import { topic } from "./support/memoryClient.ts"

class Sender extends Context.Service<Sender, Producer.Producer<string>>()("Sender") {}
class Worker extends Context.Service<Worker, Consumer.Consumer<string>>()("Worker") {}
class Files extends Context.Service<Files, Consumer.Consumer<Consumer.ByteStream>>()("Files") {}
class Audit extends Context.Service<Audit, Reader.Reader<string>>()("Audit") {}
class View extends Context.Service<View, TableView.TableView<string>>()("View") {}

const name = Config.String("NAME")
const environment = (more = {}) => ConfigProvider.layer(ConfigProvider.fromUnknown({ NAME: "north", ...more }))

// Effect's own form of such options must compile too.
PulsarClient.layerConfig satisfies (options: Config.Wrap<PulsarClient.Options>) => unknown
PulsarClient.layerConfig satisfies (options: Config.Wrap<PulsarClient.Options>) => unknown
PulsarAdmin.layerConfig satisfies (options: Config.Wrap<PulsarAdmin.Options>) => unknown
Consumer.layerConfig(
  Files,
  Config.map(
    name,
    (name) => ({ topic: Topic.make(name, { codec: Codec.bytes }), subscription: name, assembly: "stream" as const })
  )
)

/** A library's layers are generic in their values. */
export const generic = <A, Read>(
  worker: Context.Key<Worker, Consumer.Consumer<Read>>,
  sender: Context.Key<Sender, Producer.Producer<A>>,
  topic: Topic.Topic<Read, A>
) => [
  Consumer.layerConfig(worker, { topic, subscription: name }),
  Consumer.layerConfig(worker, Config.succeed({ topic, subscription: "s", type: "shared" })),
  Producer.layerConfig(sender, { topic, name }),
  Producer.layerConfig(sender, Config.succeed({ topic }))
]

describe("layerConfig", () => {
  it.effect("each layer takes plain values beside Configs, also in nested options", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make({ transport: "memory" })
      const properties = { team: "shop", region: name }
      const services = yield* Layer.mergeAll(
        Producer.layerConfig(Sender, { topic, name, batching: false, properties }),
        Consumer.layerConfig(Worker, { topic: [topic], subscription: name, initialPosition: "earliest", properties }),
        Consumer.layerConfig(Files, {
          topic: Config.map(name, (name) => Topic.make(name, { codec: Codec.bytes })),
          subscription: "files",
          assembly: "stream",
          chunks: { maxPendingChunkBytes: "8 MiB", stallTimeout: Config.Duration("LIMIT") },
          properties
        }),
        Reader.layerConfig(Audit, { topic, start: "earliest", properties }),
        TableView.layerConfig(View, { topic, properties })
      ).pipe(
        Layer.provideMerge(PulsarClient.layerConfig({
          serviceUrl: Config.String("URL"),
          operationTimeout: "5 seconds",
          auth: Auth.none,
          backoff: { initial: Duration.millis(10), max: Config.Duration("LIMIT") }
        })),
        Layer.provide(Layer.succeed(Transport, TestBroker.memoryTransport(broker))),
        Layer.provide(environment({ URL: broker.serviceUrl, LIMIT: "9 seconds" })),
        Layer.build
      )
      yield* Context.get(services, Sender).send("hello")
      assert.deepInclude(yield* Context.get(services, Worker).receive, { value: "hello", producerName: "north" })
      const sent = commandsOf(broker, "SUBSCRIBE").map(({ subscribe }) => subscribe!.metadata.map(({ value }) => value))
      assert.isAtLeast(sent.filter((values) => values.join().includes("shop,north")).length, 4)
    }))

  it.effect("a missing variable is a ConfigError, and a wrong value an InvalidConfigError", () =>
    Effect.gen(function*() {
      const errorOf = (adminUrl: Config.Config<string>) =>
        PulsarAdmin.layerConfig({ adminUrl, auth: Auth.none }).pipe(
          Layer.provide([PulsarAdmin.layerHttpClient(), environment()]),
          Layer.build,
          Effect.flip
        )
      assert.strictEqual((yield* errorOf(Config.String("MISSING")))._tag, "ConfigError")
      assert.nestedPropertyVal(yield* errorOf(name), "reason._tag", "InvalidConfigError")
    }))

  it.effect.each(["codec", "pipe"])("a property may have the name %s", (key) =>
    Effect.gen(function*() {
      const read = yield* readConfigs<Record<string, unknown>>({ properties: { [key]: name } })
      assert.deepStrictEqual(read, { properties: { [key]: "north" } })
    }).pipe(Effect.provide(environment())))

  it.effect("Configs are read in lists and in classes of settings, and every other value keeps its identity", () =>
    Effect.gen(function*() {
      class Settings {
        readonly ca = name
      }
      class Keys extends Settings {
        readonly load = () => this.ca
      }
      const circle: Record<string, unknown> = {}
      circle["self"] = circle
      const kept = [topic, circle, new Keys(), new Date(), Uint8Array.of(1), Effect.asVoid(name), Stream.empty, null]
      const read = yield* readConfigs<Record<string, unknown>>({ kept, list: ["a", name], tls: new Settings() })
      assert.strictEqual(read["kept"], kept)
      assert.deepStrictEqual(read["list"], ["a", "north"])
      assert.propertyVal(read["tls"], "ca", "north")
    }).pipe(Effect.provide(environment())))
})
