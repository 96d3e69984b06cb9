/** The codecs that need no definition: bytes, text, and the primitive types of `primitives.ts`. */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { DecodeError, EncodeError } from "../PulsarError.ts"
import { essence, makeCodec } from "./make.ts"
import { needsNoCopy } from "./memory/callerBytes.ts"
import { makeEncode } from "./memory/pooledEncoding.ts"
import { tombstone } from "./mismatch.ts"
import type { Codec } from "./model.ts"
import * as Primitives from "./primitives.ts"
import type { SchemaType } from "./schemaInfo.ts"
import { unlessClaim } from "./unfetchedClaim.ts"

export const bytesCodec: Codec<Uint8Array> = makeCodec({
  contentType: "application/octet-stream",
  encode: needsNoCopy((value: Uint8Array) =>
    value instanceof Uint8Array
      ? Effect.succeed(value)
      : Effect.fail(new EncodeError({ message: `expected a Uint8Array, got ${typeof value}` }))
  ),
  decode: (bytes) => bytes === null ? Effect.fail(tombstone) : unlessClaim(bytes),
  canDecode: () => true
})

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })
const noData = new Uint8Array(0)

const encodeText = makeEncode((value: string) =>
  typeof value === "string"
    ? Effect.succeed(value)
    : Effect.fail(new EncodeError({ message: `expected a string, got ${typeof value}` }))
)

const decodeText = (bytes: Uint8Array | null): Result.Result<string, DecodeError> => {
  if (bytes === null) return Result.fail(tombstone)
  try {
    return Result.succeed(decoder.decode(bytes))
  } catch (cause) {
    return Result.fail(new DecodeError({ message: "the message is not UTF-8 text", cause }))
  }
}

const toEffect = <A, E>(result: Result.Result<A, E>): Effect.Effect<A, E> =>
  result._tag === "Success" ? Effect.succeed(result.success) : Effect.fail(result.failure)

export const stringCodec: Codec<string> = makeCodec({
  contentType: "text/plain; charset=utf-8",
  schemaInfo: { type: "STRING", name: "String", data: noData, properties: {} },
  encode: encodeText,
  decode: (bytes) => toEffect(decodeText(bytes)),
  canDecode: (contentType) => essence(contentType).startsWith("text/")
})

export const primitive = <A>(type: SchemaType, it: Primitives.Primitive<A>): Codec<A> =>
  makeCodec({
    contentType: "application/octet-stream",
    schemaInfo: { type, name: type, data: noData, properties: {} },
    encode: (value) => {
      const bytes = new Uint8Array(it.size)
      const problem = it.write(value, new DataView(bytes.buffer))
      return problem === undefined ? Effect.succeed(bytes) : Effect.fail(new EncodeError({ message: problem }))
    },
    decode: (bytes) => {
      if (bytes === null) return Effect.fail(tombstone)
      if (bytes.length !== it.size) {
        return Effect.fail(
          new DecodeError({ message: `${type} has ${it.size} bytes, the message has ${bytes.length}` })
        )
      }
      const value = it.read(new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength))
      return typeof value === "object" && value !== null && "problem" in value
        ? Effect.fail(new DecodeError({ message: value.problem as string }))
        : Effect.succeed(value as A)
    }
  })
