/**
 * `consumer.messages` and `consumer.deliveries`. Each run of such a Stream has a loan, which goes back to the queue however
 * the Stream ends.
 *
 * A broker announces the end of a terminated topic only when everything is acknowledged. A Stream whose application
 * acknowledges after its end would wait for ever, so a Stream that holds the whole backlog asks.
 */
import * as Arr from "effect/Array"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import type { Delivery } from "../Message.ts"
import type { PulsarError } from "../PulsarError.ts"
import type { Letters } from "./deadLetter/writer.ts"
import type { ReceiveQueue } from "./delivery.ts"
import type { MessageQueue, Undecoded } from "./session/messageQueue.ts"
import type { Sessions } from "./sessions.ts"
import type { Checked } from "./settings.ts"
import { Loan } from "./unsettledMessages.ts"

interface Deps {
  readonly letters: Letters | undefined
  readonly queue: MessageQueue
  readonly sessions: Sessions
  readonly settings: Pick<Checked, "ackTimeoutOf">
}

/** The pause between two looks for the end doubles from the first to the longest. */
const firstPauseMillis = 1000
const longestPauseMillis = 60_000

export const messageStreams =
  <A>(incoming: ReceiveQueue<A>, deps: Deps) =>
  <B extends Delivery<A>>(keep: (deliveries: Array<Delivery<A>>) => Array<B>): Stream.Stream<B, PulsarError> => {
    const { letters, queue, sessions, settings } = deps
    // A last delivery is handed over alone: a message that nobody has seen must not become a dead letter.
    const isApart = letters === undefined ? undefined : (message: Undecoded) => letters.isLast(message)
    // With an ack timeout one by one: the time of a message must not begin while it waits for those before it.
    const atOnce = settings.ackTimeoutOf === undefined ? incoming.most : 1
    return Stream.unwrap(Effect.gen(function*() {
      let isOver = false
      const end = Effect.sync(() => {
        isOver = true
        queue.wakeTakers()
      })
      const loan = new Loan()
      yield* Effect.addFinalizer(() => Effect.sync(() => incoming.takeBack(loan)))
      incoming.loans.add(loan)
      if (sessions.canEnd) yield* Effect.forkScoped(Effect.andThen(untilAllLent(loan, deps), end))
      const take = incoming.take(atOnce, (deliveries) => {
        const kept = keep(deliveries)
        return Arr.isArrayNonEmpty(kept) ? kept : undefined
      }, { isApart, isOver: () => isOver })
      const pull = Effect.suspend(() => {
        loan.shrink()
        return Effect.flatMap(take, (kept) => {
          if (incoming.loans.has(loan)) {
            loan.add(kept)
            return Effect.succeed(kept)
          }
          // An operator's fiber has outlived the Stream.
          incoming.putBack(kept)
          return Effect.interrupt
        })
      })
      return Stream.fromPull(Effect.succeed(pull))
    }))
  }

/** Waits until all topics are terminated, and the loan is all that is left of them. */
const untilAllLent = Effect.fnUntraced(function*(loan: Loan, { queue, sessions }: Deps) {
  const isAllLent = Effect.gen(function*() {
    const counts = loan.countEntries()
    if (counts.size === 0 && loan.overdrawn.size === 0) return false
    for (const session of sessions.all) {
      const lent = loan.overdrawn.has(session) ? "uncounted" : counts.get(session) ?? 0
      if (!session.ended && !(yield* session.isReadToEnd(lent))) return false
    }
    return true
  })
  for (let pause = firstPauseMillis;;) {
    const { pulls } = loan
    yield* Effect.sleep(pause)
    if (loan.pulls !== pulls) continue
    if (queue.isEmpty && (yield* isAllLent)) return
    pause = Math.min(longestPauseMillis, 2 * pause)
  }
})
