/**
 * The recorded schemas and messages of the Java client, and the Effect Schemas of its classes.
 */
import { Effect, Schema } from "effect"
import { readFileSync } from "node:fs"
import * as Codec from "../../src/Codec.ts"
import { logs } from "../support/logs.ts"

export const fixtures = `${import.meta.dirname}/../fixtures/schemas`
export const fromHex = (hex: string) => new Uint8Array(Buffer.from(hex, "hex"))
export const toHex = (bytes: Uint8Array | null) => Buffer.from(bytes ?? []).toString("hex")
export const definitionText = (schema: Codec.SchemaInfo | undefined) => Buffer.from(schema!.data).toString()

export interface Case {
  readonly name: string
  readonly schema: Codec.SchemaInfo
  readonly messages: ReadonlyArray<{ readonly value: any; readonly hex: string }>
}

export const cases: ReadonlyArray<Case> = JSON.parse(
  readFileSync(`${fixtures}/java-schemas.json`, "utf8"),
  (_, it) => it?.$hex ? fromHex(it.$hex) : it?.$bigint ? BigInt(it.$bigint) : it
).map(({ case: name, messages, schema: { data, dataHex, ...schema } }: any) => ({
  name,
  schema: { ...schema, data: data === undefined ? fromHex(dataHex) : new TextEncoder().encode(data) },
  messages: messages.filter((message: object) => "hex" in message)
}))

export const caseOf = (name: string): Case => cases.find((it) => it.name === name)!

export const encode = <A>(codec: Codec.Codec<A>, value: A): string => toHex(Effect.runSync(codec.encode(value)))
export const decode = <A>(codec: Codec.Codec<A>, hex: string, schema = codec.schemaInfo): A =>
  Effect.runSync(codec.decode(fromHex(hex), { schema }))
export const whyNotEncoded = <A>(codec: Codec.Codec<A>, value: unknown): string =>
  Effect.runSync(Effect.flip(codec.encode(value as A))).message
export const whyNotDecoded = <A>(codec: Codec.Codec<A>, hex: string, schema = codec.schemaInfo): string =>
  Effect.runSync(Effect.flip(codec.decode(fromHex(hex), { schema }))).message

/** The definition of a record with fields of these types. */
export const recordOf = (fields: Record<string, unknown>, name = "R") => ({
  type: "record",
  name,
  fields: Object.entries(fields).map(([name, type]) => ({ name, type }))
})

export const namespace = "Golden"
export const Int32 = Schema.Int.annotate({ avro: "int" })
export const Color = Schema.Literals(["RED", "GREEN"]).annotate({
  avro: { type: "enum", name: "Color", symbols: ["RED", "GREEN"] }
})
export const Point = Schema.Struct({ x: Int32, y: Int32 }).annotate({ identifier: "Point" })
export const Key = Schema.Struct({ tenant: Schema.String, shard: Int32 }).annotate({ identifier: "Key" })

export const orderOf = (object: (schema: Schema.Codec<any>) => Schema.Codec<any>) =>
  Schema.Struct({
    id: object(Schema.String),
    total: Schema.Finite,
    count: Schema.Int,
    small: Int32,
    paid: Schema.Boolean,
    maybe: object(Int32),
    tags: object(Schema.Array(Schema.String)),
    prices: object(Schema.Record(Schema.String, Schema.Finite)),
    at: object(Point),
    color: object(Color),
    raw: object(Schema.Uint8Array),
    ratio: Schema.Finite.annotate({ avro: "float" }),
    big: object(Schema.BigInt)
  }).annotate({ identifier: "Order" })
export const Order = orderOf(Schema.NullOr)

export const Instants = Schema.Struct({
  at: Schema.Date,
  day: Schema.NullOr(Schema.Date.annotate({ avro: { type: "int", logicalType: "date" } })),
  time: Schema.NullOr(Schema.Int.annotate({ avro: { type: "int", logicalType: "time-millis" } }))
}).annotate({ identifier: "Instants" })
export const instants = { at: new Date("2023-11-14T22:13:20.123Z"), day: new Date("2024-02-29"), time: 36_930_123 }

/** The schema of a writer with this definition. */
export const writerOf = (definition: unknown, type: Codec.SchemaType = "AVRO"): Codec.SchemaInfo => ({
  type,
  name: "",
  data: Buffer.from(typeof definition === "string" ? definition : JSON.stringify(definition)),
  properties: {}
})

export const hexOf = (text: string) => toHex(Buffer.from(text))

/** The warnings that some calls of a codec log. */
export const warningsOf = (...calls: ReadonlyArray<() => Effect.Effect<unknown, unknown>>): ReadonlyArray<string> => {
  const log = logs()
  Effect.runSync(log.within(Effect.forEach(calls, (call) => call())))
  return log.lines
}
