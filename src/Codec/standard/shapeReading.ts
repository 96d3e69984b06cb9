/**
 * Reads the shape of a schema from the objects of zod, valibot and ArkType.
 *
 * No library promises how it keeps its parts. A part that is not recognized counts as a transform that gets the raw input, so
 * the codec finds out by trials what it reads.
 */
import * as Predicate from "effect/Predicate"
import { memoize } from "../effectSchema/members.ts"
import { mayReadArgument } from "./outline.ts"
import {
  type AnySchema,
  anything,
  type DefaultShape,
  nothing,
  ownSchema,
  type Shape,
  type Stage,
  type TransformShape
} from "./shape.ts"

type Node = AnySchema & Readonly<Record<string, any>>

const opaque = (schema: AnySchema, later: ReadonlyArray<Shape> = []): TransformShape => ({
  kind: "transform",
  schema,
  inner: anything,
  later,
  endsWithSchema: later.length > 0
})

/** A part is read at its first use, because a schema may contain itself. */
const lazy = (schema: AnySchema, read: () => Node): Shape => {
  let inner: Shape | undefined
  return {
    kind: "wrapper",
    schema,
    get inner() {
      try {
        return inner ??= shapeOf(read())
      } catch {
        return inner = opaque(schema)
      }
    }
  }
}

/** The schemas that are being read, one within the other. */
const reading = new Set<object>()

const maxEagerDepth = 8

const partOf = (node: Node): Shape => reading.has(node) ? lazy(node, () => node) : shapeOf(node)

/** The getter of a field may give a new schema each time. */
const fieldsOf = (holder: Readonly<Record<string, Node>>): ReadonlyMap<string, Shape> =>
  new Map(
    Object.entries(holder).map(([name, node]) => [
      name,
      reading.size > maxEagerDepth ? lazy(node, () => node) : partOf(node)
    ])
  )

const defaultOf = (
  inner: Shape,
  make: () => unknown,
  replaces: DefaultShape["replaces"] = [undefined]
): DefaultShape => ({ kind: "default", inner, make, replaces, isInput: true })

const supplierOf = (value: unknown) => () => typeof value === "function" ? value() : value

const fallbackOf = (schema: Node, inner: Shape, fallback: unknown): Shape => {
  // zod wraps a constant in a function, which only its later releases mark.
  const isConstant = typeof fallback !== "function" || "~constantCatch" in fallback ||
    /^\(\) => (?:value|def|catchValue)$/.test(String(fallback))
  return { kind: "fallback", schema, inner, isConstant }
}

const intersectionOf = (schema: Node, members: ReadonlyArray<Node>): Shape => ({
  kind: "transform",
  schema,
  inner: { kind: "both", members: members.map(partOf) },
  later: []
})

const stagesOf = (node: Node): ReadonlyArray<Stage> => {
  const shape = partOf(node)
  return (shape.kind === "transform" ? shape.stages : undefined) ?? [{ schema: node, shape }]
}

const stagesOfPipe = (def: Readonly<Record<string, any>>): ReadonlyArray<Stage> | undefined => {
  // The function of a `z.codec` belongs to neither side.
  if (def.transform !== undefined) return undefined
  const stages = [def.in, def.out].flatMap(stagesOf)
  if (!(def.checks?.length > 0)) return stages
  // The checks of a pipe get the output of its last stage.
  const last = stages.at(-1)!
  const schema: AnySchema | undefined = (last.schema as Node).check?.(...def.checks)
  return schema && [...stages.slice(0, -1), { ...last, schema }]
}

/** zod 3 has no schema for a function alone. */
const stageOfEffect = (effect: Node): Stage => ({
  schema: ownSchema((input) => {
    let isRefused = false
    const resultOf = (value: unknown) => isRefused ? { issues: [] } : { value }
    const result: unknown = effect.transform(input, { addIssue: () => void (isRefused = true), path: [] })
    return Predicate.isPromiseLike(result) ? Promise.resolve(result).then(resultOf) : resultOf(result)
  })
})

const scalars = new Set(
  "string number boolean bigint date symbol null undefined void nan literal enum nativeenum picklist template_literal"
    .split(" ")
)

