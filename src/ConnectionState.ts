/**
 * The connection state of a producer, a consumer or a whole client, as a value, a stream and telemetry events. Each
 * partition has its own state, and the worst of them is reported.
 *
 * @example A health check
 * ```ts
 * import { Clock, Effect } from "effect"
 * import type { PulsarClient } from "effect-pulsar"
 *
 * const isHealthy = (client: PulsarClient.PulsarClient) =>
 *   Effect.gen(function*() {
 *     const state = yield* client.connection.state
 *     if (state._tag === "Failed") return false
 *     return state._tag !== "Reconnecting" || (yield* Clock.currentTimeMillis) - state.since < 60_000
 *   })
 * ```
 */
import type * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Inspectable from "effect/Inspectable"
import * as PubSub from "effect/PubSub"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import { callUserCode } from "./internal/callUserCode.ts"
import { directSync } from "./internal/directForms.ts"
import type * as PulsarError from "./PulsarError.ts"

/**
 * Why a connected consumer received no messages. The broker may have forgotten the consumer or its flow permits, or
 * stopped dispatching: the consumer recovers from these by itself. With `too_many_unacknowledged`, delivery resumes when
 * the application acknowledges messages.
 *
 * - `consumer_forgotten`: the broker no longer knows the consumer, or has left it on a closed topic, which the consumer
 *   notices later. The consumer resubscribes.
 * - `permits_forgotten`: the broker has lost permits. The consumer grants them again.
 * - `dispatch_stopped`: the broker has permits and a backlog, but sends nothing. The consumer grants one more permit,
 *   or resubscribes if that repeats no message that the application holds.
 * - `too_many_unacknowledged`: the broker's limit of unacknowledged messages is reached.
 *
 * The state `Connected` has the latest cause in `lastSilence`. If the broker can't read the next entry, the consumer
 * warns with `backlog_not_delivered`. Consumers don't watch non-persistent topics for silence.
 *
 * @category models
 */
export type SilenceCause = "consumer_forgotten" | "permits_forgotten" | "dispatch_stopped" | "too_many_unacknowledged"

/**
 * A period in which a connected consumer received no messages, although the broker had messages for it.
 *
 * @category models
 */
export interface Silence {
  /** When the consumer noticed the silence, in milliseconds since 1970. */
  readonly at: number
  /** The topic or partition that was silent. */
  readonly topic: string
  /** Why no messages arrived. */
  readonly cause: SilenceCause
}

/**
 * The state of a connection. Times are in milliseconds since 1970. `topics` lists the topics or partitions that are in
 * this state.
 *
 * - `Idle`: a client without producers and consumers, or a consumer whose pattern matches no topic.
 * - `Connecting`: the first connection is being established.
 * - `Connected`: every partition is connected to its broker. `lastSilence` is the latest silence since then, if any.
 * - `Reconnecting`: the connection was lost at `since`, and `attempts` reconnects have failed. The client keeps trying
 *   until it succeeds or meets a permanent error.
 * - `Failed`: reconnecting has failed permanently, and operations fail with `error`.
 * - `Closed`: the scope has closed.
 *
 * @category models
 */
export type ConnectionState =
  | { readonly _tag: "Idle" }
  | { readonly _tag: "Connecting"; readonly since: number }
  | { readonly _tag: "Connected"; readonly since: number; readonly lastSilence?: Silence }
  | {
    readonly _tag: "Reconnecting"
    readonly since: number
    readonly attempts: number
    /** The most recent error. `undefined` after an orderly close by the broker, such as a topic unload. */
    readonly lastError: PulsarError.PulsarError | undefined
    readonly topics: ReadonlyArray<string>
  }
  | {
    readonly _tag: "Failed"
    readonly since: number
    readonly error: PulsarError.PulsarError
    readonly topics: ReadonlyArray<string>
  }
  | { readonly _tag: "Closed" }

/**
 * Gives access to the connection state of a producer, a consumer or a client.
 *
 * A client has the worst state of its producers and consumers. An outage of over a second logs one warning for all
 * topics, repeated at growing intervals, and an info line at its end.
 *
 * @category models
 */
export interface Connection {
  /** The current connection state. */
  readonly state: Effect.Effect<ConnectionState>
  /**
   * Streams the current state, and then each change. An outage emits one `Reconnecting`, however many attempts it takes;
   * read `state` for the latest attempt. When a consumer notices a {@link Silence}, `Connected` is emitted again to report
   * it. The stream ends with `Closed`. A subscriber that falls far behind misses intermediate states, but never the
   * latest.
   */
  readonly changes: Stream.Stream<ConnectionState>
}

/**
 * Emitted when one partition of a producer or consumer connects, loses its connection, fails to reconnect, or fails
 * permanently.
 *
 * @category models
 */
