/**
 * The Avro codec: it writes by its own definition, and reads by the definition of each message's writer.
 *
 * Without the writer's schema the codec refuses a message. Avro bytes read by another schema give wrong values, and no error.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import type { AST } from "effect/SchemaAST"
import { DecodeError } from "../../PulsarError.ts"
import { Doubts } from "../doubts.ts"
import { definitionOf } from "../effectSchema/avroDefinition.ts"
import { makeEffectfulEncoder, makeEffectfulParser, type Services } from "../effectSchema/effectfulParser.ts"
import { makeSchemaEncoder } from "../effectSchema/schemaEncoder.ts"
import { otherCopyNote, schemaErrorOf } from "../effectSchema/schemaError.ts"
import { makeParser, type Parse } from "../effectSchema/schemaParser.ts"
import { type Format, unwritableOf } from "../effectSchema/unwritable.ts"
import { onceUsedOften } from "../generated/onceUsedOften.ts"
import { shapeOf } from "../generated/shape.ts"
import { gaveUp } from "../generated/source.ts"
import { Budget, spendOnDecoding } from "../memory/decodeLimit.ts"
import { makeEncode } from "../memory/pooledEncoding.ts"
import { failDecoding, failEncoding, mismatch, tombstone } from "../mismatch.ts"
import { type Checked, type FormatOptions } from "../options.ts"
import { formatJson, parseJsonKeepingNumbers, type PlainObject } from "../plainData.ts"
import {
  encodeNeedsTopic,
  type Finding,
  refusal,
  unlessBroken,
  type Versions,
  withRules
} from "../registry/topicRules.ts"
import { type DecodeContext, hasJsr310, javaProperties, perSchema, registerOf, type SchemaInfo } from "../schemaInfo.ts"
import { type NamedStructs, withExactCases } from "../unions/unionCases.ts"
import { withUnknownCase } from "../unions/unknownCase.ts"
import { type BindOptions, bindType } from "./binding.ts"
import { generateAvroReader } from "./generatedReader.ts"
import { generateAvroWriter } from "./generatedWriter.ts"
import { type AvroDefinition, dataOfDefinition } from "./givenDefinition.ts"
import { warnOfIgnoredTypes } from "./ignoredTypes.ts"
import { valueChecksOf } from "./javaClasses.ts"
import { findingsOf, makeRead, makeReader, type MessageReader } from "./reader.ts"
import { canRead } from "./resolution.ts"
import { parseDefinition, parseType, type Type } from "./type.ts"
import { definitionInUnits, hasTimes, jsr310Units, unitConflictsOf, unitsOfVersions } from "./units.ts"
import { unknownCaseInAvro } from "./unknownCase.ts"
import { makeWriteOf, makeWriter } from "./writer.ts"

/**
 * The options of `Codec.avro`.
 *
 * @category models
 */
export interface AvroOptions extends FormatOptions {
  /**
   * The record's name. Default: the schema's identifier or class name, else `Record`. If the definition is a list of named types, it
   * chooses one of their records, and has no default.
   */
  readonly name?: string | undefined
  /** The namespace of the records; for a Java class its package. Default none. */
  readonly namespace?: string | undefined
  /**
   * The definition to register and to encode with. Default: derived from the Effect Schema, or with `register: false`
   * the topic's definition.
   */
  readonly definition?: AvroDefinition | undefined
  /**
   * Whether a `Date` is written in milliseconds, like Java's `withJSR310ConversionEnabled`. Default: a producer follows the
   * topic's schema. A `Date` takes the unit that the topic has for its field, and a field that is new to the topic follows the
   * setting of the latest version. On a new topic it is `false`, which means microseconds.
   */
  readonly jsr310?: boolean | undefined
  /** Java's `withAlwaysAllowNull`: the definition lets text, bytes, times, lists, maps and records be null. Default `true`. */
  readonly alwaysAllowNull?: boolean | undefined
  /**
   * Decodes a message without a schema version with the codec's definition. Default `false`: such a message is
   * undecodable.
   */
  readonly assumeOwnSchema?: boolean | undefined
  /** Wraps each value in a record with one field of this name, because brokers refuse a top-level union. A given definition must have that field. Default none. */
  readonly envelope?: string | undefined
}

