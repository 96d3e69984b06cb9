/**
 * A message as a line of JSON, and back. Pure. Each line stands alone, so `grep` and `jq` may choose among the lines.
 */
import * as Result from "effect/Result"
import * as Schema from "effect/Schema"
import { isUtf8 } from "node:buffer"
import { versionOf } from "../../Client/schemas/schemas.ts"
import type * as Codec from "../../Codec.ts"
import { problemOf } from "../../Codec/mismatch.ts"
import { isObject } from "../../Codec/plainData.ts"
import { asBuffer } from "../../internal/bytes.ts"
import type { Envelope } from "../../Message.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import { isDelayAsTime, sendableTime } from "../../Warnings/timeUnit.ts"
import { parseTime } from "../input/values.ts"
import type { Copy } from "./copies.ts"

/** Formats a timestamp. Null if it is out of a Date's range, since a sender can write any number. */
export const timeOf = (millis: number | undefined): string | null =>
  millis === undefined || millis < 0 ? null : new Date(millis).toJSON()

export const contentOf = (bytes: Uint8Array | null) =>
  bytes === null
    ? { text: null }
    : isUtf8(bytes)
    ? { text: asBuffer(bytes).toString() }
    : { base64: asBuffer(bytes).toString("base64") }

const deliveryTimeOf = ({ raw: [{ deliverAtTime }] }: Envelope) => {
  const millis = Uint64.toNumber(deliverAtTime)
  return millis > 0 ? { deliverAt: timeOf(millis) ?? millis } : undefined
}

const numberOf = (version: bigint | undefined) => version === undefined ? null : Number(version)

/** All fields of a line except the content. */
export const fieldsOf = (message: Envelope, schema: Codec.SchemaInfo | undefined) => ({
  messageId: String(message.messageId),
  key: message.key ?? null,
  ...(message.sentKey instanceof Uint8Array && { keyIsBase64: true }),
  ...(message.hasNullKey && { nullKey: true }),
  ...(message.orderingKey && { orderingKey: asBuffer(message.orderingKey).toString("base64") }),
  properties: message.properties,
  producerName: message.producerName,
  publishTime: timeOf(message.publishTime),
  eventTime: timeOf(message.eventTime) ?? message.eventTime ?? null,
  ...deliveryTimeOf(message),
  redeliveryCount: message.redeliveryCount,
  size: message.payload?.length ?? 0,
  chunks: message.chunk?.numChunks ?? 1,
  ...(message.schemaVersion && { schemaVersion: numberOf(versionOf(message.schemaVersion)) }),
  ...(schema && { schema: { type: schema.type, properties: schema.properties, ...contentOf(schema.data) } })
})

const maybe = <S extends Schema.Top>(schema: S) => Schema.optional(Schema.NullOr(schema))
const content = { text: maybe(Schema.String), base64: maybe(Schema.String) }
const properties = maybe(Schema.Record(Schema.String, Schema.String))

const Line = Schema.Struct({
  ...content,
  key: maybe(Schema.String),
  keyIsBase64: maybe(Schema.Boolean),
  nullKey: maybe(Schema.Boolean),
  orderingKey: maybe(Schema.String),
  properties,
  eventTime: maybe(Schema.Union([Schema.String, Schema.Number])),
  deliverAt: Schema.optional(Schema.Unknown),
  schema: maybe(Schema.Struct({ ...content, type: Schema.String, properties }))
})
const decodeLine = Schema.decodeUnknownResult(Line)

/** All fields that `read --json` writes, including those that `produce` ignores when it sends a copy. */
const knownFields: ReadonlySet<string> = new Set([
  ...Object.keys(Line.fields),
  ...[
    "messageId",
    "producerName",
    "publishTime",
    "redeliveryCount",
    "size",
    "chunks",
    "schemaVersion",
    "value",
    "valueError",
    "claim"
  ]
])

