/**
 * The Avro definition of an Effect Schema: what the Java client registers for a class with the same fields, so that the
 * broker treats both as the same schema.
 *
 * The rules are Java's. A field that is an object there (text, list, map, record) may be null there, and is a union
 * with `null`; a number or a boolean is a primitive type, and a union only when the schema says that it may be absent
 * or null. A whole number is a `long`, any other a `double`. Where a Java class is different (`int`, `Double`, an
 * enum), the field is annotated: `Schema.Int.annotate({ avro: "int" })`.
 *
 * Avro forbids defining a name twice: a record or an enum is defined where it first occurs, and referred to by name
 * afterwards.
 *
 * Pure. Tuples and unknown values have no definition. A JSON codec has none for a union either, because a JSON value
 * doesn't say which member it is.
 */
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import { inField, mismatch } from "../mismatch.ts"
import { isJsonNumber } from "../plainData.ts"
import { declaredAs, hasForm, isWhole, onTheWire } from "./members.ts"

type Avro = string | { readonly [name: string]: unknown } | ReadonlyArray<unknown>

type Format = "JSON" | "AVRO"

interface Options {
  readonly name?: string | undefined
  readonly namespace?: string | undefined
  readonly jsr310?: boolean | undefined
  readonly alwaysAllowNull?: boolean | undefined
  readonly javaForms?: boolean | undefined
  /** Called for each annotation. */
  readonly onAnnotation?: ((path: string, isIgnored: boolean) => void) | undefined
}

const none = (subject: string): never => mismatch(`Avro has no type for ${subject}`)

export const toAvroName = (identifier: string): string =>
  identifier.replace(/^.*[/.]/, "").replace(/[^A-Za-z0-9_]/g, "_").replace(/^(?=\d|$)/, "_")

const javaDecimal: Avro = { type: "string", "java-class": "java.math.BigDecimal" }

/** The schemas to suggest in place of classes that have no plain form in Avro. */
const encodedForms: Readonly<Record<string, string>> = {
  Duration: "DurationFromMillis",
  Redacted: "RedactedFromValue",
  URL: "URLFromString",
  DateTimeZoned: "DateTimeZonedFromString",
  TimeZone: "TimeZoneFromString",
  Chunk: "Array",
  HashSet: "ReadonlySet",
  HashMap: "ReadonlyMap"
}

const avroName = /^[A-Za-z_][A-Za-z0-9_]*$/

/** Finds a schema's `avro` annotation, even if a check that was added after it hides it from Effect's usual lookup. */
export const anyAnnotationOf = (ast: SchemaAST.AST): Avro | undefined =>
  [onTheWire(ast), ast].flatMap((node) => [node, ...node.checks ?? []])
    .findLast(({ annotations }) => annotations?.avro !== undefined)?.annotations?.avro as Avro | undefined

/**
 * The `avro` annotation that applies to a schema. A JSON codec without `javaForms` ignores an annotation that is followed
 * by a check, because existing topics have definitions that were derived without it.
 */
const annotationOf = (ast: SchemaAST.AST, format: Format, { javaForms }: Options): Avro | undefined =>
  format === "JSON" && javaForms !== true
    ? SchemaAST.resolveAt<Avro>("avro")(ast) ?? SchemaAST.resolveAt<Avro>("avro")(onTheWire(ast))
    : anyAnnotationOf(ast)

/** The `_tag` of a tagged struct. */
const tagOf = ({ propertySignatures }: SchemaAST.Objects): string | undefined => {
  const type = propertySignatures.find(({ name }) => name === "_tag")?.type
  return type?._tag === "Literal" ? String(type.literal) : undefined
}

const isNullable = (type: Avro): boolean => Array.isArray(type) && type.includes("null")
const orNull = (type: Avro): Avro =>
  type === "null" || isNullable(type) ? type : ["null", ...(Array.isArray(type) ? type : [type])]

/** Sorts fields by name, as Java does. */
const byName = (a: { readonly name: PropertyKey }, b: { readonly name: PropertyKey }): number =>
  String(a.name) < String(b.name) ? -1 : 1

const primitives = new Set(["boolean", "int", "long", "float", "double"])

class Walk {
  /** The suspended schemas entered since the last record. Avro allows recursion only through a named record. */
  private suspended = new Set<SchemaAST.AST>()
  private readonly fieldNames: Array<string> = []
  /**
   * The names given to Avro records, keyed by the struct's fields and then by its identifier. The fields are the key
   * because a struct and its optional variant share them.
   */
  private readonly names = new Map<unknown, Map<string | undefined, string>>()
  /** The JSON of each hand-written type, by its full name. */
  private readonly given = new Map<string, string>()
  private readonly taken = new Set<string>()
  private readonly format: Format
  private readonly options: Options

