/** Lets a codec write and read `null` as a message without a value. */
import * as Effect from "effect/Effect"
import { DecodeError } from "../PulsarError.ts"
import { claimFinderOf, withClaimFinder } from "./claimFinder.ts"
import { isPairKey } from "./keyValue.ts"
import { passingTo } from "./memory/callerBytes.ts"
import type { Codec } from "./model.ts"
import type { DecodeContext } from "./schemaInfo.ts"

export const withTombstones = <A, I>(codec: Codec<A, I>): Codec<A | null, I | null> => ({
  ...codec,
  encode: passingTo(codec, (value: I | null) => value === null ? Effect.succeed(null) : codec.encode(value)),
  encodeKey: codec.encodeKey && ((value) => value === null ? Effect.succeed(undefined) : codec.encodeKey!(value)),
  decode: withClaimFinder(
    claimFinderOf(codec),
    (bytes: Uint8Array | null, context?: DecodeContext): Effect.Effect<A | null, DecodeError> =>
      // If the codec stores a part of the value in the message key, a message with such a key and no payload is not a tombstone.
      bytes === null && !(codec.encodeKey !== undefined && isPairKey(context?.key))
        ? Effect.succeed(null)
        : codec.decode(bytes, context)
  )
})
