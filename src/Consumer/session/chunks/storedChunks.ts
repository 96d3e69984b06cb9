/**
 * Reads a session's entries from the topic beside its subscription, and knows whether the broker allows that. It acknowledges and
 * redelivers nothing.
 */
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import * as ChunkSplitter from "../../../Chunking/chunkSplitter.ts"
import { isChunk } from "../../../Chunking/reducer.ts"
import { isTopicFull } from "../../../Client/connection/serverError.ts"
import { type Answer, orUnknown } from "../../../Client/inquiry/answer.ts"
import { readEntries, type StoredEntry } from "../../../Client/inquiry/readEntries.ts"
import type { Asker } from "../../../Client/inquiry/temporarySubscription.ts"
import { hasRoomFor, makeWayMillis } from "../../../Client/inquiry/topicLimits.ts"
import { compareEntries, type EntryId, keyOf } from "../../../MessageId.ts"
import { isBefore, next } from "../../../MessageId/entryOrder.ts"
import type { Entry } from "../../../Protocol/frame.ts"
import type { MessageMetadata } from "../../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../../Protocol/uint64.ts"
import type { StoredChunk } from "../../messages/storedChunk.ts"
import { SessionComponent } from "../sessionComponent.ts"
import * as Limits from "./limits.ts"

interface Deps {
  /** Succeeds with undefined if the entry can't be decrypted. */
  readonly decrypt: (entry: Entry) => Effect.Effect<Uint8Array | undefined>
}

export type Found = StoredEntry & { readonly content: Entry }

const { fullMillis, maxRefusals, maxSubscriptions, refusedMillis, retryMillis, runBytes } = Limits.rereading

const runsOf = <A extends StoredChunk>(chunks: ReadonlyArray<A>): ReadonlyArray<ReadonlyArray<A>> => {
  const runs: Array<Array<A>> = []
  let bytes = Infinity
  for (const chunk of chunks.toSorted((a, b) => compareEntries(a.entry, b.entry))) {
    if (bytes >= runBytes || compareEntries(next(runs.at(-1)!.at(-1)!.entry), chunk.entry) !== 0) {
      runs.push([])
      bytes = 0
    }
    runs.at(-1)!.push(chunk)
    bytes += chunk.size
  }
  return runs
}

/** An id can name another entry after a topic was recreated, or on another cluster. */
const isSame = (a: MessageMetadata, b: MessageMetadata): boolean =>
  a.uuid === b.uuid && a.chunkId === b.chunkId && Uint64.toNumber(a.publishTime) === Uint64.toNumber(b.publishTime)

export class StoredChunks extends SessionComponent<Deps> {
  /** Wakes its waiters at each refusal, so that they close the temporary subscriptions that they can do without. */
  readonly refusal = Latch.makeUnsafe()
  private refusedAt: number | undefined
  /** A topic's limit of consumers may allow only one temporary subscription. */
  private isCrowded = false
  private hasWarnedOfLimit = false
  /** The first entry that the last failed reading has not found. */
  private missed: string | undefined

  /** Whether entries can be read again, as far as the session knows. */
  get isAvailable(): boolean {
    const { refusedAt } = this
    return this.settings.isPersistent && (refusedAt === undefined || this.deps.timers.now - refusedAt > refusedMillis)
  }

  /** Reads the decrypted payloads of chunks, in any order. Succeeds with whether `use` has got them all. */
  readPayloads<A extends StoredChunk>(
    chunks: ReadonlyArray<A>,
    use: (chunk: A, payload: Uint8Array) => void
  ): Effect.Effect<boolean> {
    const runs = runsOf(chunks)
    const bytesEach = chunks.reduce((sum, { size }) => sum + size, 1) / runs.length
    const concurrency = Math.min(maxSubscriptions, Math.max(2, Math.floor(runBytes / bytesEach)))
    return this.read(chunks, concurrency, (chunk, found) =>
      Effect.map(this.payloadOf(chunk, found), (payload) => {
        if (payload?.length !== chunk.size) return false
        use(chunk, payload)
        return true
      }))
  }

  /** The payload of an entry that was found again. It is decrypted if it was so the first time. */
  payloadOf({ metadata }: StoredChunk, { content }: Found): Effect.Effect<Uint8Array | undefined> {
    const isOpened = content.metadata.encryptionKeys.length > 0 && metadata.encryptionKeys.length === 0
    return isOpened ? this.deps.decrypt(content) : Effect.succeed(content.payload)
  }

