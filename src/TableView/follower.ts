/**
 * Keeps a table in sync with its topic.
 *
 * Only a full load reads the compacted topic. The view then follows the uncompacted messages, because compaction
 * removes tombstones. If the broker has trimmed the view's position, or the topic is another one now, the view reloads.
 *
 * A reload drops the keys that it doesn't find only with evidence: the topic is compacted, was deleted, or is on another
 * cluster. Otherwise it keeps them and warns, because a topic without retention loses its messages at any unload.
 */
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Latch from "effect/Latch"
import { isStoreOutage } from "../ClaimCheck/errors.ts"
import { Completion } from "../internal/completion.ts"
import type { Envelope, Message } from "../Message.ts"
import { comparePositions, type EntryId, type MessageId } from "../MessageId.ts"
import * as PulsarError from "../PulsarError.ts"
import type * as Reader from "../Reader.ts"
import { logError, logWarning } from "../Warnings/log.ts"
import { RefusedKeys, type StandIn, type Value } from "./refusedKeys.ts"
import { type Cell, type Table, Unreadable } from "./table.ts"
import { type Signs, ViewPosition } from "./viewPosition.ts"

export class Follower<A> {
  private readonly source: Reader.Internals<Value<A>>
  private readonly table: Table<A>
  private readonly signs: Signs
  private readonly onUndecodable: "skip" | "fail" | undefined
  private refused: RefusedKeys<A>
  private readonly hasRefused = Latch.makeUnsafe()
  private readonly wakeUp = Latch.makeUnsafe()
  private readonly refreshes = new Set<Completion<void, PulsarError.PulsarError>>()
  /**
   * How often the reader had found its position trimmed, or its topic replaced by a deletion or a cluster switch, at the
   * last load. When these counts change, the view reloads.
   */
  private known = { trims: 0, replacements: 0 }
  /**
   * Whether the topic is known to be compacted, because a load has read messages from before the trimmed position. Such
   * a topic loses no keys by trimming, so a key that is missing from it was deleted.
   */
  private isCompacted = false
  /**
   * Whether no load of the present topic has finished without losing its connection. The table may then mix the keys of two
   * topics, because a read of the compacted topic can't detect a recreation.
   */
  private isProvisional = true
  /** How many keys the last load has kept without finding them. */
  private unfound = 0
  /** Whether a reload is due or running. The reader's position then doesn't match the table. */
  private isReloading = false
  private isOver = false
  private hasWarnedOfKeyless = false
  /** The place of each key's newest message, if one that couldn't be decrypted at first can come after later ones. */
  private readonly newest: Map<string, { readonly topic: string; readonly id: MessageId }> | undefined

  constructor(
    source: Reader.Internals<Value<A>>,
    table: Table<A>,
    signs: Signs,
    onUndecodable: Follower<A>["onUndecodable"],
    mayComeLate: boolean
  ) {
    this.newest = mayComeLate ? new Map() : undefined
    this.onUndecodable = onUndecodable
    this.source = source
    this.table = table
    this.signs = signs
    this.refused = new RefusedKeys(source.reader.topic, this.standIn)
    signs.onLocated = () => {
      this.isReloading = this.isOutdated
      this.wakeUp.openUnsafe()
    }
  }

  private get stored(): ReadonlyArray<ViewPosition> {
    return this.source.sessions.map(({ reader }) => reader).filter((it) => it instanceof ViewPosition)
  }

  private get isOutdated(): boolean {
    const { replacements, trims } = this.signs
    return this.isReloading || replacements !== this.known.replacements || trims !== this.known.trims
  }

  private readonly set = (key: string, value: Cell<A> | null): void => {
    this.table.set(key, value)
  }

  private readonly standIn: StandIn = (messageId, why, cause) => {
    if (this.onUndecodable === "skip") return undefined
    const message = `the latest message of a key, ${messageId}, can't be read: ${why}. ` +
      `Send a new value for that key, or set onUndecodable: "skip" to keep its previous one`
    const reason = new PulsarError.DecodeError({ message, cause })
    return new Unreadable(PulsarError.make("read", reason, this.source.reader.topic))
  }

  private isOvertaken({ key, messageId: id, received: { topic } }: Envelope): boolean {
    if (this.newest === undefined || key === undefined) return false
    const newest = this.newest.get(key)
    if (newest?.topic === topic && comparePositions(id, newest.id) < 0) return true
    this.newest.set(key, { topic, id })
    return false
  }

  private read(apply: (message: Envelope, value: Value<A> | Unreadable) => void, toEnd: boolean) {
    const use: typeof apply = (message, value) => this.isOvertaken(message) ? undefined : apply(message, value)
    return this.source.forEach((message: Message<Value<A>>) => use(message, message.value), (unreadable, why) => {
      if (this.onUndecodable === "fail") return false
      const standIn = this.standIn(unreadable.messageId, why, "error" in unreadable ? unreadable.error : undefined)
      if (standIn === undefined) return true
      // A batch that can't be split may have changed any key.
      if (unreadable.batchIndex < 0 && Object.hasOwn(unreadable.raw[0], "numMessagesInBatch")) return false
      use(unreadable, standIn)
      return true
    }, toEnd)
  }

