/**
 * Codecs convert between your values and the payload of a message.
 *
 * Encoding and decoding are effects with typed errors, so a codec may call a service. A codec that returns an `Exit`,
 * as the codecs of this module do, costs no fiber: the client reads the result directly.
 *
 * A codec can have a schema (`schemaInfo`). Producers and consumers register it with the broker, which refuses a schema
 * that is incompatible with the topic's. The codecs of this module use the same bytes and schemas as the Java client,
 * so each client reads what the other writes.
 *
 * A `null` payload is a message without a value: a tombstone on a compacted topic. Most codecs fail to decode it. Wrap
 * the codec in {@link nullable} to accept it.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type * as Schema from "effect/Schema"
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { checkCodec, isCodec, isEffectSchema, isStandardSchema, refuse } from "./Codec/arguments.ts"
import { type Auto, autoDecoder } from "./Codec/auto.ts"
import { type AvroDefinition, type AvroOptions, makeAvro } from "./Codec/avro/codec.ts"
import { type JsonOptions, makeJson } from "./Codec/json/codec.ts"
import { isPairKey, type KeyValue, type KeyValueOptions, makeKeyValue, saysSeparated } from "./Codec/keyValue.ts"
import { needsNoCopy, passingTo } from "./Codec/memory/callerBytes.ts"
import { makeEncode } from "./Codec/memory/pooledEncoding.ts"
import { construct, tombstone } from "./Codec/mismatch.ts"
import type { ByteSource, Codec, MakeOptions, Unsent } from "./Codec/model.ts"
import * as Rules from "./Codec/optionRules.ts"
import type { DecodeLimit, FormatOptions } from "./Codec/options.ts"
import * as Primitives from "./Codec/primitives.ts"
import { makeProtobuf, type ProtobufType, type ProtobufValue } from "./Codec/protobuf/codec.ts"
import { faultOf } from "./Codec/registry/registration.ts"
import { wrapWithRules } from "./Codec/registry/topicRules.ts"
import type { DecodeContext, SchemaInfo, SchemaType } from "./Codec/schemaInfo.ts"
import { makeStandard, type StandardOptions } from "./Codec/standard/codec.ts"
import { marked, markOf } from "./Codec/unions/unionCases.ts"
import { checkedIfAsync } from "./internal/userResult.ts"
import type { Lenient } from "./options/lenient.ts"
import { DecodeError, EncodeError, invalidConfig, isPulsarError, type PulsarError } from "./PulsarError.ts"

export type {
  Auto,
  AvroDefinition,
  AvroOptions,
  ByteSource,
  Codec,
  DecodeContext,
  DecodeLimit,
  FormatOptions,
  JsonOptions,
  KeyValue,
  KeyValueOptions,
  MakeOptions,
  ProtobufType,
  ProtobufValue,
  SchemaInfo,
  SchemaType,
  StandardOptions,
  Unsent
}

const essence = (contentType: string): string => contentType.split(";", 1)[0].trim().toLowerCase()

const isJson = (contentType: string): boolean => /^application\/(.*\+)?json$/.test(essence(contentType))

/**
 * Creates a custom codec from an `encode` and a `decode` function.
 *
 * @example A codec for another format
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, PulsarError } from "effect-pulsar"
 *
 * const csv = Codec.make<ReadonlyArray<string>>({
 *   contentType: "text/csv",
 *   encode: (cells) =>
 *     cells.some((cell) => /[,\n]/.test(cell))
 *       ? Effect.fail(new PulsarError.EncodeError({ message: "a cell holds a comma or a line feed" }))
 *       : Effect.succeed(new TextEncoder().encode(cells.join(","))),
 *   decode: (bytes) => Effect.succeed(new TextDecoder().decode(bytes ?? undefined).split(","))
 * })
 * ```
 *
 * @category constructors
 */
