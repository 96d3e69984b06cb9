/** Rules out members of a union without running them, because a run that refuses is slow. */
import { isObjectOrArray } from "effect/Predicate"
import { memoize } from "../../effectSchema/members.ts"
import { fieldOf, isInstance } from "../json.ts"
import { valueOfText } from "../textForms.ts"
import { coreOf, layersOf, type ObjectShape, type ScalarShape, type Shape, type UnionShape } from "./shape.ts"

/** How much of an object to look at. */
type Look = "type" | "tag" | "fields"

type Field = readonly [name: string, shape: Shape]

/** The field of an object that has the fewest literals, if it has a field of literals. */
const tagOf = memoize(({ fields }: ObjectShape): ReadonlyArray<Field> => {
  const countOf = ([, shape]: Field) => (coreOf(shape) as Partial<ScalarShape>).values?.length ?? 0
  return [...fields()].filter((it) => countOf(it) > 0).sort((a, b) => countOf(a) - countOf(b)).slice(0, 1)
})

const scalarMayAccept = (shape: ScalarShape, value: unknown): boolean => {
  const { isCoerced, type, values } = shape
  if (isCoerced === true || (typeof value === "string" && valueOfText(shape, value) !== undefined)) return true
  return values?.includes(value) ?? (type === "instance" ? isInstance(value) : type === typeof value)
}

const fieldsMayFit = (fields: Iterable<Field>, value: object): boolean => {
  for (const [name, shape] of fields) {
    const given = fieldOf(value, name)
    // The JSON form of such a part is not known yet.
    const mayChange = typeof given === "bigint" || isInstance(given) || (isObjectOrArray(given) && "toJSON" in given)
    if (!mayChange && !mayAccept(shape, given, "type")) return false
  }
  return true
}

/** False if a shape surely refuses a value, and the `Date` or `bigint` that has this value as its text. */
export const mayAccept = (shape: Shape, value: unknown, look: Look = "fields"): boolean => {
  switch (shape.kind) {
    case "scalar":
      return scalarMayAccept(shape, value)
    case "list":
      return Array.isArray(value)
    case "object":
      if (!isObjectOrArray(value)) return false
      if (Array.isArray(value)) return shape.takesLists === true
      if (look === "type") return true
      return fieldsMayFit(tagOf(shape), value) && (look === "tag" || fieldsMayFit(shape.fields(), value))
    case "union":
      return shape.members.some((it) => mayAccept(it, value, look))
    case "intersection":
      return shape.members.every((it) => mayAccept(it, value, look))
    case "wrapper":
      return shape.keeps.includes(value) || mayAccept(shape.inner, value, look)
    case "default":
      return shape.replaces.includes(value) || mayAccept(shape.inner, value, look)
    case "function":
      return mayAccept(shape.inner, value, look)
    case "open":
    case "foreign":
    case "fallback":
      return true
  }
}

/** The members that may accept a value. The only one with the value's tag stays even if it refuses, so that its problems are shown. */
export const candidatesOf = ({ members }: UnionShape, value: unknown): ReadonlyArray<Shape> => {
  const tagged = members.filter((it) => mayAccept(it, value, "tag"))
  return tagged.length > 1 ? tagged.filter((it) => mayAccept(it, value)) : tagged
}

export const tagNamesOf = (union: UnionShape): ReadonlyArray<string> => [
  ...new Set(layersOf(union).flatMap((it) => it.kind === "object" ? tagOf(it).map(([name]) => name) : []))
]
