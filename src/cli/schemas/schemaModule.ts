/**
 * The TypeScript module for a topic's schema: the Effect Schemas, the definitions, the codec and the topic. Pure.
 */
import * as Result from "effect/Result"
import { isDeepStrictEqual } from "node:util"
import { checkDefault, encodeDefault } from "../../Codec/avro/defaults.ts"
import { type Field, parseDefinition, parseType, source, type Type } from "../../Codec/avro/type.ts"
import { saysSeparated, splitSchema } from "../../Codec/keyValue.ts"
import { mismatch } from "../../Codec/mismatch.ts"
import {
  isJsonNumber,
  isObject,
  parseJson,
  parseJsonKeepingNumbers,
  utf8,
  withPlainNumbers
} from "../../Codec/plainData.ts"
import type { SchemaInfo } from "../../Codec/schemaInfo.ts"
import { plainTypesOf } from "./plainTypes.ts"
import { commentOf, Identifiers, listOf, literalOf, quoted } from "./schemaNames.ts"
import { Declarations, type Format, typesIn } from "./schemaTypes.ts"

export interface Origin {
  /** The text of the generated module's header comment. */
  readonly comment: string
  /**
   * The topic that the schema came from. Undefined if it came from a file; the generated codec may then register its
   * definition.
   */
  readonly topic?: string | undefined
  /** Whether the module is for promises, and has interfaces in place of Effect Schemas. */
  readonly isPlain?: boolean | undefined
}

/** The fields whose default would keep the codec from loading. Brokers take any default, and only a codec that registers checks all. */
const withRefusedDefaults = (root: Type, registers: boolean) =>
  typesIn(root).flatMap((type) =>
    type.kind !== "record" ? [] : type.fields
      .filter((field) => Result.isFailure(Result.try(() => registers ? checkDefault(field) : encodeDefault(field))))
      .map((field) => ({ field, path: `${type.name}.${field.name}` }))
  )

/** A definition's JSON without the defaults of these fields. */
const withoutDefaults = (json: unknown, fields: ReadonlyArray<Field>): unknown => {
  if (Array.isArray(json)) return json.map((item) => withoutDefaults(item, fields))
  if (!isObject(json) || isJsonNumber(json)) return json
  const isRefused = fields.some((field) => isDeepStrictEqual(field[source], withPlainNumbers(json)))
  const entries = Object.entries(json).filter(([key]) => !isRefused || key !== "default")
  return Object.fromEntries(entries.map(([key, value]) => [key, withoutDefaults(value, fields)]))
}

class Module {
  readonly blocks: Array<string> = []
  usesBufbuild = false
  usesSchema = false
  usesBigDecimal = false
  private readonly identifiers = new Identifiers()
  private readonly isOfTopic: boolean
  private readonly isPlain: boolean

  constructor(isOfTopic: boolean, isPlain: boolean) {
    this.isPlain = isPlain
    this.isOfTopic = isOfTopic
  }

  /**
   * The TypeScript expression of the codec for a schema. `part` is empty, or names the key or value part of a key/value
   * schema.
   */
  codecOf(schema: SchemaInfo | undefined, part = ""): string {
    const named = (word: string) => part === "" ? word : part + word[0].toUpperCase() + word.slice(1)
    switch (schema?.type) {
      case undefined:
        return "Codec.bytes"
      case "AVRO":
      case "JSON":
        return this.ofDefinition(schema.type, schema.data, named("definition"))
      case "KEY_VALUE": {
        if (part !== "") mismatch("a key/value schema can't contain another")
        const { key, value } = splitSchema(schema)
        const encoding = saysSeparated(schema) ? [`{ encoding: "separated" }`] : []
        return listOf("Codec.keyValue(", [this.codecOf(key, "key"), this.codecOf(value, "value"), ...encoding], ")", 21)
      }
      case "PROTOBUF_NATIVE":
        return this.ofDescriptors(schema.data, named("descriptors"))
      case "PROTOBUF":
        return mismatch("a PROTOBUF schema has no field numbers; ask the topic's owner for the .proto file")
      default:
        return `Codec.${schema!.type.toLowerCase().replace(/_(.)/g, (_, letter: string) => letter.toUpperCase())}`
    }
  }

