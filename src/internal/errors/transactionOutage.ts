/** Knows the errors of a transaction that say nothing against its work. */
import { isPulsarError, isTransactionError, type TransactionAbortedError } from "../../PulsarError.ts"
import { causesOf } from "../unwrapUnknown.ts"

/** Why a transaction has aborted, or `"unknown"` if its commit got no answer. Undefined for any other error. */
export const transactionKindOf = (error: unknown): TransactionAbortedError["kind"] | "unknown" | undefined =>
  isTransactionError(error)
    ? error.reason._tag === "TransactionAbortedError" ? error.reason.kind : "unknown"
    : undefined

const isOutage = (error: unknown): boolean => {
  if (isPulsarError(error)) return error.operation === "transaction" && error.reason._tag === "TimeoutError"
  const kind = transactionKindOf(error)
  return kind === "disconnected" || kind === "unknown"
}

/** Whether an error or one of its causes says that a transaction has had no answer, or has lost a connection. */
export const isTransactionOutage = (error: unknown): boolean => {
  try {
    return causesOf(error).some(isOutage)
  } catch {
    // The application's error may be a proxy, or have a getter that throws.
    return false
  }
}
