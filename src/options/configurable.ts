/** The options of a `layerConfig`, in which a `Config` can stand for any value. */
import * as Config from "effect/Config"
import * as Effect from "effect/Effect"
import type { Pipeable } from "effect/Pipeable"

/** Options in which the whole, any option and any nested option is either a plain value or a `Config`. */
export type Configurable<Options> = Config.Config<Options> | WithConfigs<Options>

/** A value whose fields may each be a `Config`. Functions, bytes and Effect's own values have no such fields. */
export type WithConfigs<Value> = Value extends string | number | bigint | Function | Uint8Array | Pipeable ? Value
  : { readonly [K in keyof Value]: K extends "codec" ? Value[K] : Configurable<Value[K]> }

/** Deeper than any option. The limit ends the search in an application's object that refers to itself. */
const maxDepth = 5

/** A class's instance, such as a source of keys, may keep a Config for its own use. So it counts only if it holds nothing else. */
const isGroup = (value: unknown, depth: number): value is object => {
  if (typeof value !== "object" || value === null || depth > maxDepth) return false
  if (("pipe" in value && typeof value.pipe === "function") || ArrayBuffer.isView(value)) return false
  return depth === 0 || [Object.prototype, Array.prototype, null].includes(Object.getPrototypeOf(value)) ||
    Object.values(value).every((field) => Config.isConfig(field) || isGroup(field, depth + 1))
}

/** Undefined for a value without any Config, which must keep its identity. */
const configOf = (value: unknown, depth: number): Config.Config<unknown> | undefined => {
  if (Config.isConfig(value)) return value
  if (!isGroup(value, depth)) return undefined
  const fields = Object.entries(value).flatMap(([key, field]) => {
    const config = key === "codec" && !Config.isConfig(field) ? undefined : configOf(field, depth + 1)
    return config === undefined ? [] : [[key, config] as const]
  })
  return fields.length === 0 ? undefined : Config.map(
    Config.all(Object.fromEntries(fields)),
    (read) => Object.assign(Array.isArray(value) ? [] : Object.create(Object.getPrototypeOf(value)), value, read)
  )
}

/** Replaces each Config in the options with its value. */
export const readConfigs = <Options>(options: Configurable<Options>): Effect.Effect<Options, Config.ConfigError> =>
  Effect.suspend(() => (configOf(options, 0) ?? Config.succeed(options)) as Config.Config<Options>)
