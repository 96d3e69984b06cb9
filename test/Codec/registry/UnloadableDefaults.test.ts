/**
 * No path registers a definition that would lock its topic. `UnloadableDefaults.broker.test.ts` shows the lock on Pulsar.
 */
import { assert, it } from "@effect/vitest"
import { Effect, Exit } from "effect"
import { Codec, PulsarClient, TopicSchema } from "../../../src/index.ts"
import { start, topicName } from "../../support/memoryClient.ts"
import { produce, storeVersions, subscribe } from "../topics.ts"
import { defaults, definitionWith, schemaWith } from "./unloadableDefaults.ts"

const codecOf = (schemaInfo: Codec.SchemaInfo) => ({ ...Codec.bytes, schemaInfo })

it.effect.each<[string, ReadonlyArray<string>]>([
  ["4.0.8", ["all"]],
  ["4.1.0", ["all", "from 4.1"]]
])(
  "a producer or consumer on Pulsar %s opens a new topic only with a default that it can load",
  ([version, loaded]) =>
    Effect.gen(function*() {
      const { client } = yield* start({ serverVersion: `Pulsar Server${version}` })
      for (const [i, [type, fallback, loaders]] of defaults.entries()) {
        const codec = codecOf(schemaWith(type, fallback, i % 2 === 0 ? "AVRO" : "JSON"))
        const starts = [Effect.asVoid(produce(`p${i}`, codec)), Effect.asVoid(subscribe(`c${i}`, codec))]
        const exits = yield* Effect.provideService(
          Effect.forEach(starts, Effect.exit),
          PulsarClient.PulsarClient,
          client
        )
        const opens = loaded.includes(loaders)
        assert.deepStrictEqual(exits.map(Exit.isSuccess), [opens, opens], `${type} with ${fallback}`)
      }
    })
)

it.effect("a producer whose default 0.0 is no long writes under the topic's version with 0", () =>
  Effect.gen(function*() {
    const { broker, client } = yield* start()
    storeVersions(broker, topicName, [schemaWith(`"long"`, "0")])
    yield* Effect.provideService(
      Effect.gen(function*() {
        const producer = yield* produce(topicName, Codec.avro<any>(definitionWith(`"long"`, "0.0")))
        yield* producer.send({ x: 1 })
        assert.lengthOf(yield* TopicSchema.versions(topicName), 1)
      }),
      PulsarClient.PulsarClient,
      client
    )
  }))

it("the check of a codec names such a default, as an error if no broker can load it", () => {
  const severitiesOf = (type: string, valid: string, fallback: string) =>
    TopicSchema.checkDefinitions(Codec.avro(definitionWith(type, fallback)), [definitionWith(type, valid)])
      .findings.filter(({ message }) => message.startsWith("R.x: the default")).map(({ severity }) => severity)
  assert.deepStrictEqual(severitiesOf(`["null","string"]`, "null", `""`), ["warning"])
  assert.deepStrictEqual(severitiesOf(`"long"`, "1", "0.0"), ["error"])
})