  private readonly apply = ({ key, messageId }: Envelope, value: Value<A> | Unreadable): void => {
    if (key === undefined || this.isReloading) return
    this.refused.apply(key, value, messageId, this.set)
    if (!this.refused.isEmpty) this.hasRefused.openUnsafe()
  }

  /** Runs beside `follow`, so that a slow retry holds up no other key, and retries go on after the topic's end. */
  readonly retryRefused: Effect.Effect<never> = Effect.forever(Effect.gen({ self: this }, function*() {
    if (this.refused.isEmpty) this.hasRefused.closeUnsafe()
    yield* this.hasRefused.await
    yield* Effect.sleep("1 second")
    yield* this.refused.retryNext(this.set)
  }))

  /**
   * Reads the whole topic, and then replaces the table's contents in one step. It begins again if the topic is replaced
   * meanwhile, or if the broker trims messages that are still unread.
   */
  readonly load: Effect.Effect<void, PulsarError.PulsarError> = Effect.gen({ self: this }, function*() {
    while (true) {
      if (this.isReloading) yield* this.rewind
      this.isReloading = true
      const { cuts, replacements, trims } = this.signs
      const found = new Map<string, Cell<A>>()
      const deleted = new Set<string>()
      const oldest = new Map<string, EntryId>()
      let count = 0
      let keyless = 0
      const refused = new RefusedKeys<A>(this.source.reader.topic, this.standIn)
      const set = (key: string, value: Cell<A> | null) => {
        if (value !== null) return void found.set(key, value)
        found.delete(key)
        // A tombstone matters only for a key that the table has, or may get by a retry.
        if (this.table.has(key) || !this.refused.isEmpty) deleted.add(key)
      }
      const note = ({ key, messageId, received }: Envelope, value: Value<A> | Unreadable) => {
        count++
        if (!oldest.has(received.topic)) oldest.set(received.topic, received.entries[0])
        if (key === undefined) keyless++
        else refused.apply(key, value, messageId, set)
      }
      yield* this.read(note, true)
      // Read to the end a second time: more messages may have been sent, compacted and trimmed during a long first
      // pass.
      const afterFirstPass = count
      yield* this.read(note, true)
      const wasQuiet = count === afterFirstPass
      for (const position of this.stored) position.stopReadingCompacted()
      // Read on without compaction: the tombstones of deleted keys may come after the last compacted message.
      yield* this.read(note, true)
      yield* refused.retryAll(set)
      // Begin again on another topic. Do the same if the read position was trimmed while messages were arriving,
      // because some may have been missed. Without new messages, that trim may be long past and hides nothing.
      if (replacements !== this.signs.replacements || (!wasQuiet && trims !== this.signs.trims)) continue
      this.isCompacted ||= this.stored.some(({ part, trimmedUpTo }) => {
        const first = oldest.get(part.topic)
        return first !== undefined && trimmedUpTo !== undefined && comparePositions(first, trimmedUpTo) <= 0
      })
      // The topic may have been recreated while the reader was disconnected.
      const isInterrupted = cuts !== this.signs.cuts
      const dropsKeys = this.isCompacted || this.isProvisional || replacements !== this.known.replacements
      this.takeOver(refused, found, deleted, dropsKeys)
      this.known = { trims: this.signs.trims, replacements }
      this.isProvisional = isInterrupted && dropsKeys
      if (count > 0 && keyless === count) yield* this.warnOfKeyless
      const missing = yield* this.table.replace(found, deleted, dropsKeys)
      this.refused = refused
      if (!refused.isEmpty) this.hasRefused.openUnsafe()
      this.isReloading = isInterrupted
      return yield* this.warnOfMissing(missing, dropsKeys)
    }
  })

  /** Replaces the refused keys with those of a load. With `"skip"` such a key keeps the table's value, unless that is deleted or of another topic. */
  private takeOver(
    refused: RefusedKeys<A>,
    found: Map<string, Cell<A>>,
    deleted: ReadonlySet<string>,
    dropsKeys: boolean
  ): void {
    const isSameTopic = !this.isProvisional && this.signs.replacements === this.known.replacements
    for (const key of isSameTopic && this.onUndecodable === "skip" ? refused.keys : []) {
      if (this.table.has(key) && !deleted.has(key)) found.set(key, this.table.get(key)!)
    }
    // Keep retrying a refused key that the reread missed: its message may be trimmed.
    this.refused.moveTo(refused, (key) => !dropsKeys && !found.has(key) && !deleted.has(key))
  }

