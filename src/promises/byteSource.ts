/**
 * Turns the argument of `sendStream` into a Stream, applies the option `signal`, and releases the argument when the send has ended.
 */
import * as Effect from "effect/Effect"
import { hasProperty } from "effect/Predicate"
import { isUint8Array } from "node:util/types"
import { type ByteStreamSource, OnSource } from "../Producer/byteStream.ts"
import type { StreamOptions } from "../Producer/source/parameters.ts"
import { type Bytes, sourceOf } from "../Producer/source/plainSources.ts"
import { isInUse, withOrigin } from "../Producer/source/whole.ts"
import * as PulsarError from "../PulsarError.ts"

/** Fails with the signal's reason, unless the message will be finished in any case. */
const untilAborted = <A>(send: Effect.Effect<A, unknown>, signal: AbortSignal): Effect.Effect<A, unknown> => {
  if (!hasProperty(signal, "addEventListener")) {
    return PulsarError.invalidConfig("send", "signal must be an AbortSignal")
  }
  if (signal.aborted) return Effect.fail(signal.reason)
  let source: ByteStreamSource | undefined
  const aborted = Effect.callback<never, unknown>((resume) => {
    const onAbort = () => source?.isUnstoppable === true || resume(Effect.fail(signal.reason))
    signal.addEventListener("abort", onAbort, { once: true })
    return Effect.sync(() => signal.removeEventListener("abort", onAbort))
  })
  return Effect.raceFirst(aborted, Effect.provideService(send, OnSource, (made) => source = made))
}

const wrongSource =
  "the bytes of sendStream must be a Node or web stream, a request, a Blob, a Uint8Array or an async iterable; " +
  "of a framework's request or form part, pass the inner one, such as request.raw or part.file"

export const withStream = <A>(
  bytes: object,
  options: StreamOptions & { readonly signal?: AbortSignal | undefined },
  send: (stream: Bytes, options: StreamOptions) => Effect.Effect<A, unknown>
): Effect.Effect<A, unknown> =>
  Effect.suspend(() => {
    const source = sourceOf(bytes)
    if (source === undefined) return PulsarError.invalidConfig("send", wrongSource)
    // An array may be filled anew after a failed send, so it must not count as a retry.
    const stream = isUint8Array(bytes) ? source.stream : withOrigin(source.stream, bytes)
    source.hold?.()
    const { signal, ...others } = { ...options }
    const sent = signal == null
      ? send(stream, signal === null ? others : options)
      : untilAborted(send(stream, others), signal)
    return Effect.ensuring(sent, Effect.sync(() => isInUse(bytes) || source.release?.()))
  })
