/**
 * The message ids of the Effect API, with a `fromBytes` that throws.
 */
import * as Result from "effect/Result"
import * as Core from "../MessageId.ts"
import { invalidConfig } from "../PulsarError.ts"

export { earliest, isMessageId, latest, MessageId, Order, toBytes } from "../MessageId.ts"

/** Parses the result of `toBytes`. Throws an `InvalidConfigError` for other bytes. */
export const fromBytes = (bytes: Uint8Array): Core.MessageId =>
  Result.getOrThrowWith(Core.fromBytes(bytes), ({ message }) => invalidConfig("MessageId.fromBytes", message))
