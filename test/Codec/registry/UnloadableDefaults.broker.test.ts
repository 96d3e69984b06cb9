/**
 * A broker stores a definition with any default, and then refuses every producer of the topic if it can't load that default again.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Exit, Layer, Schema, type Scope } from "effect"
import { z } from "zod"
import { takesDefaultOfAnyMember } from "../../../src/Client/schemas/schemas.ts"
import { Codec, PulsarAdmin, type PulsarClient, type PulsarError } from "../../../src/index.ts"
import { ofPulsar } from "../../conformance/broker.ts"
import { testOn, topicName } from "../../conformance/support.ts"
import { adminUrl, missing, serviceUrl } from "../../interop/interop.ts"
import { admin } from "../../pulsar/admin.ts"
import { read, subscribe, write } from "../topics.ts"
import { defaults, definitionWith, schemaWith } from "./unloadableDefaults.ts"

const test = testOn(() => ofPulsar(serviceUrl, adminUrl), 180_000)
const withAdmin = Effect.provide(Layer.provide(PulsarAdmin.layer({ adminUrl }), PulsarAdmin.layerHttpClient({})))
const versionsOf = (name: string) => withAdmin(PulsarAdmin.PulsarAdmin.use((it) => it.schemas.versions(name)))
const create = (name: string, schema: Codec.SchemaInfo) =>
  withAdmin(PulsarAdmin.PulsarAdmin.use((it) => it.schemas.create(name, schema)))

/** Stores a definition as another client would. */
const upload = (name: string, schema: string) =>
  Effect.promise(() =>
    admin(adminUrl).request("POST", `schemas/${name.split("://")[1]}/schema`, { type: "AVRO", schema, properties: {} })
  )

const isOld = Effect.promise(async () => {
  const version = await (await fetch(`${adminUrl}/admin/v2/brokers/version`)).text()
  return !takesDefaultOfAnyMember(`Pulsar Server${version}`)
})

type Start = Effect.Effect<unknown, PulsarError.PulsarError, PulsarClient.PulsarClient | Scope.Scope>

const assertRefused = Effect.fnUntraced(function*(call: Start, words: RegExp) {
  const { message, reason } = yield* Effect.flip(call)
  assert.strictEqual(reason._tag, "IncompatibleSchemaError", message)
  assert.match(message, words)
})

const Row = Schema.Struct({ x: Schema.NullOr(Schema.String) })
const [faulty, corrected] = [`""`, "null"].map((fallback) => definitionWith(`["null","string"]`, fallback))
const value = { x: "a" }

describe.skipIf(missing)("a default that a broker can't load again", () => {
  test(
    "is refused exactly where it would lock the topic",
    Effect.fnUntraced(function*() {
      const isStrict = yield* isOld
      yield* Effect.forEach(
        defaults,
        Effect.fnUntraced(function*([type, fallback, loaders]) {
          const [fresh, stored] = [topicName(), topicName()]
          const codec = { ...Codec.bytes, schemaInfo: schemaWith(type, fallback) }
          const opens = (name: string) => Effect.map(Effect.exit(write(name, codec)), Exit.isSuccess)
          yield* upload(stored, definitionWith(type, fallback))
          const loads = loaders === "all" || (loaders === "from 4.1" && !isStrict)
          assert.deepStrictEqual(
            [yield* opens(fresh), (yield* versionsOf(fresh)).length, yield* opens(stored)],
            [loads, Number(loads), loads],
            `${type} with ${fallback}`
          )
        }),
        { concurrency: 4 }
      )
    }),
    { operationTimeout: "20 seconds" }
  )

  for (
    const [title, make] of Object.entries<(definition: string) => Codec.Codec<any>>({
      "Codec.avro": (definition) => Codec.avro(definition),
      "Codec.avro with a schema": (definition) => Codec.avro(Row, { definition }),
      "Codec.json": (definition) => Codec.json(Row, { definition }),
      "Codec.standard": (definition) => Codec.standard(z.object({ x: z.string().nullable() }), { definition })
    })
  ) {
    test(
      `locks no topic with ${title}, whoever comes first`,
      Effect.fnUntraced(function*() {
        const [name, codec] = [topicName(), make(faulty)]
        const starts: Array<Start> = [
          write(name, codec, value),
          subscribe(name, codec),
          create(name, codec.schemaInfo!)
        ]
        for (const start of starts) {
          yield* (yield* isOld) ? assertRefused(start, /x: the default "".*put string first/) : start
        }
        yield* write(name, make(corrected), value)
        assert.deepStrictEqual(yield* read(name, codec, 1), [value])
      })
    )
  }

  test(
    "is not registered for a single message",
    Effect.fnUntraced(function*() {
      const [name, schema] = [topicName(), schemaWith(`"int"`, `"1"`)]
      yield* assertRefused(write(name, Codec.encodedAs("message"), { payload: Uint8Array.of(2), schema }), /x: /)
      assert.isEmpty(yield* versionsOf(name))
    })
  )

  test(
    "leaves a topic that has it readable, and tells its producers the way out",
    Effect.fnUntraced(function*(broker) {
      const [name, locking] = [topicName(), definitionWith(`"long"`, "0.0")]
      const [codec, mended] = [locking, definitionWith(`"long"`, "0")].map((it) => Codec.avro<any>(it))
      yield* upload(name, locking)
      yield* Effect.scoped(subscribe(name, codec))
      for (const it of [codec, mended]) yield* assertRefused(write(name, it), /field x.*schemas\.delete/)
      const consumer = yield* subscribe(name, codec)
      yield* Effect.promise(() => broker.deleteSchema(name, false))
      yield* Effect.promise(() => broker.unload(name))
      yield* write(name, mended, { x: 1n })
      assert.deepStrictEqual((yield* consumer.receive).value, { x: 1n })
    })
  )

  test(
    "does no harm in a pair, which a broker doesn't load",
    Effect.fnUntraced(function*() {
      const [name, codec] = [topicName(), Codec.keyValue(Codec.string, Codec.avro<any>(faulty))]
      for (const key of ["a", "b"]) yield* write(name, codec, { key, value })
    })
  )
})

describe.skipIf(missing)("a definition", () => {
  test(
    "adds no version for the number 0.0 of a list",
    Effect.fnUntraced(function*() {
      const [name, record] = [topicName(), definitionWith(`"double"`, "0.0")]
      yield* upload(name, record)
      yield* write(name, Codec.avro<any>(`[${record}]`, { name: "R" }), { x: 1 })
      assert.lengthOf(yield* versionsOf(name), 1)
    })
  )

  test(
    "of JSON is told to nest its enum",
    Effect.fnUntraced(function*() {
      const definition = { type: "record", name: "R", fields: [{ name: "x", type: "enum", symbols: ["A"] }] }
      yield* assertRefused(write(topicName(), Codec.json(Row, { definition })), /x: .*nested/)
    })
  )
})
