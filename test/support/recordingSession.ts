/**
 * A session for tests of `DeliveredEntry` alone. It writes down what it is asked for, and a test moves its epoch.
 */
import { partOf } from "../../src/Client/parts.ts"
import type { DeliveredEntry, Session } from "../../src/Consumer/messages/deliveredEntry.ts"
import { DeliveryList, DeliveryLog } from "../../src/Consumer/messages/deliveryLog.ts"
import { Outstanding } from "../../src/Consumer/messages/outstanding.ts"
import { AckedDuplicates } from "../../src/Consumer/session/acknowledging/ackedDuplicates.ts"
import { ClusterHistory } from "../../src/Consumer/session/position/clusterHistory.ts"
import { ReceiveStats } from "../../src/Consumer/stats.ts"
import { lastOf } from "../../src/MessageId.ts"

export const recordingSession = (topic = "persistent://public/default/t") => {
  const calls: Array<string> = []
  const duplicates = new AckedDuplicates(true)
  const record = (call: string) => (received: DeliveredEntry) =>
    void calls.push(`${call} ${received.entries.map(({ entryId }) => entryId).join("+")}`)
  const isCovered = ({ entries }: DeliveredEntry) => duplicates.isDone(lastOf(entries))
  const session: Session & { epoch: number; movedAt: number } = {
    epoch: 0,
    movedAt: 0,
    onGivenUp: () => {},
    get revision() {
      return this.epoch + this.movedAt + duplicates.revision
    },
    stats: new ReceiveStats(),
    settings: { ...partOf(topic), singleActive: false },
    schemas: { sourceOf: () => ({ answer: {} }) } as never,
    acks: {
      ackGuard: undefined,
      onTakenInOrder: () => {},
      acknowledge: record("ack"),
      acknowledgePart: ({ ackSet }) => void calls.push(`left ${(ackSet[0].low >>> 0).toString(2)}`),
      acknowledgeAgain: record("confirm"),
      acknowledgeUpTo: (entry) => {
        duplicates.onDoneUpTo(entry, [])
        return void calls.push(`upTo ${entry.entryId}`)
      },
      ackedOf: ({ batchSize, entries }) => duplicates.batchOf(entries[0], batchSize),
      isCovered,
      isCoveredCumulatively: isCovered,
      mayRepeat: () => session.epoch > 0
    },
    records: { find: () => undefined, countAttempt: () => {}, endPauses: () => {} } as never,
    redelivery: {
      nack: record("nack"),
      startAckTimeout: record("timer"),
      timeOut: () => {},
      isDeclined: () => false
    },
    delivered: new DeliveryList({
      log: new DeliveryLog({ seconds: 0 }),
      part: partOf(topic),
      needsSettling: true,
      isCovered: () => false
    }),
    outstanding: new Outstanding(),
    position: {
      history: new ClusterHistory(),
      get epoch() {
        return session.epoch
      },
      standingOf: (epoch) => epoch < session.movedAt ? "void" : epoch === session.epoch ? "ours" : "repeated",
      isCurrent: (epoch) => epoch === session.epoch,
      moves: 0,
      isBeforeReset: () => false,
      onPutBack: () => {}
    },
    chunks: { onWhole: () => {} },
    onUnread: () => {},
    onTaken: () => {},
    holds: { keeps: () => false } as never,
    returns: { giveBack: () => {} },
    flow: { isSeeking: false },
    canReadAgain: false,
    resubscribe: () => {}
  }
  return { calls, session }
}
