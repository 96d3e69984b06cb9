/** Ends the waits of a send that lie outside the pipeline, where neither its timeout nor its close reaches them. */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Stream from "effect/Stream"
import type * as CodecRun from "../../Codec/codecRun.ts"
import { Completion } from "../../internal/completion.ts"
import type { Internals } from "../../PulsarClient.ts"
import * as PulsarError from "../../PulsarError.ts"

type Closed = Effect.Effect<never, PulsarError.PulsarError>
type Watcher = ReturnType<typeof CodecRun.watcher>

/** All sends of a client share one subscription to its states, because each new subscription wakes all others. */
const clientEnds = new WeakMap<Internals["board"], Completion>()

export const endOf = ({ board }: Internals): Effect.Effect<void> =>
  Effect.suspend(() => {
    if (!clientEnds.has(board)) {
      const end = new Completion()
      clientEnds.set(board, end)
      Effect.runFork(Stream.runDrain(board.changes)).addObserver(() => end.resolve(Effect.void))
    }
    return clientEnds.get(board)!.await
  })

/** Fails when the producer begins to close, or when its client has closed, whose scope may end first. */
export const untilClosed = (
  closed: Completion<never, PulsarError.PulsarError>,
  client: Internals,
  topic: string
): Closed =>
  Effect.raceFirst(
    closed.await,
    Effect.flatMap(endOf(client), () => PulsarError.alreadyClosed("send", "the client is closed", topic))
  )

/** The calls of a codec's `onUnsent` that are still running. */
export type Cleanups = Set<Fiber.Fiber<unknown, unknown>>

/** The scope's close waits up to `limit` for the cleanups, because the process may exit right after it. */
export const awaitedCleanups = (limit: Duration.Duration, { ending }: Internals) =>
  Effect.acquireRelease(
    Effect.sync((): Cleanups => new Set()),
    (running) => running.size === 0 ? Effect.void : ending(Effect.timeoutOption(Fiber.awaitAll([...running]), limit))
  )

/**
 * Keeps a codec's `onUnsent` from holding a failed send, as a store that hangs would do for each value of a `sendAll`. The send waits
 * for it until `limit`, an interruption or a close. The cleanup then goes on among `running`.
 */
export const withDetachedCleanup =
  (watched: Watcher, limit: Duration.Duration, closed: Closed, running: Cleanups): Watcher => (send) =>
    Effect.uninterruptibleMask(Effect.fnUntraced(function*(restore) {
      const payloads: Array<Uint8Array | null> = []
      const exit = yield* Effect.exit(restore(send(payloads)))
      const reported = watched((kept) => {
        for (const payload of payloads) kept!.push(payload)
        return exit
      })
      if (exit._tag === "Success") return yield* reported
      const cleanup = yield* Effect.forkDetach(reported, { startImmediately: true })
      running.add(cleanup)
      cleanup.addObserver(() => running.delete(cleanup))
      const givenUp = Effect.andThen(Effect.timeoutOption(Effect.ignore(closed), limit), exit)
      return yield* cleanup.pollUnsafe() ?? restore(Effect.raceFirst(Fiber.join(cleanup), givenUp))
    }))
