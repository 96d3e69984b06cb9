/** Knows the errors of a producer that say nothing against the message that was sent. */
import { isPulsarError, type PulsarError, type Reason } from "../../PulsarError.ts"
import { causesOf } from "../unwrapUnknown.ts"

/** `isRetryable` would be too wide, because an `EncodeError` has it if the application's cause does. */
const outageReasons: ReadonlySet<Reason["_tag"]> = new Set([
  "ConnectionError",
  "TimeoutError",
  "ServiceNotReadyError",
  "ServerError",
  "QueueFullError",
  "QuotaExceededError"
])

/** A producer for many topics opens a topic's producer in a send. */
const isOfProducer = (error: unknown): error is PulsarError =>
  isPulsarError(error) && (error.operation.startsWith("send") || error.operation === "createProducer")

/** Whether an error or one of its causes is such an error. */
export const isProducerOutage = (error: unknown): boolean => {
  try {
    return causesOf(error).some((it) => isOfProducer(it) && outageReasons.has(it.reason._tag))
  } catch {
    // The application's error may be a proxy, or have a getter that throws.
    return false
  }
}
