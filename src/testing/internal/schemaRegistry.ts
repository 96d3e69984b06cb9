/**
 * The schemas of a cluster's topics, and the rules by which Pulsar lets producers and consumers register one.
 *
 * Schemas are kept by tenant, namespace and name: all partitions and segments share them, as does a non-persistent topic of that
 * name.
 */
import { Buffer } from "node:buffer"
import { isDeepStrictEqual } from "node:util"
import { autoConsume, noSchemaType, versionBytes } from "../../Client/schemas/schemas.ts"
import { parseType } from "../../Codec/avro/type.ts"
import { splitSchema } from "../../Codec/keyValue.ts"
import { utf8 } from "../../Codec/plainData.ts"
import { rootShapeOf } from "../../Codec/protobuf/nativeSchema.ts"
import { brokerLetsRead } from "../../Codec/registry/compatibility.ts"
import { meansTheSame } from "../../Codec/registry/registration.ts"
import { fromWire, type SchemaInfo } from "../../Codec/schemaInfo.ts"
import type { Schema } from "../../Protocol/PulsarApiGenerated.js"
import { type Refusal, refusal } from "./refusal.ts"
import { scalableNameOf } from "./scalable/segments.ts"

/**
 * A namespace's settings for schemas.
 *
 * @category models
 */
export interface SchemaPolicy {
  /** The schema compatibility strategy. Default `"FULL"`. */
  readonly compatibility?:
    | `${"FULL" | "BACKWARD" | "FORWARD"}${"" | "_TRANSITIVE"}`
    | "ALWAYS_COMPATIBLE"
    | "ALWAYS_INCOMPATIBLE"
    | undefined
  /** Whether clients may register new versions. Default `true`. */
  readonly autoUpdate?: boolean | undefined
  /** Whether a topic with a schema refuses producers without one. Default `false`. */
  readonly validationEnforced?: boolean | undefined
}

type Strategy = NonNullable<SchemaPolicy["compatibility"]>

export interface History {
  /** The version number of `schemas[0]`. A deletion also uses up a number. */
  readonly first: number
  readonly schemas: Array<Schema>
}

