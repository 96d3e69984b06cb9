/**
 * Compiles and loads the modules that `effect-pulsar schema --typescript` writes.
 */
import { assert } from "@effect/vitest"
import { mkdirSync, rmSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"
import { exec } from "../pulsar/cache.ts"

const root = join(import.meta.dirname, "../..")

/** Writes the modules into a folder of the checkout, with the package's name pointed at the sources. */
export const writeModules = (name: string, texts: ReadonlyArray<string>): ReadonlyArray<string> => {
  const folder = join(root, ".cache", name)
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  return texts.map((text, i) => {
    const file = join(folder, `m${i}.ts`)
    writeFileSync(
      file,
      text.replace(/from "effect-pulsar(\/promises)?"/, (_, path = "/index") => `from "../../src${path}.ts"`)
    )
    return file
  })
}

/** Checks the types under the project's strict settings, and gives the exports. */
export const compileAndLoad = async (name: string, texts: ReadonlyArray<string>): Promise<Array<any>> => {
  const files = writeModules(name, texts)
  const folder = dirname(files[0])
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ extends: "../../tsconfig.json", include: ["*.ts"] }))
  const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc")
  const { code, stdout } = await exec(process.execPath, [tsc, "-p", folder, "--checkers", "1"])
  assert.deepStrictEqual({ code, stdout }, { code: 0, stdout: "" })
  return Promise.all(files.map((file) => import(file)))
}