  /** Reads entries by their ids, through reconnects. Succeeds with whether all were found, and `use` has accepted them. */
  read<A extends StoredChunk>(
    chunks: ReadonlyArray<A>,
    concurrency: number,
    use: (chunk: A, found: Found) => Effect.Effect<boolean>
  ): Effect.Effect<boolean> {
    const left = new Set(chunks)
    const readRun = Effect.fnUntraced(function*(asker: Asker, run: ReadonlyArray<A>, readCompacted: boolean) {
      const found = new Map<string, StoredEntry>()
      const stretch = {
        from: run[0].entry,
        until: run.at(-1)!.entry,
        count: run.length,
        purpose: "chunks",
        readCompacted
      }
      yield* readEntries(asker, stretch, (stored) => found.set(keyOf(stored.id), stored).size === run.length)
      for (const chunk of run) {
        const stored = found.get(keyOf(chunk.entry))
        if (stored?.content === undefined || !isSame(stored.content.metadata, chunk.metadata)) continue
        if (yield* use(chunk, { ...stored, content: stored.content })) left.delete(chunk)
      }
    })
    const readLeft = (readCompacted: boolean) =>
      this.insist((asker) =>
        Effect.forEach(runsOf([...left]), (run) => readRun(asker, run, readCompacted), {
          concurrency: this.isCrowded ? 1 : concurrency,
          discard: true
        })
      ).pipe(Effect.retry({
        while: ({ error: { reason } }) => {
          if (reason._tag !== "TimeoutError") return false
          this.warnOfDoubt(
            "a request for the stored chunks of a message",
            `${reason.message}; later messages wait while the consumer tries again`
          )
          return true
        }
      }))
    return Effect.gen({ self: this }, function*() {
      yield* readLeft(false)
      if (left.size > 0 && this.deps.position.readsCompacted) yield* readLeft(true)
      if (left.size === 0) return true
      // A deleted entry isn't redelivered. So one that is missed twice is hidden only from temporary subscriptions.
      const [{ entry }] = left
      if (this.missed === keyOf(entry)) this.refuse(`entry ${keyOf(entry)} doesn't arrive, or can't be decrypted`)
      this.missed = keyOf(entry)
      return false
    }).pipe(Effect.orElseSucceed(() => false))
  }

  /** Like `readEntries`, for a caller that keeps no payload. With `isGuess` no chunk is known to need it, so a refusal only fails. */
  scan(after: EntryId, until: EntryId, visit: (stored: StoredEntry) => boolean, isGuess = false): Answer<EntryId> {
    const reading = (asker: Asker) =>
      !isBefore(after, until) ?
        Effect.succeed(after) :
        readEntries(asker, { from: next(after), until, purpose: "probe" }, (stored) => {
          const { content } = stored
          after = stored.id
          if (content !== undefined && isChunk(content.metadata)) ChunkSplitter.restore(content.metadata)
          const isEnough = visit(stored)
          if (content !== undefined) asker.connection.recycle(content.payload)
          return isEnough
        })
    return this.insist(reading, isGuess)
  }

  /** Repeats a reading after a reconnect, and a few times after a refusal. */
  private insist<A>(reading: (asker: Asker) => Answer<A>, isGuess = false): Answer<A> {
    return Effect.gen({ self: this }, function*() {
      const { consumer: { memory }, subscription } = this.deps
      for (let refusals = 0;;) {
        const connection = yield* orUnknown(subscription.positioned)
        const lost = Effect.as(subscription.sessionState.untilLost(), true)
        const result = yield* Effect.result(reading(subscription.askerOn(connection)))
        memory.waitsOnFullTopic ||= result._tag === "Success"
        if (result._tag === "Success") return result.success
        if (result.failure.isRefused) yield* this.refusal.release
        // A broker that unloads the topic answers with all kinds of errors.
        if (yield* Effect.raceFirst(lost, Effect.as(Effect.sleep(retryMillis), false))) {
          yield* Effect.yieldNow
          continue
        }
        const { failure, failure: { error: { reason } } } = result
        this.isCrowded = true
        if (!failure.isRefused) return yield* Effect.fail(failure)
        const isFull = isTopicFull(failure.error)
        const isPatient = isFull && memory.waitsOnFullTopic && !isGuess
        const most = isPatient ? makeWayMillis / retryMillis : maxRefusals[failure.isFinal ? "final" : "retryable"]
        if (++refusals >= most) {
          if (!isGuess) this.refuse(reason.message, isFull)
          return yield* Effect.fail(failure)
        }
      }
    })
  }

  onNearLimit(): void {
    if (this.hasWarnedOfLimit) return
    this.hasWarnedOfLimit = true
    this.warn(
      "topic_near_limit",
      "the topic is near its limit of consumers or subscriptions, to which the temporary subscriptions of " +
        `${this.settings.subscribe.subscription} count. So a slow stream can hold up other handlers, a rescue may not work, and ` +
        `a joining consumer can be refused. Allow at least ${2 * Limits.sparePlaces} more than your applications need`
    )
  }

  /** Ends a refusal as soon as the topic's limits allow a rescue, because a deploy can fill it just after a kill. */
  private awaitRoom(): Effect.Effect<void> {
    return Effect.gen({ self: this }, function*() {
      const { subscription } = this.deps
      const ask = Effect.flatMap(
        subscription.positioned,
        (connection) => hasRoomFor(2, subscription.askerOn(connection))
      )
      for (const since = this.refusedAt; this.refusedAt === since && !this.isAvailable;) {
        if (yield* Effect.delay(Effect.orElseSucceed(ask, () => false), fullMillis)) this.refusedAt = undefined
      }
    })
  }

  private refuse(why: string, isFull = false): void {
    if (isFull) this.deps.consumer.memory.waitsOnFullTopic = false
    if (!this.isAvailable) return
    this.refusedAt = this.deps.timers.now
    if (isFull) this.deps.timers.runUntilStopped(this.awaitRoom())
    this.warn(
      "chunks_not_reread",
      `subscription ${this.settings.subscribe.subscription} can't read chunks or large messages again with a temporary subscription (${why}). ` +
        "So a chunked message without room is redelivered, which can change the order and raise redelivery counts, and a reader fails. " +
        "Large messages that wait stay in memory, and can stop other keys. Allow further Exclusive subscriptions, or raise " +
        "chunks.maxPendingChunkedMessages and chunks.maxPendingChunkBytes for the first, and maxReceiveBytes for the second"
    )
  }
}
