/**
 * The form of the input that a Standard Schema accepts, in the same terms for every library.
 *
 * An output can't show which keys a schema has dropped, or which parts are defaults, because a transform can look the same. A
 * shape shows both, up to the first transform.
 */
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { memoize } from "../effectSchema/members.ts"
import type { PlainObject } from "../plainData.ts"
import { type Keys, valueAt } from "./paths.ts"

export type AnySchema = StandardSchemaV1<unknown, unknown>

export interface ObjectShape {
  readonly kind: "object"
  readonly schema?: AnySchema
  readonly fields: ReadonlyMap<string, Shape>
  /** The shape of every other key. Undefined if the schema drops them. */
  readonly rest: Shape | undefined
  /** Whether the other keys are the declared content, and not merely tolerated. */
  readonly isRecord?: boolean
}

export interface ListShape {
  readonly kind: "list"
  readonly schema?: AnySchema
  readonly items: ReadonlyArray<Shape>
  /** The shape of every further item. Undefined if the schema drops them. */
  readonly rest: Shape | undefined
}

export interface DefaultShape {
  readonly kind: "default"
  readonly inner: Shape
  readonly schema?: undefined
  readonly replaces: ReadonlyArray<null | undefined>
  readonly make: () => unknown
  /** Whether the default passes through `inner`, as a given value does. */
  readonly isInput: boolean
}

export interface FallbackShape {
  readonly kind: "fallback"
  readonly inner: Shape
  readonly schema: AnySchema
  readonly isConstant: boolean
}

/** Code that the codec can't see into gets the output of `inner`. Its result passes through the schemas in `later`. */
export interface TransformShape {
  readonly kind: "transform"
  readonly inner: Shape
  readonly schema: AnySchema
  readonly later: ReadonlyArray<Shape>
  /** Whether it is known that no code changes the output of the last schema in `later`. */
  readonly endsWithSchema?: boolean
  /** Running these one after the other is the same as running `schema`. Undefined if the library doesn't allow that. */
  readonly stages?: ReadonlyArray<Stage> | undefined
}

export interface Stage {
  readonly schema: AnySchema
  /** Undefined for a function. */
  readonly shape?: Shape
}

export interface UnionShape {
  readonly kind: "union"
  readonly schema?: AnySchema
  readonly members: ReadonlyArray<Shape>
}

/** `schema` runs a part alone. A shape that merges several has none. */
export type Shape =
  | ObjectShape
  | ListShape
  | DefaultShape
  | FallbackShape
  | TransformShape
  | UnionShape
  | { readonly kind: "any" | "never"; readonly schema?: AnySchema }
  | { readonly kind: "scalar"; readonly schema?: AnySchema; readonly values?: ReadonlyArray<unknown> | undefined }
  | {
    readonly kind: "wrapper"
    readonly schema?: AnySchema
    readonly inner: Shape
    readonly isOptional?: boolean
    readonly isNullable?: boolean
  }
  | { readonly kind: "both"; readonly schema?: undefined; readonly members: ReadonlyArray<Shape> }

export const ownSchema = (validate: AnySchema["~standard"]["validate"]): AnySchema => ({
  "~standard": { version: 1, vendor: "effect-pulsar", validate }
})

/** Stands for a part that the schema lets in without declaring it. */
export const anything: Shape = { kind: "any", schema: ownSchema((value) => ({ value })) }
export const nothing: Shape = { kind: "never", schema: ownSchema(() => ({ issues: [] })) }

/** Whether an object passes on no keys but those of its fields. */
export const isClosed = ({ rest }: ObjectShape): boolean => rest === undefined || rest === nothing

/** The shape that first looks into a value. */
export const coreOf = (shape: Shape): Shape => {
  const { kind } = shape
  return kind === "wrapper" || kind === "transform" || kind === "default" || kind === "fallback"
    ? coreOf(shape.inner)
    : shape
}

const literalsOf = (shape: Shape | undefined): ReadonlyArray<unknown> | undefined =>
  shape?.kind === "scalar" ? shape.values : shape?.kind === "default" ? literalsOf(shape.inner) : undefined

/** A member with a fallback accepts every value. */
const filterOf = (shape: Shape): Shape =>
  shape.kind === "fallback" ? anything : "inner" in shape ? filterOf(shape.inner) : shape

const choicesOf = memoize(({ members }: UnionShape) => {
  const only = (members: ReadonlyArray<Shape>): Shape => members.length === 1 ? members[0] : { kind: "union", members }
  const without = (...kinds: Array<Shape["kind"]>) => members.filter((it) => !kinds.includes(filterOf(it).kind))
  const objects = without("scalar", "never", "list")
  const fields = objects.map(filterOf).map((it) => it.kind === "object" ? it.fields : undefined)
  const tagsAt = (name: string) => fields.map((it) => literalsOf(it?.get(name)))
  const tag = objects.length < 2
    ? undefined
    : [...fields[0]?.keys() ?? []].find((name) =>
      tagsAt(name).every((it) => it !== undefined) && new Set(tagsAt(name).map(String)).size > 1
    )
  const tags = tag === undefined ? [] : tagsAt(tag)
  const withTag = (value: unknown) => only(objects.filter((_, i) => tags[i]!.includes(value)))
  const lists = without("scalar", "never", "object")
  return {
    tag,
    byTag: new Map<unknown, Shape>(tags.flat().filter((it) => it != null).map((it) => [it, withTag(it)])),
    forObject: only(objects),
    // valibot and ArkType take an array for an object.
    forList: only(lists.length > 0 ? lists : objects)
  }
})

