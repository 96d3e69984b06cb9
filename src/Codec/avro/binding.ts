/**
 * Binds an Avro type to an Effect Schema: the result reads and writes the schema's encoded values.
 *
 * A `long` becomes a number, a `bigint` or a `Date`, and a null becomes an absent field, as the schema requires. A
 * schema whose values the type can't hold is refused, so a hand-written definition loses no field.
 */
import type * as SchemaAST from "effect/SchemaAST"
import type { Doubts } from "../doubts.ts"
import { anyAnnotationOf } from "../effectSchema/avroDefinition.ts"
import {
  fillsAbsent,
  hasForm,
  itemsOf,
  linksOf,
  literalsOf,
  type Member,
  membersOf,
  needsMarks,
  propertiesOf,
  type Property,
  symbolsOf,
  titleOf
} from "../effectSchema/members.ts"
import { inField, mismatch, pathTo } from "../mismatch.ts"
import { errorAt, type Finding } from "../registry/topicRules.ts"
import * as Adapters from "./adapters.ts"
import {
  branchesOf,
  describe,
  type Field,
  type IntegerType,
  isDecimal,
  lastPart,
  nameOf,
  recordsOf,
  type RecordType,
  takesNull,
  type Type,
  unitOf
} from "./type.ts"
import { claimsCase, holds, pairMembers } from "./unionPairing.ts"

export interface BindOptions {
  /**
   * Where the Avro definition came from. `"derived"`: from the Effect Schema. `"given"`: from the user. `"read"` and
   * `"write"`: from the topic, to be used only for reading or only for writing.
   */
  readonly origin: "derived" | "given" | "read" | "write"
  /** Whether the user has chosen the time unit of a definition that is derived from the Effect Schema. */
  readonly hasUnit?: boolean | undefined
  /**
   * Whether the number of a `DateFromMillis` or a similar schema is read unconverted when the Avro definition names
   * another time unit. Stored messages have such numbers, and the bytes don't show which unit a number has.
   */
  readonly keepsCounts?: boolean | undefined
  /** Whether the definition is the codec's to choose, unlike that of another team's topic. */
  readonly isOwned: boolean
  readonly doubts: Doubts
  /** Gets each reason why the result would write wrong values. It still reads. */
  readonly onFault?: ((fault: Finding) => void) | undefined
  /** Gets each struct that has no name of its own, and whose record in a union has one that tells its case to other clients. */
  readonly onNamed?: ((struct: SchemaAST.AST) => void) | undefined
}

interface Place {
  readonly path: string
  /** Whether this part of the Avro definition is derived from the Effect Schema, and not given by an `avro` annotation. */
  readonly isDerived: boolean
}

/** The JavaScript forms that an Avro type's values can take, in order of preference. */
const formsOf = (type: Type): ReadonlyArray<string> => {
  switch (type.kind) {
    case "int":
    case "long": {
      const numbers = type.kind === "int" ? ["number", "bigint"] : ["bigint", "number"]
      return unitOf(type)?.since === "1970" ? ["Date", "DateTimeUtc", ...numbers] : numbers
    }
    case "float":
    case "double":
      return ["number"]
    case "string":
      return isDecimal(type) ? ["BigDecimal", "string"] : ["string", "BigDecimal"]
    case "enum":
      return ["string"]
    case "bytes":
    case "fixed":
      return type.decimal === undefined ? ["Uint8Array"] : ["BigDecimal", "string", "Uint8Array"]
    case "array":
      return ["array", "ReadonlySet"]
    case "map":
      return ["Record", "ReadonlyMap"]
    case "record":
      return ["struct"]
    default:
      return [type.kind]
  }
}

