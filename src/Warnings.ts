/**
 * The codes of the client's warnings and errors, and a way to silence them.
 *
 * Each line has its code in the log annotation `pulsar_code`, and counts in the metric `pulsar_warnings`. The manual's page
 * "Warnings" explains each code.
 *
 * **The text of your errors.** The log, a span and a dead letter show the messages of a handler's error and of its
 * causes. The client replaces these parts with `…`:
 *
 * - Text in quotes or braces, except the names of fields, tables, constraints, variables and modules.
 * - The text after `, got`, the query of a URL, and the arguments of a failed command.
 * - The queries and values that Drizzle, Knex, Prisma and PostgreSQL quote.
 * - Credentials of the usual forms, and the values of fields with a name such as `password`.
 * - Passages of 16 or more bytes from the payload or a claim check's value, and a whole value of 6 to 15 bytes.
 *
 * The log also has the error's class, its `code`, a numeric `status` or `statusCode`, and the paths and codes of the
 * first 12 `issues` of zod or valibot. Each of those is logged only if it is a short whole number or looks like an
 * identifier. Groups of digits, as in a phone number, are hidden. The list above applies to these values too, so a path
 * hides a field's name of 16 or more bytes that the payload contains. The log has no other field's value. For an error
 * without a message, it has the fields' names.
 *
 * The same rules apply to a defect, to the error of your own codec's `decode`, and at the level debug. A codec's error
 * has `*` for the key of a record. **A secret can still get through**, in the cases that the manual's page "Observing"
 * lists.
 *
 * **Repeats** are summed up: in each minute, a kind of error gets one line for each message, and at most 20 lines. A
 * message that is dropped or becomes a dead letter always gets its line.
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
