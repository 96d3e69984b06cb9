/**
 * Generates a function that checks a value and writes its JSON in one pass. The bytes are those of `JSON.stringify`.
 */
import { Buffer } from "node:buffer"
import { maxShortLength } from "../../internal/shortText.ts"
import type { Generated } from "../generated/onceUsedOften.ts"
import type { Field, Shape } from "../generated/shape.ts"
import { gaveUp, quoted, Source } from "../generated/source.ts"
import { SharedOutput } from "../memory/sharedOutput.ts"
import { backslash, closeList, closeObject, comma, minus, openList, openObject, point, quote, zero } from "./text.ts"

/** A sign, 13 digits, a point and two decimals. */
const maxShortNumberLength = 17

/** Each method returns whether it could write the value, so that the generated code is a chain of conditions. */
class JsonOutput extends SharedOutput {
  byte(byte: number): boolean {
    this.reserve(1)[this.at++] = byte
    return true
  }

  bytes(bytes: Uint8Array): boolean {
    const buffer = this.reserve(bytes.length)
    const { at } = this
    for (let i = 0; i < bytes.length; i++) buffer[at + i] = bytes[i]
    this.at = at + bytes.length
    return true
  }

  /** Ends a list or an object. Every item is followed by a comma, and the bracket replaces the last one. */
  close(bracket: number): boolean {
    if (this.buffer[this.at - 1] === comma) this.at--
    return this.byte(bracket)
  }

  boolean(value: boolean): boolean {
    return this.ascii(value ? "true" : "false")
  }

  /** Writes a whole number or a price by hand, which is faster than making its text. */
  number(value: number): boolean {
    const size = Math.abs(value)
    const hundredths = Math.round(size * 100)
    // No two texts of up to 15 digits give the same number. So one that gives this number is what `JSON.stringify` writes.
    if (!(size < 1e13 && hundredths / 100 === size)) return Number.isFinite(value) && this.ascii(`${value}`)
    const buffer = this.reserve(maxShortNumberLength)
    if (value < 0) buffer[this.at++] = minus
    const whole = Math.floor(size)
    // Two parts keep the arithmetic within 32 bits.
    const high = Math.floor(whole / 1e8)
    if (high > 0) this.digits(high, 1)
    this.digits(whole - high * 1e8, high > 0 ? 8 : 1)
    const cents = hundredths - whole * 100
    if (cents === 0) return true
    buffer[this.at++] = point
    this.digits(cents, 2)
    if (buffer[this.at - 1] === zero) this.at--
    return true
  }

  string(value: string): boolean {
    if (value.length > maxShortLength) return this.json(value)
    const buffer = this.reserve(value.length + 2)
    let { at } = this
    buffer[at++] = quote
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i)
      if (code < 0x20 || code > 0x7e || code === quote || code === backslash) return this.json(value)
      buffer[at++] = code
    }
    buffer[at] = quote
    this.at = at + 1
    return true
  }

  /** Writes the result of Effect's parser. */
  json(value: unknown): boolean {
    // `JSON.stringify` gives a `toJSON` method the name of its field.
    const text = typeof (value as { toJSON?: unknown } | null)?.toJSON === "function"
      ? undefined
      : JSON.stringify(value)
    if (text === undefined) return false
    const length = Buffer.byteLength(text)
    this.reserve(length).write(text, this.at)
    this.at += length
    return true
  }

  /** Writes a whole number below 10^8 into reserved room, with zeros in front up to `minLength`. */
  private digits(value: number, minLength: number): void {
    const { at, buffer } = this
    let length = 0
    for (let rest = value | 0; rest > 0 || length < minLength; rest = rest / 10 | 0) length++
    for (let i = length - 1, rest = value | 0; i >= 0; i--, rest = rest / 10 | 0) buffer[at + i] = zero + rest % 10
    this.at = at + length
  }

  private ascii(text: string): boolean {
    const buffer = this.reserve(text.length)
    const { at } = this
    for (let i = 0; i < text.length; i++) buffer[at + i] = text.charCodeAt(i)
    this.at = at + text.length
    return true
  }
}

const takesUndefined = (shape: Shape): boolean =>
  shape.kind === "union" ? shape.members.some(takesUndefined) : shape.kind === "constant" && shape.value === undefined

export const generateJsonWriter = (root: Shape): Generated<unknown, Uint8Array> | undefined => {
  if (root.kind === "delegated") return undefined
  const source = new Source(root)
  const text = (json: string) => `out.bytes(${source.constant(new TextEncoder().encode(json))})`

  /** An expression that checks and writes the variable `it`. */
  const write = (shape: Shape): string =>
    shape.kind === "delegated" || shape.kind === "union"
      ? writeTested(shape)
      : `${source.test(shape, "it")} && ${writeTested(shape)}`

  const writeField = ({ isOptional, name, shape }: Field): string => {
    const key = quoted(name)
    const isAbsent = isOptional && takesUndefined(shape)
      ? "it === undefined"
      : `it === undefined && !(${key} in struct)`
    const writePresent = `${text(`${key}:`)} && ${write(shape)} && out.byte(${comma})`
    return `it = struct[${key}]
      if (!(${isAbsent} ? ${isOptional} : ${writePresent})) return false`
  }

  const writeTested = (shape: Shape): string => {
    const call = (text: () => string) => `${source.define(shape, text)}(out, it)`
    switch (shape.kind) {
      case "constant":
        return shape.value === undefined ? "false" : text(JSON.stringify(shape.value))
      case "delegated":
        return `out.json(${source.encoder(shape)}(it))`
      case "union":
        return call(() => {
          const cases = shape.members.map((member) => `if (${source.test(member, "it")}) return ${writeTested(member)}`)
          return `(out, it) {
            ${cases.join("\n")}
            return ${writeTested(shape.rest)}
          }`
        })
      case "list":
        return call(() => `(out, list) {
            out.byte(${openList})
            for (let i = 0; i < list.length; i++) {
              const it = list[i]
              if (!(${write(shape.item)} && out.byte(${comma}))) return false
            }
            return out.close(${closeList})
          }`)
      case "struct":
        return call(() => `(out, struct) {
            let it
            out.byte(${openObject})
            ${shape.fields.map(writeField).join("\n")}
            return out.close(${closeObject})
          }`)
      default:
        return `out.${shape.kind}(it)`
    }
  }

  const run = source.evaluate<(out: JsonOutput, value: unknown) => boolean>(`(out, it) => ${write(root)}`)
  return (value) => {
    const out = new JsonOutput()
    const isWritten = run(out, value)
    const bytes = out.finish()
    return isWritten ? bytes : gaveUp
  }
}
