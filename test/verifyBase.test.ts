/** With what `npm run verify -- --change` compares a branch in a clone. */
import { assert, it, onTestFinished } from "@effect/vitest"
import { execFileSync } from "node:child_process"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"

const script = join(import.meta.dirname, "../scripts/verify.ts")

it("a new branch is compared with the origin's main branch, also after its push", () => {
  const folder = mkdtempSync(join(tmpdir(), "verify-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [origin, clone] = [join(folder, "origin"), join(folder, "clone")]
  const git = (cwd: string, ...args: Array<string>) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=", ...args], { cwd, stdio: "pipe" })
  const list = () =>
    execFileSync(process.execPath, [script, "--change", "--list", "folders"], { cwd: clone, encoding: "utf8" })
  git(folder, "init", "--initial-branch", "main", origin)
  git(origin, "commit", "--allow-empty", "-m", "first")
  git(folder, "clone", origin, clone)

  git(clone, "switch", "--create", "mend")
  writeFileSync(join(clone, "README.md"), "")
  git(clone, "add", ".")
  git(clone, "commit", "-m", "mend")
  assert.include(list(), "since origin/main: 1.")
  git(clone, "push", "--set-upstream", "origin", "mend")
  assert.include(list(), "since origin/main: 1.")
})
