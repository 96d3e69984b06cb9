/**
 * Between a user's values and the bytes of a message.
 *
 * Encoding and decoding are effects with typed errors, so that a codec may ask a service. One that answers at once
 * (every codec here does) costs no fiber: an `Exit` is an effect, and the client looks at it directly.
 *
 * A codec can bring a schema (`schemaInfo`). Producers and consumers register it with the broker, which refuses those
 * whose schema doesn't fit the topic's. The codecs here have the bytes and the schema of the Java
 * client's: either side reads what the other writes.
 *
 * `null` bytes are a message without a value, the tombstone of a compacted topic. A codec that isn't made for them
 * fails to decode one; wrap it in {@link nullable}.
 *
 * @since 0.1.0
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type * as Schema from "effect/Schema"
import type * as Stream from "effect/Stream"
import { type Auto, autoDecoder } from "./Codec/auto.ts"
import { type AvroDefinition, type AvroOptions, makeAvro } from "./Codec/avro/codec.ts"
import { type JsonOptions, makeJson } from "./Codec/json/codec.ts"
import { isPairKey, type KeyValue, type KeyValueOptions, makeKeyValue, saysSeparated } from "./Codec/keyValue.ts"
import { construct, tombstone } from "./Codec/mismatch.ts"
import * as Rules from "./Codec/optionRules.ts"
import { type DecodeLimit, type FormatOptions } from "./Codec/options.ts"
import { makeTextEncode } from "./Codec/pooledEncoding.ts"
import * as Primitives from "./Codec/primitives.ts"
import { makeProtobuf, type ProtobufType, type ProtobufValue } from "./Codec/protobuf/codec.ts"
import { faultOf } from "./Codec/registration.ts"
import type { DecodeContext, SchemaInfo, SchemaType } from "./Codec/schemaInfo.ts"
import { wrapWithRules } from "./Codec/topicRules.ts"
import { marked, markOf } from "./Codec/unionCases.ts"
import type { Lenient } from "./internal/lenient.ts"
import { DecodeError, EncodeError, invalidConfig, type InvalidConfigError, type PulsarError } from "./PulsarError.ts"

export type {
  /**
   * @category models
   * @since 0.1.0
   */
  Auto,
  /**
   * @category models
   * @since 0.1.0
   */
  AvroDefinition,
  /**
   * @category models
   * @since 0.1.0
   */
  AvroOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  DecodeContext,
  /**
   * @category models
   * @since 0.1.0
   */
  DecodeLimit,
  /**
   * @category models
   * @since 0.1.0
   */
  FormatOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  JsonOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  KeyValue,
  /**
   * @category models
   * @since 0.1.0
   */
  KeyValueOptions,
  /**
   * @category models
   * @since 0.1.0
   */
  ProtobufType,
  /**
   * @category models
   * @since 0.1.0
   */
  ProtobufValue,
  /**
   * @category models
   * @since 0.1.0
   */
  SchemaInfo,
  /**
   * @category models
   * @since 0.1.0
   */
  SchemaType
}

/**
 * @category models
 * @since 0.1.0
 */
