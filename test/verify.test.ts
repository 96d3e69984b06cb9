/**
 * `npm run verify`, in a repository whose suites take no time.
 */
import { assert, it, onTestFinished } from "@effect/vitest"
import { execFileSync, spawnSync } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { nightlySuites, releaseSuites, suites } from "../scripts/verify/suites.ts"

const root = join(import.meta.dirname, "..")

it("verify has every long suite, and the manual says what each shows and when it runs", () => {
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"))
  const used = Object.values(suites).map(({ args }) => args[0])
  // `npm test` includes the first, and test:nightly the second.
  assert.deepStrictEqual(Object.keys(scripts).filter((name) => name.startsWith("test") && !used.includes(name)), [
    "test:quick",
    "test:sweep"
  ])
  const [release, nightly] = readFileSync(join(root, "docs/verification.md"), "utf8").split("## The nightly suites")
  for (const name of Object.keys(releaseSuites)) assert.include(release, `\`${name}\``)
  for (const name of Object.keys(nightlySuites)) assert.include(nightly, `\`${name}\``)
})

const verify = (cwd: string, ...args: Array<string>) =>
  spawnSync(process.execPath, [join(root, "scripts/verify.ts"), ...args], { cwd, encoding: "utf8" })

it("verify chooses the release check, unless its arguments name other suites", () => {
  const list = (...args: Array<string>) => JSON.parse(verify(root, "--list", ...args).stdout)
  assert.deepStrictEqual(list(), Object.keys(releaseSuites))
  assert.deepStrictEqual(list("--nightly"), Object.keys(nightlySuites))
  assert.deepStrictEqual(list("--release", "--nightly", "s3"), Object.keys(suites))
  const { status, stderr } = verify(root, "--list", "s4")
  assert.deepStrictEqual([status, stderr.split("\n")[0]], [1, "There is no suite s4."])
})

it("verify goes on after a failure, keeps its log, and names the code that it has tested", () => {
  const cwd = mkdtempSync(join(tmpdir(), "verify-"))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const write = (file: string, text = "") => writeFileSync(join(cwd, file), text)
  const git = (...args: Array<string>) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=", ...args], { cwd, stdio: "pipe" }).toString()
  const run = (...names: Array<string>) => {
    const { status, stdout } = verify(cwd, ...names)
    return [status, ...stdout.trim().split("\n").slice(-names.length)]
  }
  write(".gitignore", ".cache")
  write("package.json", JSON.stringify({ scripts: { "test": "echo '3 passed, 0 failed'", "test:s3": "ls mended" } }))
  git("init")
  git("add", ".")
  git("commit", "-m", "first")
  const commit = git("rev-parse", "--short", "HEAD").trim()

  assert.deepStrictEqual(run("s3", "test"), [
    1,
    `s3: FAILED at ${commit}; 1 min`,
    `test: passed at ${commit}; 1 min; 3 passed`
  ])
  assert.strictEqual(git("status", "--porcelain"), "")
  write("mended")
  assert.deepStrictEqual(run("s3"), [
    0,
    `s3: passed at ${commit} with uncommitted changes; 1 min; an earlier failure is in .cache/verify/s3.failed.log`
  ])
  assert.include(readFileSync(join(cwd, ".cache/verify/s3.failed.log"), "utf8"), "No such file")
})
