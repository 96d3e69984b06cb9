/** What the readers of all libraries share. */
import { memoize } from "../../effectSchema/members.ts"
import {
  type AnySchema,
  type DefaultShape,
  hasFunction,
  type ObjectShape,
  type ScalarShape,
  type Shape
} from "./shape.ts"

/** An object of a library. No library promises how it keeps its parts, so they have no types here. */
export type Node = AnySchema & Readonly<Record<string, any>>

/** Reads each schema once. One whose parts are not where `read` expects them counts as foreign. */
export const readerOf = (read: (node: Node) => Shape): (node: Node) => Shape =>
  memoize((schema: Node): Shape => {
    try {
      return read(schema)
    } catch {
      return { kind: "foreign", schema }
    }
  })

export const once = <A>(make: () => A): () => A => {
  let made: A | undefined
  return () => made ??= make()
}

export const literalOf = (schema: AnySchema, values: Iterable<unknown>): ScalarShape => ({
  kind: "scalar",
  schema,
  type: "literal",
  values: [...values]
})

/** The shape of a check with `instanceof`. JSON passes it only for `Object`, `Array`, or a class with a test of its own. */
export const instanceOf = (schema: AnySchema, Class: Function): Shape =>
  Class.name === "Object" || Class.name === "Array" || Class[Symbol.hasInstance] !== Function[Symbol.hasInstance]
    ? { kind: "open", schema }
    : { kind: "scalar", schema, type: Class.name === "Date" ? "Date" : "instance" }

export const wrapperOf = (schema: AnySchema, inner: Shape, keeps: ReadonlyArray<unknown> = []): Shape => ({
  kind: "wrapper",
  schema,
  inner,
  keeps
})

/** A field whose functions make nothing of an absent key, because its object doesn't ask them. */
export const keepingAbsence = (shape: Shape): Shape =>
  hasFunction(shape)
    ? { kind: "wrapper", schema: shape.schema, inner: shape, keeps: [], keepsAbsence: true }
    : shape

/** Reads the shape within at its first use, because a schema may contain itself. */
export const lazyOf = (schema: AnySchema, read: () => Shape): Shape => {
  const inner = once(read)
  return {
    kind: "wrapper",
    schema,
    keeps: [],
    get inner() {
      return inner()
    }
  }
}

export const objectOf = (
  schema: AnySchema,
  fields: () => Iterable<readonly [string, Shape]>,
  others: ObjectShape["others"]
): ObjectShape => ({ kind: "object", schema, fields: once(() => new Map(fields())), others })

export const fieldsOf = (holder: Readonly<Record<string, Node>>, read: (node: Node) => Shape) =>
  Object.entries(holder).map(([name, node]) => [name, read(node)] as const)

/** A rest without a type declares nothing. zod 4 has no other way to say that an object is loose. */
export const restOf = (rest: Shape): Shape | "loose" => rest.kind === "open" ? "loose" : rest

/** `given` is a constant or a function, whose result passes through `inner`. */
export const defaultOf = (schema: AnySchema, inner: Shape, given: unknown): DefaultShape => ({
  kind: "default",
  schema,
  inner,
  replaces: [undefined],
  make: () => typeof given === "function" ? given() : given,
  isConstant: () => typeof given !== "function",
  isInput: true
})

/** A step of a pipe is a schema, or a function of the application. */
export type Step = Shape | "function"

/** The shape of a pipe that begins with the schema `first`. `frontOf` runs that schema and the first `count` steps. */
export const pipeOf = (
  schema: AnySchema,
  first: Shape,
  steps: ReadonlyArray<Step>,
  frontOf: (count: number) => AnySchema
): Shape => {
  const isSchema = (step: Step) => step !== "function"
  // A schema that takes any value only checks.
  if (steps.every((step) => isSchema(step) && step.kind === "open")) return wrapperOf(schema, first)
  if (first.kind === "open" && isSchema(steps[0])) {
    return pipeOf(schema, steps[0], steps.slice(1), (count) => frontOf(count + 1))
  }
  const later = steps.filter(isSchema)
  const count = steps.findIndex(isSchema)
  const [front, goesOn] = count < 0 ? [schema, false] : [frontOf(count), count < steps.length - 1]
  return { kind: "function", schema, inner: first, later, isDirect: count === 0, goesOn, front }
}

export const transformOf = (schema: AnySchema, inner: Shape): Shape => pipeOf(schema, inner, ["function"], () => schema)
