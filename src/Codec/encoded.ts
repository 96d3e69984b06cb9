/** The codecs of `Codec.encodedAs`, whose values are encoded already. */
import * as Effect from "effect/Effect"
import { EncodeError } from "../PulsarError.ts"
import type { Auto } from "./auto.ts"
import { saysSeparated } from "./keyValue.ts"
import { makeCodec } from "./make.ts"
import { failDecoding } from "./mismatch.ts"
import type { Codec } from "./model.ts"
import { lenientCheckOf } from "./registry/definitionCheck.ts"
import { faultOf } from "./registry/registration.ts"
import type { SchemaInfo } from "./schemaInfo.ts"
import { bytesCodec } from "./simple.ts"
import { decodeRaw, isClaim } from "./unfetchedClaim.ts"

/**
 * A message's bytes and the schema that they were written with.
 *
 * @category models
 */
export interface Encoded {
  /** The encoded payload, or `null` for a tombstone. */
  readonly payload: Uint8Array | null
  /** The writer's schema, or `undefined` if the writer had none. */
  readonly schema: SchemaInfo | undefined
}

/** `auto` decodes the bytes, to check them against the topic's schema. */
export const makeEncodedAsTopic = (auto: Codec<Auto>): Codec<Uint8Array> => ({
  ...bytesCodec,
  decode: decodeRaw,
  autoProduce: {
    from: "topic",
    // With the separated key/value encoding, the payload holds only the value. Pass a null key, so that it is decoded that
    // way.
    check: (value, schema) =>
      value instanceof Uint8Array && !isClaim(value)
        ? Effect.flatMapEager(auto.decode(value, { schema, key: saysSeparated(schema) ? null : undefined }), (read) => {
          try {
            return Effect.succeed(lenientCheckOf(schema)(read.value))
          } catch (thrown) {
            return failDecoding("Java would misread the value", thrown)
          }
        })
        : Effect.void
  }
})

export const encodedAsMessage: Codec<Encoded> = makeCodec({
  ...bytesCodec,
  needsSchema: true,
  encodeKey: undefined,
  encode: ({ payload, schema }) => {
    const message = schema && faultOf(schema)
    if (message !== undefined) return Effect.fail(new EncodeError({ message }))
    return payload === null ? Effect.succeed(null) : bytesCodec.encode(payload)
  },
  encodeStream: () =>
    Effect.fail(new EncodeError({ message: "a stream names no schema; use Codec.encoded to send it" })),
  decode: (payload, context) => Effect.succeed({ payload, schema: context?.schema }),
  autoProduce: { from: "message", schemaOf: (value) => (value as Encoded | null)?.schema }
})
