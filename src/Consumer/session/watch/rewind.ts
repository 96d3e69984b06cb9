/**
 * If the first Shared or Key_Shared consumer subscribes while Pulsar 4 reads entries for those that have left, the broker goes back to their
 * other messages only at the topic's next one (`missesRewinds`). No permit helps then, but the resubscribe of a lone consumer does.
 *
 * A slow peer on a quiet topic looks the same. So a subscribe causes at most one resubscribe, and only if nothing else explains the silence.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { Probed } from "../../../Client/inquiry/probe.ts"
import { comparePositions, type EntryId } from "../../../MessageId.ts"
import { SessionComponent } from "../sessionComponent.ts"

/** How long after its time a delayed message may still be on its way. */
const lateMillis = 30_000

interface Deps {
  readonly isShared: boolean
  /** Reads the entry after the mark-delete position. */
  readonly probeOldest: (connection: Connection, mark: EntryId) => Answer<Probed>
}

interface Suspicion {
  /** The topic's last entry at the subscribe. A later one would have ended the stall. */
  readonly last: EntryId
  /** The mark-delete position at which the oldest entry was read. */
  mark?: EntryId
}

export class Rewind extends SessionComponent<Deps> {
  private suspicion: Suspicion | undefined
  private cutOffs: number | undefined

  onSubscribed(serverVersion: string): void {
    const { beganAtEnd, cutOffs, lastAtStart: last } = this.deps.subscription
    // A resubscribe that the session has made itself is the cure already.
    const mayBeMissed = this.cutOffs !== cutOffs && !beganAtEnd && BrokerVersion.missesRewinds(serverVersion)
    this.suspicion = mayBeMissed && last !== undefined ? { last } : undefined
    this.cutOffs = cutOffs
  }

  /** For a consumer that holds nothing, and has prompted the broker in vain. */
  isLikelyMissed(connection: Connection, last: EntryId, mark: EntryId): Answer<boolean> {
    return Effect.gen({ self: this }, function*() {
      const { deps: { isShared, probeOldest }, suspicion } = this
      if (suspicion === undefined) return false
      // A broker that has delivered the oldest message has gone back to it.
      const hasMoved = comparePositions(suspicion.last, last) !== 0 ||
        comparePositions(suspicion.mark ??= mark, mark) !== 0
      const oldest = hasMoved ? undefined : yield* Effect.orElseSucceed(probeOldest(connection, mark), () => undefined)
      // A resubscribe would delay the rescue, which delivers a chunked message anyway.
      if (typeof oldest === "object" && (oldest.uuid === "" || !isShared)) {
        return oldest.deliverAt === 0 || (yield* Clock.currentTimeMillis) >= oldest.deliverAt + lateMillis
      }
      this.suspicion = undefined
      return false
    })
  }
}
