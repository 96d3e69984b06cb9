/** Reads the shape of a schema of zod 3 or 4. Those of zod 4 have the property `_zod`. */
import { isPromiseLike } from "effect/Predicate"
import { inspect } from "node:util"
import { mapSoon } from "../soon.ts"
import { read } from "../validation.ts"
import {
  defaultOf,
  fieldsOf,
  instanceOf,
  keepingAbsence,
  lazyOf,
  literalOf,
  type Node,
  objectOf,
  once,
  pipeOf,
  readerOf,
  restOf,
  transformOf,
  wrapperOf
} from "./builders.ts"
import { type AnySchema, anything, type ObjectShape, ownSchema, type ScalarShape, type Shape } from "./shape.ts"

type Def = Readonly<Record<string, any>>

const isZod3 = (schema: Node): boolean => schema._zod === undefined

const defOf = (schema: Node): Def => schema._zod?.def ?? schema._def

/** The kind of a schema in the words of zod 4, such as `"string"` for the `"ZodString"` of zod 3. */
const typeOf = (schema: Node): string => schema._zod?.def.type ?? schema._def.typeName.slice(3).toLowerCase()

const scalarTypes: Readonly<Record<string, ScalarShape["type"] | undefined>> = {
  string: "string",
  template_literal: "string",
  number: "number",
  boolean: "boolean",
  date: "Date",
  bigint: "bigint",
  symbol: "symbol",
  nan: "NaN",
  map: "instance",
  set: "instance",
  file: "instance"
}

const othersOf = ({ catchall, unknownKeys }: Def): ObjectShape["others"] => {
  if (catchall !== undefined && typeOf(catchall) !== "never") return restOf(shapeOfZod(catchall))
  // An object of zod 3 names its mode, and always has a `catchall`.
  if (unknownKeys === undefined) return catchall === undefined ? "drop" : "refuse"
  return unknownKeys === "strip" ? "drop" : unknownKeys === "strict" ? "refuse" : "loose"
}

/** Whether `optional` lets a default or a `catch` within it fill an absent field. That depends on the release of zod 4. */
const fillsAbsence = (schema: Node, inner: Node): boolean => {
  const optin = inner._zod?.optin
  if (optin !== "optional") return optin === "defaulted"
  const absence = read(schema, undefined)
  if (isPromiseLike(absence)) return ["default", "prefault"].includes(typeOf(inner))
  return absence.problem === undefined && absence.value !== undefined
}

/**
 * zod wraps a constant in a function, which only its later releases mark. Otherwise its source tells, and `wrapper` is one that
 * this copy of zod has made, since a bundler may have rewritten it. A schema of zod/mini has no method to make one.
 */
const wrapsConstant = (make: object, wrapper: unknown = "() => catchValue"): boolean =>
  "~constantCatch" in make || String(make) === String(wrapper)

/** A default may be a deadline or the start of a period, such as a year from now. */
const nearMillis = 400 * 86_400_000

/** Whether a text has a time near the present: as a date, or as a count of seconds or of their thousandths down to nanoseconds. */
const hasPresentTime = (text: string): boolean => {
  const dates = text.matchAll(/(?<!\d)(\d{4})(?:-|(?=\d{5}))(\d\d)/g).map(([, y, m]) => Date.parse(`${y}-${m}`))
  const counts = text.matchAll(/\d{9,}/g).flatMap(([digits]) => [1e3, 1, 1e-3, 1e-6].map((it) => it * Number(digits)))
  // A schema's default reads the real clock, whichever `Clock` the program has.
  return [...dates, ...counts].some((millis) => Math.abs(millis - Date.now()) < nearMillis)
}

/**
 * The one guess, for zod 4.0 to 4.6, which don't show whether a default is a function. It matters only for a default that can't be
 * stored. A value near the present may be the time, which doesn't change between draws, unless each draw gives the same instance.
 */
const seemsConstant = (make: () => unknown): boolean => {
  const draws = Array.from({ length: 32 }, () => make())
  if (draws.every((it) => typeof it === "object" && it === draws[0])) return true
  const [text, ...others] = new Set(draws.map((it) => inspect(it, { depth: null })))
  return others.length === 0 && !hasPresentTime(text)
}

const isConstantDefault = (schema: Node, def: Def): boolean => {
  if (isZod3(schema)) return wrapsConstant(def.defaultValue, defOf(schema.default(0)).defaultValue)
  const { get } = Object.getOwnPropertyDescriptor(def, "defaultValue")!
  // Before 4.7, one getter serves both kinds of default, and tests the type at each call.
  if (String(get).includes("typeof")) return seemsConstant(() => def.defaultValue)
  return get === undefined || !("~defaultFn" in get)
}

const ofDefault = (schema: Node, def: Def): Shape => {
  const isOutput = !isZod3(schema) && def.type === "default"
  return {
    ...defaultOf(schema, shapeOfZod(def.innerType), isZod3(schema) ? def.defaultValue : () => def.defaultValue),
    isConstant: once(() => isConstantDefault(schema, def)),
    isInput: !isOutput,
    replacesOutput: isOutput
  }
}

