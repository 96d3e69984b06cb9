/** Finds what refuses a producer at its start, because the schema alone shows that sends would fail. */
import { pathTo } from "../../mismatch.ts"
import { errorAt, type Finding } from "../../registry/topicRules.ts"
import { lateDefaultProblem, typeWithoutJsonProblem } from "../advice.ts"
import { isStoredAsText } from "../textForms.ts"
import { lateDefaultsOf, layersOf, namelessPartsOf, pathsWithin, type Shape } from "./shape.ts"

const hasLateDefault = (shape: Shape): boolean =>
  layersOf(shape).some((it) => it.kind === "function" && lateDefaultsOf(it).length > 0)

/** A later member of a union may serve only to read old messages. Its late default fails only the sends that choose it. */
const partsForSending = (shape: Shape): ReadonlyArray<Shape> => {
  if (shape.kind !== "union") return namelessPartsOf(shape)
  const usable = shape.members.filter((it) => !hasLateDefault(it))
  const hasUsableStart = shape.isOrdered ? usable[0] === shape.members[0] : usable.length > 0
  return hasUsableStart ? usable : shape.members
}

const lateDefaultsIn = (root: Shape): ReadonlyArray<string> =>
  [...pathsWithin(root, partsForSending)].flatMap(([shape, path]) =>
    shape.kind === "function" ? lateDefaultsOf(shape).map((late) => late === "" ? path : pathTo(path, late)) : []
  )

/** The parts that every value needs, and that accept no JSON, such as a required `z.set()`. Within a fallback, a `Date` is one too. */
const typesWithoutJsonIn = (root: Shape, schema = root.schema, isInFallback = false): ReadonlyArray<Finding> => {
  const known = new Map<Shape, ReadonlyArray<Finding>>()
  const inField = ([name, field]: readonly [string, Shape]) =>
    find(field).map(({ message, path }) => errorAt(path === "" ? name : pathTo(name, path), message))
  const search = (shape: Shape): ReadonlyArray<Finding> => {
    switch (shape.kind) {
      case "scalar": {
        const hasJson = shape.isCoerced || ["string", "number", "boolean", "literal"].includes(shape.type) ||
          (isStoredAsText(shape) && !isInFallback)
        return hasJson ? [] : [errorAt("", typeWithoutJsonProblem(schema, shape.type))]
      }
      case "object":
        return [...shape.fields()].flatMap(inField)
      case "list":
        return shape.items.flatMap((item, i) => inField([String(i), item]))
      case "union":
        return shape.members.every((it) => find(it).length > 0) ? shape.members.slice(0, 1).flatMap(find) : []
      case "intersection":
        return shape.members.flatMap(find)
      case "wrapper":
        return shape.keeps.length > 0 ? [] : find(shape.inner)
      case "default": {
        // A constant is left to the consumers. The result of a function has to be stored, and valibot's wrapper doesn't keep it.
        const { inner, replaces } = shape
        const stored = inner.kind === "wrapper" && inner.keeps === replaces ? inner.inner : inner
        return find(stored).length === 0 || shape.isConstant() ? [] : find(stored)
      }
      case "fallback":
        return shape.isConstant() ? [] : isInFallback ? find(shape.inner) : typesWithoutJsonIn(shape, schema, true)
      case "function":
        return find(shape.inner)
      case "open":
      case "foreign":
        return []
    }
  }
  const find = (shape: Shape): ReadonlyArray<Finding> => {
    // A schema that contains itself meets the empty entry.
    if (!known.has(shape)) known.set(shape, []).set(shape, search(shape))
    return known.get(shape)!
  }
  return find(root)
}

export const obstaclesOf = (root: Shape): ReadonlyArray<Finding> => [
  ...[...new Set(lateDefaultsIn(root))].map((path) => errorAt(path, lateDefaultProblem(root.schema))),
  ...typesWithoutJsonIn(root)
]
