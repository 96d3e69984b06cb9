/** What the commands print of a message. A row is plain data, so it outlives its reader. */
import * as Effect from "effect/Effect"
import type * as Result from "effect/Result"
import { isBareAvro } from "../../ClaimCheck/avroLookalikes.ts"
import * as Framing from "../../ClaimCheck/framing.ts"
import * as Codec from "../../Codec.ts"
import { isClaim } from "../../Codec/unfetchedClaim.ts"
import type { Delivery, Envelope } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { fieldsOf } from "./jsonLine.ts"

type Head = Pick<Envelope, "topic" | "messageId" | "key" | "properties" | "publishTime" | "producerName">

export interface MessageRow extends Head {
  readonly _tag: "Message"
  /** As it is stored, with any frame of a claim check. */
  readonly payload: Uint8Array | null
  /** Absent if only the bytes are printed. */
  readonly described?: Described
}

interface Described {
  readonly fields: ReturnType<typeof fieldsOf>
  readonly schema: Result.Result<Codec.SchemaInfo | undefined, PulsarError>
  readonly key: Codec.DecodeContext["key"]
}

/** A message that can't be printed. */
export interface OmittedRow extends Head {
  readonly _tag: "Omitted"
  readonly why: string
  /** Whether it lacks its first chunk, and so began before the start position. */
  readonly isFromBefore: boolean
}

export type Row = MessageRow | OmittedRow

const headOf = ({ key, messageId, producerName, properties, publishTime, topic }: Envelope): Head => ({
  topic,
  messageId,
  key,
  properties,
  publishTime,
  producerName
})

/** Call it while the message's reader is open. With `isDescribed` it fetches the writer's schema, once for each version. */
export const messageRowOf = (message: Envelope, isDescribed: boolean): Effect.Effect<MessageRow, PulsarError> => {
  const row: MessageRow = { _tag: "Message", ...headOf(message), payload: message.payload }
  if (!isDescribed) return Effect.succeed(row)
  return Effect.flatMap(Effect.result(message.schema), (schema) => {
    if (schema._tag === "Failure" && schema.failure.isRetryable) return Effect.fail(schema.failure)
    const fields = fieldsOf(message, schema._tag === "Success" ? schema.success : undefined)
    return Effect.succeed({ ...row, described: { fields, schema, key: message.hasNullKey ? null : message.sentKey } })
  })
}

export const rowOf = (delivery: Delivery<unknown>, isDescribed: boolean): Effect.Effect<Row, PulsarError> =>
  delivery._tag === "Message" ? messageRowOf(delivery, isDescribed) : Effect.succeed({
    _tag: "Omitted",
    ...headOf(delivery),
    why: delivery._tag === "Incomplete" ? `it is incomplete (${delivery.reason})` : delivery.error.message,
    isFromBefore: delivery._tag === "Incomplete" && delivery.raw[0].chunkId !== 0
  })

/** Empty for a tombstone, and for bytes without a schema. */
export interface Content {
  readonly value?: unknown
  readonly claim?: string
  readonly valueError?: string
}

/** Decodes a payload by its writer's schema, without the frame of a claim check. */
export const decodeRow = (payload: Uint8Array | null, { key, schema }: Described): Effect.Effect<Content> => {
  if (payload !== null && isClaim(payload)) return Effect.succeed({ claim: Framing.claimedKey(payload)! })
  if (schema._tag === "Failure") return Effect.succeed({ valueError: schema.failure.message })
  if (payload === null || schema.success === undefined) return Effect.succeed({})
  const decode = (bytes: Uint8Array) => Codec.auto.decode(bytes, { schema: schema.success, key })
  const framed = Framing.isMarked(payload) ? Framing.parse(payload) : undefined
  // The topic may have no claim check, and a number may begin like a frame.
  const decoded = framed?._tag === "Inline" && !isBareAvro(payload, framed, schema.success)
    ? Effect.catch(decode(framed.bytes), (error) => Effect.mapError(decode(payload), () => error))
    : decode(payload)
  return Effect.match(decoded, {
    onSuccess: ({ value }) => ({ value }),
    onFailure: ({ message }) => ({ valueError: message })
  })
}