export const make = <A>(options: MakeOptions<A>): Codec<A> => {
  if (!isCodec(options)) {
    refuse("Codec.make", "the options argument", options, "an object with the functions encode and decode")
  }
  const contentType = options.contentType ?? "application/octet-stream"
  if (typeof contentType !== "string") refuse("Codec.make", "the option contentType", contentType, "text")
  const own = essence(contentType)
  return {
    contentType,
    schemaInfo: options.schemaInfo,
    encode: checkedIfAsync(options.encode),
    decode: checkedIfAsync(options.decode),
    canDecode: (contentType) =>
      contentType === undefined || contentType === null ||
      (options.canDecode?.(contentType) ?? essence(contentType) === own),
    ...(options.hasOwnTimeout === undefined ? undefined : { hasOwnTimeout: options.hasOwnTimeout }),
    ...(options.needsSchema === undefined ? undefined : { needsSchema: options.needsSchema }),
    ...(options.encodeKey === undefined ? undefined : { encodeKey: options.encodeKey }),
    ...(options.loaded === undefined ? undefined : { loaded: options.loaded }),
    ...(options.autoProduce === undefined ? undefined : { autoProduce: options.autoProduce }),
    ...(options.onUnsent === undefined ? undefined : { onUnsent: options.onUnsent }),
    ...(options.encodeStream === undefined ? undefined : { encodeStream: options.encodeStream })
  }
}

/**
 * Passes bytes through unchanged. It registers no schema, so it works on every topic.
 *
 * @category constructors
 */
export const bytes: Codec<Uint8Array> = make({
  contentType: "application/octet-stream",
  encode: needsNoCopy((value: Uint8Array) =>
    value instanceof Uint8Array
      ? Effect.succeed(value)
      : Effect.fail(new EncodeError({ message: `expected a Uint8Array, got ${typeof value}` }))
  ),
  decode: (bytes) => bytes === null ? Effect.fail(tombstone) : Effect.succeed(bytes),
  canDecode: () => true
})

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const noData = new Uint8Array(0)

const encodeText = makeEncode((value: string) =>
  typeof value === "string"
    ? Effect.succeed(value)
    : Effect.fail(new EncodeError({ message: `expected a string, got ${typeof value}` }))
)

const decodeText = (bytes: Uint8Array | null): Result.Result<string, DecodeError> => {
  if (bytes === null) return Result.fail(tombstone)
  try {
    return Result.succeed(decoder.decode(bytes))
  } catch (cause) {
    return Result.fail(new DecodeError({ message: "the message is not UTF-8 text", cause }))
  }
}

const toEffect = <A, E>(result: Result.Result<A, E>): Effect.Effect<A, E> =>
  result._tag === "Success" ? Effect.succeed(result.success) : Effect.fail(result.failure)

/**
 * UTF-8 text. The Java client's `Schema.STRING`.
 *
 * @category constructors
 */
export const string: Codec<string> = make({
  contentType: "text/plain; charset=utf-8",
  schemaInfo: { type: "STRING", name: "String", data: noData, properties: {} },
  encode: encodeText,
  decode: (bytes) => toEffect(decodeText(bytes)),
  canDecode: (contentType) => essence(contentType).startsWith("text/")
})

const primitive = <A>(type: SchemaType, it: Primitives.Primitive<A>): Codec<A> =>
  make({
    contentType: "application/octet-stream",
    schemaInfo: { type, name: type, data: noData, properties: {} },
    encode: (value) => {
      const bytes = new Uint8Array(it.size)
      const problem = it.write(value, new DataView(bytes.buffer))
      return problem === undefined ? Effect.succeed(bytes) : Effect.fail(new EncodeError({ message: problem }))
    },
    decode: (bytes) => {
      if (bytes === null) return Effect.fail(tombstone)
      if (bytes.length !== it.size) {
        return Effect.fail(
          new DecodeError({ message: `${type} has ${it.size} bytes, the message has ${bytes.length}` })
        )
      }
      const value = it.read(new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength))
      return typeof value === "object" && value !== null && "problem" in value
        ? Effect.fail(new DecodeError({ message: value.problem as string }))
        : Effect.succeed(value as A)
    }
  })

/**
 * An 8-bit signed integer. The Java client's `Schema.INT8`, a `Byte`.
 *
 * @category primitives
 */
