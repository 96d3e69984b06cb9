import * as Effect from "effect/Effect"
import * as Redacted from "effect/Redacted"
import { isMisread, misread } from "../internal/credentialText.ts"
import type { PulsarError } from "../PulsarError.ts"
import { unavailable } from "./errors.ts"

/**
 * The text of a secret. Plain JavaScript may pass the text itself, or the `undefined` of an unset variable. The secret is unwrapped
 * only when the Effect runs, because an Effect prints the values that it was built from.
 */
export const secretText = (name: string, secret: unknown): Effect.Effect<string, PulsarError> =>
  Effect.suspend(() => {
    const text = Redacted.isRedacted(secret) ? Redacted.value(secret) : secret
    if (typeof text === "string" && isMisread(text)) return Effect.fail(unavailable(`${name} ${misread}`))
    return typeof text === "string" ? Effect.succeed(text) : Effect.fail(
      unavailable(
        `${name} is ${
          text == null ? text : `of the type ${typeof text}`
        }; it must be a Redacted with text (with promises, a string)`
      )
    )
  })
