/**
 * A new Avro field that an older message lacks gets the definition's null, unless the schema makes a value for an absent key.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Option, Schema, SchemaGetter } from "effect"
import * as Codec from "../../../src/Codec.ts"
import type { AnySchema } from "../everySchema.ts"
import { decode, encode } from "../golden.ts"

type Text = string | null | undefined
const orNone = (text: Text) => text ?? "none"
const transform = SchemaGetter.transform(orNone)
const Nullable = Schema.NullOr(Schema.String)
const field = (
  decode: SchemaGetter.Getter<string, Text>,
  to: AnySchema = Schema.String,
  from: AnySchema = Schema.optional(Nullable)
) => from.pipe(Schema.decodeTo(to, { decode, encode: SchemaGetter.passthrough() }))

describe("a nullable Avro field that the writer lacks", () => {
  it.each<[string, string, AnySchema]>([
    ["transform", "none", field(transform)],
    ["transform of an optionalKey", "none", field(transform, Schema.String, Schema.optionalKey(Nullable))],
    ["transform to an optional field", "none", field(transform, Schema.optionalKey(Nullable))],
    ["transformEffect", "none", field(SchemaGetter.transformEffect((text) => Effect.succeed(orNone(text))))],
    ["transformOptional that keeps it absent", "none", field(SchemaGetter.transformOptional(Option.map(orNone)))],
    ["required", "none", field(SchemaGetter.compose(SchemaGetter.required<Text>(), transform))],
    ["catchDecoding", "none", field(transform).pipe(Schema.catchDecoding(() => Effect.succeedSome("caught")))],
    [
      "transformOptional that fills it",
      "new",
      field(SchemaGetter.transformOptional((it) => Option.some(Option.isNone(it) ? "new" : "none")))
    ],
    ["a computed default", "new", Nullable.pipe(Schema.withDecodingDefault(Effect.sync(() => "new")))],
    [
      "a default before a transform",
      "new",
      field(transform, Schema.String, Nullable.pipe(Schema.withDecodingDefault(Effect.succeed("new"))))
    ],
    [
      "a default after a transform",
      "new",
      field(transform, Schema.String.pipe(Schema.withDecodingDefault(Effect.succeed("new"))))
    ]
  ])("with %s gives %s", (_, expected, note) => {
    const old = Codec.avro(Schema.Struct({ id: Schema.Int }))
    const struct = Schema.Struct({ id: Schema.Int, note })
    for (const codec of [Codec.avro(struct), Codec.avro(struct.pipe(Schema.encodeKeys({ note: "renamed" })))]) {
      // The later rounds use generated code.
      for (let id = 0; id < 110; id++) {
        assert.deepStrictEqual(decode(codec, encode(old, { id }), old.schemaInfo), { id, note: expected })
      }
    }
  })
})
