/**
 * Values that this client sends to the topic of a Java service, and what the producer must say about each. The quick tests run
 * these rows on TestBroker. In `test/interop`, Java must read the sent value exactly where a row has no finding.
 */
import { assert } from "@effect/vitest"
import { BigDecimal, Effect, Schema } from "effect"
import protobufjs from "protobufjs"
import { z } from "zod"
import { Codec, Producer, Topic, TopicSchema } from "../../../src/index.ts"
import { EventSchema } from "../../fixtures/schemas/event_pb.js"
import { logs } from "../../support/logs.ts"
import { caseOf, Int32, writerOf } from "../golden.ts"
import { write } from "../topics.ts"

/** A Java service: its kind in `Golden.java`, and the schema that stands for it on TestBroker. */
export interface Owner {
  readonly kind: string
  readonly schema: Codec.SchemaInfo
  /** The versions that other services have registered after it. */
  readonly later?: ReadonlyArray<Codec.SchemaInfo>
  /** The kind with which the service reads, if its class has gained a field since. */
  readonly reader?: string
}

export type Make = () => Codec.Codec<any>

/**
 * - `schema`: the producer is refused until its schema is registered, and the check has an error.
 * - `fixed`: the same for a difference that a broker stores no version for.
 * - `doubtful`: the producer and the check warn.
 * - `value`: the send is refused.
 */
type Level = "schema" | "fixed" | "doubtful" | "value"

export type Row = readonly [
  title: string,
  owner: Owner,
  make: Make,
  sent: readonly [value: unknown, inJava: string],
  finding?: string,
  level?: Level
]

const optional = (name: string, type: unknown) => ({ name, type: ["null", type], default: null })
const recordOf = (name: string, ...fields: ReadonlyArray<unknown>) => ({
  type: "record",
  name,
  namespace: "Golden",
  fields
})
export const under = (schemaInfo: Codec.SchemaInfo): Codec.Codec<Uint8Array> => ({ ...Codec.bytes, schemaInfo })

const ofClass = (kind: string, ...fields: ReadonlyArray<unknown>): Owner => {
  const [format, name] = kind.split(":")
  const properties = { __jsr310ConversionEnabled: String(format === "jsr310") }
  return { kind, schema: { ...writerOf(recordOf(name, ...fields), format === "json" ? "JSON" : "AVRO"), properties } }
}
const withX = (kind: string, type: unknown) => ofClass(kind, optional("x", type))
const narrow = (name: string, of: string) =>
  ofClass(
    `avro:${name}`,
    { name: "x", type: { type: "int", "java-class": `java.lang.${of}` } },
    optional("y", "string")
  )
const ofCodec = (kind: string, { schemaInfo }: Codec.Codec<any>): Owner => ({ kind, schema: schemaInfo! })
export const inPair = ({ kind, schema }: Owner) => ofCodec(`pair:${kind}`, Codec.keyValue(Codec.string, under(schema)))

/** Other services have registered versions that lack the field `x`. */
const behind = (count: number, owner: Owner): Owner => ({
  ...owner,
  later: Array.from(
    { length: count },
    (_, i) => Codec.avro(recordOf("Other", optional(`flag${i}`, "boolean"))).schemaInfo!
  )
})

const decimal = (precision: number, scale: number) => ({ type: "bytes", logicalType: "decimal", precision, scale })
const time = (logicalType: string) => ({ type: "long", logicalType })
export const defined = (type: unknown, name = "Own") => ({ definition: recordOf(name, optional("x", type)) })
export const cents = decimal(10, 2)
export const millis = time("timestamp-millis")

export const price = withX("avro:Price", cents)
export const jsr310 = withX("jsr310:Moment", millis)
export const uuid = withX("avro:Reference", { type: "string", logicalType: "uuid" })
export const instant = withX("avro:Moment", time("timestamp-micros"))
const amount = withX("avro:Amount", { type: "string", "java-class": "java.math.BigDecimal" })
const huge = withX("avro:Huge", { type: "string", "java-class": "java.math.BigInteger" })
const text = withX("avro:Text", "string")
export const short = narrow("Small", "Short")
const shortAndInstant = ofClass(
  "jsr310:SmallMoment",
  { name: "x", type: { type: "int", "java-class": "java.lang.Short" } },
  optional("y", millis)
)
const jsonInstant = withX("json:Moment", time("timestamp-micros"))
const jsonLong = withX("json:Counter", "long")
const latin1 = { kind: "latin1", schema: { ...Codec.string.schemaInfo!, properties: { __charset: "ISO-8859-1" } } }
export const inline = ofCodec("pair-inline", Codec.keyValue(Codec.string, Codec.int32))
const separated = ofCodec("pair-separated", Codec.keyValue(Codec.string, Codec.int32, { encoding: "separated" }))
const order = { kind: "native-order", schema: caseOf("protobuf-native").schema }
const all = { kind: "protobuf-all", schema: caseOf("protobuf-all").schema }
const event = ofCodec("native-event", Codec.protobufNative(EventSchema))
const classicEvent = ofCodec("protobuf-event", Codec.protobuf(EventSchema))

