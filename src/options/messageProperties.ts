/**
 * The option `messageProperties` of a client, a producer or an outbox: its validation, and its evaluation for one send.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { type Properties, recordOf } from "../internal/properties.ts"
import { unwrapUnknown } from "../internal/unwrapUnknown.ts"
import { requireEffect } from "../internal/userResult.ts"
import { EncodeError } from "../PulsarError.ts"
import * as O from "./rules.ts"

/**
 * Properties for every message: a record, or a function that gets the topic's full name. The function runs once for each call
 * of `send`, `sendAll` or `sendStream`, with the caller's services. If it fails, that call fails with an `EncodeError`.
 * A property with the value `undefined` counts as left out.
 *
 * @category models
 */
export type MessageProperties =
  | Readonly<Record<string, string | undefined>>
  | ((topic: string) => Effect.Effect<Readonly<Record<string, string | undefined>>, unknown>)

export const messagePropertiesRule = O.or(
  O.rule(
    O.properties.allowed,
    // Reject an Effect. It is an object too, but its fields are not message properties.
    (value, name) => Effect.isEffect(value) ? undefined : O.properties.read(value, name)
  ),
  "a function that returns an Effect of one (with promises, one or a promise of one)",
  (value) => typeof value === "function" ? value as MessageProperties : undefined
)

const resultRule = O.required(O.properties)
const ownEffect = requireEffect((_, isPromise) =>
  `the function returned no Effect${isPromise ? "; wrap its promise in Effect.tryPromise" : ""}`
)

/**
 * Evaluates `messageProperties`. Whatever the user's function does, the result is valid properties or a typed error.
 */
export const evaluate = (option: MessageProperties, topic: string): Effect.Effect<Properties, EncodeError> => {
  if (typeof option !== "function") return Effect.succeed(recordOf(option))
  return Effect.matchCauseEffect(Effect.suspend(() => ownEffect(option(topic))), {
    onFailure: (failure) => {
      const cause = Cause.squash(failure)
      // Put the cause's text into the error's message, because the outbox relay and the dead letter writer log only
      // that.
      const thrown = unwrapUnknown(cause)
      const why = thrown instanceof Error ? thrown.message || thrown.name : typeof thrown === "string" ? thrown : ""
      return Effect.fail(
        new EncodeError({ message: `the function messageProperties failed${why && `: ${why}`}`, cause })
      )
    },
    onSuccess: (result) => {
      const checked = O.read(resultRule, result, "messageProperties()")
      return checked._tag === "Success"
        ? Effect.succeed(checked.success)
        : Effect.fail(new EncodeError({ message: checked.failure }))
    }
  })
}
