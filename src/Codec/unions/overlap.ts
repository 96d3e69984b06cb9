/**
 * Whether a value could belong to two members of a union, judged by its type and its literal tags alone.
 *
 * The answer errs in one direction: a schema that is not understood here may accept any value.
 */
import * as SchemaAST from "effect/SchemaAST"
import { copy, isClass } from "../../internal/effectInternals.ts"
import { declaredAs, memoize } from "../effectSchema/members.ts"

type Run = SchemaAST.Declaration["run"]

/** A kind of value that a schema may accept. */
interface Claim {
  /** The result of `typeof`, or `null`, `array` or `any`. */
  readonly type: string
  /** The only value of that type, for a literal. */
  readonly literal?: unknown
  /** The required fields of an object that have one possible value. */
  readonly tags?: ReadonlyMap<PropertyKey, unknown>
}

const unionKey = "effect-pulsar/union"

/** The annotation of a declaration that stands for a union. It accepts the values of its type parameters. */
export const asUnion = { [unionKey]: true } as const

/** Replaces a union by a declaration that runs the given versions of it. It takes over the last version's encoding. */
export const unionBy = (run: Run, versions: ReadonlyArray<SchemaAST.AST>, encodingRun?: Run): SchemaAST.AST => {
  const { context, encoding } = versions.at(-1)!
  const bare = versions.map((it) => copy(it, { context: undefined, encoding: undefined }))
  return new SchemaAST.Declaration(bare, run, asUnion, undefined, encoding, context, undefined, encodingRun)
}

export const standsForUnion = (ast: SchemaAST.AST): boolean => ast.annotations?.[unionKey] === true

/** The classes of Effect's own declarations that accept nothing but objects. */
const objectClasses = new Set<unknown>(
  ["BigDecimal", "Date", "DateTimeUtc", "Duration", "Option", "ReadonlyMap", "ReadonlySet", "Uint8Array"]
)

/** The node that checks a decoder's input. A middleware can recover from that node's failure. */
const inputOf = (ast: SchemaAST.AST): SchemaAST.AST =>
  ast.encoding === undefined
    ? ast
    : ast.encoding.some(({ transformation }) => transformation._tag === "Middleware")
    ? SchemaAST.unknown
    : inputOf(ast.encoding.at(-1)!.to)

const tagsOf = (ast: SchemaAST.AST): Claim["tags"] & {} =>
  new Map((ast._tag === "Objects" ? ast.propertySignatures : []).flatMap(({ name, type }) => {
    const input = inputOf(type)
    return input._tag === "Literal" && !SchemaAST.isOptional(input) ? [[name, input.literal]] : []
  }))

const only = (literal: unknown): Claim => ({ type: typeof literal, literal })

const claimsOf = memoize((root: SchemaAST.AST): ReadonlyArray<Claim> => {
  const seen = new Set<SchemaAST.AST>()
  // Effect finds no tag inside a suspended schema or a declaration, so it tries such a member on any object.
  const hidden = (ast: SchemaAST.AST) => visit(ast).map(({ literal, type }) => ({ literal, type }))
  const visit = (node: SchemaAST.AST): ReadonlyArray<Claim> => {
    if (seen.has(node)) return []
    seen.add(node)
    const ast = inputOf(node)
    switch (ast._tag) {
      case "Null":
      case "Undefined":
      case "String":
      case "Number":
      case "Boolean":
      case "BigInt":
      case "Symbol":
        return [{ type: ast._tag.toLowerCase() }]
      case "TemplateLiteral":
        return [{ type: "string" }]
      case "Literal":
        return [only(ast.literal)]
      case "Enum":
        return ast.enums.map(([, value]) => only(value))
      case "Arrays":
        return [{ type: "array" }]
      case "Objects":
        // A struct without fields accepts even a string.
        if (ast.propertySignatures.length + ast.indexSignatures.length === 0) break
        return [{ type: "object", tags: tagsOf(ast) }]
      case "Union":
        return ast.types.flatMap(visit)
      case "Suspend":
        return hidden(ast.thunk())
      case "Declaration":
        if (standsForUnion(ast)) return ast.typeParameters.flatMap(hidden)
        if (objectClasses.has(declaredAs(ast))) return [{ type: "object" }]
        // A plain object may stand for a class.
        if (isClass(ast)) return visit(ast.typeParameters[0])
    }
    return [{ type: "any" }]
  }
  return visit(root)
})

