/** Reads the shape of a type of ArkType, from the nodes to which it reduces a definition. */
import {
  defaultOf,
  instanceOf,
  lazyOf,
  literalOf,
  type Node,
  objectOf,
  pipeOf,
  readerOf,
  type Step,
  wrapperOf
} from "./builders.ts"
import { anything, type Shape } from "./shape.ts"

/** An optional field or item. `holder` has its default, if there is one. */
const optionalOf = (node: Node, holder: Node): Shape =>
  "default" in holder
    ? defaultOf(node, shapeOfArkType(node), holder.default)
    : wrapperOf(node, shapeOfArkType(node), [undefined])

const ofSequence = (schema: Node, { postfix, tuple, variadic }: Node): Shape => {
  if (postfix !== undefined) return { kind: "foreign", schema }
  const items = (tuple as ReadonlyArray<Node>).filter((it) => it.kind !== "variadic")
    .map((it) => it.kind === "prefix" ? shapeOfArkType(it.node) : optionalOf(it.node, it))
  return { kind: "list", schema, items, others: variadic ? shapeOfArkType(variadic) : "refuse" }
}

/** The value of a key that some signatures cover. Their types may be disjoint, so only the run of the whole object checks them. */
const entryOf = (signatures: ReadonlyArray<Node>): Shape => {
  const members = signatures.map((it) => shapeOfArkType(it.value))
  return members.length === 1 ? members[0] : { kind: "intersection", schema: anything.schema, members }
}

const ofStructure = (schema: Node, { index = [], props, sequence, undeclared }: Node): Shape => {
  if (sequence !== undefined) return ofSequence(schema, sequence)
  const fieldOf = ({ inner, key, kind, value }: Node) =>
    [key, kind === "required" ? shapeOfArkType(value) : optionalOf(value, inner)] as const
  const fields = () => props.map(fieldOf)
  const others = undeclared === "delete" ? "drop" : undeclared === "reject" ? "refuse" : "ignore"
  if (index.length === 0) return objectOf(schema, fields, others)
  const signatures: ReadonlyArray<Node> = index
  const record = { ...objectOf(schema, fields, entryOf(signatures)), takesLists: props.length === 0 }
  if (signatures.every((it) => it.signature.domain === "string")) return record
  const othersFor = (key: string) => {
    const covering = signatures.filter((it) => it.signature.allows(key))
    return covering.length === 0 ? others : entryOf(covering)
  }
  return { ...record, othersFor }
}

const ofMorph = (schema: Node, { children: [first], morphs }: Node): Shape => {
  const items: ReadonlyArray<Node> = morphs[0] === first ? morphs.slice(1) : morphs
  const steps = items.map((it): Step => "~standard" in it ? shapeOfArkType(it) : "function")
  return pipeOf(
    schema,
    shapeOfArkType(first),
    steps,
    (count) => count === 0 ? first : first.pipe(...items.slice(0, count))
  )
}

/** A node without a basis is `unknown`. */
const ofBasis = (schema: Node, { domain = "object", proto }: Partial<Node> = {}): Shape =>
  domain === "object" ? instanceOf(schema, proto ?? Object) : { kind: "scalar", schema, type: domain }

export const shapeOfArkType: (schema: Node) => Shape = readerOf((schema) => {
  const node: Node = schema.internal
  switch (node.kind) {
    case "alias":
      return lazyOf(schema, () => shapeOfArkType(node.resolution))
    case "unit":
      return literalOf(schema, [node.unit])
    case "union":
      return {
        kind: "union",
        schema,
        members: node.branches.map(shapeOfArkType),
        isOrdered: node.inner.ordered === true
      }
    case "morph":
      return ofMorph(schema, node)
    case "domain":
    case "proto":
      return ofBasis(schema, node)
    case "intersection":
      return node.structure === undefined
        ? ofBasis(schema, node.basis ?? undefined)
        : ofStructure(schema, node.structure)
    default:
      return { kind: "foreign", schema }
  }
})