  private ofDefinition(format: Format, data: Uint8Array, name: string): string {
    const type = parseType(data)
    if (type.kind === "union") mismatch("brokers refuse a union at the top of a definition")
    if (this.isPlain && format === "JSON") mismatch("--plain is for Avro; for JSON, use Codec.standard or Codec.auto")
    const { blocks, code } = this.isPlain ? plainTypesOf(type, this.identifiers) : this.schemasOf(type, format)
    const refused = format === "AVRO" ? withRefusedDefaults(type, !this.isOfTopic) : []
    // A codec that registers the default `0` in place of `0.0` would add a version to its topic.
    const given = parseDefinition(data, this.isOfTopic ? parseJson : parseJsonKeepingNumbers)
    const json = withoutDefaults(given, refused.map(({ field }) => field))
    const note = refused.length === 0 ? [] : commentOf(
      `Left out, because they don't fit their types: the defaults of ${refused.map(({ path }) => path).join(", ")}.`
    )
    const start = `export const ${name} = `
    this.blocks.push(
      ...blocks,
      [...note, start + literalOf(typeof json === "string" ? { type: json } : json, start.length)].join("\n")
    )
    const units = typesIn(type).map((it) => "unit" in it ? it.unit?.name : undefined)
    const options = [
      ...this.isPlain ? [] : [name === "definition" ? name : `definition: ${name}`],
      ...this.isOfTopic ? ["register: false"] : [],
      ...!this.isOfTopic && format === "JSON" ? ["javaForms: true"] : [],
      // Set `jsr310` for millisecond times, because Java chooses the conversion of an Instant by that property.
      ...!this.isOfTopic && format === "AVRO" && units.includes("timestamp-millis") &&
          !units.includes("timestamp-micros")
        ? ["jsr310: true"]
        : []
    ]
    const call = this.isPlain ? `avro<${code}>(${name}` : `${format.toLowerCase()}(${code}`
    return `Codec.${call}${options.length === 0 ? "" : `, { ${options.join(", ")} }`})`
  }

  private schemasOf(type: Type, format: Format) {
    const declarations = new Declarations(type, format, this.identifiers)
    const { schema } = declarations.codeOf(type)
    this.usesSchema = true
    this.usesBigDecimal ||= declarations.usesBigDecimal
    return { blocks: declarations.blocks, code: schema }
  }

  private ofDescriptors(data: Uint8Array, name: string): string {
    const { fileDescriptorSet, rootMessageTypeName } = JSON.parse(utf8.decode(data))
    this.usesBufbuild = true
    this.blocks.push(
      [
        "/** For typed messages, generate code from the output of effect-pulsar schema --descriptor-set. */",
        `export const ${name} = createFileRegistry(fromBinary(`,
        "  FileDescriptorSetSchema,",
        `  base64Decode(${quoted(String(fileDescriptorSet))})`,
        "))"
      ].join("\n")
    )
    return `Codec.protobufNative(${name}.getMessage(${quoted(String(rootMessageTypeName))})!, { register: false })`
  }
}

/** Generates the source text of a TypeScript module for a schema. Throws a `Mismatch` if it can't. */
export const moduleOf = (schema: SchemaInfo, { comment, isPlain = false, topic }: Origin): string => {
  const module = new Module(topic !== undefined, isPlain)
  const codec = module.codecOf(schema)
  const imports = [
    ...module.usesBufbuild
      ? [
        `import { createFileRegistry, fromBinary } from "@bufbuild/protobuf"`,
        `import { base64Decode } from "@bufbuild/protobuf/wire"`,
        `import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt"`
      ]
      : [],
    ...module.usesSchema ? [`import { ${module.usesBigDecimal ? "type BigDecimal, " : ""}Schema } from "effect"`] : [],
    `import { Codec${topic === undefined ? "" : ", Topic"} } from "effect-pulsar${isPlain ? "/promises" : ""}"`
  ]
  return [
    [...commentOf(comment), ...imports].join("\n"),
    ...module.blocks,
    `export const codec = ${codec}`,
    ...topic === undefined ? [] : [`export const topic = Topic.make(${quoted(topic)}, { codec })`]
  ].join("\n\n")
}