export const int8: Codec<number> = primitive("INT8", Primitives.int8)

/**
 * A 16-bit signed integer. The Java client's `Schema.INT16`, a `Short`.
 *
 * @category primitives
 */
export const int16: Codec<number> = primitive("INT16", Primitives.int16)

/**
 * A 32-bit signed integer. The Java client's `Schema.INT32`, an `Integer`.
 *
 * @category primitives
 */
export const int32: Codec<number> = primitive("INT32", Primitives.int32)

/**
 * A 64-bit signed integer. The Java client's `Schema.INT64`, a `Long`.
 *
 * @category primitives
 */
export const int64: Codec<bigint> = primitive("INT64", Primitives.int64)

/**
 * A 32-bit floating-point number. A value is rounded to the nearest such number. The Java client's `Schema.FLOAT`.
 *
 * @category primitives
 */
export const float: Codec<number> = primitive("FLOAT", Primitives.float)

/**
 * A 64-bit floating-point number. The Java client's `Schema.DOUBLE`.
 *
 * @category primitives
 */
export const double: Codec<number> = primitive("DOUBLE", Primitives.double)

/**
 * A boolean. The Java client's `Schema.BOOL`.
 *
 * @category primitives
 */
export const boolean: Codec<boolean> = primitive("BOOLEAN", Primitives.boolean)

/**
 * A point in time, in milliseconds. The Java client's `Schema.DATE`, a `java.util.Date`.
 *
 * @category primitives
 */
export const date: Codec<Date> = primitive("DATE", Primitives.date)

/**
 * A time of day, as a `Date` with the same milliseconds as Java's `java.sql.Time`. The Java client's `Schema.TIME`.
 *
 * @category primitives
 */
export const time: Codec<Date> = primitive("TIME", Primitives.date)

/**
 * A point in time, in milliseconds. The Java client's `Schema.TIMESTAMP`, a `java.sql.Timestamp`.
 *
 * @category primitives
 */
export const timestamp: Codec<Date> = primitive("TIMESTAMP", Primitives.date)

/**
 * A point in time, in nanoseconds since 1970. The Java client's `Schema.INSTANT`.
 *
 * @category primitives
 */
export const instant: Codec<bigint> = primitive("INSTANT", Primitives.instant)

/**
 * A date without a time zone, as `2024-02-29`. The Java client's `Schema.LOCAL_DATE`.
 *
 * @category primitives
 */
export const localDate: Codec<string> = primitive("LOCAL_DATE", Primitives.localDate)

/**
 * A time of the day to the nanosecond, as `10:15:30.5`. The Java client's `Schema.LOCAL_TIME`.
 *
 * @category primitives
 */
export const localTime: Codec<string> = primitive("LOCAL_TIME", Primitives.localTime)

/**
 * A date and time without a time zone, as `2024-02-29T10:15:30.5`. The Java client's `Schema.LOCAL_DATE_TIME`.
 *
 * @category primitives
 */
export const localDateTime: Codec<string> = primitive("LOCAL_DATE_TIME", Primitives.localDateTime)

/**
 * An Effect Schema that needs no services. It is the same as `Schema.Codec<A, I>`, but the compiler's error for a schema with
 * services shows the advice.
 *
 * @category models
 */
export interface SchemaWithoutServices<_Advice, A, I> extends Schema.Codec<A, I> {}

