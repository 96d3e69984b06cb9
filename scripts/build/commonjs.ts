/**
 * Builds the modules for promises once more, as CommonJS with their own copy of Effect.
 *
 * They are for jest, whose `require` can't load ES modules. Node and bundlers can, and the conditions in `exports` give them the
 * ordinary build, so that a program has one Effect. The other modules have no such build, because their users import Effect.
 */
import { readFileSync, writeFileSync } from "node:fs"
import { findPackageJSON } from "node:module"
import { dirname, isAbsolute, join, relative } from "node:path"
import { build } from "rolldown"

/** The dependencies that exist only as ES modules. */
const isBundled = (name: string) => /^(effect|uuid|@exodus\/bytes|@effect\/[^/]+)(\/|$)/.test(name)

const licenceOf = (name: string, file: string): string => {
  const folder = dirname(findPackageJSON(name, import.meta.url)!)
  return `# ${name}\n\n${readFileSync(join(folder, file), "utf8")}`
}

export const buildCommonJs = async (sources: string, dist: string, modules: ReadonlyArray<string>) => {
  const dir = join(dist, "commonjs")
  await build({
    input: Object.fromEntries(modules.map((name) => [name, join(sources, `${name}.ts`)])),
    external: (name) => !name.startsWith(".") && !name.startsWith("#") && !isAbsolute(name) && !isBundled(name),
    platform: "node",
    output: {
      dir,
      format: "cjs",
      entryFileNames: "[name].cjs",
      chunkFileNames: "bundled/[name].cjs",
      // jest has no `import()` either.
      dynamicImportInCjs: false,
      strict: true,
      charset: "ascii",
      comments: false
    }
  })
  for (const name of modules) {
    const file = join(dir, `${name}.d.cts`)
    writeFileSync(file, `export * from "${relative(dirname(file), join(dist, name)).replaceAll("\\", "/")}.js"\n`)
  }
  const licences = [
    ["effect", "LICENSE"],
    ["@effect/platform-node", "LICENSE"],
    ["uuid", "LICENSE.md"],
    ["@exodus/bytes", "LICENSE"]
  ]
  writeFileSync(join(dir, "LICENSES.txt"), licences.map(([name, file]) => licenceOf(name, file)).join("\n"))
}
