/** A reader's Streams, which go on for ever or end at the last message that the topics had at their start. */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Stream from "effect/Stream"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Supply } from "../Consumer/supply.ts"
import { Completion } from "../internal/completion.ts"
import type { Delivery } from "../Message.ts"
import * as MessageId from "../MessageId.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Admitted } from "./admission.ts"
import type { Reports } from "./omissions.ts"
import type { Reading } from "./reading.ts"
import type { Taking } from "./taking.ts"
import * as Targets from "./targets.ts"
import type { TopicEnd } from "./topicEnd.ts"

interface Deps<A> {
  readonly sessions: ReadonlyArray<ConsumerSession>
  readonly supply: Supply<A>
  readonly reports: Reports
  readonly reading: Reading
  readonly limit: Duration.Duration
  readonly taking: Taking<A>
  readonly end: TopicEnd
  /** Each Stream that waits for the end adds a check, which the reader calls after each socket read. */
  readonly endChecks: Set<() => void>
}

export const makeStreams = <A>(deps: Deps<A>) => {
  const {
    end: { finish, lastIds },
    endChecks,
    limit,
    supply,
    reading: { horizon },
    reports,
    sessions,
    taking
  } = deps
  return <B>(
    admit: (delivery: Delivery<A>) => Admitted<B>,
    toEnd: boolean,
    showsIncomplete = false
  ): Stream.Stream<B, PulsarError.PulsarError> =>
    Stream.unwrap(Effect.gen(function*() {
      if (showsIncomplete) yield* taking.beforeIncompleteMessages
      else taking.beforeWholeMessages()
      // Messages are taken from the queue in groups, but emitted one at a time, so that the next read continues exactly where
      // this stream stopped.
      let taken: ReadonlyArray<Delivery<A>> = []
      let at = 0
      let ahead = toEnd ? yield* horizon : undefined
      /** Undefined until the horizon gives the sessions to ask. */
      let targets: ReadonlyArray<Targets.Target> | undefined
      let emitted = new WeakMap<ConsumerSession, MessageId.MessageId>()
      const isReached = (end: Targets.Target): boolean => {
        if (Targets.isStale(end)) return false
        const { last, session } = end
        const position = emitted.get(session)
        return (position !== undefined && Targets.isAtLast(end, position) &&
          !session.reader!.cursor.wantsUpTo(last)) ||
          (at === taken.length &&
            Targets.isReached(end, supply.isEmpty() && (!showsIncomplete || session.chunks.isIdle)))
      }
      /** The target that was last found unreached. Beginning there saves a walk over the finished ones for each message. */
      let awaited = 0
      const isDone = (): boolean => {
        if (targets === undefined) return false
        for (let left = targets.length; left > 0; left--, awaited++) {
          if (!isReached(targets[awaited %= targets.length])) return false
        }
        return true
      }

      const updateTargets = Effect.suspend(() =>
        targets === undefined ? Effect.void : Effect.map(lastIds, (now) => {
          if (targets!.some(Targets.isStale)) emitted = new WeakMap()
          targets = Targets.remaining(targets!, now)
        })
      )
      const needsTargets = () =>
        ahead !== undefined && (ahead.isOutdated() || (targets === undefined && ahead.sessions() !== undefined))
      const findTargets = Effect.gen(function*() {
        if (ahead!.isOutdated()) ahead = yield* horizon
        const ending = ahead!.sessions()
        targets = ending && (yield* Targets.askForAll(ending, limit))
      })
      if (toEnd) yield* findTargets

      // A message that is being decoded has already left the queue, and the Stream must not end before it is emitted.
      let isDecoding = false
      const onDecoding = (isSo: boolean) => void (isDecoding = isSo)
      // Store the messages in the same step that takes them, so that none is lost if `take` loses a race.
      const take = taking.takeUpTo(supply.most, (deliveries) => {
        at = 0
        return taken = deliveries
      }, onDecoding)
      const more = !toEnd
        ? take
        : Effect.suspend(() => {
          const end = new Completion()
          const checkEnd = () => {
            if (!isDecoding && (needsTargets() || isDone())) end.resolve(Effect.void)
          }
          const refresh = Effect.map(updateTargets, checkEnd)
          endChecks.add(checkEnd)
          return Effect.raceFirst(
            take,
            Effect.raceFirst(end.await, Effect.schedule(refresh, Targets.askAgain(sessions)))
          ).pipe(Effect.ensuring(Effect.sync(() => endChecks.delete(checkEnd))))
        })

      const pull: Effect.Effect<readonly [B, ...Array<B>], PulsarError.PulsarError | Cause.Done> = Effect.suspend(
        () => {
          while (true) {
            if (taking.isSeeking()) return Effect.andThen(taking.afterSeeks.await, pull)
            const error = reports.isEmpty ? undefined : reports.makeDue(taken.slice(at))
            if (error !== undefined) return Effect.fail(error)
            if (needsTargets()) return Effect.andThen(findTargets, pull)
            if (targets?.[0] !== undefined && Targets.isStale(targets[0])) {
              return Effect.andThen(updateTargets, pull)
            }
            if (toEnd && isDone()) return finish
            if (at >= taken.length) break
            const delivery = taken[at++]
            if (delivery.received.standing === "void") continue
            emitted.set(delivery.received.session as ConsumerSession, delivery.messageId)
            const admitted = admit(delivery)
            if (admitted === undefined) continue
            return PulsarError.isPulsarError(admitted) ? Effect.fail(admitted) : Effect.succeed([admitted] as const)
          }
          // A cluster switch shows in the first target. A closed topic affects a single partition, so all are checked here.
          return Effect.flatMap(targets?.some(Targets.isStale) ? updateTargets : more, () => pull)
        }
      )
      yield* Effect.addFinalizer(() => Effect.sync(() => supply.giveBack(taken.slice(at), "unused")))
      return Stream.fromPull(Effect.succeed(pull))
    }))
}
