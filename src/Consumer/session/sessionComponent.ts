/** The base of the components above the subscription. Each declares what it needs beyond the core. */
import * as Cause from "effect/Cause"
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import type { RunFork } from "../../internal/runFork.ts"
import { withTimeLimit } from "../../internal/withTimeLimit.ts"
import * as PulsarError from "../../PulsarError.ts"
import type { Settings } from "../settings.ts"
import { Component } from "./component.ts"
import type { SessionPosition } from "./position/sessionPosition.ts"
import type { Subscription } from "./subscription.ts"
import type { Timers } from "./timers.ts"

export interface Core {
  readonly settings: Settings
  readonly runFork: RunFork
  readonly timers: Timers
  readonly position: SessionPosition
  readonly subscription: Subscription
}

export abstract class SessionComponent<Deps = unknown> extends Component<Core & Deps> {
  constructor({ position, runFork, settings, subscription, timers }: Core, deps: Deps) {
    super(settings, { position, runFork, settings, subscription, timers, ...deps })
  }

  protected warnNoMemory(what: string, cause: Error): void {
    const reason = new PulsarError.DecodeError({ message: cause.message, cause })
    this.warn(
      "out_of_memory",
      `a message ${what}: there is no memory for it; maxUncompressedSize and ` +
        "chunks.maxChunkedMessageSize limit what a message may take",
      Cause.fail(PulsarError.make("receive", reason, this.settings.topic))
    )
  }

  /** Limits the time of a request, and labels its errors with the operation that the user called. */
  protected asOperation<A>(name: string, limit: Duration.Duration, request: Effect.Effect<A, PulsarError.PulsarError>) {
    const { topic } = this.settings
    const limited = withTimeLimit(request, limit, name, topic)
    return Effect.mapError(
      limited,
      (error) => error.operation === name ? error : PulsarError.make(name, error.reason, topic)
    )
  }
}
