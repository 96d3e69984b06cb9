/**
 * Changed copies of the nodes of an Effect Schema.
 */
import * as SchemaAST from "effect/SchemaAST"
import { copy } from "../../internal/effectInternals.ts"

type Change = (node: SchemaAST.AST) => SchemaAST.AST

/** Memoizes a function that changes schema nodes. Without that, changing a recursive schema would never end. */
export const oncePerNode = (change: Change): Change => {
  const known = new WeakMap<SchemaAST.AST, SchemaAST.AST>()
  return (node) => {
    let changed = known.get(node)
    if (changed === undefined) known.set(node, changed = change(node))
    return changed
  }
}

/** Changes the fields, the elements or the members of a node. */
export const mapChildren = (node: SchemaAST.AST, change: Change): SchemaAST.AST => {
  switch (node._tag) {
    case "Objects":
      return copy(node, {
        propertySignatures: node.propertySignatures.map(({ name, type }) =>
          new SchemaAST.PropertySignature(name, change(type))
        ),
        indexSignatures: node.indexSignatures.map(({ parameter, type }) =>
          new SchemaAST.IndexSignature(parameter, change(type))
        )
      })
    case "Arrays":
      return copy(node, { elements: node.elements.map(change), rest: node.rest.map(change) })
    case "Suspend":
      return copy(node, { thunk: () => change(node.thunk()) })
    case "Union":
      return copy(node, { types: node.types.map(change) })
    default:
      return node
  }
}

export const hasChecks = (ast: SchemaAST.AST): boolean =>
  ast.checks !== undefined || ("encodingChecks" in ast && ast.encodingChecks !== undefined)

/** Whether a node is a union that adds no condition and no step to its members. */
export const isPlainUnion = (ast: SchemaAST.AST): ast is SchemaAST.Union =>
  ast._tag === "Union" && ast.options?.mode !== "oneOf" && ast.encoding === undefined && !hasChecks(ast)

/** The members of a plain union and of the plain unions in it. Members of a suspended union stay suspended: they may recur. */
export const flatten = (ast: SchemaAST.AST, outer: ReadonlyArray<SchemaAST.AST> = []): ReadonlyArray<SchemaAST.AST> => {
  if (isPlainUnion(ast)) return ast.types.flatMap((type) => flatten(type, outer))
  if (ast._tag !== "Suspend" || ast.encoding !== undefined || outer.includes(ast)) return [ast]
  const members = flatten(ast.thunk(), [...outer, ast])
  return members.length === 1 ? [ast] : members.map((member) => new SchemaAST.Suspend(() => member))
}

/** Applies `change` to the target schema of each of a node's encoding steps. Undefined for a node without an encoding. */
export const mapEncoding = ({ encoding }: SchemaAST.AST, change: Change): SchemaAST.Encoding | undefined => {
  if (encoding === undefined) return undefined
  const [first, ...rest] = encoding.map(({ to, transformation }) => new SchemaAST.Link(change(to), transformation))
  return [first, ...rest]
}
