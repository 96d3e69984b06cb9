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
 * Reads the short texts of records that mostly repeat the record before, as properties do. Reusing a string saves its memory,
 * and saves V8 a lookup if it becomes a property's name.
 */
export class RecentTexts {
  private readonly texts = Array.from({ length: 32 }, () => "")

  /** Like {@link readShortText}. `position` counts the texts of the record. */
  read(bytes: Uint8Array, start: number, length: number, position: number): string | undefined {
    if (position >= this.texts.length) return readShortText(bytes, start, length)
    const recent = this.texts[position]
    if (recent.length === length) {
      let same = 0
      while (same < length && bytes[start + same] === recent.charCodeAt(same)) same++
      if (same === length) return recent
    }
    const text = readShortText(bytes, start, length)
    if (text !== undefined) this.texts[position] = text
    return text
  }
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
