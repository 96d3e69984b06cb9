/**
 * Telemetry events of the client. {@link layer} runs an effect for each event, and {@link layerStream} provides them as
 * a Stream. Without a listener, no events are created.
 *
 * @example Logging every event
 * ```ts
 * import { Effect } from "effect"
 * import { Telemetry } from "effect-pulsar"
 *
 * const logging = Telemetry.layer((event) => Effect.log(event._tag, event.measurements))
 * ```
 */
import * as Context from "effect/Context"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Scope from "effect/Scope"
import type * as Stream from "effect/Stream"
import type { ChunkEvent } from "./Chunking/chunkTelemetry.ts"
import type { ConnectionEvent } from "./ConnectionState.ts"
import type { EncryptionEvent } from "./Encryption/encryptionTelemetry.ts"
import * as O from "./options/rules.ts"
import type { PulsarError } from "./PulsarError.ts"
import * as EventBuffer from "./Telemetry/eventBuffer.ts"

export type { EncryptionEvent } from "./Encryption/encryptionTelemetry.ts"

export { MetricConvention } from "./internal/metrics/metricNames.ts"

/**
 * Why a message becomes a dead letter.
 *
 * @category models
 */
export type LetterReason = "redelivered" | "reconsumed" | "undecodable" | "incomplete" | "requested"

/**
 * The attributes of every event about a dead letter or a retry message.
 *
 * @category models
 */
export interface LetterAttributes {
  /** The original message's topic, with `-partition-n` on a partitioned topic. */
  readonly topic: string
  /** The subscription that received the original message. */
  readonly subscription_name: string
  /** The original message's id, as text. */
  readonly message_id: string
  /** The dead letter topic or retry topic that the message is written to. */
  readonly letter_topic: string
}

/**
 * Emitted when a message was written to the dead letter topic and acknowledged.
 *
 * @category models
 */
export interface ConsumerDeadLettered {
  readonly _tag: "ConsumerDeadLettered"
  /** The payload size in bytes, and the message's redelivery count. */
  readonly measurements: { readonly size: number; readonly redelivery_count: number }
  /** The original message, the dead letter topic, and the reason. */
  readonly attributes: LetterAttributes & { readonly reason: LetterReason }
}

/**
 * Emitted when a message could not be written to the dead letter topic or the retry topic. It stays unacknowledged.
 *
 * @category models
 */
export interface ConsumerLetterFailed {
  readonly _tag: "ConsumerLetterFailed"
  /** The payload size in bytes, and the message's redelivery count. */
  readonly measurements: { readonly size: number; readonly redelivery_count: number }
  /** The original message, the target topic, the reason (`"later"` for the retry topic), and the error text. */
  readonly attributes: LetterAttributes & {
    readonly reason: LetterReason | "later"
    readonly error: string
  }
}

/**
 * Emitted when a message was written to the retry topic and acknowledged.
 *
 * @category models
 */
export interface ConsumerReconsumedLater {
  readonly _tag: "ConsumerReconsumedLater"
  /** The payload size in bytes, the number of retries including this one, and the delay in milliseconds. */
  readonly measurements: { readonly size: number; readonly times: number; readonly delay_ms: number }
  /** The original message and the retry topic. */
  readonly attributes: LetterAttributes
}

/**
 * The events about dead letters and retry messages.
 *
 * @category models
 */
export type LetterEvent = ConsumerDeadLettered | ConsumerLetterFailed | ConsumerReconsumedLater

/**
 * Emitted when a consumer has granted flow permits to the broker.
 *
 * @category models
 */
export interface ConsumerPermitsGranted {
  readonly _tag: "ConsumerPermitsGranted"
  /** The number of permits granted, and the values of `consumer.permits` after the grant. */
  readonly measurements: {
    readonly permits: number
    readonly available: number
    readonly queued: number
    readonly queued_bytes: number
  }
  /** The consumer's topic and subscription. */
  readonly attributes: { readonly topic: string; readonly subscription_name: string }
}

/**
 * All events. Later versions may add members, so give a `switch` over them a default.
 *
 * @category models
 */
export type Event = ChunkEvent | ConnectionEvent | LetterEvent | EncryptionEvent | ConsumerPermitsGranted

/**
 * A plain callback for events. The client calls it synchronously, so keep it quick. If it throws, only that event is
 * lost. If it returns an Effect, that Effect runs as in {@link layer}.
 *
 * Provide it with `Layer.succeed(Telemetry.Telemetry, listener)`.
 *
 * @category services
 */
