/**
 * Points the tests of an unpacked release at today's package.
 */
import { globSync, readFileSync, symlinkSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { load, type PublicModule } from "./api.ts"
import { specifier, usageFile, writeBridge } from "./bridge.ts"
import type { Release } from "./history.ts"
import { repaired } from "./repairs.ts"
import { importsOf, isCandidate } from "./selection.ts"

/** Replacements in all files of a release. They keep the lines' numbers. Those for one file are in repairs.ts. */
const edits: ReadonlyArray<readonly [RegExp, string]> = [
  // The exception is a test that searches its release's sources for the flags that it has to try.
  [/(?<=\.\/)src(?=\/|\$\{path\})(?!\/cli\/\*\*)/g, "bridge"],
  // The internal members of public objects that tests read.
  [/\.(internals)\b|(?<=\bmessage)\.(received)(?=\.|\)\))/g, `[usesInternal("$1$2")]`]
]

/** Returns the test files to run, and the others. */
export const prepare = async ({ folder, modules, release, root, today }: {
  readonly release: Release
  readonly root: string
  readonly folder: string
  readonly modules: ReadonlyArray<PublicModule>
  readonly today: string
}): Promise<{ readonly candidates: ReadonlyArray<string>; readonly others: ReadonlyArray<string> }> => {
  const texts = new Map(
    globSync(["{test,examples,scripts}/**/*.ts", "tsconfig.json"], { cwd: folder })
      .map((file) => [file.replaceAll("\\", "/"), readFileSync(join(folder, file), "utf8")])
  )
  for (const [file, text] of repaired(release, texts)) {
    const edited = edits.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), text)
    const path = join(folder, file)
    const tail = edited.includes("usesInternal(") ? `import { usesInternal } from ${specifier(path, usageFile)}\n` : ""
    writeFileSync(path, edited + tail)
  }
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"), "junction")

  const imported = new Set(
    [...texts].flatMap(([file, text]) => importsOf(file, text)).filter((name) => name.startsWith("src/"))
  )
  await writeBridge({ folder, imported, modules, today })

  // A public module may export an internal file as a namespace.
  const sources = new Set(modules.map(({ source }) => source))
  for (const source of imported) {
    const values = await load(join(folder, source))
    if (modules.some(({ members }) => members.some(([, value]) => value === values))) sources.add(source)
  }
  const tests = [...texts.keys()].filter((file) => file.endsWith(".test.ts"))
  const candidates = tests.filter((file) => isCandidate(file, texts, sources))
  return { candidates, others: tests.filter((file) => !candidates.includes(file)) }
}
