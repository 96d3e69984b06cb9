/**
 * The message ids of the Effect API, with parsers that throw.
 */
import * as Result from "effect/Result"
import * as Core from "../MessageId.ts"
import { invalidConfig } from "../PulsarError.ts"

export { earliest, isMessageId, latest, MessageId, Order, toBytes } from "../MessageId.ts"

/** Parses the result of `toBytes`. Throws an `InvalidConfigError` for other bytes. */
export const fromBytes = (bytes: Uint8Array): Core.MessageId =>
  Result.getOrThrowWith(Core.fromBytes(bytes), ({ message }) => invalidConfig("MessageId.fromBytes", message))

/** Parses an id's text, also the `(12,3,-1,-1)` of the Node addon. Throws an `InvalidConfigError` for other text. */
export const fromString = (text: string): Core.MessageId =>
  Result.getOrThrowWith(Core.fromString(text), ({ message }) => invalidConfig("MessageId.fromString", message))
