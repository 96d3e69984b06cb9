/**
 * Resolves the `tls` option for one connection. If the option is an Effect, it runs each time, and detached, because it is
 * user code.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { runDetached } from "../internal/runDetached.ts"
import * as PulsarError from "../PulsarError.ts"
import type { TlsOptions } from "../Transport.ts"

export const tlsOf = (
  tls: TlsOptions | Effect.Effect<TlsOptions, unknown> | undefined
): Effect.Effect<TlsOptions | undefined, PulsarError.PulsarError> =>
  Effect.isEffect(tls)
    ? Effect.catchCause(runDetached(tls), (cause) => {
      const error = Cause.squash(cause)
      if (PulsarError.isPulsarError(error) && error.reason._tag === "InvalidConfigError") return Effect.fail(error)
      const reason = new PulsarError.AuthenticationError({ message: "could not load the TLS settings", cause })
      return Effect.fail(PulsarError.make("connect", reason))
    })
    : Effect.succeed(tls)
