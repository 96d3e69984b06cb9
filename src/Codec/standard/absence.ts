/** What a Standard Schema does with a field that is absent. */
import * as Exit from "effect/Exit"
import { memoize } from "../effectSchema/members.ts"
import type { Shape } from "./shape.ts"
import { read, type Verdict } from "./validation.ts"

export const refusesAbsence = ({ kind, schema }: Shape): boolean => {
  if (schema === undefined || (kind !== "scalar" && kind !== "object" && kind !== "list")) return false
  const verdict = read(schema, undefined)
  return Exit.isExit(verdict) && Exit.isSuccess(verdict) && (verdict.value as Verdict<unknown>).problem !== undefined
}

const absenceOf = memoize((shape: Shape): "refused" | "filled" | "possible" => {
  if (shape.kind === "default") return shape.replaces.includes(undefined) ? "filled" : "possible"
  if (shape.kind === "wrapper") return shape.isOptional ? "possible" : absenceOf(shape.inner)
  if (shape.kind === "transform") return absenceOf(shape.inner)
  if (!("members" in shape)) return refusesAbsence(shape) ? "refused" : "possible"
  const all = shape.members.map(absenceOf)
  return all.includes("possible") ? "possible" : all.includes("filled") ? "filled" : "refused"
})

/** Whether a field is known to be refused if it is absent. */
export const isRequired = (shape: Shape): boolean => absenceOf(shape) === "refused"

/** Whether a field always has a value: it is required, or has a default. */
export const isNeeded = (shape: Shape): boolean => absenceOf(shape) !== "possible"
