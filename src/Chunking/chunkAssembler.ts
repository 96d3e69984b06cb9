/**
 * Runs the chunk reducer for a consumer: keeps its state in a `Ref`, and sweeps it for expired messages.
 *
 * Entries arrive synchronously from the connection's read loop, without a fiber per entry. The consumer session applies
 * the reducer's outputs; this file sends no command and queues no message.
 */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Ref from "effect/Ref"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import { setUnsafe } from "../internal/effectInternals.ts"
import * as O from "../options/rules.ts"
import type { Size } from "../options/size.ts"
import { invalidConfig, type PulsarError } from "../PulsarError.ts"
import { logError } from "../Warnings/log.ts"
import {
  type Config,
  defaultConfig,
  type Event,
  type FlowLost,
  initial,
  type Output,
  pendingMessages,
  type State,
  step,
  without
} from "./reducer.ts"

export { isForRoom } from "./internal/setbacks.ts"

/**
 * Where a consumer or reader keeps its parked chunks, and how many. The chunks of streamed messages are spooled too.
 *
 * - No file outlives the process. If the consumer has `encryption`, the files are encrypted with keys that exist only
 *   in memory.
 * - If the spool is full or the disk fails, the consumer reads the chunks from the topic, and warns with
 *   `chunks_not_spooled`. So it still needs temporary subscriptions.
 * - Chunks that wait for the disk take up to 64 MiB of further memory, and a slow disk can slow the consumer down.
 * - Don't give overlapping streams a small `receiverQueueSize`, because chunks that can't arrive are read from the
 *   topic.
 *
 * @category options
 */
export interface SpoolingOptions {
  /** An existing folder for the temporary files. Default: the system's, as `os.tmpdir()` gives it. */
  readonly folder?: string | undefined
  /** The most bytes in those files, for all partitions together. Further chunks are read from the broker again. Default 4 GiB. */
  readonly maxTotalBytes?: Size | undefined
}

/**
 * The limits and policies with which a consumer or reader assembles chunked messages.
 *
 * A consumer accepts chunks in any order and of many messages at once, and recognizes resent chunks. That works even
 * with a `receiverQueueSize` of 1.
 *
 * **Temporary subscriptions.** To read parked chunks and to rescue a message, a consumer opens non-durable
 * subscriptions. They count towards the topic's limits of consumers and subscriptions, and a rescue keeps its
 * subscription until its message is settled.
 *
 * Near a limit, the warning is `topic_near_limit`, and temporary subscriptions can keep a new consumer out for up to 20
 * seconds. This client waits that long, even beyond `operationTimeout`. Another client is refused meanwhile.
 *
 * While the broker refuses temporary subscriptions, broken uploads stay in the backlog, and no message is rescued. If
 * unfinished messages then exceed `maxPendingChunkBytes`, a reader or table view fails with an `IncompleteError`,
 * because redelivery would break its order.
 *
 * **Chunks of other clients.** A producer must compress a message before it splits it. Chunks that were compressed one
 * by one are undecodable, and get no dead letter. A Stream that finds them fails, and nacks the message. With LZ4, each
 * chunk must state its own uncompressed size, or the message counts as damaged.
 *
 * @category options
 */
