/**
 * `effect-pulsar schema`: the versions of a topic's schema, a module for one of them, and the check of a codec.
 */
import * as Argument from "effect/cli/Argument"
import * as Command from "effect/cli/Command"
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as Option from "effect/Option"
import { basename } from "node:path"
import type { SchemaInfo } from "../../Codec.ts"
import { dataOfDefinition } from "../../Codec/avro/givenDefinition.ts"
import { parseType } from "../../Codec/avro/type.ts"
import { jsonTypeOf } from "../../Codec/json/generic.ts"
import { saysSeparated, splitSchema } from "../../Codec/keyValue.ts"
import { mismatch, problemOf } from "../../Codec/mismatch.ts"
import { rootShapeOf } from "../../Codec/protobuf/nativeSchema.ts"
import { decodeText } from "../../internal/credentialText.ts"
import * as TopicSchema from "../../TopicSchema.ts"
import * as Client from "../client.ts"
import * as Flags from "../input/flags.ts"
import * as Errors from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { fullName, table } from "../output/table.ts"
import { loadCodec, showReport, type Use } from "./schemaCheck.ts"
import { moduleOf } from "./schemaModule.ts"

const choice = <A extends string>(name: string, description: string, ...words: ReadonlyArray<A>) =>
  Flag.optional(
    Flags.parsed(
      name,
      words.join("|"),
      description,
      (text) => words.find((it) => it === text.toLowerCase()),
      words.join(" or ")
    )
  )

const flags = {
  source: Argument.String("topic").pipe(
    Argument.withDescription(
      "The topic, or a file with an Avro definition whose name ends in .avsc, and FILE#NAME for a record of a list"
    )
  ),
  typescript: Flags.toggle(
    "typescript",
    "Write a module with the Effect Schema, the definition, the codec and the topic"
  ),
  plain: Flags.toggle(
    "plain",
    "With --typescript: write plain interfaces for promises, and import nothing from effect"
  ),
  descriptorSet: Flags.toggle(
    "descriptor-set",
    "Write the descriptor set of a PROTOBUF_NATIVE schema, for protoc or buf"
  ),
  schemaVersion: Flags.wholeNumber("schema-version", 0, Number.MAX_SAFE_INTEGER, "expected a whole number").pipe(
    Flag.withDescription("The version to use. Default: the latest for a module, and all for the list"),
    Flag.optional
  ),
  format: choice("format", "The format of a file's messages, for --typescript. Default: avro", "avro", "json"),
  check: Flags.text(
    "check",
    "MODULE",
    "Run a module, and check the codec or topic that it exports: FILE or FILE#EXPORT"
  ),
  only: choice("only", "Check one direction. Default: both", "read", "write"),
  strict: Flags.toggle("strict", "Let the check fail for a warning too"),
  json: Flags.toggle("json", "Write one JSON object a line, for each version or finding"),
  ...Flags.adminConnection
}

type Input = Command.Command.Config.Infer<typeof flags>