export interface ConnectionStateChanged {
  readonly _tag: "ConnectionStateChanged"
  /** The duration of the previous state, and the number of failed reconnects. */
  readonly measurements: {
    /** The time spent in the previous state, in milliseconds. */
    readonly previous_ms: number
    /** The number of failed attempts since the connection was lost. */
    readonly attempts: number
  }
  /** Whether a producer or a consumer changed its state, its topic, the new state, and the error text if there is an error. */
  readonly attributes: {
    readonly kind: "producer" | "consumer"
    readonly topic: string
    readonly state: "Connected" | "Reconnecting" | "Failed"
    readonly error?: string
  }
}

/**
 * Emitted after the event loop was blocked. During that time the client could not read, write or ping. A broker revokes
 * exclusive access from a client that doesn't answer for 5 seconds.
 *
 * @category models
 */
export interface EventLoopBlocked {
  readonly _tag: "EventLoopBlocked"
  /** How long the event loop was blocked, in milliseconds. */
  readonly measurements: { readonly blocked_ms: number }
  /** The number of the client's connections. */
  readonly attributes: { readonly connections: number }
}

/**
 * The telemetry events about connections.
 *
 * @category models
 */
export type ConnectionEvent = ConnectionStateChanged | EventLoopBlocked

/** @internal A state change that one producer or consumer session reports. */
export type Change =
  | { readonly _tag: "Connected" }
  | { readonly _tag: "Silent"; readonly cause: SilenceCause }
  | { readonly _tag: "Reconnecting"; readonly error: PulsarError.PulsarError | undefined; readonly failed: boolean }
  | { readonly _tag: "Failed"; readonly error: PulsarError.PulsarError }

interface Entry {
  readonly topic: string
  readonly tag: "Connecting" | "Connected" | "Reconnecting" | "Failed"
  readonly silence?: Silence
  readonly since: number
  readonly attempts: number
  readonly error: PulsarError.PulsarError | undefined
}

/** @internal Combines the states of several sessions into the worst one, with the time at which that state began. */
export const combine = (entries: Iterable<Entry>): ConnectionState => {
  const all = [...entries]
  if (all.length === 0) return { _tag: "Idle" }
  const of = (tag: Entry["tag"]) => all.filter((entry) => entry.tag === tag).sort((a, b) => a.since - b.since)
  const failed = of("Failed")
  if (failed.length > 0) {
    const { error, since } = failed[0]
    return { _tag: "Failed", since, error: error!, topics: failed.map(({ topic }) => topic) }
  }
  const lost = of("Reconnecting")
  if (lost.length > 0) {
    const latest = lost.find(({ error }) => error !== undefined)
    return {
      _tag: "Reconnecting",
      since: lost[0].since,
      attempts: Math.max(...lost.map(({ attempts }) => attempts)),
      lastError: latest?.error,
      topics: lost.map(({ topic }) => topic)
    }
  }
  const connecting = of("Connecting")
  if (connecting.length > 0) return { _tag: "Connecting", since: connecting[0].since }
  const lastSilence = all.flatMap(({ silence }) => silence ?? []).sort((a, b) => a.at - b.at).at(-1)
  // The combined state has been Connected only since the last of the sessions connected.
  return { _tag: "Connected", since: of("Connected").at(-1)!.since, ...(lastSilence && { lastSilence }) }
}

/** @internal Applies a reported change to a session's state. */
export const next = (entry: Entry, change: Change, now: number): Entry => {
  switch (change._tag) {
    case "Connected":
      return { topic: entry.topic, tag: "Connected", since: now, attempts: 0, error: undefined }
    case "Silent":
      return { ...entry, silence: { at: now, topic: entry.topic, cause: change.cause } }
    case "Failed":
      return { ...entry, tag: "Failed", since: now, error: change.error }
    case "Reconnecting": {
      const again = entry.tag === "Reconnecting"
      return {
        topic: entry.topic,
        tag: "Reconnecting",
        since: again ? entry.since : now,
        attempts: (again ? entry.attempts : 0) + (change.failed ? 1 : 0),
        error: change.error ?? (again ? entry.error : undefined)
      }
    }
  }
}

const silenceOf = (state: ConnectionState) => state._tag === "Connected" ? state.lastSilence : undefined

/** How many states are buffered for a slow subscriber of `changes`. */
const bufferedStates = 16

/** @internal Holds the session states of a producer, a consumer or a client, and publishes their combined state. */
export class Board extends Inspectable.Class implements Connection {
  private readonly entries = new Map<number, Entry>()
  private readonly pubsub: PubSub.PubSub<ConnectionState>
  /**
   * The combined state, computed on demand. Combining thousands of entries at each change would take quadratic time.
   */
  private combined: ConnectionState | undefined = { _tag: "Idle" }
  /** The number of sessions in each state, worst state first. */
  private readonly counts = { Failed: 0, Reconnecting: 0, Connecting: 0, Connected: 0 }
  /**
   * The tag of the last published state. Undefined forces the next publish, so that a silence is reported although the tag
   * is unchanged.
   */
  private publishedTag: ConnectionState["_tag"] | undefined = "Idle"
  private serial = 0
  /** Whether a microtask is scheduled to publish the current state. */
  private isPublishScheduled = false