const ofZod = (schema: Node, type: string, def: Readonly<Record<string, any>>): Shape => {
  const isV3 = schema._zod === undefined
  if (scalars.has(type)) {
    const values = schema._zod?.values ?? (type === "literal" ? [def.value] : type === "enum" ? def.values : undefined)
    return { kind: "scalar", schema, values: values && [...values] }
  }
  switch (type) {
    case "any":
    case "unknown":
    case "custom":
      return { kind: "any", schema }
    case "never":
      return nothing
    case "object": {
      const catchall = def.catchall && partOf(def.catchall)
      const rest = isV3 && catchall === nothing
        ? def.unknownKeys === "strict" ? nothing : def.unknownKeys === "passthrough" ? anything : undefined
        : catchall
      return { kind: "object", schema, fields: fieldsOf(isV3 ? def.shape() : def.shape), rest }
    }
    case "record": {
      if (def.mode === "loose") return opaque(schema)
      const rest = partOf(def.valueType)
      // A record with listed keys may fill in the absent ones.
      const listed: Shape = { kind: "wrapper", inner: rest, isOptional: true }
      const names: Iterable<unknown> = def.keyType._zod?.values ?? []
      const fields = new Map(Array.from(names, (name) => [String(name), listed]))
      return { kind: "object", schema, fields, rest, isRecord: true }
    }
    case "array":
      return { kind: "list", schema, items: [], rest: partOf(isV3 ? def.type : def.element) }
    case "tuple":
      return { kind: "list", schema, items: def.items.map(partOf), rest: def.rest ? partOf(def.rest) : nothing }
    case "union":
    case "discriminatedunion":
      return { kind: "union", schema, members: def.options.map(partOf) }
    case "intersection":
      return intersectionOf(schema, [def.left, def.right])
    case "optional":
    case "nullable":
    case "nonoptional":
    case "readonly":
      return {
        kind: "wrapper",
        schema,
        inner: partOf(def.innerType),
        isOptional: type === "optional",
        isNullable: type === "nullable"
      }
    case "branded":
      return { kind: "wrapper", schema, inner: partOf(def.type) }
    case "lazy":
      return lazy(schema, def.getter)
    case "default":
    case "prefault":
      return {
        ...defaultOf(partOf(def.innerType), isV3 ? def.defaultValue : () => def.defaultValue),
        isInput: isV3 || type === "prefault"
      }
    case "catch":
      return fallbackOf(schema, partOf(def.innerType), def.catchValue)
    case "transform":
      return { ...opaque(schema), stages: [{ schema }] }
    case "pipe":
    case "pipeline": {
      const [inner, out, stages] = [partOf(def.in), partOf(def.out), stagesOfPipe(def)]
      // This is `z.preprocess`, whose function alone tells nothing about the keys.
      if (def.in._zod?.def.type === "transform") return { ...opaque(schema, [out]), stages }
      const later = def.out._zod?.def.type === "transform" ? [] : [out]
      return { kind: "transform", schema, inner, later, endsWithSchema: later.length > 0, stages }
    }
    case "effects": {
      const inner = partOf(def.schema)
      if (def.effect.type === "refinement") return { kind: "wrapper", schema, inner }
      const [own, others] = [stageOfEffect(def.effect), stagesOf(def.schema)]
      return def.effect.type === "preprocess"
        ? { ...opaque(schema, [inner]), stages: [own, ...others] }
        : { kind: "transform", schema, inner, later: [], stages: [...others, own] }
    }
    default:
      return opaque(schema)
  }
}

const ofAnyZod = (schema: Node): Shape => {
  const def = schema._zod?.def ?? schema._def
  const shape = ofZod(schema, def.typeName?.slice(3).toLowerCase() ?? def.type, def)
  const isOverwritten = shape.kind !== "scalar" && def.checks?.some((it: Node) => it._zod?.def.check === "overwrite")
  return isOverwritten ? { kind: "transform", schema, inner: shape, later: [] } : shape
}

/** valibot doesn't keep the schema within a fallback, so this one tells a refusal by a fallback of its own. */
const withoutFallback = (node: Node): AnySchema => {
  const refused = Symbol()
  const resultOf = ({ issues, value }: Node) => value === refused || issues ? { issues: [] } : { value }
  const validate = (value: unknown) => {
    const result = node["~run"].call({ ...node, fallback: refused }, { value }, {})
    return Predicate.isPromiseLike(result) ? (result as Promise<Node>).then(resultOf) : resultOf(result)
  }
  return ownSchema(validate)
}

