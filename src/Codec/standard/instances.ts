/**
 * What an instance in a schema's output shows of its content.
 *
 * A `toJSON` reads private fields and leaves out caches, so it is the best evidence. But a class may also have one in order to hide a
 * secret. Two such instances would look the same, and the codec would drop the secret's key, or store the mask in its place.
 */
import * as Redacted from "effect/Redacted"
import { isDeepStrictEqual } from "node:util"
import { memoize } from "../effectSchema/members.ts"
import type { PlainObject } from "../plainData.ts"
import { isPlain, tagOf } from "./json.ts"

/** Gives the object itself if it has no `toJSON` that works. */
const toJsonOf = (value: object): unknown => {
  try {
    if (Redacted.isRedacted(value)) return Redacted.value(value)
    return "toJSON" in value && typeof value.toJSON === "function" ? value.toJSON() : value
  } catch {
    return value
  }
}

/** What a class's `toJSON` gives for an instance without any content, unless it fails for that. */
const maskOf = memoize((prototype: object): { readonly json: unknown } | undefined => {
  const blank: object = Object.create(prototype)
  const json = toJsonOf(blank)
  return json === blank ? undefined : { json }
})

const isCollection = (value: object): boolean => ["Set", "Map", "URLSearchParams", "Headers"].includes(tagOf(value))

/** The data that an object shows. It is the object itself if only its fields show anything. */
export const contentOf = (value: object): unknown => {
  if (isPlain(value) || Array.isArray(value)) return value
  if (isCollection(value)) return [...value as Iterable<unknown>]
  const [json, mask] = [toJsonOf(value), maskOf(Object.getPrototypeOf(value))]
  return mask !== undefined && isDeepStrictEqual(json, mask.json) ? value : json
}

/** Finds `this.#name` unless it is called, the helper that a compiler writes for that, or a `WeakMap` that has the instance as its key. */
const privateField =
  /\.#([\p{ID_Continue}$]+)(?![\p{ID_Continue}$(])|(?:_classPrivateField|_class_private_field|__private[GS]et)\w*\)?\((?:this, ?)?_?([\w$]+)|\b(?!Reflect\.)([\w$]+)\.(?:get(?=\(this\))|set(?=\(this,))/gu

/** Only the source of a class or a method shows its private fields. */
const sourceOf = (code: unknown): string => typeof code === "function" ? Function.prototype.toString.call(code) : ""

const privateFieldsIn = (source: string): ReadonlyArray<string> =>
  Array.from(source.matchAll(privateField), (it) => it[1] ?? it[2] ?? it[3])

const prototypesFrom = (prototype: object | null): ReadonlyArray<object> =>
  prototype === null ? [] : [prototype, ...prototypesFrom(Object.getPrototypeOf(prototype))]

const privateFieldsOf = memoize((prototype: object): ReadonlyArray<string> =>
  prototypesFrom(prototype).flatMap(({ constructor }) => {
    const source = sourceOf(constructor)
    const ofClass = Array.from(source.matchAll(/\bstatic\s+#([\p{ID_Continue}$]+)/gu), (it) => it[1])
    return [...new Set(privateFieldsIn(source)).difference(new Set(ofClass))]
  })
)

/** For each private field that a class's `toJSON` doesn't read, the getters that do. Many leave the reading to `toString`. */
const gettersBesideJsonOf = memoize((prototype: object): ReadonlyArray<ReadonlyArray<string>> => {
  const { toJSON, toString } = prototype as PlainObject
  const usesText = /toString|String\(this\)|\$\{this\}/.test(sourceOf(toJSON))
  const shown = privateFieldsIn(sourceOf(toJSON) + (usesText ? sourceOf(toString) : ""))
  const members = prototypesFrom(prototype).flatMap((it) => Object.entries(Object.getOwnPropertyDescriptors(it)))
  return privateFieldsOf(prototype).filter((field) => !shown.includes(field)).map((field) =>
    members.filter(([, { get }]) => privateFieldsIn(sourceOf(get)).includes(field)).map(([name]) => name)
  )
})

/** The getters of an instance that give a primitive. Any other may lead to new instances without end. */
const gettersOf = (instance: object): PlainObject => {
  const found: PlainObject = {}
  for (const it of prototypesFrom(Object.getPrototypeOf(instance))) {
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(it))) {
      try {
        const part: unknown = get?.call(instance)
        if (get !== undefined && Object(part) !== part) found[name] ??= part
      } catch {
        // A getter that throws shows nothing.
      }
    }
  }
  return found
}

export interface Evidence {
  /** The data to compare. */
  readonly shown: unknown
  /** Whether `shown` is not made of the instance's public fields, so that it may leave out some of them. */
  readonly isSummary?: boolean
  /** Whether two instances with equal data may still differ. */
  readonly mayHideMore?: boolean
}

export const evidenceOf = (value: object): Evidence => {
  const tag = tagOf(value)
  if (tag === "RegExp" || tag === "URL") return { shown: String(value) }
  if (tag === "Error") return { shown: { ...value, message: (value as Error).message, cause: (value as Error).cause } }
  if (isPlain(value)) return { shown: value }
  const [content, prototype] = [contentOf(value), Object.getPrototypeOf(value)]
  if (content !== value) {
    const others = isCollection(value) ? [] : gettersBesideJsonOf(prototype)
    const getters = others.length === 0 ? {} : gettersOf(value)
    return {
      shown: [content, getters],
      isSummary: true,
      mayHideMore: !others.every((names) => names.some((it) => Object.hasOwn(getters, it)))
    }
  }
  return privateFieldsOf(prototype).length > 0
    ? { shown: { ...gettersOf(value), ...value }, mayHideMore: true }
    : { shown: { ...value }, mayHideMore: !ArrayBuffer.isView(value) && Object.keys(value).length === 0 }
}

/** All that an object shows: its class, its evidence, and the public fields that a summary may leave out. */
export const fullContentOf = (value: object): unknown => {
  if (isPlain(value) || Array.isArray(value)) return value
  const { isSummary, shown } = evidenceOf(value)
  return [value.constructor, shown, isSummary && { ...value }]
}
