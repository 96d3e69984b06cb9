/**
 * Tests the last commit on the versions that `npm test` leaves out: the oldest Node of `engines`, and the newest Effect of the peer range.
 *
 *     npm run verify -- versions
 *
 * Each pair runs the tests in memory and the conformance tests on TestBroker, in a clone with its own dependencies. The last pair also runs the
 * tests of the outbox and the inbox, on PostgreSQL and a real Pulsar, because Effect's SQL modules are unstable.
 */
import { execFileSync, spawnSync } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { filesInMemory } from "../../test/support/testFiles.ts"

const root = join(import.meta.dirname, "../..")
const manifestOf = (folder: string) => JSON.parse(readFileSync(join(folder, "package.json"), "utf8"))
const { devDependencies, engines, peerDependencies } = manifestOf(root)
const cwd = mkdtempSync(join(tmpdir(), "effect-pulsar-versions-"))
process.on("exit", () => rmSync(cwd, { recursive: true, force: true }))
const npm = (...args: ReadonlyArray<string>) => execFileSync("npm", args, { cwd, encoding: "utf8" })

execFileSync("git", ["clone", "--quiet", root, cwd])
npm("ci")
const newest = (name: string) =>
  [JSON.parse(npm("view", `${name}@${peerDependencies.effect}`, "version", "--json"))].flat()
    .toSorted(new Intl.Collator("en", { numeric: true }).compare).at(-1)
const newestEffect = Object.keys(devDependencies).filter((name) => /^@?effect(\/|$)/.test(name)).map((name) =>
  `${name}@${newest(name)}`
)

const { promises = [], others = [] } = Object.groupBy(
  filesInMemory(),
  (file) => file.startsWith("test/promises/") ? "promises" : "others"
)
const runs = [
  [...others, "conformance/TestBroker"],
  // These tests have `await using`, which Vite translates for Node 22.
  [...promises, "--experimental.viteModuleRunner=true"]
]

// The two test commands run all generated cases, and a twentieth of them shows whether a version differs.
const fewCases = {
  APPLICATIONS: "2",
  CHUNK_HISTORIES: "100",
  CONSUMER_HISTORIES: "3",
  HISTORIES: "5",
  MUTATIONS: "500"
}
const env = { ...fewCases, ...process.env }

const test = (args: ReadonlyArray<string>) => {
  if (spawnSync("npm", ["run", "-s", "test:only", "--", ...args], { cwd, env, stdio: "inherit" }).status !== 0) {
    process.exitCode = 1
  }
}

// Each step changes one version.
for (const packages of [[`node@${engines.node.replace(">=", "")}`], newestEffect, [`node@${devDependencies.node}`]]) {
  npm("install", "--save-dev", "--force", ...packages)
  const node = npm("exec", "--", "node", "--version").trim()
  console.log(`Node ${node}, Effect ${manifestOf(join(cwd, "node_modules/effect")).version}`)
  runs.forEach(test)
}
test(["test/Sql/", "test/promises/postgres"])
