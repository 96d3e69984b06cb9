/**
 * Keeps a table in sync with its topic.
 *
 * Compaction removes tombstones, so only a load reads the compacted topic, and the view then follows the uncompacted
 * messages. If the broker has trimmed those, or the client has switched clusters, the view reloads.
 *
 * After a reconnect, a trimmed topic looks the same as a recreated one. So a reload drops the keys that it doesn't find,
 * unless the sessions had seen before that the broker had merely trimmed them.
 */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Latch from "effect/Latch"
import type { ConsumerSession } from "../Consumer/session/session.ts"
import { resolve } from "../internal/callUserCode.ts"
import type { Message } from "../Message.ts"
import { comparePositions, type EntryId } from "../MessageId.ts"
import type * as PulsarError from "../PulsarError.ts"
import type * as Reader from "../Reader.ts"
import type { Table } from "./table.ts"

export class Follower<A> {
  private readonly source: Reader.Internals<A | null>
  private readonly table: Table<A>
  private readonly wakeUp = Latch.makeUnsafe()
  private readonly refreshes = new Set<Deferred.Deferred<void, PulsarError.PulsarError>>()
  /** The sessions' counts of trims and cluster switches at the last load. A difference triggers a reload. */
  private known = { trims: 0, knownTrims: 0, switches: 0 }
  /** Whether a load has found messages that only the compacted topic has. Trimming takes no key from such a topic. */
  private isCompacted = false
  /** Whether the last load lost its connection. A compacted read can't detect that the topic was replaced meanwhile. */
  private wasInterrupted = false
  /** Whether a reload is due or running. The reader's position then doesn't match the table. */
  private isReloading = false
  private isOver = false
  private watched = 0

  constructor(source: Reader.Internals<A | null>, table: Table<A>) {
    this.source = source
    this.table = table
    source.listeners.add(() => this.watchNewSessions())
    this.watchNewSessions()
  }

  private watchNewSessions(): void {
    const { sessions } = this.source
    if (sessions.length === this.watched) return
    for (const session of sessions) {
      if (session.afterSubscribe !== undefined) continue
      session.afterSubscribe = () => {
        this.isReloading = this.isOutdated
        this.wakeUp.openUnsafe()
      }
      // A newly added partition has no compacted data yet.
      if (this.watched > 0) session.subscription.readsCompacted = false
    }
    this.watched = sessions.length
  }

  private get stored(): ReadonlyArray<ConsumerSession> {
    return this.source.sessions.filter(({ settings }) => settings.isPersistent)
  }

  private get counts(): Follower<A>["known"] {
    const sum = (count: (session: ConsumerSession) => number) => this.stored.reduce((sum, it) => sum + count(it), 0)
    return {
      trims: sum(({ trims }) => trims),
      knownTrims: sum(({ knownTrims }) => knownTrims),
      switches: sum(({ history }) => history.switches)
    }
  }

  private get isOutdated(): boolean {
    const { switches, trims } = this.counts
    return this.isReloading || switches !== this.known.switches || trims !== this.known.trims
  }

  /** Whether the keys that the topic lacks now were all known to be trimmed before the reload. */
  private get isMerelyTrimmed(): boolean {
    const { counts, known } = this
    return !this.isCompacted && !this.wasInterrupted && counts.switches === known.switches &&
      counts.trims - known.trims === counts.knownTrims - known.knownTrims
  }

  private readonly apply = ({ key, value }: Message<A | null>): void => {
    if (key !== undefined && !this.isReloading) this.table.set(key, value)
  }

