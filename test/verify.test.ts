/**
 * `npm run verify`, in a repository whose suites take no time.
 */
import { assert, describe, it, onTestFinished } from "@effect/vitest"
import { execFileSync, spawnSync } from "node:child_process"
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { setImmediate } from "node:timers/promises"
import { stepsFor } from "../scripts/verify/change.ts"
import { rows, rowsFor, testsFor } from "../scripts/verify/folders.ts"
import { nightlySuites, releaseSuites, suites } from "../scripts/verify/suites.ts"
import { alone, onTwoCores, paired, type Tasks } from "../scripts/verify/task.ts"
import { filesOf } from "./support/testFiles.ts"

const root = join(import.meta.dirname, "..")
const wordsOf = (tasks: Tasks) => Object.values(tasks).flatMap(({ commands }) => commands.flatMap(({ words }) => words))
const fullSteps = stepsFor(["src/Consumer.ts"], 1)

it("each launcher belongs to a suite", () => {
  assert.includeMembers(wordsOf(suites), globSync("scripts/soak/*.ts", { cwd: root }))
})

it("the manual lists the steps and the suites, each with its minutes", () => {
  const sections = readFileSync(join(root, "docs/verification.md"), "utf8").split(/^## /m).slice(1)
  for (const [i, tasks] of [fullSteps, releaseSuites, nightlySuites].entries()) {
    assert.deepStrictEqual(
      Array.from(sections[i].matchAll(/^\| `(.+?)` \| \D*(\d+) \|/gm), ([, name, minutes]) => `${name} ${minutes}`),
      Object.entries(tasks).map(([name, { minutes }]) => `${name} ${minutes}`)
    )
  }
})

it("by their estimates, a change takes 30 minutes on two cores, and all suites take three hours", () => {
  const minutesOf = (tasks: Tasks) => {
    let [earlier, later] = [0, 0]
    for (const { cores, minutes } of Object.values(tasks)) {
      const ends = cores === 2 ? [later + minutes, later + minutes] : [earlier + minutes, later]
      earlier = Math.min(...ends)
      later = Math.max(...ends)
    }
    return later
  }
  assert.isAtMost(minutesOf(fullSteps), 30)
  assert.isAtMost(minutesOf(suites), 180)
})

it("tasks start in their order, and only those of one core run beside each other", async () => {
  const running = new Set<string>()
  const tasks = { a: alone(1), b: paired(1), c: paired(1), d: paired(1), e: alone(1) }
  const company = await onTwoCores(tasks, async (name) => {
    const atStart = [...running.add(name)].join("")
    for (let turns = name === "b" ? 5 : 1; turns > 0; turns--) await setImmediate()
    running.delete(name)
    return atStart
  })
  assert.deepStrictEqual(company, ["a", "b", "bc", "bd", "e"])
})

describe("the table of folders", () => {
  it("has a row for every folder and module of src", () => {
    assert.deepStrictEqual(globSync("src/**/*.ts", { cwd: root }).filter((file) => rowsFor(file).length === 0), [])
  })

  it("names only what exists, and only tests that `npm test` leaves out", () => {
    const exists = (row: string) => existsSync(join(root, row)) || globSync(`${row}.*`, { cwd: root }).length > 0
    assert.deepStrictEqual(Object.keys(rows).filter((row) => !exists(row)), [])
    const tests = [filesOf("slow"), filesOf("costly")].flatMap((files) => Object.values(files).flat())
    const isUsed = (beginning: string) => tests.some((test) => test.startsWith(`test/${beginning}`))
    assert.deepStrictEqual(Object.values(rows).flat().filter((beginning) => !isUsed(beginning)), [])
  })

  it("gives a file the rows of all folders above it, and not those of a longer or shorter name", () => {
    assert.deepStrictEqual(rowsFor("src/Client/rest/http.ts"), ["src/Client", "src/Client/rest"])
    assert.deepStrictEqual(rowsFor("src/SqlInbox.ts"), ["src/SqlInbox"])
  })

  it("chooses a changed test, and the tests beside a changed helper that import it", () => {
    const ledger = ["test/ledger/ledger.broker.test.ts"]
    assert.deepStrictEqual([testsFor(ledger), testsFor(["test/ledger/run.ts"])], [ledger, ledger])
  })
})

it("no test file runs in two steps, and `npm test` has the pinned seeds of `order`", () => {
  const quick = Object.values(filesOf("quick")).flat()
  const steps = stepsFor(globSync(["src/*", "test/**/*.test.ts"], { cwd: root }), 1)
  assert.sameMembers(
    [...quick, ...wordsOf(steps).filter((word) => word.endsWith(".test.ts"))].filter((it) => it.startsWith("test/")),
    globSync("test/**/*.test.ts", { cwd: root })
  )
  assert.include(quick, "test/order/order.test.ts")
})

const verify = (cwd: string, ...args: Array<string>) =>
  spawnSync(process.execPath, [join(root, "scripts/verify.ts"), ...args], { cwd, encoding: "utf8" })

it("verify chooses the release check, unless its arguments name other suites", () => {
  const list = (...args: Array<string>) => JSON.parse(verify(root, "--list", ...args).stdout)
  assert.deepStrictEqual(list(), Object.keys(releaseSuites))
  assert.deepStrictEqual(list("--nightly"), Object.keys(nightlySuites))
  assert.deepStrictEqual(list("--release", "--nightly", "s3"), Object.keys({ ...releaseSuites, ...nightlySuites }))
  const { status, stderr } = verify(root, "--list", "s4")
  assert.deepStrictEqual([status, stderr.split("\n")[0]], [1, "There is no suite s4."])
})

/** A repository with one commit. */
const repositoryWith = (files: Readonly<Record<string, string>>) => {
  const cwd = mkdtempSync(join(tmpdir(), "verify-"))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const write = (file: string, text = "") => {
    mkdirSync(dirname(join(cwd, file)), { recursive: true })
    writeFileSync(join(cwd, file), text)
  }
  const git = (...args: Array<string>) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=", ...args], { cwd, stdio: "pipe" }).toString()
  for (const [file, text] of Object.entries({ ".gitignore": ".cache", ...files })) write(file, text)
  git("init", "--initial-branch", "main")
  git("add", ".")
  git("commit", "-m", "first")
  return { commit: git("rev-parse", "--short", "HEAD").trim(), cwd, git, write }
}

it("verify goes on after a failure, keeps its log, and names the code that it has tested", () => {
  const { commit, cwd, git, write } = repositoryWith({
    "package.json": JSON.stringify({ scripts: { "test": "echo '3 passed, 0 failed'" } }),
    "scripts/soak/chaos.ts": `require("node:fs").statSync(process.argv[2] ?? "mended")`,
    "scripts/soak/redelivery.ts": `console.log("1 passed, 0 failed")`
  })
  const run = (...args: Array<string>) => {
    const { status, stdout } = verify(cwd, ...args)
    return [status, ...stdout.trim().split(/^After .*\n/m)[1].replace(/\d+\.\d min/g, "N min").split("\n")]
  }

  assert.deepStrictEqual(run("chaos", "test"), [
    1,
    `chaos: FAILED at ${commit}; N min; 1 passed`,
    `test: passed at ${commit}; N min; 3 passed`
  ])
  assert.strictEqual(git("status", "--porcelain"), "")
  write("mended")
  const code = `${commit} with uncommitted changes`
  assert.deepStrictEqual(run("chaos"), [
    0,
    `chaos: passed at ${code}; N min; 1 passed; an earlier failure is in .cache/verify/chaos.failed.log`
  ])
  assert.include(readFileSync(join(cwd, ".cache/verify/chaos.failed.log"), "utf8"), "no such file")
  assert.deepStrictEqual(run("chaos", "--", "--other"), [1, `chaos --other: FAILED at ${code}; N min`])
})

it("a change is all since the branch has left its upstream: commits, moves, edits and new files", () => {
  const { cwd, git, write } = repositoryWith({ "src/Warnings/a.ts": "a", "src/Clusters.ts": "" })
  const folders = (...args: Array<string>) => verify(cwd, "--change", "--list", ...args, "folders").stdout
  git("branch", "--track", "mend", "main")
  write("src/Sql/theirs.ts")
  git("add", ".")
  git("commit", "-m", "upstream")
  git("switch", "mend")
  assert.include(folders(), "folders: nothing to run")

  git("mv", "src/Warnings/a.ts", "a.ts")
  git("commit", "-m", "move")
  write("src/Clusters.ts", "edited")
  write("src/Auth/new.ts")
  const subjectsOf = (output: string) => [...new Set(output.match(/(?<= test\/)\w+/g))]
  assert.deepStrictEqual(subjectsOf(folders()), ["Clusters", "Warnings", "secrets"])
  assert.deepStrictEqual(subjectsOf(folders("--since", "HEAD")), ["Clusters", "secrets"])
  assert.strictEqual(verify(cwd, "--change", "--since", "nowhere").status, 1)
})

it("a step runs alone with a fresh seed, and the last line repeats it", () => {
  const { cwd } = repositoryWith({ "scripts/soak/order.ts": `console.log(...process.argv.slice(2)); process.exit(1)` })
  const first = verify(cwd, "--change", "--since", "HEAD", "order")
  const again = first.stdout.trim().split("npm run verify -- ")[1].replace("STEP", "order").split(" ")
  const seedOf = ({ stdout }: typeof first) => /--first (\d+)/.exec(stdout)![1]
  assert.strictEqual(first.status, 1)
  assert.strictEqual(seedOf(verify(cwd, ...again)), seedOf(first))
  assert.notStrictEqual(seedOf(verify(cwd, "--change", "--since", "HEAD", "order")), seedOf(first))
})
