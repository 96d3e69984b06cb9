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
/** How many of the text's hashes have these upper 16 bits. It spares most positions the lookup in a Map. */
const filter = new Uint8Array(1 << 16)

const hashAt = (bytes: Uint8Array, start: number, length: number): number => {
  let hash = 0
  for (let at = start; at < start + length; at++) hash = Math.imul(hash + bytes[at], factor)
  return hash
}

/** The start of the payload's next passage that passes the filter, or -1. A call inside this loop would slow it down. */
const nextCandidate = (payload: Uint8Array, from: number, length: number): number => {
  const last = Math.min(payload.length, searchedBytes) - length
  if (from > last) return -1
  let weightOfOldest = 1
  for (let i = 0; i < length; i++) weightOfOldest = Math.imul(weightOfOldest, factor)
  for (let at = from, hash = hashAt(payload, from, length);; at++) {
    if (filter[hash >>> 16] > 0) return at
    if (at === last) return -1
    hash = Math.imul(((hash + payload[at + length]) | 0) - Math.imul(payload[at], weightOfOldest), factor)
  }
}

/** Sets `quoted` for each byte of the text that lies in a passage of `length` bytes from one of the payloads. */
const mark = (text: Buffer, payloads: ReadonlyArray<Uint8Array>, length: number, quoted: Uint8Array): void => {
  const starts = Map.groupBy(text.subarray(length - 1).keys(), (start) => hashAt(text, start, length))
  if (starts.size === 0) return
  filter.fill(0)
  for (const hash of starts.keys()) filter[hash >>> 16]++

  const compare = (payload: Uint8Array, at: number): void => {
    const hash = hashAt(payload, at, length)
    if (!starts.has(hash)) return
    const passage = payload.subarray(at, at + length)
    const others: Array<number> = []
    for (const start of starts.get(hash)!) {
      if (text.subarray(start, start + length).equals(passage)) quoted.fill(1, start, start + length)
      else others.push(start)
    }
    if (others.length > 0) return void starts.set(hash, others)
    starts.delete(hash)
    filter[hash >>> 16]--
  }
  for (const payload of payloads) {
    for (let at = 0; (at = nextCandidate(payload, at, length)) >= 0; at++) compare(payload, at)
  }
}

/** For each UTF-16 unit of the text, whether it quotes one of the payloads. */
export const findPassages = (text: string, payloads: ReadonlyArray<Uint8Array>): ReadonlyArray<boolean> => {
  const characters = Array.from(text)
  // A JSON payload has line breaks and quotation marks escaped, so that spelling of the text is searched too.
  const spellings = [...characters, ...characters.map((character) => JSON.stringify(character).slice(1, -1))]
  const bytes = Buffer.from(spellings.join(""))
  const quoted = new Uint8Array(bytes.length)
  for (const [length, group] of Map.groupBy(payloads, (payload) => Math.min(passageBytes, payload.length))) {
    if (length >= minPassageBytes) mark(bytes, group, length, quoted)
  }
  let end = 0
  const isQuoted = spellings.map((spelling) => quoted[(end += Buffer.byteLength(spelling)) - 1] === 1)
  return characters.flatMap((character, i) =>
    character.split("").map(() => isQuoted[i] || isQuoted[characters.length + i])
  )
}