  constructor(format: Format, options: Options) {
    this.format = format
    this.options = options
  }

  /** The Avro type of a list item or map value. It is nullable only if the schema says so. */
  type(ast: SchemaAST.AST, path: string): Avro {
    const own = annotationOf(ast, this.format, this.options)
    if (anyAnnotationOf(ast) !== undefined) this.options.onAnnotation?.(this.fieldNames.join("."), own === undefined)
    if (own !== undefined) return this.once(own)
    if (this.options.javaForms === true && ast._tag === "Declaration" && declaredAs(ast) === "BigDecimal") {
      return javaDecimal
    }
    const identifier = SchemaAST.resolveIdentifier(ast)
    const wire = onTheWire(ast)
    switch (wire._tag) {
      case "Suspend": {
        if (this.suspended.has(wire)) return none("a schema that holds itself without a struct in between")
        this.suspended.add(wire)
        const type = this.type(wire.thunk(), path)
        this.suspended.delete(wire)
        return type
      }
      case "String":
      case "TemplateLiteral":
        return "string"
      case "Boolean":
        return "boolean"
      case "Number":
        return isWhole(wire) ? "long" : "double"
      case "Null":
        return "null"
      case "Literal":
        return ofLiteral(wire.literal)
      case "Enum":
        return this.union(wire.enums.map(([, value]) => ofLiteral(value)))
      case "Union":
        return this.union(
          wire.types.filter((member) => onTheWire(member)._tag !== "Undefined").map((member) => this.type(member, path))
        )
      case "Arrays":
        return wire.rest.length === 1 && wire.elements.every((item) => this.format === "AVRO" && item === wire.rest[0])
          ? { type: "array", items: this.type(wire.rest[0], path), "java-class": "java.util.List" }
          : none("a tuple")
      case "Objects":
        return this.object(wire, identifier ?? SchemaAST.resolveIdentifier(wire), path)
      case "BigInt":
      case "Declaration": {
        if (this.format === "AVRO" || this.options.javaForms === true) {
          return wire._tag === "BigInt"
            ? "long"
            : this.declared(wire, path)
        }
        if (wire._tag === "Declaration" && declaredAs(wire) === "Option") {
          return mismatch(
            "a Pulsar schema can't describe the { _tag, value } of Schema.Option; on a new topic, use Schema.OptionFromNullOr"
          )
        }
        // Any other class, such as Date, gets the type of its JSON form.
        const json = onTheWire(Schema.toCodecJson(Schema.make(wire)).ast)
        return json._tag === "Declaration" ? none("a type of one's own") : this.type(json, path)
      }
      default:
        return none(wire._tag)
    }
  }

  private declared(ast: SchemaAST.Declaration, path: string): Avro {
    const name = declaredAs(ast)
    const [first, second] = ast.typeParameters
    switch (name) {
      case "BigDecimal":
        return javaDecimal
      case "Option":
        return hasForm(first, "null", "undefined", "Option")
          ? none("an Option of a value that may be null")
          : orNull(this.type(first, path))
      case "Date":
      case "DateTimeUtc":
        return { type: "long", logicalType: this.options.jsr310 === true ? "timestamp-millis" : "timestamp-micros" }
      case "Uint8Array":
        return { type: "bytes", "java-class": "[B" }
      case "ReadonlySet":
        return { type: "array", items: this.type(first, path), "java-class": "java.util.Set" }
      case "ReadonlyMap":
        return this.type(first, path) === "string"
          ? { type: "map", values: this.type(second, path) }
          : none("a map whose keys aren't strings")
      default:
        return name !== undefined && Object.hasOwn(encodedForms, name)
          ? none(`${name}; use Schema.${encodedForms[name]}`)
          : none(`${name ?? "this class"}; give it an encoding with Schema.decodeTo`)
    }
  }

  /** Copies a hand-written definition, and replaces types that are already defined with their names. */
  private once<A>(part: A): A
  private once(part: unknown): unknown {
    if (Array.isArray(part)) return part.map((member) => this.once(member))
    if (typeof part !== "object" || part === null || isJsonNumber(part)) return part
    const { name, namespace, type } = part as { readonly [name: string]: unknown }
    if (type === "enum" || type === "record" || type === "fixed") {
      const fullName = namespace === undefined ? String(name) : `${namespace}.${name}`
      const text = JSON.stringify(part)
      if (this.given.get(fullName) === text) return fullName
      this.given.set(fullName, text)
      this.taken.add(String(name))
    }
    return Object.fromEntries(Object.entries(part).map(([key, value]) => [key, this.once(value)]))
  }

