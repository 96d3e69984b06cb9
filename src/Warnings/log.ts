/**
 * The one way to log a warning or an error. Each line gets its code, is counted, and is recorded for the inspector.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import { BoundedMap } from "../internal/boundedMap.ts"
import { cleanCause } from "../internal/errors/loggedError.ts"
import { counter, updateMetric } from "../internal/metricNames.ts"
import * as TopicName from "../TopicName.ts"
import type { Code } from "./codes.ts"

/**
 * The lines of one code and topic. It has no text, because a line may quote a handler's error.
 *
 * @category models
 */
export interface Warning {
  /** The code of the lines. */
  readonly code: Code
  /** The topic without its partition, or an empty string if the lines concern no topic. */
  readonly topic: string
  /** The number of lines, including silenced ones. */
  readonly count: number
  /** The time of the latest line, in milliseconds since 1970. */
  readonly time: number
}

/**
 * The name of the log annotation that holds a line's code.
 *
 * @category constants
 */
export const annotation = "pulsar_code"

/** The codes whose lines are not logged. */
export const Silenced = Context.Reference<ReadonlySet<string>>(
  "effect-pulsar/Warnings/Silenced",
  { defaultValue: () => new Set() }
)

/** The recent warnings, oldest first. Like metrics they belong to the process, because codecs and stores have no client. */
export const Recent = Context.Reference<Map<string, Warning>>(
  "effect-pulsar/Warnings/Recent",
  { defaultValue: () => new BoundedMap(200) }
)

const lines = counter("pulsar_warnings", "Warnings and errors, by code")

const logAt =
  (level: "Warn" | "Error") =>
  (code: Code, part: string | undefined, ...message: ReadonlyArray<unknown>): Effect.Effect<void> =>
    Effect.withFiber((fiber) => {
      const topic = TopicName.baseOf(String(part ?? ""))
      const key = `${code} ${topic}`
      const recent = fiber.getRef(Recent)
      const count = (recent.get(key)?.count ?? 0) + 1
      recent.set(key, { code, topic, count, time: fiber.getRef(Clock.Clock).currentTimeMillisUnsafe() })
      const counted = updateMetric(lines, 1, { code })
      if (fiber.getRef(Silenced).has(code)) return counted
      const parts = message.map((it) => Cause.isCause(it) ? cleanCause(it, []) : it)
      return Effect.andThen(counted, Effect.annotateLogs(Effect.logWithLevel(level)(...parts), annotation, code))
    })

/** Logs a warning about a topic or partition. The text is logged as it is, so it must name the topic itself. A Cause is cleaned. */
export const logWarning = logAt("Warn")

/** Like `logWarning`, at the level error. */
export const logError = logAt("Error")
