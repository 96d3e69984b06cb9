/**
 * The JSON codec. It writes Effect's JSON, or Java's forms, and reads both.
 *
 * Most messages need only `JSON.parse` and the schema. The others are parsed again by a parser that keeps every digit.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import type * as SchemaAST from "effect/SchemaAST"
import type { Issue } from "effect/SchemaIssue"
import { DecodeError, EncodeError } from "../../PulsarError.ts"
import { type AvroDefinition, dataOfDefinition } from "../avro/givenDefinition.ts"
import { warnOfIgnoredTypes } from "../avro/ignoredTypes.ts"
import { meetingsOf } from "../avro/resolution.ts"
import { parseDefinition, type Type } from "../avro/type.ts"
import { hasTimes } from "../avro/units.ts"
import { Doubts } from "../doubts.ts"
import { definitionOf } from "../effectSchema/avroDefinition.ts"
import { makeEffectfulEncoder, makeEffectfulParser, type Services } from "../effectSchema/effectfulParser.ts"
import { memoize, onTheWire } from "../effectSchema/members.ts"
import { makeSchemaEncoder } from "../effectSchema/schemaEncoder.ts"
import { otherCopyNote, schemaErrorOf } from "../effectSchema/schemaError.ts"
import { makeParser } from "../effectSchema/schemaParser.ts"
import { type Format, unwritableOf } from "../effectSchema/unwritable.ts"
import { onceUsedOften } from "../generated/onceUsedOften.ts"
import { shapeOf } from "../generated/shape.ts"
import { gaveUp } from "../generated/source.ts"
import { Budget, spendOnDecoding } from "../memory/decodeLimit.ts"
import { makeEncode } from "../memory/pooledEncoding.ts"
import {
  failDecoding,
  failEncoding,
  inField,
  isAsyncStep,
  isStackOverflow,
  Mismatch,
  mismatch,
  problemOf,
  tombstone
} from "../mismatch.ts"
import { type Checked, type FormatOptions } from "../options.ts"
import { utf8 } from "../plainData.ts"
import { encodeNeedsTopic, errorAt, type Finding, refusal, type Versions, withRules } from "../registry/topicRules.ts"
import { type DecodeContext, perSchema, registerOf, type SchemaInfo } from "../schemaInfo.ts"
import { withExactCases } from "../unions/unionCases.ts"
import { unknownCaseInJson, withUnknownCase } from "../unions/unknownCase.ts"
import { jsonFormOf } from "./effectForm.ts"
import { findingsOf, hasCounts } from "./fit.ts"
import { ForeignReader, toJavaForms } from "./foreign.ts"
import { generateJsonReader } from "./generatedReader.ts"
import { generateJsonWriter } from "./generatedWriter.ts"
import { jsonTypeOf, jsonTypesOf } from "./generic.ts"
import { hiddenClassesOf } from "./hiddenClasses.ts"
import { stringify } from "./longIntegers.ts"
import { hasRiskyNumber, jsonText, parseExactly, spendOnJson } from "./text.ts"
import { timeConflictsOf } from "./timeConflicts.ts"
import { type Level, type ValueCheck, valueCheckOf } from "./valueCheck.ts"

/**
 * How a JSON codec describes itself to the broker, and which JSON it writes.
 *
 * @category models
 */
export interface JsonOptions extends FormatOptions {
  /**
   * The name of the record in the definition. Default: the schema's identifier or class name, else `Record`. If the definition is a list
   * of named types, it chooses one of their records, and has no default.
   */
  readonly name?: string | undefined
  /** The Avro namespace of the records in the definition. For a Java class it is the package. Default none. */
  readonly namespace?: string | undefined
  /**
   * The Avro definition to register. Default: derived from the Effect Schema, or with `register: false` the topic's.
   * `false`: use no definition at all.
   */
  readonly definition?: AvroDefinition | false | undefined
  /**
   * Whether a `BigInt`, a `BigDecimal` and a `Date` are defined and written as Java's `long`, `BigDecimal` and times.
   * Otherwise they are text. Default `false`, and `true` with `register: false`.
   */
  readonly javaForms?: boolean | undefined
}

