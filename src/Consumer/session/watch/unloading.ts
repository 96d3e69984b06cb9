/** Unloads a partition whose Shared subscription is stalled, for `chunks.unloadOnStall`. The admin API shows whether it really is. */
import * as Effect from "effect/Effect"
import { type StallCure, unloaderProperty } from "../../../Client/adminServices.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import { orFail } from "../../../Client/inquiry/answer.ts"
import { comparePositions, type EntryId, keyOf } from "../../../MessageId.ts"
import { SessionComponent } from "../sessionComponent.ts"

export interface Deps {
  readonly stallCure: StallCure | undefined
}

/**
 * How long a consumer must have been subscribed before it unloads. An unload closes all consumers of the partition, so this bounds
 * the rate over all of them, and rules out a topic that is still loading.
 */
const settledMillis = 60_000

export class Unloading extends SessionComponent<Deps> {
  /** The entry of the last unload. If that has not helped, another won't. */
  private unloadedFor: string | undefined
  private failedFor: string | undefined

  unload(head: EntryId, mark: EntryId, connection: Connection): Effect.Effect<void> {
    const { deps: { stallCure, subscription }, settings: { subscribe, topic } } = this
    if (stallCure === undefined || this.unloadedFor === keyOf(head)) return Effect.void
    if (this.deps.timers.now - subscription.subscribedAt < settledMillis) return Effect.void
    const unloader = subscribe.metadata!.find(({ key }) => key === unloaderProperty)!.value
    const explain = (text: string) => {
      this.unloadedFor = keyOf(head)
      this.warn("stall_unload", `subscription ${subscribe.subscription} is stalled on a chunked message, ${text}`)
    }
    return Effect.gen(function*() {
      const verdict = yield* stallCure.examine(topic, subscribe.subscription, unloader)
      if (verdict === "rateLimited") {
        return explain("or held up by its dispatch rate limit, so the topic is not unloaded")
      }
      if (verdict !== "unload") return
      // A broker answers this only for a loaded topic, after it has recovered the transactions.
      const now = yield* Effect.timeoutOption(orFail(subscription.last(connection)), "1 second")
      if (now._tag === "None" || comparePositions(now.value.mark!, mark) !== 0) return
      explain("so the consumer unloads the topic")
      yield* stallCure.unload(topic)
    }).pipe(Effect.catch((error) =>
      Effect.sync(() => {
        if (!error.isRetryable) this.unloadedFor = keyOf(head)
        if (this.failedFor === keyOf(head)) return
        this.failedFor = keyOf(head)
        this.warn(
          "stall_unload",
          `subscription ${subscribe.subscription} may need an unload, but a request has failed: ${error.message}`
        )
      })
    ))
  }
}
