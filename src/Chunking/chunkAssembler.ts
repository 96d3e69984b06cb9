/**
 * The Effect edge of chunk assembly: the reducer's state in a `Ref`, and a fiber that sweeps it.
 *
 * Entries come in synchronously, from the loop that reads a connection; nothing is suspended, forked or scheduled for
 * one. What the outputs say is carried out by the consumer session: no command is sent and no message queued here.
 *
 * @since 0.1.0
 */
import * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as MutableRef from "effect/MutableRef"
import * as Ref from "effect/Ref"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import * as O from "../internal/options.ts"
import type { PulsarError } from "../PulsarError.ts"
import { invalidConfig } from "../PulsarError.ts"
import type { Config, Event, FlowLost, Output, State } from "./reducer.ts"
import { defaultConfig, initial, step, without } from "./reducer.ts"

/**
 * How a consumer or reader puts chunked messages together.
 *
 * @category options
 * @since 0.1.0
 */
export interface ChunkOptions {
  /**
   * Messages under assembly at once, of each partition. One more, and the one that has waited longest for a chunk is given
   * up, reason `queue_full`. Default 10; 0: any number.
   */
  readonly maxPendingChunkedMessages?: number | undefined
  /**
   * Bytes of chunks that are here and wait for the rest of their message, over all partitions. More, and messages are given
   * up, reason `memory_limit`, the one that has waited longest first. One message of each partition is let through in any
   * case, however large. Default 64 MiB; 0: any number.
   */
  readonly maxPendingChunkBytes?: number | undefined
  /**
   * How long a message may wait for its next chunk, counted from the last one that arrived; then it is given up, reason
   * `expired`. Default 60 seconds; 0: for ever.
   */
  readonly expireIncompleteAfter?: Duration.Input | undefined
  /** How long a message may take in all, counted from its first chunk, whatever arrives. Default: for ever. */
  readonly maxIncompleteAge?: Duration.Input | undefined
  /**
   * On a Shared subscription: when the broker has delivered nothing new for this long, in the middle of a message and
   * with more on the topic, the chunks that are here are asked for again, at once; the broker may have lost track of
   * who gets the next one. Between one and two of these times pass before it happens. Default 5 seconds; 0: never.
   */
  readonly stallTimeout?: Duration.Input | undefined
  /** How often is looked for overdue messages. Default 30 seconds; `false` or `Duration.infinity`: never, so that none expires. */
  readonly cleanupInterval?: Duration.Input | false | undefined
  /**
   * What happens to a message that was given up. `redeliver` (default): its chunks are asked for again, after `nackDelay`
   * and then with growing pauses. `ack`: they are acknowledged, the message is lost. `deadLetter`: what arrived is sent to
   * the dead letter topic, then acknowledged.
   */
  readonly onIncomplete?: "redeliver" | "ack" | "deadLetter" | undefined
  /** The most chunks that a message is believed to have; one that claims more is invalid. Default 65,536. */
  readonly maxChunks?: number | undefined
  /**
   * The size in bytes, compressed, of the largest message that is put together. One that says it is larger is given up with
   * its first chunk, reason `memory_limit`. Default 1 GiB; with `assembly: "stream"` 2 GiB - 1, the most that the protocol
   * can name.
   */
  readonly maxChunkedMessageSize?: number | undefined
  /** How many messages that are over are remembered, so that late copies of their chunks are recognised. Default 1000. */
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
 * Why nothing more comes of a message, and which option may have to do with it.
 *
 * @category getters
 * @since 0.1.0
 */
export const explain = (reason: FlowLost["reason"], totalSize: number, maxTotalSize: number): string =>
  reason === "memory_limit" && totalSize > maxTotalSize
    ? `it has ${totalSize} bytes, and chunks.maxChunkedMessageSize is ${maxTotalSize}`
    : why[reason]

/**
 * {@link ChunkOptions}, checked.
 *
 * @category options
 * @since 0.1.0
 */
export interface Resolved {
  readonly config: Config
  /** In milliseconds; `undefined`: no sweep. */
  readonly cleanupInterval: number | undefined
  /** In milliseconds; `Infinity`: never. */
  readonly stallTimeout: number
}

/**
 * The default of `cleanupInterval`, in milliseconds.
 *
 * @category constants
 * @since 0.1.0
 */
export const defaultCleanupInterval = 30_000

/**
 * The default of `stallTimeout`, in milliseconds.
 *
 * @category constants
 * @since 0.1.0
 */
export const defaultStallTimeout = 5_000

const maxStreamedSize = 0x7fff_ffff

/** @internal */
export const chunkRules = O.struct<ChunkOptions>()({
  maxPendingChunkedMessages: O.withDefault(O.integer(0), defaultConfig.maxPendingChunkedMessages),
  maxPendingChunkBytes: O.withDefault(O.byteSize(0), defaultConfig.maxPendingChunkBytes),
  expireIncompleteAfter: O.withDefault(O.duration, defaultConfig.expireIncompleteAfter),
  maxIncompleteAge: O.withDefault(O.duration, defaultConfig.maxIncompleteAge),
  stallTimeout: O.withDefault(O.duration, defaultStallTimeout),
  cleanupInterval: O.withDefault(O.orFalse(O.positiveDuration), defaultCleanupInterval),
  onIncomplete: O.oneOf(["redeliver", "ack", "deadLetter"], { nack: "redeliver" }),
  maxChunks: O.withDefault(O.integer(2), defaultConfig.maxChunks),
  maxChunkedMessageSize: O.byteSize(1),
  rememberedMessages: O.withDefault(O.integer(0), defaultConfig.rememberedMessages)
})

/**
 * Checks the options and fills in the defaults. `handOver`: the application takes incomplete messages and settles them
 * itself, whatever `onIncomplete` says. `streaming`: chunks are handed out as they come. `telemetry`: somebody listens to events.
 *
 * @category options
 * @since 0.1.0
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
      const stallTimeout = millisOrNever(checked.stallTimeout)
      return { config, cleanupInterval: interval === Infinity ? undefined : interval, stallTimeout }
    }
  })

/**
 * Carries out what a step of the reducer has decided.
 *
 * @category models
 * @since 0.1.0
 */
export type OnOutputs<M> = (outputs: ReadonlyArray<Output<M>>) => void

/**
 * Takes an event and returns what to do. Synchronous, so it is atomic: no other event comes between reading and
 * writing the state. The new state is in place before the outputs are seen, so carrying them out may step again.
 *
 * The payload of a chunk is held as it is. A frame that was larger than a read has its own buffer, a smaller one is a
 * view into a read's: copy a payload much smaller than the buffer it pins.
 *
 * @category models
 * @since 0.1.0
 */
export type Step<M> = (event: Event<M>) => ReadonlyArray<Output<M>>

/**
 * The chunks of all topics and partitions of one consumer. They have a budget of bytes in common, and nothing else.
 *
 * @category models
 * @since 0.1.0
 */
export interface ChunkAssembler<in out M> {
  readonly options: Resolved
  /** To look at. Only the topics' steps and sweeps change it. */
  readonly state: Ref.Ref<State<M>>
  /**
   * Takes a topic in, for the lifetime of the scope. What its events lead to, the step returns. `onOutputs` gets what
   * happens without one: every `cleanupInterval` it is looked for overdue messages, and messages are given up for the sake of
   * other topics. When the scope closes, what is held is let go: nothing of it was acknowledged, so the broker delivers it
   * again. `now` is the time that the chunks are stamped with, where that is not the clock's.
   */
  readonly join: (
    topic: string,
    onOutputs: OnOutputs<M>,
    now?: (() => number) | undefined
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
 * An assembler for one consumer.
 *
 * @category constructors
 * @since 0.1.0
 */
export const make = <M>(options: Resolved): ChunkAssembler<M> => {
  const state = Ref.makeUnsafe<State<M>>(initial)
  const run = step(options.config)
  const topics = new Map<string, OnOutputs<M>>()
  const stepOf = (topic: string): Step<M> => (event) => {
    const [next, outputs] = run(MutableRef.get(state.ref), event)
    MutableRef.set(state.ref, next)
    if (outputs.every((output) => topicOf(output) === topic)) return outputs
    const byTopic = Map.groupBy(outputs, topicOf)
    for (const [other, theirs] of byTopic) if (other !== topic) topics.get(other)?.(theirs)
    return byTopic.get(topic) ?? []
  }
  return {
    options,
    state,
    join: Effect.fnUntraced(function*(topic, onOutputs, now) {
      const clock = yield* Clock.Clock
      const time = now ?? (() => clock.currentTimeMillisUnsafe())
      const stepUnsafe = stepOf(topic)
      topics.set(topic, onOutputs)
      yield* Effect.addFinalizer(() =>
        Effect.sync(() => {
          topics.delete(topic)
          MutableRef.update(state.ref, without(topic))
        })
      )
      const { cleanupInterval } = options
      if (cleanupInterval !== undefined) {
        const sweep = Effect.sync(() => {
          const outputs = stepUnsafe({ _tag: "Sweep", topic, now: time() })
          if (outputs.length > 0) onOutputs(outputs)
        })
        // A defect in what the session does with one sweep must not end all later ones.
        const guarded = Effect.catchCause(
          sweep,
          (cause) => Effect.logError("sweeping incomplete chunked messages", cause)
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
