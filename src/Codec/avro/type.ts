/**
 * An Avro definition, parsed: names are resolved, and each type says which JavaScript values stand for it.
 *
 * The parser refuses what a broker refuses. It doesn't check defaults, because brokers store wrong ones.
 */
import type { Member } from "../effectSchema/members.ts"
import { inField, maxDepth, mismatch, tooDeep } from "../mismatch.ts"
import { isObject, parseJson, type PlainObject, utf8 } from "../plainData.ts"
import { connectUnitOf, type Decimal, decimalOf, type TimeUnit, timeUnitOf } from "./logicalTypes.ts"

/**
 * The key under which a parsed type or field keeps its original JSON. It is a symbol, so that comparisons of types ignore
 * that JSON, with its docs and hints for Java.
 */
export const source = Symbol("source")

/** Converts between Avro's values and those of a class such as `Option` or `BigDecimal`. */
export interface Adapter {
  readonly is: (value: unknown) => boolean
  // The parameters are `any`, because each adapter takes only the values of its own class or Avro type.
  readonly fromAvro: (value: any) => unknown
  readonly toAvro: (value: any) => unknown
}

interface Common {
  readonly [source]?: PlainObject
  readonly adapter?: Adapter | undefined
  /** The Effect Schema, or the member of its union, whose values this Avro type reads and writes. */
  readonly member?: Member | undefined
  /** Whether the Effect Schema accepts none of this Avro type's values. */
  readonly isUnwanted?: boolean | undefined
}

export type Type =
  | Common & { readonly kind: "null" | "boolean" | "float" | "string" }
  /** `isDerived`: the double stands for a `Number` of the Effect Schema, and not for the user's choice to round. */
  | Common & { readonly kind: "double"; readonly isDerived?: boolean }
  | IntegerType
  | BytesType
  | EnumType
  | Common & { readonly kind: "array"; readonly items: Type; readonly asSet?: boolean }
  | Common & { readonly kind: "map"; readonly values: Type; readonly asMap?: boolean }
  | UnionType
  | RecordType

export interface UnionType extends Common {
  readonly kind: "union"
  readonly branches: ReadonlyArray<Type>
  /**
   * For each Avro branch, the matching member of the Effect Schema's union. Set only if a value alone doesn't show its
   * branch.
   */
  readonly members?: ReadonlyArray<Member | undefined> | undefined
  readonly isBound?: boolean
}

export interface Named {
  readonly name: string
  readonly fullName: string
  /** The type's aliases, without their namespaces. */
  readonly aliases: ReadonlyArray<string>
}

export interface IntegerType extends Common {
  readonly kind: "int" | "long"
  readonly unit: TimeUnit | undefined
  readonly as: "number" | "bigint" | "Date"
  /**
   * Whether the time unit is merely the default, and not the user's choice. It then doesn't tell the unit of a number that
   * a writer wrote without one.
   */
  readonly isDefaultUnit?: boolean
  /**
   * Whether the number is read unconverted, in the Effect Schema's time unit, although the definition names another unit.
   * Such a type can't be written.
   */
  readonly keepsCount?: boolean
  /** Whether a writer that names a finer unit may still have written the Effect Schema's number. */
  readonly mayBeUnconverted?: boolean
}

/** Avro's `bytes` and `fixed`. With `decimal` the JavaScript value is a string. */
export type BytesType =
  | Common & { readonly kind: "bytes"; readonly decimal: Decimal | undefined }
  | Common & Named & { readonly kind: "fixed"; readonly size: number; readonly decimal: Decimal | undefined }

export interface EnumType extends Common, Named {
  readonly kind: "enum"
  readonly symbols: ReadonlyArray<string>
  readonly default: string | undefined
  /** The enum symbols that the Effect Schema accepts. Undefined if it accepts any string. */
  readonly wanted?: ReadonlyArray<unknown> | undefined
}

export interface RecordType extends Common, Named {
  readonly kind: "record"
  readonly fields: Array<Field>
  /** Properties that every value has and the bytes lack, such as a `_tag`. */
  readonly constants?: PlainObject | undefined
  /** Whether the record's name was generated from its position in the schema. Such a name doesn't identify a union case. */
  readonly isAnonymous?: boolean
}

