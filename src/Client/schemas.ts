/**
 * Questions to a broker about a topic's schemas. Nothing is cached here, and no schema is looked into.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { asBuffer } from "../internal/bytes.ts"
import { CommandType } from "../Protocol/frame.ts"
import type { Schema } from "../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../PulsarError.ts"
import type { Connection } from "./connection.ts"

/** The type of bytes, which a broker also gives for a deleted schema. */
export const noSchemaType = 0

/** Registers nothing, and lets a later consumer bring the topic's first schema. */
export const autoConsume: Schema = { name: "AutoConsume", schemaData: new Uint8Array(0), type: 21, properties: [] }

/** The earlier versions that are searched for an equivalent schema. */
const maxEarlierVersions = 20n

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

const findStored = Effect.fnUntraced(
  function*(connection: Connection, topic: string, isWanted: (stored: Schema) => boolean) {
    let stored = yield* getSchema(connection, topic)
    const latest = stored?.version ?? 0n
    for (let version = latest - 1n; stored !== undefined && !isWanted(stored.schema); version--) {
      if (version < 0n || version < latest - maxEarlierVersions) return undefined
      stored = yield* getSchema(connection, topic, version)
    }
    return stored?.schema
  }
)

/**
 * Makes a request that brings a schema. When the broker refuses the schema and has one that means the same, the request
 * is made again with that one. Brokers tell definitions apart by details that change no message.
 */
export const withStoredEquivalent = <A>(
  connection: Connection,
  topic: string,
  own: Schema | undefined,
  meansTheSame: (own: Schema, stored: Schema) => boolean,
  request: (schema: Schema | undefined) => Effect.Effect<A, PulsarError>
): Effect.Effect<A, PulsarError> =>
  own === undefined || own.schemaData.length === 0 ? request(own) : Effect.catchIf(
    request(own),
    ({ reason }) => reason._tag === "IncompatibleSchemaError",
    (refusal) =>
      Effect.matchEffect(findStored(connection, topic, (stored) => meansTheSame(own, stored)), {
        onSuccess: (stored) => stored === undefined ? Effect.fail(refusal) : request(stored),
        onFailure: (error) => Effect.fail(error.isRetryable ? error : refusal)
      })
  )
