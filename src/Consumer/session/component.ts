/** What the parts of a session have in common: the session's settings, the other parts that each needs, and the log. */
import type * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type { RunFork } from "../../internal/runFork.ts"
import type { Settings } from "../settings.ts"

export abstract class Component<Deps> {
  protected readonly settings: Settings
  protected readonly deps: Deps & { readonly runFork: RunFork }

  constructor(settings: Settings, deps: Deps & { readonly runFork: RunFork }) {
    this.settings = settings
    this.deps = deps
  }

  /** Logs a warning that begins with the session's topic. */
  protected warn(text: string, ...cause: [] | [Cause.Cause<unknown>]): void {
    this.deps.runFork(Effect.logWarning(`${this.settings.topic}: ${text}`, ...cause))
  }
}
