/**
 * An `http://` service URL on a real broker. `npm run verify -- brokers` runs the whole suite through one, and then also
 * `https://` with a role that is no administrator.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Redacted, Schema } from "effect"
import { readFileSync } from "node:fs"
import { inject } from "vitest"
import { fetchSchemas } from "../../src/Client/schemas/storedSchemas.ts"
import { Auth, Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { startBroker } from "../pulsar/broker.ts"
import { freePort } from "../pulsar/ports.ts"
import { parseVersion } from "../pulsar/versions.ts"
import { because } from "../support/skipping.ts"
import { ofPulsar } from "./broker.ts"
import { receiveN, testOn, textTopic, topicName } from "./support.ts"

const given = inject("broker")
const Order = Schema.Struct({ size: Schema.String })
const clientOf = (options: PulsarClient.Options) => Effect.provide(PulsarClient.make(options), NodeTransport.layer)

describe.skipIf("missing" in given)("an http:// service URL on Pulsar", () => {
  if ("missing" in given) return
  const test = testOn(() => ({ ...ofPulsar(given.serviceUrl, given.adminUrl), clientUrl: given.adminUrl }))

  test("finds the partitions of topics whose names need escaping", () =>
    Effect.forEach([" a+b", "%20", "100%", "ü?#&=;:"], (ending) =>
      Effect.gen(function*() {
        const topic = Topic.make(topicName() + ending, { codec: Codec.string })
        yield* Effect.promise(() =>
          admin(given.adminUrl).run(({ topics }) => topics.create(topic.name, { partitions: 2 }))
        )
        assert.lengthOf(yield* PulsarClient.partitions(topic), 2)
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        yield* (yield* Producer.make({ topic })).send(ending)
        const message = yield* consumer.receive
        assert.deepStrictEqual([message.value, (yield* message.schema)?.type], [ending, "STRING"])
        yield* consumer.ack(message)
      }), { concurrency: "unbounded" }))

  test("gives the same schemas as the binary protocol, byte for byte", () =>
    Effect.gen(function*() {
      const clients = [yield* PulsarClient.PulsarClient, yield* clientOf({ serviceUrl: given.serviceUrl })]
      const codecs = [Codec.string, Codec.boolean, Codec.json(Order), Codec.keyValue(Codec.string, Codec.json(Order))]
      for (const codec of [Codec.bytes, ...codecs] as ReadonlyArray<Codec.Codec<unknown>>) {
        const topic = Topic.make(topicName(), { codec })
        yield* Producer.make({ topic })
        const [byRest, byConnection] = yield* Effect.forEach(
          clients,
          ({ internals }) =>
            Effect.map(fetchSchemas(internals, topic.name), (all) =>
              all.map((
                { schema: { name, properties, schemaData, type }, version }
              ) => [
                version,
                name,
                type,
                properties.map(({ key, value }) => `${key}=${value}`).sort(),
                [...schemaData]
              ]))
        )
        assert.lengthOf(byConnection, codec === Codec.bytes ? 0 : 1, codec.schemaInfo?.type)
        assert.deepStrictEqual(byRest, byConnection)
      }
    }))

  test("a producer doesn't recreate its deleted topic", (broker) =>
    Effect.gen(function*() {
      const topic = textTopic()
      yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, 2))
      const producer = yield* Producer.make({ topic })
      yield* Effect.promise(() => admin(given.adminUrl).run(({ topics }) => topics.delete(topic.name, { force: true })))
      assert.strictEqual((yield* Effect.flip(producer.send("a"))).reason._tag, "TopicNotFoundError")
      const missing = yield* Effect.flip(PulsarClient.partitions(`${topic.name}-partition-0`))
      assert.strictEqual(missing.reason._tag, "TopicNotFoundError")
    }))
})

const { PULSAR_TEST_HTTP, PULSAR_TEST_VERSION = "" } = process.env

it.live.skipIf(because(!PULSAR_TEST_HTTP, "it starts another broker; `npm run verify -- brokers` runs it"))(
  "https:// works with a token or a certificate of an ordinary role, and tells refused credentials from missing permissions",
  () =>
    Effect.gen(function*() {
      const port = yield* Effect.promise(() => freePort())
      const providers = ["Token", "Tls"].map((kind) =>
        `org.apache.pulsar.broker.authentication.AuthenticationProvider${kind}`
      )
      const broker = yield* Effect.acquireRelease(
        Effect.promise(() =>
          startBroker({
            version: PULSAR_TEST_VERSION === "" ? undefined : parseVersion(PULSAR_TEST_VERSION),
            tls: true,
            tokenAuth: true,
            settings: { webServicePortTls: String(port), authenticationProviders: providers.join() }
          })
        ),
        (broker) => Effect.promise(() => broker.stop())
      )
      const [ca, cert, key] = [broker.tls!.caFile, broker.tls!.clientCertFile, broker.tls!.clientKeyFile].map((file) =>
        readFileSync(file, "utf8")
      )
      const token = (text: string) => ({ auth: Auth.token(Redacted.make(text)), tls: { ca } })
      const attempt = (options: Pick<PulsarClient.Options, "auth" | "tls">) =>
        Effect.gen(function*() {
          const topic = Topic.make(topicName(), { codec: Codec.json(Order) })
          const producer = yield* Producer.make({ topic })
          const consumer = yield* Consumer.make({
            topic: Topic.matching(topic.name, { codec: topic.codec }),
            subscription: "s",
            initialPosition: "earliest"
          })
          yield* producer.send({ size: "a" })
          const [message] = yield* receiveN(consumer, 1)
          yield* consumer.ack(message)
          return (yield* message.schema)?.type
        }).pipe(
          Effect.provideServiceEffect(
            PulsarClient.PulsarClient,
            clientOf({ serviceUrl: `https://127.0.0.1:${port}`, ...options })
          ),
          Effect.scoped,
          Effect.catchTag("PulsarError", ({ reason }) => Effect.succeed(reason._tag))
        )
      assert.strictEqual(yield* attempt(token(broker.tokens!.client)), "JSON")
      assert.strictEqual(yield* attempt({ auth: Auth.tls, tls: { ca, cert, key: Redacted.make(key) } }), "JSON")
      assert.strictEqual(yield* attempt(token(broker.tokens!.sign("stranger"))), "AuthorizationError")
      assert.strictEqual(yield* attempt(token(broker.tokens!.sign("client", -60))), "AuthenticationError")
      assert.strictEqual(yield* attempt({ tls: { ca } }), "AuthenticationError")
    }),
  400_000
)
