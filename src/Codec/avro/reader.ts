/**
 * Reads Avro bytes of a writer's type as values of a reader's type, by Java's rules of schema resolution.
 *
 * A pair of types compiles to a tree of closures, without code generation. A pair that can't be resolved fails when a
 * message reaches it, so other messages of the same version are read. Times and decimals keep the writer's meaning.
 */
import type { Doubts } from "../doubts.ts"
import { literalsOf } from "../effectSchema/members.ts"
import { Budget, sizes } from "../memory/decodeLimit.ts"
import { mismatch, pathTo } from "../mismatch.ts"
import { losesDigits, tooManyDigits } from "../plainData.ts"
import { errorAt, type Finding, warningAt } from "../registry/topicRules.ts"
import { type Mark, marked } from "../unions/unionCases.ts"
import { Input } from "./binary.ts"
import { boxFor } from "./binding.ts"
import { encodeDefault } from "./defaults.ts"
import type { Step } from "./generatedFields.ts"
import { nanosPerMilli, rescale } from "./logicalTypes.ts"
import type { Read, ReadCount } from "./readValues.ts"
import * as Values from "./readValues.ts"
import { branchFor, hasName, isReadable, pairFields } from "./resolution.ts"
import {
  branchesOf,
  type BytesType,
  describe,
  type EnumType,
  type Field,
  type IntegerType,
  isDecimal,
  nameOf,
  recordsOf,
  type RecordType,
  source,
  type Type,
  unitOf
} from "./type.ts"
import { caseFor, isSameWord } from "./unionPairing.ts"

const withoutScale = "the writer's bytes have no valid scale, so their number is unknown; use Schema.Uint8Array"

const withoutUnit = "the writer's number has no unit of time; " +
  `use Schema.DateFromMillis, or annotate the Date with { avro: { type: "long", logicalType: "timestamp-micros" } }`

/**
 * Whether a number is a time from 1973 to 3237 in microseconds. In any other unit, such times fall outside this range.
 */
const mayBeMicros = (count: number | bigint): boolean =>
  Math.abs(Number(count)) >= 1e14 && Math.abs(Number(count)) < 4e16

/** Whether a number is a plausible time in milliseconds: before the year 10000, or exactly the limit of a `Date`. */
const mayBeMillis = (count: number | bigint): boolean =>
  Math.abs(Number(count)) < 2.54e14 || Math.abs(Number(count)) === 8.64e15

/** Whether a number is a time from 2001 to 2286 in milliseconds. In a finer unit it would be before May 1970. */
const looksLikeMillis = (count: number | bigint): boolean => count >= 1e12 && count < 1e13

const readExactly: Read = (input) => {
  const count = input.readLong()
  return typeof count === "bigint" && losesDigits(String(count)) ? mismatch(tooManyDigits) : Number(count)
}

/**
 * Finds the branch of the reader's union for a written time or decimal: the branch that is a time or decimal too. Avro's
 * own rules would choose a plain number or bytes.
 */
const branchByMeaning = (writer: Type, wanted: Type): Type | undefined => {
  // A derived definition turns the union member `{ _tag: "bytes", value }` into a record. If such a record wraps the writer's
  // type, match no branch here, so that the record gets the value.
  const isBoxed = ({ member }: Type) => member !== undefined && boxFor(writer, [member]) !== undefined
  const hasOwnBranch = branchesOf(wanted).some(({ kind }) => kind === writer.kind)
  if (!hasOwnBranch && recordsOf(wanted).some(isBoxed)) return undefined
  const meaningOf = (type: Type) => isDecimal(type) ? "decimal" : unitOf(type)?.since
  const alike = wanted.kind === "union" && wanted.isBound && meaningOf(writer) !== undefined
    ? wanted.branches.filter((branch) => !branch.isUnwanted && meaningOf(branch) === meaningOf(writer))
    : []
  return branchFor(writer, alike) ?? branchFor(writer, branchesOf(wanted))
}

const adapted = (read: Read, { adapter }: Type): Read =>
  adapter === undefined ? read : Values.costing(sizes.object, (input) => adapter.fromAvro(read(input)))

/**
 * The mark to put on a decoded record or map, so that the Effect Schema or a later write knows its union branch. Undefined
 * if the value alone shows its branch.
 */
const markFor = (branch: Type, union: Type): Mark | undefined => {
  if (union.kind !== "union" || (branch.kind !== "record" && branch.kind !== "map")) return undefined
  if (union.isBound) return union.members?.[union.branches.indexOf(branch)]?.node
  return union.branches.some((it) => it !== branch && (it.kind === "record" || it.kind === "map"))
    ? nameOf(branch)
    : undefined
}