export interface Codec<A> {
  /** What the bytes are, as a media type; for people and tools. */
  readonly contentType: string
  /**
   * What producers and consumers register with the broker. Undefined: nothing; such a producer or consumer is taken
   * on any topic, as one of the Java client's `Schema.BYTES` is.
   */
  readonly schemaInfo: SchemaInfo | undefined
  readonly encode: (value: A) => Effect.Effect<Uint8Array | null, EncodeError>
  /**
   * Whether `encode` sees to it itself that it ends, as one does that calls a service with a timeout of its own. A producer's
   * `sendTimeout` then counts from its end. Default `false`: from the call of `send`.
   */
  readonly hasOwnTimeout?: boolean | undefined
  /** The bytes may be a view into a larger buffer; copy what is kept for long. */
  readonly decode: {
    (bytes: Uint8Array | null, context: DecodeContext | undefined): Effect.Effect<A, DecodeError>
    // A signature of its own, so that `decode` can be passed to `map` and `forEach`.
    (bytes: Uint8Array | null): Effect.Effect<A, DecodeError>
  }
  /** Whether `decode` needs `context.schema`. A consumer then fetches the writer's schema first. Default `false`. */
  readonly needsSchema?: boolean | undefined
  /**
   * The message key of a value, for a codec that keeps a part of the value there. `null` is a null key; with `undefined`
   * the send's own key counts. The effect must not wait: the key chooses the partition.
   */
  readonly encodeKey?: ((value: A) => Effect.Effect<Uint8Array | null | undefined, EncodeError>) | undefined
  /** @internal Loads the package that the codec needs. A producer runs it first. */
  readonly loaded?: Effect.Effect<void, InvalidConfigError> | undefined
  /** @internal */
  readonly autoProduce?: AutoProduce | undefined
  /**
   * Whether bytes of this media type are for this codec. Case and parameters don't matter. Without a type the answer is true,
   * because only decoding can tell. The parameter is a string, null or undefined. It is `any` so that a codec of your own may
   * take strings only.
   */
  readonly canDecode: (contentType: any) => boolean
  /**
   * Told by the producer that bytes which `encode` gave were not sent, or perhaps not. For codecs that keep something
   * beside the message.
   */
  readonly onUnsent?: ((bytes: Uint8Array, unsent: Unsent) => Effect.Effect<void>) | undefined
  /**
   * What `sendStream` sends for a value whose `length` encoded bytes come as a stream: another stream, or the bytes of a
   * whole message once the stream was read. Undefined: the stream as it is.
   */
  readonly encodeStream?:
    | (<E, R>(value: ByteSource<E, R>) => Effect.Effect<ByteSource<E, R> | Uint8Array, E | EncodeError, R>)
    | undefined
}

/** @internal How a producer finds the schema of a value that is encoded already. The value may be a tombstone. */
export type AutoProduce =
  | {
    readonly from: "topic"
    readonly check: (value: unknown, schema: SchemaInfo) => Effect.Effect<unknown, DecodeError>
  }
  | { readonly from: "message"; readonly schemaOf: (value: unknown) => SchemaInfo | undefined }

/**
 * Bytes that come as a stream, and how many there are.
 *
 * @category models
 * @since 0.1.0
 */
export interface ByteSource<E = never, R = never> {
  readonly bytes: Stream.Stream<Uint8Array, E, R>
  readonly length: number
}

/**
 * Why encoded bytes were not sent.
 *
 * @category models
 * @since 0.1.0
 */
export interface Unsent {
  /** The error of the send; undefined when it was interrupted. */
  readonly error: PulsarError | undefined
  /** Whether the broker can't have stored the message. After a timeout, say, nobody knows. */
  readonly isCertain: boolean
}

const essence = (contentType: string): string => contentType.split(";", 1)[0].trim().toLowerCase()

/**
 * The parts of a codec, for {@link make}.
 *
 * @category models
 * @since 0.1.0
 */
export interface MakeOptions<A> {
  readonly contentType: string
  readonly schemaInfo?: SchemaInfo | undefined
  readonly encode: Codec<A>["encode"]
  readonly hasOwnTimeout?: Codec<A>["hasOwnTimeout"]
  readonly encodeKey?: Codec<A>["encodeKey"]
  readonly needsSchema?: Codec<A>["needsSchema"]
  readonly decode: (bytes: Uint8Array | null, context?: DecodeContext) => Effect.Effect<A, DecodeError>
  /** @internal */
  readonly loaded?: Codec<A>["loaded"]
  /** @internal */
  readonly autoProduce?: Codec<A>["autoProduce"]
  /** Is asked only when there is a content type. */
  readonly canDecode?: ((contentType: string) => boolean) | undefined
  readonly onUnsent?: Codec<A>["onUnsent"]
  readonly encodeStream?: Codec<A>["encodeStream"]
}

/**
 * A codec of your own. `canDecode` is the same media type by default.
 *
 * **Example** (A codec for another format)
 *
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
 * @since 0.1.0
 */