const ofValibot = (node: Node, schema: AnySchema = node): Shape => {
  const { type } = node
  if (node.fallback !== undefined && schema === node) {
    return fallbackOf(node, ofValibot(node, withoutFallback(node)), node.fallback)
  }
  if (Array.isArray(node.pipe)) {
    const [first, ...steps]: ReadonlyArray<Node> = node.pipe
    const later = steps.filter((it) => it.kind === "schema").map(partOf)
    return later.length > 0 || steps.some((it) => it.kind === "transformation")
      ? { kind: "transform", schema, inner: partOf(first), later, endsWithSchema: steps.at(-1)!.kind === "schema" }
      : { kind: "wrapper", schema, inner: partOf(first) }
  }
  if (scalars.has(type)) return { kind: "scalar", schema, values: type === "literal" ? [node.literal] : node.options }
  const restOf = () =>
    type.startsWith("loose") ? anything : type.startsWith("strict") ? nothing : node.rest && partOf(node.rest)
  switch (type) {
    case "any":
    case "unknown":
    case "custom":
    case "instance":
      return { kind: "any", schema }
    case "never":
      return nothing
    case "object":
    case "loose_object":
    case "strict_object":
    case "object_with_rest":
      return { kind: "object", schema, fields: fieldsOf(node.entries), rest: restOf() }
    case "record":
      return { kind: "object", schema, fields: new Map(), rest: partOf(node.value), isRecord: true }
    case "array":
      return { kind: "list", schema, items: [], rest: partOf(node.item) }
    case "tuple":
    case "loose_tuple":
    case "strict_tuple":
    case "tuple_with_rest":
      return { kind: "list", schema, items: node.items.map(partOf), rest: restOf() }
    case "union":
    case "variant":
      return { kind: "union", schema, members: node.options.map(partOf) }
    case "intersect":
      return intersectionOf(node, node.options)
    case "optional":
    case "exact_optional":
    case "undefinedable":
    case "nullable":
    case "nullish": {
      const inner: Shape = {
        kind: "wrapper",
        schema,
        inner: partOf(node.wrapped),
        isOptional: type !== "nullable",
        isNullable: type.startsWith("null")
      }
      if (node.default === undefined) return inner
      const replaces = type === "nullish" ? [null, undefined] : type === "nullable" ? [null] : [undefined]
      return defaultOf(inner, supplierOf(node.default), replaces)
    }
    case "non_nullable":
    case "non_nullish":
    case "non_optional":
      return { kind: "wrapper", schema, inner: partOf(node.wrapped) }
    case "lazy":
      return node.async || mayReadArgument(node.getter) ? opaque(schema) : lazy(schema, node.getter)
    default:
      return opaque(schema)
  }
}

const ofArkStructure = (schema: Node, structure: Node): Shape => {
  const withDefault = (value: Node, holder: object) =>
    "default" in holder ? defaultOf(partOf(value), supplierOf(holder.default)) : partOf(value)
  const { index = [], sequence, undeclared } = structure
  if (sequence !== undefined) {
    if (sequence.postfix !== undefined) return opaque(schema)
    const items = sequence.tuple.filter((it: Node) => it.kind !== "variadic").map((it: Node) =>
      withDefault(it.node, it)
    )
    return { kind: "list", schema, items, rest: sequence.variadic ? partOf(sequence.variadic) : nothing }
  }
  const fields = new Map<string, Shape>(structure.props.map((it: Node) => [it.key, withDefault(it.value, it.inner)]))
  if (index.length === 0) {
    const rest = undeclared === "delete" ? undefined : undeclared === "reject" ? nothing : anything
    return { kind: "object", schema, fields, rest }
  }
  return index.length === 1 && index[0].signature.kind === "domain"
    ? { kind: "object", schema, fields, rest: partOf(index[0].value), isRecord: true }
    : opaque(schema)
}

const ofArkType = (schema: Node): Shape => {
  const node: Node = schema.internal
  switch (node.kind) {
    case "alias":
      return lazy(schema, () => node.resolution)
    case "unit":
      return { kind: "scalar", schema, values: [node.unit] }
    case "union":
      return { kind: "union", schema, members: node.branches.map(partOf) }
    case "morph": {
      const later = node.morphs.filter((it: object) => "~standard" in it).map(partOf)
      return { kind: "transform", schema, inner: partOf(node.children[0]), later }
    }
    case "domain":
    case "proto":
    case "intersection": {
      if (node.structure !== undefined) return ofArkStructure(schema, node.structure)
      const { domain = "object" } = (node.kind === "domain" ? node : node.inner.domain) ?? {}
      return { kind: domain === "object" ? "any" : "scalar", schema }
    }
    default:
      return opaque(schema)
  }
}

const readers: Readonly<Record<string, ((node: Node) => Shape) | undefined>> = {
  zod: ofAnyZod,
  valibot: ofValibot,
  arktype: ofArkType
}

export const shapeOf: (schema: object) => Shape = memoize((schema: object) => {
  const node = schema as Node
  reading.add(node)
  try {
    return readers[node["~standard"].vendor]?.(node) ?? opaque(node)
  } catch {
    return opaque(node)
  } finally {
    reading.delete(node)
  }
})