  /** Whether having no sessions counts as `Idle`. If not, it means that the producer or consumer is closing. */
  private readonly canIdle: boolean

  constructor(pubsub: PubSub.PubSub<ConnectionState>, canIdle: boolean) {
    super()
    this.pubsub = pubsub
    this.canIdle = canIdle
    PubSub.publishUnsafe(pubsub, this.current)
  }

  readonly state: Effect.Effect<ConnectionState> = directSync(() => this.current)

  get changes(): Stream.Stream<ConnectionState> {
    const states = Stream.suspend(() => {
      this.publish()
      return Stream.fromPubSub(this.pubsub)
    })
    return states.pipe(
      Stream.changesWith((a, b) => a._tag === b._tag && silenceOf(a) === silenceOf(b)),
      Stream.takeUntil(({ _tag }) => _tag === "Closed")
    )
  }

  get hasFailed(): boolean {
    return this.counts.Failed > 0
  }

  toJSON(): ConnectionState {
    return this.current
  }

  add(entry: Entry): number {
    const id = this.serial++
    this.set(id, entry)
    return id
  }

  set(id: number, entry: Entry): void {
    const before = this.entries.get(id)
    if (before !== undefined) this.counts[before.tag]--
    if (before?.silence !== entry.silence) this.publishedTag = undefined
    this.counts[entry.tag]++
    this.entries.set(id, entry)
    this.onChanged(undefined)
  }

  remove(id: number): void {
    const kept = this.entries.size === 1 && !this.canIdle ? this.current : undefined
    this.counts[this.entries.get(id)!.tag]--
    this.entries.delete(id)
    this.onChanged(kept)
  }

  close(): void {
    this.onChanged({ _tag: "Closed" })
  }

  private get current(): ConnectionState {
    return this.combined ??= combine(this.entries.values())
  }

  private onChanged(state: ConnectionState | undefined): void {
    // Closed is final: sessions that are removed afterwards don't change the state.
    if (this.combined?._tag === "Closed") return
    this.combined = state
    if (this.isPublishScheduled) return
    this.isPublishScheduled = true
    // Publish in a microtask, so that all sessions lost with one connection cause a single change.
    queueMicrotask(() => {
      this.isPublishScheduled = false
      const tag = this.combined?._tag ?? Object.entries(this.counts).find(([, count]) => count > 0)?.[0] ?? "Idle"
      if (tag !== this.publishedTag) this.publish()
    })
  }

  private publish(): void {
    const state = this.current
    this.publishedTag = state._tag
    callUserCode(() => PubSub.publishUnsafe(this.pubsub, state))
  }
}

/** @internal Creates a state board that reports `Closed` when the scope closes. */
export const board = (options: { readonly canIdle: boolean }): Effect.Effect<Board, never, Scope.Scope> =>
  Effect.acquireRelease(
    Effect.map(
      PubSub.sliding<ConnectionState>({ capacity: bufferedStates, replay: 1 }),
      (pubsub) => new Board(pubsub, options.canIdle)
    ),
    (board) => Effect.sync(() => board.close())
  )

/** @internal */
export interface Watch {
  readonly kind: "producer" | "consumer"
  readonly clock: Clock.Clock
  readonly emit: ((event: ConnectionStateChanged) => void) | undefined
}

/**
 * @internal Registers one session with the given state boards, which combine the states of sessions, until the scope
 * closes. Returns the function with which the session reports its state changes.
 */
export const entry = (
  boards: ReadonlyArray<Board>,
  topic: string,
  { clock, emit, kind }: Watch
): Effect.Effect<(change: Change) => void, never, Scope.Scope> =>
  Effect.acquireRelease(
    Effect.sync(() => {
      let entry: Entry = {
        topic,
        tag: "Connecting",
        since: clock.currentTimeMillisUnsafe(),
        attempts: 0,
        error: undefined
      }
      const registrations = boards.map((board) => ({ board, id: board.add(entry) }))
      const report = (change: Change): void => {
        const before = entry
        const now = clock.currentTimeMillisUnsafe()
        entry = next(before, change, now)
        for (const { board, id } of registrations) board.set(id, entry)
        if (change._tag === "Silent") return
        emit?.({
          _tag: "ConnectionStateChanged",
          measurements: { previous_ms: Math.max(0, now - before.since), attempts: entry.attempts },
          attributes: {
            kind,
            topic,
            state: change._tag,
            ...(entry.error === undefined ? undefined : { error: entry.error.message })
          }
        })
      }
      return { registrations, report }
    }),
    ({ registrations }) => Effect.sync(() => registrations.forEach(({ board, id }) => board.remove(id)))
  ).pipe(Effect.map(({ report }) => report))
