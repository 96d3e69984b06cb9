/**
 * The structure of an Effect Schema, as far as generated code can check values without Effect's parser.
 *
 * Every other part of the schema, such as a transformation or a recursion, is a `delegated` shape. The generated code passes
 * the values of that part to Effect's parser, so both accept the same values.
 */
import * as Schema from "effect/Schema"
import * as SchemaAST from "effect/SchemaAST"
import { isClass } from "../../internal/effectInternals.ts"
import { memoize } from "../effectSchema/members.ts"
import { hasChecks, isPlainUnion } from "../effectSchema/schemaNodes.ts"
import { mayAcceptTags, mayOverlap } from "../unions/overlap.ts"

export type Shape = Primitive | Constant | List | Struct | Union | Delegated

/** Union members that overlap in their encoded values may differ in their decoded values, and the reverse. */
type Use = "read" | "write"

interface Node {
  readonly ast: SchemaAST.AST
}

export interface Primitive extends Node {
  readonly kind: "string" | "number" | "boolean"
  readonly filters: ReadonlyArray<SchemaAST.Filter<unknown>>
}

export interface Constant extends Node {
  readonly kind: "constant"
  readonly value: string | number | boolean | null | undefined
}

export interface List extends Node {
  readonly kind: "list"
  readonly item: Shape
}

export interface Struct extends Node {
  readonly kind: "struct"
  readonly fields: ReadonlyArray<Field>
  /** Makes the instance of a `Schema.Class` from checked fields. */
  readonly construct: ((fields: unknown) => unknown) | undefined
}

export interface Field {
  readonly name: string
  readonly shape: Shape
  /** Whether the key may be absent, and is then absent after encoding and decoding too. */
  readonly isOptional: boolean
}

export interface Union extends Node {
  readonly kind: "union"
  /** All members, also those of nested unions. */
  readonly nodes: ReadonlyArray<SchemaAST.AST>
  /** The members whose values can belong to no other member of the union. */
  readonly members: ReadonlyArray<Primitive | Constant | List | Struct>
  /** The whole union, for a value of none of `members`. */
  readonly rest: Delegated
}

export interface Delegated extends Node {
  readonly kind: "delegated"
}

const delegated = (ast: SchemaAST.AST): Delegated => ({ kind: "delegated", ast })

const filtersOf = (checks: ReadonlyArray<SchemaAST.Check<unknown>> = []): Primitive["filters"] =>
  checks.flatMap((check) => check._tag === "FilterGroup" ? filtersOf(check.checks) : [check])

/** Whether a node is the JSON form of `Schema.Number`, which leaves finite numbers as they are. */
const isJsonNumber = ({ encoding }: SchemaAST.AST): boolean =>
  encoding?.length === 1 &&
  encoding[0].transformation === Schema.toCodecJson(Schema.Number).ast.encoding![0].transformation

const gettersOfValues = new Set(["Passthrough", "Transform", "TransformEffect"])

const staysAbsent = (ast: SchemaAST.AST): boolean =>
  SchemaAST.isOptional(ast) &&
  (ast.encoding ?? []).every(({ to, transformation }) =>
    transformation._tag === "Transformation" && gettersOfValues.has(transformation.decode._tag) &&
    gettersOfValues.has(transformation.encode._tag) && staysAbsent(to)
  )

/** Every object has a name such as `toString`, and JavaScript moves names that are numbers to the front. */
const isOrdinary = (name: PropertyKey): name is string =>
  typeof name === "string" && !(name in Object.prototype) && !/^\d+$/.test(name)

/** The constructor of a class node. Undefined if the node has any other transformation. */
const constructorOf = (ast: SchemaAST.AST): Struct["construct"] => {
  if (!isClass(ast) || ast.encoding?.length !== 1) return undefined
  const [{ transformation }] = ast.encoding
  const toCodec = ast.annotations?.toCodec as ((types: ReadonlyArray<Node>) => SchemaAST.Link | undefined) | undefined
  const isOwn = transformation === toCodec?.(ast.typeParameters.map((ast) => ({ ast })))?.transformation
  return isOwn && transformation._tag === "Transformation" && transformation.decode._tag === "Transform" &&
      transformation.encode._tag === "Passthrough"
    ? transformation.decode.transform
    : undefined
}

