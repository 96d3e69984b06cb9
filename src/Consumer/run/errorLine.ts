/** Describes a handler's error in one line of the log. */
import * as Formatter from "effect/Formatter"
import { causesOf } from "../../internal/unwrapUnknown.ts"
import { bounded, messageOf } from "../deadLetter/failureText.ts"

/** An error without a message, as most tagged errors are, says what happened only by its fields and its place. */
const detailsOf = (error: Error): string => {
  const fields = Object.entries(error).filter(([key]) =>
    !["_tag", "name", "cause"].includes(key) && !key.startsWith("~")
  )
  const place = error.stack?.match(/^\s+at .*/gm)?.find((it) => !/at new |node_modules.effect\b/.test(it))
  return [error.name, fields.length > 0 && bounded(Formatter.format(Object.fromEntries(fields))), place?.trim()].filter(
    Boolean
  ).join(" ")
}

export const errorLine = (error: unknown): string => {
  const [first] = Formatter.format(error).split("\n", 1)
  if (!(error instanceof Error)) return first
  // Prisma's messages begin with an empty line.
  if (String(error.message).startsWith("\n")) return `${error.name}: ${messageOf(error, null)}`
  // Further lines may hold a query's values. The cause would follow them.
  const line = error.message === "" ? detailsOf(error) : first
  const cause = messageOf(causesOf(error)[1], null)
  return line.includes(cause) || line.includes("(cause: ") ? line : `${line} (cause: ${cause})`
}
