/** Reads the shape of a schema of valibot. */
import { mayReadArgument } from "../outline.ts"
import { mapSoon, type Soon } from "../soon.ts"
import {
  defaultOf,
  fieldsOf,
  instanceOf,
  keepingAbsence,
  lazyOf,
  literalOf,
  type Node,
  objectOf,
  pipeOf,
  readerOf,
  restOf,
  type Step,
  wrapperOf
} from "./builders.ts"
import { type AnySchema, anything, ownSchema, type ScalarShape, type Shape } from "./shape.ts"

/** What the items of a pipe pass on to each other. */
interface Dataset {
  readonly value: unknown
  readonly issues?: ReadonlyArray<never>
}

const scalarTypes: Readonly<Record<string, ScalarShape["type"] | undefined>> = {
  string: "string",
  number: "number",
  boolean: "boolean",
  date: "Date",
  bigint: "bigint",
  symbol: "symbol",
  nan: "NaN",
  map: "instance",
  set: "instance",
  blob: "instance",
  file: "instance"
}

/** The values that each kind of wrapper keeps, or replaces with its default. */
const emptyValues: Readonly<Record<string, ReadonlyArray<unknown> | undefined>> = {
  optional: [undefined],
  exact_optional: [undefined],
  undefinedable: [undefined],
  nullable: [null],
  nullish: [null, undefined],
  non_optional: [],
  non_nullable: [],
  non_nullish: []
}

/** valibot calls these transformations too, but they change only the type. */
const typeChanges = new Set(["brand", "flavor", "guard", "readonly"])

const isStep = (item: Node): boolean =>
  item.kind === "schema" || (item.kind === "transformation" && !typeChanges.has(item.type))

const runningAll = (items: ReadonlyArray<Node>): AnySchema =>
  ownSchema((value) =>
    items.reduce<Soon<Dataset>>(
      (before, item) => mapSoon(before, (it) => it.issues ? it : item["~run"](it, { abortEarly: true })),
      { value }
    )
  )

const ofPipe = (schema: AnySchema, [first, ...others]: ReadonlyArray<Node>): Shape => {
  const items = others.filter(isStep)
  const steps = items.map((it): Step => it.kind === "schema" ? shapeOfValibot(it) : "function")
  return pipeOf(schema, shapeOfValibot(first), steps, (count) => runningAll([first, ...items.slice(0, count)]))
}

/** valibot doesn't keep the schema within a fallback, so this one tells a refusal by a fallback of its own. */
const withoutFallback = (node: Node): AnySchema => {
  const fallback = Symbol()
  const copy = { ...node, fallback }
  return ownSchema((value) =>
    mapSoon(
      node["~run"].call(copy, { value }, { abortEarly: true }),
      (it: Dataset) => it.value === fallback ? { issues: [] } : it
    )
  )
}

/** For an absent key, an object looks at the field's outermost default, and then takes its fallback without running the field. */
const ofField = (node: Node): Shape => {
  const shape = shapeOfValibot(node)
  if (node.default !== undefined && ["optional", "exact_optional", "nullish"].includes(node.type)) return shape
  return node.fallback === undefined
    ? keepingAbsence(shape)
    : { ...defaultOf(node, shape, node.fallback), isInput: false }
}

/** Reads a node as if it had no fallback. `schema` runs it in that way. */
const ofNode = (node: Node, schema: AnySchema): Shape => {
  if (Array.isArray(node.pipe)) return ofPipe(schema, node.pipe)
  const [scalar, empty] = [scalarTypes[node.type], emptyValues[node.type]]
  if (scalar !== undefined) return { kind: "scalar", schema, type: scalar }
  if (empty !== undefined) {
    const inner = wrapperOf(schema, shapeOfValibot(node.wrapped), empty)
    return node.default === undefined ? inner : { ...defaultOf(schema, inner, node.default), replaces: empty }
  }
  const fields = () => fieldsOf(node.entries, ofField)
  const items = (): ReadonlyArray<Shape> => node.items.map(shapeOfValibot)
  switch (node.type) {
    case "literal":
      return literalOf(schema, [node.literal])
    case "enum":
    case "picklist":
      return literalOf(schema, node.options)
    case "null":
      return literalOf(schema, [null])
    case "undefined":
    case "void":
      return literalOf(schema, [undefined])
    case "never":
      return literalOf(schema, [])
    case "any":
    case "unknown":
    case "custom":
      return { kind: "open", schema }
    case "instance":
      return instanceOf(schema, node.class)
    case "object":
      return objectOf(schema, fields, "drop")
    case "loose_object":
      return objectOf(schema, fields, "loose")
    case "strict_object":
      return objectOf(schema, fields, "refuse")
    case "object_with_rest":
      return objectOf(schema, fields, restOf(shapeOfValibot(node.rest)))
    case "record":
      return objectOf(schema, () => [], shapeOfValibot(node.value))
    case "array":
      return { kind: "list", schema, items: [], others: shapeOfValibot(node.item) }
    case "tuple":
      return { kind: "list", schema, items: items(), others: "drop" }
    case "loose_tuple":
      return { kind: "list", schema, items: items(), others: anything }
    case "strict_tuple":
      return { kind: "list", schema, items: items(), others: "refuse" }
    case "tuple_with_rest":
      return { kind: "list", schema, items: items(), others: shapeOfValibot(node.rest) }
    case "union":
    case "variant":
      return { kind: "union", schema, members: node.options.map(shapeOfValibot), isOrdered: true }
    case "intersect":
      return { kind: "intersection", schema, members: node.options.map(shapeOfValibot) }
    case "lazy":
      // The callback gets the input, so it may choose another schema for each value.
      return node.async || mayReadArgument(node.getter)
        ? { kind: "foreign", schema }
        : lazyOf(schema, () => shapeOfValibot(node.getter()))
    default:
      return { kind: "foreign", schema }
  }
}

export const shapeOfValibot: (node: Node) => Shape = readerOf((node) => {
  // A pipe copies the properties of its first schema, so that one may own the fallback.
  const first: Node | undefined = node.pipe?.[0]
  const isCopied = first !== undefined && "fallback" in first && first.fallback === node.fallback
  if (!("fallback" in node) || isCopied) return ofNode(node, node)
  const inner = ofNode(node, withoutFallback(node))
  return { kind: "fallback", schema: node, inner, isConstant: () => typeof node.fallback !== "function" }
})