export interface ChunkOptions {
  /**
   * The most unfinished messages whose bytes are in memory, per partition. Beyond that, the message that has waited longest for a
   * chunk is parked: it keeps only its ids, and is read again when it is complete. 0 means no limit. Default 10.
   *
   * While the broker refuses temporary subscriptions, a reader or table view holds more messages than this option
   * allows.
   *
   * A consumer keeps the ids of about 90,000 parked chunks, or fewer if their messages have large properties. Beyond
   * that, a message is redelivered, and a reader fails.
   */
  readonly maxPendingChunkedMessages?: number | undefined
  /**
   * The memory limit for the unfinished messages of all partitions together. Default 64 MiB, and 0 means no limit.
   * Beyond it, the messages that have waited longest are parked, and are read again when they are complete. See
   * docs/chunking.md#memory.
   *
   * A higher limit trades memory for speed, which suits topics with many writers or partitions. To avoid parking, allow
   * for all messages that are unfinished at once. In a backlog, that is at least one for each partition.
   *
   * - If a gigabyte of parked messages overlaps, reading them can be several times slower. `spooling` helps, and so
   *   does a lower `dbStorage_readAheadCacheBatchSize` on the bookies.
   * - The consumer may also hold one message that is larger than the limit, and a parked one that it is reading again.
   * - While the broker refuses temporary subscriptions, each partition may hold one message beyond the limit.
   */
  readonly maxPendingChunkBytes?: Size | undefined
  /**
   * Keeps parked chunks in temporary files, which is much faster than reading them from the topic again when many large
   * messages overlap. What the disk can't take is still read again. Default false, because a temporary folder may be
   * memory or have a quota.
   */
  readonly spooling?: boolean | SpoolingOptions | undefined
  /**
   * How long a message may wait for its next chunk before it expires; see `onIncomplete`. Time in which the broker has
   * no permits doesn't count. 0 means no limit. Default 60 seconds.
   */
  readonly expireIncompleteAfter?: Duration.Input | undefined
  /**
   * How long the assembly of a message may take in total, counted from its first chunk. After that it expires, even if
   * the broker only withholds its other chunks. Default: no limit.
   */
  readonly maxIncompleteAge?: Duration.Input | undefined
  /**
   * How long a consumer of a Shared or Key_Shared subscription waits when the broker stops delivering in the middle of a chunked
   * message whose next chunk is stored. It then requests redelivery of the received chunks. Detection takes two to three times this
   * time. With 0 it waits for the expiry. The default is adaptive: 5 seconds, and much less for a message that has stopped just where
   * the consumer's permits ran out.
   *
   * Such a restart of a message counts towards `maxRedeliverCount` only if its last chunk was already in flight.
   */
  readonly stallTimeout?: Duration.Input | undefined
  /**
   * Whether the consumer unloads a partition whose Shared subscription has stalled on a chunked message, as after a
   * consumer was killed. Default false. It suits those who can't wait for `rescueAfter`, because it acts after about 40
   * seconds. But an unload reconnects all clients of the partition, and redelivers the unacknowledged messages of all
   * its subscriptions. See docs/chunking.md#after-a-kill.
   *
   * - It needs a provided `PulsarAdmin`, whose role may read the topic's statistics and policies, and unload it.
   * - A partition is unloaded at most once a minute. Different subscriptions take turns, so the clocks of their
   *   machines must agree within a second.
   * - Nothing is unloaded while any consumer is paused or has a full queue, or under a dispatch rate limit.
   */
  readonly unloadOnStall?: boolean | undefined
  /**
   * How long a chunked message may stay the oldest unacknowledged one of a Shared subscription while no consumer holds
   * it. One consumer then rescues it, by reading it from the topic, because Pulsar 3.0 to 5.0.0 keep it for a consumer
   * that was killed. That needs no admin right. Default 2 minutes, and 0 turns it off.
   *
   * A shorter time ends a stall sooner, down to the 40 seconds or so that it takes to learn that nobody holds the
   * message. Beside a consumer of another client, choose a time above its longest job, or the message is handled twice.
   * See docs/chunking.md#after-a-kill.
   *
   * A rescue can be late. Wait for it, or run `effect-pulsar unload`.
   *
   * - Consumers that have had no chunk, or long only delayed messages, can notice the stall an hour late, and rarely
   *   two. See docs/broker-issues.md#the-search-for-chunks.
   * - The rescue waits until all older messages are acknowledged, including slow, delayed or failing ones and broken
   *   uploads.
   * - Messages that were withheld together wait only once, and then follow each other about a second apart. But one
   *   that was finished later than the oldest can take the whole time again.
   * - If a live consumer holds a message between them, the next one takes half a minute more. So does each, if the
   *   topic allows fewer than three temporary subscriptions.
   * - A consumer that is paused or has a full queue rescues only while its handlers keep taking messages, which can add
   *   the time of three calls.
   */
  readonly rescueAfter?: Duration.Input | undefined
  /**
   * How often the consumer checks for incomplete chunked messages that have expired. With `false` or
   * `Duration.infinity` no message expires. Default: half the time after which one expires, and at most 30 seconds, or with
   * streaming 1 second.
   *
   * No message expires while the broker is unreachable.
   */
  readonly cleanupInterval?: Duration.Input | false | undefined
  /**
   * What happens to a chunked message that has expired, is invalid or is too large. By default an expired one is parked
   * until its producer finishes it or has evidently given it up, and the others are redelivered. Choose `"deadLetter"`
   * if such messages must leave the backlog, as on Shared. See docs/chunking.md#broken-uploads.
   *
   * - `"redeliver"` requests the chunks again, after `nackDelay` and then with growing delays. Each request acts like a
   *   nack, and a message that can never be complete stays in the backlog.
   * - `"ack"` acknowledges the chunks, so the message is lost. At the pending limits it also drops the message that has
   *   waited longest, even a healthy one.
   * - `"deadLetter"` writes the received chunks to the dead letter topic, and then acknowledges them. It needs the
   *   consumer's option `deadLetter`. An oversized message can become several dead letters, the last one after the
   *   expiry.
   *
   * The action can be late:
   *
   * - On Shared and Key_Shared, it waits if the message's next chunk is stored, or while another consumer may hold its
   *   earlier chunks. If the broker refuses temporary subscriptions, the time alone decides.
   * - On Shared, a broken upload whose consumer has reconnected or gone is removed only after all older messages are
   *   acknowledged.
   * - If the subscription begins inside a message, the default acknowledges its other chunks, usually within 90
   *   seconds. Until then, later messages wait on Shared before Pulsar 5, and in the following segments of a scalable
   *   topic. On Key_Shared, those of its key wait for 5 seconds.
   */
  readonly onIncomplete?: "redeliver" | "nack" | "ack" | "deadLetter" | undefined
  /** The most chunks per message. A message that declares more is given up with reason `invalid`. Default 65,536. */
  readonly maxChunks?: number | undefined
  /**
   * The largest chunked message to accept, in bytes before decompression. A larger one is given up at its first chunk
   * with reason `memory_limit`. Default 1 GiB. With `assembly: "stream"` the default is the protocol's maximum, 2 GiB -
   * 1.
   */
  readonly maxChunkedMessageSize?: Size | undefined
  /**
   * How many completed or given-up messages are remembered, to recognize late duplicates of their chunks. Default 1000.
   */
  readonly rememberedMessages?: number | undefined
}

