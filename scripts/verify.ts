/**
 * Checks a change, or runs suites, and ends with a line for each step or suite. `usage` has the arguments.
 *
 * Without a choice it runs the release check. `--list` only prints the choice. Each output stays in .cache/verify. Exit code 1
 * unless all have passed.
 */
import { randomInt } from "node:crypto"
import { parseArgs } from "node:util"
import { changedFiles, defaultBase, stepsFor } from "./verify/change.ts"
import { minutesSince, run } from "./verify/run.ts"
import { nightlySuites, releaseSuites, suites } from "./verify/suites.ts"
import { onTwoCores, type Tasks } from "./verify/task.ts"

const usage = `Usage: npm run verify -- --change [--since COMMIT] [--seed N] [--list] [STEP]...
       npm run verify -- [--release] [--nightly] [--list] [SUITE]...
       npm run verify -- SUITE -- ARGUMENT...
The release check has ${Object.keys(releaseSuites).join(", ")}.
The nightly suites are ${Object.keys(nightlySuites).join(", ")}.`

const stop = (why: string): never => {
  console.error(`${why}\n${usage}`)
  process.exit(1)
}

const orStop = <A>(attempt: () => A): A => {
  try {
    return attempt()
  } catch (error) {
    return stop((error as Error).message.trim())
  }
}

const given = process.argv.slice(2)
const end = given.includes("--") ? given.indexOf("--") : given.length
const passedOn = given.slice(end + 1)
const { positionals: named, values } = orStop(() =>
  parseArgs({
    args: given.slice(0, end),
    allowPositionals: true,
    options: {
      change: { type: "boolean" },
      since: { type: "string" },
      seed: { type: "string" },
      release: { type: "boolean" },
      nightly: { type: "boolean" },
      list: { type: "boolean" },
      help: { type: "boolean" }
    }
  })
)
if (values.help === true) {
  console.log(usage)
  process.exit(0)
}

const pick = (tasks: Tasks, names: ReadonlyArray<string>): Tasks =>
  Object.fromEntries(names.map((name) => [name, tasks[name]]))

/** Arguments after `--` go to the task's first command, which then runs alone. */
const withArguments = (tasks: Tasks): Tasks => {
  if (passedOn.length === 0) return tasks
  const [[name, task], ...others] = Object.entries(tasks)
  if (others.length > 0) stop("Name one suite or step for the arguments after --.")
  const commands = task.commands.slice(0, 1).map((first) => ({ ...first, words: [...first.words, ...passedOn] }))
  return { [name]: { ...task, commands } }
}

const runAll = async (chosen: Tasks, logPrefix = "") => {
  const tasks = withArguments(chosen)
  const began = performance.now()
  const results = await onTwoCores(tasks, (name) =>
    run(tasks[name], {
      title: [name, ...passedOn].join(" "),
      logs: `.cache/verify/${logPrefix}${name}`,
      hasNeighbour: tasks[name].cores === 1 && Object.keys(tasks).length > 1
    }))
  console.log(`\nAfter ${minutesSince(began)}:`)
  for (const { summary } of results) console.log(summary)
  process.exitCode = results.every(({ hasPassed }) => hasPassed) ? 0 : 1
}

const checkChange = async () => {
  if (values.release || values.nightly) stop("--change runs steps, and no suites.")
  // The long suites play the seeds below 10,000.
  const { seed = `${randomInt(10_000, 1e9)}`, since = defaultBase() } = values
  if (!/^\d{1,9}$/.test(seed)) stop(`The seed ${seed} is not a whole number of up to nine digits.`)
  const changed = orStop(() => changedFiles(since))
  const all = stepsFor(changed, Number(seed))
  for (const name of named) {
    if (!Object.hasOwn(all, name)) stop(`There is no step ${name}. The steps are ${Object.keys(all).join(", ")}.`)
  }
  const steps = named.length === 0 ? all : pick(all, named)
  console.log(`Files that have changed since ${since}: ${changed.length}. The fresh seeds begin at ${seed}.`)
  if (values.list) {
    for (const [name, { commands }] of Object.entries(steps)) {
      const words = commands.flatMap((
        { env = {}, words }
      ) => [...Object.entries(env).map((it) => it.join("=")), ...words])
      console.log(`${name}: ${words.join(" ") || "nothing to run"}`)
    }
    return
  }
  await runAll(steps, "change-")
  console.log(`To repeat a step: npm run verify -- --change --since ${since} --seed ${seed} STEP`)
}

const runSuites = async () => {
  if (values.since !== undefined || values.seed !== undefined) stop("--since and --seed belong to --change.")
  for (const name of named) if (!Object.hasOwn(suites, name)) stop(`There is no suite ${name}.`)
  const chosen = pick(suites, [
    ...(values.release || (!values.nightly && named.length === 0) ? Object.keys(releaseSuites) : []),
    ...(values.nightly ? Object.keys(nightlySuites) : []),
    ...named
  ])
  if (values.list) console.log(JSON.stringify(Object.keys(chosen)))
  else await runAll(chosen)
}

await (values.change ? checkChange() : runSuites())
