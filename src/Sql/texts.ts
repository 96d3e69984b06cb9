/**
 * The forms in which statements give their results. A pool may parse any type in its own way, and the native client of `pg` can't be told
 * otherwise. So each result is a text. One that could be empty, or could pass for JSON or a date, begins with an `x`.
 */
import { Buffer } from "node:buffer"

/** SQL for a text, or null. Read it with {@link textOf}. */
export const asText = (expression: string): string => `'x' || ${expression}`

export const textOf = (result: string): string => result.slice(1)

/** SQL for bytes, or null. Read them with {@link bytesOf}. */
export const asHex = (expression: string): string => asText(`encode(${expression}, 'hex')`)

export const bytesOf = (result: string): Buffer => Buffer.from(textOf(result), "hex")

/** Reads a boolean that was cast to `text`. */
export const isTrue = (result: unknown): boolean => String(result) === "true"
