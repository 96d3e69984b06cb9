/**
 * Deletes a consumer's subscription on all its parts. The broker can refuse on one after it has agreed on others. The consumer then
 * gets nothing from those, so they count as failed until a further call has deleted the rest.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Scope from "effect/Scope"
import type { Part } from "../Client/parts.ts"
import * as ConnectionState from "../ConnectionState.ts"
import { PulsarClient } from "../PulsarClient.ts"
import * as PulsarError from "../PulsarError.ts"
import { closedError } from "./errors.ts"
import type { ScalableTopic } from "./segments/open.ts"
import type { ConsumerSession } from "./session/interfaces.ts"
import type { Sessions } from "./sessions.ts"

export type Unsubscribe = (force: boolean) => Effect.Effect<void, PulsarError.PulsarError>

interface Deps {
  readonly board: ConnectionState.Board
  /** The scope of the search for new partitions and topics. */
  readonly following: Scope.Closeable
  readonly isOfRetry: (part: Part) => boolean
  readonly scalable: ReadonlySet<ScalableTopic>
  readonly sessions: Sessions
  /** Marks the consumer as closed. */
  readonly shut: Effect.Effect<void>
  readonly topic: string
}

const maxNames = 10

const goneText = (parts: ReadonlyArray<string>): string =>
  `the subscription is already deleted on ${parts.slice(0, maxNames).join(", ")}` +
  `${
    parts.length > maxNames ? ` and ${parts.length - maxNames} more` : ""
  }, so this consumer gets nothing from there; ` +
  "unsubscribe again to delete the rest, or make a new consumer"

/** The reason keeps its class and its fields, by which callers tell a refusal from a time-out. */
const withNote = ({ operation, reason, topic }: PulsarError.PulsarError, note: string): PulsarError.PulsarError => {
  const fields = { ...reason.toJSON() as object, message: `${reason.message}; ${note}` }
  return PulsarError.make(operation, Reflect.construct(reason.constructor, [fields]), topic)
}

export const makeUnsubscribe = Effect.fnUntraced(function*(
  { board, following, isOfRetry, scalable, sessions, shut, topic }: Deps
): Effect.fn.Return<Unsubscribe, never, PulsarClient | Scope.Scope> {
  const { internals } = yield* PulsarClient
  const watch = { kind: "consumer", clock: yield* Clock.Clock, emit: undefined } as const
  const failedStates = yield* Scope.fork(yield* Effect.scope)
  const gone = sessions.unsubscribed
  const unreported: Array<string> = []

  const reportGone = Effect.gen(function*() {
    const error = PulsarError.alreadyClosed("unsubscribe", goneText([...gone]), topic)
    for (const part of unreported.splice(0)) {
      const onState = yield* Scope.provide(ConnectionState.entry([board, internals.board], part, watch), failedStates)
      onState({ _tag: "Failed", error })
    }
  })

  const deleteAll = (force: boolean) => {
    const deleteOn = (session: ConsumerSession) =>
      Effect.map(session.unsubscribe(force), () => {
        const { topic: part } = session.settings
        if (!gone.has(part)) unreported.push(part)
        gone.add(part)
      })
    // Closed sessions were unsubscribed by an earlier call that failed on another partition.
    const remaining = sessions.all.filter(({ state }) => !state.isClosed)
    // If any partition is disconnected, fail before unsubscribing the others.
    const disconnected = remaining.find(({ state }) => state.connection === undefined)
    return disconnected?.unsubscribe(force) ?? Effect.all([
      ...Array.from(scalable, (one) => one.unsubscribeRest(deleteOn)),
      ...remaining.filter(({ settings }) => !isOfRetry(settings)).map(deleteOn),
      // The retry topic goes last, because after a refusal the other parts still need it.
      ...remaining.filter(({ settings }) => isOfRetry(settings)).map(deleteOn),
      shut,
      Scope.close(following, Exit.void),
      Scope.close(failedStates, Exit.void),
      ...Array.from(scalable, (one) => one.leave)
    ], { discard: true })
  }

  return (force) =>
    sessions.additions.suspendDuring(Effect.suspend(() => {
      if (sessions.isClosed) return Effect.fail(closedError("unsubscribe", topic))
      return deleteAll(force).pipe(
        Effect.onError(() => reportGone),
        Effect.mapError((error) => gone.size === 0 ? error : withNote(error, goneText([...gone]))),
        // An interruption would leave an open consumer that gets nothing, and no error would say so.
        Effect.uninterruptible
      )
    }))
})
