/**
 * Messages on standard output, for `consume` and `read`: bytes for a pipe, harmless text for a terminal, or JSON lines.
 */
import * as Effect from "effect/Effect"
import * as Stdio from "effect/Stdio"
import { constants, isUtf8 } from "node:buffer"
import * as Framing from "../../ClaimCheck/framing.ts"
import { jsonNumber } from "../../Codec/plainData.ts"
import { formatId } from "../input/values.ts"
import * as Errors from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { size } from "../output/progress.ts"
import { contentOf, timeOf } from "./jsonLine.ts"
import { decodeRow, type MessageRow } from "./rows.ts"

const lineFeed = Buffer.from("\n")

/** Makes a payload safe for a terminal, so that a sender can't move the cursor or change the colours. */
export const forTerminal = (payload: Uint8Array): Uint8Array =>
  Buffer.from(
    !isUtf8(payload) || payload.includes(0)
      ? `<${size(payload.length)} of binary data; use --json, or a pipe>`
      : new TextDecoder().decode(payload).replace(
        /[\x00-\x08\x0b-\x1f\x7f-\x9f]/g,
        (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`
      )
  )

/** A `JSON.stringify` replacer for bytes, maps, bigints and the like. `this[key]` is the value before a Buffer's `toJSON`. */
function asJson(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const given = this[key]
  if (given instanceof Uint8Array) return Buffer.from(given).toString("base64")
  if (given instanceof Map) return Object.fromEntries(given)
  if (typeof value === "bigint") return jsonNumber(String(value))
  return typeof value === "number" && !Number.isFinite(value) ? String(value) : value
}

export const formatValue = (value: unknown): string => JSON.stringify(value, asJson)

/** Formats a message as a JSON line. One that its schema can't decode keeps its bytes, and gets the field `valueError`. */
const jsonLine = ({ described, messageId, payload }: MessageRow) =>
  (payload?.length ?? 0) * 1.4 > constants.MAX_STRING_LENGTH
    ? Effect.fail(Errors.failure(`message ${messageId} is too large for a line of JSON; use consume --output`))
    : Effect.map(decodeRow(payload, described!), (content) => {
      const line = { ...described!.fields, ...contentOf(payload), ...content }
      return "value" in content ? formatValue(line) : JSON.stringify(line)
    })

/** A claim's key, the value of a message with a binary schema as JSON, or else its bytes, all safe for a terminal. */
const shownOf = ({ described }: MessageRow, payload: Uint8Array) =>
  Effect.map(decodeRow(payload, described!), (content) => {
    if (content.claim !== undefined) return Buffer.from(`<claim of ${content.claim}>`)
    const isText = described!.fields.schema?.type === "STRING" || described!.fields.schema?.type === "JSON"
    if ("value" in content && !isText) return Buffer.from(Output.escapeControls(formatValue(content.value)))
    const framed = Framing.parse(payload)
    return forTerminal(framed._tag === "Inline" && isUtf8(framed.bytes) ? framed.bytes : payload)
  })

const detailsOf = ({ key, messageId, producerName, publishTime }: MessageRow): string =>
  [formatId(messageId), timeOf(publishTime), key, producerName].map((text) => `${Output.escapeControls(text || "-")}\t`)
    .join("")

/** `print` succeeds when the operating system has accepted all bytes of the rows. `isDescribed` says which rows it needs. */
export const makePrinter = Effect.fnUntraced(function*(json: boolean, details = false) {
  const isTerminal = yield* (yield* Stdio.Stdio).stdoutIsTerminal
  const write = yield* Output.stdoutWriter
  const print = Effect.fnUntraced(function*(messages: ReadonlyArray<MessageRow>) {
    const parts: Array<Uint8Array> = []
    for (const message of messages) {
      if (json) {
        const line = yield* jsonLine(message)
        parts.push(Buffer.from(isTerminal ? Output.escapeControls(line) : line))
      } else {
        if (details) parts.push(Buffer.from(detailsOf(message)))
        const { payload } = message
        if (payload !== null) parts.push(isTerminal ? yield* shownOf(message, payload) : payload)
      }
      parts.push(lineFeed)
    }
    yield* write(Buffer.concat(parts))
  })
  return { print, isDescribed: json || isTerminal }
})
