/**
 * The schema versions of a topic, and a check of a codec against them.
 *
 * Run the check in CI. It tells whether a codec can read every version and may write to the topic, and names the
 * incompatible fields. Nothing in this module registers a schema or creates a topic.
 */
import * as Effect from "effect/Effect"
import { isWithheld } from "./Client/schemas/schemas.ts"
import { fetchSchemas } from "./Client/schemas/storedSchemas.ts"
import type { AvroDefinition, Codec, SchemaInfo } from "./Codec.ts"
import { dataOfDefinition } from "./Codec/avro/givenDefinition.ts"
import { parseType } from "./Codec/avro/type.ts"
import { jsonTypeOf } from "./Codec/json/generic.ts"
import { construct } from "./Codec/mismatch.ts"
import { isObject } from "./Codec/plainData.ts"
import { checkVersions, type Finding, type Policy, type Report, type Version } from "./Codec/registry/topicCheck.ts"
import { fromWire } from "./Codec/schemaInfo.ts"
import { PulsarAdmin } from "./PulsarAdmin.ts"
import { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import type { Topic } from "./Topic.ts"
import * as TopicName from "./TopicName.ts"

export type { Finding, Policy, Report, Version }

const fullNameOf = (operation: string, topic: string): Effect.Effect<string, PulsarError.PulsarError> => {
  const name = TopicName.parse(topic)
  return name._tag === "Success"
    ? Effect.succeed(TopicName.baseOf(TopicName.format(name.success)))
    : Effect.fail(PulsarError.invalidConfig(operation, `${JSON.stringify(topic)} is not a topic name`))
}

/**
 * Lists the schema versions of a topic, the oldest first. The list is empty for a topic without a schema.
 *
 * Fails with a `TopicNotFoundError` when the topic doesn't exist.
 *
 * @category versions
 */
export const versions: (topic: string) => Effect.Effect<ReadonlyArray<Version>, PulsarError.PulsarError, PulsarClient> =
  Effect.fnUntraced(function*(topic: string) {
    const { internals } = yield* PulsarClient
    const name = yield* fullNameOf("getSchema", topic)
    const stored = yield* fetchSchemas(internals, name)
    if (stored.length === 0) yield* internals.lookup.existingPartitions(name)
    return yield* Effect.forEach(stored.toReversed(), ({ schema: wire, version }) => {
      const schema = fromWire(wire)
      if (schema !== undefined) return Effect.succeed({ version: Number(version), schema })
      const message = `schema version ${version} has type ${wire.type}, which this client doesn't know`
      return Effect.fail(PulsarError.make("getSchema", new PulsarError.IncompatibleSchemaError({ message }), name))
    })
  })

/**
 * Reads a topic's rules for new schemas from the admin API, for {@link check}.
 *
 * @category checks
 */
export const policy: (topic: string) => Effect.Effect<Policy, PulsarError.PulsarError, PulsarAdmin> = Effect.fnUntraced(
  function*(topic: string) {
    const admin = yield* PulsarAdmin
    const name = yield* fullNameOf("policy", topic)
    const [, tenant, namespace, local] = /^[^/]+\/\/([^/]+)\/([^/]+)\/(.*)$/s.exec(name)!
      .map(encodeURIComponent)
    const answer = yield* admin.request("GET", `namespaces/${tenant}/${namespace}`)
    const shared = isObject(answer) ? answer : {}
    // Ask for the applied strategy, because only this endpoint includes the broker's default. A broker without topic-level
    // policies refuses the request, and then the namespace's strategy is used. A scalable topic has no such endpoint.
    const applied = TopicName.isScalable(name) ? undefined : yield* admin.request(
      "GET",
      `persistent/${tenant}/${namespace}/${local}/schemaCompatibilityStrategy?applied=true`
    ).pipe(
      Effect.catchIf((error) => isWithheld(error) || error.reason._tag === "TopicNotFoundError", () => Effect.undefined)
    )
    const compatibility = [applied, shared.schema_compatibility_strategy]
      .find((it) => typeof it === "string" && /^(FULL|BACKWARD|FORWARD|ALWAYS)/.test(it))
    return {
      compatibility: compatibility as Policy["compatibility"],
      autoUpdate: shared.is_allow_auto_update_schema !== false
    }
  }
)

/**
 * Checks whether a topic's codec can read every schema version of the topic, and whether it may write to the topic.
 * Without `policy` it assumes Pulsar's defaults. For a topic without a schema, `canRead` and `canWrite` are both false.
 * Fails with a `TopicNotFoundError` when the topic doesn't exist.
 *
 * The check sees no values. It doesn't examine the checks and transformations of the Effect Schema, nor whether the values of a
 * `long` fit a `Schema.Int`, or those of a field its Java class.
 *
 * An Avro producer checks each value whose Java class is a number, a `UUID` or a `String`. For a `UUID` of the usual length it
 * doesn't examine the digits. It checks neither other classes, such as `URI`, nor a map's keys. It also skips a record that has
 * only plain `int`s, floating-point numbers, booleans and enums.
 *
 * Neither this check nor a producer notices these cases, in which Java reads a wrong value or fails:
 *
 * - Java parses a map's key or a text into a class of its own, such as `URI`, and fails.
 * - JSON lacks a field that only the topic's definition has, or has a symbol that Java's enum lacks. Java's annotations can rename both.
 * - A Protobuf value leaves a field unset or uses a new symbol, so that Java takes its own default, or fails for a `required` field.
 * - A Protobuf field or symbol has both another number and another name, or its old number keeps its type under a new name.
 * - `Codec.protobuf` has one of the differences that only a native schema describes.
 * - The latest two versions that have the field share your codec's mistake.
 *
 * A producer also overlooks a field that only a far earlier version has. This check reports that for Avro and JSON.
 *
 * @example A check for CI
 * ```ts
 * import { Effect, Schema } from "effect"
 * import { Codec, Topic, TopicSchema } from "effect-pulsar"
 *
 * const orders = Topic.make("orders", { codec: Codec.avro(Schema.Struct({ id: Schema.BigInt }), { register: false }) })
 *
 * const program = Effect.gen(function*() {
 *   const { canRead, findings } = yield* TopicSchema.check(orders)
 *   if (!canRead) yield* Effect.logError(findings)
 * })
 * ```
 *
 * @category checks
 */
export const check = <A, I = A>(
  topic: Topic<A, I>,
  policy: Policy = {}
): Effect.Effect<Report, PulsarError.PulsarError, PulsarClient> =>
  Effect.map(versions(topic.name), (all) => checkVersions(topic.codec, all, policy))

/**
 * Runs {@link check} without a broker, against definitions such as the text of `.avsc` files, the oldest first. Each is
 * treated as a schema version of the same type as the codec's. Throws a `PulsarError` with an `InvalidConfigError` for a
 * broken definition. Of a list of named types it takes the record with the codec's name, or that of the option `name`.
 *
 * @category checks
 */
export const checkDefinitions = <A, I = A>(
  codec: Codec<A, I>,
  definitions: ReadonlyArray<AvroDefinition>,
  { name, ...policy }: Policy & { readonly name?: string | undefined } = {}
): Report => {
  const type = codec.contentType === "application/json" ? "JSON" : "AVRO"
  const own = codec.schemaInfo && jsonTypeOf(codec.schemaInfo.data)
  const all = definitions.map((definition, version) => {
    const data = construct("TopicSchema.checkDefinitions", () => {
      const data = dataOfDefinition(definition, name ?? (own?.kind === "record" ? own.fullName : undefined))
      parseType(data)
      return data
    })
    return { version, schema: { type, name: "", data, properties: {} } satisfies SchemaInfo }
  })
  return checkVersions(codec, all, policy)
}
