/**
 * Sizes, durations, ids and positions as people type them. Pure. Each function gives undefined for a text that it cannot read.
 */
import * as ByteSize from "effect/ByteSize"
import * as Option from "effect/Option"
import * as Result from "effect/Result"
import type { Position } from "../../Consumer.ts"
import { compareEntries, earliest, fromString, type MessageId } from "../../MessageId.ts"

/** Bytes of `1048576`, `5MB`, `5 MiB`, `512k`. */
export const parseSize = (text: string): number | undefined => {
  const match = /^([\d.]+)\s*(?:([kmgt])(i?))?b?$/i.exec(text.trim())
  const unit = match && `${match[2]?.toUpperCase() ?? ""}${match[3] ? "i" : ""}B`.replace("KB", "kB")
  return Option.getOrUndefined(Option.flatMap(ByteSize.fromString(match ? match[1] + unit : text), ByteSize.toNumber))
}

const units: ReadonlyArray<readonly [name: RegExp, millis: number]> = [
  [/^(ms|millis|milliseconds?)$/i, 1],
  [/^(s|secs?|seconds?)$/i, 1000],
  // Don't accept a lone capital M, which may mean months.
  [/^(m|[Mm]ins?|[Mm]inutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/i, 3_600_000],
  [/^(d|days?)$/i, 86_400_000],
  [/^(w|weeks?)$/i, 604_800_000]
]

/** Milliseconds of `500ms`, `5s`, `1h30m`, `2 days`. */
export const parseDuration = (text: string): number | undefined => {
  let millis = 0
  const rest = text.replace(/\s*(\d{1,9}(?:\.\d+)?)\s*([a-z]+)\s*/giy, (_, amount: string, unit: string) => {
    millis += Number(amount) * (units.find(([name]) => name.test(unit))?.[1] ?? NaN)
    return ""
  })
  return text === "" || rest !== "" || Number.isNaN(millis) ? undefined : Math.round(millis)
}

/** The text of `MessageId.earliest` names no message. */
export const parseId = (text: string): MessageId | undefined => {
  const id = Result.getOrUndefined(fromString(text))
  return id === earliest ? undefined : id
}

/** Formats an id without the `;` of a chunked id, at which a shell would end the command. */
export const formatId = (id: MessageId): string => String(id).replace(";", "..")

/**
 * Whether an id that the user typed refers to this message. An id without a batch index refers to the whole batch. A
 * chunked message matches the id of its first or its last chunk.
 */
export const isMeant = (typed: MessageId, id: MessageId): boolean =>
  [id, id.firstChunk].some((entry) => entry !== undefined && compareEntries(typed, entry) === 0) &&
  (typed.partition < 0 || id.partition < 0 || typed.partition === id.partition) &&
  (typed.segment < 0 || id.segment < 0 || typed.segment === id.segment) &&
  (typed.batchIndex < 0 || typed.batchIndex === id.batchIndex)

/** A time in ISO 8601. A time without a zone is local, unless `defaultZone` is `Z`. */
export const parseTime = (text: string, defaultZone: "" | "Z" = ""): Date | undefined => {
  const match = /^((?:\d{4}|[+-]\d{6})-\d\d-(\d\d))(?:[T ](\d\d:\d\d[\d:.]*)\s*(Z|UTC|[+-]\d\d:?\d\d)?)?$/.exec(
    text.toUpperCase()
  )
  if (match === null) return undefined
  const [, date, day, clock = "00:00", zone = defaultZone] = match
  const time = new Date(`${date}T${clock}${zone.replace("UTC", "Z")}`)
  // Check the day, because JavaScript reads the 30th of February as a day in March.
  return !Number.isNaN(time.getTime()) && new Date(date).getUTCDate() === Number(day) ? time : undefined
}

export const positionHelp = "earliest, latest, an age like 2h, a time like 2026-01-31T09:00Z, or an id like 12:3:-1"

export const parsePosition = (input: string, now: number): Exclude<Position, number | { ago: unknown }> | undefined => {
  const text = input.trim()
  const word = text.toLowerCase()
  if (word === "earliest" || word === "latest") return word
  if (/^(\d{10}|\d{13})$/.test(text)) return new Date(Number(text.padEnd(13, "0")))
  // Refuse texts like 12:30 and 09:30:00, which are more likely times of day than message ids.
  if (/^\d\d?:\d\d$|^0\d|:0\d$/.test(text) && !text.includes("-")) return undefined
  const age = parseDuration(text.replace(/\s+ago$/i, ""))
  const millis = age === undefined ? parseTime(text)?.getTime() : now - age
  // Pulsar has no times before 1970. East of UTC, the local 1970-01-01 is such a time.
  return millis === undefined ? parseId(text) : new Date(Math.max(0, millis))
}
