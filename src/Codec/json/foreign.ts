/**
 * Converts between the JSON of other clients and the JSON that an Effect Schema expects.
 *
 * Effect writes a `bigint`, a decimal and a time as text, and distinguishes an absent field from null. Other clients
 * write numbers, and may omit nulls. The schema gives a field's meaning, and the definition gives the unit of a time.
 */
import type * as SchemaAST from "effect/SchemaAST"
import { Buffer } from "node:buffer"
import { decimalPattern, nanosPerMilli, type TimeUnit } from "../avro/logicalTypes.ts"
import { describe, isDecimal, takesNull, type Type } from "../avro/type.ts"
import { hasForm, isWhole, itemsOf, literalsOf, type Member, membersOf, propertiesOf } from "../effectSchema/members.ts"
import { type Budget, sizes } from "../memory/decodeLimit.ts"
import { inField, mismatch } from "../mismatch.ts"
import {
  isObject,
  isWholeNumber,
  jsonNumber,
  losesDigits,
  ownField,
  type PlainObject,
  printsDifferently,
  setOwn,
  tooManyDigits
} from "../plainData.ts"
import * as Forms from "./javaForms.ts"
import { digitsOf, JsonNumber } from "./text.ts"

const isCount = (member: Member): boolean =>
  Forms.isTextOf(member, "bigint") || (member.form === "number" && isWhole(member.wire))

const isDecimalText = (member: Member, type: Type | undefined): boolean =>
  Forms.isTextOf(member, "BigDecimal") || (member.form === "string" && type !== undefined && isDecimal(type))

/** Finds the schema member that accepts any JSON. Such a member also describes everything nested in the value. */
const anyOf = (members: ReadonlyArray<Member>): SchemaAST.AST | undefined =>
  members.find(({ form }) => form === "unknown" || form === "Json" || form === "MutableJson")?.node

const listItemsOf = (members: ReadonlyArray<Member>): SchemaAST.AST | undefined => {
  const lists = members.filter(({ form }) => form === "array" || form === "ReadonlySet")
  return lists.length === 1 ? itemsOf(lists[0]) : anyOf(members)
}

/** Finds the union member, a struct or a Record, that a JSON object belongs to. Undefined if that is ambiguous. */
const memberFor = (json: PlainObject, members: ReadonlyArray<Member>): Member | undefined => {
  const keyed = members.filter(({ form }) => form === "struct" || form === "Record")
  if (keyed.length === 1) return keyed[0]
  const tagged = keyed.filter((member) => literalsOf(member).every(({ literal, name }) => json[name] === literal))
  if (tagged.length === 1) return tagged[0]
  const whole = tagged.filter((member) => Object.keys(json).every((key) => propertiesOf(member).has(key)))
  return whole.length === 1 ? whole[0] : undefined
}

const schemaAt = (member: Member | undefined, key: string): SchemaAST.AST | undefined =>
  member && (propertiesOf(member).get(key)?.ast ?? (member.form === "Record" ? itemsOf(member) : undefined))

/** A function that makes a new union for each level would double the candidates at each, so the search ends at this many. */
const maxCandidates = 256

/** The members that may describe a value's item or field, if the value fits one of `members`. */
const candidatesAt = (members: ReadonlyArray<Member>, key: string | number): ReadonlyArray<Member> => {
  if (members.length > maxCandidates) return []
  const found = members.flatMap((member) => {
    const { wire } = member
    const parts = typeof key === "string"
      ? [schemaAt(member, key)]
      : wire._tag !== "Arrays"
      ? [listItemsOf([member])]
      : key < wire.elements.length
      ? [wire.elements[key]]
      : wire.rest
    return parts.flatMap((part) => part ?? anyOf([member]) ?? []).flatMap(membersOf)
  })
  // In a recursive union, repeated members would multiply at each level.
  return [...new Set(found)]
}

const itemTypeOf = (type: Type | undefined): Type | undefined => type?.kind === "array" ? type.items : undefined

/** Converts a field's default to its form in a JSON message. A definition writes bytes as a string of code points. */
const jsonOfDefault = (json: unknown, declared: Type | undefined): unknown => {
  const type = Forms.onlyBranchOf(declared)
  if (typeof json === "bigint") return new JsonNumber(String(json))
  if (typeof json === "string") return type && "decimal" in type ? Buffer.from(json, "latin1").toString("base64") : json
  if (Array.isArray(json)) return json.map((item) => jsonOfDefault(item, itemTypeOf(type)))
  if (!isObject(json)) return json
  return Object.fromEntries(Object.entries(json).map(([key, it]) => [key, jsonOfDefault(it, Forms.typeAt(type, key))]))
}

/** The union member that holds a time as a count, such as `DateFromMillis` or `BigInt`. */
const counterOf = (members: ReadonlyArray<Member>): Member | undefined =>
  members.find((it) => it.nanos !== undefined || isCount(it))

const countFor = (member: Member, nanos: bigint, unit: TimeUnit): number | string => {
  const count = Forms.countOf(nanos, member.nanos ?? unit.nanos)
  return member.form === "number" ? Number(count) : String(count)
}

