/**
 * Runs a codec for producers and consumers. Every outcome, including a throw or a defect, becomes a value or a typed
 * error.
 *
 * A codec gets the services of the fiber that sends or receives. Missing services come from where the producer or
 * consumer was created, so that a layer can provide them.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Stream from "effect/Stream"
import type { ByteSource, Codec, DecodeContext, Unsent } from "../Codec.ts"
import { immediateExit } from "../internal/effectInternals.ts"
import { OnCleanupStep } from "../internal/runDetached.ts"
import { disposalErrorsOf, unwrapUnknown } from "../internal/unwrapUnknown.ts"
import { codecEffect } from "../internal/userResult.ts"
import * as PulsarError from "../PulsarError.ts"
import { ownIfSmall } from "./memory/callerBytes.ts"
import { pooledFormOf } from "./memory/pooledEncoding.ts"
import { asStepDefect, unwrapped } from "./mismatch.ts"

type Services = Context.Context<never>

const around = <A, E, R>(effect: Effect.Effect<A, E, R>, made: Services): Effect.Effect<A, E, R> =>
  Effect.updateContext(effect, (own: Context.Context<R>) => Context.merge(made, own))

const maxCauseLength = 500

const detailsOf = (subject: string, thrown: unknown) => {
  const error = unwrapUnknown(unwrapped(thrown))
  // Any other object may be the user's data.
  const text = error instanceof Error ? `${error.name}: ${error.message}` : typeof error === "string" ? error : ""
  const cause = disposalErrorsOf(thrown).length > 0 ? unwrapped(thrown) : error
  return { message: text === "" ? subject : `${subject}: ${text.slice(0, maxCauseLength)}`, cause }
}

/** The codec's own error. For a defect, or what it threw in `Effect.try`, a new error of the given class. */
const typed = <E>(cause: Cause.Cause<E>, Typed: new(details: ReturnType<typeof detailsOf>) => E): E => {
  const error = Cause.findErrorOption(cause)
  if (error._tag === "None") {
    // A codec that interrupts itself, as at a closed `Pool`, has said nothing about the value.
    const thrown = Cause.hasInterrupts(cause) ? asStepDefect(Cause.squash(cause)) : Cause.squash(cause)
    return new Typed(detailsOf("the codec died", thrown))
  }
  return Cause.isUnknownError(error.value) ? new Typed(detailsOf("the codec failed", error.value)) : error.value
}

/**
 * Wraps a codec function so that it fails only with typed errors. The result is an `Exit` if the codec was synchronous.
 */
const settled = <I, A, E, E2, J = void>(
  run: (input: I, context: J) => Effect.Effect<A, E>,
  made: Services,
  failed: (cause: Cause.Cause<E>) => E2
) => {
  const onCause = (cause: Cause.Cause<E>) => Exit.fail(failed(cause))
  return (input: I, context: J): Effect.Effect<A, E2> => {
    let effect: Effect.Effect<A, E>
    try {
      effect = codecEffect(run(input, context))
    } catch (defect) {
      return onCause(Cause.die(defect))
    }
    const exit = immediateExit(effect)
    // `catchCause` turns a codec that interrupts itself into an error. It doesn't run when the calling fiber is interrupted.
    if (exit === undefined) return Effect.catchCause(around(effect, made), onCause)
    return exit._tag === "Success" ? exit as Exit.Exit<A, never> : onCause(exit.cause)
  }
}

/** Makes the function that encodes a value. If `kept` is given, each encoded payload is appended to it. */
export const encoder = <A>(
  codec: Codec<unknown, A>,
  made: Services,
  fail: (reason: PulsarError.EncodeError) => PulsarError.PulsarError
) => {
  // A codec's `onUnsent` is given the encoded bytes later, so for such a codec they must not come from the shared buffer pool.
  const pooled = codec.onUnsent === undefined ? pooledFormOf(codec.encode) : undefined
  const encode = settled(
    pooled ?? ((value: A) => codec.encode(value)),
    made,
    (cause) => fail(typed(cause, PulsarError.EncodeError))
  )
  const encodeAndKeep = (value: A, kept: Array<Uint8Array | null>) =>
    Effect.mapEager(encode(value), (bytes) => {
      kept.push(bytes)
      return bytes
    })
  return (
    value: A,
    kept: Array<Uint8Array | null> | undefined
  ): Effect.Effect<Uint8Array | null, PulsarError.PulsarError> =>
    kept === undefined ? encode(value) : encodeAndKeep(value, kept)
}

/**
 * The message key of a value, for a codec that sets one. The key chooses the partition, so it must be computed
 * synchronously. Like the value, it gets the services of the fiber that sends.
 */
