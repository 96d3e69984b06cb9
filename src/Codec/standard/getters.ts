/**
 * Adds the getters of a value's instances to its JSON, which otherwise has only their own fields.
 *
 * A getter may be slow or hold a secret, and a declared name may belong to another object. So the schema validates a copy whose
 * getters record their use, and only those that it reads are written.
 */
import * as Effect from "effect/Effect"
import { isObjectOrArray } from "effect/Predicate"
import { type PlainObject, setOwn } from "../plainData.ts"
import { type Conversion, isPlain, writeJson, type Written } from "./json.ts"
import { outlineOf } from "./outline.ts"
import type { Keys } from "./paths.ts"
import { shapeAt } from "./shape.ts"
import { shapeOf } from "./shapeReading.ts"
import type { Validate } from "./validation.ts"

const maxGetterDepth = 100

/** The declared fields that an instance has only through its class. */
export const inheritedFields = (schema: object, { json, original }: Conversion): ReadonlyArray<string> =>
  isPlain(json)
    ? [...outlineOf(schema).fields].filter((name) =>
      name in (original as object) && !(name in json) && !Object.hasOwn(original as object, name)
    )
    : []

/**
 * Completes `written` in place. `whole` is the result, unless the getters have no end. `unwritable` has the places of the
 * getters that threw, or whose value JSON can't carry.
 */
export const withGetters = (schema: object, validate: Validate<unknown>, written: Written) => {
  const parts = [written]
  const unwritable: Array<Keys> = []
  let isEndless = false
  const instances = new Map(written.conversions.map((it) => [it.json, it]))

  const add = ({ json, keys, original }: Conversion, name: string): void => {
    const place = [...keys, name]
    // Getters may lead to each other, and the schema would follow them along every path.
    isEndless ||= place.length > maxGetterDepth
    if (isEndless) return
    try {
      const value = (original as PlainObject)[name]
      if (value === undefined) return
      const part = writeJson(value, schema, shapeAt(shapeOf(schema), written.json, place), place)
      if (part.gaps.length > 0) return void unwritable.push(place)
      for (const it of part.conversions) instances.set(it.json, it)
      setOwn(json as PlainObject, name, part.json)
      parts.push(part)
    } catch {
      unwritable.push(place)
    }
  }

  const probeOf = (json: unknown): unknown => {
    if (!isObjectOrArray(json)) return json
    if (Array.isArray(json)) return json.map(probeOf)
    const fields = Object.fromEntries(Object.entries(json).map(([key, it]) => [key, probeOf(it)]))
    const instance = instances.get(json)
    if (instance === undefined) return fields
    const getters = inheritedFields(schema, instance).map((name) => [name, {
      get: () => {
        if (!(name in json)) add(instance, name)
        return probeOf(json[name])
      }
    }])
    return Object.setPrototypeOf(fields, Object.defineProperties({}, Object.fromEntries(getters)))
  }

  return Effect.mapEager(validate(probeOf(written.json), written.text.length), () => {
    const whole: Written = {
      json: written.json,
      text: JSON.stringify(written.json),
      conversions: parts.toReversed().flatMap((it) => it.conversions),
      omissions: parts.flatMap((it) => it.omissions),
      gaps: []
    }
    return { unwritable, whole: isEndless ? undefined : whole }
  })
}
