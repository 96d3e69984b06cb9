/**
 * Questions to a broker about a topic's schemas. Nothing is cached here, and no schema is looked into.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { asBuffer } from "../internal/bytes.ts"
import { CommandType } from "../Protocol/frame.ts"
import type { Schema } from "../Protocol/PulsarApiGenerated.js"
import { IncompatibleSchemaError, make, type PulsarError } from "../PulsarError.ts"
import type { Connection } from "./connection.ts"

/** The type of bytes, which a broker also gives for a deleted schema. */
export const noSchemaType = 0

/** Registers nothing, and lets a later consumer bring the topic's first schema. */
export const autoConsume: Schema = { name: "AutoConsume", schemaData: new Uint8Array(0), type: 21, properties: [] }

/** The earlier versions that are searched for an equivalent schema. */
const maxEarlierVersions = 20

/** Undefined for bytes that are no version. A broker closes the connection when it is asked for those. */
export const versionOf = (bytes: Uint8Array): bigint | undefined =>
  bytes.length === 8 ? asBuffer(bytes).readBigInt64BE() : undefined

export const versionBytes = (version: bigint): Uint8Array => {
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(version)
  return bytes
}

export interface Stored {
  readonly schema: Schema
  readonly version: bigint | undefined
}

/** The schema of a version, by default the latest. Undefined when the broker has none. */
export const getSchema = (
  connection: Connection,
  topic: string,
  version?: bigint
): Effect.Effect<Stored | undefined, PulsarError> =>
  connection.request("getSchema", topic, (requestId) => ({
    type: CommandType.GET_SCHEMA,
    getSchema: { requestId, topic, schemaVersion: version === undefined ? undefined : versionBytes(version) }
  })).pipe(
    Effect.map(({ getSchemaResponse }) => {
      const { schema, schemaVersion } = getSchemaResponse!
      return schema == null ? undefined : { schema, version: versionOf(schemaVersion) }
    }),
    Effect.catchIf(
      ({ reason }) => reason._tag === "TopicNotFoundError" || reason._tag === "IncompatibleSchemaError",
      () => Effect.succeed(undefined)
    )
  )

/** Registers a further schema for a producer, and gives its version. */
export const getOrCreateSchema = (
  connection: Connection,
  topic: string,
  schema: Schema
): Effect.Effect<Uint8Array, PulsarError> =>
  Effect.map(
    connection.request("registerSchema", topic, (requestId) => ({
      type: CommandType.GET_OR_CREATE_SCHEMA,
      getOrCreateSchema: { requestId, topic, schema }
    })),
    ({ getOrCreateSchemaResponse }) => getOrCreateSchemaResponse!.schemaVersion
  )

/** The newest `count` versions since the last deletion, the newest first. The list ends with the first that `isLast` takes. */
export const listSchemas = Effect.fnUntraced(
  function*(connection: Connection, topic: string, count: number, isLast: (stored: Schema) => boolean = () => false) {
    const list: Array<Stored> = []
    let stored = yield* getSchema(connection, topic)
    while (stored !== undefined && stored.schema.type !== noSchemaType) {
      const { schema, version = 0n } = stored
      if (list.push(stored) >= count || version <= 0n || isLast(schema)) break
      stored = yield* getSchema(connection, topic, version - 1n)
    }
    return list
  }
)

/** With `register: false` the schema is never added to a topic. */
export type OwnSchema = Schema & { readonly register?: false | undefined }

/** The part that looks into schemas. */
export interface Judge {
  readonly isProducer: boolean
  readonly meansTheSame: (own: Schema, stored: Schema) => boolean
  /** A refusal with the fields that cause it, and advice. Undefined keeps the refusal's text. */
  readonly explain: (refusal: string, own: OwnSchema, latest: Schema) => string | undefined
}

/**
 * Makes a request that brings a schema. When the broker refuses the schema and has one that means the same, the request
 * is made again with that one. Brokers tell definitions apart by details that change no message.
 */
export const withStoredEquivalent = <A>(
  connection: Connection,
  topic: string,
  own: OwnSchema | undefined,
  judge: Judge,
  request: (schema: Schema | undefined) => Effect.Effect<A, PulsarError>
): Effect.Effect<A, PulsarError> => {
  if (own === undefined || own === autoConsume) return request(own)
  const isEquivalent = (stored: Schema) => own.schemaData.length > 0 && judge.meansTheSame(own, stored)
  const requestStored = (list: ReadonlyArray<Stored>, operation: string, refusal: string) => {
    if (list.length > 0 && isEquivalent(list.at(-1)!.schema)) return request(list.at(-1)!.schema)
    const message = (list[0] && judge.explain(refusal, own, list[0].schema)) ?? refusal
    return Effect.fail(make(operation, new IncompatibleSchemaError({ message }), topic))
  }
  if (own.register === false) {
    return !judge.isProducer ? request(autoConsume) : Effect.flatMap(
      listSchemas(connection, topic, Infinity, isEquivalent),
      (list) => requestStored(list, "createProducer", "the topic has no version with the codec's definition")
    )
  }
  return Effect.catchIf(
    request(own),
    ({ reason }) => reason._tag === "IncompatibleSchemaError",
    (refusal) =>
      Effect.matchEffect(
        listSchemas(connection, topic, own.schemaData.length > 0 ? 1 + maxEarlierVersions : 1, isEquivalent),
        {
          onSuccess: (list) => requestStored(list, refusal.operation, refusal.reason.message),
          onFailure: (error) => Effect.fail(error.isRetryable ? error : refusal)
        }
      )
  )
}