/** The Effect Schema to suggest for an Avro type, in an error message. */
export const schemaFor = (type: Type): string => {
  const [branch] = branchesOf(type).filter(({ kind }) => kind !== "null")
  if (branch === undefined) return "Schema.Null"
  if (branch.kind === "enum") return "Schema.Literals"
  if (branch.kind === "long" && unitOf(branch) === undefined) {
    return "Schema.BigInt, or Schema.DateFromMillis for a time in milliseconds"
  }
  const [form] = formsOf(branch)
  return `Schema.${
    branch.kind === "int" && form === "number"
      ? "Int"
      : form === "bigint"
      ? "BigInt"
      : form[0].toUpperCase() + form.slice(1)
  }`
}

/**
 * Finds the Effect Schema's union member of the form `{ _tag, value }` whose tag names the given Avro branch. Records have
 * none.
 */
export const boxFor = (branch: Type, members: ReadonlyArray<Member>): Member | undefined =>
  branch.kind === "record" ? undefined : members.find((member) => {
    const properties = propertiesOf(member)
    return properties.size === 2 && properties.has("value") && properties.get("_tag")?.literal === nameOf(branch)
  })

const nullFormOf = ({ ast, isOptional }: Property): Field["nullAs"] =>
  hasForm(ast, "null") ? undefined : isOptional ? "absent" : hasForm(ast, "undefined") ? "undefined" : undefined

/**
 * The value to give a property that the Effect Schema has and the Avro definition lacks, such as a `_tag`. It is returned
 * as a list of zero or one object entries.
 */
const constantOf = (property: Property, isReading: boolean): ReadonlyArray<readonly [string, unknown]> => {
  const { ast, isOptional, literal, name } = property
  if (literal !== undefined && !(isReading && isOptional)) return [[name, literal]]
  if (isReading && isOptional) return []
  if (isReading && hasForm(ast, "Option")) return [[name, Adapters.option.fromAvro(null)]]
  if (isReading && hasForm(ast, "null", "undefined")) return [[name, hasForm(ast, "null") ? null : undefined]]
  return mismatch(`the definition lacks ${name}`)
}

/** Whether a record has the name that a derived definition gives a struct at this place, such as `Order_payment2`. */
const isNamedAfter = ({ path }: Place, { name }: RecordType): boolean =>
  new RegExp(`${path === "" ? "^Record" : `_${lastPart(path)}`}\\d*$`).test(name)

class Binder {
  private readonly records = new Map<RecordType, Map<Member, RecordType>>()
  private readonly options: BindOptions

  constructor(options: BindOptions) {
    this.options = options
  }

