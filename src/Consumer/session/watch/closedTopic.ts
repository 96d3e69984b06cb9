/**
 * Detects a consumer that the broker has left on a closed topic. That happens to a subscription that is created while its
 * topic is unloaded or deleted.
 *
 * The closed topic answers every request as an idle one does. Only a new subscription reaches the open topic, and it shows a difference only
 * after the next message. So this check repeats until the consumer's own topic grows, which a closed one can't.
 */
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import * as ServerError from "../../../Client/connection/serverError.ts"
import type { Unknown } from "../../../Client/inquiry/answer.ts"
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { lockOf, subscribeTemporarily } from "../../../Client/inquiry/temporarySubscription.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Check, Sight, Watching } from "./check.ts"

const purpose = "idle"
/** A topic that is closing still stores the writes in flight, so its growth counts only after this time. */
const closingMillis = 4000
const longestWaitMillis = 300_000
/** A new message or an ordinary unload can fall between two answers, so they must differ again after this time. */
const confirmMillis = 1000

export interface Deps {
  readonly watch: Watching
  readonly buffer: SessionBuffer
  readonly onTopicClosed: () => void
}

interface Found {
  readonly last: EntryId | undefined
  readonly arrivals: number
  isSuspect: boolean
}

type End = Result.Result<Last, Unknown>

/** Compares the consumer's own answer with that of a new subscription. */
const seemsClosed = (own: End, fresh: End): boolean => {
  if (Result.isSuccess(fresh)) {
    return Result.isSuccess(own) ? isBefore(own.success.last, fresh.success.last) : own.failure.isRefused
  }
  return ServerError.isTopicNotFound(fresh.failure.error) || ServerError.isOfOtherBroker(fresh.failure.error)
}

export class ClosedTopic extends SessionComponent<Deps> implements Check {
  /** The previous look since the subscribe. */
  private before: Found | undefined

  onSubscribed(): void {
    this.before = undefined
    this.deps.watch.lookIn(this, closingMillis)
  }

  look({ connection, last }: Sight): Effect.Effect<number | undefined> {
    return Effect.gen({ self: this }, function*() {
      const { before, deps: { buffer, subscription, timers, watch } } = this
      const age = timers.now - subscription.subscribedAt
      if (age < closingMillis) return closingMillis - age
      const own = yield* Effect.result(last)
      const end = Result.getOrUndefined(own)?.last
      const found: Found = this.before = { last: end ?? before?.last, arrivals: watch.arrivals, isSuspect: false }
      if (before === undefined) return closingMillis
      if (before.last !== undefined && end !== undefined && isBefore(before.last, end)) return undefined
      const isWaiting = found.arrivals === before.arrivals && !buffer.permits.isExhausted
      found.isSuspect = isWaiting && seemsClosed(own, yield* this.freshEnd(connection)) && !subscription.isSeeking
      if (!found.isSuspect) return Math.min(3 * age, longestWaitMillis)
      if (!before.isSuspect) return confirmMillis
      this.deps.onTopicClosed()
      return undefined
    })
  }

  private freshEnd(connection: Connection): Effect.Effect<End> {
    const { position: { readsCompacted: readCompacted }, subscription } = this.deps
    // With a fixed name, refusals leave only one subscription behind, however often a service restarts.
    const place = BrokerVersion.keepsRefusedSubscriptions(connection.serverVersion) ? lockOf(purpose, "") : { purpose }
    return subscribeTemporarily(subscription.askerOn(connection), { ...place, readCompacted }).pipe(
      Effect.flatMap(({ last }) => last),
      Effect.scoped,
      Effect.result
    )
  }
}
