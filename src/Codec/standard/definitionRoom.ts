/** Tells whether an Avro definition has room for a value that the schema has made, and that the sender therefore hasn't chosen. */
import { fitsType } from "../avro/defaults.ts"
import { branchesOf, type Type } from "../avro/type.ts"
import { jsonUnitOf, typeAt } from "../json/javaForms.ts"
import type { ValueCheck } from "../json/valueCheck.ts"
import { classOf } from "./json.ts"

/** `keys` lead to the place of `value`, whose stored form is `json`. */
export type RoomCheck = (keys: ReadonlyArray<string | number>, value: unknown, json: unknown) => boolean

const choicesAt = (types: ReadonlyArray<Type>, key: string | number): ReadonlyArray<Type> =>
  types.flatMap((it) => it.kind === "array" ? it.items : typeAt(it, String(key)) ?? []).flatMap(branchesOf)

/** A place that the definition lacks takes any value, because Java ignores it. */
export const roomCheckOf = (root: Type, values: ValueCheck | undefined): RoomCheck => (keys, value, json) => {
  const types = keys.reduce(choicesAt, branchesOf(root))
  // Java reads a time from its text too.
  const fits = (type: Type) =>
    (fitsType(type, json) || (classOf(value) === "Date" && jsonUnitOf(type) !== undefined)) &&
    values?.allows(type, json) !== false
  return types.length === 0 || types.some(fits)
}
