/** Writes objects and lists. It decides which keys a message holds, and never reads one that an object drops. */
import { type PlainObject, setOwn } from "../../plainData.ts"
import { classOf, fieldOf, isInstance } from "../json.ts"
import { outlineOf } from "../outline.ts"
import { mayAccept } from "../shapes/candidates.ts"
import {
  anything,
  fieldsNamed,
  isRecord,
  type ListShape,
  noKeys,
  type ObjectShape,
  restFor,
  type Shape
} from "../shapes/shape.ts"
import { mapSoon, type Soon } from "../soon.ts"
import { partIn } from "./forms.ts"
import type { Part, Write } from "./part.ts"
import { hiddenField, instanceOnly, otherType, refusalOf, strictKey, undeclaredKey, unwritable } from "./refusals.ts"

/** Reads and writes one field or item. The result is a promise if a schema within it waits. */
const writeAt = (write: Write, shape: Shape, holder: Part, key: string | number, isOwn = true): unknown => {
  try {
    const given = isOwn ? (holder.value as PlainObject)[key] : fieldOf(holder.value as object, key as string)
    // The usual field needs no `Part`. The sum turns -0 into 0.
    if (shape.kind === "scalar" || shape.kind === "open") {
      if (typeof given === "string" || typeof given === "boolean") return given
      if (typeof given === "number" && Number.isFinite(given)) return given + 0
    }
    const json = write(shape, partIn(holder, key, given))
    return json instanceof Promise ? located(json, holder, key) : json
  } catch (thrown) {
    throw refusalAt(thrown, holder, key)
  }
}

const refusalAt = (thrown: unknown, parent: Part, key: string | number) =>
  refusalOf(thrown, { send: parent.send, parent, key })

const located = (json: Promise<unknown>, holder: Part, key: string | number): Promise<unknown> => {
  const result = json.catch((thrown) => Promise.reject(refusalAt(thrown, holder, key)))
  // A later part may fail first, and then nobody waits for this one.
  result.catch(() => {})
  return result
}

/** Absent items at the end make a tuple shorter. Any other gap would arrive as null. */
const withoutGaps = (json: Array<unknown>, part: Part): Array<unknown> => {
  while (json.length > (part.value as Array<unknown>).length && json.at(-1) === undefined) json.pop()
  const gap = json.indexOf(undefined)
  if (gap >= 0) throw unwritable({ send: part.send, parent: part, key: gap }, "JSON has no undefined; use null")
  return json
}

const writeList = (write: Write, { items, others }: Pick<ListShape, "items" | "others">, part: Part): Soon<unknown> => {
  const { length } = part.value as Array<unknown>
  // A preprocessor may change the length.
  const rest = typeof others === "string" && part.functionGets === "raw" ? noKeys : others
  if (rest === "refuse" && length > items.length) throw strictKey(part, items.length)
  const json: Array<unknown> = []
  let waits = false
  for (let i = 0; i < items.length || (i < length && typeof rest === "object"); i++) {
    const item = writeAt(write, i < items.length ? items[i] : rest as Shape, part, i)
    waits ||= item instanceof Promise
    json.push(item)
  }
  return waits ? Promise.all(json).then((all) => withoutGaps(all, part)) : withoutGaps(json, part)
}

/** Whether a schema after a function that gets this part has a field of that name, at any depth. The function may move the key there. */
const isDeclaredLater = (part: Part | undefined, key: string): boolean =>
  part?.functionGets !== undefined &&
  (part.receiver?.later.some(({ schema }) => outlineOf(schema).fields.has(key)) || isDeclaredLater(part.parent, key))

/** The shape for a key that is no field, or undefined if the message leaves it out. */
const shapeOfOther = (others: ObjectShape["others"], holder: Part, key: string): Shape | undefined => {
  const isRaw = holder.functionGets === "raw"
  if (typeof others === "object" && !isRaw) return others
  if (others === "drop" && !isRaw) return undefined
  if (others === "ignore" && !isRaw && !isDeclaredLater(holder, key)) return undefined
  if (others === "loose" && holder.functionGets === undefined) return anything
  const given = (holder.value as PlainObject)[key]
  if (given === undefined) return undefined
  // A record after a preprocessor declares only keys with values of its type, because the function may make entries of whole objects.
  if (typeof others === "object" && mayAccept(others, partIn(holder, key, given).value, "type")) return others
  if (holder.sides !== undefined && fieldsNamed(holder.sides, key).length > 0) return undefined
  throw others === "refuse" && !isRaw ? strictKey(holder, key) : undeclaredKey(holder, key)
}

