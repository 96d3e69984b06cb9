/**
 * The properties that the client and the producer add to each message of a call.
 *
 * A send joins the wait queue at once, even while a slow `messageProperties` function is still running. So it keeps its
 * order among the sends, and `flush` waits for it.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { pairsOf, type Properties, recordOf } from "../internal/properties.ts"
import { evaluate, type MessageProperties } from "../options/messageProperties.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Fields } from "./pipeline/pendingSend.ts"

type Pairs = NonNullable<Fields["properties"]>

/** The properties to add to the messages of one call. It is an `Exit` if they are already known. */
export type AddedProperties = Effect.Effect<Pairs, PulsarError.PulsarError>

type WithAdded = <A, E, R>(
  call: (added: AddedProperties) => Effect.Effect<A, E, R>
) => Effect.Effect<A, E | PulsarError.PulsarError, R>

const merged = (records: ReadonlyArray<Properties>): Pairs =>
  pairsOf(records.reduce((all, one) => ({ ...all, ...one })))

/**
 * Combines the client's and the producer's `messageProperties`; the producer's win. Returns undefined if neither is
 * set. `timeout` limits how long a `messageProperties` function may run, for calls whose send timeout has not started
 * yet.
 */
export const withAddedProperties = (
  given: ReadonlyArray<MessageProperties | undefined>,
  topic: string,
  timeout: Duration.Duration | undefined
): WithAdded | undefined => {
  const options = given.filter((option) => option !== undefined)
  if (options.length === 0) return undefined
  if (options.every((option) => typeof option !== "function")) {
    const fixed = Effect.succeed(merged(options.map(recordOf)))
    return (call) => call(fixed)
  }
  const all = Effect.forEach(options, (option) => evaluate(option, topic))
  const late = () =>
    Effect.fail(new PulsarError.EncodeError({ message: "the function messageProperties took longer than sendTimeout" }))
  const evaluated = Effect.mapBoth(
    timeout === undefined ? all : Effect.timeoutOrElse(all, { duration: timeout, orElse: late }),
    {
      onSuccess: merged,
      onFailure: (reason) => PulsarError.make("send", reason, topic)
    }
  )
  return <A, E, R>(call: (added: AddedProperties) => Effect.Effect<A, E, R>) =>
    Effect.withFiber<A, E | PulsarError.PulsarError, R>(({ context }) => {
      const fiber = Effect.runForkWith(context)(evaluated)
      const exit = fiber.pollUnsafe()
      if (exit !== undefined) return exit._tag === "Success" ? call(exit) : Effect.failCause(exit.cause)
      return Effect.ensuring(call(Fiber.join(fiber)), Effect.sync(() => fiber.interruptUnsafe()))
    })
}

/** Adds properties to a message's fields. The message's own properties win. */
export const addProperties = (fields: Fields, added: Pairs): Fields => {
  const own = fields.properties
  return {
    ...fields,
    properties: own === undefined ? added : [...own, ...added.filter(({ key }) => !own.some((it) => it.key === key))]
  }
}