/** The count for the ISO text of a timestamp, if the schema has no member that takes the text itself. */
const countOfText = (text: string, members: ReadonlyArray<Member>, type: Type | undefined): unknown => {
  const unit = Forms.jsonUnitOf(type)
  if (unit === undefined || !unit.name.startsWith("timestamp")) return undefined
  const member = counterOf(members)
  if (member === undefined || members.some((it) => it !== member && (it.form === "string" || Forms.isTime(it)))) {
    return undefined
  }
  const nanos = Forms.readIsoText(text)
  return nanos === undefined ? undefined : countFor(member, nanos, unit)
}

const withoutUnit = "the number has no known unit of time; set register: false to use the topic's definition"

/**
 * Converts other clients' JSON to the form that the schema expects. It changes the result of `parseExactly` in place.
 */
export class ForeignReader {
  private readonly budget: Budget
  /**
   * Whether the codec writes Java's JSON. If not, it writes a numeric time in the Effect Schema's unit, whatever the
   * definition says.
   */
  private readonly javaForms: boolean
  /** Whether the types are the user's or the topic's. A derived `double` is no choice to round. */
  private readonly isDefined: boolean

  constructor(budget: Budget, javaForms: boolean, isDefined: boolean) {
    this.isDefined = isDefined
    this.budget = budget
    this.javaForms = javaForms
  }

  /**
   * Converts one JSON value. `written` is the writer's type, and `own` is the codec's, which has the defaults. In a tuple or an
   * untagged union `ast` is unknown, and `guesses` has the members that may apply.
   */
  read(
    json: unknown,
    ast: SchemaAST.AST | undefined,
    written: Type | undefined,
    own: Type | undefined,
    guesses?: ReadonlyArray<Member>
  ): unknown {
    const members = ast === undefined ? [] : membersOf(ast)
    const candidates = guesses ?? members
    const type = Forms.onlyBranchOf(written)
    if (typeof json === "string") {
      return type !== undefined && members.some((it) => isDecimalText(it, type))
        ? Forms.decimalOfText(json, type)
        : countOfText(json, members, type) ?? json
    }
    const digits = digitsOf(json)
    if (digits !== undefined || Array.isArray(json)) {
      const value = this.readTime(json, members, type) ??
        (digits && this.readNumber(digits, members, candidates, type, own))
      if (typeof value === "string") this.budget.spend(2 * sizes.text)
      if (value !== undefined) return value
      const [list, items, ownItems] = [
        json as Array<unknown>,
        listItemsOf(members),
        itemTypeOf(Forms.onlyBranchOf(own))
      ]
      for (let i = 0; i < list.length; i++) {
        list[i] = this.read(list[i], items, itemTypeOf(type), ownItems, items ? undefined : candidatesAt(candidates, i))
      }
    } else if (isObject(json)) {
      this.readObject(json, members, candidates, type, Forms.onlyBranchOf(own))
    }
    return json
  }

  private readTime(json: unknown, members: ReadonlyArray<Member>, type: Type | undefined): unknown {
    const unit = Forms.jsonUnitOf(type)
    if (unit === undefined) return undefined
    if (unit.since === "1970" && members.some(Forms.isTime)) {
      return Forms.dateOf(Forms.readTime(json, unit)).toISOString()
    }
    const member = counterOf(members)
    if (member === undefined || (!this.javaForms && isWholeNumber(digitsOf(json) ?? ""))) return undefined
    return countFor(member, Forms.readTime(json, unit), unit)
  }

  private readNumber(
    digits: string,
    members: ReadonlyArray<Member>,
    candidates: ReadonlyArray<Member>,
    type: Type | undefined,
    own: Type | undefined
  ): unknown {
    const number = Number(digits)
    const isInteger = /^-?\d+$/.test(digits)
    const isRounded = isInteger && printsDifferently(digits)
    const takesNumbers = members.some(({ form }) => form === "number") || anyOf(members) !== undefined
    if (isInteger && (isRounded || !takesNumbers) && members.some((it) => Forms.isTextOf(it, "bigint"))) return digits
    if (!takesNumbers && members.some((it) => isDecimalText(it, type))) return digits
    if (!takesNumbers && members.some(Forms.isTime)) mismatch(`${withoutUnit}, or use Schema.DateFromMillis`)
    // Refuse a number with nine decimals for a numeric time. It is a Java `Instant` in seconds, and would be misread in the
    // schema's unit.
    if (/\.0{9}$/.test(digits) && members.some(({ meaning, nanos }) => nanos !== undefined && meaning !== "Duration")) {
      mismatch(withoutUnit)
    }
    const isDouble = (it: Type | undefined) => it?.kind === "double" || it?.kind === "float"
    if (!isRounded || (this.isDefined && [type, Forms.onlyBranchOf(own)].some(isDouble))) return number
    // A number holds this integer exactly, which is enough for `Schema.Number`. Any JSON would be sent on with other digits.
    const isForAny = anyOf(candidates) !== undefined && !candidates.some(({ form }) => form === "number")
    if (!isForAny && !losesDigits(digits)) return number
    // `longIntegers.ts` lets a schema of any JSON take the bigint. In a tuple or an untagged union the number's schema is unknown
    // here. Any other schema refuses the bigint, unless it drops the key.
    if (members.length === 0 || anyOf(members) !== undefined) return BigInt(digits)
    return takesNumbers ? mismatch(tooManyDigits) : number
  }

