/**
 * The one way in which a command changes something: show the plan, ask, act, check. The command looks first, and makes the plan.
 */
import * as Effect from "effect/Effect"
import * as Stdio from "effect/Stdio"
import { createInterface } from "node:readline"
import * as PulsarAdmin from "../PulsarAdmin.ts"
import * as Errors from "./errors.ts"
import * as Flags from "./flags.ts"
import * as Output from "./output.ts"

export const dryRun = Flags.toggle("dry-run", "Show the plan, and change nothing")
export const changeFlags = { yes: Flags.toggle("yes", "Do not ask before the change", "y"), dryRun }

export interface Plan {
  /** Continues the words "this will", and names the cluster. */
  readonly summary: string
  /** Who loses or gets which messages. */
  readonly details: ReadonlyArray<string>
  /** The output of `--dry-run --json`, an object a line. */
  readonly json: ReadonlyArray<object>
}

export interface Change<E, R, R2> {
  readonly plan: Plan
  readonly act: Effect.Effect<void, E, R>
  /** Looks again, and gives the differences from the plan. */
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

/** Gives false after a dry run. */
export const carryOut = Effect.fnUntraced(function*<E, R, R2>(
  { act, check, plan }: Change<E, R, R2>,
  { dryRun, json, yes }: { readonly yes: boolean; readonly dryRun: boolean; readonly json: boolean }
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
  // The change is made. A failure now would make a script repeat it.
  const differences = yield* Effect.catch(
    check,
    ({ message }) => Effect.succeed([`the change is made, but its result could not be checked: ${message}`])
  )
  for (const difference of differences) yield* Effect.logWarning(difference)
  return true
})

export const changeJson = Flags.toggle("json", "Write one JSON object with the cluster and the facts of the change")

/** A check with one possible difference. */
export const unless = <E, R>(isRight: Effect.Effect<boolean, E, R>, difference: string) =>
  Effect.map(isRight, (is) => is ? [] : [difference])

interface AdminChange {
  /** Continues the words "this will". The cluster is added. */
  readonly summary: string
  readonly details?: ReadonlyArray<string>
  readonly facts: object
  readonly act: PulsarAdmin.Call<unknown>
  readonly check: Effect.Effect<ReadonlyArray<string>, { readonly message: string }>
}

/** A change by the admin API, from the look to the last line of output. */
export const planned = Effect.fnUntraced(
  function*<Look extends Effect.Effect<unknown, unknown, PulsarAdmin.PulsarAdmin>>(
    input: Parameters<typeof carryOut>[1],
    look: (admin: PulsarAdmin.Service) => Generator<Look, AdminChange, never>
  ) {
    const admin = yield* PulsarAdmin.PulsarAdmin
    const { act, check, details = [], facts, summary } = yield* Effect.gen(() => look(admin))
    const json = [{ cluster: admin.adminUrl, ...facts }]
    const plan = { summary: `${summary} on ${admin.adminUrl}`, details, json }
    if (!(yield* carryOut({ plan, act: Effect.asVoid(act), check }, input))) return
    yield* input.json ? Output.printJson(json) : Output.print(["done"])
  }
)
