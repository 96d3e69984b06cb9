/**
 * Lets a session's peers have its messages while the last handlers of its consumer end. A permit can't be taken back, so the broker may
 * send an entry here again. That one stays, because each request raises its redelivery count.
 */
import { keyOf } from "../../../MessageId.ts"
import { allOf, type Session } from "../../messages/deliveredEntry.ts"
import { type Queued, unpack } from "../../queue/queued.ts"
import type { FlowControl } from "../flow/flowControl.ts"
import { SessionComponent } from "../sessionComponent.ts"
import type { Redelivery } from "./redelivery.ts"

interface Deps {
  readonly permits: FlowControl
  readonly redelivery: Redelivery
  readonly session: Session
}

export class Drain extends SessionComponent<Deps> {
  private readonly givenBack = new Set<string>()

  /** Gives back each queued entry of which nothing was begun. Chunks stay, because a request for them can stall a Shared subscription. */
  giveBackQueued(): void {
    const { deps: { consumer: { queue }, permits, redelivery, session }, givenBack } = this
    const isLeaving = ({ received }: Queued) =>
      received.takenAs === 0 && received.chunk === undefined && received.isOfCurrentEpoch &&
      !givenBack.has(keyOf(received.entries[0]))
    const { leaving = [], staying = [] } = Object.groupBy(
      queue.clear(session),
      (queued) => isLeaving(queued) ? "leaving" : "staying"
    )
    queue.offer(staying)
    const messages = unpack(leaving)
    for (const message of messages) permits.giveBack(message.permits, message.chargedBytes)
    const entries = [...new Set(messages.map(({ received }) => received))]
    for (const received of entries) {
      givenBack.add(keyOf(received.entries[0]))
      received.onRedelivered()
    }
    redelivery.redeliver(entries.flatMap(allOf))
  }
}
