/**
 * Handles a "doubt": a schema or value that is probably a mistake, but is correct in some programs.
 *
 * A doubt never refuses, and is logged once. Codecs are created outside any Effect, so a
 * warning is logged with the next result of `encode` or `decode`.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { BoundedMap } from "../internal/boundedMap.ts"
import { logWarning } from "../Warnings/log.ts"

/** The most warnings per codec. A warning may name a key of a value, and there can be any number of keys. */
const maxWarnings = 100

/** The most topics of which a codec remembers that they have had a warning. */
const maxTopics = 10_000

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
  private ofEachTopic: { readonly text: string; readonly warned: Map<string, true> } | undefined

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

  /** Raises a doubt that says something about every topic of the codec. */
  warnOnEachTopic(text: string): void {
    this.ofEachTopic = { text, warned: new BoundedMap(maxTopics) }
    this.warn(text)
  }

  /** Logs the doubt of `warnOnEachTopic` at the start of a producer or a consumer, unless its topic has had it. */
  readonly onTopic = (topic: string): Effect.Effect<void> =>
    Effect.suspend(() => {
      const doubt = this.ofEachTopic
      if (doubt === undefined || doubt.warned.has(topic)) return Effect.void
      this.pending = this.pending.filter((text) => text !== doubt.text)
      return this.log(topic, doubt.text)
    })

  private log(topic: string | undefined, text: string): Effect.Effect<void> {
    if (topic !== undefined && text === this.ofEachTopic?.text) this.ofEachTopic.warned.set(topic, true)
    return logWarning("codec_doubt", topic, `${topic === undefined ? "" : `${topic}: `}${this.codec}: ${text}`)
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
    return Effect.withFiber((fiber) =>
      Effect.andThen(Effect.forEach(warnings, (text) => this.log(fiber.getRef(CodecTopic), text)), result)
    )
  }
}