export const make = <A>(options: MakeOptions<A>): Codec<A> => {
  const own = essence(options.contentType)
  return {
    contentType: options.contentType,
    schemaInfo: options.schemaInfo,
    encode: options.encode,
    decode: options.decode,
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
 * Bytes as they are. Without a schema, so for every topic.
 *
 * @category constructors
 * @since 0.1.0
 */
export const bytes: Codec<Uint8Array> = make({
  contentType: "application/octet-stream",
  encode: (value) =>
    value instanceof Uint8Array
      ? Effect.succeed(value)
      : Effect.fail(new EncodeError({ message: `expected a Uint8Array, got ${typeof value}` })),
  decode: (bytes) => bytes === null ? Effect.fail(tombstone) : Effect.succeed(bytes),
  canDecode: () => true
})

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const noData = new Uint8Array(0)

const encodeText = makeTextEncode((value: string) =>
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
 * @since 0.1.0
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
 * A whole number of 8 bits. The Java client's `Schema.INT8`, a `Byte`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const int8: Codec<number> = primitive("INT8", Primitives.int8)

/**
 * A whole number of 16 bits. The Java client's `Schema.INT16`, a `Short`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const int16: Codec<number> = primitive("INT16", Primitives.int16)

/**
 * A whole number of 32 bits. The Java client's `Schema.INT32`, an `Integer`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const int32: Codec<number> = primitive("INT32", Primitives.int32)

/**
 * A whole number of 64 bits. The Java client's `Schema.INT64`, a `Long`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const int64: Codec<bigint> = primitive("INT64", Primitives.int64)

/**
 * A number of 32 bits: what is sent is the nearest that these can hold. The Java client's `Schema.FLOAT`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const float: Codec<number> = primitive("FLOAT", Primitives.float)

/**
 * Any number. The Java client's `Schema.DOUBLE`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const double: Codec<number> = primitive("DOUBLE", Primitives.double)

/**
 * The Java client's `Schema.BOOL`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const boolean: Codec<boolean> = primitive("BOOLEAN", Primitives.boolean)

/**
 * A point in time, in milliseconds. The Java client's `Schema.DATE`, a `java.util.Date`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const date: Codec<Date> = primitive("DATE", Primitives.date)

/**
 * A time of the day, as the Date that Java has in its place. The Java client's `Schema.TIME`, a `java.sql.Time`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const time: Codec<Date> = primitive("TIME", Primitives.date)

/**
 * A point in time, in milliseconds. The Java client's `Schema.TIMESTAMP`, a `java.sql.Timestamp`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const timestamp: Codec<Date> = primitive("TIMESTAMP", Primitives.date)

/**
 * A point in time, in nanoseconds since 1970. The Java client's `Schema.INSTANT`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const instant: Codec<bigint> = primitive("INSTANT", Primitives.instant)

/**
 * A date without a time zone, as `2024-02-29`. The Java client's `Schema.LOCAL_DATE`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const localDate: Codec<string> = primitive("LOCAL_DATE", Primitives.localDate)

/**
 * A time of the day to the nanosecond, as `10:15:30.5`. The Java client's `Schema.LOCAL_TIME`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const localTime: Codec<string> = primitive("LOCAL_TIME", Primitives.localTime)

/**
 * A date and time without a time zone, as `2024-02-29T10:15:30.5`. The Java client's `Schema.LOCAL_DATE_TIME`.
 *
 * @category primitives
 * @since 0.1.0
 */
export const localDateTime: Codec<string> = primitive("LOCAL_DATE_TIME", Primitives.localDateTime)

/**
 * JSON of whatever an Effect Schema describes. A value that doesn't fit the schema is an `EncodeError` when it is sent
 * and a `DecodeError` when it is received.
 *
 * The JSON is that of `Schema.toCodecJson`, so that whatever the schema takes comes back: a `Schema.Date` is ISO text, bytes
 * are base64, a number that isn't finite is `"NaN"`, `"Infinity"` or `"-Infinity"`, as in Java. An optional field that is
 * `undefined` is left out. The codec also reads the numbers that other clients write for a `BigInt` or a `BigDecimal`, and
 * takes a null for an absent field and the reverse. With `javaForms` or `register: false` it writes Java's JSON.
 *
 * A struct or class registers as a `JSON` schema, with the definition that the Java client makes of a class with the
 * same fields: text, lists, maps and records may be null, a whole number is a `long` and any other a `double`, both only
 * null where the schema says so. For other types annotate the field: `Schema.Int.annotate({ avro: "int" })`. A schema
 * that Avro can't express (a union of structs, a tuple, a field whose name has a hyphen) has no `schemaInfo` and
 * registers nothing; the codec logs a warning that names the field.
 *
 * **Example** (A codec from a class)
 *
 * ```ts
 * import { Schema } from "effect"
 * import { Codec } from "effect-pulsar"
 *
 * class Order extends Schema.Class<Order>("Order")({ id: Schema.String, total: Schema.Number }) {}
 * const codec = Codec.json(Order)
 * ```
 *
 * @category constructors
 * @since 0.1.0
 */
export const json = <A, I>(schema: Schema.Codec<A, I>, options: Lenient<JsonOptions> = {}): Codec<A> =>
  make<A>({
    ...construct("Codec.json", () => makeJson(schema, Rules.checkJson(options))),
    canDecode: (contentType) => /^application\/(.*\+)?json$/.test(essence(contentType))
  })

/**
 * Avro, the Java client's `Schema.AVRO`. Each message is read by its writer's schema, and resolved to the codec's.
 *
 * From an Effect Schema the codec registers the definition that Java makes of a class with the same fields. From a
 * definition alone its values are plain objects, as those of {@link auto}.
 *
 * Throws a `PulsarError` with an `InvalidConfigError` for a schema or a definition that Avro can't use.
 *
 * **Example** (A codec from a class)
 *
 * ```ts
 * import { Schema } from "effect"
 * import { Codec } from "effect-pulsar"
 *
 * class Order extends Schema.Class<Order>("Order")({ id: Schema.String, total: Schema.Finite, at: Schema.Date }) {}
 * const codec = Codec.avro(Order, { namespace: "com.example" })
 * ```
 *
 * @category constructors
 * @since 0.1.0
 */
export const avro: {
  <A, I>(schema: Schema.Codec<A, I>, options?: Lenient<AvroOptions>): Codec<A>
  <A = unknown>(
    definition: AvroDefinition,
    options?: Lenient<Pick<AvroOptions, "assumeOwnSchema" | "jsr310" | keyof FormatOptions>>
  ): Codec<A>
} = (source: Schema.Codec<unknown, unknown> | AvroDefinition, options: Lenient<AvroOptions> = {}): Codec<any> =>
  construct("Codec.avro", () => make(makeAvro(source, Rules.checkAvro(options))))

/**
 * Protobuf with its descriptors as the schema, the Java client's `Schema.PROTOBUF_NATIVE`. Choose it for a new topic.
 *
 * Throws a `PulsarError` with an `InvalidConfigError` for a type without descriptors.
 *
 * @category constructors
 * @since 0.1.0
 */
export const protobufNative = <T extends ProtobufType, A = ProtobufValue<T>>(
  type: T,
  options: Lenient<FormatOptions> = {}
): Codec<NoInfer<A>> =>
  construct("Codec.protobufNative", () => make(makeProtobuf<A>("PROTOBUF_NATIVE", type, Rules.checkProtobuf(options))))

/**
 * Protobuf with an Avro definition as the schema, the Java client's `Schema.PROTOBUF`. The messages are those of
 * {@link protobufNative}.
 *
 * @category constructors
 * @since 0.1.0
 */
export const protobuf = <T extends ProtobufType, A = ProtobufValue<T>>(
  type: T,
  options: Lenient<FormatOptions> = {}
): Codec<NoInfer<A>> =>
  construct("Codec.protobuf", () => make(makeProtobuf<A>("PROTOBUF", type, Rules.checkProtobuf(options))))

/**
 * Pairs of a key and a value, the Java client's `Schema.KeyValue`. Either part may be `null`.
 *
 * @category combinators
 * @since 0.1.0
 */
export const keyValue = <K, V>(key: Codec<K>, value: Codec<V>, options: KeyValueOptions = {}): Codec<KeyValue<K, V>> =>
  construct("Codec.keyValue", () => make<KeyValue<K, V>>(makeKeyValue(key, value, Rules.checkKeyValue(options))))

/**
 * Gives the full name of the union's branch that a plain Avro record was read from. Undefined where the union has no other
 * record or map, and for a copy of the record.
 *
 * @category unions
 * @since 0.1.0
 */
export const branchOf = (record: unknown): string | undefined => {
  const mark = markOf(record)
  return typeof mark === "string" ? mark : undefined
}

/**
 * Makes a copy of a plain record that `Codec.avro(definition)` writes as the union's branch of this name.
 *
 * **Example** (Two cases with the same fields)
 *
 * ```ts
 * import { Codec } from "effect-pulsar"
 *
 * const event = { op: Codec.asBranch("Withdrawal", { amount: 7 }) }
 * Codec.branchOf(event.op) // "Withdrawal"
 * ```
 *
 * @category unions
 * @since 0.1.0
 */
export const asBranch = <A extends object>(name: string, record: A): A => marked({ ...record }, name)

/**
 * Makes a codec like {@link auto}, with another limit on the size of a decoded message.
 *
 * @category constructors
 * @since 0.1.0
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
 * Reads any topic, each message by its writer's schema: the Java client's `Schema.AUTO_CONSUME`.
 *
 * Records are plain objects. A number of 64 bits is a `bigint`, bytes are a `Uint8Array`, an Avro timestamp is a `Date`,
 * and a decimal is text. To send, use {@link encodedAs}.
 *
 * @category constructors
 * @since 0.1.0
 */
export const auto: Codec<Auto> = autoWith({})

/**
 * A message's bytes and the schema that they were written with.
 *
 * @category models
 * @since 0.1.0
 */
export interface Encoded {
  readonly payload: Uint8Array | null
  readonly schema: SchemaInfo | undefined
}

const encodedAsTopic: Codec<Uint8Array> = {
  ...bytes,
  autoProduce: {
    from: "topic",
    // The bytes of a separated pair are its value alone.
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
 * Bytes that are encoded already, for tools that know no schema in advance.
 *
 * - `"topic"`: the Java client's `Schema.AUTO_PRODUCE_BYTES`. The producer uses the topic's latest schema, and refuses
 *   bytes that this schema can't read. Before it refuses, it asks for a newer schema.
 * - `"message"`: each value brings its schema, and the producer registers it. A consumer with this codec gives such
 *   values, so the two copy a topic with all its versions.
 *
 * @category constructors
 * @since 0.1.0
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
 * A codec that also takes messages without a value: `null` both ways.
 *
 * @category combinators
 * @since 0.1.0
 */
export const nullable = <A>(codec: Codec<A>): Codec<A | null> => wrapWithRules(codec, withTombstones)

const withTombstones = <A>(codec: Codec<A>): Codec<A | null> => ({
  ...codec,
  encode: (value) => value === null ? Effect.succeed(null) : codec.encode(value),
  encodeKey: codec.encodeKey && ((value) => value === null ? Effect.succeed(undefined) : codec.encodeKey!(value)),
  decode: (bytes: Uint8Array | null, context?: DecodeContext): Effect.Effect<A | null, DecodeError> =>
    // With a key of the codec's, a message without bytes still has a value.
    bytes === null && !(codec.encodeKey !== undefined && isPairKey(context?.key))
      ? Effect.succeed(null)
      : codec.decode(bytes, context)
})

/**
 * The same codec without a schema: nothing is registered, and the broker compares nothing. For a topic that shall not
 * have a schema, and for one whose schema is another that the codec reads all the same. Don't send Avro with it:
 * Java reads such bytes by its own definition, and gets wrong values. Use the option `register: false` instead.
 *
 * @category combinators
 * @since 0.1.0
 */
export const withoutSchema = <A>(codec: Codec<A>): Codec<A> => ({ ...codec, schemaInfo: undefined })

/**
 * Bytes that are encoded already, under the schema of their codec: to pass on what was received, as it was.
 *
 * @category combinators
 * @since 0.1.0
 */
export const encoded = <A>(codec: Codec<A>): Codec<Uint8Array | null> => ({
  ...nullable(bytes),
  contentType: codec.contentType,
  schemaInfo: codec.schemaInfo,
  canDecode: codec.canDecode
})
