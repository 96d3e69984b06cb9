/**
 * Finds the chunked messages that ids of single chunks name, for `skip --id`. No reader delivers one that lacks chunks, so this reads the
 * subscription's unacknowledged entries. Only the end of the backlog proves that a message is unfinished.
 */
import * as Effect from "effect/Effect"
import { keyOf, MessageId } from "../../MessageId.ts"
import { byClient, readRanges } from "../../PulsarAdmin/backlog/sources.ts"
import { type Chunks, type Entry, Tally } from "../../PulsarAdmin/backlog/tally.ts"
import { countBefore, entryAt, locate, unacknowledgedOf } from "../../PulsarAdmin/storage.ts"
import { PulsarClient } from "../../PulsarClient.ts"
import * as TopicName from "../../TopicName.ts"
import { type Backlog, hasOpenTransaction, transactionWarning } from "./backlog.ts"

export interface Named {
  readonly chunks: Chunks
  readonly isBroken: boolean
  /** An id with all the entries. */
  readonly messageId: MessageId
}

/** How many entries after a tail's last chunk are searched for a first chunk that was stored out of order. */
const entriesPastTail = 1000

const clip = (ranges: ReturnType<typeof unacknowledgedOf>, start: number, end: number) =>
  ranges.map(([from, to]) => [Math.max(from, start), Math.min(to, end)] as const).filter(([from, to]) => from < to)

/** The result has the ids of unacknowledged chunks. Of a whole message, only those of the first and the last chunk count. */
export const findChunked = Effect.fnUntraced(function*(backlog: Backlog, topic: string, ids: ReadonlyArray<MessageId>) {
  const { cursors, stats, storages: { [topic]: storage }, subscription } = backlog
  const named = new Map<MessageId, Named>()
  if (cursors[topic] === undefined) return named
  const source = byClient((yield* PulsarClient).internals, topic, subscription)
  const due = unacknowledgedOf(storage, storage.cursors[subscription])

  const wanted = new Map<string, NonNullable<Entry["chunk"]>>()
  for (const id of ids) {
    if (id.firstChunk !== undefined || id.batchIndex >= 0 || locate(storage, id) !== "here") continue
    const index = countBefore(storage, id)
    const probe = readRanges(source, storage, clip(due, index, index + 1), (entry) => {
      if (entry.chunk !== undefined) wanted.set(keyOf(entry.id), entry.chunk)
      return true
    })
    // The reader explains an entry that is damaged, or hidden by a transaction.
    yield* Effect.ignore(Effect.timeout(probe, (yield* PulsarClient).internals.operationTimeout))
  }
  if (wanted.size === 0) return named
  if (hasOpenTransaction(stats.partitions[topic] ?? stats)) yield* transactionWarning

  const uuids = new Set(Array.from(wanted.values(), ({ uuid }) => uuid))
  const starts = ids.filter((id) => wanted.has(keyOf(id))).map((id) =>
    wanted.get(keyOf(id))!.index > 0 ? 0 : countBefore(storage, id)
  )
  const tally = new Tally()
  const found = new Map<string, Chunks>()
  let entriesPast = 0
  const hasEnded = ({ count, indexes, kind }: Chunks) =>
    kind === "whole" || (kind === "tail" && indexes.has(count - 1) && entriesPast > entriesPastTail)
  yield* readRanges(source, storage, clip(due, Math.min(...starts), Infinity), (entry) => {
    const chunks = entry.chunk !== undefined && uuids.has(entry.chunk.uuid) ? tally.add(entry) : undefined
    entriesPast = chunks === undefined ? entriesPast + 1 : 0
    if (chunks !== undefined && wanted.has(keyOf(entry.id))) found.set(keyOf(entry.id), chunks)
    return found.size === wanted.size && [...found.values()].every(hasEnded)
  })

  const broken = new Set(tally.broken)
  for (const id of ids) {
    const chunks = found.get(keyOf(id))
    if (chunks === undefined) continue
    const entries = chunks.entries.map((entry) => entry.id)
    const { entryId, ledgerId } = entries.at(-1)!
    const messageId = new MessageId(ledgerId, entryId, TopicName.partitionIn(topic), -1, 0, entries)
    const isEnd = [entries[0], messageId].some((end) => keyOf(end) === keyOf(id))
    if (isEnd || broken.has(chunks)) named.set(id, { chunks, isBroken: broken.has(chunks), messageId })
  }
  return named
})

/**
 * The unacknowledged entries from this one up to the next that a consumer can read. Chunks of an aborted transaction are such entries, and
 * can block a Shared subscription.
 */
export const findHidden = Effect.fnUntraced(function*(backlog: Backlog, topic: string, id: MessageId) {
  const { cursors, storages: { [topic]: storage }, subscription } = backlog
  if (cursors[topic] === undefined || locate(storage, id) !== "here") return []
  const { internals } = yield* PulsarClient
  const due = unacknowledgedOf(storage, storage.cursors[subscription])
  const start = countBefore(storage, id)
  let end = due.at(-1)?.[1] ?? start
  const reading = readRanges(byClient(internals, topic, subscription), storage, [[start, end]], (entry) => {
    end = countBefore(storage, entry.id)
    return true
  })
  // An open transaction hides entries too, and then the reading doesn't end.
  if (yield* Effect.isFailure(Effect.timeout(reading, internals.operationTimeout))) return []
  return clip(due, start, end).flatMap(([from, to]) =>
    Array.from({ length: to - from }, (_, i) => {
      const { entryId, ledgerId } = entryAt(storage, from + i)!
      return new MessageId(ledgerId, entryId, TopicName.partitionIn(topic))
    })
  )
})

export const describeBroken = ({ chunks: { count, indexes, kind, uuid } }: Named): string =>
  kind === "tail"
    ? `chunked message ${uuid} lacks its first chunk, so no consumer can get it`
    : `chunked message ${uuid} is unfinished, with ${indexes.size} of ${count} chunks; if its producer is still sending it, it is lost`