/** The `avro` annotations of a derived definition. */
type Annotations = Array<{ readonly path: string; readonly isIgnored: boolean }>

/** A suspended member counts without a look at it, because it may refer to a constant that is defined later. */
const isUnionOfStructs = (ast: SchemaAST.AST): boolean => {
  const wire = onTheWire(ast)
  return wire._tag === "Union" &&
    wire.types.some((it) => ["Objects", "Suspend"].includes(onTheWire(it)._tag) || isUnionOfStructs(it))
}

const derivedDefinition = (schema: Schema.Top, options: JsonOptions, doubts: Doubts, found: Annotations): unknown => {
  try {
    return definitionOf(schema.ast, "JSON", {
      ...options,
      onAnnotation: (path, isIgnored) => found.push({ path, isIgnored })
    })
  } catch (thrown) {
    if (!(thrown instanceof Mismatch) && !isStackOverflow(thrown)) throw thrown
    const isAtTop = thrown instanceof Mismatch && thrown.path === ""
    const isUnion = isAtTop && isUnionOfStructs(schema.ast)
    // Only a struct can have a definition, so a top-level list or string without one gets no warning.
    if (isAtTop && !isUnion && options.javaForms !== true) return undefined
    const problem = isUnion ? "a JSON definition can't describe a union" : problemOf(thrown)
    const note = problem.includes("Avro") ? " (Pulsar describes JSON in Avro's terms)" : ""
    const cure = isUnion ? `. On a new topic, Codec.avro(schema, { envelope: "event" }) is checked` : ""
    doubts.warnOnEachTopic(
      `no schema is registered: ${problem}${note}. The messages are still JSON, but the broker can't check a change ` +
        `of their fields, and refuses the producer if it enforces schemas. To accept that, set definition: false${cure}`
    )
    return undefined
  }
}

const ignoredAnnotation =
  "the annotation avro is ignored; put it behind the last check, or remove it to keep the definition"

const schemaInfoOf = (
  schema: Schema.Top,
  options: JsonOptions,
  doubts: Doubts,
  found: Annotations
): SchemaInfo | undefined => {
  if (options.definition === false || (options.definition === undefined && options.register === false)) return undefined
  const definition = options.definition ?? derivedDefinition(schema, options, doubts, found)
  if (definition === undefined) return undefined
  const data = dataOfDefinition(definition as AvroDefinition, options.name)
  const { name } = parseDefinition(data) as { readonly name?: unknown }
  return {
    type: "JSON",
    name: typeof name === "string" ? name : "JSON",
    data,
    properties: {},
    ...registerOf(options)
  }
}

const typeOf = perSchema((schema): Type | undefined =>
  schema.type === "JSON" ? jsonTypeOf(schema.data) : mismatch(`the schema is ${schema.type}, and not JSON`)
)

