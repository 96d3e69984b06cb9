/** What a field makes of `null` is stored only if the Avro definition has room for it, because Java reads by that. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { z } from "zod"
import { Codec, Consumer, Producer, Topic } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"

const recordOf = (name: string, type: unknown) => ({
  type: "record",
  name,
  fields: [{ name: "a", type: ["null", type], default: null }]
})

const level = { type: "enum", name: "Level", symbols: ["LOW"] }
const instant = { type: "long", logicalType: "timestamp-millis" }

const cases: ReadonlyArray<readonly [string, type: unknown, made: unknown, stored: unknown]> = [
  ["a number above an int", "int", Number.MAX_SAFE_INTEGER, null],
  ["a number above a Java class", { type: "int", "java-class": "java.lang.Byte" }, 1000, null],
  ["a text that an enum lacks", level, "none", null],
  ["a list for a string", "string", [], null],
  ["a boolean for an int", "int", false, null],
  ["a Date for a plain long", "long", new Date(0), null],
  ["an int", "int", 7, 7],
  ["a symbol", level, "LOW", "LOW"],
  ["a list", { type: "array", items: "string" }, [], []],
  ["a Date for a time", instant, new Date(0), new Date(0)]
]

describe.each(cases)("what a transform makes of null: %s", (_, type, made, stored) => {
  const field = made instanceof Date ? z.date().nullable() : z.any()
  const inner = z.object({ a: field.transform((it: unknown) => it ?? made) })
  const schema = z.object({ a: z.array(inner) })
  const definition = recordOf("Outer", { type: "array", items: recordOf("Inner", type) })

  it.effect.each([["the codec's", { definition }], ["the topic's", {}], ["a taken", { register: false }]] as const)(
    "is stored only if it fits %s definition",
    ([, options]) =>
      Effect.gen(function*() {
        const defined = Topic.make("t", { codec: Codec.standard(schema, { definition }) })
        const consumer = yield* Consumer.make({ topic: defined, subscription: "s" })
        const producer = yield* Producer.make({ topic: Topic.make("t", { codec: Codec.standard(schema, options) }) })
        yield* producer.send({ a: [{ a: null }] })
        const { payload, value } = yield* consumer.receive
        assert.strictEqual(Buffer.from(payload!).toString(), JSON.stringify({ a: [{ a: stored }] }))
        assert.deepStrictEqual(value, { a: [{ a: made }] })
      }).pipe(Effect.provide(TestBroker.layer()))
  )
})
