/**
 * What depends on how Effect is built, and not on what it documents. `test/internal/effectInternals.test.ts` names the function that a
 * new Effect breaks. It also covers the codecs' functions that recognize a schema by the nodes that Effect makes for it.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Metric from "effect/Metric"
import * as MutableRef from "effect/MutableRef"
import type * as Ref from "effect/Ref"
import type * as SchemaAST from "effect/SchemaAST"

/** Returns an effect's result if the effect is already an `Exit`, for code that must not suspend. */
export const immediateExit = <A, E>(effect: Effect.Effect<A, E>): Exit.Exit<A, E> | undefined =>
  // Check the tag first, for speed. `isExit` shares V8's inline cache with all other guards, and is ten times slower.
  (effect as Exit.Exit<A, E>)._tag === "Success" || Exit.isExit(effect) ? effect as Exit.Exit<A, E> : undefined

/**
 * A faster `Effect.isEffect` for code that runs per message. As a separate function, it gets its own inline cache in
 * V8.
 */
export const isEffect = (value: unknown): value is Effect.Effect<any, any, any> =>
  (value as Effect.Effect<unknown> | null | undefined)?.[Effect.TypeId] !== undefined

/** Replaces the value of a Ref without running an effect. */
export const setUnsafe = <A>(ref: Ref.Ref<A>, value: A): void => void MutableRef.set(ref.ref, value)

/**
 * Returns a faster `histogram.updateUnsafe`, which goes by the histogram's key in the metric registry. Effect caches only a
 * metric's last key, and would rebuild it from the attributes whenever two consumers alternate. A series that the registry
 * lacks is created only if `mayRegister` says so.
 */
export const updaterOf = (
  histogram: Metric.Histogram<number>,
  context: Context.Context<never>,
  mayRegister: () => boolean
) => {
  const registry = Context.get(context, Metric.MetricRegistry)
  let key: string | undefined
  return (value: number): void => {
    const series = registry.get(key ??= registryKeyOf(histogram, context))
    if (series !== undefined) series.hooks.update(value, context)
    else if (mayRegister()) histogram.updateUnsafe(value, context)
  }
}

/** Finds a histogram's key by reading the histogram with an empty registry. */
const registryKeyOf = (metric: Metric.Histogram<number>, context: Context.Context<never>): string => {
  const registry: Context.Service.Shape<typeof Metric.MetricRegistry> = new Map()
  metric.valueUnsafe(Context.add(context, Metric.MetricRegistry, registry))
  return [...registry.keys()][0]
}

/** Copies a schema node with changes. Nodes are immutable, and Effect has no API for changing part of one. */
export const copy = <A extends SchemaAST.AST>(node: A, changes: Partial<A>): A =>
  Object.assign(Object.create(Object.getPrototypeOf(node)), node, changes)

/** Whether a schema node is that of a `Schema.Class`. */
export const isClass = (ast: SchemaAST.AST): ast is SchemaAST.Declaration =>
  ast._tag === "Declaration" && ast.annotations?.["~constructor"] !== undefined

/** The name of a class or a check that Effect's Schema declares, such as `Date` or `isInt`. */
export const builtInNameOf = ({ annotations }: SchemaAST.AST | SchemaAST.Check<any>): string | undefined =>
  (annotations?.representation as { readonly id?: string } | undefined)?.id?.replace("effect/schema/", "")

/** The keys of services that the client looks for without an import, which would load all of HTTP or of persistence. */
export const serviceKeys = {
  serverRequest: "effect/http/HttpServerRequest",
  keyValueStore: "effect/persistence/KeyValueStore"
} as const

/** The property by which an `HttpServerRequest` is known without an import. */
export const serverRequestTypeId = "~effect/http/HttpServerRequest"

/** Whether the application has asked an `HttpServerRequest` for `multipart`, which succeeds only for a whole form. */
export const hasPersistedForm = (request: object): boolean => Reflect.get(request, "multipartEffect") !== undefined
