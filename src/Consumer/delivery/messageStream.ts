/**
 * Implements the Streams `consumer.messages` and `consumer.deliveries`. Each run of such a Stream tracks its unsettled
 * messages, which go back to the receiver queue however the Stream ends.
 */
import * as Arr from "effect/Array"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Stream from "effect/Stream"
import type { Delivery, Envelope } from "../../Message.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { LetterWriter } from "../deadLetter/writer.ts"
import { giveBack } from "../messages/deliveredEntry.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { Sessions } from "../sessions.ts"
import type { MessageDelivery, Taking } from "./delivery.ts"
import type { PoisonMessages } from "./poisonMessages.ts"
import { untilBacklogIsEmitted } from "./streamEnd.ts"
import { SkipsVoid, UnsettledMessages } from "./unsettledMessages.ts"

interface Deps {
  readonly letters: LetterWriter | undefined
  readonly poison: PoisonMessages
  readonly queue: MessageQueue
  readonly sessions: Sessions
  readonly maxMessagesPerPull: number | undefined
}

/**
 * How often a Stream that waits for a suspected poison message checks whether it is settled. The message's ack timeout
 * ends the wait.
 */
const lookAtSuspectMillis = 10

export const messageStreams =
  <A>(messageDelivery: MessageDelivery<A>, deps: Deps) =>
  <B extends Delivery<A>>(deliver: (deliveries: Array<Delivery<A>>) => Array<B>): Stream.Stream<B, PulsarError> => {
    const { letters, maxMessagesPerPull = messageDelivery.most, poison, queue, sessions } = deps
    // Emit a message alone if it has reached `maxRedeliverCount`. Otherwise it could be dead-lettered while it still waits
    // inside the Stream, unseen by the application.
    const isApart = letters === undefined ? undefined : (message: Envelope) => letters.isLast(message)
    const keep = (deliveries: Array<Delivery<A>>) => {
      const delivered = deliver(deliveries)
      return Arr.isArrayNonEmpty(delivered) ? delivered : undefined
    }
    return Stream.unwrap(Effect.gen(function*() {
      let isOver = false
      const end = Effect.sync(() => {
        if (sessions.endError !== undefined) return queue.fail(sessions.endError)
        isOver = true
        queue.wakeTakers()
      })
      const unsettled = new UnsettledMessages(yield* SkipsVoid)
      let hasFailedUnsettled = false
      // The next Stream decodes the unsettled messages of a failed one again, and the step of a later message must not run beside them.
      // An operator's fiber may stop pulling before or after the Stream's end.
      const onPutBack = () => void (hasFailedUnsettled && messageDelivery.decodings.endAbandoned())
      yield* Effect.addFinalizer((exit) =>
        Effect.sync(() => {
          hasFailedUnsettled = (Exit.hasFails(exit) || Exit.hasDies(exit)) && unsettled.all.length > 0
          messageDelivery.onStreamEnded(unsettled, poison)
          onPutBack()
        })
      )
      messageDelivery.streams.add(unsettled)
      if (sessions.canEnd) yield* Effect.forkScoped(Effect.andThen(untilBacklogIsEmitted(unsettled, deps), end))
      const options = { isApart, isOver: () => isOver, onPutBack }
      let emitted = 0
      let suspect: Envelope | undefined
      const emit = (delivered: Arr.NonEmptyArray<B>): Taking<Arr.NonEmptyArray<B>> => {
        if (!messageDelivery.streams.has(unsettled)) {
          // The Stream has already ended, and a background fiber of one of its operators is still pulling.
          giveBack(delivered, "unused")
          return Effect.interrupt
        }
        unsettled.add(delivered)
        emitted += delivered.length
        if (poison.takeSuspect()) suspect = delivered[0]
        return Effect.succeed(delivered)
      }
      const pull: Taking<Arr.NonEmptyArray<B>> = Effect.suspend(() => {
        if (suspect !== undefined && poison.examine(suspect)) return Effect.delay(pull, lookAtSuspectMillis)
        suspect = undefined
        unsettled.shrink()
        if (maxMessagesPerPull === 1 && !messageDelivery.isTurnOver) {
          // A message that is ready needs none of the effects with which `take` waits.
          const ready = messageDelivery.pollAny()
          const delivered = ready && keep([ready])
          if (delivered !== undefined) return emit(delivered)
        }
        // Each pull takes up to twice as many messages as the last, so a Stream that ends early has decoded at most twice what
        // it used.
        const most = poison.hasSuspects ? 1 : Math.min(maxMessagesPerPull, emitted + 1)
        return Effect.flatMap(messageDelivery.take(most, keep, options), emit)
      })
      return Stream.fromPull(Effect.succeed(pull))
    }))
  }