const why: Record<FlowLost["reason"], string> = {
  queue_full: "too many chunked messages were pending (chunks.maxPendingChunkedMessages)",
  memory_limit: "the chunks held were too large together (chunks.maxPendingChunkBytes)",
  expired: "no further chunk arrived in time (chunks.expireIncompleteAfter)",
  invalid: "its chunks contradict themselves or each other, or are more than chunks.maxChunks",
  restarted: "its producer restarted it",
  epoch: "the consumer resubscribed, and it will be redelivered unless a seek has passed it",
  stalled: "the broker stalled, and it will be redelivered",
  settled: "an earlier delivery of it was acknowledged"
}

/**
 * Explains why a chunked message is incomplete, for an error message. The text names the option involved, if any.
 *
 * @category getters
 */
export const explain = (reason: FlowLost["reason"], totalSize: number, maxTotalSize: number): string =>
  reason === "memory_limit" && totalSize > maxTotalSize
    ? `it has ${totalSize} bytes, and chunks.maxChunkedMessageSize is ${maxTotalSize}`
    : why[reason]

/**
 * The consumer's {@link ChunkOptions} after validation, with the defaults filled in.
 *
 * @category options
 */
export interface Resolved {
  readonly config: Config
  /** The time between two checks for expired messages, in milliseconds. Undefined turns the checks off. */
  readonly cleanupInterval: number | undefined
  /** The stall timeout in milliseconds. `Infinity` turns stall detection off. */
  readonly stallTimeout: number
  readonly spooling?: { readonly folder: string | undefined; readonly maxTotalBytes: number }
}

/** The longest default of `cleanupInterval`, in milliseconds. */
const defaultCleanupInterval = 30_000

/** The default of `stallTimeout`, in milliseconds. */
const defaultStallTimeout = 5_000

/** With streaming, a handler waits for the expiry. */
const streamingCleanupInterval = 1000
const maxStreamedSize = 0x7fff_ffff

const spoolingRules = O.struct<SpoolingOptions>()({
  folder: O.nonEmptyText,
  maxTotalBytes: O.withDefault(O.byteSize(1), "4 GiB")
})

