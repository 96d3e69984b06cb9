/**
 * Runs the chunk reducer for a consumer: keeps its state in a `Ref`, and sweeps it for expired messages.
 *
 * Entries arrive synchronously from the connection's read loop, without a fiber per entry. The consumer session applies
 * the reducer's outputs; this file sends no command and queues no message.
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Ref from "effect/Ref"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import { setUnsafe } from "../internal/effectInternals.ts"
import * as O from "../options/rules.ts"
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

/**
 * The limits and policies with which a consumer or reader assembles chunked messages.
 *
 * @category options
 */
export interface ChunkOptions {
  /**
   * The most chunked messages that may be under assembly at once, per partition. Beyond that, the message that has
   * waited longest for a chunk is given up with reason `queue_full`. 0 means no limit. Default 10.
   */
  readonly maxPendingChunkedMessages?: number | undefined
  /**
   * The memory limit for the chunks of incomplete messages, in bytes, for all partitions together. Beyond that, the
   * messages that have waited longest are given up with reason `memory_limit`. One message per partition is always
   * kept, however large. 0 means no limit. Default 64 MiB.
   */
  readonly maxPendingChunkBytes?: number | undefined
  /**
   * How long a message may wait for its next chunk before it is given up with reason `expired`. 0 means no limit.
   * Default 60 seconds.
   */
  readonly expireIncompleteAfter?: Duration.Input | undefined
  /**
   * How long the assembly of a message may take in total, counted from its first chunk. After that it is given up with
   * reason `expired`. Default: no limit.
   */
  readonly maxIncompleteAge?: Duration.Input | undefined
  /**
   * How long a consumer of a Shared subscription waits when the broker stops delivering in the middle of a chunked
   * message, although the topic has more entries. The broker may have lost track of the message, so the consumer then
   * requests redelivery of the received chunks. Detection takes up to twice this time. 0 turns it off. By default it is 5
   * seconds, and much less for a message that has stopped just where the consumer's permits ran out.
   */
  readonly stallTimeout?: Duration.Input | undefined
  /**
   * Whether the consumer unloads a partition whose Shared subscription the broker has stalled on a chunked message, as it does after a
   * consumer was killed. It needs a provided `PulsarAdmin`. An unload reconnects all clients of the partition, and redelivers the
   * unacknowledged messages of all its subscriptions. Default false.
   */
  readonly unloadOnStall?: boolean | undefined
  /**
   * How often the consumer checks for incomplete chunked messages that have expired. With `false` or
   * `Duration.infinity` no message expires. Default 30 seconds.
   */
  readonly cleanupInterval?: Duration.Input | false | undefined
  /**
   * What happens to a chunked message that was given up before all its chunks arrived:
   *
   * - `"redeliver"`, the default, requests its chunks again, after `nackDelay` and then with growing delays.
   * - `"ack"` acknowledges its chunks, so the message is lost.
   * - `"deadLetter"` writes the received chunks to the dead letter topic, and then acknowledges them.
   */
  readonly onIncomplete?: "redeliver" | "ack" | "deadLetter" | undefined
  /** The most chunks per message. A message that declares more is given up with reason `invalid`. Default 65,536. */
  readonly maxChunks?: number | undefined
  /**
   * The largest chunked message to accept, in bytes before decompression. A larger one is given up at its first chunk
   * with reason `memory_limit`. Default 1 GiB. With `assembly: "stream"` the default is the protocol's maximum, 2 GiB -
   * 1.
   */
  readonly maxChunkedMessageSize?: number | undefined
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
  epoch: "the consumer resubscribed, and it will be redelivered",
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
}

/**
 * The default of `cleanupInterval`, in milliseconds.
 *
 * @category constants
 */
export const defaultCleanupInterval = 30_000

/**
 * The default of `stallTimeout`, in milliseconds.
 *
 * @category constants
 */
export const defaultStallTimeout = 5_000

const maxStreamedSize = 0x7fff_ffff

/** @internal */
export const chunkRules = O.struct<ChunkOptions>()({
  maxPendingChunkedMessages: O.withDefault(O.integer(0), defaultConfig.maxPendingChunkedMessages),
  maxPendingChunkBytes: O.withDefault(O.byteSize(0), defaultConfig.maxPendingChunkBytes),
  expireIncompleteAfter: O.withDefault(O.duration, defaultConfig.expireIncompleteAfter),
  maxIncompleteAge: O.withDefault(O.duration, defaultConfig.maxIncompleteAge),
  stallTimeout: O.duration,
  unloadOnStall: O.withDefault(O.flag, false),
  cleanupInterval: O.withDefault(O.orFalse(O.positiveDuration), defaultCleanupInterval),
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
      const interval = millisOrNever(checked.cleanupInterval)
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
        telemetry: context.telemetry
      }
      const stallTimeout = checked.stallTimeout === undefined
        ? defaultStallTimeout
        : millisOrNever(checked.stallTimeout)
      return { config, cleanupInterval: interval === Infinity ? undefined : interval, stallTimeout }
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
   */
  readonly join: (
    topic: string,
    onOutputs: OnOutputs<M>,
    now?: (() => number) | undefined,
    catchUp?: Effect.Effect<void, unknown> | undefined
  ) => Effect.Effect<Step<M>, never, Scope.Scope>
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
  const run = step(options.config)
  const topics = new Map<string, OnOutputs<M>>()
  const stepOf = (topic: string): Step<M> => (event) => {
    const [next, outputs] = run(Ref.getUnsafe(state), event)
    setUnsafe(state, next)
    if (outputs.every((output) => topicOf(output) === topic)) return outputs
    const byTopic = Map.groupBy(outputs, topicOf)
    for (const [other, theirs] of byTopic) if (other !== topic) topics.get(other)?.(theirs)
    return byTopic.get(topic) ?? []
  }
  return {
    options,
    state,
    join: Effect.fnUntraced(function*(topic, onOutputs, now, catchUp = Effect.void) {
      const clock = yield* Clock.Clock
      const time = now ?? (() => clock.currentTimeMillisUnsafe())
      const stepUnsafe = stepOf(topic)
      topics.set(topic, onOutputs)
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          topics.delete(topic)
          setUnsafe(state, without(topic)(Ref.getUnsafe(state)))
        })
      )
      const { cleanupInterval } = options
      if (cleanupInterval !== undefined) {
        const sweep = Effect.gen(function*() {
          // A chunk that the network holds up is not missing, so the time of the wait doesn't count.
          const before = time()
          if (pendingMessages(Ref.getUnsafe(state), topic) > 0 && (yield* Effect.isFailure(catchUp))) return
          const outputs = stepUnsafe({ _tag: "Sweep", topic, now: before })
          if (outputs.length > 0) onOutputs(outputs)
        })
        // Log a defect in the handling of expired messages and go on. Otherwise no message would ever expire again.
        const guarded = Effect.catchCause(
          sweep,
          (cause) => logError("internal_error", undefined, "sweeping incomplete chunked messages", cause)
        )
        yield* Effect.sleep(cleanupInterval).pipe(
          Effect.andThen(guarded),
          Effect.forever,
          Effect.forkScoped
        )
      }
      return stepUnsafe
    })
  }
}
