/**
 * The rule that chooses a release's tests. Files are chosen by their text, and single tests by their calls.
 */
import { posix } from "node:path"
import type { Usage } from "./usage.ts"

/** The texts of a release's files outside `src`, by their paths. */
export type Texts = ReadonlyMap<string, string>

/** The modules that a file loads: paths from the root, and names of packages. */
export const importsOf = (file: string, text: string): ReadonlyArray<string> =>
  Array.from(
    text.matchAll(/^import (?!type )[^"]*"([^"]+)"/gm),
    ([, name]) => name.startsWith(".") ? posix.join(posix.dirname(file), name) : name
  )

/**
 * Whether a test file can reach the package: it or one of its helpers imports a public module or starts a process. The
 * other files test internals or the repository's text. So do those that build, generate or pack the sources, and
 * those that look for source paths in stack traces, which the bundled package lacks.
 */
export const isCandidate = (file: string, texts: Texts, publicModules: ReadonlySet<string>): boolean => {
  const text = texts.get(file) ?? ""
  if (text.includes("new Error().stack") && text.includes("/src\\/")) return false
  if (/scripts\/(build|protocol|site)\.ts|"pack"/.test(text)) return false
  const reached = new Set([file])
  for (const path of reached) for (const name of importsOf(path, texts.get(path) ?? "")) reached.add(name)
  return [...reached].some((name) => publicModules.has(name) || /^(effect-pulsar\b|node:child_process$)/.test(name))
}

/**
 * Whether a test judges today's code. A helper comes from the release's own sources, so a test that does nothing else
 * would judge only those.
 */
export const usesOnlyPublicApi = ({ helper, internal, runsPackage }: Usage): boolean =>
  internal === undefined && (helper === undefined || runsPackage === true)