/** The size of the header that Kafka Connect leaves before the Avro value. */
export const headerSizeOf = ({ properties }: SchemaInfo): number => {
  const offset = properties.__AVRO_READ_OFFSET__ ?? "0"
  return /^\d+$/.test(offset) ? Number(offset) : mismatch(`__AVRO_READ_OFFSET__ of its writer's schema is no number`)
}

const typeOf = (schema: SchemaInfo): Type =>
  schema.type === "AVRO" ? parseType(schema.data) : mismatch(`its writer's schema is ${schema.type}`)

/** No type for a version that is no Avro, or that can't be parsed here. */
const avroTypesOf = (schema: SchemaInfo | undefined): ReadonlyArray<Type> =>
  schema?.type === "AVRO" ? unlessBroken(() => [typeOf(schema)]) : []

/** Reads the messages of a writer's schema as plain values. */
export const avroReaderOf = (schema: SchemaInfo, doubts: Doubts): MessageReader => {
  const type = typeOf(schema)
  warnOfIgnoredTypes(type, doubts)
  return makeReader(makeRead(type, type, doubts), headerSizeOf(schema))
}

const withoutWriter = (context: DecodeContext | undefined) =>
  new DecodeError({
    message: context === undefined || context.schemaVersion !== undefined
      ? "Avro needs the writer's schema: call decode(bytes, { schema }); a wrapper passes on the context and needsSchema"
      : "the message has no schema version, so its Avro definition is unknown; " +
        "set assumeOwnSchema if its writer used the codec's definition"
  })

type AnySchema = Schema.Codec<unknown, unknown>

const valueOf = (result: ReturnType<Parse<unknown>>): unknown => {
  if (Result.isFailure(result)) throw schemaErrorOf(result.failure)
  return result.success
}

const attempt = <A, E>(run: () => A, fail: (thrown: unknown) => Exit.Exit<never, E>): Exit.Exit<A, E> => {
  try {
    return Exit.succeed(run())
  } catch (thrown) {
    return fail(thrown)
  }
}

/** The conversions between the user's values and the encoded side of the Effect Schema. */
const conversionsOf = (schema: AnySchema | undefined, doubts: Doubts, namedStructs: NamedStructs) => {
  if (schema === undefined) return { ast: undefined, toEncoded: Result.succeed, fromEncoded: Result.succeed }
  const exact = Schema.make<AnySchema>(withExactCases(schema.ast, "AVRO", doubts, namedStructs))
  return { ast: exact.ast, toEncoded: makeSchemaEncoder(exact), fromEncoded: makeParser(exact.ast) }
}

/** For a trial, whose warnings would be about no message. */
const unheard = () => new Doubts("")

const avroFormat: Format = {
  formOf: (ast) => ast,
  writerOf: (_, type) => makeWriter(type, makeWriteOf(unheard(), false, valueChecksOf(type, [])))
}

/** The codec's own Avro definition. Undefined for a codec that uses the topic's. */
const ownDefinition = (given: AvroDefinition | undefined, schema: AnySchema | undefined, options: AvroOptions) => {
  if (given === undefined && options.register === false) return undefined
  const { envelope, name } = options
  const data = given === undefined
    ? new TextEncoder().encode(formatJson(definitionOf(schema!.ast, "AVRO", options)))
    : dataOfDefinition(given, name)
  const parsed = parseType(data)
  if (parsed.kind === "union") {
    mismatch(`brokers refuse a union at the top; put it into a record with the option envelope: "event"`)
  }
  if (envelope !== undefined && !(parsed.kind === "record" && parsed.fields.some((it) => it.name === envelope))) {
    mismatch(
      `the definition has no field ${envelope}, which the option envelope names; leave that option out, or add the field`
    )
  }
  const info: SchemaInfo = { type: "AVRO", name: "", data, properties: javaProperties(options), ...registerOf(options) }
  return { info, parsed }
}