  /** Builds an Avro union. Null comes first, because a field's default must belong to the first branch. */
  private union(types: ReadonlyArray<Avro>): Avro {
    const isNull = types.some((type) => type === "null" || isNullable(type))
    const all = types.flatMap((type) => Array.isArray(type) ? type as ReadonlyArray<Avro> : [type])
    const others = [
      ...new Map(all.filter((type) => type !== "null").map((type) => [JSON.stringify(type), type])).values()
    ]
    if (others.length === 0 || (others.length > 1 && this.format === "JSON")) return none("this union")
    const type = others.length === 1 ? others[0] : others
    return isNull ? orNull(type) : type
  }

  object(ast: SchemaAST.Objects, identifier: string | undefined, path: string): Avro {
    if (ast.indexSignatures.length > 0) {
      return ast.propertySignatures.length === 0 && ast.indexSignatures.length === 1
        ? { type: "map", values: this.type(ast.indexSignatures[0].type, path) }
        : none("fields beside a record")
    }
    const names = this.names.get(ast.propertySignatures) ?? new Map<string | undefined, string>()
    const known = names.get(identifier)
    if (known !== undefined) return known
    const name = this.nameFor(identifier ?? (this.format === "AVRO" ? tagOf(ast) : undefined) ?? path)
    this.names.set(ast.propertySignatures, names.set(identifier, name))
    // An inner record inherits the namespace.
    const namespace = this.fieldNames.length === 0 || this.format === "JSON" ? this.options.namespace : undefined
    const { suspended } = this
    this.suspended = new Set()
    const fields = ast.propertySignatures.toSorted(byName).map((property) => {
      this.fieldNames.push(String(property.name))
      try {
        return this.field(property, name)
      } catch (thrown) {
        throw inField(String(property.name), thrown)
      } finally {
        this.fieldNames.pop()
      }
    })
    this.suspended = suspended
    return { type: "record", name, ...(namespace === undefined ? undefined : { namespace }), fields }
  }

  private field({ name, type: ast }: SchemaAST.PropertySignature, record: string): Avro {
    if (typeof name !== "string" || !avroName.test(name)) {
      return mismatch("an Avro name has only letters, digits and underscores; rename the field with Schema.encodeKeys")
    }
    const wire = onTheWire(ast)
    const own = this.type(ast, `${record}_${name}`)
    const mayBeAbsent = SchemaAST.isOptional(ast) || SchemaAST.isOptional(wire) ||
      (this.format === "AVRO" && wire._tag === "Union" && wire.types.some(SchemaAST.isUndefined))
    const isObject = annotationOf(ast, this.format, this.options) === undefined &&
      !(typeof own === "string" && primitives.has(own))
    const type = mayBeAbsent || (isObject && this.options.alwaysAllowNull !== false) ? orNull(own) : own
    return { name, type, ...(Array.isArray(type) && type[0] === "null" ? { default: null } : undefined) }
  }

  private nameFor(wanted: string): string {
    const name = toAvroName(wanted)
    let free = name
    for (let n = 2; this.taken.has(free); n++) free = `${name}${n}`
    this.taken.add(free)
    return free
  }
}

const ofLiteral = (literal: unknown): Avro =>
  typeof literal === "string"
    ? "string"
    : typeof literal === "boolean"
    ? "boolean"
    : typeof literal === "number"
    ? (Number.isSafeInteger(literal) ? "long" : "double")
    : none("a bigint")

/**
 * Derives the Avro definition, or throws a `Mismatch` if there is none. For JSON the schema must be a struct or a
 * class.
 */
export const definitionOf = (ast: SchemaAST.AST, format: Format, options: Options): Avro => {
  const wire = onTheWire(ast)
  const walk = new Walk(format, options)
  const name = options.name ?? SchemaAST.resolveIdentifier(ast) ?? SchemaAST.resolveIdentifier(wire)
  if (wire._tag === "Objects" && wire.indexSignatures.length === 0) return walk.object(wire, name, "Record")
  return format === "AVRO" ? walk.type(ast, name ?? "Record") : mismatch("the schema is not a struct")
}