/** If a field names a union's case, each written record may be each of the reader's, and each such pair needs code of its own. */
const maxGeneratedPairs = 64

class Resolver {
  /**
   * Caches the read functions of named types, by writer's type and reader's type, because a named type may occur many
   * times.
   */
  private readonly known = new Map<Type, Map<Type | undefined, Read>>()
  private readonly doubts: Doubts
  readonly findings: Array<Finding> = []
  /**
   * The functions that work out how each record's fields are read. They normally run at the record's first value; a
   * compatibility check runs them all at once.
   */
  readonly plans: Array<() => unknown> = []

  constructor(doubts: Doubts) {
    this.doubts = doubts
  }

  private once(writer: Type, reader: Type | undefined, make: () => Read): Read {
    const byReader = this.known.get(writer) ?? new Map<Type | undefined, Read>()
    if (!byReader.has(reader)) this.known.set(writer, byReader.set(reader, make()))
    return byReader.get(reader)!
  }

  private fail(path: string, problem: string): () => never {
    this.findings.push(errorAt(path, problem))
    return () => mismatch(problem)
  }

  resolve(written: Type, wanted: Type, path: string): Read {
    const reads = branchesOf(written).map((writer) => this.resolveBranch(writer, written, wanted, path))
    const read = written.kind === "union" ? Values.readUnion(reads) : reads[0]
    return wanted.kind === "union" ? adapted(read, wanted) : read
  }

  private resolveBranch(writer: Type, written: Type, wanted: Type, path: string): Read {
    const unreadable = (to = nameOf(wanted)) => this.fail(path, `the writer's ${nameOf(writer)} can't be read as ${to}`)
    const readAs = (reader: Type | undefined): Read => {
      if (reader === undefined || !isReadable(writer, reader)) return unreadable()
      if (reader.isUnwanted && reader.kind === "record") return unreadable("any struct of the schema")
      if (reader.isUnwanted) {
        this.findings.push(
          reader.kind !== "null"
            ? errorAt(path, `the schema has nothing for ${describe(writer)}`)
            : written.kind === "null"
            ? errorAt(path, "the field is always null, and the schema needs a value")
            : warningAt(path, "the field may be null, and the schema needs a value; use Schema.NullOr")
        )
      }
      const read = adapted(this.resolvePlain(writer, reader, path), reader)
      const mark = markFor(reader, wanted)
      return mark === undefined ? read : Values.costing(sizes.list, (input) => marked(read(input), mark))
    }
    if (written === wanted) return readAs(writer)
    if (writer.kind !== "record") return readAs(branchByMeaning(writer, wanted))
    const found = caseFor(writer, recordsOf(written), recordsOf(wanted))
    if (found === undefined) return unreadable()
    if ("field" in found) {
      const reads = new Map(
        Array.from(found.records, ([literal, record]) => [literal, this.quietly(record, writer, readAs)])
      )
      const [{ fields }] = found.records.values()
      const peek = this.peekAt(writer, fields.find(({ name }) => name === found.field)!, path)
      const isSmall = recordsOf(written).length * reads.size <= maxGeneratedPairs
      return Values.withParts(isSmall ? { kind: "choice", choose: peek, cases: reads } : undefined, (input) => {
        const literal = peek(input)
        return (reads.get(literal) ?? mismatch(`no member of the union has ${found.field}: ${String(literal)}`))(input)
      })
    }
    const read = readAs(found.record)
    if (found.isGuess !== true) return read
    const problem = `the writer's ${writer.name} is one of ${nameOf(written)}, and the reader has no case of this name`
    this.findings.push(warningAt(path, problem))
    return (input) => (this.doubts.warnAt(path, problem), read(input))
  }

  /**
   * Makes the read function for a union's record that may or may not be the written case. Only a message shows which case
   * was written, so a compatibility check doesn't report that the two records' fields differ.
   */
  private quietly(reader: RecordType, writer: RecordType, readAs: (reader: Type) => Read): Read {
    const { length } = this.plans
    const read = readAs(reader)
    const { targets, unwritten } = pairFields(writer.fields, reader.fields)
    if (unwritten.length > 0 || targets.includes(undefined)) this.plans.length = length
    return read
  }

  /** Reads one field of a record, and returns to the record's start. */
  private peekAt(writer: RecordType, field: Field, path: string): Read {
    const place = writer.fields.findIndex(({ name }) => name === field.name)
    const skips = writer.fields.slice(0, place).map(({ type }) => this.skip(type))
    const read = this.resolve(writer.fields[place].type, field.type, pathTo(path, field.name))
    const readAhead: Read = (input) => {
      for (const skip of skips) skip(input)
      return read(input)
    }
    return (input) => input.peek(readAhead)
  }

