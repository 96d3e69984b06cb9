/**
 * Passes the client's log lines to the application's logger.
 */
import * as Context from "effect/Context"
import * as EffectLogger from "effect/Logger"
import * as References from "effect/References"
import { format } from "node:util"
import { muteIfPromise } from "../internal/userResult.ts"
import * as O from "../options/rules.ts"
import { annotation, type Code } from "../Warnings.ts"
import { errorOfLine, subjectFields } from "../Warnings/log.ts"
import { inContextOf } from "./userCode.ts"

/** The level of a log line. */
export type LogLevel = "debug" | "info" | "warn" | "error"

/** One log line. */
export interface LogEntry {
  /** How serious the line is. */
  readonly level: LogLevel
  /** The text. */
  readonly message: string
  /** The code of a warning or an error, which the manual's page "Warnings" explains. */
  readonly code: Code | undefined
  /** The error behind the line, such as what a handler has thrown. Unlike `message`, it may hold secrets and data. */
  readonly error: unknown
  /** The topic, in a line about a consumer's failure. */
  readonly topic?: string
  /** The subscription, in such a line. */
  readonly subscription?: string
  /** The id of the message, in such a line. For a group it is that of the first message. */
  readonly messageId?: string
}

/**
 * A function for each line, or an object like pino's, which gets `({ pulsar_code, err }, message)` with a cleaned copy of the error.
 *
 * A line about a consumer's failure also has the fields `pulsar_topic`, `pulsar_subscription` and `pulsar_message_id`.
 *
 * The copy has the name of your error's class, but is no instance of it.
 */
export type Logger =
  | ((entry: LogEntry) => unknown)
  | Readonly<Record<LogLevel, (fields: object, message: string) => unknown>>

/** The client's options for logging. */
export interface LogOptions {
  /** Where the client logs. Default: the console. */
  readonly logger?: Logger | undefined
  /** The lowest level that is logged. Default `"info"`. */
  readonly logLevel?: LogLevel | "silent" | undefined
  /** The codes of warnings to keep out of the log. Default: none. */
  readonly silence?: ReadonlyArray<Code> | undefined
}

const levels = { debug: "Debug", info: "Info", warn: "Warn", error: "Error", silent: "None" } as const
const lineLevels = ["debug", "info", "warn", "error"] as const

const toConsole: Logger = ({ code, error, level, message }) =>
  console[level](
    "%s",
    `pulsar ${level}: ${message}${code === undefined ? "" : ` (${annotation}: ${code})`}`,
    ...error === undefined ? [] : [error]
  )

export const logRules = {
  logger: O.withDefault(
    O.shaped<Logger>(
      "a function, or an object with the functions debug, info, warn and error",
      (logger) => typeof logger === "function" || lineLevels.every((level) => typeof logger[level] === "function")
    ),
    toConsole
  ),
  logLevel: O.withDefault(O.oneOf([...lineLevels, "silent"]), "info"),
  silence: O.withDefault(O.listOf(O.text), [])
}

/** For calls without a client. Effect's own logger would write warnings to standard output. */
export const consoleContext = (): Context.Context<never> => loggingContext(toConsole, "info")

export const loggingContext = (logger: Logger, lowest: LogLevel | "silent"): Context.Context<never> => {
  const adapter = EffectLogger.make(({ cause, fiber, logLevel, message: parts }) => {
    const level = lineLevels.find((level) => levels[level] === logLevel) ?? (logLevel === "Fatal" ? "error" : "debug")
    const annotations = fiber.getRef(References.CurrentLogAnnotations)
    const code = annotations[annotation] as Code | undefined
    const present = Object.entries(subjectFields).filter(([, field]) => field in annotations)
    const subject = Object.fromEntries(present.map(([name, field]) => [name, annotations[field]]))
    const fields = Object.fromEntries(present.map(([, field]) => [field, annotations[field]]))
    // The application's function decides what it shows of an error. The console and pino would print all of it.
    const error = errorOfLine(fiber, cause, typeof logger === "function" && logger !== toConsole ? "original" : "copy")
    const message = [parts].flat().map((part) => format("%s", part)).join(" ")
    try {
      muteIfPromise(
        inContextOf(fiber, () =>
          typeof logger === "function"
            ? logger({ level, message, code, error, ...subject })
            : logger[level]({ [annotation]: code, ...fields, err: error }, message))
      )
    } catch {
      // A broken logger must not stop the fiber that logs, which may be one that reconnects.
    }
  })
  return Context.make(EffectLogger.CurrentLoggers, new Set([adapter])).pipe(
    Context.add(References.MinimumLogLevel, levels[lowest])
  )
}
