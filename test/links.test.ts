/**
 * Every link of README.md, CHANGELOG.md, CONTRIBUTING.md and docs/ leads to a file and a heading, and the README leads to every page.
 */
import { assert, describe, it } from "@effect/vitest"
import { existsSync, readdirSync, readFileSync } from "node:fs"

const root = new URL("../", import.meta.url)
const docs = readdirSync(new URL("docs", root)).filter((name) => name.endsWith(".md")).map((name) => `docs/${name}`)
const pages = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", ...docs]

const proseOf = (page: URL) => readFileSync(page, "utf8").replace(/^```[\s\S]*?^```$/gm, "")

/** The anchors that GitHub makes of a page's headings. */
const anchorsOf = (page: URL) =>
  [...proseOf(page).matchAll(/^#+ (.*)$/gm)]
    .map(([, heading]) => `#${heading.toLowerCase().replace(/[^\w -]/g, "").replaceAll(" ", "-")}`)

const linksOf = (page: URL) =>
  [...proseOf(page).replace(/`[^`]*`/g, "").matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target]) => new URL(target, page))
    .filter(({ protocol }) => protocol === "file:")

const isBroken = (link: URL) => !existsSync(link) || (link.hash !== "" && !anchorsOf(link).includes(link.hash))

describe("links", () => {
  it.each(pages)("every link in %s resolves", (page) => {
    assert.deepStrictEqual(linksOf(new URL(page, root)).filter(isBroken).map(String), [])
  })

  it.each(docs)("each name that %s links to a source file is declared there", (page) => {
    const url = new URL(page, root)
    const missing = [...proseOf(url).matchAll(/\[`(?:[\w.]+\.)?(\w+)`\]\((\.\.\/src\/[^)]+\.ts)\)/g)]
      .filter(([, name, file]) => !file.toLowerCase().endsWith(`/${name.toLowerCase()}.ts`))
      .filter(([, name, file]) => {
        const declaration = new RegExp(`^ *(export \\w+|readonly|async) ${name}\\b`, "m")
        return !declaration.test(readFileSync(new URL(file, url), "utf8"))
      })
    assert.deepStrictEqual(missing.map(([link]) => link), [])
  })

  it("the README links to every page", () => {
    const linked = linksOf(new URL("README.md", root)).map(({ pathname }) => pathname)
    assert.deepStrictEqual(docs.filter((page) => !linked.includes(new URL(page, root).pathname)), [])
  })

  it("every link in the sources resolves", () => {
    const named = readdirSync(new URL("src", root), { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".ts"))
      .flatMap((name) =>
        readFileSync(new URL(`src/${name}`, root), "utf8").match(/\bdocs\/[\w-]+\.md(#[\w-]+)?/g) ?? []
      )
    assert.isNotEmpty(named)
    assert.deepStrictEqual(named.filter((link) => isBroken(new URL(link, root))), [])
  })
})