  private resolvePlain(writer: Type, reader: Type, path: string): Read {
    switch (reader.kind) {
      case "null":
      case "union":
        return () => null
      case "boolean":
        return (input) => input.readBoolean()
      case "int":
      case "long":
        return this.readInteger(writer as IntegerType, reader, path)
      case "float":
      case "double":
        if (writer.kind === "float") return (input) => input.readFloat(4)
        if (writer.kind === "double") return (input) => input.readFloat(8)
        if (reader.kind === "float") return (input) => Math.fround(Number(input.readLong()))
        return reader.kind === "double" && reader.isDerived ? readExactly : (input) => Number(input.readLong())
      case "string":
        if (writer.kind !== "bytes") return Values.readString
        if (writer.decimal !== undefined) return Values.readBytes(undefined, writer.decimal)
        return writer[source]?.logicalType === "decimal" || reader.member?.meaning === "BigDecimal"
          ? this.fail(path, withoutScale)
          : Values.readString
      case "bytes":
      case "fixed":
        return this.readBytes(writer, reader, path)
      case "enum":
        return this.once(writer, reader, () => this.readEnum(writer as EnumType, reader, path))
      case "array":
        return Values.readArray(
          this.resolve((writer as typeof reader).items, reader.items, path),
          reader.asSet ? "Set" : "array"
        )
      case "map":
        return Values.readMap(
          this.resolve((writer as typeof reader).values, reader.values, path),
          reader.asMap ? "Map" : "object"
        )
      case "record":
        return this.resolveRecord(writer as RecordType, reader, path)
    }
  }

  private readInteger(writer: IntegerType, reader: IntegerType, path: string): Read {
    const [written, wanted] = [unitOf(writer), unitOf(reader)]
    if (written !== undefined && wanted !== undefined && written.since !== wanted.since) {
      return this.fail(path, `${written.name} can't be read as ${wanted.name}`)
    }
    let read: ReadCount = writer.kind === "int" ? (input) => input.readInt() : (input) => input.readLong()
    if (written === undefined && reader.isDefaultUnit === true) {
      const [readPlain, refuse] = [read, this.fail(path, withoutUnit)]
      // The writer's schema names no time unit. Accept a number only if it is plausible as microseconds, the default unit.
      read = (input) => {
        const count = readPlain(input)
        return mayBeMicros(count) ? (this.doubts.warnAt(path, withoutUnit), count) : refuse()
      }
    }
    if (reader.keepsCount && (written ?? wanted)!.nanos === wanted!.nanos) {
      const problem = `the writer's number counts ${wanted!.name}; use Schema.Date to convert it`
      this.findings.push(warningAt(path, `the schema's number is not converted from ${wanted!.name}`))
      return Values.readCountAs((input) => {
        const count = read(input)
        return wanted!.since !== "1970" || mayBeMillis(count) ? count : mismatch(problem)
      }, reader.as)
    }
    const isFiner = written?.since === "1970" && written.nanos < nanosPerMilli
    if (isFiner && wanted === undefined && reader.member?.nanos === nanosPerMilli && reader.mayBeUnconverted) {
      const readCount = read
      const problem = `the writer's ${written.name} may be unconverted milliseconds; ` +
        "give the codec the writer's definition to read them so, or use Schema.Date to trust the unit"
      read = (input) => {
        const count = readCount(input)
        return looksLikeMillis(count) ? mismatch(problem) : count
      }
    }
    const from = (written ?? wanted)?.nanos
    const to = reader.as === "Date" ? nanosPerMilli : reader.member?.nanos ?? wanted?.nanos
    if (from === undefined || to === undefined || from === to) {
      return writer.kind === "int" && reader.as === "number" ? read : Values.readCountAs(read, reader.as)
    }
    const scale = rescale(from, to)
    return Values.readCountAs((input) => scale(read(input)), reader.as)
  }

  private readBytes(writer: Type, reader: BytesType, path: string): Read {
    const size = reader.kind === "fixed" ? reader.size : undefined
    if (reader.decimal === undefined) return Values.readBytes(size, undefined)
    if (!("decimal" in writer)) return this.fail(path, "a string can't be read as a decimal")
    if (writer.decimal === undefined && writer[source]?.logicalType === "decimal") {
      return this.fail(path, withoutScale)
    }
    return Values.readBytes(size, writer.decimal ?? reader.decimal)
  }