const objectOf = (text: string): object => {
  const json = Result.try((): unknown => JSON.parse(text))
  if (json._tag === "Success" && isObject(json.success)) return json.success
  const why = json._tag === "Failure" ? ` (${problemOf(json.failure)})` : ""
  throw new Error(
    `each line must be one JSON object, without a comma after it${why}; jq -c '.[]' makes lines of an array`
  )
}

export const noTime = "is not a time like 2026-01-31T09:00:00Z"

const timeIn = (given: unknown): Date | number | undefined =>
  typeof given === "string"
    ? parseTime(given)
    : typeof given === "number" && given >= 0 && given <= Number.MAX_SAFE_INTEGER
    ? given
    : undefined

/** Decodes Base64 strictly. Node alone would skip invalid characters. */
const fromBase64 = (field: string, text: string): Buffer => {
  const bytes = Buffer.from(text, "base64")
  if (bytes.toString("base64") !== text.padEnd(4 * Math.ceil(text.length / 4), "=")) {
    throw new Error(`${field} is not Base64`)
  }
  return bytes
}

const bytesOf = ({ base64, text }: Schema.Struct.Type<typeof content>): Buffer | null => {
  if (base64 != null && text != null) throw new Error("text and base64 exclude each other")
  return base64 != null ? fromBase64("base64", base64) : text == null ? null : Buffer.from(text)
}

/**
 * Returns a function that parses JSON lines into messages. Lines with equal schemas share one schema object, which a
 * producer recognises by reference. With `hasValues`, a line may have a decoded `value` in place of the payload's bytes.
 * `onIgnored` gets each unknown field.
 */
export const makeLineReader = (
  onIgnored?: (field: string) => void,
  hasValues = false
): (line: Uint8Array) => Result.Result<Copy, string> => {
  const schemas = new Map<string, Codec.SchemaInfo>()
  const read = (bytes: Uint8Array): Copy => {
    if (!isUtf8(bytes)) throw new Error("the line is not UTF-8")
    const json = objectOf(asBuffer(bytes).toString())
    const line = Result.getOrThrow(decodeLine(json))
    const { key, orderingKey, schema } = line
    if (line.text === undefined && line.base64 == null && !(hasValues && "value" in json)) {
      throw new Error(
        `the line has neither text nor base64${hasValues ? " nor value" : ""}; to send each line as it is, use --lines`
      )
    }
    for (const name of Object.keys(json)) if (!knownFields.has(name)) onIgnored?.(name)
    const due = timeIn(line.deliverAt)
    // A time as text comes from `read`, and the copy of a message is not refused for its sender's mistake. Nor is a saved line whose
    // number lies in 1970.
    const deliverAt = Number(due) < 0
      ? undefined
      : typeof line.deliverAt === "string" || isDelayAsTime(Number(due), Date.now())
      ? sendableTime(Number(due), Date.now())
      : due
    if (due === undefined && line.deliverAt != null) throw new Error(`deliverAt ${noTime}`)
    const eventTime = timeIn(line.eventTime)
    if (eventTime === undefined && line.eventTime != null) throw new Error(`eventTime ${noTime}`)
    if (Number(eventTime) < 0) {
      throw new Error("eventTime is before 1970 in UTC, which Pulsar can't store; leave it out")
    }
    const schemaKey = JSON.stringify(schema ?? null)
    if (schema != null && !schemas.has(schemaKey)) {
      const data = bytesOf(schema) ?? new Uint8Array()
      schemas.set(schemaKey, {
        type: schema.type as Codec.SchemaType,
        name: "",
        data,
        properties: schema.properties ?? {}
      })
    }
    return {
      payload: bytesOf(line),
      schema: schemas.get(schemaKey),
      fields: {
        key: key != null && line.keyIsBase64 ? fromBase64("key", key) : key ?? undefined,
        nullKey: line.nullKey ?? undefined,
        orderingKey: orderingKey == null ? undefined : fromBase64("orderingKey", orderingKey),
        properties: line.properties ?? undefined,
        eventTime,
        deliverAt
      }
    }
  }
  return (line) => Result.try({ try: () => read(line), catch: (error) => (error as Error).message.slice(0, 250) })
}