  /**
   * Loads the topic to its end, and starts over after a switch of clusters or a trim of its position. The table is replaced in one step.
   */
  readonly load: Effect.Effect<void, PulsarError.PulsarError> = Effect.gen({ self: this }, function*() {
    while (true) {
      if (this.isReloading) yield* this.rewind
      this.isReloading = true
      const { switches, trims } = this.counts
      const { state } = this.source.reader.connection
      const before = yield* state
      const found = new Map<string, A | null>()
      const oldest = new Map<string, EntryId>()
      let count = 0
      const note = ({ key, received, value }: Message<A | null>) => {
        count++
        if (!oldest.has(received.topic)) oldest.set(received.topic, received.entries[0])
        if (key === undefined) return
        // A tombstone matters only for a key that the table has.
        if (value === null && !this.table.has(key)) found.delete(key)
        else found.set(key, value)
      }
      yield* this.source.forEach(note, true)
      // Messages may have been sent, compacted and trimmed during a long first pass.
      const afterFirstPass = count
      yield* this.source.forEach(note, true)
      const wasQuiet = count === afterFirstPass
      for (const session of this.stored) session.stopReadingCompacted()
      // Read on without compaction: the tombstones of deleted keys may come after the last compacted message.
      yield* this.source.forEach(note, true)
      // Start over after a cluster switch, or after a trim on a busy topic, which may have hidden messages. On a quiet topic
      // the position may simply have been trimmed long ago.
      if (switches !== this.counts.switches || (!wasQuiet && trims !== this.counts.trims)) continue
      this.isCompacted ||= this.stored.some(({ settings, trimmedUpTo }) => {
        const first = oldest.get(settings.topic)
        return first !== undefined && trimmedUpTo !== undefined && comparePositions(first, trimmedUpTo) <= 0
      })
      const isInterrupted = (yield* state) !== before && this.stored.length > 0
      const keepsKeys = this.isMerelyTrimmed
      this.known = this.counts
      this.isReloading = isInterrupted
      this.wasInterrupted = isInterrupted && !keepsKeys
      const gone = keepsKeys ? 0 : this.table.retain(found)
      for (const [key, value] of found) this.table.set(key, value)
      if (gone === 0) return
      return yield* Effect.logWarning(
        `${this.source.reader.topic}: the table view has lost ${gone} of its keys, because it had to read the topic anew ` +
          "and the broker no longer has them; if nobody has deleted them, compact the topic or raise its retention"
      )
    }
  })

  private readonly rewind = Effect.gen({ self: this }, function*() {
    // After a cluster switch each session seeks by time. Wait for that, or it would undo the seek below.
    while (this.stored.some((session) => session.isResuming && !session.subscription.sessionState.isClosed)) {
      yield* Effect.sleep("50 millis")
    }
    for (const { subscription } of this.stored) subscription.readsCompacted = true
    yield* this.source.reader.seek("earliest")
  })

  /** Applies messages until the view fails or the topic ends. */
  readonly follow: Effect.Effect<void> = Effect.gen({ self: this }, function*() {
    while (!this.isOver) {
      if (this.isOutdated || this.refreshes.size > 0) yield* this.catchUp
      else {
        const toTheEnd = Effect.map(this.source.forEach(this.apply, false), () => this.isOver = true)
        yield* Effect.raceFirst(toTheEnd, this.untilDue)
      }
    }
  }).pipe(
    Effect.catch((error) => {
      this.table.fail(error)
      return Effect.logError(`${this.source.reader.topic}: the table view has failed`, error)
    }),
    Effect.ensuring(Effect.sync(() => {
      this.isOver = true
      this.answer([...this.refreshes], Exit.void)
    }))
  )

  private readonly untilDue = Effect.gen({ self: this }, function*() {
    while (true) {
      this.wakeUp.closeUnsafe()
      if (this.isOutdated || this.refreshes.size > 0) return
      yield* this.wakeUp.await
    }
  })

  /** Reads to the topic's end, or reloads. An unreachable broker fails the pending refreshes, but not the view. */
  private readonly catchUp = Effect.gen({ self: this }, function*() {
    const waiting = [...this.refreshes]
    this.isReloading = this.isOutdated
    const result = yield* Effect.result(this.isReloading ? this.load : this.source.forEach(this.apply, true))
    if (result._tag === "Success") return this.isOutdated ? undefined : this.answer(waiting, Exit.void)
    const error = result.failure
    const isFinal = error.reason._tag === "DecodeError" || error.reason._tag === "TopicTerminatedError" ||
      this.source.sessions.some(({ subscription }) => subscription.sessionState.isClosed)
    if (isFinal) return yield* error
    this.answer(waiting, Exit.fail(error))
    if (!this.isOutdated) return
    yield* Effect.logWarning(`${error.topic}: the table view could not be read anew, trying again`, error)
    yield* Effect.sleep("1 second")
  })

  private answer(
    waiting: ReadonlyArray<Deferred.Deferred<void, PulsarError.PulsarError>>,
    exit: Exit.Exit<void, PulsarError.PulsarError>
  ): void {
    for (const refresh of waiting) if (this.refreshes.delete(refresh)) resolve(refresh, exit)
  }

  readonly refresh: Effect.Effect<void, PulsarError.PulsarError> = Effect.gen({ self: this }, function*() {
    if (!this.isOver) {
      const done = Deferred.makeUnsafe<void, PulsarError.PulsarError>()
      this.refreshes.add(done)
      this.wakeUp.openUnsafe()
      yield* Deferred.await(done)
    }
    yield* this.table.read(() => {})
  })
}
