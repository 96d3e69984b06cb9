/**
 * Requests to a broker about a topic's schemas. This file caches nothing, and doesn't parse schema definitions.
 */
import * as Effect from "effect/Effect"
import { Buffer } from "node:buffer"
import { asBuffer } from "../../internal/bytes.ts"
import { CommandType } from "../../Protocol/frame.ts"
import { pulsar, type Schema } from "../../Protocol/PulsarApiGenerated.js"
import { IncompatibleSchemaError, make, type PulsarError, ServerError } from "../../PulsarError.ts"
import { isBefore } from "../brokerVersion.ts"
import type { Connection } from "../connection/connection.ts"

/** The protocol's schema type for raw bytes, which a broker also reports for a deleted schema. */
export const noSchemaType = 0

/**
 * The AutoConsume schema. Subscribing with it registers nothing, and a later consumer can still add the topic's first
 * schema.
 */
export const autoConsume: Schema = { name: "AutoConsume", schemaData: new Uint8Array(0), type: 21, properties: [] }

/** How many earlier schema versions are searched for an equivalent schema. */
const maxEarlierVersions = 20

/** Parses a schema version. Undefined unless it has 8 bytes: a broker closes the connection if asked for any other. */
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

/** Whether the broker refuses to give a schema. Any other failure leaves open what the topic has. */
export const isWithheld = ({ reason }: PulsarError): boolean =>
  reason._tag === "AuthorizationError" || reason._tag === "NotAllowedError"

/** Whether BookKeeper has lost the schema. The broker fails each read of it, until a producer registers a schema. */
export const isLost = ({ reason }: PulsarError): boolean =>
  reason._tag === "ServerError" && /No such (ledger|entry)/i.test(reason.message)

const askConnection = (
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
    Effect.catchIf(({ reason }) => reason._tag === "TopicNotFoundError", () => Effect.undefined),
    // Callers must not take a failed read for the broker's verdict on their own schema.
    Effect.mapError((error) => {
      if (error.reason._tag !== "IncompatibleSchemaError") return error
      const message = error.reason.message.replace(/; change the codec$/, "")
      return make("getSchema", new ServerError({ message, code: pulsar.proto.ServerError.IncompatibleSchema }), topic)
    })
  )

/** The schema of a version, by default the latest. Undefined when the broker has none. */
export const getSchema = (
  connection: Connection,
  topic: string,
  version?: bigint
): Effect.Effect<Stored | undefined, PulsarError> => {
  const { schemasByRest } = connection.options
  if (schemasByRest === undefined) return askConnection(connection, topic, version)
  return Effect.flatMap(schemasByRest(topic, version), (answer) =>
    // After a lost connection the client may be on another cluster, where the version names another schema.
    answer === "unknown" || connection.lost !== undefined
      ? askConnection(connection, topic, version)
      : Effect.succeed(answer))
}

/** Registers an additional schema for a producer, and returns its version. */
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

type IsEnough = (list: ReadonlyArray<Stored>) => boolean

/** Lists up to `count` schema versions since the last deletion, newest first. It stops as soon as `isEnough` accepts the list. */
export const listSchemas = Effect.fnUntraced(
  function*(
    connection: Connection,
    topic: string,
    count: number,
    isEnough?: IsEnough,
    get: typeof getSchema = getSchema
  ) {
    const list: Array<Stored> = []
    let stored = yield* get(connection, topic)
    while (stored !== undefined && stored.schema.type !== noSchemaType) {
      const { version = 0n } = stored
      if (list.push(stored) >= count || version <= 0n || isEnough?.(list)) break
      stored = yield* get(connection, topic, version - 1n)
    }
    return list
  }
)

/** Whether a union's default may belong to a later member than the first. Pulsar 4.1 is the first with Avro 1.12, which allows that. */
export const takesDefaultOfAnyMember = (serverVersion: string): boolean => !isBefore(serverVersion, "4.1")

/** A codec's schema in wire form. With `register: false` it is never added to a topic. */
export type OwnSchema = Schema & { readonly register?: false | undefined }

/**
 * The functions that compare schema definitions and explain their differences. The caller supplies them, because this
 * file doesn't parse definitions.
 */