/** @internal */
export const chunkRules = O.struct<ChunkOptions>()({
  maxPendingChunkedMessages: O.withDefault(O.integer(0), defaultConfig.maxPendingChunkedMessages),
  maxPendingChunkBytes: O.withDefault(O.byteSize(0), defaultConfig.maxPendingChunkBytes),
  spooling: O.orTrue(O.orFlag(spoolingRules)),
  expireIncompleteAfter: O.withDefault(O.duration, defaultConfig.expireIncompleteAfter),
  maxIncompleteAge: O.withDefault(O.duration, defaultConfig.maxIncompleteAge),
  stallTimeout: O.duration,
  unloadOnStall: O.withDefault(O.flag, false),
  rescueAfter: O.duration,
  cleanupInterval: O.orFalse(O.positiveDuration),
  onIncomplete: O.oneOf(["redeliver", "ack", "deadLetter"], { nack: "redeliver" }),
  maxChunks: O.withDefault(O.integer(2), defaultConfig.maxChunks),
  maxChunkedMessageSize: O.byteSize(1),
  rememberedMessages: O.withDefault(O.integer(0), defaultConfig.rememberedMessages)
})

/**
 * Checks the options and fills in the defaults. With `handOver` the application receives and settles incomplete
 * messages, whatever `onIncomplete` says. With `streaming` chunks are delivered as they arrive. With `telemetry` the
 * reducer emits events.
 *
 * @category options
 */
export const resolve = (
  options: ChunkOptions,
  context: {
    readonly handOver: boolean
    /** Whether the application sees incomplete messages only during `ChunkAssembler.showIncomplete`, as a reader's does. */
    readonly hidesIncomplete?: boolean
    readonly streaming: boolean
    readonly shared: boolean
    readonly telemetry: boolean
  }
): Result.Result<Resolved, PulsarError> =>
  Result.mapBoth(O.read(O.withDefault(chunkRules, {}), options, "chunks"), {
    onFailure: (problem) => invalidConfig("subscribe", problem),
    onSuccess: (checked) => {
      const millisOrNever = (duration: Duration.Duration | false) =>
        (duration && Duration.toMillis(duration)) || Infinity
      const isShown = context.handOver && context.hidesIncomplete !== true
      const config: Config = {
        maxPendingChunkedMessages: checked.maxPendingChunkedMessages,
        maxPendingChunkBytes: checked.maxPendingChunkBytes,
        expireIncompleteAfter: millisOrNever(checked.expireIncompleteAfter),
        maxIncompleteAge: millisOrNever(checked.maxIncompleteAge),
        maxChunks: checked.maxChunks,
        maxTotalSize: checked.maxChunkedMessageSize ??
          (context.streaming ? maxStreamedSize : defaultConfig.maxTotalSize),
        rememberedMessages: checked.rememberedMessages,
        onIncomplete: context.handOver ? "handOver" : checked.onIncomplete ?? defaultConfig.onIncomplete,
        streaming: context.streaming,
        gathersCopies: context.shared,
        telemetry: context.telemetry,
        waitsForRoom: !isShown && checked.onIncomplete !== "ack",
        keepsExpired: !isShown && checked.onIncomplete === undefined
      }
      const interval = checked.cleanupInterval !== undefined ? millisOrNever(checked.cleanupInterval) : Math.min(
        context.streaming ? streamingCleanupInterval : defaultCleanupInterval,
        Math.max(10, Math.min(config.expireIncompleteAfter, config.maxIncompleteAge) / 2)
      )
      const stallTimeout = checked.stallTimeout === undefined
        ? defaultStallTimeout
        : millisOrNever(checked.stallTimeout)
      const spooling = checked.spooling === true ? O.defaultsOf(spoolingRules) : checked.spooling
      const cleanupInterval = interval === Infinity ? undefined : interval
      return { config, cleanupInterval, stallTimeout, ...(spooling ? { spooling } : undefined) }
    }
  })

/**
 * A callback that carries out the outputs of a reducer step, such as delivering a message or acknowledging entries.
 *
 * @category models
 */
export type OnOutputs<M> = (outputs: ReadonlyArray<Output<M>>) => void

/**
 * A function that passes an event to the reducer and returns the outputs. It is synchronous, and therefore atomic. The
 * new state is stored first, so code that handles an output may safely call the function again.
 *
 * A chunk's payload is kept without copying. A small frame is a view into the buffer of a socket read, so the caller
 * should copy a payload that is much smaller than its buffer.
 *
 * @category models
 */
export type Step<M> = (event: Event<M>) => ReadonlyArray<Output<M>>

/**
 * Assembles the chunks of all topics and partitions of one consumer. The topics share only the memory limit
 * `maxPendingChunkBytes`.
 *
 * @category models
 */
