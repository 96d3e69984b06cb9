/** Requests positions on a session's topic for other code. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../Client/brokerVersion.ts"
import { type Answer, askTwice, orFail, Unknown } from "../../Client/inquiry/answer.ts"
import type { Last } from "../../Client/inquiry/consumerQuestions.ts"
import { probe } from "../../Client/inquiry/probe.ts"
import { markOf, trimMarkOf } from "../../Client/inquiry/storedEntries.ts"
import type { Asker } from "../../Client/inquiry/temporarySubscription.ts"
import { tooLate } from "../../internal/withTimeLimit.ts"
import { before, type EntryId, isEntry, latest } from "../../MessageId.ts"
import { isBefore, next } from "../../MessageId/entryOrder.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { AckSender } from "./acknowledging/ackSender.ts"
import type { EndWatch } from "./end/endWatch.ts"
import type { SessionBuffer } from "./flow/sessionBuffer.ts"
import type { Inquiry, Wanted } from "./interfaces.ts"
import type { EntryReader } from "./receiving/entryReader.ts"
import { SessionComponent } from "./sessionComponent.ts"

interface Deps {
  readonly buffer: SessionBuffer
  readonly ackSender: AckSender
  readonly entryReader: EntryReader
  readonly end: EndWatch
}

/** How long a probe listens. Under a rate limit it comes after the messages that the consumer has just got. */
const listenMillis = 60_000

export class PositionQuestions extends SessionComponent<Deps> implements Inquiry {
  get firstArrived(): EntryId | undefined {
    return this.deps.entryReader.firstArrived
  }

  get furthest(): EntryId | undefined {
    return this.deps.position.cursor.furthest
  }

  ask<A>(question: (asker: Asker) => Answer<A>): Effect.Effect<A, PulsarError> {
    const { subscription } = this.deps
    return subscription.ask((connection) => orFail(question(subscription.askerOn(connection))))
  }

  last(limit: Duration.Duration, wanted: Wanted = "any"): Effect.Effect<Last, PulsarError> {
    const { end } = this.deps
    if (wanted === "unread" && end.mayBeMarker) this.advanceMark()
    return this.asOperation("lastMessageIds", limit, this.ask(({ connection }) => end.lastMessage(connection, wanted)))
  }

  backlog(limit: Duration.Duration): Effect.Effect<number, PulsarError> {
    const view = this.ask(({ connection }) => this.deps.subscription.view(connection))
    return this.asOperation("consumerStats", limit, Effect.map(view, ({ backlog }) => backlog))
  }

  /**
   * Advances the mark-delete position. Compacted-away entries never arrive, so only a cumulative acknowledgement moves past
   * them. The reader loses nothing, because it resumes from its own cursor.
   */
  private advanceMark(): void {
    const { ackSender, entryReader, position, subscription } = this.deps
    ackSender.flush()
    const { cursor, cursor: { furthest }, readsCompacted } = position
    if (furthest === undefined || !readsCompacted || subscription.isSeeking) return
    if (entryReader.isIdle && !cursor.wantsUpTo(latest)) ackSender.moveMark(furthest)
  }

  checkMark(...[onAsked, decide]: Parameters<Inquiry["checkMark"]>): void {
    const { buffer, subscription, subscription: { connection }, timers } = this.deps
    if (connection === undefined) return
    timers.runUntilStopped(Effect.gen(function*() {
      yield* Effect.yieldNow
      const after = onAsked()
      if (after === false) return
      const answer = yield* Effect.orElseSucceed(askTwice(subscription.last(connection)), () => undefined)
      const trimMark = after && (yield* trimMarkOf(subscription.askerOn(connection), next(after)))
      if (subscription.connection !== connection || connection.lost !== undefined) return
      decide(answer?.mark, trimMark)
      if (subscription.connection === connection) buffer.onReadEnd()
    }))
  }

  markBeforeWithheld(first: EntryId): Answer<EntryId | undefined> {
    const { position: { readsCompacted }, subscription } = this.deps
    return Effect.gen(function*() {
      const { connection, markAtStart } = subscription
      const adjoins = (mark: EntryId) => !isBefore(mark, before(first))
      if (connection === undefined || (markAtStart !== undefined && adjoins(markAtStart))) return undefined
      // Ask again, because the broker acknowledges markers and aborted messages when it passes them.
      const { mark } = yield* subscription.last(connection)
      if (mark === undefined || adjoins(mark)) return undefined
      if (first.entryId > 0n && !readsCompacted) return mark
      const asker = subscription.askerOn(connection)
      if (!readsCompacted && BrokerVersion.movesMarksToEntries(connection.serverVersion)) {
        const previous = yield* markOf(asker, first, "probe")
        return isEntry(previous) && isBefore(mark, previous) ? mark : undefined
      }
      // Only a read shows whether the position is at the end of an earlier ledger, or compaction has removed the entries between.
      const place = { from: next(mark), purpose: "probe", readCompacted: readsCompacted }
      const probed = yield* probe(asker, place, listenMillis)
      // The entry `first` exists, so a silent broker is only slow.
      if (probed === "silent") return yield* Effect.fail(new Unknown(tooLate("read", Duration.millis(listenMillis))))
      return probed !== "endOfTopic" && isBefore(mark, probed) && isBefore(probed, first) ? mark : undefined
    })
  }
}
