/**
 * Messages on standard output, for `consume` and `read`: bytes for a pipe, harmless text for a terminal, or JSON lines.
 */
import * as Effect from "effect/Effect"
import * as Stdio from "effect/Stdio"
import { constants, isUtf8 } from "node:buffer"
import * as Codec from "../../Codec.ts"
import { jsonNumber } from "../../Codec/plainData.ts"
import type { Envelope } from "../../Message.ts"
import { formatId } from "../input/values.ts"
import * as Errors from "../output/errors.ts"
import * as Output from "../output/output.ts"
import { size } from "../output/progress.ts"
import { contentOf, fieldsOf, timeOf } from "./jsonLine.ts"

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

const keyOf = ({ hasNullKey, sentKey }: Envelope) => hasNullKey ? null : sentKey

/** Formats a message as a JSON line. One that its schema can't decode keeps its bytes, and gets the field `valueError`. */
const jsonLine = Effect.fnUntraced(function*(message: Envelope) {
  const { payload } = message
  if ((payload?.length ?? 0) * 1.4 > constants.MAX_STRING_LENGTH) {
    return yield* Errors.failure(`message ${message.messageId} is too large for a line of JSON; use consume --output`)
  }
  const found = yield* Effect.result(message.schema)
  if (found._tag === "Failure" && found.failure.isRetryable) return yield* found.failure
  const schema = found._tag === "Success" ? found.success : undefined
  const line = { ...fieldsOf(message, schema), ...contentOf(payload) }
  if (found._tag === "Failure") return JSON.stringify({ ...line, valueError: found.failure.message })
  if (schema === undefined || payload === null) return JSON.stringify(line)
  return yield* Effect.match(Codec.auto.decode(payload, { schema, key: keyOf(message) }), {
    onSuccess: ({ value }) => formatValue({ ...line, value }),
    onFailure: ({ message }) => JSON.stringify({ ...line, valueError: message })
  })
})

/** The value of a message with a binary schema as JSON, or else its bytes, both safe for a terminal. */
const shownOf = Effect.fnUntraced(function*(message: Envelope, payload: Uint8Array) {
  const schema = yield* Effect.orElseSucceed(message.schema, () => undefined)
  if (schema === undefined || schema.type === "STRING" || schema.type === "JSON") return forTerminal(payload)
  return yield* Effect.match(Codec.auto.decode(payload, { schema, key: keyOf(message) }), {
    onSuccess: ({ value }) => Buffer.from(Output.escapeControls(formatValue(value))),
    onFailure: () => forTerminal(payload)
  })
})

const detailsOf = ({ key, messageId, producerName, publishTime }: Envelope): string =>
  [formatId(messageId), timeOf(publishTime), key, producerName].map((text) => `${Output.escapeControls(text || "-")}\t`)
    .join("")

/** Returns a function that prints messages, and succeeds when the operating system has accepted all their bytes. */
export const makePrinter = Effect.fnUntraced(function*(json: boolean, details = false) {
  const isTerminal = yield* (yield* Stdio.Stdio).stdoutIsTerminal
  const write = yield* Output.stdoutWriter
  return Effect.fnUntraced(function*(messages: ReadonlyArray<Envelope>) {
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
})
