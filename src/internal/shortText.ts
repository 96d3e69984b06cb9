/**
 * Reads and writes short ASCII text in a loop. For a few characters that is faster than a call into the runtime.
 */

/** It fits a `traceparent`. Above 61, the length of a property would need a second byte. */
export const maxShortLength = 55

/** A reusable list of character codes for each length. */
const codesByLength = Array.from({ length: maxShortLength + 1 }, (_, length) => Array.from({ length }, () => 0))

/** Reads short text. Undefined if it is too long or not ASCII. The caller has checked the bounds. */
export const readShortText = (bytes: Uint8Array, start: number, length: number): string | undefined => {
  if (length > maxShortLength) return undefined
  const codes = codesByLength[length]
  let bits = 0
  for (let i = 0; i < length; i++) bits |= codes[i] = bytes[start + i]
  return bits < 0x80 ? String.fromCharCode.apply(null, codes) : undefined
}

/**
 * Writes short text. Returns false if it is too long or not ASCII. Up to `maxShortLength` bytes are overwritten either
 * way.
 */
export const writeShortText = (bytes: Uint8Array, start: number, text: string): boolean => {
  if (text.length > maxShortLength) return false
  let bits = 0
  for (let i = 0; i < text.length; i++) bits |= bytes[start + i] = text.charCodeAt(i)
  return bits < 0x80
}
