/**
 * Programs as they were written for the released commits. `fixtures/schemas/released.json` has the definitions and the bytes
 * that those commits made of them.
 */
import { BigDecimal, Duration, Effect, Option, Schema } from "effect"
import { readFileSync } from "node:fs"
import protobufjs from "protobufjs"
import type * as CodecModule from "../../src/Codec.ts"

export interface Program {
  readonly make: (Codec: typeof CodecModule) => CodecModule.Codec<any>
  readonly values: ReadonlyArray<unknown>
}

const Int32 = Schema.Int.annotate({ avro: "int" })
const Color = Schema.Literals(["RED", "GREEN"]).annotate({
  avro: { type: "enum", name: "Color", symbols: ["RED", "GREEN"] }
})
const at = new Date(1_700_000_000_123)

class Order extends Schema.Class<Order>("Order")({
  id: Schema.BigInt,
  at: Schema.Date,
  seen: Schema.DateFromMillis,
  sum: Schema.BigDecimalFromString,
  size: Int32.check(Schema.isGreaterThan(0)),
  color: Schema.NullOr(Color),
  note: Schema.optionalKey(Schema.String),
  gift: Schema.OptionFromNullOr(Schema.String),
  raw: Schema.Uint8Array,
  prices: Schema.Record(Schema.String, Schema.Number),
  gaps: Schema.Array(Schema.UndefinedOr(Schema.Int)),
  tries: Schema.Int.pipe(Schema.withDecodingDefaultKey(Effect.succeed(1)))
}) {}
const order = new Order({
  id: 2n ** 62n + 1n,
  at,
  seen: at,
  sum: BigDecimal.make(1234n, 2),
  size: 3,
  color: null,
  gift: Option.some("a"),
  raw: Uint8Array.of(1, 255),
  prices: { eur: 1.5 },
  gaps: [1],
  tries: 2
})

class Card extends Schema.Class<Card>("Card")({ number: Schema.String }) {}
class Cash extends Schema.Class<Cash>("Cash")({ coins: Int32 }) {}
const Cases = Schema.Struct({
  tagged: Schema.Union([Schema.TaggedStruct("A", { n: Int32 }), Schema.TaggedStruct("B", { n: Int32 })]),
  kinds: Schema.Union([
    Schema.Struct({ kind: Schema.Literal("a"), x: Int32 }),
    Schema.Struct({ kind: Schema.Literal("b"), y: Int32 })
  ]),
  pay: Schema.Union([Card, Cash, Schema.String])
})
const cases = [
  { tagged: { _tag: "B", n: 1 }, kinds: { kind: "b", y: 2 }, pay: new Cash({ coins: 3 }) },
  { tagged: { _tag: "A", n: 1 }, kinds: { kind: "a", x: 2 }, pay: "later" }
]

const Annotated = Schema.Struct({
  id: Schema.BigInt.annotate({ avro: "long" }),
  at: Schema.Date.annotate({ avro: { type: "long", logicalType: "timestamp-millis" } }),
  count: Schema.Int.annotate({ avro: { type: "long", logicalType: "timestamp-millis" } })
})
const annotated = { id: 2n ** 62n + 1n, at, count: at.getTime() }

const record = (name: string, type: unknown) => ({ type: "record", name, fields: [{ name: "amount", type }] })
const definition = record("Event", [record("Deposit", "int"), record("Withdrawal", "int")])
const InOrder = Schema.Struct({
  amount: Schema.Union([Schema.TaggedStruct("in", { amount: Int32 }), Schema.TaggedStruct("out", { amount: Int32 })])
})

const Counts = Schema.Struct({
  at: Schema.DateFromMillis,
  changed: Schema.DateFromMillis,
  took: Schema.DurationFromMillis
})
const countsDefinition = {
  type: "record",
  name: "Counts",
  fields: [
    { name: "at", type: { type: "long", logicalType: "timestamp-micros" } },
    { name: "changed", type: { type: "long", "connect.name": "io.debezium.time.NanoTimestamp" } },
    { name: "took", type: { type: "long", logicalType: "time-micros" } }
  ]
}

const messageOf = (text: string) => protobufjs.parse(text).root.lookupType("M")