/**
 * Creates a JSON codec from an Effect Schema. A value that doesn't match the schema fails with an `EncodeError` when it
 * is sent, and with a `DecodeError` when it is received.
 *
 * The JSON is that of `Schema.toCodecJson`, so every valid value survives a round trip. A `Schema.Date` is ISO text,
 * and bytes are base64. A non-finite number is `"NaN"`, `"Infinity"` or `"-Infinity"`, as in Java. An optional field
 * that is `undefined` is omitted. The codec also reads the numbers that other clients write for a `BigInt` or a
 * `BigDecimal`. It accepts null for an absent field, and the reverse. With `javaForms` or `register: false` it writes
 * Java's JSON.
 *
 * A struct or class is registered as a `JSON` schema, with the definition that the Java client derives from a class
 * with the same fields. Text, lists, maps and records are nullable. An integer is a `long` and any other number a
 * `double`; numbers are nullable only where the schema says so. To choose another type, annotate the field:
 * `Schema.Int.annotate({ avro: "int" })`.
 *
 * Avro can't express some schemas: a union of structs, a tuple, a field name with a hyphen. Their codec has no
 * `schemaInfo` and registers nothing. It logs a warning that names the field.
 *
 * @example A codec from a class
 * ```ts
 * import { Schema } from "effect"
 * import { Codec } from "effect-pulsar"
 *
 * class Order extends Schema.Class<Order>("Order")({ id: Schema.String, total: Schema.Number }) {}
 * const codec = Codec.json(Order)
 * ```
 *
 * @category constructors
 */
export const json = <A, I>(
  schema: SchemaWithoutServices<"for services use Codec.effectful", A, I>,
  options: Lenient<JsonOptions> = {}
): Codec<A> => {
  if (!isEffectSchema(schema)) {
    const hint = isStandardSchema(schema) ? ". Use Codec.standard(schema) for this one" : ""
    refuse("Codec.json", "the schema", schema, `an Effect Schema, such as Schema.Struct${hint}`)
  }
  return make<A>({
    ...construct("Codec.json", () => makeJson(schema, Rules.checkJson(options))),
    canDecode: isJson
  })
}

/**
 * Creates a JSON codec from a Standard Schema, such as one of zod, valibot or ArkType. `send` takes the schema's input
 * type, and a message has its output type. The schema may be asynchronous.
 *
 * A message holds the input as JSON, and each consumer runs the schema's transforms. A `Date` and a `bigint` are written
 * as text. A send fails with an `EncodeError` unless the schema accepts that JSON, so write `z.coerce.date()` for
 * `z.date()`. Defaults are filled in and unknown keys are left out, unless the schema would then give another output,
 * as after a transform that renames a key or makes an instance of a class.
 *
 * A send also fails if a fallback, such as `z.date().catch(x)`, would replace a valid value. It warns once if the schema
 * keeps the text of a `Date` or `bigint`, or if a default varies and can't be stored.
 *
 * An error names the field and the failed check, and never a value. A key that the schema doesn't declare is shown as `*`.
 *
 * Nothing is registered with the broker, unless you give a `definition`.
 *
 * @example A codec from a zod schema
 * ```ts
 * import { Codec } from "effect-pulsar"
 * import { z } from "zod"
 *
 * const codec = Codec.standard(z.object({ id: z.string(), total: z.number().default(0) }))
 * ```
 *
 * @category constructors
 */
export const standard = <I, A>(
  schema: StandardSchemaV1<I, A>,
  options: Lenient<StandardOptions> = {}
): Codec<A, I> => {
  if (!isStandardSchema(schema) || typeof schema["~standard"]?.validate !== "function") {
    const hint = isEffectSchema(schema) ? ". Use Codec.json(schema) for this one" : ""
    refuse("Codec.standard", "the schema", schema, `a Standard Schema, such as one of zod, valibot or ArkType${hint}`)
  }
  const parts = construct("Codec.standard", () => makeStandard(schema, Rules.checkStandard(options)))
  return make<any>({ ...parts, canDecode: isJson })
}

/**
 * Creates an Avro codec, like the Java client's `Schema.AVRO`. Each message is decoded with its writer's schema and
 * resolved to the codec's schema.
 *
 * Given an Effect Schema, the codec registers the definition that Java derives from a class with the same fields. Given
 * only an Avro definition, its values are plain objects, like those of {@link auto}.
 *
 * Throws a `PulsarError` with an `InvalidConfigError` for a schema or a definition that Avro can't use.
 *
 * @example A codec from a class
 * ```ts
 * import { Schema } from "effect"
 * import { Codec } from "effect-pulsar"
 *
 * class Order extends Schema.Class<Order>("Order")({ id: Schema.String, total: Schema.Finite, at: Schema.Date }) {}
 * const codec = Codec.avro(Order, { namespace: "com.example" })
 * ```
 *
 * @category constructors
 */
