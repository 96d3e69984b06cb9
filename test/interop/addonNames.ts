/**
 * docs/migrating.md has a row for every option and method that the addon declares. `npm run verify -- libraries` runs this file.
 */
import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import { createRequire } from "node:module"
import { test } from "node:test"

const declarations = readFileSync(createRequire(import.meta.url).resolve("pulsar-client/index.d.ts"), "utf8")
  .replace(/\/\*[^]*?\*\/|\/\/.*/g, "")

/** The names of a declaration's members, without those of parameters. A constructor's object of options counts. */
const membersOf = (declaration: string): ReadonlyArray<string> =>
  declaration.replace(/constructor\(\w+:/g, "").replace(/\[\w+: \w+\]/g, "").replace(/\((?:[^()]|\([^()]*\))*\)/g, "()")
    .match(/\w+(?=\??:|\()/g) ?? []

/** For each table, the words in the code of its first column. */
const tables = readFileSync("docs/migrating.md", "utf8").split("\n## From `pulsar-client`")[1].split("\n## ")[0].split(
  "\n\n"
)
  .map((block) => new Set(block.match(/^\|[^|]*/gm)?.join().match(/`[^`]*`/g)?.join().match(/\w+/g)))

test("the manual has each member of the addon's declarations in the table that names its type", () => {
  const members = declarations.split(/^export \w+ /m).slice(1)
    .flatMap((text) => membersOf(text).map((member) => [/\w+/.exec(text)![0], member]))
  assert.ok(members.length > 200, `only ${members.length} members were found`)
  assert.deepEqual(
    members.filter((names) => !tables.some((table) => names.every((it) => table.has(it)))).map((it) => it.join(".")),
    []
  )
})