export interface Field {
  readonly [source]?: PlainObject
  readonly name: string
  readonly aliases: ReadonlyArray<string>
  readonly type: Type
  /** The field's default as JSON, or undefined if it has none. */
  readonly default: unknown
  /** How an Avro null is represented when the schema's field can't be `null`. */
  readonly nullAs?: "absent" | "undefined" | undefined
  /** The Effect Schema distinguishes an absent field from null, which Avro can't. */
  readonly hasThreeStates?: boolean
  /** If the writer lacks this field, the Effect Schema's decoding default applies, and not the definition's default of null. */
  readonly isLeftToSchema?: boolean
  /** The Effect Schema lacks this field, so it is skipped. */
  readonly isSkipped?: boolean
}

export const nameOf = (type: Type): string =>
  "name" in type ? type.fullName : type.kind === "union" ? `[${type.branches.map(nameOf).join(", ")}]` : type.kind

export const branchesOf = (type: Type): ReadonlyArray<Type> => type.kind === "union" ? type.branches : [type]

export const recordsOf = (type: Type): ReadonlyArray<RecordType> =>
  branchesOf(type).filter((it) => it.kind === "record")

export const takesNull = (type: Type): boolean => branchesOf(type).some(({ kind }) => kind === "null")

/** The unit of a time, by its logical type or by its name in Kafka Connect and Debezium. */
export const unitOf = (type: Type): TimeUnit | undefined =>
  "unit" in type ? type.unit ?? connectUnitOf(type[source]?.["connect.name"]) : undefined

export const isBinaryDecimal = (type: Type): boolean => "decimal" in type && type.decimal !== undefined

/** Whether the type is a decimal, which other clients read as a `BigDecimal`. */
export const isDecimal = (type: Type): boolean =>
  isBinaryDecimal(type) ||
  (type.kind === "string" && /^java\.math\.Big(Decimal|Integer)$/.test(String(type[source]?.["java-class"])))

/** Describes a type in Avro's terms, for error messages. */
export const describe = (type: Type): string =>
  type.kind === "union"
    ? type.branches.map(describe).join(" or ")
    : "name" in type
    ? `the ${type.kind} ${type.name}`
    : unitOf(type)?.name ?? (isBinaryDecimal(type) ? "decimal" : type.kind)

/** Checks an Avro name. Like Java, it accepts letters of any script. */
const checkName = (name: unknown): string =>
  typeof name === "string" && /^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name)
    ? name
    : mismatch(`"${name}" is no Avro name; use letters, digits and underscores`)

const checkList = (list: unknown, name: string): ReadonlyArray<unknown> =>
  Array.isArray(list) ? list : mismatch(`"${name}" must be a list`)

const checkUnique = (names: ReadonlyArray<string>, kind: string): void => {
  const seen = new Set<string>()
  for (const name of names) {
    if (seen.has(name)) mismatch(`the ${kind} ${name} occurs twice`)
    seen.add(name)
  }
}

export const lastPart = (name: unknown): string => String(name).slice(String(name).lastIndexOf(".") + 1)
const aliasesOf = ({ aliases = [] }: PlainObject) => checkList(aliases, "aliases").map(lastPart)
export const qualify = (name: string, namespace: string) =>
  name.includes(".") || namespace === "" ? name : `${namespace}.${name}`

/** The full name of a named type that is defined within the namespace `outer`. */
export const fullNameOf = ({ name, namespace }: PlainObject, outer: string): string =>
  qualify(String(name), typeof namespace === "string" ? namespace : outer)

/** What each type needs that can't stand as a word alone. */
const nestedParts = new Map([
  ["enum", `"name": ..., "symbols": [...]`],
  ["array", `"items": ...`],
  ["map", `"values": ...`],
  ["fixed", `"name": ..., "size": ...`],
  ["record", `"name": ..., "fields": [...]`]
])

export const mustBeNested = "must be nested"

class Parser {
  private readonly defined = new Map<string, Type>()

