/** Ties a send to its transaction before it reaches a pipeline, while a spool or a claim check reads its stream. */
import * as Effect from "effect/Effect"
import { Completion } from "../../internal/completion.ts"
import * as PulsarError from "../../PulsarError.ts"
import { CurrentTransaction } from "../../Transaction/openTransaction.ts"
import { interruptedSend } from "../partitionFanOut.ts"

/** The commit waits for the send, as long as the transaction has time. An abort fails the send. */
export const awaitedByCommit = <A, E, R>(
  send: Effect.Effect<A, E, R>,
  topic: string
): Effect.Effect<A, E | PulsarError.PulsarError, R> =>
  Effect.uninterruptibleMask(Effect.fnUntraced(function*(restore) {
    const transaction = yield* CurrentTransaction
    if (transaction?.isOpen !== true) return yield* restore(send)
    const ended = new Completion()
    const withdrawn = new Completion<never, PulsarError.PulsarError>()
    transaction.gate.expect(ended)
    transaction.sends.set(ended, {
      settle: Effect.void,
      quiet: Effect.void,
      withdraw: (error) => withdrawn.resolve(Effect.fail(error))
    })
    const stopped = Effect.timeoutOrElse(withdrawn.await, {
      duration: Math.max(0, transaction.millisToWrite),
      orElse: () => {
        transaction.doom("timeout", "its time was over before the stream of a send had ended")
        return transaction.endedError("send", topic)
      }
    })
    return yield* restore(Effect.raceFirst(send, stopped)).pipe(
      Effect.onInterrupt(() =>
        Effect.sync(() => transaction.doomBy(PulsarError.notAllowed("send", interruptedSend, topic)))
      ),
      Effect.ensuring(Effect.sync(() => ended.resolve(Effect.void)))
    )
  }))
