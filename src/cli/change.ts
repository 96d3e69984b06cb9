/**
 * The steps of every command that changes something: show the plan, ask for confirmation, act, and check the result. Each
 * command builds its own plan from the current state.
 */
import * as Effect from "effect/Effect"
import * as Stdio from "effect/Stdio"
import { createInterface } from "node:readline"
import * as PulsarAdmin from "../PulsarAdmin.ts"
import { doubt } from "../PulsarAdmin/rest.ts"
import { isPulsarError, type PulsarError } from "../PulsarError.ts"
import * as Client from "./client.ts"
import * as Flags from "./input/flags.ts"
import * as Errors from "./output/errors.ts"
import * as Output from "./output/output.ts"

export const dryRun = Flags.toggle("dry-run", "Show the plan, and change nothing")
export const changeFlags = { yes: Flags.toggle("yes", "Do not ask before the change", "y"), dryRun }

export interface Choices {
  readonly yes: boolean
  readonly dryRun: boolean
  readonly json: boolean
}

export interface Plan {
  /** The text that follows "this will" in the prompt. It names the cluster. */
  readonly summary: string
  /** The lines of the plan that say which subscriptions lose or get which messages. */
  readonly details: ReadonlyArray<string>
  /** The output of `--dry-run --json`, one object per line. */
  readonly json: ReadonlyArray<object>
}

export interface Change<E, R, R2> {
  readonly plan: Plan
  readonly act: Effect.Effect<unknown, E, R>
  /** Reads the state after the change, and returns how it differs from the plan. */
  readonly check: Effect.Effect<ReadonlyArray<string>, { readonly message: string }, R2>
}

// Standard output may be a pipe, so the question goes to standard error.
const ask = Effect.callback<string>((resume) => {
  process.stderr.write("Go on? [y/N] ")
  const input = createInterface({ input: process.stdin, terminal: false })
  let answer = ""
  input.once("line", (line) => {
    answer = line
    input.close()
  })
  input.once("close", () => resume(Effect.succeed(answer)))
  return Effect.sync(() => input.close())
})

const linesOf = (verb: string, { details, summary }: Plan): ReadonlyArray<string> => [
  Errors.oneLine(`This ${verb} ${summary}.`),
  ...details.map((detail) => `  - ${Errors.oneLine(detail)}`)
]

/** Shows the plan, asks for confirmation, acts and checks. Returns false after a dry run. */
export const carryOut = Effect.fnUntraced(function*<E, R, R2>(
  { act, check, plan }: Change<E, R, R2>,
  { dryRun, json, yes }: Choices
) {
  if (dryRun) {
    yield* json
      ? Output.printJson(plan.json.map((one) => ({ ...one, dryRun })))
      : Output.print(linesOf("would", plan))
    return false
  }
  if (!yes && !(yield* (yield* Stdio.Stdio).stdinIsTerminal)) {
    return yield* Errors.usage([`this would ${plan.summary}`, ...plan.details, "pass --yes to do it"].join("; "))
  }
  if (!yes || !(yield* Flags.Quiet)) yield* Effect.forEach(linesOf("will", plan), Output.note)
  if (!yes && !/^y(es)?$/i.test((yield* ask).trim())) return yield* Errors.failure("nothing was changed")
  yield* act
  // The change has been made, so only warn if checking its result fails. Failing the command would make a script repeat the
  // change.
  const differences = yield* Effect.catch(
    check,
    ({ message }) => Effect.succeed([`the change is made, but its result could not be checked: ${message}`])
  )
  for (const difference of differences) yield* Effect.logWarning(difference)
  return true
})

export const changeJson = Flags.toggle("json", "Write one JSON object with the cluster and the facts of the change")

/** Builds a check that reports `difference` unless `isRight` is true. */
export const unless = <E, R>(isRight: Effect.Effect<boolean, E, R>, difference: string) =>
  Effect.map(isRight, (is) => is ? [] : [difference])

/** What a command reports after its change: `facts` for the JSON output, in addition to the plan's, and `text` for people. */
export interface Outcome {
  readonly facts: object
  readonly text: string
}

export const printDone = ({ json }: Choices, facts: object, outcome?: Outcome) =>
  json ? Output.printJson([{ ...facts, ...outcome?.facts }]) : Output.print([outcome?.text ?? "done"])

interface AdminChange {
  /** The text that follows "this will" in the prompt. The cluster's name is appended. */
  readonly summary: string
  readonly details?: ReadonlyArray<string>
  readonly facts: object
  readonly act: Effect.Effect<unknown, PulsarError | Errors.Failure>
  readonly check: Effect.Effect<ReadonlyArray<string>, { readonly message: string }, PulsarAdmin.PulsarAdmin>
  readonly outcome?: Effect.Effect<Outcome, never, PulsarAdmin.PulsarAdmin>
}

/** Adds to an error that the change may have been made, if the error leaves that open. */
const withDoubt = (error: PulsarError | Errors.Failure) => {
  if (!isPulsarError(error) || (!error.isRetryable && error.reason._tag !== "ServerError")) return error
  return Errors.failure(error.message.includes(doubt) ? error.message : `${error.message}; ${doubt}`, error.reason)
}

/** Runs a change through the admin API, from reading the current state to printing the result. */
export const planned = Effect.fnUntraced(
  function*<Look extends Effect.Effect<unknown, unknown, unknown>>(
    input: Choices,
    look: (admin: PulsarAdmin.Service) => Generator<Look, AdminChange, never>
  ) {
    const admin = yield* PulsarAdmin.PulsarAdmin
    const { act, check, details = [], outcome, summary, ...change } = yield* Effect.gen(() => look(admin))
    const facts = { cluster: admin.adminUrl, ...change.facts }
    const plan = { summary: `${summary} on ${admin.adminUrl}`, details, json: [facts] }
    if (!(yield* carryOut({ plan, act: Effect.mapError(act, withDoubt), check }, input))) return
    yield* printDone(input, facts, outcome && (yield* outcome))
  }
)

/** Runs a command that consists of one planned change. */
export const runChange = <Look extends Effect.Effect<unknown, unknown, unknown>>(
  command: string,
  input: Choices & Flags.AdminConnection & Client.Subject,
  look: (admin: PulsarAdmin.Service) => Generator<Look, AdminChange, never>
) => Client.runAdmin(command, input, planned(input, look))