/** Like `JSON.parse`, but returns undefined for invalid JSON. */
const parse = (text: string): unknown => {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Whether a thrown value becomes a typed error. Anything else is a defect of the schema's own code. */
const isExpected = (thrown: unknown): boolean =>
  thrown instanceof Mismatch || isStackOverflow(thrown) || isAsyncStep(thrown)

const failWriting = (thrown: unknown): Effect.Effect<never, EncodeError> => {
  if (!isExpected(thrown)) throw thrown
  return failEncoding("the value doesn't fit its schema", thrown)
}

const failReading = (thrown: unknown): Effect.Effect<never, DecodeError> => {
  if (!isExpected(thrown)) throw thrown
  return failDecoding(
    isAsyncStep(thrown) ? "the message can't be read as JSON" : "the message doesn't fit its schema",
    thrown
  )
}

/** With `services`, the schema runs in the calling fiber, and no code is generated. */
export const makeJson = <A, I>(
  schema: Schema.Codec<A, I, unknown, unknown>,
  options: Checked<JsonOptions>,
  services?: Services
) => {
  const doubts = new Doubts(services === undefined ? "Codec.json" : "Codec.effectful")
  const note = otherCopyNote(schema)
  const maxSize = options.maxDecodedSize
  const { javaForms = options.register === false } = options
  const annotations: Annotations = []
  const schemaInfo = schemaInfoOf(schema, options, doubts, annotations)
  const own = schemaInfo && typeOf(schemaInfo)
  if (own !== undefined) warnOfIgnoredTypes(own, doubts)
  const takesDefinition = options.register === false && options.definition === undefined
  const needsSchema = options.register === false && options.definition !== false
  // Always use the slower, exact JSON reader for Kafka Connect's messages: their base64 decimals can look like plain digits,
  // and would be misread without an error.
  const isAlwaysExact = needsSchema || javaForms ||
    (schemaInfo !== undefined && utf8.decode(schemaInfo.data).includes("connect.name"))

  const prepare = () => {
    const json = Schema.make<Schema.Codec<A, Schema.Json>>(withExactCases(jsonFormOf(schema), "JSON", doubts))
    const text = Schema.fromJsonString(json)
    return {
      ast: json.ast,
      textAst: text.ast,
      toJson: makeSchemaEncoder(json),
      toText: makeSchemaEncoder(text),
      fromJson: makeParser<A>(json.ast),
      fromText: makeParser<A>(text.ast)
    }
  }
  // A suspended schema may refer to a constant that is defined after the codec. So inspect the schema only at the first use.
  let prepared: ReturnType<typeof prepare> | undefined
  const steps = () => prepared ??= prepare()
  let faults: ReadonlyArray<Finding> | undefined
  const writeFaults = () =>
    faults ??= own === undefined ? [] : [
      ...annotations.flatMap(({ isIgnored, path }) => isIgnored ? errorAt(path, ignoredAnnotation) : []),
      ...findingsOf(schema.ast, own, { use: "own", javaForms })
    ]

  const effectfulSteps = memoize((services: Services) => ({
    toJson: makeEffectfulEncoder<Schema.Json>(steps().ast, services),
    toText: makeEffectfulEncoder<string>(steps().textAst, services),
    fromJson: makeEffectfulParser<A>(steps().ast, services),
    fromText: makeEffectfulParser<A>(steps().textAst, services)
  }))

  const writeGenerated = onceUsedOften(
    doubts,
    () => javaForms ? undefined : generateJsonWriter(shapeOf(steps().ast, "write"))
  )
  const readGenerated = onceUsedOften(
    doubts,
    () => isAlwaysExact || services !== undefined ? undefined : generateJsonReader(shapeOf(steps().ast, "read"))
  )

  const isDefined = options.definition !== undefined || options.register === false

  const encoded = (result: Result.Result<string, Issue>): Effect.Effect<string, EncodeError> => {
    if (Result.isSuccess(result)) return doubts.logBefore(Effect.succeed(result.success))
    const cause = schemaErrorOf(result.failure)
    return Effect.fail(new EncodeError({ message: `the value doesn't fit its schema${note}: ${cause}`, cause }))
  }

  // A derived definition has a `long` only where the schema itself demands a safe integer. `toJavaForms` has checks of its own.
  const level: Level = javaForms ? "classes" : isDefined ? "names" : annotations.length > 0 ? "integers" : "classes"

  const encodeBy = (
    type: Type | undefined,
    readers?: Versions,
    values = type && valueCheckOf(type, jsonTypesOf(readers), level)
  ) => {
    /** Effect's own conversion to text starts a fiber, so it only describes a value for which this gives undefined. */
    const textOf = (json: Schema.Json): string | undefined => {
      values?.check(json)
      return stringify(javaForms ? toJavaForms(json, schema.ast, type) : json)
    }
    if (services !== undefined) {
      const encode = Effect.fnUntraced(
        function*(value: A) {
          const json = yield* effectfulSteps(services).toJson(value)
          if (Result.isFailure(json)) return Result.fail(json.failure)
          const text = textOf(json.success)
          return text === undefined ? yield* effectfulSteps(services).toText(value) : Result.succeed(text)
        },
        Effect.flatMap(encoded),
        Effect.catchDefect(failWriting)
      )
      return makeEncode((value: A) => writeFaults().length > 0 ? refusal(writeFaults()) : encode(value))
    }
    let ofValues: { readonly check: ValueCheck["check"] | undefined } | undefined
    return makeEncode((value: A): Effect.Effect<string | Uint8Array, EncodeError> => {
      try {
        if (writeFaults().length > 0) return refusal(writeFaults())
        const bytes = writeGenerated(value)
        if (bytes !== gaveUp) {
          if (values !== undefined) {
            ofValues ??= { check: values.ofValues(shapeOf(steps().ast, "write")) }
            if (ofValues.check === undefined) values.check(parse(utf8.decode(bytes)))
            else ofValues.check(value)
          }
          return doubts.logBefore(Effect.succeed(bytes))
        }
        return encoded(Result.flatMap(steps().toJson(value), (json) => {
          const text = textOf(json)
          return text === undefined ? steps().toText(value) : Result.succeed(text)
        }))
      } catch (thrown) {
        return failWriting(thrown)
      }
    })
  }

  /** Each decoding attempt gets its own memory budget, because a failed attempt leaves only garbage. */
  const withBudget = (bytes: Uint8Array, toJson: (budget: Budget) => unknown) => {
    const budget = new Budget(bytes, maxSize)
    const isMeasured = Budget.measures(bytes, maxSize)
    if (isMeasured) spendOnJson(budget, bytes)
    const value = toJson(budget)
    if (isMeasured) spendOnDecoding(budget, value, schema.ast)
    return value
  }

  const mayBePlain = (text: string): boolean => !isAlwaysExact && !hasRiskyNumber(text)

  const plainJson = (bytes: Uint8Array, text: string): unknown => withBudget(bytes, () => parse(text))

  const exactJson = (bytes: Uint8Array, text: string, writer: SchemaInfo | undefined): unknown => {
    const written = needsSchema && writer !== undefined ? typeOf(writer) : own
    return withBudget(bytes, (budget) => {
      let exact: unknown
      try {
        exact = parseExactly(text, budget)
      } catch (thrown) {
        if (budget.isSpent) throw thrown
        // The exact parser failed, so fall back to `JSON.parse`. It allows deeper nesting, and for invalid JSON Effect then
        // gives the error text.
        return parse(text)
      }
      return new ForeignReader(budget, javaForms, isDefined).read(exact, schema.ast, written, own)
    })
  }

  /** Runs the schema. For invalid JSON it gets the text, so that Effect describes the error. */
  const runSchema = <B>(
    parsers: Record<"fromJson" | "fromText", (input: unknown) => B>,
    json: unknown,
    text: string
  ): B => json === undefined ? parsers.fromText(text) : parsers.fromJson(json)

  const decoded = (result: Result.Result<A, Issue>): Effect.Effect<A, DecodeError> => {
    if (Result.isSuccess(result)) return doubts.logBefore(Effect.succeed(result.success))
    const cause = schemaErrorOf(result.failure)
    return Effect.fail(new DecodeError({ message: `the message doesn't fit its schema${note}: ${cause}`, cause }))
  }

  const read = (bytes: Uint8Array, text: string, writer: SchemaInfo | undefined): Effect.Effect<A, DecodeError> => {
    try {
      if (mayBePlain(text)) {
        const result = runSchema(steps(), plainJson(bytes, text), text)
        if (Result.isSuccess(result)) return decoded(result)
      }
      return decoded(runSchema(steps(), exactJson(bytes, text, writer), text))
    } catch (thrown) {
      return failReading(thrown)
    }
  }

  const readEffectfully = services &&
    Effect.fnUntraced(
      function*(bytes: Uint8Array, text: string, writer: SchemaInfo | undefined) {
        const parsers = effectfulSteps(services)
        if (mayBePlain(text)) {
          const result = yield* runSchema(parsers, plainJson(bytes, text), text)
          if (Result.isSuccess(result)) return result
        }
        return yield* runSchema(parsers, exactJson(bytes, text, writer), text)
      },
      Effect.flatMap(decoded),
      Effect.catchDefect(failReading)
    )

  const decode = (bytes: Uint8Array | null, context?: DecodeContext): Effect.Effect<A, DecodeError> => {
    if (bytes === null) return Effect.fail(tombstone)
    const value = Budget.measures(bytes, maxSize) ? gaveUp : readGenerated(bytes)
    if (value !== gaveUp) return doubts.logBefore(Effect.succeed(value as A))
    let text: string
    try {
      text = jsonText.decode(bytes)
    } catch (cause) {
      return Effect.fail(new DecodeError({ message: "the message is not UTF-8 text", cause }))
    }
    return Effect.mapErrorEager(
      (readEffectfully ?? read)(bytes, text, context?.schema),
      (error) => withUnknownCase(error, () => unknownCaseInJson(plainJson(bytes, text), schema.ast))
    )
  }

  const findingsFor = (use: "read" | "write", stored: SchemaInfo): ReadonlyArray<Finding> => {
    const type = typeOf(stored)
    return type === undefined ? [] : findingsOf(schema.ast, type, { use, javaForms, own })
  }

  const unitConflicts = (stored: SchemaInfo) => {
    const type = typeOf(stored)
    const conflicts = own && type ? timeConflictsOf(schema.ast, own, type, javaForms) : []
    return conflicts.map((it) => ({ ...it, isDefault: false }))
  }
  // With a given definition the Effect Schema can't be inspected yet, so any `long` may be a time.
  const mayHaveTimes = own !== undefined && options.register !== false && (hasTimes(own) ||
    (options.definition === undefined
      ? hasCounts(schema.ast)
      : meetingsOf(own, own).some(({ from }) => from?.kind === "long")))

  const jsonFormat: Format = {
    formOf: (ast) => jsonFormOf(Schema.make(ast)),
    writerOf: (ast, type) => {
      const values = valueCheckOf(type, [], level)
      return (json) => (values?.check(json), javaForms && toJavaForms(json, ast, type))
    }
  }

  const parts = {
    contentType: "application/json",
    schemaInfo,
    needsSchema: needsSchema || undefined,
    encode: takesDefinition ? encodeNeedsTopic<A>() : encodeBy(own),
    decode
  }
  return withRules(parts, {
    takesDefinition,
    writeFaults,
    unwritable: (stored) => {
      const type = stored === undefined ? own : typeOf(stored)
      return [...hiddenClassesOf(schema.ast), ...type === undefined ? [] : unwritableOf(schema.ast, type, jsonFormat)]
    },
    onTopic: doubts.onTopic,
    readFindings: (writer) => findingsFor("read", writer),
    writeBy: (stored, readers) => {
      const [finding] = findingsFor("write", stored)
      if (finding !== undefined) throw inField(finding.path, new Mismatch(finding.message))
      return { encode: encodeBy(typeOf(stored), readers), schemaInfo: stored }
    },
    checkedBy: (values) => ({ encode: encodeBy(own, [], values) }),
    unitConflicts: mayHaveTimes ? unitConflicts : undefined,
    inUnitsOf: own && ((_stored, _versions, readers) => ({ encode: encodeBy(own, readers) }))
  })
}