export const programs: Readonly<Record<string, Program>> = {
  "JSON of a class": { make: (Codec) => Codec.json(Order, { namespace: "shop" }), values: [order] },
  "JSON of unions": { make: (Codec) => Codec.json(Cases), values: cases },
  "JSON with annotations": { make: (Codec) => Codec.json(Annotated), values: [annotated] },
  "Avro of a class": { make: (Codec) => Codec.avro(Order, { namespace: "shop" }), values: [order] },
  "Avro with JSR-310": {
    make: (Codec) => Codec.avro(Order, { jsr310: true, alwaysAllowNull: false }),
    values: [order]
  },
  "Avro of unions": { make: (Codec) => Codec.avro(Cases), values: cases },
  "Avro with annotations": { make: (Codec) => Codec.avro(Annotated), values: [annotated] },
  "Avro whose tags follow the order of a definition": {
    make: (Codec) => Codec.avro(InOrder, { definition }),
    values: [{ amount: { _tag: "in", amount: 1 } }, { amount: { _tag: "out", amount: 2 } }]
  },
  "Avro of a definition": { make: (Codec) => Codec.avro(definition), values: [{ amount: { amount: 1 } }] },
  "Avro with counts under a definition of other units": {
    make: (Codec) => Codec.avro(Counts, { definition: countsDefinition }),
    values: [at, new Date("1965-03-01"), new Date("9999-12-31"), new Date(8.64e15)]
      .map((at) => ({ at, changed: at, took: Duration.millis(5) }))
  },
  "a pair": { make: (Codec) => Codec.keyValue(Codec.string, Codec.avro(Order)), values: [{ key: "k", value: order }] },
  "Protobuf 3": {
    make: (Codec) =>
      Codec.protobufNative(messageOf(`syntax = "proto3"; message M { string order_id = 1; int32 n = 2; }`)),
    values: [{ orderId: "a", n: 5 }]
  },
  "Protobuf 2": {
    make: (Codec) => Codec.protobuf(messageOf(`syntax = "proto2"; message M { optional int32 n = 1 [default = 7]; }`)),
    values: [{ n: 0 }]
  },
  "Protobuf of an edition": {
    make: (Codec) =>
      Codec.protobufNative(
        messageOf(`edition = "2023"; option features.field_presence = IMPLICIT; message M { int32 n = 1; }`)
      ),
    values: [{ n: 5 }]
  }
}

/** These programs wrote values that other clients misread. Their messages still read. */
export const refused: Readonly<Record<string, string>> = {
  "JSON of a class": "size: the annotation avro is ignored",
  "Avro whose tags follow the order of a definition": "give the struct its record's name as _tag",
  "Avro of a definition": "name its branch with Codec.asBranch",
  "Avro with counts under a definition of other units": "the schema's number is not converted"
}

export interface Stored {
  readonly commit: string
  readonly name: string
  readonly schema: CodecModule.SchemaInfo | undefined
  readonly messages: ReadonlyArray<string>
}

export const stored = (): ReadonlyArray<Stored> =>
  JSON.parse(
    readFileSync(`${import.meta.dirname}/../fixtures/schemas/released.json`, "utf8"),
    (key, it) => key === "data" ? new Uint8Array(Buffer.from(it, "latin1")) : it
  )

class UpgradedOrder extends Schema.Class<UpgradedOrder>("Order")({ ...Order.fields, gaps: Schema.Array(Schema.Int) }) {}
const upgradedOrder = new UpgradedOrder({ ...order, gaps: [1] })

/** A producer of these programs is refused, because an Avro list can't hold `undefined`. The upgrade step removes that member. */
export const upgraded: Readonly<Record<string, Program>> = {
  "Avro of a class": { make: (Codec) => Codec.avro(UpgradedOrder, { namespace: "shop" }), values: [upgradedOrder] },
  "Avro with JSR-310": {
    make: (Codec) => Codec.avro(UpgradedOrder, { jsr310: true, alwaysAllowNull: false }),
    values: [upgradedOrder]
  },
  "a pair": {
    make: (Codec) => Codec.keyValue(Codec.string, Codec.avro(UpgradedOrder)),
    values: [{ key: "k", value: upgradedOrder }]
  }
}