type Field = Schema.Codec<any, any>
export const avro = (x: Field, options: Codec.AvroOptions = {}): Make => () =>
  Codec.avro(Schema.Struct({ x: Schema.NullOr(x) }), options)
const json = (x: Field, options: Codec.JsonOptions): Make => () =>
  Codec.json(Schema.Struct({ x: Schema.NullOr(x) }), options)
const int: Make = () => Codec.avro(Schema.Struct({ x: Int32, y: Schema.optionalKey(Schema.String) }))
const intAndDate: Make = () => Codec.avro(Schema.Struct({ x: Int32, y: Schema.NullOr(Schema.Date) }))
const dates: Make = () => Codec.avro(Schema.Struct({ x: Schema.NullOr(Schema.Date), y: Schema.NullOr(Schema.Date) }))
const pair = (make: Make, options?: Codec.KeyValueOptions): Make => () => Codec.keyValue(Codec.string, make(), options)
export const messageOf = (space: string, name: string, body: string, syntax = "proto3") =>
  protobufjs.parse(`syntax = "${syntax}"; package ${space}; message ${name} { ${body} }`).root.lookupType(name)
const native = (body: string): Make => () => Codec.protobufNative(messageOf("shop", "Order", body))
const classic = (body: string): Make => () => Codec.protobuf(messageOf("shop", "All", body))
const ofEvent = (syntax: string, body: string, format: "protobuf" | "protobufNative" = "protobufNative"): Make => () =>
  Codec[format](messageOf("audit.log", "Event", body, syntax))

const x = (value: unknown, inJava = String(value)) => [{ x: value }, `x=${inJava}`] as const
const keyed = ([value, inJava]: Row[3]) => [{ key: "k", value }, `k ${inJava}`] as const
const iso = "2023-11-14T22:13:20.123Z"
const [money, date, five] = [x(BigDecimal.fromStringUnsafe("19.99"), "19.99"), x(new Date(iso), iso), keyed([5, "5"])]
const counted = x(new Date(iso), String(Date.parse(iso)))
const twoDates = [{ x: new Date(iso), y: new Date(iso) }, `x=${iso} y=${iso}`] as const
const gainsTime = (owner: Owner, reader = "jsr310:Moments"): Owner => ({ ...owner, reader })
const onlyY = { ...writerOf(recordOf("Other", optional("y", millis))), properties: jsr310.schema.properties }
const count = [{ count: 5 }, "count: 5"] as const
const javaForms = { javaForms: true }

