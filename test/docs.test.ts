/**
 * Every TypeScript block in README.md, in docs/ and in the comments of src/ compiles unchanged. Blocks marked `run` must
 * exit successfully against the embedded broker, and blocks marked `test` run as tests. Neither kind may cause a
 * warning of the client. The README's programs must each handle their message.
 * Only the package's name is replaced, by the path of the sources.
 */
import { assert, beforeEach, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import { spawnSync } from "node:child_process"
import { mkdirSync, rmSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { fileURLToPath } from "node:url"
import * as TestBroker from "../src/testing/TestBroker.ts"
import { annotation, Recent } from "../src/Warnings/log.ts"
import { start } from "./install/shell.ts"
import { blocksIn, typeErrors } from "./support/codeBlocks.ts"

const root = join(dirname(fileURLToPath(import.meta.url)), "..")
const folder = join(root, ".cache/docs")
const blocks = blocksIn(root).map((block) => ({
  ...block,
  code: block.code.replace(/"effect-pulsar(?:\/([\w/]+))?"/g, (_, path = "index") => `"../../src/${path}.ts"`)
}))

rmSync(folder, { recursive: true, force: true })
mkdirSync(folder, { recursive: true })
for (const { code, name } of blocks) writeFileSync(join(folder, name), code)

describe("the documentation", () => {
  it("the documentation has code examples", () => {
    assert.isAtLeast(blocks.length, 6)
    assert.isTrue(blocks.some(({ kind }) => kind === "run"))
    assert.isTrue(blocks.some(({ name }) => name.startsWith("src_")))
  })

  it("the documentation's examples compile under the strictest settings", { timeout: 60_000 }, () => {
    const errors = typeErrors(folder, ["*.ts", "../../examples/service"], { noUncheckedIndexedAccess: true })
    assert.deepStrictEqual(errors, [])
  })

  it.each(blocks.filter(({ kind }) => kind === "run"))("runs the example $name", { timeout: 30_000 }, ({ name }) => {
    const run = spawnSync(process.execPath, [join(folder, name)], { encoding: "utf8", timeout: 25_000 })
    assert.strictEqual(run.stderr, "")
    assert.strictEqual(run.status, 0)
    assert.notInclude(run.stdout, annotation)
  })

  it.live("each program of the README handles its message, and runs until Ctrl-C", () =>
    Effect.gen(function*() {
      const { serviceUrl } = yield* TestBroker.make()
      const programs = blocks.filter(({ name }) => name.startsWith("README_"))
      const outputs = [/charging 9\.5/, /: 50000000 bytes/]
      assert.lengthOf(programs, outputs.length)
      for (const [i, { name }] of programs.entries()) {
        const program = start(folder, [process.execPath, name], { PULSAR_URL: serviceUrl })
        yield* Effect.promise(() => program.printed(outputs[i]))
        assert.strictEqual(yield* Effect.promise(() => program.stop("SIGINT")), 130)
      }
    }), 130_000)

  describe.each(blocks.filter(({ kind }) => kind === "test"))("$name", async ({ name }) => {
    beforeEach(() => {
      const warnings = Effect.runSync(Recent)
      const earlier = new Set(warnings.values())
      return () => assert.deepStrictEqual([...warnings.values()].filter((warning) => !earlier.has(warning)), [])
    })
    await import(join(folder, name))
  })
})
