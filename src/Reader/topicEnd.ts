/** Asks the broker where a reader's topics end, and whether an unread message exists. */
import * as Cause from "effect/Cause"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import type { Supply } from "../Consumer/supply.ts"
import type { Reports } from "./omissions.ts"
import type { Reading } from "./reading.ts"
import * as Targets from "./targets.ts"

interface Deps {
  readonly sessions: ReadonlyArray<ConsumerSession>
  readonly supply: Pick<Supply<unknown>, "isEmpty">
  readonly reports: Reports
  readonly reading: Reading
  /** The time limit of each request. */
  readonly limit: Duration.Duration
}

export type TopicEnd = ReturnType<typeof makeTopicEnd>

export const makeTopicEnd = ({ limit, supply, reading: { horizon }, reports, sessions }: Deps) => {
  /** Fetches the last message id of each partition that has messages. */
  const lastIds = Effect.suspend(() => Targets.askForAll(sessions, limit))

  const confirmEnd = Effect.suspend(() => {
    const oneOfEachTopic = new Map(sessions.map((session) => [session.settings.baseTopic, session])).values()
    return Effect.forEach(oneOfEachTopic, ({ end }) => end.requireNotMigrated?.(limit) ?? Effect.void, {
      discard: true
    })
  })
  const finish = Effect.andThen(confirmEnd, Cause.done())

  /**
   * Whether an unread message exists. Undefined if what is left may be only a marker entry, which old brokers report as
   * the last message but never deliver, or a sealed segment whose end is not yet announced. The caller then asks again.
   */
  const askForNext = Effect.gen(function*() {
    const ending = (yield* horizon).sessions()
    const ends = yield* Targets.askForAll(ending ?? [], limit)
    if (!supply.isEmpty() || reports.hasNext) return true
    if (ending === undefined) return undefined
    const left = ends.filter((end) => !Targets.isReached(end, true))
    return left.length > 0 &&
        left.every(({ session }) => session.end.mayBeMarker && !session.flow.permits.isExhausted)
      ? undefined
      : left.length > 0
  })
  const hasNext = Effect.gen(function*() {
    for (let wait = 10; supply.isEmpty() && !reports.hasNext; wait *= 2) {
      const answer = yield* askForNext
      if (answer === false) yield* confirmEnd
      if (answer !== undefined || wait > Duration.toMillis(limit) / 2) return answer ?? true
      yield* Effect.sleep(wait)
    }
    return true
  })

  return { finish, hasNext, lastIds }
}
