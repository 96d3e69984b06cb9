/**
 * Lets sessions that reconnect together share a request in flight, such as the one for a topic's number of partitions.
 */
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import type { PulsarError } from "../../PulsarError.ts"

interface Shared {
  readonly fiber: Fiber.Fiber<unknown, PulsarError>
  askers: number
}

export class SharedRequests {
  private readonly inFlight = new Map<string, Shared>()

  /** Runs `request`, or joins the one in flight with this key. It is interrupted when nobody waits for it any more. */
  ask<A>(key: string, request: Effect.Effect<A, PulsarError>): Effect.Effect<A, PulsarError> {
    const join = Effect.map(Effect.context<never>(), (context) => {
      const running = this.inFlight.get(key)
      const shared = running !== undefined && running.fiber.pollUnsafe() === undefined
        ? running
        : { fiber: Effect.runForkWith(context)(request), askers: 0 }
      shared.askers++
      this.inFlight.set(key, shared)
      return shared
    })
    return Effect.acquireUseRelease(
      join,
      ({ fiber }) => Fiber.join(fiber as Fiber.Fiber<A, PulsarError>),
      (shared) =>
        Effect.sync(() => {
          if (--shared.askers > 0) return
          if (this.inFlight.get(key) === shared) this.inFlight.delete(key)
          shared.fiber.interruptUnsafe()
        })
    )
  }

  /** Like `ask`, for an answer that must not be older than this call. It first waits for the request in flight. */
  askAnew<A>(key: string, request: Effect.Effect<A, PulsarError>): Effect.Effect<A, PulsarError> {
    const asked = this.ask(key, request)
    return Effect.suspend(() => this.inFlight.has(key) ? Effect.andThen(Effect.ignore(asked), asked) : asked)
  }
}
