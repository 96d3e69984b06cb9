/**
 * Tables and numbers for people. Pure.
 */
import * as TopicName from "../TopicName.ts"
import { oneLine } from "./errors.ts"

export type Cell = string | number

/** Aligns numbers to the right and texts to the left. A cell may hold a stranger's text. */
export const table = (head: ReadonlyArray<string>, rows: ReadonlyArray<ReadonlyArray<Cell>>): Array<string> => {
  const texts = [head, ...rows].map((row) => row.map((cell) => oneLine(String(cell)) || "-"))
  const widths = head.map((_, column) => texts.reduce((width, row) => Math.max(width, row[column].length), 0))
  const isNumeric = head.map((_, column) => rows.some((row) => typeof row[column] === "number"))
  return texts.map((row) =>
    row.map((text, column) => isNumeric[column] ? text.padStart(widths[column]) : text.padEnd(widths[column]))
      .join("  ").trimEnd()
  )
}

export const counted = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`

/** A wrong name stays as it is, for the client to refuse. */
export const fullName = (topic: string): string => {
  const parsed = TopicName.parse(topic)
  return parsed._tag === "Success" ? TopicName.format(parsed.success) : topic
}

/** The shortest name that the commands accept. */
export const shortName = (topic: string): string => topic.replace(/^persistent:\/\/(public\/default\/)?/, "")
