/**
 * The messages of the codecs, with the definitions that their producers registered.
 */
import { Effect, Schema } from "effect"
import assert from "node:assert/strict"
import { z } from "zod"
import { Codec } from "../../../src/index.ts"
import { type Program, programs, refused, upgraded } from "../../Codec/released.ts"
import type { Release } from "../../released/history.ts"
import { format } from "../sample.ts"
import { entriesOf, name, reading, register, subscribeTo, writing } from "../topics.ts"

const at = new Date(1_700_000_000_123)

/** `read` is given where the codec transforms the values. */
const messagesOf = (since: Release, { make, values }: Program, read = values) =>
  format({
    since,
    write: (build) =>
      writing(build, function*(broker) {
        const codec = make(build.Codec)
        const producer = yield* build.Producer.make({ topic: build.Topic.make(name, { codec }), name: "p" })
        for (const value of values) yield* producer.send(value)
        return { schema: codec.schemaInfo, entries: entriesOf(broker) }
      }),
    open: ({ entries, schema }) =>
      reading(function*(broker) {
        yield* register(schema)
        const codec = make(Codec)
        const consumer = yield* subscribeTo(broker, entries, codec)
        const messages = yield* Effect.replicateEffect(consumer.receive, values.length)
        const isProtobuf = schema?.type.startsWith("PROTOBUF")
        assert.deepEqual(
          messages.map(({ value }) => comparable(isProtobuf ? { ...value } : value)),
          read.map(comparable)
        )
      })
  })

/** A BigDecimal keeps a cache, which equal values needn't share. */
const comparable = (value: any): unknown => {
  const sum = value?.sum ?? value?.value?.sum
  if (sum !== undefined) String(sum)
  return value
}

const primitives = {
  string: ["é\0", ""],
  int8: [-128],
  int16: [-258],
  int32: [-16_909_060],
  int64: [-(2n ** 62n) - 1n],
  float: [1.5],
  double: [-0.1],
  boolean: [true, false],
  timestamp: [at],
  instant: [1_700_000_000_123_456_789n],
  localDate: ["2024-02-29"],
  localTime: ["10:15:30.123456789"],
  localDateTime: ["2024-02-29T10:15:30.123456789"]
} as const

const [A, B] = [Schema.Struct({ a: Schema.Int }), Schema.Struct({ b: Schema.Int })]
const Nested = Schema.Struct({ it: Schema.Union([Schema.Union([Schema.Date, A]), Schema.String, B]) })
const Times = Schema.Struct({ at: Schema.Date, count: Schema.DateFromMillis })
const times = [{ at, count: at }, { at: new Date(-1), count: new Date(-1) }]
const Standard = z.object({ id: z.string(), currency: z.string().default("EUR"), at: z.coerce.date() })

const Decision = Schema.Struct({
  it: Schema.Union([
    Schema.Struct({ id: Schema.String }).annotate({ identifier: "Approved" }),
    Schema.Struct({ id: Schema.String, reason: Schema.optionalKey(Schema.String) }).annotate({ identifier: "Rejected" })
  ])
})

const lastWriterOf = (title: string): Release | undefined =>
  title in refused ? "ba994cd8" : title in upgraded ? "aa04f8c2" : undefined

export const values = {
  ...Object.fromEntries(
    Object.entries(programs).map((
      [title, it]
    ) => [title, {
      ...messagesOf(title.startsWith("JSON") ? "5104725" : "0fbd6d1", it),
      until: lastWriterOf(title)
    }])
  ),
  ...Object.fromEntries(
    Object.entries(upgraded).map((
      [title, it]
    ) => [`${title}, without undefined in its list`, messagesOf("6ca7d724", it)])
  ),
  ...Object.fromEntries(
    Object.entries(primitives).map(([codec, values]) => [
      codec,
      messagesOf("5104725", { make: (Codec) => Codec[codec as keyof typeof primitives], values })
    ])
  ),
  "JSON of a nested union": messagesOf("5104725", {
    make: (Codec) => Codec.json(Nested),
    values: [{ it: at }, { it: "text" }, { it: { a: 1 } }, { it: { b: 2 } }]
  }),
  "Avro of a value that fits two records": {
    ...messagesOf("8a2b87d2", {
      make: (Codec) => Codec.avro(Decision),
      values: [{ it: { id: "7" } }, { it: { id: "8", reason: "late" } }]
    }),
    until: "8a2b87d2" as const
  },
  "Java's JSON of a time before 1970": messagesOf("8a2b87d2", {
    make: (Codec) => Codec.json(Times, { javaForms: true }),
    values: times
  }),
  "JSON of times": messagesOf("5104725", { make: (Codec) => Codec.json(Times), values: times }),
  "Avro of times": messagesOf("0fbd6d1", { make: (Codec) => Codec.avro(Times), values: times }),
  "a separated pair": messagesOf("0fbd6d1", {
    make: (Codec) => Codec.keyValue(Codec.int32, Codec.avro(A), { encoding: "separated" }),
    values: [{ key: 7, value: { a: 1 } }]
  }),
  "a Standard Schema": messagesOf(
    "c7c8f2d",
    { make: (Codec) => Codec.standard(Standard), values: [{ id: "é", at }] },
    [{ id: "é", currency: "EUR", at }]
  )
}