  private readEnum(writer: EnumType, reader: EnumType, path: string): Read {
    const lacking = writer.symbols.filter((symbol) => {
      const value = reader.symbols.includes(symbol) ? symbol : reader.default
      return value === undefined || reader.wanted?.includes(value) === false
    })
    if (lacking.length > 0) this.findings.push(errorAt(path, `the codec lacks the symbols ${lacking.join(", ")}`))
    return Values.readEnum(writer, reader)
  }

  private resolveRecord(writer: RecordType, reader: RecordType | undefined, path: string): Read {
    const plan = (): ReadonlyArray<Step> => {
      const { targets, unwritten } = pairFields(writer.fields, reader?.fields ?? [])
      return [
        ...writer.fields.map(({ name, type }, i) => {
          const target = targets[i]?.isSkipped ? undefined : targets[i]
          const read = target === undefined ? this.skip(type) : this.resolve(type, target.type, pathTo(path, name))
          return { name, read, target }
        }),
        ...unwritten.filter(({ isSkipped }) => !isSkipped).flatMap((target) => {
          const { isLeftToSchema, name } = target
          const read = this.readTag(writer, reader!, target) ??
            (isLeftToSchema ? undefined : this.readDefault(target, pathTo(path, name)))
          return read === undefined ? [] : { name, read, target }
        })
      ]
    }
    return this.once(writer, reader, () => (this.plans.push(plan), Values.readRecord(plan, writer, reader)))
  }

  /**
   * Supplies the value of a tag field that the reader has and the writer's record lacks, if the writer's record is named
   * like the tag.
   */
  private readTag(writer: RecordType, reader: RecordType, { name }: Field): Read | undefined {
    const tag = reader.member && literalsOf(reader.member).find((it) => it.name === name)?.literal
    const isNamed = tag === writer.fullName || isSameWord(tag, writer.name) ||
      (name === "_tag" && tag !== undefined && hasName(reader, writer))
    return isNamed ? () => tag : undefined
  }

  private readDefault(field: Field, path: string): Read {
    const bytes = encodeDefault(field)
    if (bytes === undefined) return this.fail(path, "the writer lacks this field, and the reader has no default for it")
    if (field.default === null && branchesOf(field.type).some((it) => it.kind === "null" && it.isUnwanted)) {
      this.findings.push(errorAt(path, "the writer lacks this field; make it optional, or give it a default"))
      return () => null
    }
    const { length } = this.findings
    const read = this.resolve(field.type, field.type, path)
    this.findings.length = length
    if (field.default === null) {
      const nothing = read(new Input(bytes, new Budget(bytes)))
      return () => nothing
    }
    return Values.costing(bytes.length, (input) => read(new Input(bytes, input.budget)))
  }

  /** Skips a value, even one that JavaScript can't represent. */
  skip(type: Type): Read {
    switch (type.kind) {
      case "int":
      case "long":
        return (input) => input.readLong()
      case "string":
      case "bytes":
        return (input) => input.skip(input.readInt())
      case "fixed":
        return (input) => input.skip(type.size)
      case "array":
        return Values.readArray(this.skip(type.items), "nothing")
      case "map":
        return Values.readMap(this.skip(type.values), "nothing")
      case "union":
        return Values.readUnion(type.branches.map((branch) => this.skip(branch)))
      case "record":
        return this.resolveRecord(type, undefined, "")
      default:
        return this.resolvePlain(type, type, "")
    }
  }
}

export type MessageReader = (bytes: Uint8Array, budget: Budget) => unknown

/** Makes the function that reads one value of the writer's type as the reader's. */
export const makeRead = (writer: Type, reader: Type, doubts: Doubts): Read =>
  new Resolver(doubts).resolve(writer, reader, "")

/**
 * Makes the reader of whole messages, which skips a header of `offset` bytes. Leftover bytes often reveal a wrong
 * schema.
 */
export const makeReader = (read: Read, offset: number): MessageReader => (bytes, budget) => {
  const input = new Input(bytes, budget)
  input.skip(offset)
  const value = read(input)
  return input.remaining === 0 ? value : mismatch(`${input.remaining} bytes are left behind the value`)
}

/** Makes a reader that only checks that the bytes are one value of the type. */
export const makeSkipper = (type: Type, doubts: Doubts): MessageReader => makeReader(new Resolver(doubts).skip(type), 0)

/** The fields at which reading messages of the writer's type would fail. */
export const findingsOf = (writer: Type, reader: Type, doubts: Doubts): ReadonlyArray<Finding> => {
  const resolver = new Resolver(doubts)
  resolver.resolve(writer, reader, "")
  for (const plan of resolver.plans) plan()
  return resolver.findings
}
