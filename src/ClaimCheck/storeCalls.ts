/**
 * Guards calls to a store that may hang, die or ignore interruption, such as a write to a hung network mount. Each of
 * these becomes a store error, and never blocks the caller.
 */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Queue from "effect/Queue"
import * as Stream from "effect/Stream"
import { CodecTopic } from "../Codec/doubts.ts"
import { ownPieces } from "../Codec/memory/callerBytes.ts"
import { withoutCredentials } from "../internal/errors/errorText.ts"
import { useRunDetached } from "../internal/runDetached.ts"
import { requireEffect } from "../internal/userResult.ts"
import { warnOfStall } from "../Warnings/stalledStream.ts"
import type { Content } from "./content.ts"
import { ClaimStoreError, type StoreError } from "./errors.ts"
import { shown } from "./framing.ts"
import type { Store } from "./store.ts"

/** A store operation and its time limit. The key is `""` while a stream is being put, because it isn't known yet. */
export interface Call {
  readonly key: string
  readonly operation: ClaimStoreError["operation"]
  readonly timeout: Duration.Duration
}

const failure = ({ key, operation }: Call, why: string, cause?: unknown) =>
  new ClaimStoreError({
    key,
    operation,
    message: `${operation} of ${key === "" ? "a stream" : shown(key)}: the store ${why}`,
    ...(cause === undefined ? undefined : { cause })
  })

const tookTooLong = (call: Call) => failure(call, `took more than ${Duration.format(call.timeout)}`)

const typed = <E>(call: Call, cause: Cause.Cause<E>): E | ClaimStoreError => {
  const error = Cause.findErrorOption(cause)
  if (error._tag === "Some") return error.value
  const defect = Cause.squash(cause)
  return failure(call, `died: ${withoutCredentials(String(defect))}`, defect)
}

const storeEffect = requireEffect(() =>
  `it returned no Effect; for a store of async functions, use ClaimCheck from "effect-pulsar/promises"`
)

const inTime = <A, E, R>(call: Call, effect: Effect.Effect<A, E, R>): Effect.Effect<A, E | ClaimStoreError, R> =>
  Effect.timeoutOrElse(effect, { duration: call.timeout, orElse: () => Effect.fail(tookTooLong(call)) })

/** Runs a store operation in a detached fiber, and passes the fiber to `use`. Defects become store errors. */
const start = <A, E, R, B, E2, R2>(
  call: Call,
  work: () => Effect.Effect<A, E, R>,
  use: (fiber: Fiber.Fiber<A, E | ClaimStoreError>) => Effect.Effect<B, E2, R2>
): Effect.Effect<B, E2, R | R2> =>
  useRunDetached(
    Effect.catchCause(Effect.suspend(() => storeEffect(work())), (cause) => Effect.fail(typed(call, cause))),
    use
  )

/** Runs one store operation within the call's time limit. */
export const once = <A, E>(call: Call, work: () => Effect.Effect<A, E>): Effect.Effect<A, E | ClaimStoreError> =>
  start(call, work, (fiber) => inTime(call, Fiber.join(fiber)))

/** Streams an object from the store. The call's time limit applies to each piece. The queue reads ahead, so it holds copies. */
export const read = (call: Call, store: Store): Stream.Stream<Uint8Array, StoreError> =>
  Stream.unwrap(Effect.gen(function*() {
    const pieces = yield* Queue.bounded<Uint8Array, StoreError | Cause.Done>(1)
    yield* Effect.acquireRelease(
      Effect.forkDetach(Stream.runIntoQueue(Stream.suspend(() => ownPieces(store.getStream(call.key))), pieces)),
      (fiber) => Effect.sync(() => fiber.interruptUnsafe())
    )
    return Stream.fromQueue(pieces).pipe(
      Stream.timeoutOrElse({ duration: call.timeout, orElse: () => Stream.fail(tookTooLong(call)) }),
      Stream.catchCause((cause) => Stream.fail(typed(call, cause)))
    )
  }))

/**
 * At a stream's end the store may sync or upload the whole object, which takes longer for a large one. The time limit for
 * that step grows by one `timeout` each time the object has this many more bytes.
 */
const bytesInTime = 64 * 1024 * 1024

/**
 * Writes a stream to the store. The store has the call's time limit for each piece, and that limit per 64 MiB to finish.
 * The source stream has no time limit, and draws a warning if it stalls. `failed` maps the store's errors. The queue reads ahead, so it holds copies.
 */
export const write = <E, R, E2>(
  call: Call,
  store: Store,
  bytes: Stream.Stream<Uint8Array, E, R>,
  keyOf: (content: Content) => string,
  failed: (error: StoreError) => E2
): Effect.Effect<string, E | E2, R> =>
  Effect.flatMap(
    Queue.bounded<Uint8Array, Cause.Done>(1),
    (pieces) =>
      start(call, () => store.putStream(Stream.fromQueue(pieces), keyOf), (fiber) => {
        const key = Fiber.join(fiber)
        let length = 0
        let isStoresTurn = false
        const feed = Effect.gen(function*() {
          yield* Stream.runForEach(ownPieces(bytes), (piece) => {
            length += piece.length
            isStoresTurn = true
            return Effect.mapBoth(inTime(call, Queue.offer(pieces, piece)), {
              onFailure: failed,
              onSuccess: () => isStoresTurn = false
            })
          })
          isStoresTurn = true
          yield* Queue.end(pieces)
          const timeout = Duration.times(call.timeout, 1 + Math.floor(length / bytesInTime))
          return yield* Effect.mapError(inTime({ ...call, timeout }, key), failed)
        })
        const sizeNow = () => isStoresTurn ? NaN : length
        const warning = Effect.flatMap(
          CodecTopic,
          (topic) => warnOfStall(sizeNow, topic, "a claim check's stream", "in the store")
        )
        // Report a store failure at once, even while the source stream is waiting for data.
        return Effect.raceAllFirst([feed, Effect.andThen(Effect.mapError(key, failed), Effect.never), warning])
      })
  )
