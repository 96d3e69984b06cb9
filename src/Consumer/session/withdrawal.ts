/**
 * Decides when a session *withdraws* from the work of its ordered loops, because a peer may have its messages, or the broker may deliver
 * earlier ones again. The manual calls that starting over.
 *
 * Only what the broker has stored counts afterwards. The handlers of the lost messages are interrupted, and their unconfirmed
 * acknowledgements are forgotten. A late one would let a key end on an older message.
 */
import type { EntryId } from "../../MessageId.ts"
import type { Session } from "../messages/deliveredEntry.ts"
import { handsOverInOrder } from "../settings.ts"
import type { AckSender } from "./acknowledging/ackSender.ts"
import type { Loss } from "./interfaces.ts"
import type { Verdict } from "./position/continuity.ts"
import type { EntryReader } from "./receiving/entryReader.ts"
import { SessionComponent } from "./sessionComponent.ts"

interface Deps {
  readonly ackSender: AckSender
  readonly entryReader: Pick<EntryReader, "hasUnorderedBatches">
  readonly session: Session
}

export class Withdrawal extends SessionComponent<Deps> {
  private readonly hasPeers = handsOverInOrder(this.settings.subscribe)

  /** Key_Shared gives a consumer's keys to its peers at once, also if the session has closed that consumer itself. */
  onSubscribing(): void {
    const { subscription } = this.deps
    if (this.hasPeers && !this.settings.singleActive && !subscription.wasCutOff) this.withdraw("possible")
  }

  /** Called after a subscribe, before the session acts on the verdict. `mark` is the broker's mark-delete position. */
  onLocated(verdict: Verdict, mark: EntryId | undefined, wasCutOff: boolean): void {
    const { ackSender } = this.deps
    if (wasCutOff && this.hasPeers) return
    // A hold pins the mark-delete position, so it doesn't show whether a crash has cost the acknowledgements behind it.
    const mayHaveLostAcks = wasCutOff && ackSender.hasConfirmedAfter(mark)
    // A half-done batch comes again as a whole, so the later messages of its keys must too.
    const repeatsBatch = verdict === "maybeReset" && ackSender.duplicates.hadHalfDone
    if (verdict === "reset" || mayHaveLostAcks || repeatsBatch) this.withdraw("possible")
  }

  /** Call it after the epoch has ended. `BrokerEvents` does so as soon as a Failover or Key_Shared consumer is cut off or passive. */
  withdraw(loss: Loss): void {
    const { ackSender, consumer: { holds }, entryReader, session } = this.deps
    holds.withdraw(session, loss)
    // No acknowledgement waits behind such a batch, so a forgotten one would bring its message back without the later ones of its key.
    if (!entryReader.hasUnorderedBatches) ackSender.withdraw(loss === "possible")
  }
}
