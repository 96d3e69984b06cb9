/**
 * Finds a declared key that a preprocessor has removed. The message holds the function's input, so that key would be published.
 *
 * The function may sort or filter a list. So all items of a list, and all entries of a record, are compared together by their counts.
 */
import { isObject, type PlainObject } from "../../plainData.ts"
import { fieldOf } from "../json.ts"
import { declarersOf, type ObjectShape, type Shape } from "../shapes/shape.ts"

/** The values at one path, before and after the function. */
interface Column {
  readonly before: ReadonlyArray<unknown>
  readonly after: ReadonlyArray<unknown>
}

const isAbsent = (value: unknown): boolean => value === undefined
const hasContent = (value: unknown): boolean => value !== undefined && value !== null && value !== ""

/** A masked value has no less content or is not absent, and a filtered list has no further absent ones. */
const isRemoved = ({ after, before }: Column): boolean =>
  after.filter(hasContent).length < before.filter(hasContent).length &&
  after.filter(isAbsent).length > before.filter(isAbsent).length

const columnOf = ({ after, before }: Column, partsOf: (holder: unknown) => ReadonlyArray<unknown>): Column => ({
  before: before.filter((it) => !isAbsent(it)).flatMap(partsOf),
  after: after.filter((it) => !isAbsent(it)).flatMap(partsOf)
})

const restsOf = (holders: ReadonlyArray<{ readonly others: Shape | string }>): ReadonlyArray<Shape> =>
  holders.flatMap(({ others }) => typeof others === "object" ? [others] : [])

const inObjects = (objects: ReadonlyArray<ObjectShape>, column: Column): ReadonlyArray<string> | undefined => {
  const fieldsNamed = (name: string) => objects.flatMap(({ fields }) => fields().get(name) ?? [])
  for (const name of new Set(column.before.filter(isObject).flatMap(Object.keys))) {
    const fields = fieldsNamed(name)
    if (fields.length === 0) continue
    const values = columnOf(column, (holder) => [isObject(holder) ? fieldOf(holder, name) : undefined])
    const below = isRemoved(values) ? [] : search(fields, values)
    if (below !== undefined) return [name, ...below]
  }
  // A key of a record is content, but an entry may have fields.
  const entriesOf = (holder: PlainObject) =>
    Object.keys(holder).flatMap((key) => fieldsNamed(key).length > 0 ? [] : [holder[key]])
  return inItems(restsOf(objects), column, (holder) => isObject(holder) ? entriesOf(holder) : [])
}

const inItems = (
  shapes: ReadonlyArray<Shape>,
  column: Column,
  itemsOf: (holder: unknown) => ReadonlyArray<unknown>
) => {
  const below = shapes.length === 0 ? undefined : search(shapes, columnOf(column, itemsOf))
  return below && ["*", ...below]
}

const search = (shapes: ReadonlyArray<Shape>, column: Column): ReadonlyArray<string> | undefined => {
  if (!column.before.some((it) => typeof it === "object" && it !== null)) return undefined
  const declarers = [...new Set(shapes.flatMap(declarersOf))]
  const lists = declarers.filter((it) => it.kind === "list")
  const items = [...lists.flatMap((it) => it.items), ...restsOf(lists)]
  return inObjects(declarers.filter((it) => it.kind === "object"), column) ??
    inItems(items, column, (holder) => Array.isArray(holder) ? holder : [])
}

/** The path of a key that `shape` declares, that has content in `json`, and that `result` lacks. */
export const removedKeyOf = (shape: Shape, json: unknown, result: unknown): ReadonlyArray<string> | undefined =>
  // A result of `undefined` lacks every key.
  search([shape], { before: [json], after: [result ?? null] })
