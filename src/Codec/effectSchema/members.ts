/**
 * Describes an Effect Schema for the Avro and JSON codecs: the alternatives of its encoded side, their fields, and what
 * their values mean.
 */
import type * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Option from "effect/Option"
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import { builtInNameOf, copy, isClass } from "../../internal/effectInternals.ts"

/** One alternative of a schema: a member of a union, or the schema itself. */
export interface Member {
  /** The member as the user wrote it, with its encodings. */
  readonly node: SchemaAST.AST
  readonly wire: SchemaAST.AST
  /** The kind of its encoded values: `string`, `number`, `struct`, `Date` and so on. */
  readonly form: string
  /** The kind of value that the first decoding step produces; for `BigDecimalFromString` it is `BigDecimal`. */
  readonly meaning: string
  /** The unit of a number that Effect decodes to a time or a duration, in nanoseconds. */
  readonly nanos: bigint | undefined
  readonly identifier: string | undefined
  readonly isClass: boolean
}

export interface Property {
  readonly name: string
  readonly ast: SchemaAST.AST
  /** Whether the encoded key may be absent. */
  readonly isOptional: boolean
  /** The property's value, if its schema is a single literal. */
  readonly literal: SchemaAST.LiteralValue | undefined
}

export const memoize = <K extends object, V>(make: (key: K) => V): (key: K) => V => {
  const known = new WeakMap<K, V>()
  return (key) => known.get(key) ?? known.set(key, make(key)).get(key)!
}

/** The name of a class that Effect declares: `Date`, `Uint8Array`, `ReadonlyMap`. */
export const declaredAs: (ast: SchemaAST.Declaration) => string | undefined = builtInNameOf

export const linksOf = (ast: SchemaAST.AST): ReadonlyArray<SchemaAST.Link> =>
  ast.encoding === undefined ? [] : [...ast.encoding, ...linksOf(ast.encoding.at(-1)!.to)]

/** The schema's encoded side, after all of its encodings. */
export const onTheWire = (ast: SchemaAST.AST): SchemaAST.AST => linksOf(ast).at(-1)?.to ?? ast

const beforeTheWire = (ast: SchemaAST.AST): SchemaAST.AST => linksOf(ast).at(-2)?.to ?? ast

export const isWhole = (ast: SchemaAST.AST): boolean =>
  (ast.checks ?? []).some(function whole(check): boolean {
    if (check._tag === "FilterGroup") return check.checks.some(whole)
    return builtInNameOf(check) === "isInt"
  })

const formOf = (ast: SchemaAST.AST): string => {
  switch (ast._tag) {
    case "Literal":
      return typeof ast.literal
    case "Enum":
      return typeof ast.enums[0]?.[1]
    case "TemplateLiteral":
      return "string"
    case "Arrays":
      return ast.rest.length === 1 && ast.elements.every((item) => item === ast.rest[0]) ? "array" : "tuple"
    case "Objects":
      return ast.indexSignatures.length > 0 ? "Record" : "struct"
    case "Declaration":
      return declaredAs(ast) ?? "class"
    case "Any":
      return "unknown"
    default:
      return ast._tag.toLowerCase()
  }
}

const nanosOf = (node: SchemaAST.AST): bigint | undefined => {
  // Recognize Effect's time schemas by their decode and encode functions, because `annotateEncoded` copies the transformation
  // but keeps these.
  const own = linksOf(node).at(-1)?.transformation
  const isLike = ({ ast }: Schema.Top) => {
    const { decode, encode } = linksOf(ast).at(-1)!.transformation
    return decode === own?.decode && encode === own.encode
  }
  if ([Schema.DateFromMillis, Schema.DateTimeUtcFromMillis, Schema.DurationFromMillis].some(isLike)) return 1_000_000n
  return isLike(Schema.DurationFromNanos) ? 1n : undefined
}

const partsOf = (ast: SchemaAST.AST): ReadonlyArray<unknown> => [
  ast._tag,
  ...ast._tag === "Objects"
    ? [...ast.propertySignatures.flatMap(({ name, type }) => [name, type]), ...ast.indexSignatures.map((it) => it.type)]
    : ast._tag === "Union"
    ? ast.types
    : ast._tag === "Arrays"
    ? ast.rest
    : [formOf(ast)]
]

/**
 * For a schema with a decoding default, returns the schema without the default. Effect adds the default as an extra
 * encoding step, whose encoded side lacks the original's transformations.
 */
const behindDefault = (node: SchemaAST.AST): SchemaAST.AST | undefined => {
  const wire = node.encoding?.at(-1)!.to
  if (wire === undefined || wire.encoding !== undefined || !SchemaAST.isOptional(wire)) return undefined
  const links = node.encoding!.slice(0, -1)
  const inner = copy(node, { encoding: links.length === 0 ? undefined : links as unknown as SchemaAST.Encoding })
  const parts = partsOf(SchemaAST.toEncoded(inner))
  const isCopy = (ast: SchemaAST.AST) =>
    partsOf(ast).length === parts.length && partsOf(ast).every((part, i) => part === parts[i])
  const isOrUndefined = wire._tag === "Union" && wire.types.length === 2 && wire.types[1]._tag === "Undefined"
  return isCopy(wire) || (isOrUndefined && isCopy(wire.types[0])) ? inner : undefined
}