export const avro: {
  <A, I>(
    schema: SchemaWithoutServices<"for services use Codec.effectful", A, I>,
    options?: Lenient<AvroOptions>
  ): Codec<A>
  <A = unknown>(
    // The compiler may explain only why the last overload doesn't fit, so the advice is here too.
    definition: AvroDefinition | SchemaWithoutServices<"for services use Codec.effectful", A, unknown>,
    options?: Lenient<Pick<AvroOptions, "assumeOwnSchema" | "jsr310" | keyof FormatOptions>>
  ): Codec<A>
} = (source: Schema.Codec<unknown, unknown> | AvroDefinition, options: Lenient<AvroOptions> = {}): Codec<any> => {
  if (source == null || (isStandardSchema(source) && !isEffectSchema(source))) {
    refuse("Codec.avro", "the schema", source, "an Effect Schema or an Avro definition")
  }
  return construct("Codec.avro", () => make(makeAvro(source, Rules.checkAvro(options))))
}

/**
 * Creates a JSON or Avro codec from any Effect Schema. Its steps may be asynchronous, need services, or read a `Reference` or the
 * `Clock`. The options, the bytes and the registered definition are those of {@link json} or {@link avro}. Prefer those two for a
 * synchronous schema, because they are faster.
 *
 * The codec keeps the services of the place where this effect runs, so use it only while they are alive. A `Reference` that
 * isn't set there comes from the fiber that sends or receives.
 *
 * A step can run several times for one value: in a union, for a plain object that stands for a class, and after a failure.
 * `sendTimeout` limits the encoding, but nothing limits the decoding. If a step fails or dies, the send has an `EncodeError`, or
 * the message is undecodable. So give a call to a service its own timeout and retries.
 *
 * Fails with an `InvalidConfigError` for a schema or an option that the format can't use.
 *
 * @example A schema with an asynchronous check
 * ```ts
 * import { Effect, Schema, SchemaGetter } from "effect"
 * import { Codec } from "effect-pulsar"
 *
 * declare const isKnown: (sku: string) => Promise<boolean>
 * const check = SchemaGetter.checkEffect((sku: string) => Effect.promise(() => isKnown(sku)))
 * const Item = Schema.Struct({ sku: Schema.String.pipe(Schema.decode({ decode: check, encode: check })) })
 *
 * // Without services, `runSync` gives the codec, also for `effect-pulsar/promises`.
 * const codec = Effect.runSync(Codec.effectful("avro", Item, { name: "Item" }))
 * ```
 *
 * @category constructors
 */
export const effectful = <Format extends "json" | "avro", A, I, RD, RE>(
  format: Format,
  schema: Schema.Codec<A, I, RD, RE>,
  options?: Lenient<Format extends "json" ? JsonOptions : AvroOptions>
): Effect.Effect<Codec<A>, PulsarError, RD | RE> =>
  Effect.context<RD | RE>().pipe(
    Effect.map((services): Codec<A> => {
      if (format !== "json" && format !== "avro") refuse("Codec.effectful", "the format", format, `"json" or "avro"`)
      if (!isEffectSchema(schema)) {
        refuse("Codec.effectful", "the schema", schema, "an Effect Schema, such as Schema.Struct")
      }
      return construct("Codec.effectful", () =>
        format === "json"
          ? make<A>({ ...makeJson(schema, Rules.checkEffectfulJson(options), services), canDecode: isJson })
          : make(makeAvro(schema, Rules.checkEffectfulAvro(options), services)) as Codec<A>)
    }),
    Effect.catchDefect((thrown) => isPulsarError(thrown) ? Effect.fail(thrown) : Effect.die(thrown))
  )

/**
 * Creates a Protobuf codec that registers the type's descriptors as its schema, like the Java client's
 * `Schema.PROTOBUF_NATIVE`. Prefer it to {@link protobuf} for a new topic.
 *
 * Throws a `PulsarError` with an `InvalidConfigError` for a type without descriptors.
 *
 * @category constructors
 */
