/**
 * Events about the client's work. {@link layer} runs an effect for each event, and {@link layerStream} reads them as a Stream.
 * While nobody listens, no event is made.
 *
 * **Example** (Logging every event)
 *
 * ```ts
 * import { Effect } from "effect"
 * import { Telemetry } from "effect-pulsar"
 *
 * const logging = Telemetry.layer((event) => Effect.log(event._tag, event.measurements))
 * ```
 *
 * @since 0.1.0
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
import * as O from "./internal/options.ts"
import type { PulsarError } from "./PulsarError.ts"
import * as EventBuffer from "./Telemetry/eventBuffer.ts"

export type {
  /**
   * @category models
   * @since 0.1.0
   */
  EncryptionEvent
} from "./Encryption/encryptionTelemetry.ts"

export { MetricConvention } from "./internal/metricNames.ts"

/**
 * Why a message becomes a dead letter.
 *
 * @category models
 * @since 0.1.0
 */
export type LetterReason = "redelivered" | "reconsumed" | "undecodable" | "incomplete" | "requested"

/**
 * What every event of letters carries. `topic` is the message's own, with `-partition-n` on a partitioned one;
 * `message_id` is its id there, as text.
 *
 * @category models
 * @since 0.1.0
 */
export interface LetterAttributes {
  readonly topic: string
  readonly subscription_name: string
  readonly message_id: string
  /** Where the letter goes. */
  readonly letter_topic: string
}

/**
 * A message is on the dead letter topic, and acknowledged. `size` is its payload in bytes.
 *
 * @category models
 * @since 0.1.0
 */
export interface ConsumerDeadLettered {
  readonly _tag: "ConsumerDeadLettered"
  readonly measurements: { readonly size: number; readonly redelivery_count: number }
  readonly attributes: LetterAttributes & { readonly reason: LetterReason }
}

/**
 * A message could not be written to the dead letter topic (or the retry topic). It is not acknowledged.
 *
 * @category models
 * @since 0.1.0
 */
export interface ConsumerLetterFailed {
  readonly _tag: "ConsumerLetterFailed"
  readonly measurements: { readonly size: number; readonly redelivery_count: number }
  readonly attributes: LetterAttributes & {
    readonly reason: LetterReason | "later"
    readonly error: string
  }
}

/**
 * A message is on the retry topic, and acknowledged. `times` counts its retries, this one included.
 *
 * @category models
 * @since 0.1.0
 */
export interface ConsumerReconsumedLater {
  readonly _tag: "ConsumerReconsumedLater"
  readonly measurements: { readonly size: number; readonly times: number; readonly delay_ms: number }
  readonly attributes: LetterAttributes
}

/**
 * @category models
 * @since 0.1.0
 */
export type LetterEvent = ConsumerDeadLettered | ConsumerLetterFailed | ConsumerReconsumedLater

/**
 * A consumer has granted `permits` more to the broker. The other measurements are those of `consumer.permits` after the grant.
 *
 * @category models
 * @since 0.1.0
 */
export interface ConsumerPermitsGranted {
  readonly _tag: "ConsumerPermitsGranted"
  readonly measurements: {
    readonly permits: number
    readonly available: number
    readonly queued: number
    readonly queued_bytes: number
  }
  readonly attributes: { readonly topic: string; readonly subscription_name: string }
}

/**
 * The events of a plain {@link Telemetry} listener. This union gets no new members.
 *
 * @category models
 * @since 0.1.0
 */
export type TelemetryEvent = ChunkEvent | ConnectionEvent | LetterEvent | EncryptionEvent

/**
 * All events. Later versions may add members, so give a `switch` over them a default.
 *
 * @category models
 * @since 0.1.0
 */
export type Event = TelemetryEvent | ConsumerPermitsGranted

/**
 * A plain listener. The client calls it in the middle of its work, so it should be quick. If it throws, only the event is lost.
 * An Effect that it returns is run as by {@link layer}.
 *
 * @category services
 * @since 0.1.0
 */
export const Telemetry: Context.Reference<((event: TelemetryEvent) => void) | undefined> = Context.Reference<
  ((event: TelemetryEvent) => void) | undefined
>("effect-pulsar/Telemetry", { defaultValue: () => undefined })

/** @internal Never throws and never waits. */
export type Emit = (event: Event) => void

/** The buffers of the telemetry layers that are provided. */
const Buffers = Context.Reference<ReadonlyArray<Emit>>("effect-pulsar/Telemetry/Buffers", { defaultValue: () => [] })

/**
 * @category models
 * @since 0.1.0
 */
export interface Options {
  /** The events that may wait for the handler. Newer ones are dropped and counted. Default 10,000. */
  readonly bufferSize?: number | undefined
  /** The handler's time for the waiting events when the layer closes. Default 3 seconds. */
  readonly drainTimeout?: Duration.Input | undefined
}

const rules = O.struct<Options>()({
  bufferSize: O.withDefault(O.integer(1), 10_000),
  drainTimeout: O.withDefault(O.duration, "3 seconds")
})

/**
 * Gives the events to `read` as one Stream, which ends when the layer closes. Otherwise it works as {@link layer} does.
 *
 * @category layers
 * @since 0.1.0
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
 * Runs the handler for one event after the other, in its own fiber. A slow or failing handler holds up no message.
 *
 * Provide this layer to the layers of the client, the producers and the consumers. They look for it when they are made.
 *
 * @category layers
 * @since 0.1.0
 */
export const layer = <X, E, R>(
  handler: (event: Event) => Effect.Effect<X, E, R>,
  options?: Options
): Layer.Layer<never, PulsarError, Exclude<R, Scope.Scope>> => layerStream(EventBuffer.oneByOne(handler), options)

type Work = Effect.Effect<unknown, unknown>

/** One buffer for each listener, while anybody uses it. That gives its effects one order, and its end one time limit. */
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

const emitToListener = Effect.fnUntraced(function*(listener: (event: TelemetryEvent) => unknown) {
  const context = yield* Effect.context<never>()
  const { run } = yield* bufferOf(listener)
  return (event: Event): void => {
    if (event._tag === "ConsumerPermitsGranted") return
    try {
      const result = listener(event)
      if (Effect.isEffect(result)) run(Effect.setContext(result as Work, context))
    } catch {
      // The listener's fault is not the message's.
    }
  }
})

/** @internal The way to all who listen, for a client, a producer or a consumer. Undefined when nobody does. */
export const emitter: Effect.Effect<Emit | undefined, never, Scope.Scope> = Effect.gen(function*() {
  const listener = yield* Telemetry
  const all = [...yield* Buffers, ...listener === undefined ? [] : [yield* emitToListener(listener)]]
  return all.length <= 1 ? all.at(0) : (event: Event) => all.forEach((emit) => emit(event))
})
