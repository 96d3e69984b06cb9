/**
 * Table views keep the latest value of each key of a topic in memory. Use one for data that every instance of a service
 * needs and that is updated by messages, such as prices, settings or block lists.
 *
 * A view holds the values of all keys, and `changes` streams their updates. To see every message of the topic, use a
 * `Reader`.
 */
import * as Cause from "effect/Cause"
import type * as Config from "effect/Config"
import type * as Context from "effect/Context"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Latch from "effect/Latch"
import * as Layer from "effect/Layer"
import * as Queue from "effect/Queue"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import type { DecodeContext } from "./Codec.ts"
import type * as ConnectionState from "./ConnectionState.ts"
import type { ConsumerSession } from "./Consumer/session/session.ts"
import { standalone } from "./internal/bytes.ts"
import { resolve } from "./internal/callUserCode.ts"
import type { Lenient } from "./internal/lenient.ts"
import * as O from "./internal/options.ts"
import { withInspection } from "./internal/withInspection.ts"
import type { Message } from "./Message.ts"
import type { PulsarClient } from "./PulsarClient.ts"
import * as PulsarError from "./PulsarError.ts"
import * as Reader from "./Reader.ts"
import type { Readable } from "./Topic.ts"

/**
 * The options of a table view: the topic, and most options of the underlying reader.
 *
 * @category models
 */
export interface Options<A>
  extends Omit<Reader.Options<A>, "topic" | "start" | "inclusive" | "readCompacted" | "onUndecodable">
{
  /** The topic to read. A tombstone or an empty payload deletes its key, even if the codec is not nullable. */
  readonly topic: Readable<A | null>
  /**
   * What happens with a message that the codec can't decode. With `"skip"`, the default, it is skipped with a warning,
   * and its key keeps its previous value. With `"fail"`, the view fails permanently.
   */
  readonly onUndecodable?: "skip" | "fail" | undefined
}

/**
 * An update of one key in a table view.
 *
 * @category models
 */
export interface Change<out A> {
  /** The key that changed. */
  readonly key: string
  /** The new value, or `undefined` if the key was deleted. */
  readonly value: A | undefined
}

/**
 * An open table view. After it has failed or its scope has closed, every operation fails, because its values may be
 * stale. While it reconnects it serves its last values; `connection` tells since when.
 *
 * @category models
 */
export interface TableView<out A> {
  /** The topic's full name. */
  readonly topic: string
  /** The connection state of the underlying reader. */
  readonly connection: ConnectionState.Connection
  /** Returns the latest value of a key, or `undefined` if it has none or was deleted. Keys are as in `message.key`. */
  readonly get: (key: string) => Effect.Effect<A | undefined, PulsarError.PulsarError>
  /** Returns a snapshot of all keys and values. */
  readonly entries: Effect.Effect<ReadonlyMap<string, A>, PulsarError.PulsarError>
  /** Returns the number of keys. */
  readonly size: Effect.Effect<number, PulsarError.PulsarError>
  /**
   * Streams the current entries, and then each change. A value may repeat. Changes are buffered in memory for a slow
   * Stream.
   */
  readonly changes: Stream.Stream<Change<A>, PulsarError.PulsarError>
  /**
   * Waits until the view has applied every message that was stored before the call. Fails if the broker doesn't answer
   * within the operation timeout; the view keeps working in that case.
   */
  readonly refresh: Effect.Effect<void, PulsarError.PulsarError>
}

/**
 * Creates a table view. It reads the topic to its end, using the compacted topic where there is one, and then follows
 * the topic until the scope closes. It succeeds when all existing messages are applied. Fails as `Reader.make` does.
 *
 * @example Looking up a price
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, TableView, Topic } from "effect-pulsar"
 *
 * const prices = Topic.make("prices", { codec: Codec.double })
 *
 * const program = Effect.scoped(Effect.gen(function*() {
 *   const view = yield* TableView.make({ topic: prices })
 *   yield* Effect.log(yield* view.get("apples"))
 * }))
 * ```
 *
 * @category constructors
 */
export const make = Effect.fnUntraced(function*<A>(
  options: Lenient<Options<A>>
): Effect.fn.Return<TableView<A>, PulsarError.PulsarError, PulsarClient | Scope.Scope> {
  const topicCheck = O.read(O.topic, options?.topic, "topic")
  if (topicCheck._tag === "Failure") return yield* PulsarError.invalidConfig("createReader", topicCheck.failure)
  const { codec, name } = options.topic
  const source = yield* Reader.makeWithInternals<A | null>({
    ...options,
    subscriptionPrefix: options.subscriptionPrefix ?? "table-view",
    topic: {
      name,
      codec: {
        schemaInfo: codec.schemaInfo,
        needsSchema: codec.needsSchema,
        // An empty payload deletes the key, as in the broker's compaction. Copy other payloads: a decoded value may be
        // a view, which would keep its whole batch in memory.
        decode: (bytes: Uint8Array | null, context?: DecodeContext) =>
          bytes === null || bytes.length === 0 ? Effect.succeed(null) : codec.decode(standalone(bytes), context)
      }
    },
    start: "earliest",
    readCompacted: true,
    onUndecodable: options.onUndecodable ?? "skip"
  })
  const { connection, topic } = source.reader
  const table = new Table<A>()
  const follower = new Follower(source, table)
  yield* follower.load
  yield* Effect.forkScoped(follower.follow)
  // This finalizer runs before the follower is interrupted, so that a pending refresh fails.
  const closed = new PulsarError.AlreadyClosedError({ message: "the table view is closed" })
  yield* Effect.addFinalizer(() => Effect.sync(() => table.fail(PulsarError.make("read", closed, topic))))
  return withInspection<TableView<A>>({
    topic,
    connection,
    get: (key) => table.read((values) => values.get(key)),
    entries: table.read((values) => new Map(values)),
    size: table.read((values) => values.size),
    changes: table.changes,
    refresh: follower.refresh
  }, () => ({ _id: "TableView", topic, size: table.size, connection }))
})

