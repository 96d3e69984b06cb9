/**
 * Decodes a message of any schema type by its writer's schema alone. Decoding is synchronous, and needs no optional
 * package.
 */
import * as Effect from "effect/Effect"
import type { DecodeError } from "../PulsarError.ts"
import { avroReaderOf } from "./avro/codec.ts"
import { Doubts } from "./doubts.ts"
import { jsonReaderOf } from "./json/generic.ts"
import { type KeyValue, pairDecoder, saysSeparated } from "./keyValue.ts"
import { Budget } from "./memory/decodeLimit.ts"
import { failDecoding, tombstone } from "./mismatch.ts"
import type { Codec } from "./model.ts"
import { spendOnMessage } from "./protobuf/measure.ts"
import { rootShapeOf } from "./protobuf/nativeSchema.ts"
import { readMessage } from "./protobuf/wire.ts"
import { type DecodeContext, perSchema, type SchemaInfo, type SchemaType } from "./schemaInfo.ts"
import { unlessClaim } from "./unfetchedClaim.ts"

/**
 * A message's value, with the type and the schema that its writer used.
 *
 * @category models
 */
export type Auto =
  | { readonly type: "BYTES"; readonly value: Uint8Array; readonly schema: undefined }
  | { readonly type: "AVRO" | "JSON"; readonly value: unknown; readonly schema: SchemaInfo }
  | { readonly type: "PROTOBUF_NATIVE"; readonly value: Readonly<Record<string, unknown>>; readonly schema: SchemaInfo }
  | { readonly type: "PROTOBUF"; readonly value: Uint8Array; readonly schema: SchemaInfo }
  | { readonly type: "KEY_VALUE"; readonly value: KeyValue<unknown, unknown>; readonly schema: SchemaInfo }
  | { readonly type: "BOOLEAN"; readonly value: boolean; readonly schema: SchemaInfo }
  | {
    readonly type: "INT8" | "INT16" | "INT32" | "FLOAT" | "DOUBLE"
    readonly value: number
    readonly schema: SchemaInfo
  }
  | { readonly type: "INT64" | "INSTANT"; readonly value: bigint; readonly schema: SchemaInfo }
  | { readonly type: "DATE" | "TIME" | "TIMESTAMP"; readonly value: Date; readonly schema: SchemaInfo }
  | {
    readonly type: "STRING" | "LOCAL_DATE" | "LOCAL_TIME" | "LOCAL_DATE_TIME"
    readonly value: string
    readonly schema: SchemaInfo
  }

type Decode<A> = (bytes: Uint8Array | null, context?: DecodeContext) => Effect.Effect<A, DecodeError>

const makeRead = (schema: SchemaInfo, doubts: Doubts): (bytes: Uint8Array, budget: Budget) => unknown => {
  switch (schema.type) {
    case "AVRO":
      return avroReaderOf(schema, doubts)
    case "JSON":
      return jsonReaderOf(schema.data, doubts)
    case "PROTOBUF_NATIVE": {
      const shape = rootShapeOf(schema.data)
      return (bytes, budget) => {
        spendOnMessage(budget, shape, bytes)
        return readMessage(shape, bytes)
      }
    }
    case "STRING": {
      const charset = schema.properties.__charset ?? "UTF-8"
      // Java's UTF-16 is big endian, after a byte order mark.
      const decoder = new TextDecoder(charset === "UTF-16" ? "UTF-16BE" : charset, {
        fatal: true,
        ignoreBOM: charset !== "UTF-16"
      })
      return (bytes) => decoder.decode(bytes)
    }
    default:
      // Return the raw bytes: a PROTOBUF schema has no field numbers to decode them by.
      return (bytes) => bytes
  }
}

const readerOf = perSchema((schema) => {
  const doubts = new Doubts("Codec.auto")
  const read = makeRead(schema, doubts)
  return (bytes: Uint8Array, budget: Budget) => doubts.logBefore(Effect.succeed(read(bytes, budget)))
})

/** Makes the decoder of `Codec.auto`. `primitives` are the codecs of the types that have a fixed size. */
export const autoDecoder = (
  primitives: ReadonlyArray<Pick<Codec<unknown>, "decode" | "schemaInfo">>,
  maxSize: number | undefined
): Decode<Auto> => {
  const byType = new Map<SchemaType, Decode<unknown>>(
    primitives.map(({ decode, schemaInfo }) => [schemaInfo!.type, decode])
  )
  const decodeValue: Decode<unknown> = (bytes, context) => {
    const schema = context?.schema
    if (schema?.type === "KEY_VALUE") {
      return pairDecoder(decodeValue, decodeValue, saysSeparated(schema))(bytes, context)
    }
    if (bytes === null) return Effect.fail(tombstone)
    const plain = unlessClaim(bytes)
    if (schema === undefined || plain._tag === "Failure") return plain
    try {
      return byType.get(schema.type)?.(bytes) ?? readerOf(schema)(bytes, new Budget(bytes, maxSize))
    } catch (thrown) {
      return failDecoding(`the message can't be read as ${schema.type}`, thrown)
    }
  }
  return (bytes, context) => {
    const schema = context?.schema
    return Effect.mapEager(
      decodeValue(bytes, context),
      (value) => ({ type: schema?.type ?? "BYTES", value, schema }) as Auto
    )
  }
}
