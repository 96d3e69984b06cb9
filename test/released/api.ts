/**
 * Reads a package's public API: the `exports` of its package.json without the marked members, and its command line.
 */
import { globSync, readFileSync } from "node:fs"
import { join } from "node:path"
import { pathToFileURL } from "node:url"
import { isModuleNamespaceObject } from "node:util/types"
import { exportedFiles } from "../../scripts/build/exports.ts"

export type Module = Readonly<Record<string, unknown>>

export const load = (file: string): Promise<Module> => import(pathToFileURL(file).href)

/** The built files of a package, by their keys in `exports` and `bin`. */
export const entriesOf = (folder: string): Record<"exports" | "bin", Readonly<Record<string, string | undefined>>> => {
  const manifest = readFileSync(join(folder, "package.json"), "utf8")
  return { exports: exportedFiles(manifest), bin: JSON.parse(manifest).bin }
}

/** Holds for the releases. Today's package is read from its build. */
export const sourceOf = (built: string): string => built.replace("./dist/", "src/").replace(/\.js$/, ".ts")

export interface PublicModule {
  /** Its key in `exports`. */
  readonly key: string
  readonly source: string
  readonly values: Module
  /** Each public value with its path in the module, such as `make` or `Assembly.step`. */
  readonly members: ReadonlyArray<readonly [path: string, value: unknown]>
}

const markedInternal = async (folder: string): Promise<ReadonlySet<unknown>> => {
  const values = new Set<unknown>()
  for (const file of globSync("src/**/*.ts", { cwd: folder }).map((path) => join(folder, path))) {
    const marks = readFileSync(file, "utf8").matchAll(/@internal(?:(?!\*\/)[^])*\*\/\nexport (?:const|class) (\w+)/g)
    for (const [, name] of marks) values.add((await load(file))[name])
  }
  return values
}

/** The public modules of an unpacked release. */
export const publicModulesOf = async (folder: string): Promise<ReadonlyArray<PublicModule>> => {
  const marked = await markedInternal(folder)
  const membersOf = (module: Module, prefix = ""): PublicModule["members"] =>
    Object.entries(module).filter(([, value]) => !marked.has(value)).flatMap(([name, value]) => [
      [prefix + name, value] as const,
      ...(isModuleNamespaceObject(value) ? membersOf(value as Module, `${prefix}${name}.`) : [])
    ])
  const modules: Array<PublicModule> = []
  for (const [key, built] of Object.entries(entriesOf(folder).exports)) {
    if (!built?.endsWith(".js")) continue
    const values = await load(join(folder, sourceOf(built)))
    modules.push({ key, source: sourceOf(built), values, members: membersOf(values) })
  }
  return modules
}

/** The public names that today's build lacks, whether a test uses them or not. */
export const missingNames = async (modules: ReadonlyArray<PublicModule>, today: string): Promise<Array<string>> => {
  const missing: Array<string> = []
  for (const { key, members } of modules) {
    const name = key.replace(".", "effect-pulsar")
    const built = entriesOf(today).exports[key]
    if (built === undefined) {
      missing.push(name)
      continue
    }
    const values = await load(join(today, built))
    for (const [path] of members) {
      const found = path.split(".").reduce<unknown>((value, part) => (value as Module | undefined)?.[part], values)
      if (found === undefined) missing.push(`${path} of ${name}`)
    }
  }
  return missing
}
