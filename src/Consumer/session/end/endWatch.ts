/** Owns the fact that a session's topic has ended. `Termination` and `Seal` are its two kinds, which need different evidence. */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { isEntry } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { PulsarError } from "../../../PulsarError.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import type { Epochs } from "../epochs.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { TopicEnd, Wanted } from "../interfaces.ts"
import type { Redelivery } from "../redelivering/redelivery.ts"
import { SessionComponent } from "../sessionComponent.ts"

export interface EndDeps {
  readonly ackSender: AckSender
  readonly redelivery: Redelivery
  readonly epochs: Epochs
  readonly buffer: SessionBuffer
}

export abstract class EndWatch<Deps = unknown> extends SessionComponent<EndDeps & Deps> implements TopicEnd {
  error: PulsarError | undefined
  /** The position's `moves` when the end was reached. A later seek or cluster switch leaves the end. */
  protected reachedAt: number | undefined
  private hasAsked = false

  abstract readonly mayBeMarker: boolean
  /** Called for REACHED_END_OF_TOPIC. A broker that is still completing writes sends it too early (seen on 5.0.1). */
  abstract onAnnounced(): void
  abstract lastMessage(connection: Connection, wanted: Wanted): Answer<Last>
  /** Asks the broker whether the topic has really ended, and with which error for the application. */
  protected abstract examine(connection: Connection): Effect.Effect<"goesOn" | "ended" | PulsarError, unknown>
  /** Called for each entry that is neither redelivered nor delayed. */
  onEntry?(): void
  /** Called before the redelivery of a message is requested. */
  onRedelivery?(): void

  get isReached(): boolean {
    return this.reachedAt === this.deps.position.moves
  }

  onSubscribed(): void {
    this.hasAsked = false
  }

  /** A broker announces the end only to the consumers that it has at that time. A later one must ask, once for each subscribe. */
  askForAnnouncement(): void {
    if (!this.hasAsked) this.deps.ackSender.askForEnd()
    this.hasAsked = true
  }

  /** Reaches the end if the broker confirms it. Otherwise it announces the end again, after an acknowledgement or a reconnect. */
  protected confirm(): Effect.Effect<void> {
    const { buffer, consumer: { onEnded }, epochs, position, position: { moves }, redelivery, subscription } = this.deps
    const { lastConnection } = subscription
    return Effect.ignore(Effect.gen({ self: this }, function*() {
      let epoch: number
      let result: "goesOn" | "ended" | PulsarError
      // An answer holds for one subscribe. The next one may go back for a redelivery.
      do {
        const connection = yield* subscription.positioned
        // Another connection may lead to another cluster, where the topic goes on.
        if (this.isReached || connection !== lastConnection) return
        epoch = position.epoch
        result = yield* this.examine(connection)
        if (result === "goesOn" || moves !== position.moves || this.isReached) return
      } while (!epochs.isLasting(epoch))
      // The backlog of a non-durable subscription lacks the nacked messages from before its last subscribe.
      if (position.passesUnsettled && redelivery.hasNacks) return
      this.reachedAt = moves
      this.error = result === "ended" ? undefined : result
      buffer.onReadEnd()
      onEnded()
    }))
  }

  /** Whether the subscription has a backlog: by the broker's positions if it has named both, and otherwise by its statistics. */
  protected showsBacklog(connection: Connection, answer?: Last): Answer<boolean> {
    return answer?.mark !== undefined && isEntry(answer.last)
      ? Effect.succeed(isBefore(answer.mark, answer.last))
      : Effect.map(this.deps.subscription.view(connection), ({ backlog }) => backlog > 0)
  }
}