export interface Judge {
  readonly isProducer: boolean
  /** Whether a consumer has subscribed before. It must outlast the deletion of its topic's schema. */
  readonly isRunning?: boolean
  /** Why a broker would store the schema, and then refuse every producer of the topic. See `takesDefaultOfAnyMember`. */
  readonly whyUnloadable: (own: Schema, anyMember: boolean) => string | undefined
  readonly meansTheSame: (own: Schema, stored: Schema) => boolean
  /** Extends the broker's rejection with the fields that cause it, and advice. Undefined keeps the broker's text. */
  readonly explain: (refusal: string, own: OwnSchema, latest: Schema, topic: string) => string | undefined
}

/**
 * Sends a request that carries a schema. If the broker rejects the schema but stores an equivalent one, the request is
 * repeated with the stored schema. Brokers distinguish definitions by details that affect no message.
 *
 * A schema that the broker couldn't load again is never added to a topic.
 */
export const withStoredEquivalent = <A>(
  connection: Connection,
  topic: string,
  own: OwnSchema | undefined,
  judge: Judge,
  request: (schema: Schema | undefined) => Effect.Effect<A, PulsarError>,
  get = getSchema
): Effect.Effect<A, PulsarError> => {
  if (own === undefined || own === autoConsume) return request(own)
  const endsInEquivalent = (list: ReadonlyArray<Stored>) =>
    list.length > 0 && own.schemaData.length > 0 && judge.meansTheSame(own, list.at(-1)!.schema)
  const refuse = (list: ReadonlyArray<Stored>, operation: string, refusal: string) => {
    const message = (list[0] && judge.explain(refusal, own, list[0].schema, topic)) ?? refusal
    return Effect.fail(make(operation, new IncompatibleSchemaError({ message }), topic))
  }
  const requestStored = (list: ReadonlyArray<Stored>, operation: string, refusal: string) =>
    !endsInEquivalent(list) ? refuse(list, operation, refusal) : Effect.catchIf(
      request(list.at(-1)!.schema),
      // The broker compares a consumer with the latest version, even if its schema is an earlier version.
      ({ reason }) => reason._tag === "IncompatibleSchemaError" && !judge.isProducer && list.length > 1,
      ({ reason }) => refuse(list, operation, reason.message)
    )
  const requestOwn = () =>
    Effect.catchIf(
      request(own),
      ({ reason }) => reason._tag === "IncompatibleSchemaError",
      (refusal) =>
        Effect.matchEffect(
          listSchemas(connection, topic, own.schemaData.length > 0 ? 1 + maxEarlierVersions : 1, endsInEquivalent, get),
          {
            onSuccess: (list) => requestStored(list, refusal.operation, refusal.reason.message),
            onFailure: (error) => Effect.fail(isWithheld(error) ? refusal : error)
          }
        )
    )
  if (own.register === false) {
    return !judge.isProducer ? request(autoConsume) : Effect.flatMap(
      listSchemas(connection, topic, Infinity, endsInEquivalent, get),
      (list) => requestStored(list, "createProducer", "the topic has no version with the codec's definition")
    )
  }
  const unloadable = judge.whyUnloadable(own, takesDefaultOfAnyMember(connection.serverVersion))
  if (unloadable !== undefined) {
    const operation = judge.isProducer ? "createProducer" : "subscribe"
    const refused = Effect.fail(make(operation, new IncompatibleSchemaError({ message: unloadable }), topic))
    const count = judge.isProducer ? 1 + maxEarlierVersions : 1
    return Effect.matchEffect(listSchemas(connection, topic, count, endsInEquivalent, get), {
      onSuccess: (list) => {
        if (judge.isProducer) return endsInEquivalent(list) ? request(list.at(-1)!.schema) : refused
        // A consumer's schema is only compared if the topic has one.
        return list.length > 0 ? requestOwn() : judge.isRunning ? request(autoConsume) : refused
      },
      onFailure: (error) =>
        !isWithheld(error) && !isLost(error) ? Effect.fail(error) : judge.isProducer ? refused : request(autoConsume)
    })
  }
  return requestOwn()
}
