/** A temporary clone of the last commit, in which a suite installs other versions of the dependencies. */
import { execFileSync, spawnSync } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"

type Words = ReadonlyArray<string>

const root = join(import.meta.dirname, "../..")
const manifestOf = (folder: string) => JSON.parse(readFileSync(join(folder, "package.json"), "utf8"))
export const manifest = manifestOf(root)
export const versionInstalled = (name: string, folder = root): string =>
  manifestOf(join(folder, "node_modules", name)).version

export const makeClone = () => {
  const cwd = mkdtempSync(join(tmpdir(), "effect-pulsar-versions-"))
  process.on("exit", () => rmSync(cwd, { recursive: true, force: true }))
  const npm = (...args: Words) => execFileSync("npm", args, { cwd, encoding: "utf8" })
  execFileSync("git", ["clone", "--quiet", root, cwd])
  npm("ci")
  const newest = (name: string, range: string) =>
    [JSON.parse(npm("view", `${name}@${range}`, "version", "--json"))].flat()
      .toSorted(new Intl.Collator("en", { numeric: true }).compare).at(-1)

  return {
    /** Effect and its companions, each in its newest version of the range. Not every companion has every version. */
    effectIn: (range: string): Words =>
      [...Object.keys(manifest.devDependencies), "@effect/platform-node-shared"]
        .filter((name) => /^@?effect(\/|$)/.test(name)).map((name) => `${name}@${newest(name, range)}`),
    install: (packages: Words): void => {
      npm("install", "--save-dev", "--save-exact", "--force", ...packages)
      const node = npm("exec", "--", "node", "--version").trim()
      console.log(`Node ${node}, Effect ${versionInstalled("effect", cwd)}`)
    },
    /** Runs a script of `package.json`. A failure sets the exit code, and the suite goes on. */
    run: (script: string, args: Words): void => {
      const { status } = spawnSync("npm", ["run", "-s", script, "--", ...args], { cwd, stdio: "inherit" })
      if (status !== 0) process.exitCode = 1
    }
  }
}
