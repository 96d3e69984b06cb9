/**
 * Records the calls of the running test. Outside a test, as in its child processes, nothing is recorded.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Layer from "effect/Layer"
import * as Predicate from "effect/Predicate"
import { AsyncLocalStorage } from "node:async_hooks"

/** The calls of one test. */
export interface Usage {
  /** It called a public function that gives an Effect, a Layer or a codec, such as `TestBroker.make`. */
  runsPackage?: true
  /** The first internal function that it called for a plain value, such as a frame's bytes. */
  helper?: string
  /** The first internal member that it read, or internal function that took a codec or gave an Effect. */
  internal?: string
}

/** Some tests run side by side, so a plain variable would mix their calls. */
export const current = new AsyncLocalStorage<Usage>()

/** Ends the running test, which is left out. Outside a test it returns `name`. */
export const usesInternal = (name: string): string => {
  const usage = current.getStore()
  if (usage === undefined) return name
  usage.internal ??= name
  throw new Error(`${name} is internal`)
}

const isCodec = (value: unknown): value is { decode: unknown } => Predicate.hasProperty(value, "decode")

/** The functions of today's codecs. */
const codecFunctions = new WeakSet<object>()

/** Wraps a function of today's package. */
export const fromToday = <A>(value: A): A =>
  typeof value !== "function" ? value : new Proxy(value, {
    apply: (target, self, args) => {
      const result: unknown = Reflect.apply(target, self, args)
      if (isCodec(result)) Object.values(result).filter(Predicate.isFunction).forEach((it) => codecFunctions.add(it))
      const usage = current.getStore()
      if (usage !== undefined && (Effect.isEffect(result) || Layer.isLayer(result) || isCodec(result))) {
        usage.runsPackage = true
      }
      return result
    }
  })

/** Wraps an internal function or class of the release. */
export const fromRelease = <A>(name: string, value: A): A => {
  if (typeof value !== "function") return value
  const record = <R>(args: ReadonlyArray<unknown>, call: () => R): R => {
    const usage = current.getStore()
    if (usage !== undefined) usage.helper ??= name
    // The release's code would look into today's codec.
    if (args.some((arg) => isCodec(arg) || codecFunctions.has(arg as object))) usesInternal(name)
    const result = call()
    // An Exit and an error are Effects too, but only results.
    if (Effect.isEffect(result) && !Exit.isExit(result) && !(result instanceof Error)) usesInternal(name)
    return result
  }
  return new Proxy(value, {
    apply: (target, self, args) => record(args, () => Reflect.apply(target, self, args)),
    construct: (target, args, subclass) => record(args, () => Reflect.construct(target, args, subclass))
  })
}