/** Whether a decoding step may make a value for an absent key. It asks the step, but runs no effect, such as a default's. */
const mayFill = ({ transformation: step }: SchemaAST.Link): boolean => {
  const isFilled = (result: Effect.Effect<Option.Option<unknown>, unknown, unknown>) =>
    !Exit.isExit(result) || (Exit.isSuccess(result) && Option.isOption(result.value) && Option.isSome(result.value))
  try {
    if (step._tag === "Middleware") return isFilled(step.decode(Exit.succeed(Option.none()), {}))
    if (step.decode._tag === "TransformOptional") return Option.isSome(step.decode.transform(Option.none()))
    // Effect skips the remaining kinds of steps for an absent key.
    return step.decode._tag === "TransformOptionalEffect" && isFilled(step.decode.transform(Option.none(), {}))
  } catch {
    // The step may use a constant that is defined after the codec.
    return true
  }
}

const hasFillingStep = (ast: SchemaAST.AST): boolean =>
  (ast.encoding ?? []).some((link) => mayFill(link) || hasFillingStep(link.to)) ||
  (ast._tag === "Suspend" && hasFillingStep(ast.thunk()))

/** Whether the schema itself makes a value for an absent key, as with a decoding default. */
export const fillsAbsent = ({ ast, isOptional }: Property): boolean =>
  isOptional && (!SchemaAST.isOptional(ast) || behindDefault(ast) !== undefined) && hasFillingStep(ast)

const memberOf = memoize((node: SchemaAST.AST): Member => {
  const wire = onTheWire(node)
  return {
    node,
    wire,
    form: formOf(wire),
    meaning: formOf(beforeTheWire(node)),
    nanos: nanosOf(node),
    identifier: SchemaAST.resolveIdentifier(node) ?? SchemaAST.resolveIdentifier(wire),
    isClass: isClass(node)
  }
})

export const membersOf = memoize((root: SchemaAST.AST): ReadonlyArray<Member> => {
  const seen = new Set<SchemaAST.AST>()
  const flatten = (node: SchemaAST.AST): ReadonlyArray<Member> => {
    if (seen.has(node)) return []
    seen.add(node)
    const inner = behindDefault(node)
    if (inner !== undefined) return flatten(inner)
    const wire = onTheWire(node)
    if (wire._tag === "Suspend") return flatten(wire.thunk())
    return wire._tag === "Union" ? wire.types.flatMap(flatten) : [memberOf(node)]
  }
  return flatten(root)
})

export const hasForm = (ast: SchemaAST.AST, ...forms: ReadonlyArray<string>): boolean =>
  membersOf(ast).some(({ form }) => forms.includes(form))

/** The properties of a struct, by their encoded names. */
export const propertiesOf = memoize(({ node, wire }: Member): ReadonlyMap<string, Property> => {
  const signatures = wire._tag === "Objects" ? wire.propertySignatures : []
  const before = beforeTheWire(node)
  // `Schema.encodeKeys` adds an encoding step whose fields lack their transformations, so take the fields' schemas from the
  // struct before that step.
  const originals = before !== wire && before._tag === "Objects" ? before.propertySignatures : []
  const isRenamed = originals.length === signatures.length &&
    originals.every(({ type }, i) => SchemaAST.toEncoded(type) === signatures[i].type)
  return new Map(signatures.map(({ name, type }, i) => {
    const encoded = onTheWire(type)
    const isOptional = SchemaAST.isOptional(encoded)
    const literal = encoded._tag === "Literal" ? encoded.literal : undefined
    return [String(name), { name: String(name), ast: isRenamed ? originals[i].type : type, isOptional, literal }]
  }))
})

export const isCollection = ({ form }: Member): boolean =>
  ["array", "Record", "ReadonlySet", "ReadonlyMap"].includes(form)

/** The schema of a collection's items or values, or of an `Option`'s value. */
export const itemsOf = ({ wire }: Member): SchemaAST.AST =>
  wire._tag === "Arrays"
    ? wire.rest[0]
    : wire._tag === "Objects"
    ? wire.indexSignatures[0].type
    : (wire as SchemaAST.Declaration).typeParameters.at(-1)!

export const literalsOf = memoize((member: Member): ReadonlyArray<Property> =>
  [...propertiesOf(member).values()].filter(({ isOptional, literal }) => literal !== undefined && !isOptional)
)

/** Whether every two union members differ in a literal field. */
export const areTagged = (members: ReadonlyArray<Member>): boolean =>
  members.every((member, i) =>
    literalsOf(member).length > 0 &&
    members.slice(0, i).every((other) =>
      literalsOf(member).some(({ literal, name }) =>
        literalsOf(other).some((it) => it.name === name && it.literal !== literal)
      )
    )
  )

const primitiveForms = new Set(["null", "undefined", "string", "number", "boolean", "bigint"])
export const isObjectLike = ({ form }: Member): boolean => !primitiveForms.has(form)

export const isKeyed = ({ form }: Member): boolean => form === "struct" || form === "Record"

/** Whether Effect could mistake a value of one union member for another member's struct or Record. */
export const needsMarks = (members: ReadonlyArray<Member>): boolean =>
  members.filter((it) => isObjectLike(it) && it.form !== "array").length > 1 && !areTagged(members.filter(isKeyed))

/** A struct's name for error messages. */
export const titleOf = (member: Member): string =>
  member.identifier ?? String(literalsOf(member)[0]?.literal ?? `{ ${[...propertiesOf(member).keys()].join(", ")} }`)

/** The encoded values of a literal or an enum. Any other member has none. */
export const constantsOf = ({ wire }: Member): ReadonlyArray<unknown> =>
  wire._tag === "Literal" ? [wire.literal] : wire._tag === "Enum" ? wire.enums.map(([, value]) => value) : []

/** The strings that a schema allows, if they are a fixed set. */
export const symbolsOf = (ast: SchemaAST.AST): ReadonlyArray<unknown> | undefined => {
  const texts = membersOf(ast).filter(({ form }) => form === "string").map(constantsOf)
  return texts.some((it) => it.length === 0) ? undefined : texts.flat()
}
