/**
 * docs/observing.md lists what there is: every metric and event. docs/warnings.md has every warning and error.
 */
import { assert, describe, it } from "@effect/vitest"
import { readdirSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { fileURLToPath } from "node:url"
import { codes } from "../src/Warnings.ts"

const root = join(fileURLToPath(import.meta.url), "../..")
const source = readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".ts") && !/^(cli|testing)\/|Generated/.test(name))
  .map((name) => readFileSync(join(root, "src", name), "utf8"))
  .join("\n")
const page = readFileSync(join(root, "docs/observing.md"), "utf8")

/** The first column of a section's table, what is code there. */
const rowsOf = (section: string) =>
  [...page.split(`\n## ${section}\n`)[1].split("\n## ")[0].matchAll(/^\| (`.*?) \|/gm)]
    .flatMap(([, cell]) => [...cell.matchAll(/`([^`]+)`/g)].map(([, code]) => code))

describe("docs/observing.md", () => {
  it("docs/observing.md lists every metric", () => {
    const metrics = [...source.matchAll(/\b(?:counter|gauge|histogram)\(\s*"(pulsar_\w+)"/g)].map(([, name]) => name)
    assert.deepStrictEqual(rowsOf("Metrics").sort(), metrics.sort())
  })

  it("docs/observing.md lists every event", () => {
    const members = [...source.matchAll(/export type (?:\w+Event =|Event = ChunkEvent)([^;]*?)\n\n/g)].flatMap((
      [, union]
    ) => union.match(/\w+/g) ?? [])
    assert.deepStrictEqual(rowsOf("Events").sort(), members.filter((name) => !name.endsWith("Event")).sort())
  })
})

describe("docs/warnings.md", () => {
  const sections = readFileSync(join(root, "docs/warnings.md"), "utf8").split("\n### ").slice(1)

  it("docs/warnings.md has a heading for every code", () => {
    assert.deepStrictEqual(sections.map((section) => section.split("\n", 1)[0]), [...codes])
  })

  it("the words that docs/warnings.md quotes are in the sources", () => {
    const joined = source.replace(/[`"] \+\s+[`"]/g, "")
    const quoted = sections.flatMap((section) =>
      [...section.matchAll(/\n\n(?:Error: )?((?:`[^`]+`,?\s?)+)\./g)].flatMap(([, quotes]) =>
        quotes.match(/[^`]+(?=`[,\s]|`$)/g) ?? []
      )
    )
    assert.isNotEmpty(quoted)
    for (const words of quoted) assert.isTrue(joined.includes(words), words)
  })

  it("every code is used", () => {
    for (const code of codes) assert.isAbove(source.split(`"${code}"`).length, 2, code)
  })

  it("every warning and error is logged with a code", () => {
    assert.deepStrictEqual(source.match(/^(?! \*).*Effect\.log(?:Warning|Error|Fatal|WithLevel).*/gm)?.length, 1)
  })
})