const settled = async (json: PlainObject): Promise<PlainObject> => {
  const keys = Object.keys(json)
  const parts = await Promise.all(Object.values(json))
  return Object.fromEntries(keys.map((key, i) => [key, parts[i]]).filter(([, part]) => part !== undefined))
}

type Keyed = Pick<ObjectShape, "fields" | "others" | "othersFor">

/** The keys keep the order of the value. Defaults and getters follow. */
const writeObject = (write: Write, object: Keyed, part: Part): Soon<unknown> => {
  const declared = object.fields()
  const keys = Object.keys(part.value as object)
  const json: PlainObject = {}
  let missing = declared.size
  let waits = false
  for (const key of keys) {
    const field = declared.get(key)
    if (field !== undefined) missing--
    const shape = field ?? shapeOfOther(restFor(object, key), part, key)
    const written = shape && writeAt(write, shape, part, key)
    waits ||= written instanceof Promise
    if (written !== undefined) setOwn(json, key, written)
  }
  if (missing > 0) {
    for (const [key, field] of declared) {
      if (Object.prototype.propertyIsEnumerable.call(part.value, key)) continue
      const written = writeAt(write, field, part, key, false)
      waits ||= written instanceof Promise
      if (written !== undefined) setOwn(json, key, written)
    }
  }
  return waits ? settled(json) : json
}

/**
 * Whether a `toJSON` has lost a declared field of its object. It may hide a stored one on purpose, such as a password, so that counts
 * only if a default has taken its place in `json`.
 */
const isLost = ({ given, value }: Part, key: string, json: PlainObject): boolean => {
  if (fieldOf(value as object, key) !== undefined) return false
  const isStored = "value" in (Object.getOwnPropertyDescriptor(given, key) ?? {})
  if (isStored && !Object.hasOwn(json, key)) return false
  const hidden = fieldOf(given as object, key)
  return hidden !== undefined && typeof hidden !== "function"
}

/** Writes the object that a `toJSON` has given. */
const writeForm = (write: Write, object: Keyed, part: Part): Soon<unknown> =>
  mapSoon(writeObject(write, object, part), (json) => {
    const lost = object.fields().keys().find((key) => isLost(part, key, json as PlainObject))
    if (lost !== undefined) throw hiddenField(part, lost)
    return json
  })

const hasForm = ({ given, value }: Part): boolean => given !== value && "toJSON" in (given as object)

const noFields: ReadonlyMap<string, Shape> = new Map()

/** What a shape means for an object or a list, if it declares neither. */
const ofAnything = { fields: () => noFields, items: [], others: anything }
const withoutKeys = { fields: () => noFields, items: [], others: "refuse" } as const

/**
 * Whether an object reads its fields from a built-in instance, such as the `message` of an Error. A collection or a promise has its
 * content elsewhere, so an optional field would be lost. ArkType asks for the whole instance, so that must have one of the fields.
 */
const picksFields = (object: Keyed | undefined, { functionGets, value }: Part): boolean => {
  if (functionGets === "raw" || (object?.others !== "drop" && object?.others !== "ignore")) return false
  const [names, has] = [object.fields().keys(), (key: PropertyKey) => key in (value as object)]
  return has(Symbol.iterator) || has("then") ? names.every(has) : object.others === "drop" || names.some(has)
}

/** Writes a part whose value is an object or a list. */
export const writeContainer = (write: Write, shape: Shape, part: Part): Soon<unknown> => {
  const { functionGets, value } = part
  // A preprocessor may turn the value into another type, but then nothing declares its keys.
  const undeclared = shape.kind === "open" ? ofAnything : functionGets === "raw" ? withoutKeys : undefined
  if (Array.isArray(value)) {
    const list = shape.kind === "list"
      ? shape
      : isRecord(shape) && shape.takesLists
      ? { items: [], others: shape.others }
      : undeclared
    if (list === undefined) throw otherType(part)
    return writeList(write, list, part)
  }
  const object = shape.kind === "object" ? shape : undeclared
  if (isInstance(value) && classOf(value) !== "Object" && !picksFields(object, part)) {
    throw unwritable(part, `JSON has no ${classOf(value)}; use a plain object, an array or text`)
  }
  if (object !== undefined) return hasForm(part) ? writeForm(write, object, part) : writeObject(write, object, part)
  throw shape.kind === "scalar" && shape.type === "instance" && isInstance(value) ? instanceOnly(part) : otherType(part)
}