  private readObject(
    json: PlainObject,
    members: ReadonlyArray<Member>,
    candidates: ReadonlyArray<Member>,
    type: Type | undefined,
    own: Type | undefined
  ) {
    const member = memberFor(json, members)
    let key = ""
    try {
      for (key of Object.keys(json)) {
        const ast = schemaAt(member, key) ?? anyOf(members)
        const guesses = ast === undefined && member === undefined ? candidatesAt(candidates, key) : undefined
        setOwn(json, key, this.read(json[key], ast, Forms.typeAt(type, key), Forms.typeAt(own, key), guesses))
      }
      for (const { ast, isOptional, literal, name } of member === undefined ? [] : propertiesOf(member).values()) {
        const value = ownField(json, key = name)
        const isNullable = hasForm(ast, "null", "undefined", "unknown", "Json")
        if (value === null && isOptional && !isNullable) delete json[name]
        if (value !== undefined || isOptional) continue
        this.budget.spend(sizes.entry)
        const [written, field] = [Forms.fieldAt(type, name), Forms.fieldAt(own, name)]
        const isLeftOut = written !== undefined ? takesNull(written.type) : field?.default == null
        if (literal !== undefined && type?.kind === "record" && written === undefined) setOwn(json, name, literal)
        else if (isLeftOut && hasForm(ast, "null", "undefined")) setOwn(json, name, null)
        else if (!isLeftOut && field?.default != null) {
          setOwn(json, name, this.read(jsonOfDefault(field.default, field.type), ast, field.type, field.type))
        }
      }
    } catch (thrown) {
      throw inField(member !== undefined && propertiesOf(member).has(key) ? key : Forms.shownKey(type, key), thrown)
    }
  }
}

const writeInteger = (value: bigint, type: Type): unknown =>
  BigInt.asIntN(type.kind === "int" ? 32 : 64, value) === value
    ? jsonNumber(String(value))
    : mismatch(`${value} doesn't fit the definition's ${type.kind}`)

const writeScalar = (json: string | number, members: ReadonlyArray<Member>, type: Type): unknown => {
  const unit = Forms.jsonUnitOf(type)
  if (typeof json === "string" && unit !== undefined && members.some(Forms.isTime)) {
    return Forms.writeTime(BigInt(Date.parse(json)) * nanosPerMilli, type)
  }
  const member = counterOf(members)
  const isInteger = typeof json === "number" ? Number.isInteger(json) : member !== undefined && /^-?\d+$/.test(json)
  if (isInteger && unit !== undefined && member !== undefined) {
    return Forms.writeTime(BigInt(json) * (member.nanos ?? unit.nanos), type)
  }
  if (unit === undefined && (type.kind === "int" || type.kind === "long")) {
    return isInteger ? writeInteger(BigInt(json), type) : mismatch(`${json} doesn't fit the definition's ${type.kind}`)
  }
  if (type.kind === "enum" && !type.symbols.includes(json as string)) mismatch(`${json} is no symbol of ${type.name}`)
  const isNumber = typeof json === "string" && (isDecimal(type) || type.kind === "double" || type.kind === "float") &&
    members.some((it) => isDecimalText(it, type) || isCount(it)) && decimalPattern.test(json)
  return isNumber ? jsonNumber(json.replace(/^(-?)0+(?=\d)/, "$1")) : json
}

/** Converts the JSON that an Effect Schema encoded to the JSON that Java writes for the same definition. */
export const toJavaForms = (json: unknown, ast: SchemaAST.AST | undefined, declared: Type | undefined): unknown => {
  if (ast === undefined || declared === undefined) return json
  // Refuse a null that the definition doesn't allow: Java would read a null number as 0.
  if (json === null) {
    return takesNull(declared)
      ? json
      : mismatch(`the definition has ${describe(declared)}, and no null`)
  }
  const [members, type] = [membersOf(ast), Forms.onlyBranchOf(declared)]
  if (type === undefined) return json
  if (typeof json === "string" || typeof json === "number") return writeScalar(json, members, type)
  if (Array.isArray(json)) return json.map((item) => toJavaForms(item, listItemsOf(members), itemTypeOf(type)))
  if (!isObject(json)) return json
  const member = memberFor(json, members)
  const copy: PlainObject = {}
  let key = ""
  try {
    for (key of Object.keys(json)) {
      setOwn(copy, key, toJavaForms(json[key], schemaAt(member, key), Forms.typeAt(type, key)))
    }
    for (const field of type.kind === "record" ? type.fields : []) {
      if (ownField(json, key = field.name) !== undefined || takesNull(field.type) || field.default !== undefined) {
        continue
      }
      mismatch("the field is absent, and the definition has no default for it")
    }
  } catch (thrown) {
    throw inField(Forms.shownKey(type, key), thrown)
  }
  return copy
}
