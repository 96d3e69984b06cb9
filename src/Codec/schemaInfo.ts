/**
 * The schema that a codec registers with the broker.
 *
 * This file has only the data and its wire form. The broker decides which schemas are compatible.
 */
import type * as Effect from "effect/Effect"
import { asBuffer } from "../internal/bytes.ts"
import { fromPairs } from "../internal/properties.ts"
import type { Schema } from "../Protocol/PulsarApiGenerated.js"
import type { DecodeError } from "../PulsarError.ts"

/**
 * Pulsar's schema types, named as in the admin API and the Java client.
 *
 * @category models
 */
export type SchemaType =
  | "STRING"
  | "JSON"
  | "PROTOBUF"
  | "AVRO"
  | "BOOLEAN"
  | "INT8"
  | "INT16"
  | "INT32"
  | "INT64"
  | "FLOAT"
  | "DOUBLE"
  | "DATE"
  | "TIME"
  | "TIMESTAMP"
  | "KEY_VALUE"
  | "INSTANT"
  | "LOCAL_DATE"
  | "LOCAL_TIME"
  | "LOCAL_DATE_TIME"
  | "PROTOBUF_NATIVE"

/**
 * A schema as it is registered on a topic.
 *
 * @category models
 */
export interface SchemaInfo {
  /** The schema type, such as `AVRO` or `STRING`. */
  readonly type: SchemaType
  /** A name for display. The broker returns the topic's name here, whatever name was registered. */
  readonly name: string
  /**
   * The schema's definition. For `JSON` and `AVRO` it is an Avro definition as JSON text in UTF-8. Empty for the primitive
   * types.
   */
  readonly data: Uint8Array
  /** The properties that are stored with the schema. */
  readonly properties: Readonly<Record<string, string>>
  /**
   * Whether the schema may be added to a topic. With `false` it never is. A consumer subscribes without it, and a producer
   * needs an existing version of it.
   */
  readonly register?: false | undefined
}

/**
 * The parts of a message that a codec may need besides the payload. Pass the object on unchanged: a spread loses its
 * getters.
 *
 * @category models
 */
export interface DecodeContext {
  /** The writer's schema, for a codec with `needsSchema`. Undefined when the writer registered none. */
  readonly schema?: SchemaInfo | undefined
  /** The schema version that the message carries, if any. */
  readonly schemaVersion?: Uint8Array | undefined
  /**
   * The key as it was sent: text or bytes. `null` if the message is a key/value pair in the separated encoding whose key
   * is null.
   */
  readonly key?: string | Uint8Array | null | undefined
  /** @internal Fetches the writer's schema, for a codec that needs it for few messages. Undefined if the broker has none to give. */
  readonly fetchSchema?: Effect.Effect<SchemaInfo | undefined, DecodeError> | undefined
}

const numbers: Readonly<Record<SchemaType, number>> = {
  STRING: 1,
  JSON: 2,
  PROTOBUF: 3,
  AVRO: 4,
  BOOLEAN: 5,
  INT8: 6,
  INT16: 7,
  INT32: 8,
  INT64: 9,
  FLOAT: 10,
  DOUBLE: 11,
  DATE: 12,
  TIME: 13,
  TIMESTAMP: 14,
  KEY_VALUE: 15,
  INSTANT: 16,
  LOCAL_DATE: 17,
  LOCAL_TIME: 18,
  LOCAL_DATE_TIME: 19,
  PROTOBUF_NATIVE: 20
}

/**
 * Converts a schema from the broker. Returns undefined for an unknown schema type.
 *
 * @internal
 */
export const fromWire = ({ name, properties, schemaData, type }: Schema): SchemaInfo | undefined => {
  const known = Object.entries(numbers).find(([, number]) => number === type)
  return known && {
    type: known[0] as SchemaType,
    name,
    data: schemaData,
    properties: fromPairs(properties)
  }
}

/**
 * The schema as PRODUCER and SUBSCRIBE carry it.
 *
 * @internal
 */
export const toWire = (info: SchemaInfo | undefined): (Schema & Pick<SchemaInfo, "register">) | undefined =>
  info && {
    ...registerOf(info),
    name: info.name,
    schemaData: info.data,
    type: numbers[info.type],
    properties: Object.entries(info.properties).map(([key, value]) => ({ key, value }))
  }

/** @internal The part of a schema that says whether it may be registered. */
export const registerOf = ({ register }: { readonly register?: boolean | undefined }): Pick<SchemaInfo, "register"> =>
  register === false ? { register } : {}

/** @internal */
export const isSchemaType = (name: string): name is SchemaType => Object.hasOwn(numbers, name)

/** @internal The properties that Java gives the schema of a class. */
export const javaProperties = (
  options: { readonly alwaysAllowNull?: boolean | undefined; readonly jsr310?: boolean | undefined }
) => ({
  __alwaysAllowNull: String(options.alwaysAllowNull ?? true),
  __jsr310ConversionEnabled: String(options.jsr310 ?? false)
})

/** @internal Whether Java reads the messages of this schema with its JSR-310 conversion. */
export const hasJsr310 = ({ properties }: SchemaInfo): boolean =>
  properties.__jsr310ConversionEnabled?.toLowerCase() === "true"

/** @internal Runs `make` once for each schema object. A failure is remembered too, and thrown again. */
export const perSchema = <A>(make: (schema: SchemaInfo) => A): (schema: SchemaInfo) => A => {
  const outcomes = new WeakMap<SchemaInfo, { readonly made: A } | { readonly thrown: unknown }>()
  return (schema) => {
    let outcome = outcomes.get(schema)
    if (outcome === undefined) {
      try {
        outcome = { made: make(schema) }
      } catch (thrown) {
        outcome = { thrown }
      }
      outcomes.set(schema, outcome)
    }
    if ("thrown" in outcome) throw outcome.thrown
    return outcome.made
  }
}

/** @internal A key that is equal for equal schemas, whatever their names. */
export const identityOf = perSchema(({ data, properties, type }) =>
  `${type} ${JSON.stringify(Object.entries(properties).sort())} ${asBuffer(data).toString("latin1")}`
)
