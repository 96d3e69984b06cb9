/**
 * Tables and numbers for people. Pure.
 */
import * as TopicName from "../../TopicName.ts"
import { oneLine } from "./errors.ts"

export type Cell = string | number

const graphemes = new Intl.Segmenter()
const wide =
  /[\p{Emoji_Presentation}\ufe0f\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\uff01-\uff60\u{20000}-\u{3fffd}]/u

/** The columns of a terminal that a text takes. East Asian letters and emoji take two. */
export const widthOf = (text: string): number =>
  /^[ -~]*$/.test(text)
    ? text.length
    : Array.from(graphemes.segment(text)).reduce((sum, { segment }) => sum + (wide.test(segment) ? 2 : 1), 0)

/** Cuts a text to a width, and marks the cut. It keeps the beginning or the end. */
export const cut = (text: string, width: number, keep: "start" | "end"): string => {
  if (widthOf(text) <= width) return text
  const all = Array.from(graphemes.segment(text), ({ segment }) => segment)
  let kept = ""
  for (const one of keep === "start" ? all : all.reverse()) {
    if (widthOf(kept) + widthOf(one) >= width) break
    kept = keep === "start" ? kept + one : one + kept
  }
  return keep === "start" ? `${kept}…` : `…${kept}`
}

/** Aligns numbers to the right and texts to the left. A cell may hold a stranger's text. */
export const table = (head: ReadonlyArray<string>, rows: ReadonlyArray<ReadonlyArray<Cell>>): Array<string> => {
  const texts = [head, ...rows].map((row) => row.map((cell) => oneLine(String(cell)) || "-"))
  const widths = head.map((_, column) => texts.reduce((width, row) => Math.max(width, widthOf(row[column])), 0))
  const isNumeric = head.map((_, column) => rows.some((row) => typeof row[column] === "number"))
  return texts.map((row) =>
    row.map((text, column) => {
      const padding = " ".repeat(widths[column] - widthOf(text))
      return isNumeric[column] ? padding + text : text + padding
    }).join("  ").trimEnd()
  )
}

export const counted = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`

/** The full name of a topic. An invalid name is returned unchanged, for the client to refuse. */
export const fullName = (topic: string): string => {
  const parsed = TopicName.parse(topic)
  return parsed._tag === "Success" ? TopicName.format(parsed.success) : topic
}

/** The start of the default names of a topic's dead letter and retry topics, which are always classic. */
export const letterBaseOf = (topic: string): string => TopicName.isScalable(topic) ? TopicName.classicOf(topic) : topic

/** The shortest name that the commands accept. */
export const shortName = (topic: string): string => topic.replace(TopicName.defaultPrefix, "")