export const protobufNative = <T extends ProtobufType, A = ProtobufValue<T>>(
  type: T,
  options: Lenient<FormatOptions> = {}
): Codec<NoInfer<A>> =>
  construct("Codec.protobufNative", () => make(makeProtobuf<A>("PROTOBUF_NATIVE", type, Rules.checkProtobuf(options))))

/**
 * Creates a Protobuf codec that registers an Avro definition as its schema, like the Java client's `Schema.PROTOBUF`.
 * Its payloads are the same as those of {@link protobufNative}.
 *
 * @category constructors
 */
export const protobuf = <T extends ProtobufType, A = ProtobufValue<T>>(
  type: T,
  options: Lenient<FormatOptions> = {}
): Codec<NoInfer<A>> =>
  construct("Codec.protobuf", () => make(makeProtobuf<A>("PROTOBUF", type, Rules.checkProtobuf(options))))

/**
 * Creates a codec for key/value pairs, like the Java client's `Schema.KeyValue`. Either part may be `null`.
 *
 * @category combinators
 */
export const keyValue = <K, V, KI = K, VI = V>(
  key: Codec<K, KI>,
  value: Codec<V, VI>,
  options: KeyValueOptions = {}
): Codec<KeyValue<K, V>, KeyValue<KI, VI>> => {
  checkCodec("Codec.keyValue", "the key codec", key)
  checkCodec("Codec.keyValue", "the value codec", value)
  return construct("Codec.keyValue", () => make(makeKeyValue<any, any>(key, value, Rules.checkKeyValue(options))))
}

/**
 * For a plain object that an Avro codec decoded from a union, returns the full name of its union branch. Returns
 * `undefined` if the union has no other record or map to confuse it with, and for a copy of the object.
 *
 * @category unions
 */
export const branchOf = (record: unknown): string | undefined => {
  const mark = markOf(record)
  return typeof mark === "string" ? mark : undefined
}

/**
 * Copies a plain record and marks the copy, so that `Codec.avro(definition)` writes it as the named union branch.
 *
 * @example Two cases with the same fields
 * ```ts
 * import { Codec } from "effect-pulsar"
 *
 * const event = { op: Codec.asBranch("Withdrawal", { amount: 7 }) }
 * Codec.branchOf(event.op) // "Withdrawal"
 * ```
 *
 * @category unions
 */
export const asBranch = <A extends object>(name: string, record: A): A => marked({ ...record }, name)

/**
 * Creates a codec like {@link auto}, with a custom limit on the size of a decoded message.
 *
 * @category constructors
 */
export const autoWith = (options: Lenient<DecodeLimit>): Codec<Auto> =>
  make({
    contentType: "application/octet-stream",
    needsSchema: true,
    encode: () =>
      Effect.fail(new EncodeError({ message: "Codec.auto only reads; send encoded bytes with Codec.encodedAs" })),
    decode: autoDecoder([
      ...[boolean, int8, int16, int32, int64, float, double],
      ...[date, time, timestamp, instant, localDate, localTime, localDateTime]
    ], construct("Codec.autoWith", () => Rules.checkAuto(options).maxDecodedSize)),
    canDecode: () => true
  })

/**
 * Decodes the messages of any topic, each with its writer's schema, like the Java client's `Schema.AUTO_CONSUME`.
 *
 * Records are plain objects. A 64-bit integer is a `bigint`, bytes are a `Uint8Array`, an Avro timestamp is a `Date`,
 * and a decimal is text. This codec can't encode: to send, use {@link encodedAs}.
 *
 * @category constructors
 */
export const auto: Codec<Auto> = autoWith({})

/**
 * A message's bytes and the schema that they were written with.
 *
 * @category models
 */
export interface Encoded {
  /** The encoded payload, or `null` for a tombstone. */
  readonly payload: Uint8Array | null
  /** The writer's schema, or `undefined` if the writer had none. */
  readonly schema: SchemaInfo | undefined
}

