/**
 * `npm run verify`, in a repository whose suites take no time.
 */
import { assert, it, onTestFinished } from "@effect/vitest"
import { execFileSync, spawnSync } from "node:child_process"
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { nightlySuites, rareSuites, releaseSuites, suites } from "../scripts/verify/suites.ts"

const root = join(import.meta.dirname, "..")

it("verify has every long suite, and the manual says what each shows and when it runs", () => {
  const used = Object.values(suites).flatMap(({ command }) => command)
  assert.deepStrictEqual(globSync("scripts/soak/*.ts", { cwd: root }).filter((script) => !used.includes(script)), [])
  const [, release, nightly, rare] = readFileSync(join(root, "docs/verification.md"), "utf8").split(/^## /m)
  for (const name of Object.keys(releaseSuites)) assert.include(release, `\`${name}\``)
  for (const name of Object.keys(nightlySuites)) assert.include(nightly, `\`${name}\``)
  for (const name of Object.keys(rareSuites)) assert.include(rare, `\`${name}\``)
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
  write("package.json", JSON.stringify({ scripts: { "test": "echo '3 passed, 0 failed'" } }))
  mkdirSync(join(cwd, "scripts/soak"), { recursive: true })
  write("scripts/soak/s3.ts", `require("node:fs").statSync(process.argv[2] ?? "mended")`)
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
  assert.include(readFileSync(join(cwd, ".cache/verify/s3.failed.log"), "utf8"), "no such file")
  assert.include(verify(cwd, "s3", "--", "--other").stdout, "s3 --other: FAILED")
})
