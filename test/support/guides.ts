/**
 * The programs and the steps of the guides, as they stand on their pages.
 */
import { randomUUID } from "node:crypto"
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { onTestFinished } from "vitest"
import { start } from "../install/shell.ts"

const root = join(import.meta.dirname, "../..")

/** Each API, with the exit code of its workers after SIGTERM. */
export const apis = [{ api: "Effect", exitCode: 130 }, { api: "promises", exitCode: 0 }] as const

const textOf = (page: string) => readFileSync(join(root, `docs/${page}.md`), "utf8")

const blocksOf = (text: string, language: string) =>
  Array.from(text.matchAll(new RegExp(`^ *\`\`\`${language}\n([^]*?)^ *\`\`\`$`, "gm")), ([, code]) => code)

/** A page's first program for this API. */
export const programOf = (page: string, api: typeof apis[number]["api"]): string =>
  blocksOf(textOf(page), "ts").find((code) => code.includes("effect-pulsar/promises") === (api === "promises"))!

/** The text under a heading, with its subsections. */
const sectionOf = (page: string, heading: string): string => {
  const [, level, rest] = textOf(page).split(new RegExp(`^(##+) ${heading}$`, "m"))
  return rest.split(new RegExp(`^#{2,${level.length}} `, "m"))[0]
}

/** The blocks of one language under a heading. */
export const stepsOf = (page: string, heading: string, language: "sh" | "sql" | "ts"): Array<string> =>
  blocksOf(sectionOf(page, heading), language).map((code) => code.trim())

/** Runs a program against the sources, until it is stopped or the test ends. */
export const startProgram = (code: string, variables: Readonly<Record<string, string>>) => {
  const folder = join(root, ".cache/guides")
  const file = join(folder, `${randomUUID()}.ts`)
  mkdirSync(folder, { recursive: true })
  writeFileSync(file, code)
  onTestFinished(() => rmSync(file))
  return start(root, [process.execPath, "--import", "./scripts/from-sources.ts", file], variables)
}
