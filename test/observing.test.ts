/**
 * docs/observing.md lists what there is: every metric and event, and every line of the levels warning and error.
 */
import { assert, describe, it } from "@effect/vitest"
import { readdirSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { fileURLToPath } from "node:url"

const root = join(fileURLToPath(import.meta.url), "../..")
const source = readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".ts") && !/^(cli|testing)\/|Generated/.test(name))
  .map((name) => readFileSync(join(root, "src", name), "utf8"))
  // The parts of a consumer's session log through `Component.warn`.
  .map((text) => text.includes("extends Component") ? text.replaceAll("this.warn(", "logWarning(") : text)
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
    const members = [...source.matchAll(/export type (?:\w+Event =|Event = TelemetryEvent)([^;]*?)\n\n/g)].flatMap((
      [, union]
    ) => union.match(/\w+/g) ?? [])
    assert.deepStrictEqual(rowsOf("Events").sort(), members.filter((name) => !name.endsWith("Event")).sort())
  })

  it("docs/observing.md has the text of every warning and error", () => {
    const rows = rowsOf("Log")
    for (const words of rows) assert.include(source, words)
    // Where a line has words of its own. Others are put together, and listed for what is always in them.
    const lines = [...source.matchAll(/log(?:Warning|Error)\(\s*([`"][\s\S]{0,400})/g)].map(([, text]) => text)
    assert.isAtLeast(lines.length, 15)
    for (const line of lines) {
      const [text] = line.split(/\n\s*\)|`\)|"\)|, (?:error|cause|\.\.\.cause)\)/)
      const hasWords = /[a-z]{2}/.test(text.replace(/\$\{[^}]*\}/g, ""))
      assert.isTrue(!hasWords || rows.some((words) => text.includes(words)), text)
    }
  })
})
