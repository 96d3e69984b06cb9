/**
 * Generates a function that parses and checks a JSON message in one pass, straight from its bytes.
 *
 * It gives up at white space, at a key that the schema lacks, and at a number that `JSON.parse` may round.
 */
import { keepShape } from "../../internal/keepShape.ts"
import { maxShortLength, readShortText } from "../../internal/shortText.ts"
import type { Generated } from "../generated/onceUsedOften.ts"
import { type Shape, type Struct, tagsOf, type Union } from "../generated/shape.ts"
import { gaveUp, quoted, Source } from "../generated/source.ts"
import { utf8 } from "../plainData.ts"
import { mayAcceptTags } from "../unions/overlap.ts"
import {
  backslash,
  closeList,
  closeObject,
  comma,
  hasRiskyNumber,
  minus,
  openList,
  openObject,
  point,
  quote,
  zero
} from "./text.ts"

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text)
const [yes, no] = [bytesOf("true"), bytesOf("false")]
const [lowerE, upperE] = bytesOf("eE")

/** A number of up to 15 digits is exact, and so is its division by one of these. */
const exactDigits = 15
const powersOfTen = Array.from({ length: exactDigits + 1 }, (_, i) => Number(`1e${i}`))

/** A method that finds no value of its kind returns `gaveUp` or false. A method that finds invalid JSON may throw. */
class JsonInput {
  at = 0
  private readonly bytes: Uint8Array
  private readonly isVerbatim: boolean

  constructor(bytes: Uint8Array, isVerbatim: boolean) {
    this.bytes = bytes
    this.isVerbatim = isVerbatim
  }

  takeByte(byte: number): boolean {
    if (this.at === this.bytes.length || this.bytes[this.at] !== byte) return false
    this.at++
    return true
  }

  isAt(expected: Uint8Array): boolean {
    const { at, bytes } = this
    if (at + expected.length > bytes.length) return false
    for (let i = 0; i < expected.length; i++) if (bytes[at + i] !== expected[i]) return false
    return true
  }

  take(expected: Uint8Array): boolean {
    if (!this.isAt(expected)) return false
    this.at += expected.length
    return true
  }

  /** Reads a key with its colon, and returns its index in `keys`, or -1. The search begins at the likely index. */
  key(keys: ReadonlyArray<Uint8Array>, likely: number): number {
    for (let i = likely; i < keys.length; i++) if (this.take(keys[i])) return i
    if (this.isVerbatim) return -1
    for (let i = 0; i < likely; i++) if (this.take(keys[i])) return i
    return -1
  }

  boolean(): boolean | typeof gaveUp {
    return this.take(yes) ? true : this.take(no) ? false : gaveUp
  }

  string(): unknown {
    const { at, bytes } = this
    if (bytes[at] !== quote) return gaveUp
    const limit = Math.min(bytes.length, at + 2 + maxShortLength)
    for (let end = at + 1; end < limit; end++) {
      const byte = bytes[end]
      if (byte === quote) {
        this.at = end + 1
        return readShortText(bytes, at + 1, end - at - 1)
      }
      if (byte < 0x20 || byte > 0x7e || byte === backslash) break
    }
    return this.isVerbatim ? gaveUp : JSON.parse(this.textUpTo(this.endOfString(at)))
  }

  number(): unknown {
    const { at: start, bytes } = this
    const first = bytes[start] === minus ? start + 1 : start
    let at = first
    let pointAt = -1
    let digits = 0
    for (; at < bytes.length; at++) {
      const digit = bytes[at] - zero
      if (digit >= 0 && digit <= 9) digits = 10 * digits + digit
      else if (bytes[at] === point && pointAt < 0) pointAt = at
      else break
    }
    const whole = (pointAt < 0 ? at : pointAt) - first
    const decimals = pointAt < 0 ? 0 : at - pointAt - 1
    if (whole === 0 || pointAt === at - 1 || (whole > 1 && bytes[first] === zero)) return gaveUp
    const hasExponent = at < bytes.length && (bytes[at] === lowerE || bytes[at] === upperE)
    // Nine decimals may be the seconds of Java's `Instant`, which `json` leaves to the exact parser.
    if (hasExponent || decimals === 9 || whole + decimals > exactDigits) {
      const parsed = this.json()
      return Number.isFinite(parsed) ? parsed : gaveUp
    }
    this.at = at
    const size = decimals === 0 ? digits : digits / powersOfTen[decimals]
    return first === start ? size : -size
  }

  /** Reads any JSON value. */
  json(): unknown {
    if (this.isVerbatim) return gaveUp
    const { bytes } = this
    if (bytes[this.at] === quote) return this.string()
    let end = this.at
    for (let depth = 0; end < bytes.length; end++) {
      const byte = bytes[end]
      if (byte === quote) end = this.endOfString(end) - 1
      else if (byte === openList || byte === openObject) depth++
      else if (byte === closeList || byte === closeObject ? depth-- === 0 : byte === comma && depth === 0) break
    }
    const text = this.textUpTo(end)
    return hasRiskyNumber(`[${text}]`) ? gaveUp : JSON.parse(text)
  }