  parse(json: unknown, namespace: string, depth: number): Type {
    if (depth > maxDepth) tooDeep()
    if (Array.isArray(json)) {
      const branches = json.map((branch) => this.parse(branch, namespace, depth + 1))
      if (branches.some(({ kind }) => kind === "union")) mismatch("a union can't hold a union")
      checkUnique(branches.map(nameOf), "union branch")
      return { kind: "union", branches }
    }
    if (typeof json === "string" && nestedParts.has(json)) {
      mismatch(
        `the type ${json} ${mustBeNested}; in place of "${json}" write { "type": "${json}", ${nestedParts.get(json)} }`
      )
    }
    const node = isObject(json) ? json : { type: json }
    const kind = node.type
    const common = { [source]: node }
    switch (kind) {
      case "null":
      case "boolean":
      case "float":
      case "double":
      case "string":
        return { ...common, kind }
      case "int":
      case "long": {
        const unit = timeUnitOf(kind, node.logicalType)
        const as = kind === "int" ? "number" : unit?.name.startsWith("timestamp") ? "Date" : "bigint"
        return { ...common, kind, unit, as }
      }
      case "bytes":
        return { ...common, kind, decimal: decimalOf(node) }
      case "array":
        return { kind, items: this.parse(node.items, namespace, depth + 1) }
      case "map":
        return { kind, values: this.parse(node.values, namespace, depth + 1) }
      case "fixed": {
        const size = node.size as number
        if (!Number.isSafeInteger(size) || size < 0) mismatch(`"size" must be a whole number >= 0`)
        return this.define(node, namespace, { kind, size, decimal: decimalOf(node) })
      }
      case "enum": {
        const symbols = checkList(node.symbols, "symbols").map(checkName)
        checkUnique(symbols, "symbol")
        const fallback = typeof node.default === "string" ? node.default : undefined
        if (fallback !== undefined && !symbols.includes(fallback)) mismatch(`the default ${fallback} is no symbol`)
        return this.define(node, namespace, { kind, symbols, default: fallback })
      }
      case "record":
      case "error":
        return this.parseRecord(node, namespace, depth)
      default:
        if (typeof kind !== "string") return mismatch(`"type" must be the name of a type`)
        return this.defined.get(qualify(kind, namespace)) ?? this.defined.get(kind) ??
          mismatch(`the type ${kind} is not defined`)
    }
  }

  private define<const T extends object>(node: PlainObject, outer: string, body: T): T & Named {
    if (typeof node.name !== "string") return mismatch(`the ${node.type} has no name`)
    const fullName = fullNameOf(node, outer)
    if (this.defined.has(fullName)) mismatch(`the name ${fullName} is defined twice`)
    const type = { ...body, [source]: node, name: checkName(lastPart(fullName)), fullName, aliases: aliasesOf(node) }
    this.defined.set(fullName, type as unknown as Type)
    return type
  }

  private parseRecord(node: PlainObject, outer: string, depth: number): RecordType {
    const fields: Array<Field> = []
    const record = this.define(node, outer, { kind: "record", fields })
    const namespace = record.fullName.slice(0, -record.name.length - 1)
    for (const field of checkList(node.fields, "fields")) {
      if (!isObject(field)) return mismatch("a field must be an object")
      const name = checkName(field.name)
      try {
        const type = this.parse(field.type, namespace, depth + 1)
        fields.push({ [source]: field, name, aliases: aliasesOf(field), type, default: field.default })
      } catch (thrown) {
        throw inField(name, thrown)
      }
    }
    checkUnique(fields.map(({ name }) => name), "field")
    return record
  }
}

/** A definition's JSON. Java's parser allows comments in it, so brokers store them. */
export const parseDefinition = (data: Uint8Array, parse = parseJson): unknown =>
  parse(
    utf8.decode(data).replace(
      /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\*[^]*?(?:\*\/|$)|\/\/[^\r\n]*/g,
      (part) => part[0] === "/" ? " " : part
    )
  )

/** Parses a schema's data: a definition as JSON text. */
export const parseType = (data: Uint8Array, parse = parseJson): Type =>
  new Parser().parse(parseDefinition(data, parse), "", 0)

/** The types directly inside a type. */
export const partsOf = (type: Type): ReadonlyArray<Type> =>
  type.kind === "record"
    ? type.fields.map((field) => field.type)
    : type.kind === "array"
    ? [type.items]
    : type.kind === "map"
    ? [type.values]
    : type.kind === "union"
    ? type.branches
    : []
