/**
 * What the command line writes: messages on standard output, everything about the work on standard error.
 *
 * A terminal has one status line, so there is one here; whatever else goes to standard error wipes it first. Nothing
 * else in the command line writes to either stream.
 */
import * as CliOutput from "effect/cli/CliOutput"
import * as Console from "effect/Console"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Logger from "effect/Logger"
import * as Fs from "node:fs"
import * as Errors from "./errors.ts"

export const name = "effect-pulsar"

export interface Streams {
  /**
   * Writes to standard output. It succeeds when the operating system has taken every byte, so a message can then be
   * acknowledged safely.
   */
  readonly stdout: (bytes: Uint8Array) => Effect.Effect<void, Errors.Failure>
  readonly stderr: (text: string) => void
}

/** The streams of the process, unless the caller of a command gives others. */
export const Streams = Context.Reference<Streams>("effect-pulsar/cli/Streams", {
  defaultValue: () => {
    // Ignore the error event, which without a listener would end the process. The write's callback reports the failure.
    process.stdout.on("error", () => {})
    return { stdout: isFile() ? writeFile : writeStream, stderr: (text) => void process.stderr.write(text) }
  }
})

let status = ""

/** Shows a status line in place of the last one; an empty one takes it away. */
export const setStatus = (text: string): void => {
  if (text === status) return
  status = text
  process.stderr.write(`\r\x1b[K${text}`)
}

const writeLine = ({ stderr }: Streams, text: string): void => {
  const shown = status
  if (shown !== "") setStatus("")
  stderr(`${Errors.hideSecrets(text)}\n`)
  if (shown !== "") setStatus(shown)
}

/** Writes a line to standard error. */
export const note = (text: string): Effect.Effect<void> => Effect.map(Streams, (streams) => writeLine(streams, text))

/** The width of the terminal on standard error. A terminal of unknown width reports 0. */
export const columns = (): number => process.stderr.columns || 80

/** Reports a failure: one line, and one for each of its details. `frame` keeps the details only with `--verbose`. */
export const report = Effect.fnUntraced(function*(failure: Pick<Errors.Failure, "message" | "details">) {
  setStatus("")
  if (failure.message === "") return
  yield* note(`${name}: ${failure.message}`)
  for (const detail of failure.details ?? []) yield* note(`  because of: ${detail}`)
})

/** The logger that writes the client's warnings to standard error, one line each. */
export const logger: Logger.Logger<unknown, void> = Logger.make(({ fiber, logLevel, message }) => {
  const text = (Array.isArray(message) ? message : [message]).map(String).filter((part) => part !== "").join(" ")
  writeLine(fiber.getRef(Streams), `${name}: ${logLevel.toLowerCase()}: ${Errors.oneLine(text)}`)
})

/**
 * Help goes to standard output when it was asked for. A command line that can't be read gets one line that says why,
 * not the help: that line is what a script's log needs to show.
 */
export const presenterOf = (argv: ReadonlyArray<string>): CliOutput.Presenter => ({
  present: (event) => {
    if (event._tag === "InvalidInvocation") {
      const command = event.commandPath.join(" ")
      const why = Errors.usageMessages(event.errors, argv)
      return note(Errors.oneLine(`${name}: ${why}; see ${command} --help`))
    }
    return event._tag === "Help" && event.reason === "Implicit"
      ? Effect.flatMap(CliOutput.Formatter, (formatter) => Console.error(formatter.formatHelpDoc(event.helpDoc)))
      : CliOutput.defaultPresenter.present(event)
  }
})

const stdout = 1

/**
 * Whether standard output is a regular file, or a device other than a terminal. This module writes to those itself, and
 * handles short writes.
 */
const isFile = (): boolean => {
  try {
    const stat = Fs.fstatSync(stdout)
    return stat.isFile() || (stat.isCharacterDevice() && !process.stdout.isTTY)
  } catch {
    return false
  }
}

const failed = (error: NodeJS.ErrnoException): Errors.Failure =>
  error.code === "EPIPE"
    ? Errors.brokenPipe
    : Errors.failure(
      `can't write to standard output: ${error.code === "ENOSPC" ? "the disk is full" : error.message}`,
      error
    )

const writeFile = (bytes: Uint8Array): Effect.Effect<void, Errors.Failure> =>
  Effect.callback((resume) => {
    const from = (offset: number): void =>
      Fs.write(stdout, bytes, offset, bytes.length - offset, null, (error, written) => {
        if (error !== null) return resume(Effect.fail(failed(error)))
        if (offset + written < bytes.length) return from(offset + written)
        resume(Effect.void)
      })
    from(0)
  })

const writeStream = (bytes: Uint8Array): Effect.Effect<void, Errors.Failure> =>
  Effect.callback((resume) => {
    process.stdout.write(bytes, (error) => resume(error ? Effect.fail(failed(error)) : Effect.void))
  })

export const stdoutWriter: Effect.Effect<Streams["stdout"]> = Effect.map(Streams, ({ stdout }) => stdout)

/** Escapes control characters and bidirectional overrides for a terminal. JSON keeps its meaning. */
export const escapeControls = (line: string): string => line.replace(/[\p{Cc}\p{Bidi_Control}]/gu, Errors.escaped)

export const print = (lines: ReadonlyArray<string>): Effect.Effect<void, Errors.Failure> =>
  Effect.flatMap(stdoutWriter, (write) => write(Buffer.from(lines.map((line) => `${escapeControls(line)}\n`).join(""))))

export const printJson = (values: ReadonlyArray<unknown>): Effect.Effect<void, Errors.Failure> =>
  print(values.map((value) => JSON.stringify(value)))

const leaveScreen = (): void => {
  process.off("exit", leaveScreen)
  process.stdout.write("\x1b[?25h\x1b[?1049l")
}

/** Switches the terminal to its second screen and hides the cursor, until the scope closes or the process exits. */
export const alternateScreen = Effect.acquireRelease(
  Effect.sync(() => process.on("exit", leaveScreen).stdout.write("\x1b[?1049h\x1b[?25l")),
  () => Effect.sync(leaveScreen)
)

/**
 * Ends when somebody types q. The terminal is raw meanwhile, so Ctrl-C has to be passed on to the signal's listeners. On Windows,
 * `process.kill` would end the process without calling them.
 */
export const quitKey: Effect.Effect<void> = Effect.suspend(() => {
  const { stdin } = process
  if (!stdin.isTTY) return Effect.never
  return Effect.callback<void>((resume) => {
    stdin.setRawMode(true).on("data", (keys) => {
      if (keys.includes("\x03")) process.emit("SIGINT", "SIGINT")
      else if (keys.includes("q")) resume(Effect.void)
    })
  }).pipe(Effect.ensuring(Effect.sync(() => stdin.setRawMode(false).pause())))
})