const differ = (a: unknown, b: unknown): boolean => a !== undefined && b !== undefined && a !== b

const overlap = (a: Claim, b: Claim): boolean => {
  if (a.type !== b.type) return a.type === "any" || b.type === "any"
  for (const [name, tag] of a.tags ?? []) if (differ(tag, b.tags?.get(name))) return false
  return !differ(a.literal, b.literal)
}

const anyOverlap = (a: ReadonlyArray<Claim>, b: ReadonlyArray<Claim>): boolean =>
  a.some((claim) => b.some((other) => overlap(claim, other)))

/** Whether the decoders of two schemas may accept the same value. For encoders, pass the flipped schemas. */
export const mayOverlap = (a: SchemaAST.AST, b: SchemaAST.AST): boolean => anyOverlap(claimsOf(a), claimsOf(b))

/** Whether a schema's decoder may accept an object whose fields have these values. */
export const mayAcceptTags = (ast: SchemaAST.AST, tags: Iterable<readonly [string, unknown]>): boolean =>
  anyOverlap([{ type: "object", tags: new Map(tags) }], claimsOf(ast))

/** Whether a schema's decoder may accept an object or a list. */
export const mayAccept = (ast: SchemaAST.AST, value: object): boolean =>
  claimsOf(ast).some(({ tags = [], type }) =>
    (type === "any" || type === (Array.isArray(value) ? "array" : "object")) &&
    [...tags].every(([name, tag]) => Reflect.get(value, name) === tag)
  )

const shareObjects = (members: ReadonlyArray<SchemaAST.AST>): boolean => {
  const claims = members.map((it) => claimsOf(it).filter(({ type }) => ["object", "array", "any"].includes(type)))
    .filter((it) => it.length > 0)
  return claims.some((own, i) => claims.slice(0, i).some((other) => anyOverlap(own, other)))
}

/** Whether a node is a union that may try several members on one object or list, when it decodes or when it encodes. */
export const isAmbiguous = memoize((ast: SchemaAST.AST): boolean =>
  ast._tag === "Union" ? shareObjects(ast.types) || shareObjects(ast.types.map(SchemaAST.flip)) : standsForUnion(ast)
)

const childrenOf = (ast: SchemaAST.AST): ReadonlyArray<SchemaAST.AST> => {
  switch (ast._tag) {
    case "Objects":
      return [...ast.propertySignatures, ...ast.indexSignatures].map(({ type }) => type)
    case "Arrays":
      return [...ast.elements, ...ast.rest]
    case "Union":
      return ast.types
    case "Declaration":
      return ast.typeParameters
    default:
      return []
  }
}

/** Whether a schema may have a struct, which drops the keys that it doesn't name. */
export const mayDropKeys: (ast: SchemaAST.AST) => boolean = memoize((ast) =>
  ast._tag === "Suspend" || (ast._tag === "Objects" && ast.propertySignatures.length > 0) ||
  childrenOf(ast).some(mayDropKeys) || (ast.encoding ?? []).some(({ to }) => mayDropKeys(to))
)

/**
 * Whether a schema may have an ambiguous union. A suspended schema counts, because it can unfold without end. So does `Void`,
 * which turns any other member's value into `undefined`.
 */
export const mayHaveAmbiguity: (ast: SchemaAST.AST) => boolean = memoize((ast) =>
  ast._tag === "Suspend" || ast._tag === "Void" || isAmbiguous(ast) || childrenOf(ast).some(mayHaveAmbiguity) ||
  (ast.encoding ?? []).some(({ to }) => mayHaveAmbiguity(to))
)
