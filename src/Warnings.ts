/**
 * The codes of the client's warnings and errors, and a way to silence them.
 *
 * Each line has its code in the log annotation `pulsar_code`, and counts in the metric `pulsar_warnings`. The manual's page
 * "Warnings" explains each code.
 */
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import { meantName } from "./internal/nearestName.ts"
import { type Code, codes } from "./Warnings/codes.ts"
import { logWarning, Silenced } from "./Warnings/log.ts"

export { type Code, codes } from "./Warnings/codes.ts"
export { annotation, type Warning } from "./Warnings/log.ts"

/**
 * Keeps the lines with these codes out of the log. They are still counted, and shown in the inspector.
 *
 * Provide the layer as you would a log level: to the whole program, or to the layer of one producer or consumer. An inner
 * `silence` adds to an outer one.
 *
 * @example A consumer whose topics are created later
 * ```ts
 * import { Effect } from "effect"
 * import { Codec, Consumer, Topic, Warnings } from "effect-pulsar"
 *
 * const topic = Topic.matching("audit-.*", { codec: Codec.string })
 *
 * const audit = Effect.provide(Consumer.make({ topic, subscription: "audit" }), Warnings.silence("pattern_matches_nothing"))
 * ```
 *
 * @category layers
 */
export const silence = (...silenced: ReadonlyArray<Code>): Layer.Layer<never> =>
  Layer.effect(
    Silenced,
    Effect.gen(function*() {
      for (const code of silenced.filter((code) => !codes.includes(code))) {
        const meant = meantName(String(code), codes)
        const text = `the code ${code} is unknown and has no effect; ${meant ? `write ${meant}` : "remove it"}`
        yield* logWarning("option_unknown", undefined, `Warnings.silence: ${text}`)
      }
      return new Set([...yield* Silenced, ...silenced])
    })
  )
