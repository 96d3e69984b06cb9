/** What the components of a session, and a reader's additions to it, have in common: the settings and the log. */
import type * as Cause from "effect/Cause"
import type { RunFork } from "../../internal/runFork.ts"
import type { Code } from "../../Warnings/codes.ts"
import { logLazily, logWarning } from "../../Warnings/log.ts"
import type { Settings } from "../settings.ts"

export abstract class Component<Deps> {
  protected readonly settings: Settings
  protected readonly deps: Deps & { readonly runFork: RunFork }
  private doubts: Set<string> | undefined

  constructor(settings: Settings, deps: Deps & { readonly runFork: RunFork }) {
    this.settings = settings
    this.deps = deps
  }

  /** Logs a warning that begins with the session's topic. */
  protected warn(code: Code, text: string, ...cause: [] | [Cause.Cause<unknown>]): void {
    const { topic } = this.settings
    this.deps.runFork(logWarning(code, topic, `${topic}: ${text}`, ...cause))
  }

  /** Logs a line at the level info, for an event that a healthy program can see too. */
  protected inform(text: string): void {
    this.deps.runFork(logLazily("Info", `${this.settings.topic}: ${text}`))
  }

  /** Warns, once for each subject, that this component goes on without evidence. It is for a broker that answers other requests. */
  protected warnOfDoubt(subject: string, consequence: string): void {
    if (this.doubts?.has(subject) === true) return
    this.doubts = (this.doubts ?? new Set()).add(subject)
    this.warn("position_unconfirmed", `the broker doesn't confirm ${subject}: ${consequence}`)
  }
}