/** The members that may accept a value, judged by its type and its tag. A single member stands for itself. */
export const narrowed = (union: UnionShape, value: object): Shape => {
  const { byTag, forList, forObject, tag } = choicesOf(union)
  if (Array.isArray(value)) return forList
  return (tag === undefined ? undefined : byTag.get((value as PlainObject)[tag])) ?? forObject
}

const either = (a: Shape | undefined, b: Shape | undefined): Shape | undefined =>
  a === undefined || a === nothing
    ? b
    : b === undefined || b === nothing || a === b
    ? a
    : { kind: "both", members: [a, b] }

const merged = memoize((a: Shape) =>
  memoize((b: Shape): Shape => {
    if (a.kind === "scalar" || a.kind === "never") return b
    if (b.kind === "scalar" || b.kind === "never") return a
    // A strict object has to see an unknown key, in order to refuse it.
    const restOf = (x: Shape | undefined, y: Shape | undefined) => either(x, y) ?? x ?? y
    if (a.kind === "object" && b.kind === "object") {
      const names = [...a.fields.keys(), ...b.fields.keys()]
      const fieldOf = (name: string) => either(partOf(a, name), partOf(b, name)) ?? nothing
      return { kind: "object", fields: new Map(names.map((it) => [it, fieldOf(it)])), rest: restOf(a.rest, b.rest) }
    }
    if (a.kind !== "list" || b.kind !== "list") return anything
    const length = Math.max(a.items.length, b.items.length)
    const items = Array.from({ length }, (_, i) => either(partOf(a, i), partOf(b, i)) ?? nothing)
    return { kind: "list", items, rest: restOf(a.rest, b.rest) }
  })
)

/** The shape of a part. Undefined if the schema drops it. */
export const partOf = (view: Shape, key: string | number): Shape | undefined => {
  if (view.kind === "object" && typeof key === "string") return view.fields.get(key) ?? view.rest
  return view.kind === "list" && typeof key === "number" ? view.items[key] ?? view.rest : anything
}

/** One shape for `partOf`, which keeps each part of the value that any member of a union or an intersection may read. */
export const viewOf = (shape: Shape, value: object): Shape => {
  const core = coreOf(shape)
  if (core.kind !== "union" && core.kind !== "both") return core
  const rest = core.kind === "union" ? narrowed(core, value) : core
  if ((rest.kind !== "union" && rest.kind !== "both") || rest.schema !== undefined) return viewOf(rest, value)
  return rest.members.reduce((view, it) => merged(view)(viewOf(it, value)), nothing)
}

/** The shape of the part at these keys. Undefined if the schema drops it. */
export const shapeAt = (shape: Shape | undefined, value: unknown, [key, ...keys]: Keys): Shape | undefined =>
  shape === undefined || key === undefined
    ? shape
    : shapeAt(partOf(viewOf(shape, Object(value)), key), valueAt(value, [key]), keys)

/** The first of these keys that the schema lets in without declaring it. A record's key is data, and is no such key. */
export const undeclaredKeyOf = (shape: Shape | undefined, value: unknown, [key, ...keys]: Keys): string | undefined => {
  if (shape === undefined || key === undefined) return undefined
  const view = viewOf(shape, Object(value))
  const isOpen = view.kind === "object" ? !view.isRecord && !view.fields.has(key as string) : view === anything
  if (typeof key === "string" && isOpen) return key
  const part = view.kind === "object" || view.kind === "list" ? partOf(view, key) : view === anything ? view : undefined
  return undeclaredKeyOf(part, valueAt(value, [key]), keys)
}

/** A lazy schema may build new parts without end. */
const maxParts = 5000

/** The shapes within a shape, itself included, each with the name of the field that it belongs to. */
export const shapesIn = memoize((root: Shape) => {
  const names = new Map<Shape, string | undefined>([[root, undefined]])
  for (const [shape, name] of names) {
    if (names.size > maxParts) return { names, isComplete: false }
    const add = (part: Shape | undefined, field = name) =>
      part === undefined || names.has(part) || names.set(part, field)
    if (shape.kind === "object") { for (const [field, part] of shape.fields) add(part, field) }
    if ("rest" in shape) add(shape.rest)
    if ("inner" in shape) add(shape.inner)
    const parts = "members" in shape
      ? shape.members
      : "later" in shape
      ? shape.later
      : "items" in shape
      ? shape.items
      : []
    for (const part of parts) add(part)
  }
  return { names, isComplete: true }
})
