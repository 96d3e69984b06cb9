/**
 * The probable mistakes that a producer can see in its sends and their receipts. Each is logged once.
 */
import type * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import { shownNameOf } from "../Client/parts.ts"
import type { Internals } from "../PulsarClient.ts"
import type { Code } from "../Warnings/codes.ts"
import { Once } from "../Warnings/once.ts"
import { timeUnitText } from "../Warnings/timeUnit.ts"
import type { Checked } from "./options.ts"
import type { Fields } from "./pipeline/pendingSend.ts"
import type { ProducerSession } from "./session.ts"
import type { News } from "./stats.ts"

/** True for the producers of a consumer's dead letters and retry messages. */
export const WritesLetters = Context.Reference("effect-pulsar/Producer/WritesLetters", { defaultValue: () => false })

export class SendTraps {
  private readonly settings: Checked
  private readonly internals: Internals
  private readonly clock: Clock.Clock
  private readonly once: Once
  private hasKeys = false
  private hasOwnIds = false
  /** Whether the application has got a `lastSequenceId` that may be below that of a partition. */
  hasGivenIncompleteId = false

  constructor(
    settings: Checked,
    internals: Internals,
    clock: Clock.Clock,
    context: Context.Context<never>
  ) {
    this.settings = settings
    this.internals = internals
    this.clock = clock
    this.once = new Once(internals.traps, settings.topic, context)
  }

  /** Called for each message that has send options or a key. */
  onFields({ eventTime, orderingKey, partitionKey, sequenceId }: Fields): void {
    if ((partitionKey ?? orderingKey) !== undefined) this.hasKeys = true
    if (eventTime !== undefined) this.onEventTime(eventTime)
    if (sequenceId !== undefined) this.hasOwnIds = true
  }

  onLastSequenceId(sessions: ReadonlyArray<ProducerSession>): void {
    const { initialSequenceId, lazyPartitions, name } = this.settings
    if (name === undefined || !lazyPartitions || !sessions.some(({ pipeline }) => pipeline.isHeld)) return
    // With `initialSequenceId`, opening a partition would not change the id.
    if (initialSequenceId !== undefined) return
    this.hasGivenIncompleteId = true
    this.warn(
      "sequence_id_of_open_partitions",
      "lastSequenceId leaves out the partitions that are not open yet, so sends with their own sequenceId are refused " +
        "from now on; to go on from this id, leave out lazyPartitions"
    )
  }

  onPartAdded(): void {
    if (!this.hasKeys || typeof this.settings.routing === "function") return
    this.warn(
      "keys_moved",
      "the topic has new partitions, so keys move, and their new messages can overtake their backlog; " +
        "where the order matters, let consumers catch up before you add partitions"
    )
  }

  onNews({ pipeline, settings }: ProducerSession, news: News): void {
    switch (news) {
      case "firstReceipt":
        return void this.internals.traps.sentTo.set(shownNameOf(settings), true)
      case "duplicate": {
        if (!this.hasOwnIds || !pipeline.sequenceIds.hasGoneBack || this.once.isDone("sequence_id_not_rising")) return
        // After a failure, a repeated id is a retry.
        for (const count of pipeline.stats.failures.values()) if (count > 0) return
        return this.warn(
          "sequence_id_not_rising",
          "a sequenceId was not above the one before, so deduplication has dropped its message, and the send has " +
            "succeeded; unless that was a repeat, give rising ids or leave the option out"
        )
      }
      case "storedOutOfOrder":
        if (!this.hasOwnIds || !pipeline.sequenceIds.hasGoneBack || !settings.isPersistent) return
        return this.warn(
          "deduplication_off",
          "the broker has stored a message whose sequenceId was not above an earlier one, so it doesn't deduplicate this " +
            "topic; switch on the deduplication policy of the namespace or topic, and give the producer a name"
        )
    }
  }

  /** An event may be from 1970, so this is only a suspicion. */
  private onEventTime(eventTime: number): void {
    const text = timeUnitText("eventTime", eventTime, this.clock.currentTimeMillisUnsafe())
    if (text !== undefined) this.warn("time_in_other_unit", text)
  }

  private warn(code: Code, text: string): void {
    this.once.warn(code, this.settings.topic, text)
  }
}
