/**
 * What a stopping loop still takes: in each partition the messages up to its last begun batch. A broker may forget a half-done batch, and
 * the earlier messages must come too, because those of the batch may wait for them.
 */
import { acknowledgesPartsByDefault } from "../../../Client/brokerVersion.ts"
import type { Envelope } from "../../../Message.ts"
import { type EntryId, further } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { countAcknowledged } from "../../messages/ackedBatch.ts"
import type { DeliveredEntry, Session } from "../../messages/deliveredEntry.ts"
import type { ConsumerSession } from "../../session/interfaces.ts"

/** With `batchIndexAck` the broker knows each acknowledged message. But an older one may ignore that, and doesn't say so. */
const mayRepeatBatches = ({ settings, state: { connection } }: ConsumerSession): boolean =>
  !settings.batchIndexAck || connection === undefined || !acknowledgesPartsByDefault(connection.serverVersion)

const halfDoneOf = (session: ConsumerSession) => mayRepeatBatches(session) ? session.settling.halfDone() : []

/** The acknowledged messages that the broker may deliver again. */
export const countHalfDone = (sessions: ReadonlyArray<ConsumerSession>): number =>
  sessions.flatMap(halfDoneOf).reduce((sum, { acked }) => sum + countAcknowledged(acked), 0)

/** Gives the test for an entry. `inHand` are the messages that workers have. */
export const upToBegunBatches = (
  sessions: ReadonlyArray<ConsumerSession>,
  inHand: ReadonlyArray<Envelope>
): (received: DeliveredEntry) => boolean => {
  const last = new Map<Session, EntryId>()
  const note = (session: Session, entry: EntryId) => last.set(session, further(last.get(session), entry))
  for (const session of sessions) for (const { entry } of halfDoneOf(session)) note(session, entry)
  for (const { received: { batchSize, entries, session } } of inHand) {
    if (batchSize > 1 && mayRepeatBatches(session as ConsumerSession)) note(session, entries[0])
  }
  return ({ entries, session }) => last.has(session) && !isBefore(last.get(session)!, entries[0])
}
