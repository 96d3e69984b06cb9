/** Unloads a partition whose Shared subscription is stalled, for `chunks.unloadOnStall`. The admin API shows whether it really is. */
import * as Effect from "effect/Effect"
import { unloaderProperty } from "../../../../Client/adminServices.ts"
import { orFail } from "../../../../Client/inquiry/answer.ts"
import { comparePositions, keyOf } from "../../../../MessageId.ts"
import * as Limits from "../../chunks/limits.ts"
import { SessionComponent } from "../../sessionComponent.ts"
import type { Scene } from "./standstill.ts"

export class Unloading extends SessionComponent {
  /** The entry of the last unload. If that has not helped, another won't. */
  private unloadedFor: string | undefined
  private failedFor: string | undefined

  unload({ connection, standstill: { first: head, mark } }: Scene): Effect.Effect<void> {
    const { deps: { consumer: { stallCure }, subscription }, settings: { subscribe, topic } } = this
    if (stallCure === undefined || this.unloadedFor === keyOf(head)) return Effect.void
    if (this.deps.timers.now - subscription.subscribedAt < Limits.unloadAfterMillis) return Effect.void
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