/** The required fields of a struct that have one possible value, such as `_tag`. */
export const tagsOf = ({ fields }: Struct): ReadonlyArray<readonly [name: string, value: Constant["value"]]> =>
  fields.flatMap(({ name, shape }) =>
    shape.kind === "constant" && shape.value !== undefined && !SchemaAST.isOptional(shape.ast)
      ? [[name, shape.value] as const]
      : []
  )

const flatten = (ast: SchemaAST.AST): ReadonlyArray<SchemaAST.AST> =>
  isPlainUnion(ast) ? ast.types.flatMap(flatten) : [ast]

/** Generated code tries a union's members in turn. Effect's parser finds the later ones faster, in a table. */
const maxMembers = 32

const unionOf = (ast: SchemaAST.Union, use: Use): Union => {
  const nodes = flatten(ast)
  const inputs = use === "read" ? nodes : nodes.map(SchemaAST.flip)
  const members = nodes.slice(0, maxMembers).flatMap((node, i) => {
    const member = shapeOf(node, use)
    if (member.kind === "delegated" || member.kind === "union") return []
    // Generated code knows a struct only by its constant tags, and not by a tag with a transformation.
    const overlaps = (other: SchemaAST.AST) =>
      member.kind === "struct" ? mayAcceptTags(other, tagsOf(member)) : mayOverlap(inputs[i], other)
    // The first member is tried first, and a constant can't fail. An optional JSON field begins with such an `undefined`.
    const isCertain = (i === 0 && member.kind === "constant") || !inputs.toSpliced(i, 1).some(overlaps)
    return isCertain ? [member] : []
  })
  return { kind: "union", ast, nodes, members, rest: delegated(ast) }
}

const structOf = (ast: SchemaAST.AST, struct: SchemaAST.AST, use: Use, construct?: Struct["construct"]): Shape => {
  if (
    struct._tag !== "Objects" || struct.encoding !== undefined || hasChecks(struct) ||
    struct.indexSignatures.length > 0 || struct.propertySignatures.length === 0 ||
    !struct.propertySignatures.every(({ name }) => isOrdinary(name))
  ) return delegated(ast)
  const fields = struct.propertySignatures.map(({ name, type }) => ({
    name: name as string,
    shape: shapeOf(type, use),
    isOptional: staysAbsent(type)
  }))
  return { kind: "struct", ast, fields, construct }
}

const primitiveKinds = { String: "string", Number: "number", Boolean: "boolean" } as const

const make = (ast: SchemaAST.AST, use: Use): Shape => {
  if (ast._tag === "String" || ast._tag === "Number" || ast._tag === "Boolean") {
    if (ast.encoding !== undefined && !isJsonNumber(ast)) return delegated(ast)
    // The JSON form turns NaN and the infinities into text, which is left to Effect's parser.
    const finite = ast.encoding === undefined ? [] : filtersOf(Schema.Finite.ast.checks)
    return { kind: primitiveKinds[ast._tag], ast, filters: [...finite, ...filtersOf(ast.checks)] }
  }
  if (hasChecks(ast)) return delegated(ast)
  const construct = constructorOf(ast)
  if (construct !== undefined) return structOf(ast, ast.encoding![0].to, use, construct)
  if (ast.encoding !== undefined) return delegated(ast)
  switch (ast._tag) {
    case "Null":
      return { kind: "constant", ast, value: null }
    case "Undefined":
      return { kind: "constant", ast, value: undefined }
    case "Literal":
      return typeof ast.literal === "bigint" ? delegated(ast) : { kind: "constant", ast, value: ast.literal }
    case "Arrays":
      return ast.elements.length === 0 && ast.rest.length === 1
        ? { kind: "list", ast, item: shapeOf(ast.rest[0], use) }
        : delegated(ast)
    case "Objects":
      return structOf(ast, ast, use)
    default:
      return isPlainUnion(ast) ? unionOf(ast, use) : delegated(ast)
  }
}

const shapes = {
  read: memoize((ast: SchemaAST.AST) => make(ast, "read")),
  write: memoize((ast: SchemaAST.AST) => make(ast, "write"))
}

export const shapeOf = (ast: SchemaAST.AST, use: Use): Shape => shapes[use](ast)
