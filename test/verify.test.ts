/**
 * `npm run verify`, in a repository whose suites take no time.
 */
import { assert, it, onTestFinished } from "@effect/vitest"
import { execFileSync, spawnSync } from "node:child_process"
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { readResults } from "../scripts/verify/results.ts"
import { suites } from "../scripts/verify/suites.ts"

const root = join(import.meta.dirname, "..")

it("verify has every long suite, and the manual says what each shows", () => {
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"))
  const used = Object.values(suites).map(({ args }) => args[0])
  // `npm test` includes the first, and test:nightly the second.
  assert.deepStrictEqual(Object.keys(scripts).filter((name) => name.startsWith("test") && !used.includes(name)), [
    "test:quick",
    "test:sweep"
  ])
  const methods = readFileSync(join(root, "docs/verification.md"), "utf8").split("## What")[1]
  for (const name of Object.keys(suites)) assert.include(methods, `\`${name}\``)
})

it("verify resumes, shows a rerun, and drops the results of other sources", () => {
  const cwd = mkdtempSync(join(tmpdir(), "verify-"))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const write = (file: string, text = "") => writeFileSync(join(cwd, file), text)
  const git = (...args: Array<string>) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=", ...args], { cwd, stdio: "pipe" })
  const commit = () => [git("add", "."), git("commit", "-m", "change")]
  const verify = (...args: Array<string>) => {
    const { status } = spawnSync(process.execPath, [join(root, "scripts/verify.ts"), ...args], { cwd })
    const results = readResults(readFileSync(join(cwd, "docs/verification.md"), "utf8"))
    return [status, ...Array.from(results, ([name, { outcome, tests }]) => `${name}: ${outcome} ${tests}`.trim())]
  }
  mkdirSync(join(cwd, "docs"))
  write("docs/verification.md", "| suite | result |\n")
  write(".gitignore", ".cache")
  // The first suite would fail if it ran twice.
  write(
    "package.json",
    JSON.stringify({
      scripts: { "test": "mkdir .cache/once && echo '3 passed, 0 failed'", "test:s3": "ls .cache/lucky" }
    })
  )
  git("init")
  commit()

  assert.deepStrictEqual(verify("test", "s3"), [1, "test: passed 3 passed", "s3: FAILED"])
  write(".cache/lucky")
  assert.deepStrictEqual(verify("test", "s3"), [1, "test: passed 3 passed", "s3: passed only on a RERUN"])
  assert.include(readFileSync(join(cwd, ".cache/verify/s3.failed.log"), "utf8"), "No such file")
  write("mended.test.ts")
  assert.strictEqual(verify("test")[0], 1, "a change is not committed")
  commit()
  assert.deepStrictEqual(verify("test", "s3"), [0, "test: passed 3 passed", "s3: passed"])
  assert.deepStrictEqual(verify("--fresh", "test"), [1, "test: FAILED", "s3: passed"])
  write("src")
  commit()
  assert.deepStrictEqual(verify("s3"), [0, "s3: passed"])
})
