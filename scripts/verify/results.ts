/**
 * The table of results in docs/verification.md, which is also what a resumed run starts from. Pure.
 */
export type Outcome = "passed" | "FAILED" | "passed only on a RERUN"

export interface Result {
  readonly outcome: Outcome
  readonly commit: string
  readonly minutes: number
  /** The numbers of tests, for a suite that counts them. */
  readonly tests: string
}

const header = "| suite | result | commit | minutes | tests |\n| --- | --- | --- | ---: | --- |\n"
const table = /^\| suite \| result \|.*\n(?:\|.*\n)*/m
const row = /^\| (\S+) \| ([^|]+) \| ([0-9a-f]+) \| (\d+) \| ([^|]*) \|$/gm

export const readResults = (page: string): ReadonlyMap<string, Result> =>
  new Map(
    Array.from(
      page.matchAll(row),
      (
        [, name, outcome, commit, minutes, tests]
      ) => [name, { outcome: outcome as Outcome, commit, minutes: Number(minutes), tests }]
    )
  )

export const withResults = (
  page: string,
  names: ReadonlyArray<string>,
  results: ReadonlyMap<string, Result>
): string => {
  if (!table.test(page)) throw new Error("the page has no table of results")
  const rows = names.map((name) => {
    const { commit = "", minutes = "", outcome = "not run", tests = "" } = results.get(name) ?? {}
    return `| ${name} | ${outcome} | ${commit} | ${minutes} | ${tests} |\n`
  })
  return page.replace(table, () => header + rows.join(""))
}

/** `before` is the suite's earlier outcome on the same sources and tests. A failure stays visible until one of them changes. */
export const outcomeOf = (hasPassed: boolean, before: Outcome | undefined): Outcome =>
  !hasPassed ? "FAILED" : (before ?? "passed") === "passed" ? "passed" : "passed only on a RERUN"

/** Adds up the summaries of Vitest and of the launchers in a suite's output. */
export const countTests = (output: string): string => {
  const summaries = output.match(/^ +Tests {2}.*|^\d+ passed, \d+ failed$/gm)?.join() ?? ""
  return ["passed", "failed", "skipped"].flatMap((word) => {
    const count = [...summaries.matchAll(new RegExp(`(\\d+) ${word}`, "g"))].reduce((sum, [, n]) => sum + Number(n), 0)
    return count === 0 ? [] : `${count.toLocaleString("en")} ${word}`
  }).join(", ")
}
