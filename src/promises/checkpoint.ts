/**
 * The checkpoints of the Effect API, with a `fromBytes` and a `fromText` that throw.
 */
import * as Result from "effect/Result"
import * as Core from "../Checkpoint.ts"
import { invalidConfig } from "../PulsarError.ts"

export { type Checkpoint, isCheckpoint, toBytes, toText } from "../Checkpoint.ts"

/** Parses the result of `toBytes`. Throws an `InvalidConfigError` for other bytes. */
export const fromBytes = (bytes: Uint8Array): Core.Checkpoint =>
  Result.getOrThrowWith(Core.fromBytes(bytes), ({ message }) => invalidConfig("Checkpoint.fromBytes", message))

/** Parses the result of `toText`. Throws an `InvalidConfigError` for a text that is cut, changed or too long. */
export const fromText = (text: string): Core.Checkpoint =>
  Result.getOrThrowWith(Core.fromText(text), ({ message }) => invalidConfig("Checkpoint.fromText", message))