const isFile = ({ source }: Input): boolean => /\.avsc(#[^#/]+)?$/i.test(source) && !source.includes("://")

const attempt = <A>(subject: string, run: () => A): Effect.Effect<A, Errors.Failure> =>
  Effect.try({ try: run, catch: (thrown) => Errors.failure(`${subject}: ${problemOf(thrown)}`) })

const textOf = ({ data }: SchemaInfo): string => new TextDecoder().decode(data)

/** Summarizes a schema in one line: the name of its top-level type, and that type's fields. */
const summaryOf = (schema: SchemaInfo | undefined): string => {
  if (schema?.type === "KEY_VALUE") {
    const parts = Object.entries(splitSchema(schema)).map(([part, it]) =>
      `${part}: ${it?.type ?? "BYTES"} ${summaryOf(it)}`.trim()
    )
    return `${parts.join("; ")}; ${saysSeparated(schema) ? "separated" : "inline"}`
  }
  if (schema?.type === "PROTOBUF_NATIVE") {
    const { fields, fullName } = rootShapeOf(schema.data)
    return `${fullName.slice(1)} (${Array.from(fields.values(), ({ name }) => name).join(", ")})`
  }
  const type = schema && jsonTypeOf(schema.data)
  return type?.kind === "record"
    ? `${type.fullName} (${type.fields.map(({ name }) => name).join(", ")})`
    : type?.kind ?? ""
}

const jsonOf = (schema: SchemaInfo | undefined): object =>
  schema?.type === "KEY_VALUE"
    ? {
      type: schema.type,
      properties: schema.properties,
      key: jsonOf(splitSchema(schema).key),
      value: jsonOf(splitSchema(schema).value)
    }
    : { type: schema?.type ?? "BYTES", properties: schema?.properties ?? {}, text: schema ? textOf(schema) : "" }

const descriptorSetOf = (schema: SchemaInfo | undefined): Uint8Array => {
  if (schema?.type === "KEY_VALUE") return descriptorSetOf(splitSchema(schema).value)
  if (schema?.type !== "PROTOBUF_NATIVE") {
    return mismatch(`only PROTOBUF_NATIVE has a descriptor set, and this is ${schema?.type ?? "BYTES"}`)
  }
  rootShapeOf(schema.data)
  return Buffer.from(JSON.parse(textOf(schema)).fileDescriptorSet, "base64")
}

const show = Effect.fnUntraced(function*(input: Input, all: ReadonlyArray<TopicSchema.Version>, topic?: string) {
  const { source } = input
  const wanted = Option.getOrUndefined(input.schemaVersion)
  const versions = all.filter(({ version }) => wanted === undefined || version === wanted)
  if (all.length === 0) {
    return yield* Errors.failure(`${source} has no schema; read it with Codec.bytes, or ask its owner`)
  }
  if (versions.length === 0) {
    return yield* Errors.failure(
      `${source} has no version ${wanted}; it has ${all[0].version} to ${all.at(-1)!.version}`
    )
  }
  const { schema, version } = versions.at(-1)!
  if (input.typescript) {
    const comment = `Generated by effect-pulsar schema from ${
      topic === undefined ? basename(source) : `version ${version} of ${topic}`
    }.`
    const text = yield* attempt(source, () => moduleOf(schema, { comment, topic, isPlain: input.plain }))
    return yield* Output.print(text.split("\n"))
  }
  if (input.descriptorSet) {
    const bytes = yield* attempt(source, () => descriptorSetOf(schema))
    if (process.stdout.isTTY) return yield* Errors.usage("a descriptor set is binary; send it to a file with > FILE")
    return yield* (yield* Output.stdoutWriter)(bytes)
  }
  yield* input.json
    ? Output.printJson(
      yield* attempt(source, () => versions.map((it) => ({ version: it.version, ...jsonOf(it.schema) })))
    )
    : Output.print(table(
      ["VERSION", "TYPE", "CONTENT"],
      yield* attempt(source, () => versions.map((it) => [it.version, it.schema.type, summaryOf(it.schema)]))
    ))
})

const showingOf = ({ json, only, strict }: Input) => ({
  json,
  strict,
  uses: Option.match(only, { onNone: (): Array<Use> => ["read", "write"], onSome: (use) => [use] })
})

const ofFile = Effect.fnUntraced(function*(input: Input) {
  const [path, name] = input.source.split(/(?<=\.avsc)#(?=[^#/]+$)/i)
  const text = decodeText(yield* (yield* FileSystem.FileSystem).readFile(path))
  const data = yield* attempt(`${path} is not an Avro definition`, () => {
    const data = dataOfDefinition(text, name, `${basename(path)}#NAME`)
    parseType(data)
    return data
  })
  if (Option.isSome(input.check)) {
    const codec = yield* loadCodec(input.check.value)
    return yield* showReport(TopicSchema.checkDefinitions(codec, [new TextDecoder().decode(data)]), showingOf(input))
  }
  const type = Option.contains(input.format, "json") ? "JSON" : "AVRO"
  yield* show(input, [{ version: 0, schema: { type, name: "", data, properties: {} } }])
})

/**
 * Fetches the topic's schema compatibility policy for the check. It matters only for a codec that would register its
 * schema.
 */
const policyOf = Effect.fnUntraced(function*(input: Input, mayRegister: boolean) {
  if (!mayRegister) return {}
  const circumstances = { ...input, topic: input.source }
  const assume = (why: string) =>
    Effect.as(Effect.logWarning(`${why}; the check assumes FULL compatibility and auto-update`), {})
  if ((yield* Client.adminUrlOf(input)) === undefined) return yield* assume("no admin URL is set")
  const asked = Client.runAdmin("schema", circumstances, TopicSchema.policy(input.source))
  // With an explicit --admin-url, a failed request is an error. Otherwise assume the default rules.
  return yield* Option.isSome(input.adminUrl) ? asked : Effect.catch(asked, ({ message }) => assume(message))
})

const ofTopic = Effect.fnUntraced(function*(input: Input) {
  const name = input.source
  if (Option.isNone(input.check)) {
    return yield* show(input, yield* TopicSchema.versions(name), fullName(name))
  }
  const codec = yield* loadCodec(input.check.value)
  const policy = yield* policyOf(input, codec.schemaInfo !== undefined && codec.schemaInfo.register !== false)
  yield* showReport(yield* TopicSchema.check({ name, codec }, policy), showingOf(input))
})

const misuseOf = (input: Input): string | undefined => {
  const isCheck = Option.isSome(input.check)
  if ([input.typescript, input.descriptorSet, isCheck].filter(Boolean).length > 1) {
    return "--typescript, --descriptor-set and --check exclude each other"
  }
  if (input.plain && !input.typescript) return "--plain needs --typescript"
  if (!isCheck && (input.strict || Option.isSome(input.only))) return "--only and --strict need --check"
  if (isCheck && Option.isSome(input.schemaVersion)) return "--check looks at all versions; leave out --schema-version"
  if (input.json && (input.typescript || input.descriptorSet)) return "--json is for the list and for --check"
  return Option.isSome(input.format) && (isCheck || !isFile(input))
    ? "--format is for a file, and not for --check"
    : undefined
}

export const schema = Command.make("schema", flags, (input) =>
  isFile(input)
    ? Client.frame(ofFile(input), () => ({ command: "schema" }))
    : Client.run("schema", { ...input, topic: input.source }, ofTopic(input))).pipe(
    Command.validate(Flags.refuse(misuseOf)),
    Command.withShortDescription("List a topic's schema versions, make a typed module of one, or check a codec"),
    Command.withDescription(
      "List the schema versions of a topic. With --typescript, write a module that reads and writes the topic, and " +
        "registers nothing. With --check, tell whether a codec reads all versions and may write; the exit code is 1 if " +
        "not, and for a topic that is missing or has no schema. A warning means that some messages can fail, such as a null " +
        "that the schema doesn't take. The check asks the admin API for the compatibility strategy. Without an answer it " +
        "assumes FULL and automatic schema updates, unless --admin-url is given. Nothing is changed on the broker."
    ),
    Command.withExamples([
      { command: "effect-pulsar schema payments", description: "List the versions" },
      { command: "effect-pulsar schema payments --typescript > payments.ts", description: "Make a typed module" },
      {
        command: "effect-pulsar schema payments --check payments.ts --only read",
        description: "Check a consumer in CI"
      }
    ])
  )
