/**
 * Finds the passages of a text that quote a payload. Pure. A rolling hash reads the payload once, whatever the text's length.
 */
import { Buffer } from "node:buffer"

/** This many equal bytes are a quotation. A shorter payload counts only as a whole, and from `minPassageBytes` on. */
const passageBytes = 16
const minPassageBytes = 6
/** The search blocks the event loop, so it ends here. */
const searchedBytes = 16 * 1024 * 1024
const factor = 0x1e3779b1
/** So few slots are in use that most positions of a payload meet an empty one. */
const slotsPerPassage = 8

const hashAt = (bytes: Uint8Array, start: number, length: number): number => {
  let hash = 0
  for (let at = start; at < start + length; at++) hash = Math.imul(hash + bytes[at], factor)
  return hash
}

/** A hash table of a text's passages of one length. A passage is known by its start. */
class Passages {
  private readonly text: Uint8Array
  private readonly length: number
  private readonly hashes: Int32Array
  /** For each passage, the first one with the same bytes. Only that one has a slot, so a repetitive text costs no more. */
  private readonly firsts: Int32Array
  private readonly found: Uint8Array
  /** A slot holds a start plus 1, or 0. */
  private readonly slots: Int32Array
  private readonly shift: number
  private hasFound = false

  constructor(text: Uint8Array, length: number) {
    const count = text.length - length + 1
    this.text = text
    this.length = length
    this.hashes = new Int32Array(count)
    this.firsts = new Int32Array(count)
    this.found = new Uint8Array(count)
    this.shift = Math.clz32(count * slotsPerPassage)
    this.slots = new Int32Array(1 << (32 - this.shift))
    for (let start = 0; start < count; start++) {
      const slot = this.slotOf(this.hashes[start] = hashAt(text, start, length), text, start)
      this.firsts[start] = (this.slots[slot] ||= start + 1) - 1
    }
  }

  /** The slot of the passage that equals the bytes at `at`, or else an empty one. */
  private slotOf(hash: number, bytes: Uint8Array, at: number): number {
    const { hashes, length, slots, text } = this
    for (let slot = hash >>> this.shift;; slot = (slot + 1) & (slots.length - 1)) {
      const start = slots[slot] - 1
      if (start < 0) return slot
      if (hashes[start] !== hash) continue
      let equal = 0
      while (equal < length && text[start + equal] === bytes[at + equal]) equal++
      if (equal === length) return slot
    }
  }

  /** Returns whether any passage has been found so far. */
  search(payload: Uint8Array): boolean {
    const { found, length, shift, slots } = this
    const last = Math.min(payload.length, searchedBytes) - length
    let weightOfOldest = 1
    for (let i = 0; i < length; i++) weightOfOldest = Math.imul(weightOfOldest, factor)
    for (let at = 0, hash = hashAt(payload, 0, length);; at++) {
      const held = slots[hash >>> shift] && slots[this.slotOf(hash, payload, at)]
      if (held > 0) {
        found[held - 1] = 1
        this.hasFound = true
      }
      if (at === last) return this.hasFound
      hash = Math.imul(((hash + payload[at + length]) | 0) - Math.imul(payload[at], weightOfOldest), factor)
    }
  }

  /** Sets `quoted` for each byte of the text that lies in a passage that was found. */
  mark(quoted: Uint8Array): void {
    const { firsts, found, length } = this
    for (let start = 0; start < firsts.length; start++) {
      if (found[firsts[start]] === 1) quoted.fill(1, start, start + length)
    }
  }
}

const quotedBytesOf = (text: Uint8Array, payloads: ReadonlyArray<Uint8Array>): Uint8Array => {
  const quoted = new Uint8Array(text.length)
  for (const [length, group] of Map.groupBy(payloads, (payload) => Math.min(passageBytes, payload.length))) {
    if (length < minPassageBytes || length > text.length) continue
    // A table costs more than a search, so the shorter side shows first whether the two share anything.
    if (group.length === 1 && group[0].length < text.length && !new Passages(group[0], length).search(text)) continue
    const passages = new Passages(text, length)
    for (const payload of group) passages.search(payload)
    passages.mark(quoted)
  }
  return quoted
}

const plain = (text: string): string => text
const escaped = (text: string): string => JSON.stringify(text).slice(1, -1)

/** For each UTF-16 unit of the text, whether it quotes one of the payloads. */
export const findPassages = (text: string, payloads: ReadonlyArray<Uint8Array>): ReadonlyArray<boolean> => {
  // A JSON payload has line breaks and quotation marks escaped, so that spelling of the text is searched too.
  const spellings = escaped(text) === text ? [plain] : [plain, escaped]
  const quoted = quotedBytesOf(Buffer.from(spellings.map((spell) => spell(text)).join("")), payloads)
  const isQuoted = Array<boolean>(text.length).fill(false)
  if (!quoted.includes(1)) return isQuoted
  let end = 0
  for (const spell of spellings) {
    let at = 0
    for (const character of text) {
      end += Buffer.byteLength(spell(character))
      if (quoted[end - 1] === 1) isQuoted[at] = isQuoted[at + character.length - 1] = true
      at += character.length
    }
  }
  return isQuoted
}
