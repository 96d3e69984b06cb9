/**
 * The checkpoints of the Effect API, with a `fromBytes` that throws.
 */
import * as Result from "effect/Result"
import * as Core from "../Checkpoint.ts"
import { invalidConfig } from "../PulsarError.ts"

export { type Checkpoint, isCheckpoint, toBytes } from "../Checkpoint.ts"

/** Parses the result of `toBytes`. Throws an `InvalidConfigError` for other bytes. */
export const fromBytes = (bytes: Uint8Array): Core.Checkpoint =>
  Result.getOrThrowWith(Core.fromBytes(bytes), ({ message }) => invalidConfig("Checkpoint.fromBytes", message))
