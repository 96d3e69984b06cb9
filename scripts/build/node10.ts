/**
 * Writes the declarations for TypeScript 5 with `module: commonjs`, which resolves modules as Node 10 did and ignores `exports`.
 *
 * `typesVersions` in package.json leads it here. It can't find Effect's modules either, and every type made of them would
 * silently be `any`. So each module here also says where they are.
 */
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"

export const writeNode10Types = (dist: string, modules: ReadonlyArray<string>) => {
  const write = (name: string, lines: ReadonlyArray<string>) => {
    const file = join(dist, "node10", `${name}.d.ts`)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, `${lines.join("\n")}\n`)
  }
  const declarations = globSync("**/*.d.ts", { cwd: dist }).map((file) => readFileSync(join(dist, file), "utf8"))
  const used = new Set(["effect", ...declarations.join("").match(/(?<=(?:from |import\()")effect\/[^"]+/g) ?? []])
  write(
    "effect",
    [...used].sort().map((name) =>
      `declare module "${name}" { export * from "${name.replace("effect", "effect/dist")}" }`
    )
  )
  for (const name of modules) {
    const up = "../".repeat(name.split("/").length)
    write(name, [`/// <reference path="${up}node10/effect.d.ts" />`, `export * from "${up}${name}"`])
  }
}