/** Holds a table view's values, and notifies the `changes` Streams. */
class Table<A> {
  private readonly values = new Map<string, A>()
  private readonly queues = new Set<Queue.Queue<Change<A>, PulsarError.PulsarError | Cause.Done>>()
  private failure: PulsarError.PulsarError | undefined

  get size(): number {
    return this.values.size
  }

  read<B>(look: (values: ReadonlyMap<string, A>) => B): Effect.Effect<B, PulsarError.PulsarError> {
    return Effect.suspend(() =>
      this.failure === undefined ? Effect.succeed(look(this.values)) : Effect.fail(this.failure)
    )
  }

  readonly changes: Stream.Stream<Change<A>, PulsarError.PulsarError> = Stream.callback((queue) =>
    Effect.acquireRelease(
      Effect.sync(() => {
        if (this.failure !== undefined) return void Queue.failCauseUnsafe(queue, Cause.fail(this.failure))
        for (const [key, value] of this.values) Queue.offerUnsafe(queue, { key, value })
        this.queues.add(queue)
      }),
      () => Effect.sync(() => this.queues.delete(queue))
    )
  )

  /** Sets a key's value. `null` deletes the key. */
  set(key: string, value: A | null): void {
    if (value !== null) this.values.set(key, value)
    else if (!this.values.delete(key)) return
    for (const queue of this.queues) Queue.offerUnsafe(queue, { key, value: value ?? undefined })
  }

  /** Replaces all values with the result of a reload. Returns the number of keys that were removed. */
  replace(found: ReadonlyMap<string, A>): number {
    const gone = [...this.values.keys()].filter((key) => !found.has(key))
    for (const key of gone) this.set(key, null)
    for (const [key, value] of found) this.set(key, value)
    return gone.length
  }

  fail(error: PulsarError.PulsarError): void {
    this.failure ??= error
    for (const queue of [...this.queues]) Queue.failCauseUnsafe(queue, Cause.fail(this.failure))
  }
}

/**
 * Keeps a table in sync with its topic. Compaction removes tombstones, so only the initial load reads the compacted
 * topic, and the view then follows the uncompacted messages. If the broker has trimmed those, or the client has
 * switched clusters, the view reloads. A trimmed topic looks the same as a recreated one, so a reload replaces all
 * keys.
 */
class Follower<A> {
  private readonly source: Reader.Internals<A | null>
  private readonly table: Table<A>
  private readonly wakeUp = Latch.makeUnsafe()
  private readonly refreshes = new Set<Deferred.Deferred<void, PulsarError.PulsarError>>()
  /** The sessions' counts of trims and cluster switches at the last load. A difference triggers a reload. */
  private known = { trims: 0, switches: 0 }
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
    return { trims: sum(({ trims }) => trims), switches: sum(({ history }) => history.switches) }
  }

  private get isOutdated(): boolean {
    const { switches, trims } = this.counts
    return this.isReloading || switches !== this.known.switches || trims !== this.known.trims
  }

  private readonly apply = ({ key, value }: Message<A | null>): void => {
    if (key !== undefined && !this.isReloading) this.table.set(key, value)
  }

  /**
   * Loads the topic to its end, and starts over if the cluster changes meanwhile. The table is replaced in one step.
   */
  readonly load: Effect.Effect<void, PulsarError.PulsarError> = Effect.gen({ self: this }, function*() {
    while (true) {
      if (this.isReloading) yield* this.rewind
      this.isReloading = true
      const { switches } = this.counts
      const { state } = this.source.reader.connection
      const before = yield* state
      const found = new Map<string, A>()
      const note = ({ key, value }: Message<A | null>) => {
        if (key === undefined) return
        if (value === null) found.delete(key)
        else found.set(key, value)
      }
      yield* this.source.forEach(note, true)
      for (const session of this.stored) session.stopReadingCompacted()
      // Read on without compaction: the tombstones of deleted keys may come after the last compacted message.
      yield* this.source.forEach(note, true)
      if (switches !== this.counts.switches) continue
      this.known = this.counts
      // Reload after a reconnect: a compacted read can't detect that the topic was replaced in the meantime.
      this.isReloading = (yield* state) !== before && this.stored.length > 0
      const gone = this.table.replace(found)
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

/**
 * Creates a layer that provides a table view as the given service.
 *
 * @example Prices that every instance knows
 * ```ts
 * import { Context, Schema } from "effect"
 * import { Codec, TableView, Topic } from "effect-pulsar"
 *
 * const prices = Topic.make("prices", { codec: Codec.json(Schema.Number) })
 *
 * class Prices extends Context.Service<Prices, TableView.TableView<number>>()("app/Prices") {
 *   static readonly layer = TableView.layer(this, { topic: prices })
 * }
 * ```
 *
 * @category layers
 */
export const layer = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Lenient<Options<A>>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * Like {@link layer}, with options that come from a `Config`.
 *
 * @category layers
 */
export const layerConfig = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Config.Config<Lenient<Options<A>>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(options, (options) => make(options)))
