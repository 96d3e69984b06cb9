/**
 * Estimates the memory that parsing a JSON message takes, and parses it without losing the digits of numbers.
 *
 * `JSON.parse` shows digits only to a reviver, which is ten times slower than this parser.
 */
import { type Budget, sizes } from "../memory/decodeLimit.ts"
import { maxDepth, mismatch, tooDeep } from "../mismatch.ts"
import { type PlainObject, setOwn } from "../plainData.ts"

/** Decodes JSON text from UTF-8, and drops the byte order mark that .NET programs write. */
export const jsonText = new TextDecoder("utf-8", { fatal: true })

/** A number whose digits a JavaScript number would not preserve, such as `9007199254740993` or `12.30`. */
export class JsonNumber {
  readonly digits: string

  constructor(digits: string) {
    this.digits = digits
  }
}

export const digitsOf = (json: unknown): string | undefined =>
  typeof json === "number" ? String(json) : json instanceof JsonNumber ? json.digits : undefined

const codesOf = (text: string) => Array.from(text, (it) => it.charCodeAt(0))
export const [quote, backslash, comma, colon, point, minus, zero] = codesOf(`"\\,:.-0`)
export const [openList, closeList, openObject, closeObject] = codesOf("[]{}")

/** Numbers that `JSON.parse` would change without an error: a `long` beyond 2^53, and the whole seconds of an `Instant`. */
const riskyNumber = /(?:(?:^|[:,[])\s*-?\d{16,}|\.0{9})\s*(?:[,}\]]|$)/

/**
 * A quick first test for `riskyNumber`. The digits are spelled out, because V8 searches much more slowly for a pattern
 * with a counted repetition such as `\d{16}`.
 */
const manyDigits = new RegExp(`${"\\d".repeat(16)}|\\.${"0".repeat(9)}`)

export const hasRiskyNumber = (text: string): boolean => manyDigits.test(text) && riskyNumber.test(text)

/** Estimates the memory of the values in a JSON text. No character counts for more than an object. */
export const sizeOfJson = (bytes: Uint8Array): number => {
  let size = 0
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]
    if (byte === quote) {
      for (at++; at < bytes.length && bytes[at] !== quote; at++) if (bytes[at] === backslash) at++
      size += sizes.text
    } else if (byte === comma) size += sizes.slot
    else if (byte === point || byte === colon) size += sizes.number
    else if (byte === openList || byte === openObject) size += sizes.object
  }
  return size
}

/** Charges the memory budget for the values in a JSON text, before any is built. */
export const spendOnJson = (budget: Budget, bytes: Uint8Array): void => budget.spend(sizeOfJson(bytes))

const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y

class Parser {
  private readonly text: string
  private readonly budget: Budget
  private at = 0

  constructor(text: string, budget: Budget) {
    this.text = text
    this.budget = budget
  }

  parse(): unknown {
    const value = this.value(0)
    return this.next() === undefined ? value : this.fail()
  }

  private fail(): never {
    return mismatch(`the text is no JSON at position ${this.at}`)
  }

  /** The next character that is no white space. */
  private next(): string | undefined {
    let char = this.text[this.at]
    while (char === " " || char === "\n" || char === "\r" || char === "\t") char = this.text[++this.at]
    return char
  }

  private take(word: string): boolean {
    if (this.next() !== word[0] || !this.text.startsWith(word, this.at)) return false
    this.at += word.length
    return true
  }

  private string(): string {
    const { text } = this
    if (this.next() !== "\"") this.fail()
    let end = this.at + 1
    for (; end < text.length && text.charCodeAt(end) !== quote; end++) if (text.charCodeAt(end) === backslash) end++
    try {
      // Parse the string to copy it. A slice would keep the whole JSON text in memory.
      const value: string = JSON.parse(text.slice(this.at, end + 1))
      this.at = end + 1
      return value
    } catch {
      return this.fail()
    }
  }

  private value(depth: number): unknown {
    if (depth > maxDepth) tooDeep()
    if (this.next() === "\"") return this.string()
    if (this.take("{")) {
      const object: PlainObject = {}
      if (this.take("}")) return object
      let reach = 0
      do {
        const key = this.string()
        reach = this.budget.spendOnKey(key, reach)
        setOwn(object, key, this.take(":") ? this.value(depth + 1) : this.fail())
      } while (this.take(","))
      return this.take("}") ? object : this.fail()
    }
    if (this.take("[")) {
      const items: Array<unknown> = []
      if (this.take("]")) return items
      do items.push(this.value(depth + 1))
      while (this.take(","))
      // Copy the array to drop its spare capacity.
      return this.take("]") ? items.slice() : this.fail()
    }
    number.lastIndex = this.at
    if (!number.test(this.text)) {
      return this.take("null") ? null : this.take("true") ? true : this.take("false") ? false : this.fail()
    }
    const digits = this.text.slice(this.at, this.at = number.lastIndex)
    if (String(Number(digits)) === digits) return Number(digits)
    this.budget.spend(sizes.number + sizes.text)
    return new JsonNumber(digits)
  }
}

/** Gives a `JsonNumber` where a number would lose digits. */
export const parseExactly = (text: string, budget: Budget): unknown => new Parser(text, budget).parse()