  bind(type: Type, ast: SchemaAST.AST, outer: Place, isOptional = false): Type {
    const { origin } = this.options
    const all = membersOf(ast)
    const place = { ...outer, isDerived: outer.isDerived && anyAnnotationOf(ast) === undefined }
    if (hasForm(ast, "unknown")) return type
    const option = all.find(({ form }) => form === "Option")
    if (option !== undefined) {
      if (all.some((it) => it !== option && it.form !== "undefined")) mismatch("an Option can't be a member of a union")
      return Adapters.adapted(this.bind(type, itemsOf(option), place, true), Adapters.option)
    }
    // A tag that matches a record's name refers to that record, and not to a `{ _tag, value }` wrapper.
    const mayBox = (branch: Type) =>
      type.kind === "union" && !type.branches.some((it) => it.kind === "record" && it.name === nameOf(branch))
    const boxes = branchesOf(type).map((branch) => mayBox(branch) ? boxFor(branch, all) : undefined)
    const members = all.filter((member) => !boxes.includes(member))
    // If the definition is the topic's, the Effect Schema may allow a null that the definition forbids. It can't be written, so a
    // producer is refused, but it does no harm to a reader.
    const forms = new Set([
      "undefined",
      ...origin === "read" || origin === "write" ? ["null"] : [],
      ...branchesOf(type).flatMap(formsOf)
    ])
    const unfit = members.filter(({ form }) => !forms.has(form))
    const isOfNoUse = members.every((it) => unfit.includes(it) || it.form === "null" || it.form === "undefined")
    if (unfit.length > 0 && (origin !== "read" || isOfNoUse)) {
      const advice = unfit[0].form === "null" ? "" : `; use ${schemaFor(type)}`
      mismatch(`the schema has ${unfit[0].form}, and the definition has ${describe(type)}${advice}`)
    }
    const structs = this.pair(type, members, place)
    for (const [record, { identifier, node }] of type.kind === "union" && !place.isDerived ? structs : []) {
      if (identifier === undefined && !isNamedAfter(place, record)) this.options.onNamed?.(node)
    }
    const chosen = branchesOf(type).map((branch, i) =>
      branch.kind === "record"
        ? structs.get(branch)
        : boxes[i] ?? formsOf(branch).flatMap((form) => members.filter((it) => it.form === form))[0]
    )
    const branches = branchesOf(type).map((branch, i): Type => {
      const member = chosen[i]
      if (branch.kind === "null") {
        if (member !== undefined || isOptional) return branch
        return hasForm(ast, "undefined")
          ? { ...branch, adapter: Adapters.undefinedForNull }
          : { ...branch, isUnwanted: true }
      }
      if (member === undefined) return { ...branch, isUnwanted: true }
      if (member !== boxes[i]) return this.bindBranch(branch, member, ast, place)
      const inner = this.bind(branch, propertiesOf(member).get("value")!.ast, place)
      return Adapters.adapted(inner, Adapters.tagged(nameOf(branch)))
    })
    if (type.kind !== "union") return branches[0]
    return { kind: "union", branches, isBound: true, members: needsMarks(all) ? chosen : undefined }
  }

  /** A reader may get wrong values too, but has no other way to read what is stored. */
  private forbidWriting({ path }: Place, problem: string): void {
    this.options.doubts.warnAt(path, problem)
    this.options.onFault?.(errorAt(path, problem))
  }

  private pair(type: Type, members: ReadonlyArray<Member>, place: Place): ReadonlyMap<RecordType, Member> {
    const { doubts, isOwned, origin } = this.options
    const records = recordsOf(type)
    const structs = members.filter(({ form }) => form === "struct")
    if (records.length === structs.length && (place.isDerived || records.length === 1)) {
      return new Map(records.map((record, i) => [record, structs[i]]))
    }
    const pairing = pairMembers(
      records,
      structs,
      (record, member) => isOwned || (origin !== "write" && !claimsCase(record, member) && holds(record, member))
    )
    const advice = (member: Member) =>
      `no record of ${nameOf(type)} has the name of ${
        titleOf(member)
      }; give the struct its record's name as _tag or identifier`
    const left = structs.find((member) => ![...pairing.members.values()].includes(member))
    if (left !== undefined && origin !== "read") mismatch(advice(left))
    for (const record of pairing.guessed) {
      const member = pairing.members.get(record)!
      const problem = `${advice(member)}; it is taken for ${record.name}`
      if (claimsCase(record, member) || !isOwned) this.forbidWriting(place, problem)
      else doubts.warnAt(place.path, problem)
    }
    // If the Effect Schema has a single struct without a tag, let it read every record of the union that has all of its
    // fields.
    const isCommon = structs.length === 1 && pairing.guessed.length === 1 && literalsOf(structs[0]).length === 0
    if (!isCommon) return pairing.members
    const names = [...propertiesOf(structs[0]).keys()]
    const holders = records.filter(({ fields }) => names.every((name) => fields.some((field) => field.name === name)))
    return new Map([...pairing.guessed, ...holders].map((record) => [record, structs[0]]))
  }

