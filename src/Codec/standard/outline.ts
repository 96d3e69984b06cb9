/**
 * What a schema's own objects tell about it, since Standard Schema offers only `validate`.
 *
 * Each library keeps its parts in another way, and none promises it. Whatever is missed here only makes an error less exact,
 * or leaves a stored message closer to its input or output.
 */
import { isAsyncFunction } from "../../internal/userResult.ts"

export interface Outline {
  /** The names of the fields that the schema declares, at any depth. */
  readonly fields: ReadonlySet<string>
  /** Whether a check or a transform of zod is declared `async`. */
  readonly hasAsyncFunction: boolean
  readonly hasTransform: boolean
}

type Node = Readonly<Record<string, any>>

/** A lazy schema may build new parts without end. */
const maxNodes = 20_000

const isNode = (value: unknown): value is Node => typeof value === "object" && value !== null

/** The parts of a node, without running a getter such as that of a default. */
const partsOf = (node: Node): ReadonlyArray<unknown> =>
  Object.values(Object.getOwnPropertyDescriptors(node)).map(({ value }) => value)

const inspect = (schema: Node): Outline => {
  const fields = new Set<string>()
  let hasAsyncFunction = false
  let hasTransform = false
  const isArkType = schema["~standard"].vendor === "arktype"
  const nodes = new Set<Node>([isArkType ? schema.internal : schema])
  const visitArkType = (node: Node) => {
    hasTransform ||= node.kind === "morph"
    if (typeof node.inner.key === "string") fields.add(node.inner.key)
    for (const part of node.kind === "alias" ? [node.resolution] : node.references) nodes.add(part)
  }
  const visitOther = (node: Node) => {
    // zod has `shape`, and valibot `entries`.
    const holder: unknown = node.shape ?? node.entries
    for (const name of isNode(holder) ? Object.keys(holder) : []) fields.add(name)
    for (const part of [holder, node.def, ...partsOf(node)]) if (isNode(part)) nodes.add(part)
    hasAsyncFunction ||= isAsyncFunction(node.fn) || isAsyncFunction(node.transform)
    hasTransform ||= node.type === "transform"
    if (node.type === "lazy" && !isAsyncFunction(node.getter)) nodes.add(node.getter())
  }
  const visit = isArkType ? visitArkType : visitOther
  let left = maxNodes
  for (const node of nodes) {
    if (left-- === 0) break
    try {
      visit(node)
    } catch {
      // A lazy schema may need the input to choose its parts, and a node may be of an unknown kind.
    }
  }
  return { fields, hasAsyncFunction, hasTransform }
}

const known = new WeakMap<object, Outline>()

export const outlineOf = (schema: object): Outline => {
  if (!known.has(schema)) known.set(schema, inspect(schema))
  return known.get(schema)!
}
