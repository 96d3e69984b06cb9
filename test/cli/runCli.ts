/**
 * Runs the command line, and gives what it wrote and how it ended.
 *
 * `run` and `begin` stay in the test's process, because Node takes seconds to load the sources. `start` has a child process, for
 * the tests of signals, pipes, terminals and the end of the process.
 */
import * as NodeServices from "@effect/platform-node/NodeServices"
import { assert } from "@effect/vitest"
import * as ConfigProvider from "effect/ConfigProvider"
import * as Console from "effect/Console"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Layer from "effect/Layer"
import * as Runtime from "effect/Runtime"
import type * as Scope from "effect/Scope"
import * as Stdio from "effect/Stdio"
import * as Stream from "effect/Stream"
import { type ChildProcess, type ChildProcessWithoutNullStreams, spawn } from "node:child_process"
import { createHash } from "node:crypto"
import * as Fs from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { fileURLToPath } from "node:url"
import { runCommand } from "../../src/cli/commands.ts"
import { Streams } from "../../src/cli/output/output.ts"
import * as Codec from "../../src/Codec.ts"
import * as NodeTransport from "../../src/NodeTransport.ts"
import * as Producer from "../../src/Producer.ts"
import * as PulsarClient from "../../src/PulsarClient.ts"
import * as Topic from "../../src/Topic.ts"

const main = fileURLToPath(new URL("../../src/cli/main.ts", import.meta.url))

export interface Ended {
  readonly code: number | null
  readonly stdout: Buffer
  readonly stderr: string
}

export interface Running {
  /** What was written to standard output by now. */
  readonly written: () => string
  readonly ended: Effect.Effect<Ended>
}

export interface Child extends Running {
  readonly process: ChildProcess
  readonly kill: (signal: NodeJS.Signals) => Effect.Effect<void>
}

export interface Options {
  /** Standard input. Default: none. */
  readonly stdin?: Uint8Array | string | undefined
  readonly env?: Readonly<Record<string, string>> | undefined
  /** Standard output is a terminal. A child process runs in one of `script`, and all its output arrives there. */
  readonly terminal?: boolean
}

interface ChildOptions extends Options {
  /** Leaves standard input to the test. */
  readonly open?: boolean
  /** A file to write to. */
  readonly stdout?: number
}

const endedWith = (code: number | null, stdout: ReadonlyArray<Buffer>, stderr: string): Ended => ({
  code,
  stdout: Buffer.concat(stdout),
  // A busy machine causes this warning.
  stderr: stderr.replace(/^.*the event loop was blocked.*\n/gm, "")
})

const collect = (stream: NodeJS.ReadableStream): Array<Buffer> => {
  const parts: Array<Buffer> = []
  stream.on("data", (bytes: Buffer) => parts.push(bytes))
  return parts
}

/** Starts a child process. It is killed when the scope closes before it has ended. */
export const start = (
  args: ReadonlyArray<string>,
  options: ChildOptions = {}
): Effect.Effect<Child, never, Scope.Scope> =>
  Effect.acquireRelease(
    Effect.sync((): Child => {
      const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("PULSAR_")))
      const words = [process.execPath, main, ...args]
      const [program, ...programArgs] = options.terminal
        ? ["script", "-qec", words.map((word) => `'${word}'`).join(" "), "/dev/null"]
        : words
      const child = spawn(program, programArgs, {
        env: { ...env, ...options.env },
        stdio: ["pipe", options.stdout ?? "pipe", "pipe"]
      }) as ChildProcessWithoutNullStreams
      const stdout = options.stdout === undefined ? collect(child.stdout) : []
      const stderr = collect(child.stderr)
      // A program that fails early doesn't read what is written to it.
      child.stdin.on("error", () => {})
      if (options.open !== true) child.stdin.end(options.stdin ?? "")
      const ended = new Promise<Ended>((resolve) =>
        child.on("close", (code) => resolve(endedWith(code, stdout, Buffer.concat(stderr).toString())))
      )
      return {
        process: child,
        written: () => Buffer.concat(stdout).toString(),
        ended: Effect.promise(() => ended),
        kill: (signal) => Effect.sync(() => void child.kill(signal))
      }
    }),
    ({ process: child }) => Effect.sync(() => void (child.exitCode === null && child.kill("SIGKILL")))
  )

/** Bytes in the pieces that a pipe gives. */
const piped = (bytes: Buffer) =>
  Stream.unfold(
    0,
    (at) => Effect.succeed(at < bytes.length ? [bytes.subarray(at, at + 65_536), at + 65_536] as const : undefined)
  )

