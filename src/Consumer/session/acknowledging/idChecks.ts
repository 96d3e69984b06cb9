/**
 * Holds back the acknowledgement of an id until the broker shows that the topic has reached it. An id beyond the end would hide
 * messages that are not published yet. One request runs at a time, for all ids that wait.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import { orFail } from "../../../Client/inquiry/answer.ts"
import { markOf } from "../../../Client/inquiry/storedEntries.ts"
import { Completion } from "../../../internal/completion.ts"
import { type EntryId, latest, type MessageId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { PulsarError } from "../../../PulsarError.ts"
import type { Receipt } from "../../messages/deliveredEntry.ts"
import type { AckWait } from "../interfaces.ts"
import { SessionComponent } from "../sessionComponent.ts"

interface Check {
  readonly kind: "individual" | "cumulative" | "transactional"
  readonly id: MessageId
  readonly acknowledge: () => Receipt | undefined | void
  /** Completes when a call that needs no ack receipt may return. */
  readonly released: Completion
  readonly outcome: Receipt
}

/** How long a request may hold up the calls. A busy broker can take more than a second. */
const patienceMillis = 2000

export class IdChecks extends SessionComponent {
  private readonly waiting = new Set<Check>()
  private request: "none" | "running" | "overdue" = "none"
  /** The end may be later than the last id, as behind an open transaction. `Continuity` would take that for another topic. */
  private confirmed: { readonly end: EntryId; readonly epoch: number } | undefined

  /** Calls `acknowledge`, now or later, unless the id lies beyond the topic's end. */
  unlessBeyondEnd(kind: Check["kind"], id: MessageId, acknowledge: Check["acknowledge"]): AckWait | undefined {
    const { deps: { subscription, timers }, settings: { ackGroupMillis, awaitReceipts, receiptMillis } } = this
    if (!this.settings.isPersistent || this.isReached(id)) return acknowledge() ?? undefined
    if (!isBefore(id, latest)) return void this.warnOfLeftOut(id, 0)
    const check: Check = { acknowledge, id, kind, outcome: new Completion(), released: new Completion() }
    this.waiting.add(check)
    // A resubscribe on a healthy connection is no outage, so the call waits for it.
    if (subscription.subscribedOn?.lost !== undefined || this.request === "overdue") this.release(check)
    if (this.request === "none") timers.runUntilStopped(Effect.gen(() => this.askWhileWaiting()))
    if (!awaitReceipts) return check.released
    const limit = Duration.millis(2 * patienceMillis + ackGroupMillis + receiptMillis)
    return { await: this.asOperation("ack", limit, check.outcome.await) }
  }

  /** Ends all checks before a close. */
  drain(): Effect.Effect<void> {
    const released = Effect.forEach([...this.waiting], ({ released }) => released.await)
    return Effect.map(released, () => this.waiting.forEach((check) => this.acceptUnchecked(check)))
  }

  /** Drops the waiting acknowledgements, except those without which a transaction must not commit. */
  void(outcome: Effect.Effect<void, PulsarError>): void {
    for (const check of Array.from(this.waiting)) {
      if (check.kind === "transactional") this.acceptUnchecked(check)
      else this.finish(check, outcome)
    }
  }

  /** Drops the cumulative acknowledgements, which would undo a reset of the subscription. */
  onReset(): void {
    for (const check of Array.from(this.waiting)) if (check.kind === "cumulative") this.finish(check)
  }

  private isReached(id: MessageId): boolean {
    const { confirmed, deps: { position, position: { continuity, cursor } } } = this
    continuity.onReached(cursor.furthest)
    return continuity.hasReached(id) ||
      (confirmed !== undefined && position.isCurrent(confirmed.epoch) && !isBefore(confirmed.end, id))
  }

  private *askWhileWaiting() {
    const onOverdue = Effect.sync(() => {
      this.request = "overdue"
      for (const check of Array.from(this.waiting)) this.release(check)
    })
    while (this.waiting.size > 0) {
      this.request = "running"
      // The other ids of an `ackAll` join meanwhile.
      yield* Effect.yieldNow
      const asked = [...this.waiting]
      yield* this.deps.subscription.ask((connection) => orFail(Effect.gen(() => this.judge(connection)))).pipe(
        Effect.raceFirst(Effect.andThen(Effect.delay(onOverdue, patienceMillis), Effect.never)),
        Effect.catch(({ reason }) =>
          Effect.sync(() => {
            const asksAgain = reason._tag === "TimeoutError" && !this.deps.subscription.sessionState.isClosed
            asked.forEach((check) => asksAgain ? this.release(check) : this.onRefused(check))
          })
        )
      )
    }
    this.request = "none"
  }

  /** An answer confirms any id, but refutes only those that were given before its request. */
  private *judge(connection: Connection) {
    const { position: { epoch }, subscription } = this.deps
    const asked = [...this.waiting]
    const suspects = () => asked.filter((check) => this.waiting.has(check))
    // After a reconnect the subscribe has shown the last id, and no message has arrived yet.
    this.acceptReached()
    if (suspects().length === 0) return
    const { last, mark = last } = yield* subscription.last(connection)
    this.confirmed = { end: isBefore(last, mark) ? mark : last, epoch }
    this.acceptReached()
    if (asked.every(({ id }) => this.isReached(id))) return
    const end = yield* markOf(subscription.askerOn(connection))
    this.confirmed = { end, epoch }
    const beyond = suspects().filter(({ id }) => isBefore(end, id))
    if (beyond.length > 0) this.warnOfLeftOut(beyond[0].id, beyond.length - 1)
    for (const check of beyond) this.finish(check)
    this.acceptReached()
  }

  /** Lets a call return without an answer. A cumulative id stays held back, because a wrong one could hide any number of messages. */
  private release(check: Check): void {
    if (check.kind !== "cumulative") return this.acceptUnchecked(check)
    this.warnOfDoubt(
      "yet that the topic has the id of an ackCumulative",
      "the id is checked when the broker answers; if it is not of this topic, messages published until then may be lost"
    )
    check.released.resolve(Effect.void)
  }

  private onRefused(check: Check): void {
    if (check.kind !== "cumulative" || !this.waiting.has(check)) return this.acceptUnchecked(check)
    this.warnOfDoubt(
      "that the topic has the id of an ackCumulative",
      "the id is left out, so its messages come again; acknowledge a received message instead"
    )
    this.finish(check)
  }

  private acceptReached(): void {
    for (const check of this.waiting) if (this.isReached(check.id)) this.accept(check)
  }

  private acceptUnchecked(check: Check): void {
    if (!this.waiting.has(check)) return
    this.warnOfDoubt(
      "that the topic has an acknowledged id",
      "the id is acknowledged unchecked; if it is not of this topic, the new messages that it covers may be lost"
    )
    this.accept(check)
  }

  private accept(check: Check): void {
    this.finish(check, check.acknowledge()?.await)
  }

  private finish(check: Check, outcome: Effect.Effect<void, PulsarError> = Effect.void): void {
    this.waiting.delete(check)
    check.outcome.resolve(outcome)
    check.released.resolve(Effect.void)
  }

  private warnOfLeftOut(id: MessageId, others: number): void {
    const more = others > 0 ? ` and ${others} more` : ""
    this.warn(
      "id_beyond_end",
      `${id} lies beyond the topic's end, so the acknowledgement has left it${more} out; pass a message of this topic`
    )
  }
}
