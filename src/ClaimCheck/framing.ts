/**
 * The three-byte header of a claim-checked payload. `AC 01 00` is followed by the value itself. `AC 01 01` is followed
 * by the UTF-8 key of the stored object.
 *
 * These functions are pure, accept any bytes, and never throw.
 */

const magic = 0xac
const version = 0x01
const inlineFlag = 0x00
const claimFlag = 0x01
const headerLength = 3

/** The maximum key length in bytes. A frame with a longer key is invalid. */
const maxKeyLength = 1024

/** A parsed payload: an inline value, a claim on a stored object, or an invalid frame. */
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

/** Describes why a text is not a valid key. Undefined for a valid key. */
const keyProblem = (key: string): string | undefined =>
  key === ""
    ? "the key is empty"
    : encoder.encode(key).length > maxKeyLength
    ? `the key is longer than ${maxKeyLength} bytes`
    : /[\x00-\x1f\x7f]/.test(key)
    ? "the key holds control characters"
    : key.isWellFormed()
    ? undefined
    : "the key is not well-formed text"

/** Builds the payload that refers to a stored object. The key must have no `keyProblem`. */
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

/**
 * Whether a payload begins with the claim-check magic and version. Other payloads were written without a claim check.
 */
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

/** The key of a valid claim. It is quick for any other payload. */
export const claimedKey = (bytes: Uint8Array | null): string | undefined => {
  const framed = bytes?.[2] === claimFlag && isMarked(bytes) ? parse(bytes) : undefined
  return framed?._tag === "Claim" ? framed.key : undefined
}

/**
 * Whether the start of a streamed payload is enough to classify it. A claim must be read to its end, or past the key
 * limit.
 */
export const isClassifiable = (head: Uint8Array): boolean =>
  head.length >= headerLength &&
  (!isMarked(head) || head[2] === inlineFlag || head.length > headerLength + maxKeyLength)

/** Quotes and shortens a key for an error message. The key is untrusted, and may contain anything. */
export const shown = (key: string): string => JSON.stringify(key.length > 200 ? `${key.slice(0, 200)}…` : key)
