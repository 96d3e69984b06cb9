/** The steps that check a change, in their order. They should take 30 minutes on two cores, even if it touches many folders. */
import { execFileSync, spawnSync } from "node:child_process"
import { lastRelease } from "../../test/released/history.ts"
import { filesOf } from "../../test/support/testFiles.ts"
import { testsFor } from "./folders.ts"
import { releaseSuites } from "./suites.ts"
import { alone, paired, soak, type Tasks, vitest } from "./task.ts"

const git = (...args: ReadonlyArray<string>) => execFileSync("git", args, { encoding: "utf8", stdio: "pipe" })

const branchAt = (ref: string): string | undefined => {
  const { status, stdout } = spawnSync("git", ["rev-parse", "--abbrev-ref", ref], { encoding: "utf8" })
  return status === 0 ? stdout.trim() : undefined
}

/** The branch that this one is meant to join. After `git push -u` the upstream is this branch's own copy, which hides the change. */
export const defaultBase = (): string => {
  const upstream = branchAt("@{upstream}")
  const isOwnCopy = upstream?.endsWith(`/${branchAt("HEAD")}`) === true
  return (isOwnCopy ? undefined : upstream) ?? branchAt("origin/HEAD") ?? lastRelease
}

/** The files that have changed since this branch has left `base`, committed or not. A moved file counts in both places. */
export const changedFiles = (base: string): ReadonlyArray<string> =>
  [
    git("diff", "-z", "--name-only", "--no-renames", git("merge-base", "HEAD", base).trim()),
    git("ls-files", "-z", "--others", "--exclude-standard")
  ].flatMap((list) => list.split("\0")).filter((file) => file !== "")

export const stepsFor = (changed: ReadonlyArray<string>, seed: number): Tasks => {
  const conformance = filesOf("slow").broker.filter((file) => file.startsWith("test/conformance/"))
  const progress = filesOf("all").unit.filter((file) => file.startsWith("test/progress/"))
  const earlier = [...Object.values(filesOf("quick")).flat(), ...conformance, ...progress]
  const folders = testsFor(changed).filter((file) => !earlier.includes(file))
  return {
    // It has the pinned seeds of `order`.
    test: releaseSuites["test"],
    sweep: paired(4, soak("sweep", "--limit", "50", "--seed", `${seed}`)),
    order: paired(4, soak("order", "--on", "memory", "--first", `${seed}`, "--histories", "400")),
    conformance: paired(3, vitest(["--mode", "slow", ...conformance])),
    ordinary: releaseSuites["ordinary"],
    // Its neighbour slows the broker's recovery down.
    chaos: paired(3, soak("chaos", "--minutes", "1.5", "--seed", "1", "--drain", "90")),
    progress: paired(2, vitest([...progress, "--no-file-parallelism"], { FIRST_HISTORY: `${seed}`, HISTORIES: "200" })),
    // One run, so that the files share a broker and their processes.
    folders: folders.length === 0 ? alone(0) : alone(14, vitest(["--mode", "change", ...folders]))
  }
}