export interface ChunkAssembler<in out M> {
  readonly options: Resolved
  /** The reducer's state, for reading only. */
  readonly state: Ref.Ref<State<M>>
  /**
   * Registers a topic until the scope closes, and returns the function that feeds its events to the reducer.
   * `onOutputs` gets the outputs that no event of this topic caused: messages that expired, or were evicted to free
   * memory for other topics. Closing the scope drops the held chunks, which the broker redelivers. `now` replaces the
   * clock for the expiry. `catchUp` waits until all that the broker has sent so far has arrived. While it fails, nothing expires.
   * `except` gives `Sweep.except`.
   */
  readonly join: (
    topic: string,
    onOutputs: OnOutputs<M>,
    now?: (() => number) | undefined,
    catchUp?: Effect.Effect<void, unknown> | undefined,
    except?: () => ReadonlySet<string>
  ) => Effect.Effect<Step<M>, never, Scope.Scope>
  /** Until the scope closes, a message that expires or exceeds the pending limits is given up, so that the application gets its chunks. */
  readonly showIncomplete: Effect.Effect<void, never, Scope.Scope>
}

const topicOf = (output: Output<unknown>): string => {
  switch (output._tag) {
    case "Flow":
      return output.chunk.source.topic
    case "Emit":
      return output.event.attributes.topic
    default:
      return output.source.topic
  }
}

/**
 * Creates the assembler of one consumer.
 *
 * @category constructors
 */
export const make = <M>(options: Resolved): ChunkAssembler<M> => {
  const state = Ref.makeUnsafe<State<M>>(initial)
  const usual = step(options.config)
  const showing = step({ ...options.config, waitsForRoom: false, keepsExpired: false })
  let shows = 0
  const run = (event: Event<M>) => (shows > 0 ? showing : usual)(Ref.getUnsafe(state), event)
  /** For each topic: gives up what was parked before `showIncomplete`. */
  const onShow = new Set<() => void>()
  const topics = new Map<string, OnOutputs<M>>()
  const stepOf = (topic: string): Step<M> => (event) => {
    const [next, outputs] = run(event)
    setUnsafe(state, next)
    if (outputs.every((output) => topicOf(output) === topic)) return outputs
    const byTopic = Map.groupBy(outputs, topicOf)
    for (const [other, theirs] of byTopic) if (other !== topic) topics.get(other)?.(theirs)
    return byTopic.get(topic) ?? []
  }
  return {
    options,
    state,
    showIncomplete: Effect.acquireRelease(
      Effect.sync(() => shows++ === 0 ? onShow.forEach((sweepAgain) => sweepAgain()) : undefined),
      () => Effect.sync(() => shows--)
    ),
    join: (topic, onOutputs, now, catchUp = Effect.void, except) =>
      Effect.clockWith((clock) => {
        const time = now ?? (() => clock.currentTimeMillisUnsafe())
        const stepUnsafe = stepOf(topic)
        let sweptAt = -Infinity
        const sweepAt = (now: number) => ({ _tag: "Sweep", topic, now, except: except?.() }) as const
        const applySweep = () => {
          const outputs = stepUnsafe(sweepAt(sweptAt))
          if (outputs.length > 0) onOutputs(outputs)
        }
        topics.set(topic, onOutputs)
        onShow.add(applySweep)
        const leaveAtClose = Effect.addFinalizer(() =>
          Effect.sync(() => {
            topics.delete(topic)
            onShow.delete(applySweep)
            setUnsafe(state, without(topic)(Ref.getUnsafe(state)))
          })
        )
        const { cleanupInterval } = options
        if (cleanupInterval === undefined) return Effect.as(leaveAtClose, stepUnsafe)
        const sweep = Effect.gen(function*() {
          // A chunk that the network holds up is not missing, so the time of the wait doesn't count.
          const before = time()
          const isDue = pendingMessages(Ref.getUnsafe(state), topic) > 0 && run(sweepAt(before))[1].length > 0
          if (isDue && (yield* Effect.isFailure(catchUp))) return
          sweptAt = before
          applySweep()
        })
        // Log a defect in the handling of expired messages and go on. Otherwise no message would ever expire again.
        const guarded = Effect.catchCause(
          sweep,
          (cause) => logError("internal_error", undefined, "sweeping incomplete chunked messages", cause)
        )
        const sweeping = Effect.forkScoped(Effect.forever(Effect.delay(guarded, cleanupInterval)))
        return Effect.as(Effect.andThen(leaveAtClose, sweeping), stepUnsafe)
      })
  }
}