  private endOfString(start: number): number {
    const { bytes } = this
    for (let end = bytes.indexOf(quote, start + 1); end >= 0; end = bytes.indexOf(quote, end + 1)) {
      let backslashes = 0
      while (bytes[end - backslashes - 1] === backslash) backslashes++
      if (backslashes % 2 === 0) return end + 1
    }
    return bytes.length
  }

  private textUpTo(end: number): string {
    return utf8.decode(this.bytes.subarray(this.at, this.at = end))
  }
}

keepShape(new JsonInput(new Uint8Array(0), false))

/**
 * A `"verbatim"` reader gives just what `JSON.parse` gives, and is used only for its speed. So it also gives up at keys in another order
 * than the schema's, and at whatever needs `JSON.parse` or Effect's parser.
 */
export const generateJsonReader = (root: Shape, mode?: "verbatim"): Generated<Uint8Array, unknown> | undefined => {
  const isVerbatim = mode === "verbatim"
  if (root.kind === "delegated") return undefined
  const source = new Source()

  /** An expression that reads a value, and gives it or `gaveUp`. */
  const read = (shape: Shape): string => `${source.define(shape, () => `(input) { ${bodyOf(shape)} }`)}(input)`

  const readStruct = (struct: Struct): string => {
    const { fields } = struct
    const keys = source.constant(fields.map(({ name }) => bytesOf(`${quoted(name)}:`)))
    const cases = fields.map(({ shape }, i) =>
      `case ${i}: if ((v${i} = ${read(shape)}) === gaveUp) return gaveUp; break`
    )
    return `if (!input.takeByte(${openObject})) return gaveUp
      let key = -1, ${fields.map((_, i) => `v${i} = gaveUp`)}
      if (!input.takeByte(${closeObject})) {
        do {
          switch (key = input.key(${keys}, key + 1)) {
            ${cases.join("\n")}
            default: return gaveUp
          }
        } while (input.takeByte(${comma}))
        if (!input.takeByte(${closeObject})) return gaveUp
      }
      ${source.build(struct)}`
  }

  /**
   * An expression: whether to try a union's member. Beside other objects, a struct is tried only if the object begins with a tag
   * that no other member takes. Otherwise a wrong member would read the fields before the tag, and run their checks.
   */
  const mayBegin = (member: Shape, { nodes }: Union): string => {
    const isShared = (...tags: ReturnType<typeof tagsOf>) =>
      nodes.some((other) => other !== member.ast && mayAcceptTags(other, tags))
    if (member.kind !== "struct" || !isShared()) return "true"
    const own = tagsOf(member).filter((tag) => !isShared(tag))
      .map(([name, value]) => bytesOf(`{${quoted(name)}:${JSON.stringify(value)}`))
    return `(${own.map((beginning) => `input.isAt(${source.constant(beginning)}) || `).join("")}false)`
  }

  const bodyOf = (shape: Shape): string => {
    switch (shape.kind) {
      case "constant": {
        const { value } = shape
        if (value === undefined) return "return gaveUp"
        const isNext = typeof value === "number"
          ? source.test(shape, "input.number()")
          : `input.take(${source.constant(bytesOf(JSON.stringify(value)))})`
        return `return ${isNext} ? ${source.constant(value)} : gaveUp`
      }
      case "delegated":
        return `const json = input.json()
          return json === gaveUp ? gaveUp : ${source.decoder(shape)}(json)`
      case "union": {
        const attempts = shape.members.map((member) =>
          `if (${mayBegin(member, shape)} && (it = ${read(member)}) !== gaveUp) return it; input.at = start`
        )
        return `const start = input.at
          let it
          ${attempts.join("\n")}
          return ${read(shape.rest)}`
      }
      case "list":
        return `if (!input.takeByte(${openList})) return gaveUp
          if (input.takeByte(${closeList})) return []
          const list = []
          do {
            const it = ${read(shape.item)}
            if (it === gaveUp) return gaveUp
            list.push(it)
          } while (input.takeByte(${comma}))
          // The copy has no spare capacity.
          return input.takeByte(${closeList}) ? list.slice() : gaveUp`
      case "struct":
        return readStruct(shape)
      default:
        return `const it = input.${shape.kind}()
          return ${source.test(shape, "it")} ? it : gaveUp`
    }
  }

  const run = source.evaluate<(input: JsonInput) => unknown>(`(input) => ${read(root)}`)
  return (bytes) => {
    const input = new JsonInput(bytes, isVerbatim)
    const value = run(input)
    return input.at === bytes.length ? value : gaveUp
  }
}