const encodedAsTopic: Codec<Uint8Array> = {
  ...bytes,
  autoProduce: {
    from: "topic",
    // With the separated key/value encoding, the payload holds only the value. Pass a null key, so that it is decoded that
    // way.
    check: (value, schema) =>
      value instanceof Uint8Array
        ? auto.decode(value, { schema, key: saysSeparated(schema) ? null : undefined })
        : Effect.void
  }
}

const encodedAsMessage: Codec<Encoded> = make({
  ...bytes,
  needsSchema: true,
  encodeKey: undefined,
  encode: ({ payload, schema }) => {
    const message = schema && faultOf(schema)
    if (message !== undefined) return Effect.fail(new EncodeError({ message }))
    return payload === null ? Effect.succeed(null) : bytes.encode(payload)
  },
  encodeStream: () =>
    Effect.fail(new EncodeError({ message: "a stream names no schema; use Codec.encoded to send it" })),
  decode: (payload, context) => Effect.succeed({ payload, schema: context?.schema }),
  autoProduce: { from: "message", schemaOf: (value) => (value as Encoded | null)?.schema }
})

/**
 * Returns a codec for already encoded bytes, for tools that don't know the schema in advance.
 *
 * - `"topic"`: like the Java client's `Schema.AUTO_PRODUCE_BYTES`. The producer uses the topic's latest schema, and
 *   refuses bytes that this schema can't decode. Before it refuses, it checks for a newer schema.
 * - `"message"`: each value carries its schema, and the producer registers it. A consumer with this codec delivers such
 *   values, so together they copy a topic with all its schema versions.
 *
 * @category constructors
 */
export const encodedAs: {
  (source: "topic"): Codec<Uint8Array>
  (source: "message"): Codec<Encoded>
} = (source: string): Codec<any> => {
  if (source === "topic") return encodedAsTopic
  if (source === "message") return encodedAsMessage
  throw invalidConfig("Codec.encodedAs", `expected the word "topic" or "message", got ${JSON.stringify(source)}`)
}

/**
 * Wraps a codec so that it encodes `null` as a message without a value (a tombstone), and decodes a tombstone as
 * `null`.
 *
 * @category combinators
 */
export const nullable = <A, I = A>(codec: Codec<A, I>): Codec<A | null, I | null> =>
  wrapWithRules(checkCodec("Codec.nullable", "the codec", codec), withTombstones)

const withTombstones = <A, I>(codec: Codec<A, I>): Codec<A | null, I | null> => ({
  ...codec,
  encode: passingTo(codec, (value: I | null) => value === null ? Effect.succeed(null) : codec.encode(value)),
  encodeKey: codec.encodeKey && ((value) => value === null ? Effect.succeed(undefined) : codec.encodeKey!(value)),
  decode: (bytes: Uint8Array | null, context?: DecodeContext): Effect.Effect<A | null, DecodeError> =>
    // If the codec stores a part of the value in the message key, a message with such a key and no payload is not a tombstone.
    bytes === null && !(codec.encodeKey !== undefined && isPairKey(context?.key))
      ? Effect.succeed(null)
      : codec.decode(bytes, context)
})

/**
 * Removes the schema from a codec, so that nothing is registered and the broker checks no compatibility. Use it for a
 * topic that must stay without a schema, or whose schema differs from the codec's although the codec can read its
 * messages.
 *
 * Don't send Avro this way: Java decodes such bytes with its own definition and gets wrong values. Use the option
 * `register: false` instead.
 *
 * @category combinators
 */
export const withoutSchema = <A, I = A>(codec: Codec<A, I>): Codec<A, I> => ({
  ...checkCodec("Codec.withoutSchema", "the codec", codec),
  schemaInfo: undefined
})

/**
 * Returns a codec for bytes that `codec` has already encoded, and registers that codec's schema. Use it to forward
 * received payloads unchanged.
 *
 * @category combinators
 */
export const encoded = <A, I = A>(codec: Codec<A, I>): Codec<Uint8Array | null> => {
  const { canDecode, contentType, schemaInfo } = checkCodec("Codec.encoded", "the codec", codec)
  return { ...nullable(bytes), contentType, schemaInfo, canDecode }
}
