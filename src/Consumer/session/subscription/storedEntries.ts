/**
 * Finds stored entries with temporary subscriptions, where the broker's own answers are wrong: on segments, and on terminated topics that
 * were loaded again. These faults were seen on Pulsar 5.0.1.
 */
import * as Effect from "effect/Effect"
import * as BrokerVersion from "../../../Client/brokerVersion.ts"
import type { Connection } from "../../../Client/connection.ts"
import { before, earliest, type EntryId, fromProto, isEntry, MessageId } from "../../../MessageId.ts"
import { CommandType } from "../../../Protocol/frame.ts"
import * as Uint64 from "../../../Protocol/uint64.ts"
import { isEnd } from "../../position.ts"
import { isBefore } from "../position/continuity.ts"
import { deaf, probe, type Subject, subscribeFor } from "./probe.ts"

export interface Asker {
  readonly connection: Connection
  readonly settings: Subject & { readonly partition: number; readonly segment: number }
  readonly nextConsumerId: () => number
}

/** The mark-delete position of a new subscription, by default at the end. The broker moves a ledger's start to the entry before it. */
const markOf = Effect.fnUntraced(function*({ connection, nextConsumerId, settings }: Asker, after?: EntryId) {
  const consumerId = nextConsumerId()
  yield* subscribeFor(connection, settings, { after, consumerId, purpose: "end" }, deaf)
  const { getLastMessageIdResponse: answer } = yield* connection.request(
    "lastMessageIds",
    settings.topic,
    (requestId) => ({ type: CommandType.GET_LAST_MESSAGE_ID, getLastMessageId: { consumerId, requestId } })
  )
  return fromProto(answer!.consumerMarkDeletePosition ?? answer!.lastMessageId, settings.partition, settings.segment)
}, Effect.scoped)

const backlogAfter = Effect.fnUntraced(function*({ connection, nextConsumerId, settings }: Asker, after: EntryId) {
  const consumerId = nextConsumerId()
  yield* subscribeFor(connection, settings, { after, consumerId, purpose: "end" }, deaf)
  const { consumerStatsResponse: stats } = yield* connection.request(
    "consumerStats",
    settings.topic,
    (requestId) => ({ type: CommandType.CONSUMER_STATS, consumerStats: { consumerId, requestId } })
  )
  return Uint64.toNumber(stats!.msgBacklog)
}, Effect.scoped)

/**
 * Skips ahead by the backlog, which leads to the last entry if that is in the same ledger, and otherwise into the next ledger. The backlog
 * counts markers and aborted messages, which never arrive, so a skip that finds nothing is halved.
 */
const lastByBacklog = Effect.fnUntraced(function*(asker: Asker, end: MessageId) {
  let last = earliest
  for (let reach = Infinity, backlog; (backlog = yield* backlogAfter(asker, last)) > 0;) {
    const skipped = isEntry(last) ? Math.min(backlog - 1, reach) : 0
    const heard = yield* entryAfter(asker, { ledgerId: last.ledgerId, entryId: last.entryId + BigInt(skipped) })
    if (heard === "closed") continue
    if (typeof heard === "object" && heard.ledgerId < end.ledgerId) {
      last = new MessageId(heard.ledgerId, heard.entryId, asker.settings.partition)
    } else if (skipped > 0) reach = Math.floor(skipped / 2)
    else break
  }
  return last
})

/** The last entry of a topic that ends with the start of a ledger. */
const lastBefore = (asker: Asker, end: MessageId) =>
  isEnd(end)
    ? Effect.succeed(end)
    : BrokerVersion.movesMarksToEntries(asker.connection.serverVersion)
    ? markOf(asker, end)
    : lastByBacklog(asker, end)

/** The last stored entry, committed or not. With transactions on, a broker gives as a segment's last id what it was at the load. */
export const lastStored = (asker: Asker) =>
  Effect.flatMap(markOf(asker), (end) => isEntry(end) ? Effect.succeed(end) : lastBefore(asker, end))

export interface HiddenLast {
  readonly last: MessageId
  /** Whether that entry never arrives, such as a transaction's marker. */
  readonly isMarker: boolean
}

/**
 * A topic that was terminated with nothing in its newest ledger, as when idle since an unload, has lost its last id. The broker names
 * none, or the last compacted message. This finds the real one, if that is later than the `named` one.
 */
export const findHiddenLast = Effect.fnUntraced(function*(asker: Asker, named: MessageId, readCompacted: boolean) {
  const end = yield* markOf(asker)
  const last = isEntry(end) ? undefined : yield* lastBefore(asker, end)
  if (last === undefined || !isEntry(last) || !isBefore(named, last)) return undefined
  const heard = yield* entryAfter(asker, before(last), readCompacted)
  // Compaction has removed that entry, so the broker was right.
  if (heard === "nothing" && readCompacted) return undefined
  const size = typeof heard === "object" ? heard.messages : 1
  const hidden: HiddenLast = {
    last: size > 1 ? new MessageId(last.ledgerId, last.entryId, last.partition, size - 1) : last,
    isMarker: typeof heard !== "object"
  }
  return hidden
})

const entryAfter = ({ connection, nextConsumerId, settings }: Asker, after: EntryId, readCompacted?: boolean) =>
  probe(connection, settings, {
    after,
    consumerId: nextConsumerId(),
    listenFor: "3 seconds",
    purpose: "end",
    readCompacted
  })

/**
 * The last entry before a time in the last ledger of a sealed segment, which a broker's seek takes for empty. Undefined if the time is
 * earlier than that ledger. An entry that doesn't arrive counts as later, so in doubt the result is too early.
 */
export const lastEntryBefore = Effect.fnUntraced(function*(asker: Asker, millis: number) {
  const last = yield* lastStored(asker)
  if (!isEntry(last)) return undefined
  const { ledgerId } = last
  // The entries up to `early` are before the time, and those from `late` on are not. Most segments lie wholly on one side.
  let [early, late] = [-1n, last.entryId + 1n]
  for (const guesses = [0n, last.entryId]; late - early > 1n;) {
    const entryId = guesses.shift() ?? (early + late) / 2n
    const heard = yield* entryAfter(asker, before({ ledgerId, entryId }))
    if (typeof heard === "object" && heard.publishTime < millis) early = heard.entryId
    else late = entryId
  }
  return early < 0n ? undefined : { ledgerId, entryId: early }
})
