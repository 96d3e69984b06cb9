#!/usr/bin/env node
/**
 * The process of the command line, `effect-pulsar`: its arguments, its signals and its exit code.
 */
import * as NodeRuntime from "@effect/platform-node/NodeRuntime"
import * as NodeServices from "@effect/platform-node/NodeServices"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Runtime from "effect/Runtime"
import * as Tracer from "effect/Tracer"
import process from "node:process"
import { runCommand } from "./commands.ts"
import * as Errors from "./output/errors.ts"
import * as Output from "./output/output.ts"

/** Reports an uncaught error like any other failure: one line, no stack. */
const last = (error: unknown): void => {
  const { code, message } = Errors.describe(Cause.die(error), { command: "produce" })
  Effect.runSync(Output.report({ message }))
  process.exit(code)
}
process.on("uncaughtException", last)
process.on("unhandledRejection", last)

/** How long an unresponsive broker can delay the exit. */
const closingMillis = 5000

let signal: "SIGINT" | "SIGTERM" | undefined
for (const name of ["SIGINT", "SIGTERM"] as const) {
  process.on(name, () => {
    // The first signal starts a clean shutdown. A second one exits without waiting.
    if (signal !== undefined) process.exit(codeOfSignal(signal))
    signal = name
    setTimeout(() => process.exit(codeOfSignal(name)), closingMillis).unref()
  })
}
const codeOfSignal = (name: "SIGINT" | "SIGTERM"): number =>
  name === "SIGTERM" ? Errors.exitCode.terminated : Errors.exitCode.interrupted

const teardown: Runtime.Teardown = (exit, onExit) => {
  if (Exit.isFailure(exit) && Cause.hasInterruptsOnly(exit.cause)) return onExit(codeOfSignal(signal ?? "SIGINT"))
  Runtime.defaultTeardown(exit, onExit)
}

runCommand(process.argv.slice(2)).pipe(
  Effect.provide(NodeServices.layer),
  // HTTP requests would carry the ids of spans that nobody exports.
  Effect.provideService(Tracer.DisablePropagation, true),
  NodeRuntime.runMain({ disableErrorReporting: true, teardown })
)