/** Starts it in this process, with none of the test's services. It is interrupted when the scope closes. */
export const begin = Effect.fnUntraced(
  function*(args: ReadonlyArray<string>, { env = {}, stdin = "", terminal = false }: Options = {}) {
    const stdout: Array<Buffer> = []
    let stderr = ""
    const command = runCommand(args).pipe(
      Effect.provideService(Streams, {
        stdout: (bytes) => Effect.sync(() => void stdout.push(Buffer.from(bytes))),
        stderr: (text) => void (stderr += text)
      }),
      Effect.provideService(Console.Console, {
        ...console,
        log: (text) => void stdout.push(Buffer.from(`${text}\n`)),
        error: (text) => void (stderr += `${text}\n`)
      }),
      Effect.provideService(ConfigProvider.ConfigProvider, ConfigProvider.fromEnv({ env })),
      Effect.provide(Stdio.layerTest({ stdin: piped(Buffer.from(stdin)), stdoutIsTerminal: Effect.succeed(terminal) })),
      Effect.provide(NodeServices.layer),
      Effect.match({ onSuccess: () => 0, onFailure: Runtime.getErrorExitCode })
    )
    const fiber = yield* Effect.acquireRelease(Effect.sync(() => Effect.runFork(command)), Fiber.interrupt)
    return {
      written: () => Buffer.concat(stdout).toString(),
      ended: Effect.map(Fiber.join(fiber), (code) => endedWith(code, stdout, stderr))
    } satisfies Running
  }
)

/** Runs it to its end. */
export const run = (args: ReadonlyArray<string>, options?: Options): Effect.Effect<Ended> =>
  Effect.scoped(Effect.flatMap(begin(args, options), ({ ended }) => ended))

/** Runs it; what it wrote when it ended well. */
export const runOk = (args: ReadonlyArray<string>, options?: Options): Effect.Effect<Buffer> =>
  Effect.map(run(args, options), ({ code, stderr, stdout }) => {
    assert.deepStrictEqual({ code, stderr }, { code: 0, stderr: "" }, args.join(" "))
    return stdout
  })

export const jsonLines = (output: Buffer): Array<any> =>
  output.toString().split("\n").filter(Boolean).map((line) => JSON.parse(line))

/** One line that says what to change: no stack, nothing on standard output. */
export const assertFailure = (ended: Ended, code: number, message: RegExp): void => {
  assert.match(ended.stderr, message)
  // Before it, that it is tried again.
  const lines = ended.stderr.trimEnd().split("\n").filter((line) => !/^effect-pulsar: warn: .*trying again/.test(line))
  assert.strictEqual(lines.length, 1, ended.stderr)
  assert.match(ended.stderr, /^(effect-pulsar: .*\n)+$/)
  assert.notMatch(ended.stderr, /\n?\s+at (?!position )|Error:|\[object|undefined/)
  assert.strictEqual(ended.stdout.toString(), "")
  assert.strictEqual(ended.code, code)
}

/** Sends texts with properties of any kind, from this process. */
export const sendDirectly = (
  url: string,
  topic: string,
  messages: ReadonlyArray<{ readonly text: string; readonly properties: Readonly<Record<string, string>> }>
): Effect.Effect<void> =>
  Producer.make({ topic: Topic.make(topic, { codec: Codec.string }) }).pipe(
    Effect.flatMap((producer) =>
      producer.sendAll(messages.map(({ text }) => text), (_, i) => ({ properties: messages[i].properties }))
    ),
    Effect.scoped,
    Effect.provide(Layer.provide(PulsarClient.layer({ serviceUrl: url }), NodeTransport.layer)),
    Effect.orDie
  )

/** An empty folder, for as long as the scope is open. */
export const folder: Effect.Effect<string, never, Scope.Scope> = Effect.acquireRelease(
  Effect.sync(() => Fs.mkdtempSync(join(tmpdir(), "effect-pulsar-cli-"))),
  (path) => Effect.sync(() => Fs.rmSync(path, { recursive: true, force: true }))
)

/** The files in a folder at any depth, by their path. */
export const filesIn = (path: string): Record<string, string> =>
  Object.fromEntries(
    Fs.readdirSync(path, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name))
      .map((file): [string, string] => [file.slice(path.length + 1), sha256(Fs.readFileSync(file))])
      .sort(([a], [b]) => a < b ? -1 : 1)
  )

export const sha256 = (bytes: Uint8Array | string): string => createHash("sha256").update(bytes).digest("hex")
