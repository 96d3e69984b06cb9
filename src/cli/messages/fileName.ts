/**
 * Makes safe file names from the property `filename`, in which a sender can write anything. Pure.
 *
 * The result is a relative path without `..` that every common file system accepts. `inbox.ts` deals with existing files and
 * symbolic links.
 */
import type { MessageId } from "../../MessageId.ts"

/** The longest name. It leaves room for a suffix within the 255 bytes that file systems allow. */
const maxNameBytes = 200
const maxExtensionBytes = 20
/** The most levels of a path. Even with the longest names it then fits into the 4096 bytes that Linux allows. */
const maxDepth = 12

/** File names that Windows reserves for devices in every folder, such as `con` and `nul`. */
const device = /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i
/** Control characters, the characters that Windows forbids, and bidirectional overrides. */
const forbidden = /[\x00-\x1f\x7f-\x9f<>:"|?*\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/g

/**
 * Splits a file name from a message into safe path segments below the output folder. Undefined when nothing of the name
 * can be used.
 */
export const segments = (name: string | undefined): readonly [string, ...Array<string>] | undefined => {
  if (name === undefined) return undefined
  const names = name.split(/[/\\]/).flatMap((part) => {
    // Windows drops dots and spaces at the end of a name; ".." and "." vanish with them. The lookbehind keeps the search linear.
    const clean = part.toWellFormed().replace(forbidden, "_").replace(/(?<![. ])[. ]+$/, "").replace(/^ +/, "")
    return clean === "" ? [] : [shorten(device.test(clean) ? `_${clean}` : clean)]
  }).slice(-maxDepth)
  return names.length === 0 ? undefined : names as [string, ...Array<string>]
}

/** Joins a path into one file name, for when its folders can't be created. */
export const flat = (names: ReadonlyArray<string>): string => shorten(names.join("_"))

/** The file name for a message without a `filename` property, built from its message id. */
export const fromMessageId = (id: MessageId): string =>
  `message-${id.ledgerId}-${id.entryId}${id.partition < 0 ? "" : `-p${id.partition}`}${
    id.batchIndex < 0 ? "" : `-${id.batchIndex}`
  }`

/** Adds a number to a file name: `report.txt` becomes `report-1.txt`. */
export const withSuffix = (name: string, suffix: number): string => {
  const { extension, stem } = split(name)
  return `${stem}-${suffix}${extension}`
}

const split = (name: string): { readonly stem: string; readonly extension: string } => {
  const dot = name.lastIndexOf(".")
  return dot > 0 && Buffer.byteLength(name.slice(dot)) <= maxExtensionBytes
    ? { stem: name.slice(0, dot), extension: name.slice(dot) }
    : { stem: name, extension: "" }
}

const shorten = (name: string): string => {
  if (Buffer.byteLength(name) <= maxNameBytes) return name
  const { extension, stem } = split(name)
  const room = maxNameBytes - Buffer.byteLength(extension)
  // `encodeInto` stops before the first character that does not fit.
  const { read } = new TextEncoder().encodeInto(stem, new Uint8Array(room))
  return stem.slice(0, read) + extension
}
