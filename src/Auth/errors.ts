/**
 * The error for credentials that the client can't get.
 */
import * as PulsarError from "../PulsarError.ts"

export const unavailable = (message: string, cause?: unknown): PulsarError.PulsarError =>
  PulsarError.make(
    "connect",
    new PulsarError.AuthenticationError({ message, ...(cause === undefined ? undefined : { cause }) })
  )

export const temporarilyUnavailable = (message: string): PulsarError.PulsarError =>
  PulsarError.make("connect", new PulsarError.AuthenticationError({ message, temporary: true }))
