/**
 * The one way to log a warning or an error. Each line gets its code, is counted, and is recorded for the inspector.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type { Fiber } from "effect/Fiber"
import * as LogLevel from "effect/LogLevel"
import { BoundedMap } from "../internal/boundedMap.ts"
import { cleanCause, type LoggedError, originalOf } from "../internal/errors/loggedError.ts"
import { counter, updateMetric } from "../internal/metrics/metricNames.ts"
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

/** What a line about a consumer's failure concerns. */
export interface Subject {
  readonly topic: string
  readonly subscription: string
  readonly messageId?: object | undefined
}

/** The names of the log annotations that hold a `Subject`. */
export const subjectFields = {
  topic: "pulsar_topic",
  subscription: "pulsar_subscription",
  messageId: "pulsar_message_id"
} as const

/** Adds the fields by which an operator can search for a line. */
export const aboutMessage = (line: Effect.Effect<void>, { messageId, subscription, topic }: Subject) =>
  Effect.annotateLogs(line, {
    [subjectFields.topic]: topic,
    [subjectFields.subscription]: subscription,
    ...messageId && { [subjectFields.messageId]: String(messageId) }
  })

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

/** Logs a line without a code. Only if the level is enabled, a part that is a function is called, and a Cause is cleaned. */
export const logLazily = (level: LogLevel.Severity, ...message: ReadonlyArray<unknown>): Effect.Effect<void> =>
  Effect.flatMap(LogLevel.isEnabled(level), (isEnabled) => {
    if (!isEnabled) return Effect.void
    const parts = message.map((it) => typeof it === "function" ? it() : it)
    return Effect.logWithLevel(level)(...parts.map((it) => Cause.isCause(it) ? cleanCause(it, []) : it))
  })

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
      return Effect.andThen(counted, Effect.annotateLogs(logLazily(level, ...message), annotation, code))
    })

/** Logs a warning about a topic or partition. The text is logged as it is, so it must name the topic itself. See also `logLazily`. */
export const logWarning = logAt("Warn")

/** Like `logWarning`, at the level error. */
export const logError = logAt("Error")

/** The error behind the current line, for the loggers of the promises API. As a Cause, Effect's loggers would print its stack. */
const HandlerError = Context.Reference<LoggedError | undefined>(
  "effect-pulsar/Warnings/HandlerError",
  { defaultValue: () => undefined }
)

export const logHandlerFailure = (topic: string, text: () => string, error: LoggedError): Effect.Effect<void> =>
  Effect.provideService(logWarning("handler_failed", topic, text), HandlerError, error)

/** The error behind the line that a fiber is logging, as it was thrown or as its cleaned copy. */
export const errorOfLine = (
  fiber: Fiber<unknown, unknown>,
  cause: Cause.Cause<unknown>,
  form: "original" | "copy"
): unknown => {
  if (cause.reasons.length === 0) return fiber.getRef(HandlerError)?.[form]()
  return form === "copy" ? Cause.squash(cause) : originalOf(Cause.squash(cause))
}
