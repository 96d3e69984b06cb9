/** The types whose values a message holds as text: a `Date` and a `bigint`. */
import type { ScalarShape } from "./shapes/shape.ts"

/** Whether a shape accepts only a value of such a type. */
export const isStoredAsText = ({ isCoerced, type }: ScalarShape): boolean =>
  isCoerced !== true && (type === "Date" || type === "bigint")

/** The value of such a shape that is written as exactly this text. */
export const valueOfText = (shape: ScalarShape, text: string): Date | bigint | undefined => {
  if (!isStoredAsText(shape)) return undefined
  if (shape.type === "bigint") return /^(?:0|-?[1-9]\d*)$/.test(text) ? BigInt(text) : undefined
  const date = new Date(text)
  return date.toJSON() === text ? date : undefined
}