/** With `services`, the schema runs in the calling fiber, and no code is generated. */
export const makeAvro = (source: Schema.Top | AvroDefinition, options: Checked<AvroOptions>, services?: Services) => {
  const { envelope } = options
  const inner = Schema.isSchema(source) ? source as AnySchema : undefined
  const schema = inner && envelope !== undefined ? Schema.Struct({ [envelope]: inner }) as AnySchema : inner
  const given = schema === undefined ? source as AvroDefinition : options.definition
  const doubts = new Doubts(services === undefined ? "Codec.avro" : "Codec.effectful")
  const note = inner === undefined ? "" : otherCopyNote(inner)
  const maxSize = options.maxDecodedSize
  const hasUnit = options.jsr310 !== undefined
  const isOwned = options.register !== false
  const namedStructs = new Set<AST>()
  const bind = (type: Type, origin: BindOptions["origin"], more?: Partial<BindOptions>): Type => {
    warnOfIgnoredTypes(type, doubts)
    const onNamed = origin === "read" ? undefined : (struct: AST) => namedStructs.add(struct)
    return schema === undefined
      ? type
      : bindType(type, schema.ast, { origin, doubts, hasUnit, isOwned, onNamed, ...more })
  }
  const own = ownDefinition(given, schema, options)
  const origin = given === undefined ? "derived" : "given"
  const faults: Array<Finding> = []
  const type = own &&
    bind(own.parsed, origin, { keepsCounts: isOwned && !options.strict, onFault: (fault) => faults.push(fault) })
  const { ast, fromEncoded, toEncoded } = conversionsOf(schema, doubts, namedStructs)
  const effectful = ast && services &&
    { toEncoded: makeEffectfulEncoder(ast, services), fromEncoded: makeEffectfulParser(ast, services) }
  const wrap = (value: unknown) => envelope === undefined ? value : { [envelope]: value }
  const unwrap = (whole: unknown) => envelope === undefined ? whole : (whole as PlainObject)[envelope]
  const failWriting = (thrown: unknown) => failEncoding(`the value doesn't fit its schema${note}`, thrown)
  const failReading = (thrown: unknown, bytes: Uint8Array, writer: SchemaInfo): Exit.Exit<never, DecodeError> =>
    Exit.mapError(
      failDecoding(`the message can't be read as AVRO${note}`, thrown),
      (error) => withUnknownCase(error, () => readerOf(writer).unknownCaseIn(bytes))
    )

  const encodeBy = (type: Type, readers: Versions = [], checksDefaults = isOwned) => {
    const checks = valueChecksOf(type, readers.flatMap(avroTypesOf))
    const writeOf = makeWriteOf(doubts, checksDefaults, checks)
    const write = makeWriter(type, writeOf)
    if (faults.length > 0) return () => refusal(faults)
    if (effectful !== undefined) {
      return makeEncode((value: unknown) =>
        Effect.flatMap(
          effectful.toEncoded(wrap(value)),
          (result) => doubts.logBefore(attempt(() => write(valueOf(result)), failWriting))
        )
      )
    }
    const writeGenerated = onceUsedOften(
      doubts,
      () => ast && generateAvroWriter(shapeOf(ast, "write"), type, writeOf, checks)
    )
    return makeEncode((value: unknown) => {
      try {
        const whole = wrap(value)
        const bytes = writeGenerated(whole)
        return doubts.logBefore(Exit.succeed(bytes === gaveUp ? write(valueOf(toEncoded(whole))) : bytes))
      } catch (thrown) {
        return doubts.logBefore(failWriting(thrown))
      }
    })
  }

  const typesFor = (writer: SchemaInfo): [written: Type, wanted: Type] => {
    const written = typeOf(writer)
    return [written, type ?? bind(written, "read")]
  }
  const readerOf = perSchema((writer) => {
    const [written, wanted] = typesFor(writer)
    warnOfIgnoredTypes(written, doubts)
    const [read, offset] = [makeRead(written, wanted, doubts), headerSizeOf(writer)]
    const readEncoded = makeReader(read, offset)
    const readGenerated = onceUsedOften(doubts, () => ast && generateAvroReader(shapeOf(ast, "read"), read, offset))
    const encoded = (bytes: Uint8Array): unknown => {
      const budget = new Budget(bytes, maxSize)
      const value = readEncoded(bytes, budget)
      if (schema !== undefined && Budget.measures(bytes, maxSize)) spendOnDecoding(budget, value, schema.ast)
      return value
    }
    const decoded = (bytes: Uint8Array): unknown => {
      const value = Budget.measures(bytes, maxSize) ? gaveUp : readGenerated(bytes)
      return value === gaveUp ? valueOf(fromEncoded(encoded(bytes))) : value
    }
    let readPlain: MessageReader | undefined
    const unknownCaseIn = (bytes: Uint8Array) => {
      readPlain ??= makeReader(makeRead(written, written, unheard()), offset)
      return unknownCaseInAvro(readPlain(bytes, new Budget(bytes, maxSize)), written, wanted)
    }
    return { encoded, decoded, unknownCaseIn }
  })

  const read = (bytes: Uint8Array, writer: SchemaInfo): Effect.Effect<unknown, DecodeError> => {
    if (effectful !== undefined) {
      const fail = (thrown: unknown) => failReading(thrown, bytes, writer)
      return attempt(() => readerOf(writer).encoded(bytes), fail).pipe(
        Effect.flatMap(effectful.fromEncoded),
        Effect.flatMap((result) => doubts.logBefore(attempt(() => unwrap(valueOf(result)), fail)))
      )
    }
    try {
      return Exit.succeed(unwrap(readerOf(writer).decoded(bytes)))
    } catch (thrown) {
      return failReading(thrown, bytes, writer)
    }
  }

  return withRules({
    contentType: "application/avro",
    schemaInfo: own?.info,
    needsSchema: true,
    encode: type === undefined ? encodeNeedsTopic() : encodeBy(type),
    decode: (bytes: Uint8Array | null, context?: DecodeContext): Effect.Effect<unknown, DecodeError> => {
      if (bytes === null) return Effect.fail(tombstone)
      const isAssumed = options.assumeOwnSchema === true && context?.schemaVersion === undefined
      const writer = context?.schema ?? (isAssumed ? own?.info : undefined)
      return writer === undefined ? Effect.fail(withoutWriter(context)) : doubts.logBefore(read(bytes, writer))
    }
  }, {
    takesDefinition: own === undefined,
    writeFaults: () => faults,
    unwritable: (stored) => {
      const written = stored === undefined ? type : bind(typeOf(stored), "write", { isOwned: false })
      return schema === undefined || written === undefined ? [] : unwritableOf(schema.ast, written, avroFormat)
    },
    readFindings: (writer) => findingsOf(...typesFor(writer), doubts),
    writeBy: (stored, readers = [stored]) => {
      if (stored.type !== "AVRO") mismatch(`the topic's schema is ${stored.type}`)
      if (headerSizeOf(stored) > 0) mismatch("the topic's messages begin with a header of Kafka Connect")
      const parsed = parseType(stored.data)
      const bound = bind(parsed, "write", { isOwned: false })
      if (own !== undefined && !canRead(own.parsed, parsed)) mismatch("the topic's definition can't hold all values")
      return { encode: encodeBy(bound, readers, false), schemaInfo: stored }
    },
    unitConflicts: type !== undefined && hasTimes(type)
      ? (stored) => stored.type === "AVRO" ? unitConflictsOf(type, parseType(stored.data)) : []
      : undefined,
    inUnitsOf: own && ((stored, versions = [], readers) => {
      const json = parseDefinition(own.info.data, parseJsonKeepingNumbers)
      const known = unitsOfVersions(type!, hasTimes(type!) ? [stored, ...versions].flatMap(avroTypesOf) : [])
      const [latest] = versions
      // A version without times may be that of a writer that couldn't look at the topic, such as an outbox.
      const followsJsr310 = latest?.type === "AVRO" &&
        (hasJsr310(latest) || (hasJsr310(stored) && !avroTypesOf(latest).some(hasTimes)))
      const added = followsJsr310 ? [...jsr310Units(type!, known)] : []
      const changed = definitionInUnits(json, own.parsed, new Map([...known, ...added]))
      const data = changed === json ? own.info.data : new TextEncoder().encode(formatJson(changed))
      const properties = javaProperties({
        ...options,
        jsr310: options.jsr310 ?? (hasJsr310(stored) || added.length > 0)
      })
      return {
        schemaInfo: { ...own.info, data, properties },
        encode: encodeBy(bind(parseType(data), origin), readers)
      }
    })
  })
}
