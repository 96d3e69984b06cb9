/** What a Standard Schema declares about its input, in the same terms for every library. */
import type { StandardSchemaV1 } from "effect/StandardSchema"
import { memoize } from "../../effectSchema/members.ts"
import { pathTo } from "../../mismatch.ts"
import type { Soon } from "../soon.ts"

export type AnySchema = StandardSchemaV1<unknown, unknown>

interface Runnable {
  /** Runs this part of the schema alone. */
  readonly schema: AnySchema
}

/** Has no keys or items. */
export interface ScalarShape extends Runnable {
  readonly kind: "scalar"
  /** A `"literal"` has one of `values`. An `"instance"` belongs to another class than `Date`. */
  readonly type: "string" | "number" | "boolean" | "literal" | "Date" | "bigint" | "symbol" | "NaN" | "instance"
  readonly values?: ReadonlyArray<unknown>
  /** Whether the schema converts any value to its type. */
  readonly isCoerced?: boolean
}

/** Takes any content, as `z.unknown()` does. */
export interface OpenShape extends Runnable {
  readonly kind: "open"
}

/** Doesn't show what it takes, as a schema of another library. */
export interface ForeignShape extends Runnable {
  readonly kind: "foreign"
}

export interface ObjectShape extends Runnable {
  readonly kind: "object"
  /** Read at their first use, because a schema may contain itself. */
  readonly fields: () => ReadonlyMap<string, Shape>
  /**
   * A shape declares the other keys, as in a record. A loose object asks to keep them without a type. ArkType's default is to ignore
   * them, so it passes them on although nobody has asked for them.
   */
  readonly others: Shape | "drop" | "refuse" | "loose" | "ignore"
  /** Takes the place of `others` if that declares only some keys, such as those with a prefix. */
  readonly othersFor?: (key: string) => ObjectShape["others"]
  /** Whether a list counts as a record with the keys 0, 1 and so on, as in ArkType. */
  readonly takesLists?: boolean
}

export interface ListShape extends Runnable {
  readonly kind: "list"
  /** The items of a tuple. */
  readonly items: ReadonlyArray<Shape>
  readonly others: Shape | "drop" | "refuse"
}

export interface UnionShape extends Runnable {
  readonly kind: "union"
  readonly members: ReadonlyArray<Shape>
  /** Whether the first member that accepts a value reads it. In ArkType, all of those do. */
  readonly isOrdered: boolean
}

export interface IntersectionShape extends Runnable {
  readonly kind: "intersection"
  readonly members: ReadonlyArray<Shape>
}

/** Passes a value on to `inner`, unless it `keeps` that value, as `optional` keeps `undefined`. */
export interface WrapperShape extends Runnable {
  readonly kind: "wrapper"
  readonly inner: Shape
  readonly keeps: ReadonlyArray<unknown>
  /** Whether an object ignores what the functions of this field make of an absent key. An `undefined` that is given still counts. */
  readonly keepsAbsence?: boolean
}

export interface DefaultShape extends Runnable {
  readonly kind: "default"
  readonly inner: Shape
  readonly replaces: ReadonlyArray<unknown>
  readonly make: () => unknown
  readonly isConstant: () => boolean
  /** Whether the default passes through `inner`, as a given value does. One of zod 4 is an output. */
  readonly isInput: boolean
  /** Whether the default also applies if `inner` gives `undefined`, as one of zod 4 does. */
  readonly replacesOutput?: boolean
}

/** A `catch` of zod or a `fallback` of valibot, which replaces a value that `inner` refuses. */
export interface FallbackShape extends Runnable {
  readonly kind: "fallback"
  readonly inner: Shape
  readonly isConstant: () => boolean
}

/** Code that gets the output of `inner`. It is a preprocessor if `inner` takes any value. A further schema counts as such code. */
export interface FunctionShape extends Runnable {
  readonly kind: "function"
  readonly inner: Shape
  /** The schemas through which the result passes. */
  readonly later: ReadonlyArray<Shape>
  /** Whether the first of `later` gets the output of `inner`, without a function between them. */
  readonly isDirect: boolean
  /** Whether a further function or schema gets the output of the first of `later`. */
  readonly goesOn: boolean
  /** Runs all that comes before the first of `later`. */
  readonly front: AnySchema
}