// dprint-ignore
export const rows: ReadonlyArray<Row> = [
  ["a BigDecimal as text for a decimal", price, avro(Schema.BigDecimal), money, "x: the topic has a decimal of scale 2, the codec has text"],
  ["a string for a decimal", price, avro(Schema.String), x("19.99"), "the codec has text"],
  ["a decimal of another scale", price, avro(Schema.BigDecimal, defined(decimal(10, 4))), money, "the codec has a decimal of scale 4"],
  ["a decimal for a BigDecimal as text", amount, avro(Schema.BigDecimal, defined(cents)), money, "x: the topic has text"],
  ["a decimal with the advised annotation", price, avro(Schema.BigDecimal.annotate({ avro: cents })), money],
  ["a decimal by the topic's definition", price, avro(Schema.BigDecimal, { register: false }), money],
  ["a decimal of a higher precision", price, avro(Schema.String, defined(decimal(20, 2))), x("123456789012345.99")],
  ["plain bytes for a decimal", price, avro(Schema.Uint8Array), x(Uint8Array.of(7, 207), "19.99")],
  ["encoded bytes of another scale", price, () => Codec.encoded(Codec.avro(defined(decimal(10, 0)).definition)),
    [Uint8Array.of(2, 2, 5), "x=5.00"], "scale 0"],

  ["text for a decimal that the latest version lacks", behind(1, price), avro(Schema.BigDecimal), money, "x: the topic has a decimal"],
  ["text for a decimal that three versions lack", behind(3, price), avro(Schema.BigDecimal), money, "x: the topic has a decimal"],
  ["a decimal that three versions lack", behind(3, price), avro(Schema.BigDecimal, defined(cents)), money],
  ["a Date that the latest version lacks", behind(1, jsr310), avro(Schema.Date), date],
  ["a Date that three versions lack", behind(3, jsr310), avro(Schema.Date), date],
  ["a DateFromMillis that three versions lack", behind(3, jsr310), avro(Schema.DateFromMillis), date],
  ["milliseconds for microseconds that three versions lack", behind(3, instant), avro(Schema.Date, { jsr310: true }), date, "timestamp-micros"],
  ["other text for a UUID that three versions lack", behind(3, uuid), avro(Schema.String), x("order-1"), "the topic's UUID", "value"],

  ["a Date for JSR-310", jsr310, avro(Schema.Date), date],
  ["a new Date beside one for JSR-310", gainsTime(jsr310), dates, twoDates],
  ["a first Date for JSR-310", gainsTime(ofClass("jsr310:Blank"), "jsr310:Moment"), avro(Schema.Date), date],
  ["a new Date in a pair for JSR-310", gainsTime(inPair(jsr310), "pair:jsr310:Moments"), pair(dates), keyed(twoDates)],
  ["a new Date without JSR-310", gainsTime(instant, "avro:Moments"), dates, twoDates],
  ["Dates of two versions for JSR-310", gainsTime({ ...jsr310, later: [onlyY] }), dates, twoDates],
  ["a DateFromMillis for JSR-310", jsr310, avro(Schema.DateFromMillis), date],
  ["an Int for JSR-310", jsr310, avro(Schema.Int), x(Date.parse(iso), iso)],
  ["a plain definition for JSR-310", jsr310, () => Codec.avro(defined(millis).definition), date],
  ["jsr310: false for JSR-310", jsr310, avro(Schema.DateFromMillis, { jsr310: false }), date, "x: the topic has jsr310: true"],
  ["jsr310: false with Java's own definition", jsr310, avro(Schema.Date, { ...defined(millis, "Moment"), jsr310: false }), date],
  ["jsr310: true for microseconds", instant, avro(Schema.Date, { ...defined(time("timestamp-micros")), jsr310: true }), date],
  ["jsr310: true for a Long", withX("avro:Millis", millis), avro(Schema.Date, { jsr310: true }), counted, "has jsr310: false", "doubtful"],
  ["milliseconds for microseconds", instant, avro(Schema.Date, { jsr310: true }), date, "x: the topic has timestamp-micros"],
  ["a time of day for an Instant", instant, avro(Schema.Int, defined(time("time-micros"))), x(6e7, "00:01"), "the codec has time-micros"],
  ["a timestamp for a local one", withX("avro:Local", time("local-timestamp-millis")), avro(Schema.Date, defined(millis)),
    x(new Date(iso), iso.slice(0, -1))],

  ["the largest short", short, int, x(32_767)],
  ["a number beyond a short", short, int, x(32_768), "x: a value doesn't fit the topic's short", "value"],
  ["a number beyond a byte", narrow("Tiny", "Byte"), int, x(128), "the topic's byte", "value"],
  ["a number beyond a char", narrow("Letter", "Character"), int, x(0x1f600, "😀"), "the topic's char", "value"],
  ["a number beyond a short beside an Instant", shortAndInstant, intAndDate, [{ x: 40_000, y: new Date(iso) }, `x=40000 y=${iso}`], "the topic's short", "value"],
  ["JSON: a number beyond a short", { ...short, kind: "json:Small", schema: { ...short.schema, type: "JSON" } },
    () => Codec.json(Schema.Struct({ x: Int32 })), x(40_000), "x: a value doesn't fit the topic's short", "value"],
  ["other digits for a UUID", uuid, avro(Schema.String), x("123e4567-e89b-12d3-a456-42661417400z"), "the topic's UUID", "value"],
  ["a UUID as a string", uuid, avro(Schema.String), x("123e4567-e89b-12d3-a456-426614174000")],
  ["other text for a UUID", uuid, avro(Schema.String), x("order-1"), "the topic's UUID", "value"],
  ["other text for a UUID by the topic's definition", uuid, avro(Schema.String, { register: false }), x(""), "the topic's UUID", "value"],
  ["a BigDecimal as text", amount, avro(Schema.BigDecimal), money],
  ["other text for a BigDecimal", amount, avro(Schema.String), x("19,99"), "the topic's BigDecimal", "value"],
  ["a fraction for a BigInteger", huge, avro(Schema.BigDecimal), money, "the topic's BigInteger", "value"],
  ["UTF-8 bytes for a String", text, avro(Schema.Uint8Array), x(Uint8Array.of(0xc3, 0xbc), "ü")],
  ["other bytes for a String", text, avro(Schema.Uint8Array), x(Uint8Array.of(0xfc), "ü"), "the topic's String", "value"],
  ["alwaysAllowNull: false", text, avro(Schema.String, { alwaysAllowNull: false }), x("a")],

  ["JSON: milliseconds for an Instant", jsonInstant, json(Schema.DateFromMillis, {}), date, "x: the schema has a plain number"],
  ["JSON: the same with Java's forms", jsonInstant, json(Schema.DateFromMillis, javaForms), date, "a plain number"],
  ["JSON: the same with a definition", jsonInstant, json(Schema.DateFromMillis, defined("long")), date, "a plain number"],
  ["JSON: an Instant of another unit", jsonInstant, json(Schema.DateFromMillis, { ...defined(millis), ...javaForms }), date],
  ["JSON: ISO text for an Instant", jsonInstant, json(Schema.Date, defined(millis)), date],
  ["JSON: a Standard Schema's Date for an Instant", jsonInstant, () => Codec.standard(z.object({ x: z.coerce.date() }), defined(millis)), date],
  ["JSON: a Standard Schema's Date for a Long", jsonLong, () => Codec.standard(z.object({ x: z.coerce.date() }), defined(millis)),
    counted, "x: the topic has long", "doubtful"],
  ["JSON: a Standard Schema's milliseconds for an Instant", jsonInstant, () => Codec.standard(z.object({ x: z.number() }), defined("long")),
    x(Date.parse(iso), iso), "x: the topic has timestamp-micros", "doubtful"],
  ["JSON: ISO text for a Long", jsonLong, json(Schema.Date, defined(millis)), counted, "x: the topic has long"],
  ["JSON: an Instant for a Long", jsonLong, json(Schema.Date, javaForms), counted, "x: the topic has long"],
  ["JSON: an Instant for a LocalDateTime", withX("json:Local", time("local-timestamp-millis")), json(Schema.Date, javaForms),
    x(new Date(iso), iso.slice(0, -1)), "x: the topic has local-timestamp-millis"],
  ["JSON: text for a decimal", withX("json:Price", cents), json(Schema.BigDecimal, {}), money],
  ["JSON: a decimal of another scale", withX("json:Price", cents), json(Schema.BigDecimal, { ...defined(decimal(10, 4)), ...javaForms }), money],

  ["text in another charset", latin1, () => Codec.string, ["ü", "ü"], "the topic has text in ISO-8859-1", "fixed"],
  ["a pair with text in another charset", inPair(latin1), pair(() => Codec.string), keyed(["ü", "ü"]), "value: the topic has text in", "fixed"],
  ["an inline pair", inline, pair(() => Codec.int32), five],
  ["an inline pair for a separated one", separated, pair(() => Codec.int32), five, `the topic has encoding: "separated"`, "fixed"],
  ["a separated pair for an inline one", inPair(text), pair(avro(Schema.String), { encoding: "separated" }), keyed(x("a")), `has encoding: "inline"`],
  ["a pair of other primitive types", inline, pair(() => Codec.float), five, "value: the topic has INT32, the codec has FLOAT", "fixed"],
  ["a pair with plain bytes", inline, pair(() => Codec.bytes), keyed([Uint8Array.of(0, 0, 0, 5), "5"])],
  ["a pair with text for a decimal", inPair(price), pair(avro(Schema.BigDecimal)), keyed(money), "value.x: the topic has a decimal"],
  ["a pair with a Date for JSR-310", inPair(jsr310), pair(avro(Schema.Date)), keyed(date)],
  ["a pair with a DateFromMillis for JSR-310", inPair(jsr310), pair(avro(Schema.DateFromMillis)), keyed(date)],
  ["a pair with other text for a UUID", inPair(uuid), pair(avro(Schema.String)), keyed(x("1")), "the topic's UUID", "value"],

  ["native Protobuf: a renamed, narrower field", order, native("int32 n = 2;"), [{ n: -5 }, "count: -5"]],
  ["native Protobuf: one value for a list", order, native("string tags = 4;"), [{ tags: "a" }, `tags: "a"`]],
  ["native Protobuf: another number", order, native("int64 count = 20;"), count, "count: the topic has the number 2, the codec has 20"],
  ["native Protobuf: a retired field whose name has a new number", order, native("double legacy_total = 3 [deprecated = true]; int64 total = 20;"),
    [{ legacyTotal: 1.5, total: 5 }, "total: 1.5 20: 5"]],
  ["native Protobuf: a retired field of another type", order, native("int64 legacy_total = 3; double total = 20;"),
    [{ legacyTotal: 1, total: 1.5 }, "total: 1.5"], "total: the topic has the number 3, the codec has 20"],
  ["native Protobuf: a retired field whose name has another's number", order, native("string legacy_id = 1; string id = 8;"),
    [{ legacyId: "a", id: "b" }, `id: "a" 8: "b"`], "id: the topic has the number 1, the codec has 8"],
  ["native Protobuf: a field on the number of a moved one", order, native("string card = 1; string id = 20;"),
    [{ card: "c" }, `card: "c"`], "id: the topic has the number 1, the codec has 20"],
  ["native Protobuf: another encoding", order, native("sint64 count = 2;"), count, "the topic has int64, the codec has sint64"],
  ["native Protobuf: a list for one value", order, native("repeated int64 count = 2;"), [{ count: [5] }, "count: 5"], "has repeated int64"],
  ["native Protobuf: a wider number", order, native("int64 maybe = 10;"), [{ maybe: 2 ** 32 }, `maybe: ${2 ** 32}`], "range of int32"],
  ["native Protobuf: an unsigned number", order, native("uint32 maybe = 10;"), [{ maybe: 2 ** 31 }, `maybe: ${2 ** 31}`], "range of int32"],
  ["native Protobuf: a number for a bool", order, native("int32 cash = 9;"), [{ cash: 4 }, "cash: 4"], "range of bool"],
  ["native Protobuf: bytes for a string", order, native("bytes id = 1;"), [{ id: Uint8Array.of(0xfc) }, `id: "\\374"`],
    "id: the topic has string, the codec has bytes"],
  ["native Protobuf: bytes for a message", order, native("bytes price = 6;"), [{ price: Uint8Array.of(0xff) }, `price: "\\377"`],
    "price: the topic has message, the codec has bytes"],
  ["native Protobuf: two fields for a oneof", order, native("string card = 8; bool cash = 9;"),
    [{ card: "c", cash: true }, `card: "c" cash: true`], "cash: the topic has this field in a oneof with card"],
  ["native Protobuf: a oneof", order, native("oneof other { string card = 8; bool cash = 9; }"), [{ cash: true }, "cash: true"]],
  ["native Protobuf: one field of a oneof", order, native("string card = 8;"), [{ card: "c" }, `card: "c"`]],
  ["native Protobuf: a nested field", order, native("message M { double units = 1; } M price = 6;"),
    [{ price: { units: 5 } }, "price { units: 5 }"], "price.units: the topic has int64"],
  ["native Protobuf: an enum's numbers", order, native("enum C { RED = 0; BLUE = 1; GREEN = 2; } C color = 5;"),
    [{ color: 2 }, "color: GREEN"], "color.GREEN: the topic has the number 1"],
  ["native Protobuf: no required field", event, ofEvent("proto3", "double weight = 3;"),
    [{ weight: 1.5 }, "weight: 1.5"], "event_id: the codec lacks this required field"],
  ["native Protobuf: an empty string for a required field", event, ofEvent("proto3", "string event_id = 1;"),
    [{ eventId: "" }, `event_id: ""`], "so Java fails on this required field"],
  ["native Protobuf: a required field", event, ofEvent("proto2", "required string event_id = 1; optional double weight = 3;"),
    [{ eventId: "", weight: 0 }, `event_id: "" weight: 0.0`]],
  ["native Protobuf: a zero for a field with a default", event, ofEvent("proto3", "optional string event_id = 1; double weight = 3;"),
    [{ eventId: "e", weight: 0 }, `event_id: "e" weight: 0.0`], "so Java reads the topic's default 2"],
  ["native Protobuf: a zero for an enum with a default", event, ofEvent("proto3", "optional string event_id = 1; int32 level = 2;"),
    [{ eventId: "e", level: 0 }, `event_id: "e" level: 0`], "so Java reads the topic's default HIGH"],
  ["native Protobuf: another number under another spelling", event, ofEvent("proto2", "required string eventId = 9; optional string id = 1;"),
    [{ eventId: "e", id: "i" }, `event_id: "e"`], "event_id: the topic has the number 1, the codec has 9"],
  ["Protobuf: a string for bytes", all, classic("string raw = 12;"), [{ raw: "a" }, `raw: "a"`]],
  ["Protobuf: a wider number", all, classic("uint32 i = 2;"), [{ i: 2 ** 31 }, `i: ${2 ** 31}`], "range of int32"],
  ["Protobuf: bytes for a string", classicEvent, ofEvent("proto2", "required bytes event_id = 1;", "protobuf"),
    [{ eventId: Uint8Array.of(0xfc) }, `event_id: "ü"`], "event_id: the topic has string, the codec has bytes"],
  ["Protobuf: some of the fields", all, classic("int32 i = 2;"), [{ i: 5 }, "i: 5"]],
  ["Protobuf: another number", all, classic("int32 i = 3;"), [{ i: 5 }, "i: 5"], "i: the topic has the number 2"],
  ["Protobuf: a retired field whose name has a new number", all, classic("int32 legacy_i = 2 [deprecated = true]; int32 i = 20;"),
    [{ legacyI: 5, i: 6 }, "i: 5 20: 6"]],
  ["Protobuf: another encoding", all, classic("int32 s = 4;"), [{ s: 5 }, "s: 5"], "s: the topic has sint32"]
]

