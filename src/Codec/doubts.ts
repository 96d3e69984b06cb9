/**
 * Handles a "doubt": a schema or value that is probably a mistake, but is correct in some programs.
 *
 * A doubt never refuses, and is logged once. Codecs are created outside any Effect, so a
 * warning is logged with the next result of `encode` or `decode`.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { logWarning } from "../Warnings/log.ts"

/** The most warnings per codec. A warning may name a key of a value, and there can be any number of keys. */
const maxWarnings = 100

/** The topic for which a codec runs. A codec can serve several, so its warning names the first on which the doubt arose. */
export const CodecTopic = Context.Reference<string | undefined>("effect-pulsar/Codec/Topic", {
  defaultValue: () => undefined
})

/** Adds the topic to the services with which a codec runs. */
export const onTopic = (services: Context.Context<never>, topic: string): Context.Context<never> =>
  Context.add(services, CodecTopic, topic)

export class Doubts {
  private readonly codec: string
  private readonly known = new Set<string>()
  private pending: Array<string> = []

  constructor(codec: string) {
    this.codec = codec
  }

  warnAt(path: string, problem: string): void {
    this.warn(path === "" ? problem : `${path}: ${problem}`)
  }

  wouldWarn(text: string): boolean {
    return !this.known.has(text) && this.known.size < maxWarnings
  }

  warn(text: string): void {
    if (!this.wouldWarn(text)) return
    this.known.add(text)
    this.pending.push(text)
  }

  get pendingCount(): number {
    return this.pending.length
  }

  /** Takes back all pending warnings but the first `count`. They can be raised again. */
  keepPending(count: number): void {
    for (const text of this.pending.splice(count)) this.known.delete(text)
  }

  /** Logs the pending warnings, and then returns the result. */
  logBefore<A, E>(result: Effect.Effect<A, E>): Effect.Effect<A, E> {
    if (this.pending.length === 0) return result
    const warnings = this.pending
    this.pending = []
    return Effect.withFiber((fiber) => {
      const topic = fiber.getRef(CodecTopic)
      const who = topic === undefined ? this.codec : `${topic}: ${this.codec}`
      return Effect.andThen(
        Effect.forEach(warnings, (text) => logWarning("codec_doubt", topic, `${who}: ${text}`)),
        result
      )
    })
  }
}
