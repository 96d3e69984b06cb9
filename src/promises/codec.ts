/**
 * The codecs of the Effect API, with a `make` that takes plain functions.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Core from "../Codec.ts"
import { thrownText } from "../internal/unwrapUnknown.ts"
import { DecodeError, EncodeError } from "../PulsarError.ts"

export * from "../Codec.ts"

/** The parts of a codec. Both functions may be `async`, and refuse a value by throwing. */
export interface MakeOptions<A>
  extends Omit<Core.MakeOptions<A>, "encode" | "decode" | "encodeKey" | "onUnsent" | "encodeStream">
{
  /** Encodes a value to a payload, or to `null` for a tombstone. */
  readonly encode: (value: A) => Uint8Array | null | PromiseLike<Uint8Array | null>
  /** Decodes a payload. `null` is a tombstone. */
  readonly decode: (bytes: Uint8Array | null, context?: Core.DecodeContext) => A | PromiseLike<A>
}

/** Gives an `Exit` for a synchronous result, which keeps the message on the client's fast path. */
const attempt = <A, E>(
  work: () => A | PromiseLike<A>,
  Failure: new(fields: { message: string; cause: unknown }) => E
) => {
  const failure = (cause: unknown) => new Failure({ message: thrownText(cause), cause })
  try {
    const result = work()
    if (typeof (result as PromiseLike<A>)?.then !== "function") return Exit.succeed(result as A)
    // Observe the promise at once, because the Effect may never run.
    const exit = Promise.resolve(result).then(Exit.succeed, (cause) => Exit.fail(failure(cause)))
    return Effect.flatten(Effect.promise<Exit.Exit<A, E>>(() => exit))
  } catch (cause) {
    return Exit.fail(failure(cause))
  }
}

/** Creates a codec for a format of your own. */
export const make = <A>(options: MakeOptions<A>): Core.Codec<A> =>
  Core.make<A>({
    ...options,
    encode: options.encode && ((value) => attempt(() => options.encode(value), EncodeError)),
    decode: options.decode && ((bytes, context) => attempt(() => options.decode(bytes, context), DecodeError))
  })
