/**
 * Warns of a trap: a probable mistake that the client sees again and again. Each is logged once.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { BoundedMap } from "../internal/boundedMap.ts"
import * as TopicName from "../TopicName.ts"
import type { Code } from "./codes.ts"
import { OpenCount } from "./leftOpen.ts"
import { logLazily, logWarning, Silenced } from "./log.ts"

/** The most warnings, and the most partitions, that a client remembers. */
const maxRemembered = 10_000

/** What a client remembers of its traps, so that a producer or consumer that is made again and again doesn't repeat them. */
export class Traps {
  readonly told = new BoundedMap<string, true>(maxRemembered)
  /** The topics and partitions on which the broker has stored a message of this client. */
  readonly sentTo = new BoundedMap<string, true>(maxRemembered)
  readonly openProducers = new OpenCount()
}

/** The warnings of one producer or consumer: one for each code, over all its topics and partitions. */
export class Once {
  private readonly traps: Traps
  private readonly owner: string
  private readonly context: Context.Context<never>
  /** The codes that are dealt with. It spares later messages the lookup by name. */
  private done: Set<Code> | undefined

  /** `owner` is the same for producers or consumers that repeat each other, such as those of one subscription. */
  constructor(traps: Traps, owner: string, context: Context.Context<never>) {
    this.traps = traps
    this.owner = owner
    this.context = context
  }

  isDone(code: Code): boolean {
    return this.done?.has(code) === true
  }

  /** Logs a warning that begins with the topic, unless it was logged before. */
  warn(code: Code, part: string, text: string): void {
    if (!this.dismiss(code)) return
    Effect.runForkWith(this.context)(logWarning(code, part, `${TopicName.baseOf(part)}: ${text}`))
  }

  /** Logs a line at the level info in place of that warning, where a healthy program can explain the signs. */
  inform(code: Code, part: string, text: string): void {
    if (this.dismiss(code)) Effect.runForkWith(this.context)(logLazily("Info", `${TopicName.baseOf(part)}: ${text}`))
  }

  /** Rules out later warnings with this code. Returns false if they were ruled out already. */
  dismiss(code: Code): boolean {
    if (this.isDone(code)) return false
    this.done = (this.done ?? new Set()).add(code)
    // A silenced warning must not use up that of another producer or consumer.
    const key = `${code} ${Context.get(this.context, Silenced).has(code)} ${this.owner}`
    const isNew = !this.traps.told.has(key)
    this.traps.told.set(key, true)
    return isNew
  }
}
