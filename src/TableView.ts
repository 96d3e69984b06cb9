/**
 * Table views: the last value of each key of a topic, in memory and up to date. For what every instance of a service has to
 * know and somebody decides by sending a message: prices, settings, who is blocked.
 *
 * A view holds the values of all keys. `changes` tells how they change; for every message of the topic use a `Reader`.
 *
 * @since 0.1.0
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
 * Beside the topic those of its reader.
 *
 * @category models
 * @since 0.1.0
 */
export interface Options<A>
  extends Omit<Reader.Options<A>, "topic" | "start" | "inclusive" | "readCompacted" | "onUndecodable">
{
  /** Messages without a value, or with an empty payload, delete their key, whether or not the codec is made for them. */
  readonly topic: Readable<A | null>
  /**
   * What becomes of a message that the codec can't decode: it is passed over with a warning, and its key keeps the value that it
   * had (`"skip"`, the default), or the view fails with it, now and from then on (`"fail"`).
   */
  readonly onUndecodable?: "skip" | "fail" | undefined
}

/**
 * A key's new value; undefined when the key was deleted.
 *
 * @category models
 * @since 0.1.0
 */
export interface Change<out A> {
  readonly key: string
  readonly value: A | undefined
}

/**
 * Once the view has failed, or its scope is closed, all of it fails: what it knew may be wrong by then. Between connections it
 * gives what it knows; `connection` tells since when.
 *
 * @category models
 * @since 0.1.0
 */
export interface TableView<out A> {
  /** The topic's whole name. */
  readonly topic: string
  readonly connection: ConnectionState.Connection
  /** The last value of a key; undefined when it has none, or was deleted. Keys are as in `message.key`. */
  readonly get: (key: string) => Effect.Effect<A | undefined, PulsarError.PulsarError>
  /** A copy of all of it, as it is now. */
  readonly entries: Effect.Effect<ReadonlyMap<string, A>, PulsarError.PulsarError>
  readonly size: Effect.Effect<number, PulsarError.PulsarError>
  /** The present entries, and then each change. A value may come twice. Changes wait in memory for a slow Stream. */
  readonly changes: Stream.Stream<Change<A>, PulsarError.PulsarError>
  /**
   * Succeeds when the view has every message that was stored before the call. Fails if the broker can't be asked within the
   * operation timeout; the view goes on then.
   */
  readonly refresh: Effect.Effect<void, PulsarError.PulsarError>
}

/**
 * Makes a table view: reads the topic, compacted where it is, to its end, and follows it until the scope's end. Succeeds when
 * everything is known that was there at first. Fails as `Reader.make` does.
 *
 * @category constructors
 * @since 0.1.0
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
        // What deletes a key for the broker's compaction deletes it here. A value may be a view, and must not keep its batch.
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
  // Runs before the follower is interrupted, so that a waiting refresh fails.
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

/** The values of a view, and the Streams that hear of their changes. */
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

  /** `null` deletes the key. */
  set(key: string, value: A | null): void {
    if (value !== null) this.values.set(key, value)
    else if (!this.values.delete(key)) return
    for (const queue of this.queues) Queue.offerUnsafe(queue, { key, value: value ?? undefined })
  }

  /** Takes over what a new read of the topic has found. Returns the number of keys that are gone. */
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
 * Keeps a table equal to its topic. Compaction removes tombstones, so only the first read uses the compacted topic, and the
 * view then follows the stored messages. When the broker no longer has those, or the cluster is another one, it reads anew.
 * No answer of a broker tells a trimmed topic from a new one of the same name, so that read replaces all keys.
 */
class Follower<A> {
  private readonly source: Reader.Internals<A | null>
  private readonly table: Table<A>
  private readonly wakeUp = Latch.makeUnsafe()
  private readonly refreshes = new Set<Deferred.Deferred<void, PulsarError.PulsarError>>()
  /** The sessions' counts when the table was last read anew. */
  private known = { trims: 0, switches: 0 }
  /** A new read is due or has begun, so the reader is not at the table's position. */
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
      // An added partition has nothing compacted yet.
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

  /** Reads the topic to its end, and anew as long as the cluster changes meanwhile. The table changes in one step. */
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
      // Deleted keys may have their last messages after the last compacted one.
      yield* this.source.forEach(note, true)
      if (switches !== this.counts.switches) continue
      this.known = this.counts
      // A compacted read can't notice that the topic became another one while the client was away.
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
    // After a switch a session seeks by time, and that must not come after the seek here.
    while (this.stored.some((session) => session.isResuming && !session.subscription.life.isClosed)) {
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

  /** A broker that is away fails the waiting refreshes, and not the view. */
  private readonly catchUp = Effect.gen({ self: this }, function*() {
    const waiting = [...this.refreshes]
    this.isReloading = this.isOutdated
    const result = yield* Effect.result(this.isReloading ? this.load : this.source.forEach(this.apply, true))
    if (result._tag === "Success") return this.isOutdated ? undefined : this.answer(waiting, Exit.void)
    const error = result.failure
    const isFinal = error.reason._tag === "DecodeError" || error.reason._tag === "TopicTerminatedError" ||
      this.source.sessions.some(({ subscription }) => subscription.life.isClosed)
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
 * A table view as a layer for a service of yours.
 *
 * **Example** (Prices that every instance knows)
 *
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
 * @since 0.1.0
 */
export const layer = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Lenient<Options<A>>
): Layer.Layer<I, PulsarError.PulsarError, PulsarClient> => Layer.effect(service, make(options))

/**
 * A table view as a layer, its options made from Config.
 *
 * @category layers
 * @since 0.1.0
 */
export const layerConfig = <I, A>(
  service: Context.Key<I, TableView<A>>,
  options: Config.Config<Lenient<Options<A>>>
): Layer.Layer<I, PulsarError.PulsarError | Config.ConfigError, PulsarClient> =>
  Layer.effect(service, Effect.flatMap(options, (options) => make(options)))
