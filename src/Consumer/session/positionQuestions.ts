/** Answers the questions of other code about positions on a session's topic. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../Client/brokerVersion.ts"
import { type Answer, askTwice, orFail, Unknown } from "../../Client/inquiry/answer.ts"
import type { Last } from "../../Client/inquiry/consumerQuestions.ts"
import { probe } from "../../Client/inquiry/probe.ts"
import { findBeyondEnd, markOf } from "../../Client/inquiry/storedEntries.ts"
import type { Asker } from "../../Client/inquiry/temporarySubscription.ts"
import { tooLate } from "../../internal/withTimeLimit.ts"
import { before, type EntryId, isEntry, latest, type MessageId } from "../../MessageId.ts"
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
  get markAtStart(): EntryId | undefined {
    return this.deps.subscription.markAtStart
  }

  get beganAtEnd(): boolean {
    return this.deps.subscription.beganAtEnd
  }

  get firstArrived(): EntryId | undefined {
    return this.deps.entryReader.firstArrived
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

  mayBeBeyondEnd(id: MessageId): boolean {
    const { continuity, cursor } = this.deps.position
    continuity.onReached(cursor.furthest)
    return this.settings.isPersistent && !continuity.hasReached(id)
  }

  findBeyondEnd(operation: "ack" | "ackCumulative", ids: ReadonlyArray<MessageId>) {
    const { subscription, subscription: { connection } } = this.deps
    const question = (asker: Asker) =>
      Effect.flatMap(subscription.last(asker.connection), (answer) => findBeyondEnd(asker, ids, answer))
    const goOn = () => {
      this.warnOfDoubt(
        "that the topic has an acknowledged id",
        "the id is acknowledged unchecked; if it is not of this topic, a new message with that id may be lost"
      )
      return []
    }
    // `ack` also works during an outage. `ackCumulative` must wait, because one wrong id could hide any number of messages.
    const found: Effect.Effect<ReadonlyArray<MessageId>, PulsarError> = operation === "ackCumulative"
      ? this.asOperation(operation, Duration.millis(this.settings.receiptMillis), this.ask(question))
      : connection === undefined
      ? Effect.sync(goOn)
      : Effect.orElseSucceed(question(subscription.askerOn(connection)), goOn)
    return Effect.map(found, (beyond) => {
      if (beyond.length === 0) return beyond
      const others = beyond.length > 1 ? ` and ${beyond.length - 1} more` : ""
      this.warn(
        "id_beyond_end",
        `${
          beyond[0]
        } lies beyond the topic's end as far as the broker shows it, so ${operation} has left it${others} out; ` +
          "pass a message of this topic"
      )
      return beyond
    })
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
    if (entryReader.isIdle && !cursor.wantsUpTo(latest)) subscription.moveMark(furthest)
  }

  checkMark(onAsked: () => void, decide: (mark: EntryId | undefined) => void): void {
    const { buffer, subscription, subscription: { connection }, timers } = this.deps
    if (connection === undefined) return
    timers.runUntilStopped(Effect.gen(function*() {
      yield* Effect.yieldNow
      onAsked()
      const answer = yield* Effect.orElseSucceed(askTwice(subscription.last(connection)), () => undefined)
      if (subscription.connection !== connection || connection.lost !== undefined) return
      decide(answer?.mark)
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