export const keyEncoder = <A>({ encodeKey }: Codec<unknown, A>, made: Services) => {
  if (encodeKey === undefined) return undefined
  const encode = settled((value: A) => encodeKey(value), made, (cause) => typed(cause, PulsarError.EncodeError))
  return (value: A): Uint8Array | null | undefined | PulsarError.EncodeError => {
    const encoded = encode(value)
    const exit = immediateExit(encoded) ?? Effect.runSyncExitWith(Fiber.getCurrent()?.context ?? made)(encoded)
    if (Exit.isSuccess(exit)) return exit.value
    const cause = Cause.squash(exit.cause)
    return Cause.hasFails(exit.cause)
      ? cause as PulsarError.EncodeError
      : new PulsarError.EncodeError({ message: "the codec of a message's key must answer without waiting", cause })
  }
}

/**
 * Applies the codec's `encodeStream` to a streamed value. If that returns a whole payload, the payload is appended to the
 * list `kept`, for the codec's `onUnsent`.
 */
export const streamEncoder = <A>(
  { encodeStream }: Codec<unknown, A>,
  made: Services,
  fail: (reason: PulsarError.EncodeError) => PulsarError.PulsarError
) =>
  encodeStream &&
  (<E, R>(value: ByteSource<E, R>, kept: Array<Uint8Array | null> | undefined) =>
    around(Effect.suspend(() => codecEffect(encodeStream(value))), made).pipe(
      Effect.map((encoded): ByteSource<E, R> => {
        if (!(encoded instanceof Uint8Array)) return encoded
        kept?.push(encoded)
        return { bytes: Stream.succeed(ownIfSmall(encoded)), length: encoded.length }
      }),
      Effect.mapError((error): E | PulsarError.PulsarError =>
        error instanceof PulsarError.EncodeError ? fail(error) : error as E
      )
    ))

export const decoder = <A>(codec: Pick<Codec<A>, "decode">, made: Services) =>
  settled(
    (bytes: Uint8Array | null, context: DecodeContext) => codec.decode(bytes, context),
    made,
    (cause) => typed(cause, PulsarError.DecodeError)
  )

/**
 * Whether a send certainly failed before anything was written to the broker. With `count` above 1, a full queue or an
 * oversized message doesn't prove that, because earlier messages may have been sent.
 */
const isRefused = ({ reason }: PulsarError.PulsarError, count: number): boolean => {
  switch (reason._tag) {
    case "EncodeError":
    case "InvalidConfigError":
      return true
    case "MessageTooLargeError":
      return count === 1 && reason.wasSent !== true
    case "QueueFullError":
      return count === 1
    default:
      return false
  }
}

type Limit = (cleanup: Effect.Effect<void>) => Effect.Effect<void>

/** Calls the codec's `onUnsent` for each payload, each within `limit`. */
export const unsentReporter =
  <A>({ onUnsent }: Codec<unknown, A>, made: Services, limit: Limit = (cleanup) => cleanup) =>
  (kept: ReadonlyArray<Uint8Array | null>, unsent: Unsent): Effect.Effect<void> =>
    onUnsent === undefined ? Effect.void : Effect.forEach(
      kept.filter((bytes) => bytes !== null),
      (bytes) =>
        Effect.andThen(
          limit(around(Effect.suspend(() => codecEffect(onUnsent(bytes, unsent))), made)),
          OnCleanupStep.useSync((onStep) => onStep())
        ),
      { discard: true }
    )

/**
 * Runs a send, and calls the codec's `onUnsent` for payloads that may not have been sent. After a successful send,
 * `unlessCommitted` gets that call, for the send's transaction.
 */
export const watcher = <A>(
  codec: Codec<unknown, A>,
  made: Services,
  unlessCommitted?: (report: (unsent: Unsent) => Effect.Effect<void>) => Effect.Effect<void>,
  limit?: Limit
) => {
  const report = unsentReporter(codec, made, limit)
  const afterSuccess = (watched: ReadonlyArray<Uint8Array | null>) =>
    watched.length > 0 && unlessCommitted ? unlessCommitted((unsent) => report(watched, unsent)) : Effect.void
  return <B, E, R>(
    send: (kept: Array<Uint8Array | null> | undefined) => Effect.Effect<B, E, R>
  ): Effect.Effect<B, E, R> => {
    if (codec.onUnsent === undefined) return send(undefined)
    const kept: Array<Uint8Array | null> = []
    return Effect.onExit(send(kept), (exit) => {
      if (Exit.isSuccess(exit)) {
        return afterSuccess(kept.filter((bytes) => bytes && codec.needsOnUnsent?.(bytes) !== false))
      }
      const found = Cause.findErrorOption(exit.cause)
      const error = found._tag === "Some" && PulsarError.isPulsarError(found.value) ? found.value : undefined
      return report(kept, { error, isCertain: error !== undefined && isRefused(error, kept.length) })
    })
  }
}
