/**
 * Editors and the site show the doc comments of the public API, so every public export needs one. The test reads the
 * formatted sources as text, which is much quicker than starting the compiler.
 */
import { assert, describe, it } from "@effect/vitest"
import { readFileSync } from "node:fs"
import { posix } from "node:path"
import { exportedFiles } from "../scripts/build/exports.ts"

const root = `${import.meta.dirname}/..`
const read = (file: string) => readFileSync(`${root}/${file}`, "utf8")

const publicModules = Object.values(exportedFiles(read("package.json")))
  .filter((path) => path.endsWith(".js"))
  .map((path) => path.replace("./dist/", "src/").replace(/\.js$/, ".ts"))

/** The text of the doc comment that ends just before `offset`, or "" if there is none. */
const commentBefore = (source: string, offset: number): string => {
  const before = source.slice(0, offset).trimEnd()
  return before.endsWith("*/") ? before.slice(before.lastIndexOf("/**") + 3, -2).replace(/^\s*\*/gm, "").trim() : ""
}
const isInternal = (comment: string) => comment.includes("@internal")
const isDescribed = (comment: string) => isInternal(comment) || /^[^@]/.test(comment)

/** The members of the interface at `offset` that have no description. A `_tag` needs none. */
const undescribedMembers = (source: string, offset: number): Array<string> => {
  const body = /^[^]*?(?:^\}|\{\}$)/m.exec(source.slice(offset))![0]
  return Array.from(body.matchAll(/^ {2}(?:readonly )?([a-z]\w*)\??[:(<]/gm))
    .filter(({ index }) => !isDescribed(commentBefore(body, index)))
    .map(([, member]) => member)
}

/** The exports of a file that have no description, followed through re-exports. With `only`, just that export. */
const undescribed = (file: string, only?: string): Array<string> => {
  if (file.includes("Generated") || !file.startsWith("src/")) return []
  const source = read(file)
  const resolve = (path: string) => path.startsWith(".") ? posix.join(posix.dirname(file), path) : path
  const missing: Array<string> = []

  const declarations = source.matchAll(/^export (?:declare )?(const|function|class|interface|type) (\w+)/gm)
  const seen = new Set<string>()
  for (const { 1: kind, 2: name, index } of declarations) {
    const isOverload = kind === "function" && seen.has(name)
    seen.add(name)
    const comment = commentBefore(source, index)
    if ((only ?? name) !== name || isOverload || isInternal(comment)) continue
    if (!isDescribed(comment)) missing.push(`${file}: ${name}`)
    if (kind !== "interface") continue
    missing.push(...undescribedMembers(source, index).map((member) => `${file}: ${name}.${member}`))
  }

  for (const { 1: list, 2: from, index } of source.matchAll(/^export (?:type )?\{([^]*?)\}(?: from "(.+)")?$/gm)) {
    if (isInternal(commentBefore(source, index))) continue
    for (const [, name, alias] of list.replace(/\/\*[^]*?\*\/|\btype /g, "").matchAll(/(\w+)(?: as (\w+))?/g)) {
      if (only !== undefined && only !== (alias ?? name)) continue
      const path = from ?? new RegExp(`^import [^"]*\\b${name}\\b[^"]*"(.+)"`, "m").exec(source)?.[1]
      if (path !== undefined) missing.push(...undescribed(resolve(path), name))
    }
  }

  for (const [, path] of source.matchAll(/^export (?:type )?\* (?:as \w+ )?from "(.+)"/gm)) {
    missing.push(...undescribed(resolve(path), only))
  }
  return missing
}

describe("the public API", () => {
  it("every export and every member of an exported interface has a description", () => {
    assert.include(publicModules, "src/Producer.ts")
    const missing = new Set(publicModules.flatMap((file) => undescribed(file)))
    assert.deepStrictEqual([...missing], [])
  })
})