export const Telemetry: Context.Reference<((event: Event) => void) | undefined> = Context.Reference<
  ((event: Event) => void) | undefined
>("effect-pulsar/Telemetry", { defaultValue: () => undefined })

/** @internal Publishes a telemetry event. It never throws and never blocks. */
export type Emit = (event: Event) => void

/** The event buffers of all telemetry layers that are provided. */
const Buffers = Context.Reference<ReadonlyArray<Emit>>("effect-pulsar/Telemetry/Buffers", { defaultValue: () => [] })

/**
 * The options of {@link layer} and {@link layerStream}.
 *
 * @category models
 */
export interface Options {
  /** How many events may wait for the handler. Further events are dropped and counted. Default 10,000. */
  readonly bufferSize?: number | undefined
  /**
   * How long the handler may take for the buffered events when the layer closes. Default 3 seconds.
   *
   * The wait also ends under a `TestClock`.
   */
  readonly drainTimeout?: Duration.Input | undefined
}

const rules = O.struct<Options>()({
  bufferSize: O.withDefault(O.integer(1), 10_000),
  drainTimeout: O.withDefault(O.duration, "3 seconds")
})

/**
 * Passes the events to `read` as one Stream, which ends when the layer closes. Otherwise it works like {@link layer}.
 *
 * @category layers
 */
export const layerStream = <X, E, R>(
  read: (events: Stream.Stream<Event>) => Effect.Effect<X, E, R>,
  options?: Options
): Layer.Layer<never, PulsarError, Exclude<R, Scope.Scope>> =>
  Layer.effect(
    Buffers,
    Effect.gen(function*() {
      const limits = yield* O.check(rules, options, { operation: "Telemetry" })
      return [...yield* Buffers, yield* EventBuffer.make(read, limits)]
    })
  )

/**
 * Runs the handler for each event in order, in its own fiber. A slow or failing handler delays no message.
 *
 * Provide this layer to the layers of the client, the producers and the consumers. They look it up when they are
 * created.
 *
 * Combine two telemetry layers with `Layer.provideMerge`, because `Layer.merge` keeps only one.
 *
 * @category layers
 */
export const layer = <X, E, R>(
  handler: (event: Event) => Effect.Effect<X, E, R>,
  options?: Options
): Layer.Layer<never, PulsarError, Exclude<R, Scope.Scope>> => layerStream(EventBuffer.oneByOne(handler), options)

type Work = Effect.Effect<unknown, unknown>

/**
 * One buffer per `Telemetry` callback for the effects that it returns. All users of the callback share the buffer, so that
 * the effects run in order and have a single drain timeout.
 */
const listenerBuffers = new WeakMap<
  object,
  { readonly run: (work: Work) => void; readonly scope: Scope.Closeable; users: number }
>()

const bufferOf = (listener: object) =>
  Effect.acquireRelease(
    Effect.gen(function*() {
      let buffer = listenerBuffers.get(listener)
      if (buffer === undefined) {
        const scope = Scope.makeUnsafe()
        const run = yield* Scope.provide(
          EventBuffer.make(EventBuffer.oneByOne((work: Work) => work), O.defaultsOf(rules)),
          scope
        )
        listenerBuffers.set(listener, buffer = { run, scope, users: 0 })
      }
      buffer.users++
      return buffer
    }),
    (buffer, exit) => {
      if (--buffer.users > 0) return Effect.void
      listenerBuffers.delete(listener)
      return Scope.close(buffer.scope, exit)
    }
  )

const emitToListener = Effect.fnUntraced(function*(listener: (event: Event) => unknown) {
  const context = yield* Effect.context<never>()
  const { run } = yield* bufferOf(listener)
  return (event: Event): void => {
    try {
      const result = listener(event)
      if (Effect.isEffect(result)) run(Effect.setContext(result as Work, context))
    } catch {
      // Ignore a listener that throws: it must not fail the message that caused the event.
    }
  }
})

/** @internal Creates the function that sends an event to all listeners. Undefined if there is no listener. */
export const emitter: Effect.Effect<Emit | undefined, never, Scope.Scope> = Effect.gen(function*() {
  const listener = yield* Telemetry
  const all = [...yield* Buffers, ...listener === undefined ? [] : [yield* emitToListener(listener)]]
  return all.length <= 1 ? all.at(0) : (event: Event) => all.forEach((emit) => emit(event))
})
