/**
 * What the client tells about its work: events, handed to one function in this `Context.Reference`. By default there
 * is none, and then no event is even made.
 *
 * **Example** (Logging every event)
 *
 * ```ts
 * import { Layer } from "effect"
 * import { Telemetry } from "effect-pulsar"
 *
 * const logging = Layer.succeed(Telemetry.Telemetry, (event) => console.log(event._tag, event.measurements))
 * ```
 *
 * @since 0.1.0
 */
import * as Context from "effect/Context"
import type { ChunkEvent } from "./Chunking/chunkTelemetry.ts"
import type { ConnectionEvent } from "./ConnectionState.ts"
import type { EncryptionEvent } from "./Encryption/encryptionTelemetry.ts"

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
 * Everything that is told.
 *
 * @category models
 * @since 0.1.0
 */
export type TelemetryEvent = ChunkEvent | ConnectionEvent | LetterEvent | EncryptionEvent

/**
 * Takes the events. Called synchronously where things happen, so it should be quick; if it throws, the event is lost
 * and nothing else.
 *
 * @category services
 * @since 0.1.0
 */
export const Telemetry: Context.Reference<((event: TelemetryEvent) => void) | undefined> = Context.Reference<
  ((event: TelemetryEvent) => void) | undefined
>("effect-pulsar/Telemetry", { defaultValue: () => undefined })

/** @internal A handler that can't hurt the code that calls it. */
export const guard = (
  handler: ((event: TelemetryEvent) => void) | undefined
): ((event: TelemetryEvent) => void) | undefined =>
  handler === undefined ? undefined : (event) => {
    try {
      handler(event)
    } catch {
      // The listener's fault is not the message's.
    }
  }
