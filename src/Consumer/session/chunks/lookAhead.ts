/**
 * Finds the next chunk of a streamed message ahead of the subscription. The application needs that when other messages fill the
 * queue before the chunk, because it takes those only after this stream.
 */
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import { isChunk } from "../../../Chunking/reducer.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { StoredEntry } from "../../../Client/inquiry/readEntries.ts"
import { tagSize } from "../../../Encryption/cipher.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import type { StoredChunk } from "../../messages/storedChunk.ts"
import { SessionComponent } from "../sessionComponent.ts"
import * as Limits from "./limits.ts"
import type { StoredChunks } from "./storedChunks.ts"

const { endMillis, maxEnds, maxKnownChunks } = Limits.lookAhead

/** The chunks in a stretch of the topic. All streams share it, or each of many overlapping messages would read all the others. */
interface Index {
  readonly after: EntryId
  until: EntryId
  readonly byUuid: Map<string, Array<StoredChunk>>
  size: number
}

const note = (index: Index, { content, id }: StoredEntry): StoredChunk | undefined => {
  index.until = id
  if (content === undefined || !isChunk(content.metadata)) return undefined
  const { metadata, payload } = content
  const size = payload.length - (metadata.encryptionKeys.length > 0 ? tagSize : 0)
  const chunk = { entry: id, size, metadata: Object.assign(metadata, { encryptionKeys: [], properties: [] }) }
  if (!index.byUuid.has(metadata.uuid)) index.byUuid.set(metadata.uuid, [])
  index.byUuid.get(metadata.uuid)!.push(chunk)
  index.size++
  return chunk
}

export class LookAhead extends SessionComponent<{ readonly stored: StoredChunks }> {
  private index: Index | undefined
  /** The topic's last entry at earlier times, the oldest first. */
  private readonly ends: Array<{ readonly last: EntryId; readonly at: number }> = []
  private askedAt = -Infinity
  private readonly lock = Semaphore.makeUnsafe(1)

  /** The first chunk of a message after an entry. Without one, the position up to which the topic has none. */
  nextChunk(uuid: string, after: EntryId, last: EntryId): Answer<StoredChunk | EntryId> {
    return this.lock.withPermit(Effect.gen({ self: this }, function*() {
      while (true) {
        if (this.index === undefined || isBefore(after, this.index.after) || isBefore(this.index.until, after)) {
          this.index = { after, until: after, byUuid: new Map(), size: 0 }
        }
        const { index } = this
        const known = index.byUuid.get(uuid)?.find(({ entry }) => isBefore(after, entry))
        if (known !== undefined || !isBefore(index.until, last)) return known ?? index.until
        after = index.until
        if (index.size >= maxKnownChunks) this.index = undefined
        else {
          const isEnough = (stored: StoredEntry) =>
            note(index, stored)?.metadata.uuid === uuid || index.size >= maxKnownChunks
          index.until = yield* this.deps.stored.scan(after, last, isEnough)
        }
      }
    }))
  }

  /** The topic's last entry, if the broker names it. */
  readonly last: Effect.Effect<EntryId | undefined> = Effect.gen({ self: this }, function*() {
    const { subscription, subscription: { connection } } = this.deps
    if (connection === undefined) return undefined
    const { last } = yield* subscription.last(connection)
    this.onEnd(last)
    return last
  }).pipe(Effect.orElseSucceed(() => undefined))

  onEnd(last: EntryId): void {
    const { deps: { timers }, ends } = this
    const latest = ends.at(-1)
    const isNews = latest === undefined || (isBefore(latest.last, last) && timers.now - latest.at >= endMillis)
    if (isNews && ends.push({ last, at: timers.now }) > maxEnds) ends.shift()
  }

  /** Notes how far the topic goes now, for `ageOf`. */
  noteEnd(): void {
    const { timers } = this.deps
    if (timers.now - this.askedAt < endMillis) return
    this.askedAt = timers.now
    timers.runUntilStopped(Effect.asVoid(this.last))
  }

  /** For how long an entry has been stored at least. */
  ageOf(entry: EntryId): number {
    const { now } = this.deps.timers
    return now - (this.ends.find(({ last }) => !isBefore(last, entry))?.at ?? now)
  }
}