/** TestBroker refuses these codecs by Avro's rules. A real broker has no checker for PROTOBUF by default. */
// dprint-ignore
export const rowsOfRealBroker: ReadonlyArray<Row> = [
  ["Protobuf: no required field", classicEvent, ofEvent("proto2", "optional double weight = 3;", "protobuf"),
    [{ weight: 1.5 }, "weight: 1.5"], "event_id: the codec lacks this required field"]
]

/** The check's findings about writing, without its note on a new version. */
export const checkWriting = (name: string, codec: Codec.Codec<any>) =>
  Effect.map(
    TopicSchema.check(Topic.make(name, { codec })),
    ({ findings }) =>
      findings.filter(({ use, versions }) => use === "write" && versions.length > 0)
        .map(({ message, path, severity }) => `${severity} ${path}: ${message}`).join("\n")
  )

export const warningsOfWriting = Effect.fnUntraced(function*(...args: Parameters<typeof write<any>>) {
  const log = logs()
  yield* log.within(write(...args))
  return log.lines.join("\n")
})

/**
 * Sends a row's value to a topic that has its owner's schema, and asserts what the check and the producers say. A refused value is
 * then sent past the producer, so that Java can show the harm.
 */
export const sendRow = Effect.fnUntraced(function*(name: string, row: Row) {
  const [, { later = [] }, make, [value], finding, level = "schema"] = row
  for (const schema of later) yield* warningsOfWriting(name, under(schema))
  const isAt = (...levels: ReadonlyArray<Level>) => finding !== undefined && levels.includes(level)
  const expect = (said: string, isFound: boolean) =>
    isFound ? assert.include(said, finding!) : assert.strictEqual(said, "")
  const checked = yield* checkWriting(name, make())
  expect(checked, isAt("schema", "fixed", "doubtful"))
  assert.strictEqual(checked.startsWith("error"), isAt("schema", "fixed"))
  const send = () => warningsOfWriting(name, make(), value)
  if (!isAt("schema", "fixed", "value")) {
    expect(yield* send(), isAt("doubtful"))
    // After a restart, the latest version may be the codec's own.
    return expect(yield* send(), false)
  }
  const before = (yield* TopicSchema.versions(name)).length
  for (let start = 0; start < 2; start++) {
    const { reason } = yield* Effect.flip(send())
    assert.strictEqual(reason._tag, level === "value" ? "EncodeError" : "IncompatibleSchemaError")
    expect(reason.message, true)
  }
  if (level !== "value") assert.lengthOf(yield* TopicSchema.versions(name), before)
  const [codec, topic] = [make(), Topic.make(name, { codec: Codec.encodedAs("message") })]
  const unchecked = codec.schemaInfo === undefined ? avro(Schema.String)() : codec
  const [message] = yield* (yield* Producer.makeEncoder({ topic: { name, codec: unchecked } })).encodeAll([value])
  yield* (yield* Producer.make({ topic, batching: false })).send(message, message.options)
  // Now the topic has the codec's schema, as after an earlier release has sent with it.
  if (level === "schema") expect(yield* send(), true)
  else if (level === "fixed") assert.strictEqual((yield* Effect.flip(send())).reason._tag, "IncompatibleSchemaError")
}, Effect.scoped)
