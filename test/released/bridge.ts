/**
 * Writes the folder `bridge`, which a release's tests import in place of its `src`.
 *
 * A public name comes from today's build, through today's `exports` and `bin`. An internal name comes from the release's
 * own sources. So nothing depends on the layout of today's sources. The bridge consists of plain files, because many tests
 * start processes.
 */
import { mkdirSync, writeFileSync } from "node:fs"
import { dirname, join, relative } from "node:path"
import { entriesOf, load, type PublicModule, sourceOf } from "./api.ts"

export const usageFile = join(import.meta.dirname, "usage.ts")

/** The quoted name by which one file imports another. */
export const specifier = (from: string, to: string): string => JSON.stringify(`./${relative(dirname(from), to)}`)

export const writeBridge = async ({ folder, imported, modules, today }: {
  /** The unpacked release. */
  readonly folder: string
  readonly modules: ReadonlyArray<PublicModule>
  /** The source files that its tests import. */
  readonly imported: ReadonlySet<string>
  /** Today's built package. */
  readonly today: string
}): Promise<void> => {
  const bridgeOf = (source: string) => join(folder, source.replace(/^src/, "bridge"))
  const write = (source: string, makeLines: (to: (file: string) => string) => ReadonlyArray<string>) => {
    const file = bridgeOf(source)
    const to = (target: string) => specifier(file, target)
    const head = ["// @ts-nocheck", `import { fromRelease, fromToday } from ${to(usageFile)}`]
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, [...head, ...makeLines(to), ""].join("\n"))
  }
  const borrow = (source: string, name: string) =>
    `export const ${name} = fromRelease("${name} of ${source}", release.${name})`

  for (const { key, members, source, values } of modules) {
    const built = join(today, entriesOf(today).exports[key]!)
    write(source, (to) => {
      const lines = Object.entries(values).flatMap(([name, value]) => {
        if (!members.some(([path]) => path === name)) return [borrow(source, name)]
        const other = modules.find((module) => module.values === value)
        if (other !== undefined) return [`export * as ${name} from ${to(bridgeOf(other.source))}`]
        // A class keeps its identity and its type.
        return /^[a-z]/.test(name) ? [`export const ${name} = fromToday(today.${name})`] : []
      })
      const borrows = lines.some((line) => line.includes("fromRelease"))
      return [
        `import * as today from ${to(built)}`,
        ...(borrows ? [`import * as release from ${to(join(folder, source))}`] : []),
        `export * from ${to(built)}`,
        ...lines
      ]
    })
  }

  // An internal file may define a public value, and the tests may import it from there.
  const index = modules.find(({ key }) => key === ".")!
  const publicPaths = new Map(index.members.flatMap(([path, value]) => Object(value) === value ? [[value, path]] : []))
  for (const source of imported) {
    if (modules.some((module) => module.source === source)) continue
    const values = await load(join(folder, source))
    write(source, (to) => [
      `import * as index from ${to(bridgeOf(index.source))}`,
      `import * as release from ${to(join(folder, source))}`,
      ...Object.entries(values).filter(([name]) => name !== "default").map(([name, value]) =>
        publicPaths.has(value) ? `export const ${name} = index.${publicPaths.get(value)}` : borrow(source, name)
      )
    ])
  }

  for (const [name, built] of Object.entries(entriesOf(folder).bin)) {
    write(sourceOf(built!), (to) => [`import ${to(join(today, entriesOf(today).bin[name]!))}`])
  }
}
