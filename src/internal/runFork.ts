import type * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"

/** Starts an effect from plain code, with the services that its producer or consumer was made with. */
export type RunFork = (effect: Effect.Effect<void>) => Fiber.Fiber<void>
