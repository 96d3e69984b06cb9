/**
 * The TypeScript blocks of README.md, AGENTS.md, docs/ and the comments of src/.
 */
import { spawnSync } from "node:child_process"
import { globSync, readFileSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"

const root = join(import.meta.dirname, "../..")

export interface Block {
  /** The page, and the line of the block's opening fence. */
  readonly place: string
  /** A name for its file. */
  readonly name: string
  readonly kind: string | undefined
  readonly code: string
}

/** Of a source file, only the lines of the doc comments keep their text, without their stars. */
const textOf = (file: string) => {
  const text = readFileSync(file, "utf8")
  return file.endsWith(".md") ? text : text.split("\n").map((line) => /^ +\* ?(.*)$/.exec(line)?.[1] ?? "").join("\n")
}

export const blocksIn = (checkout: string): ReadonlyArray<Block> =>
  globSync(["README.md", "AGENTS.md", "docs/*.md", "src/**/*.ts"], { cwd: checkout }).flatMap((page) => {
    const text = textOf(join(checkout, page))
    return Array.from(text.matchAll(/^```ts(?: (run|test))?\n([\s\S]*?)^```$/gm), ({ 1: kind, 2: code, index }) => {
      const place = `${page}:${text.slice(0, index).split("\n").length}`
      return { place, name: `${place.replace(/\W/g, "_")}.ts`, kind, code: `${code}\nexport {}\n` }
    })
  })

/** Checks these files against today's sources, and gives the errors outside `src`. Their paths start at the checkout. */
export const typeErrors = (folder: string, include: ReadonlyArray<string>, options?: object): Array<string> => {
  const compilerOptions = { noUnusedLocals: false, noUnusedParameters: false, ...options }
  const config = { extends: join(root, "tsconfig.json"), compilerOptions, include }
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(config))
  const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc")
  const run = spawnSync(process.execPath, [tsc, "-p", folder, "--checkers", "1"], { cwd: root, encoding: "utf8" })
  if (run.status === null || run.stderr !== "") throw new Error(`tsc has failed: ${run.stderr}`)
  // Users compile against the declarations only, so their options don't apply to the sources.
  return run.stdout.split(/\n(?=\S)/).filter((error) => error !== "" && !error.startsWith("src/"))
}
