/**
 * The first bytes of a claim-checked message, which say what follows: `AC 01 00` the value itself, `AC 01 01` the key of
 * the object that holds it, in UTF-8. A reader needs nothing else to tell them apart.
 *
 * Pure; any bytes are answered, nothing throws.
 */

const magic = 0xac
const version = 0x01
const inlineFlag = 0x00
const claimFlag = 0x01
const headerLength = 3

/** The longest key, in bytes. A frame that is longer isn't one. */
export const maxKeyLength = 1024

/** What the bytes of a message are. */
export type Framed =
  | { readonly _tag: "Inline"; readonly bytes: Uint8Array }
  | { readonly _tag: "Claim"; readonly key: string }
  | { readonly _tag: "Foreign"; readonly problem: string; readonly key: string }

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const lenient = new TextDecoder("utf-8", { ignoreBOM: true })
const encoder = new TextEncoder()

export const inline = (bytes: Uint8Array): Uint8Array => {
  const framed = new Uint8Array(headerLength + bytes.length)
  framed[0] = magic
  framed[1] = version
  framed[2] = inlineFlag
  framed.set(bytes, headerLength)
  return framed
}

/** Why a text can't be a key, if it can't. */
export const keyProblem = (key: string): string | undefined =>
  key === ""
    ? "the key is empty"
    : encoder.encode(key).length > maxKeyLength
    ? `the key is longer than ${maxKeyLength} bytes`
    : /[\x00-\x1f\x7f]/.test(key)
    ? "the key holds control characters"
    : key.isWellFormed()
    ? undefined
    : "the key is not well-formed text"

/** The key has no `keyProblem`. */
export const claim = (key: string): Uint8Array => {
  const bytes = encoder.encode(key)
  const framed = new Uint8Array(headerLength + bytes.length)
  framed[0] = magic
  framed[1] = version
  framed[2] = claimFlag
  framed.set(bytes, headerLength)
  return framed
}

const foreign = (problem: string, key = ""): Framed => ({ _tag: "Foreign", problem, key })

const hex = (byte: number): string => byte.toString(16).toUpperCase().padStart(2, "0")

/** Whether the bytes begin as a frame does. All others were written without a claim check. */
export const isMarked = (bytes: Uint8Array): boolean => bytes[0] === magic && bytes[1] === version

export const parse = (bytes: Uint8Array): Framed => {
  if (bytes.length < headerLength) return foreign(`it has ${bytes.length} bytes, and the first 3 tell what it is`)
  if (bytes[0] !== magic) return foreign(`it begins with ${hex(bytes[0])}, not with AC`)
  if (bytes[1] !== version) return foreign(`it has version ${bytes[1]} of the framing, known is ${version}`)
  if (bytes[2] === inlineFlag) return { _tag: "Inline", bytes: bytes.subarray(headerLength) }
  if (bytes[2] !== claimFlag) return foreign(`its third byte is ${hex(bytes[2])}, neither 00 nor 01`)
  const text = bytes.subarray(headerLength)
  if (text.length > maxKeyLength) {
    return foreign(`the key has ${text.length} bytes, over ${maxKeyLength}`, lenient.decode(text.subarray(0, 200)))
  }
  try {
    const key = utf8.decode(text)
    const problem = keyProblem(key)
    return problem === undefined ? { _tag: "Claim", key } : foreign(problem, key)
  } catch {
    return foreign("the key is not UTF-8", lenient.decode(text))
  }
}

/** Whether the first bytes of a message say what it is. A key is only known when it is whole, or too long to be one. */
export const isTold = (head: Uint8Array): boolean =>
  head.length >= headerLength &&
  (!isMarked(head) || head[2] === inlineFlag || head.length > headerLength + maxKeyLength)

/** A key as it is shown to people: it came from somebody else, and may be anything. */
export const shown = (key: string): string => JSON.stringify(key.length > 200 ? `${key.slice(0, 200)}…` : key)