/** Runs the schema `first`, and then a function for which zod has no schema of its own. Its issues are left to the whole schema's run. */
const thenCalling = (first: AnySchema, transform: (value: unknown, context: object) => unknown): AnySchema =>
  ownSchema((input) =>
    mapSoon(read(first, input), (it) => {
      if (it.problem !== undefined) return { issues: [] }
      const context = { value: it.value, issues: [], path: [], addIssue: () => {} }
      return mapSoon(transform(it.value, context), (value) => ({ value }))
    })
  )

const ofPipe = (schema: Node, def: Def): Shape => {
  const first = shapeOfZod(def.in)
  // Only a `z.codec` has a function between its two schemas.
  if (def.transform !== undefined) {
    return pipeOf(schema, first, ["function", shapeOfZod(def.out)], () => thenCalling(def.in, def.transform))
  }
  return pipeOf(schema, first, [typeOf(def.out) === "transform" ? "function" : shapeOfZod(def.out)], () => def.in)
}

/** zod 3 has one kind of schema for `refine`, `transform` and `preprocess`. */
const ofEffect = (schema: Node, { effect, schema: inner }: Def): Shape => {
  const shape = shapeOfZod(inner)
  if (effect.type === "refinement") return wrapperOf(schema, shape)
  if (effect.type === "transform") return transformOf(schema, shape)
  return pipeOf(schema, anything, ["function", shape], () => thenCalling(anything.schema, effect.transform))
}

/** For an absent key, an object of zod 4 ignores what a field makes whose input and output are both optional. */
const ofField = (schema: Node): Shape =>
  schema._zod?.optin === "optional" && schema._zod.optout === "optional"
    ? keepingAbsence(shapeOfZod(schema))
    : shapeOfZod(schema)

const ofDef = (schema: Node, def: Def): Shape => {
  const type = typeOf(schema)
  const scalar = scalarTypes[type]
  if (scalar !== undefined) return { kind: "scalar", schema, type: scalar, isCoerced: def.coerce === true }
  switch (type) {
    case "literal":
      return literalOf(schema, schema._zod?.values ?? [def.value])
    case "enum":
    case "nativeenum":
      return literalOf(schema, schema._zod?.values ?? Object.values(def.values))
    case "null":
      return literalOf(schema, [null])
    case "undefined":
    case "void":
      return literalOf(schema, [undefined])
    case "never":
      return literalOf(schema, [])
    case "any":
    case "unknown":
      return { kind: "open", schema }
    case "custom":
      return instanceOf(schema, schema._zod.bag.Class ?? Object)
    case "object":
      return objectOf(schema, () => fieldsOf(isZod3(schema) ? def.shape() : def.shape, ofField), othersOf(def))
    case "record": {
      if (def.mode === "loose") return { kind: "foreign", schema }
      const value = shapeOfZod(def.valueType)
      // A record with listed keys fills in the defaults of absent ones.
      const listed = (): Iterable<unknown> => def.partial ? [] : def.keyType._zod?.values ?? []
      return objectOf(schema, () => Array.from(listed(), (name) => [String(name), value]), value)
    }
    case "array":
      return { kind: "list", schema, items: [], others: shapeOfZod(isZod3(schema) ? def.type : def.element) }
    case "tuple": {
      const others = def.rest ? shapeOfZod(def.rest) : "refuse"
      return { kind: "list", schema, items: def.items.map(shapeOfZod), others }
    }
    case "union":
    case "discriminatedunion":
      return { kind: "union", schema, members: def.options.map(shapeOfZod), isOrdered: true }
    case "intersection":
      return { kind: "intersection", schema, members: [def.left, def.right].map(shapeOfZod) }
    case "optional":
      return wrapperOf(schema, shapeOfZod(def.innerType), fillsAbsence(schema, def.innerType) ? [] : [undefined])
    case "nullable":
      return wrapperOf(schema, shapeOfZod(def.innerType), [null])
    case "nonoptional":
    case "readonly":
      return wrapperOf(schema, shapeOfZod(def.innerType))
    case "branded":
      return wrapperOf(schema, shapeOfZod(def.type))
    case "lazy":
      return lazyOf(schema, () => shapeOfZod(schema._zod?.innerType ?? def.getter()))
    case "default":
    case "prefault":
      return ofDefault(schema, def)
    case "catch": {
      const isConstant = wrapsConstant(def.catchValue, schema.catch && defOf(schema.catch(0)).catchValue)
      return { kind: "fallback", schema, inner: shapeOfZod(def.innerType), isConstant: () => isConstant }
    }
    case "transform":
      return transformOf(schema, anything)
    case "pipe":
    case "pipeline":
      return ofPipe(schema, def)
    case "effects":
      return ofEffect(schema, def)
    default:
      return { kind: "foreign", schema }
  }
}

export const shapeOfZod: (schema: Node) => Shape = readerOf((schema) => {
  const def = defOf(schema)
  const shape = ofDef(schema, def)
  // `overwrite` is a transform that zod 4 keeps among the checks. On a scalar, such as `trim`, it gets no keys.
  const isOverwritten = shape.kind !== "scalar" && def.checks?.some((it: Node) => it._zod?.def.check === "overwrite")
  return isOverwritten ? transformOf(schema, shape) : shape
})
