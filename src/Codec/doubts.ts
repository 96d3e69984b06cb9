/**
 * What a codec does about a schema or a value that is probably a mistake, and yet right in some programs.
 *
 * A strict codec fails. Any other goes on, and logs each doubt once. Codecs are made outside any Effect, so a warning waits
 * for the next result of `encode` or `decode`.
 */
import * as Effect from "effect/Effect"
import { Mismatch } from "./mismatch.ts"

/** A doubt may name a key of a value, and keys have no end. */
const maxWarnings = 100

export class Doubts {
  readonly isStrict: boolean
  private readonly codec: string
  private readonly known = new Set<string>()
  private pending: Array<string> = []

  constructor(codec: string, isStrict: boolean) {
    this.codec = codec
    this.isStrict = isStrict
  }

  /** The path is for the warning. A `Mismatch` gets its path on the way up. */
  raise(path: string, problem: string): void {
    if (this.isStrict) throw new Mismatch(problem)
    this.warn(`${path === "" ? "" : `${path}: `}${problem} (the option strict makes this an error)`)
  }

  warn(text: string): void {
    if (this.known.has(text) || this.known.size >= maxWarnings) return
    this.known.add(text)
    this.pending.push(`${this.codec}: ${text}`)
  }

  /** The result of a call, after the warnings that are due. */
  logBefore<A, E>(result: Effect.Effect<A, E>): Effect.Effect<A, E> {
    if (this.pending.length === 0) return result
    const warnings = this.pending
    this.pending = []
    return Effect.andThen(Effect.forEach(warnings, (text) => Effect.logWarning(text)), result)
  }
}