const refuse = (message: string) => refusal("IncompatibleSchema", message)
const keyOf = (topic: string) => scalableNameOf(topic).replace(/^[a-z-]+:\/\//, "")
const typeOf = (schema: Schema) => fromWire(schema)?.type ?? "NONE"

/** Whether the data is meant as an Avro definition. Early clients registered JSON with a JSON Schema, which is not compared. */
const hasDefinition = (schema: SchemaInfo | undefined): boolean =>
  schema?.type === "JSON"
    ? (JSON.parse(utf8.decode(schema.data)).type ?? "object") !== "object"
    : schema?.type === "AVRO" || schema?.type === "PROTOBUF"

const isValid = (schema: SchemaInfo | undefined): boolean => {
  try {
    if (schema === undefined) return true
    if (schema.type === "KEY_VALUE") return Object.values(splitSchema(schema)).every(isValid)
    if (schema.type === "PROTOBUF_NATIVE") return rootShapeOf(schema.data) !== undefined
    return hasDefinition(schema)
      ? parseType(schema.data).kind !== "union"
      : schema.type === "JSON" || schema.data.length === 0
  } catch {
    return false
  }
}

/** Parses an Avro definition for comparison. It keeps extra properties, and drops docs, aliases and namespaces. */
const detailsOf = ({ schemaData }: Schema): unknown =>
  JSON.parse(utf8.decode(schemaData), (key, value) => {
    if (key === "doc" || key === "aliases" || key === "namespace") return undefined
    return typeof value === "string" && /^(\d+|name|type|items|values)$/.test(key) ? value.split(".").at(-1) : value
  })

/** Whether two schemas are the same version. Like a broker, it ignores their properties. */
const isSameVersion = (a: Schema, b: Schema): boolean =>
  hasDefinition(fromWire(a))
    ? meansTheSame({ ...a, properties: [] }, { ...b, properties: [] }) && isDeepStrictEqual(detailsOf(a), detailsOf(b))
    : a.type === b.type && Buffer.compare(a.schemaData, b.schemaData) === 0

const isReadableBy = (writer: SchemaInfo | undefined, reader: SchemaInfo | undefined): boolean => {
  if (writer === undefined || writer.type !== reader?.type) return writer === reader
  if (writer.type === "KEY_VALUE") {
    return (["key", "value"] as const).every((part) =>
      isReadableBy(splitSchema(writer)[part], splitSchema(reader)[part])
    )
  }
  if (writer.type === "PROTOBUF_NATIVE") return rootShapeOf(writer.data).fullName === rootShapeOf(reader.data).fullName
  return !hasDefinition(writer) || !hasDefinition(reader) ||
    brokerLetsRead(parseType(writer.data), parseType(reader.data))
}

const checkCompatibility = (stored: ReadonlyArray<Schema>, schema: Schema, strategy: Strategy): Refusal | undefined => {
  if (strategy === "ALWAYS_COMPATIBLE") return undefined
  for (const old of strategy.endsWith("_TRANSITIVE") ? stored : stored.slice(-1)) {
    if (old.type !== schema.type) {
      return refuse(`Incompatible schema: exists schema type ${typeOf(old)}, new schema type ${typeOf(schema)}`)
    }
    const fits = strategy !== "ALWAYS_INCOMPATIBLE" && (isSameVersion(old, schema) ||
      ((strategy.startsWith("FORWARD") || isReadableBy(fromWire(old), fromWire(schema))) &&
        (strategy.startsWith("BACKWARD") || isReadableBy(fromWire(schema), fromWire(old)))))
    if (!fits) return refuse(`the schema is not compatible with an earlier one under the strategy ${strategy}`)
  }
  return undefined
}

export class SchemaRegistry {
  /** The admin API's policies, by namespace or topic. */
  private readonly policies: Map<string, Record<string, unknown>>
  private readonly histories = new Map<string, History>()

  constructor(policies: SchemaRegistry["policies"]) {
    this.policies = policies
  }

  historyOf(topic: string): History {
    return this.histories.get(keyOf(topic)) ?? { first: 0, schemas: [] }
  }

  private policyOf(topic: string) {
    const own = this.policies.get(`persistent://${keyOf(topic)}`)
    const shared = this.policies.get(keyOf(topic).split("/", 2).join("/"))
    const strategies = [own?.schemaCompatibilityStrategy, shared?.schema_compatibility_strategy]
    return {
      compatibility: (strategies.find((it) => it != null && it !== "UNDEFINED") ?? "FULL") as Strategy,
      autoUpdate: shared?.is_allow_auto_update_schema !== false,
      validationEnforced: shared?.schema_validation_enforced === true
    }
  }

  setPolicy(namespace: string, { autoUpdate, compatibility, validationEnforced }: SchemaPolicy): void {
    const old = this.policies.get(namespace)
    this.policies.set(namespace, {
      ...old,
      schema_compatibility_strategy: compatibility ?? old?.schema_compatibility_strategy,
      is_allow_auto_update_schema: autoUpdate ?? old?.is_allow_auto_update_schema,
      schema_validation_enforced: validationEnforced ?? old?.schema_validation_enforced
    })
  }

  isCompatible(topic: string, schema: Schema): boolean {
    return isValid(fromWire(schema)) &&
      checkCompatibility(this.historyOf(topic).schemas, schema, this.policyOf(topic).compatibility) === undefined
  }

  /** Returns a version of a topic's schema, by default the latest. After a deletion the latest is a schema without a type. */
  get(topic: string, wanted?: number): { readonly schema: Schema; readonly schemaVersion: Uint8Array } | undefined {
    const { first, schemas } = this.historyOf(topic)
    const version = wanted ?? first + schemas.length - 1
    const deletion = wanted === undefined && first > 0 ? { ...autoConsume, type: noSchemaType } : undefined
    const schema = schemas[version - first] ?? deletion
    const name = keyOf(topic).split("/").slice(2).join("/")
    return schema && { schema: { ...schema, name }, schemaVersion: versionBytes(BigInt(version)) }
  }

  delete(topic: string, force: boolean): void {
    const { first, schemas } = this.historyOf(topic)
    if (force) this.histories.delete(keyOf(topic))
    else if (schemas.length > 0) this.histories.set(keyOf(topic), { first: first + schemas.length + 1, schemas: [] })
  }

  /** The version of a producer's schema, which is stored if it is new. Empty for a producer without a schema. */
  admitProducer(topic: string, schema: Schema | null | undefined, isAdmin = false): Uint8Array | Refusal {
    const { autoUpdate, compatibility, validationEnforced } = this.policyOf(topic)
    const { first, schemas } = this.historyOf(topic)
    if (schema == null) {
      return validationEnforced && schemas.length > 0
        ? refuse("the topic has a schema, and takes no producer without one")
        : new Uint8Array(0)
    }
    if (schema.type === autoConsume.type || !isValid(fromWire(schema))) return refuse("Invalid schema definition data")
    let at = schemas.findIndex((stored) => isSameVersion(stored, schema))
    if (at < 0) {
      if (!autoUpdate && !isAdmin) return refuse("Schema not found and schema auto updating is disabled.")
      const refused = checkCompatibility(schemas, schema, compatibility)
      if (refused !== undefined) return refused
      at = schemas.push(schema) - 1
      this.histories.set(keyOf(topic), { first, schemas })
    }
    return versionBytes(BigInt(first + at))
  }

  /** Checks a consumer's schema against the topic's. The schema is registered only if the topic has none and is not in use. */
  admitConsumer(topic: string, schema: Schema | null | undefined, isInUse: boolean): Refusal | undefined {
    if (schema == null || schema.type === autoConsume.type) return undefined
    const { compatibility } = this.policyOf(topic)
    const { schemas } = this.historyOf(topic)
    if (!isValid(fromWire(schema))) return refuse("Invalid schema definition data")
    if (schemas.length > 0) {
      const readsLatest = compatibility === "FULL" || compatibility.startsWith("FORWARD")
      return checkCompatibility(schemas, schema, readsLatest ? "BACKWARD" : compatibility)
    }
    if (!isInUse) {
      const version = this.admitProducer(topic, schema)
      return "_tag" in version ? version : undefined
    }
    if (compatibility === "ALWAYS_COMPATIBLE") return undefined
    return refuse(`Failed to add schema to an active topic with empty(BYTES) schema: new schema type ${typeOf(schema)}`)
  }
}