  private bindBranch(type: Type, member: Member, ast: SchemaAST.AST, outer: Place): Type {
    const { form } = member
    const place = { ...outer, isDerived: outer.isDerived && anyAnnotationOf(member.node) === undefined }
    const common = { member, adapter: Adapters.adapterOfForm(form) }
    switch (type.kind) {
      case "int":
      case "long":
        if (form === "number" || form === "bigint") return this.bindCount({ ...type, member, as: form }, place)
        return { ...type, ...common, as: "Date", isDefaultUnit: place.isDerived && this.options.hasUnit !== true }
      case "float":
      case "string":
        return { ...type, ...common }
      case "double":
        return { ...type, isDerived: place.isDerived }
      case "enum":
        return { ...type, wanted: symbolsOf(ast) }
      case "bytes":
      case "fixed":
        return form === "Uint8Array" ? { ...type, decimal: undefined } : { ...type, ...common }
      case "array":
        return { ...type, items: this.bind(type.items, itemsOf(member), place), asSet: form === "ReadonlySet" }
      case "map":
        return { ...type, values: this.bind(type.values, itemsOf(member), place), asMap: form === "ReadonlyMap" }
      case "record":
        return this.records.get(type)?.get(member) ?? this.bindRecord(type, member, place)
      default:
        return type
    }
  }

  private bindCount(type: IntegerType, place: Place): IntegerType {
    const [counted, unit] = [type.member!.nanos, unitOf(type)]
    // An Avro `date` is always converted, because its 32 bits can't hold a time in milliseconds.
    const differs = counted !== undefined && unit !== undefined && unit.nanos !== counted && unit.name !== "date"
    if (this.options.keepsCounts !== true) return type
    if (!differs) return { ...type, mayBeUnconverted: true }
    const [schema, cure] = type.member!.meaning === "Duration"
      ? ["Schema.BigInt", "a plain long"]
      : ["Schema.Date", "timestamp-millis"]
    this.forbidWriting(
      place,
      `the definition has ${unit.name}, and the schema's number is not converted, so other clients get wrong times; ` +
        `on a new topic use ${schema}. If the topic has such messages, let consumers keep this codec, and give producers a ` +
        `definition with ${cure}, after you have registered that with admin.schemas.create`
    )
    return { ...type, keepsCount: true }
  }

  private bindRecord(type: RecordType, member: Member, place: Place): RecordType {
    const { origin } = this.options
    const properties = propertiesOf(member)
    const names = new Set(type.fields.map(({ name }) => name))
    const constants = [...properties.values()]
      .filter(({ name }) => !names.has(name))
      .flatMap((property) => constantOf(property, origin === "read"))
    const record: RecordType = {
      ...type,
      member,
      fields: [],
      constants: constants.length === 0 ? undefined : Object.fromEntries(constants),
      isAnonymous: place.isDerived && member.identifier === undefined && properties.get("_tag")?.literal === undefined
    }
    this.records.set(type, (this.records.get(type) ?? new Map<Member, RecordType>()).set(member, record))
    for (const field of type.fields) {
      const property = properties.get(field.name)
      try {
        if (property !== undefined) {
          const { ast, isOptional } = property
          const nullAs = takesNull(field.type) ? nullFormOf(property) : undefined
          record.fields.push({
            ...field,
            type: this.bind(field.type, ast, { ...place, path: pathTo(place.path, field.name) }, nullAs !== undefined),
            nullAs,
            isLeftToSchema: field.default === null && fillsAbsent(property),
            // A step of the field itself may give both the same value, as that of `OptionFromNullishOr` does.
            hasThreeStates: hasForm(ast, "null", "Option") && (isOptional || hasForm(ast, "undefined")) &&
              linksOf(ast).length === 0
          })
        } else if (origin === "write" && field.default === undefined && !takesNull(field.type)) {
          mismatch(`the schema lacks this field, and it has no default; add it as ${schemaFor(field.type)}`)
        } else {
          record.fields.push({ ...field, isSkipped: true })
        }
      } catch (thrown) {
        throw inField(field.name, thrown)
      }
    }
    return record
  }
}

export const bindType = (type: Type, ast: SchemaAST.AST, options: BindOptions): Type =>
  new Binder(options).bind(type, ast, { path: "", isDerived: options.origin === "derived" })