export type Shape =
  | ScalarShape
  | OpenShape
  | ForeignShape
  | ObjectShape
  | ListShape
  | UnionShape
  | IntersectionShape
  | WrapperShape
  | DefaultShape
  | FallbackShape
  | FunctionShape

export const ownSchema = (validate: (value: unknown) => Soon<StandardSchemaV1.Result<unknown>>): AnySchema => ({
  "~standard": { version: 1, vendor: "effect-pulsar", validate: validate as AnySchema["~standard"]["validate"] }
})

export const anything: Shape = { kind: "open", schema: ownSchema((value) => ({ value })) }

/** Declares no key. */
export const noKeys: Shape = { kind: "scalar", schema: anything.schema, type: "string" }

/** A shape, and those within it that may get the same value: what it wraps, and its members. */
export const layersOf = memoize((root: Shape): ReadonlyArray<Shape> => {
  const layers = new Set([root])
  for (const shape of layers) {
    if ("inner" in shape) layers.add(shape.inner)
    if ("members" in shape) shape.members.forEach((member) => layers.add(member))
  }
  return [...layers]
})

export const hasFunction = (shape: Shape): boolean => layersOf(shape).some(({ kind }) => kind === "function")

/** The shape within all wrappers, defaults and functions, which is the first to look into a value. */
export const coreOf = (shape: Shape): Shape => "inner" in shape ? coreOf(shape.inner) : shape

export const isRecord = (shape: Shape): shape is ObjectShape & { readonly others: Shape } =>
  shape.kind === "object" && typeof shape.others === "object" && shape.fields().size === 0

/** What an object does with a key that is not one of its fields. */
export const restFor = (shape: Pick<ObjectShape, "others" | "othersFor">, key: string): ObjectShape["others"] =>
  shape.othersFor?.(key) ?? shape.others

/** The shapes that some shapes declare for a key of an object. */
export const fieldsNamed = (shapes: ReadonlyArray<Shape>, key: string): ReadonlyArray<Shape> =>
  shapes.flatMap(layersOf).flatMap((it) => it.kind === "object" ? it.fields().get(key) ?? [] : [])

/** The shapes that may declare the keys of a value. Those after a preprocessor are among them. */
export const declarersOf: (shape: Shape) => ReadonlyArray<Shape> = memoize((shape) =>
  layersOf(shape).flatMap((it) =>
    it.kind === "function" && layersOf(it).some(({ kind }) => kind === "open") ? it.later.flatMap(declarersOf) : [it]
  )
)

/** The shapes directly within a shape, but for the fields of an object. */
export const namelessPartsOf = (shape: Shape): ReadonlyArray<Shape> => [
  ..."inner" in shape ? [shape.inner] : [],
  ..."later" in shape ? shape.later : [],
  ..."members" in shape ? shape.members : [],
  ..."items" in shape ? shape.items : [],
  ..."others" in shape && typeof shape.others === "object" ? [shape.others] : []
]

/** A lazy schema may build new parts without end. */
const maxParts = 20_000

/** A shape and those within it at any depth, each with the names of the fields that lead to it. */
export const pathsWithin = (root: Shape, partsOf = namelessPartsOf): ReadonlyMap<Shape, string> => {
  const paths = new Map([[root, ""]])
  const add = (part: Shape, path: string) => paths.has(part) || paths.set(part, path)
  for (const [shape, path] of paths) {
    if (paths.size > maxParts) break
    if (shape.kind === "object") shape.fields().forEach((field, name) => add(field, pathTo(path, name)))
    for (const part of partsOf(shape)) add(part, path)
  }
  return paths
}

/** The paths of the defaults and fallbacks within a shape that are functions. */
export const varyingDefaultsIn = memoize((root: Shape): ReadonlyArray<string> =>
  [...pathsWithin(root)].flatMap(([shape, path]) => "isConstant" in shape && !shape.isConstant() ? [path] : [])
)

/** The paths of the varying defaults that apply to the result of a function, so that no message can hold them. */
export const lateDefaultsOf = memoize(({ later }: FunctionShape) => later.flatMap(varyingDefaultsIn))
