/**
 * Finds a closed topic where its statistics say nothing. `closedTopic.ts` describes the fault, and starts this check.
 *
 * Only a new subscription reaches the open topic, and it shows a difference only after the next message. So this check repeats until the
 * consumer's own topic grows, which a closed one can't.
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
import { SessionComponent } from "../sessionComponent.ts"
import type { Check, CheckDeps, Sight } from "./check.ts"

const purpose = "idle"
/** A topic that is closing still stores the writes in flight, so its growth counts only after this time. */
export const closingMillis = 4000
/** Each check comes when the subscribe is so many times as old. There is no cap, because Pulsar 4.1 and 4.2 keep the cursor of each. */
const fading = 4
/** A new message or an ordinary unload can fall between two answers, so they must differ again after this time. */
const confirmMillis = 1000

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

/** Whether a permission or a policy forbids the check. The broker logs each such refusal. A topic may be full only during a deploy. */
const isForbidden = (fresh: End): boolean =>
  Result.isFailure(fresh) && ["AuthorizationError", "NotAllowedError"].includes(fresh.failure.error.reason._tag) &&
  !ServerError.isTopicFull(fresh.failure.error)

export class EndComparison extends SessionComponent<CheckDeps & { readonly onGrown: () => void }> implements Check {
  private isRunning = false
  /** The previous look since the start. */
  private before: Found | undefined
  /** The time from which the checks fade, and that of the next one. */
  private plan: { readonly since: number; next: number } | undefined

  /** With the same `since` as before, the checks go on fading. */
  start(since: number): void {
    if (this.isRunning) return
    this.isRunning = true
    this.before = undefined
    if (this.plan?.since !== since) this.plan = { since, next: since }
    this.deps.watch.lookIn(this, Math.max(0, this.plan.next - this.deps.timers.now))
  }

  stop(): void {
    this.isRunning = false
  }

  /** Whether the consumer's own topic has grown since the previous look. */
  showsGrowth(own: Last | undefined): boolean {
    return this.before?.last !== undefined && own !== undefined && isBefore(this.before.last, own.last)
  }

  look({ connection, last }: Sight): Effect.Effect<number | undefined> {
    return Effect.gen({ self: this }, function*() {
      const { before, deps: { buffer, subscription, timers, watch } } = this
      if (!this.isRunning) return undefined
      const began = timers.now
      const age = began - subscription.subscribedAt
      if (age < closingMillis) return closingMillis - age
      const own = yield* Effect.result(last)
      if (this.showsGrowth(Result.getOrUndefined(own))) return void this.deps.onGrown()
      const end = Result.getOrUndefined(own)?.last
      const found: Found = this.before = { last: end ?? before?.last, arrivals: watch.arrivals, isSuspect: false }
      if (before === undefined) return closingMillis
      const isWaiting = found.arrivals === before.arrivals && !buffer.permits.isExhausted
      const fresh = isWaiting ? yield* this.freshEnd(connection) : undefined
      found.isSuspect = fresh !== undefined && seemsClosed(own, fresh) && !subscription.isSeeking
      if (!found.isSuspect) {
        const plan = this.plan!
        const wait = fresh !== undefined && isForbidden(fresh) ? Infinity : (fading - 1) * (began - plan.since)
        plan.next = timers.now + wait
        return wait
      }
      if (!before.isSuspect) return confirmMillis
      this.deps.onTopicClosed(true)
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