  private readonly warnOfKeyless = Effect.suspend(() => {
    const { topic } = this.source.reader
    if (this.hasWarnedOfKeyless) return Effect.void
    this.hasWarnedOfKeyless = true
    const text = "no message has a key, so the table view ignores them all; send them with the option key"
    return logWarning("view_without_keys", topic, `${topic}: ${text}`)
  })

  /** Warns of the table's keys that a load has not found. */
  private warnOfMissing(missing: number, dropsKeys: boolean): Effect.Effect<void> {
    const { source: { reader: { topic } }, unfound } = this
    this.unfound = dropsKeys ? 0 : missing
    if (missing === 0 || this.unfound === unfound && !dropsKeys) return Effect.void
    return logWarning(
      "view_keys_missing",
      topic,
      dropsKeys
        ? `${topic}: the table view has lost ${missing} of its keys, because it had to read the topic anew ` +
          "and the broker no longer has them; if nobody has deleted them, compact the topic or raise its retention"
        : `${topic}: the table view keeps ${missing} of its keys that the broker no longer has, and that a new view ` +
          "would lack; if they or the topic were deleted, make the view anew, and otherwise compact the topic or raise its retention"
    )
  }

  /** The only seek of a view. Its sessions don't resume by themselves on another cluster. */
  private readonly rewind = Effect.gen({ self: this }, function*() {
    for (const position of this.stored) position.beforeReload()
    this.newest?.clear()
    yield* this.source.reader.seek("earliest")
  })

  /** Applies messages until the view fails or the topic ends. */
  readonly follow: Effect.Effect<void> = Effect.gen({ self: this }, function*() {
    while (!this.isOver) {
      const toTheEnd = Effect.map(this.read(this.apply, false), () => this.isOver = true)
      const step = this.isOutdated || this.refreshes.size > 0 ? this.catchUp : Effect.raceFirst(toTheEnd, this.untilDue)
      yield* Effect.catchIf(
        step,
        (error) => this.onUndecodable !== "fail" && isStoreOutage(error),
        (error) => this.awaitStore(error)
      )
    }
  }).pipe(
    Effect.catch((error) => {
      this.table.fail(error)
      this.refused = new RefusedKeys(this.source.reader.topic, this.standIn)
      return logError(
        "view_failed",
        this.source.reader.topic,
        `${this.source.reader.topic}: the table view has failed: ${error.reason.message}`
      )
    }),
    Effect.ensuring(Effect.sync(() => {
      this.isOver = true
      this.answer([...this.refreshes], Exit.void)
    }))
  )

  /** Pauses after a failed fetch. The reader has stayed at that message. */
  private awaitStore(error: PulsarError.PulsarError): Effect.Effect<void> {
    const { topic } = this.source.reader
    this.answer([...this.refreshes], Exit.fail(error))
    return Effect.andThen(
      logWarning("view_behind", topic, `${topic}: the table view waits for its store: ${error.reason.message}`),
      Effect.sleep("1 second")
    )
  }

  private readonly untilDue = Effect.gen({ self: this }, function*() {
    while (true) {
      this.wakeUp.closeUnsafe()
      if (this.isOutdated || this.refreshes.size > 0) return
      yield* this.wakeUp.await
    }
  })

  /**
   * Reads to the topic's end, or reloads the table if it is outdated. An unreachable broker fails the waiting `refresh`
   * calls, but not the view.
   */
  private readonly catchUp = Effect.gen({ self: this }, function*() {
    const waiting = [...this.refreshes]
    this.isReloading = this.isOutdated
    const result = yield* Effect.result(this.isReloading ? this.load : this.read(this.apply, true))
    if (result._tag === "Success") return this.isOutdated ? undefined : this.answer(waiting, Exit.void)
    const error = result.failure
    const isFinal = error.reason._tag === "DecodeError" || error.reason._tag === "IncompleteError" ||
      error.reason._tag === "TopicTerminatedError" ||
      error.reason._tag === "TopicNotFoundError" && error.operation === "layout" ||
      this.source.sessions.some(({ state }) => state.isClosed)
    if (isFinal) return yield* error
    this.answer(waiting, Exit.fail(error))
    if (!this.isOutdated) return
    yield* logWarning(
      "view_behind",
      error.topic,
      `${error.topic}: the table view could not be read anew, trying again`,
      error
    )
    yield* Effect.sleep("1 second")
  })

  private answer(
    waiting: ReadonlyArray<Completion<void, PulsarError.PulsarError>>,
    exit: Exit.Exit<void, PulsarError.PulsarError>
  ): void {
    for (const refresh of waiting) if (this.refreshes.delete(refresh)) refresh.resolve(exit)
  }

  readonly refresh: Effect.Effect<void, PulsarError.PulsarError> = Effect.gen({ self: this }, function*() {
    if (!this.isOver) {
      const done = new Completion<void, PulsarError.PulsarError>()
      this.refreshes.add(done)
      this.wakeUp.openUnsafe()
      yield* done.await
    }
    yield* this.table.read(() => {})
    yield* this.refused.retryAll(this.set)
  })
}
