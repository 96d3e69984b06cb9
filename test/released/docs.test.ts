/**
 * The programs of the last release's pages, comments and examples compile and run with today's sources, apart from those of
 * `breaks.ts`. A program that today's docs have unchanged is left to the tests of today's docs and examples.
 */
import { assert, describe, it } from "@effect/vitest"
import { execFile } from "node:child_process"
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { join, relative } from "node:path"
import { promisify } from "node:util"
import { startTestBroker } from "../../src/testing/promises.ts"
import { start } from "../install/shell.ts"
import { noPostgres, postgresProgram, startPostgres } from "../servers/postgres.ts"
import { readSamples } from "../stored/sample.ts"
import { type Block, blocksIn, typeErrors } from "../support/codeBlocks.ts"
import { isMissing } from "../support/skipping.ts"
import { breaks, upgrades } from "./breaks.ts"
import { lastRelease, unpack, whyUnavailable } from "./history.ts"

const root = join(import.meta.dirname, "../..")
const folder = join(root, ".cache/released/docs")
const node = ["--import", "./scripts/from-sources.ts"]

interface Program {
  readonly place: string
  /** Its file or folder in the unpacked release. */
  readonly path: string
  /** Rejects with the output of a failed run. Without it, the program is only compiled. */
  readonly run?: (() => Promise<unknown>) | undefined
}

const execute = (args: ReadonlyArray<string>, variables?: object) => {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(PULSAR_|VITEST)/.test(name)))
  return promisify(execFile)(process.execPath, args, { cwd: folder, env: { ...env, ...variables }, timeout: 100_000 })
    .catch(({ message, stdout }) => Promise.reject(new Error(`${message}\n${stdout}`)))
}

const vitest = (...args: ReadonlyArray<string>) =>
  execute([join(root, "node_modules/vitest/vitest.mjs"), "run", ...args])

const untilHandled = async (path: string) => {
  await using broker = await startTestBroker()
  const program = start(folder, [process.execPath, ...node, path], { PULSAR_URL: broker.serviceUrl })
  await program.printed(/charging 9\.5|: 50000000 bytes/)
  assert.strictEqual(await program.stop("SIGINT"), 130)
}

const withDatabase = async (path: string) => {
  await using broker = await startTestBroker()
  const { stop, url } = await startPostgres()
  await execute([...node, path], { DATABASE_URL: `${url}/postgres`, PULSAR_URL: broker.serviceUrl }).finally(stop)
}

const ofBlock = ({ code, kind, name, place }: Block): Program => {
  const path = `blocks/${kind === "test" ? name.replace(/ts$/, "test.ts") : name}`
  writeFileSync(join(folder, path), code)
  if (place.startsWith("README")) return { place, path, run: () => untilHandled(path) }
  if (kind === "test") return { place, path, run: () => vitest(path) }
  return { place, path, run: kind === "run" ? () => execute([...node, path]) : undefined }
}

/** Most examples have a test in their release, which knows their arguments and their output. */
const ofExample = (name: string): Program => {
  const path = `examples/${name}`
  const hasTest = readFileSync(join(folder, "test/examples.test.ts"), "utf8").includes(`"${name}:`)
  const runs: Record<string, Program["run"]> = {
    "demo.ts": () => execute([...node, path]),
    "document-intake": () => vitest("test/ClaimCheck/intake.test.ts"),
    "outbox.ts": isMissing(postgresProgram, noPostgres) ? undefined : () => withDatabase(path),
    "service": () => vitest(path),
    "splitter.test.ts": () => vitest(path)
  }
  return { place: path, path, run: hasTest ? () => vitest("test/examples.test.ts", "-t", `${name}:`) : runs[name] }
}

const isUnchanged = (example: string) =>
  globSync([`examples/${example}`, `examples/${example}/**`], { cwd: folder }).filter((file) => file.endsWith(".ts"))
    .every((file) =>
      existsSync(join(root, file)) && readFileSync(join(root, file)).equals(readFileSync(join(folder, file)))
    )

/** Unpacks the release, puts today's sources in the place of its own, and gives the programs that have changed since. */
const prepare = (): ReadonlyArray<Program> => {
  unpack(root, lastRelease, folder)
  for (const { file, from, to } of upgrades) {
    const code = readFileSync(join(folder, file), "utf8")
    assert.include(code, from)
    writeFileSync(join(folder, file), code.replace(from, to))
  }
  const textOf = ({ code, kind, place }: Block) => `${place.startsWith("README")} ${kind} ${code}`
  const today = new Set(blocksIn(root).map(textOf))
  const blocks = blocksIn(folder)
  assert.isAbove(blocks.length, 50)
  rmSync(join(folder, "src"), { recursive: true })
  symlinkSync(join(root, "src"), join(folder, "src"), "junction")
  const experimental = { viteModuleRunner: false, nodeLoader: false }
  const config = { test: { experimental, execArgv: node, testTimeout: 60_000, maxWorkers: 1 } }
  writeFileSync(join(folder, "vitest.config.ts"), `export default ${JSON.stringify(config)}`)
  mkdirSync(join(folder, "blocks"))
  return [
    ...blocks.filter((block) => !today.has(textOf(block))).map(ofBlock),
    ...readdirSync(join(folder, "examples")).filter((name) => !isUnchanged(name)).map(ofExample)
  ]
}

/** Users keep the modules that any release has generated, and compile them with their programs. */
const generatedModules = (): ReadonlyArray<Program> =>
  readSamples("commandLine").flatMap(({ data, name, releases }, i) => {
    const { module } = data as { readonly module?: string }
    if (module === undefined) return []
    writeFileSync(join(folder, `blocks/generated${i}.ts`), module)
    return { place: `${name} of ${releases[0]}`, path: `blocks/generated${i}.ts` }
  })

const unavailable = whyUnavailable(root, lastRelease)

describe.skipIf(isMissing(unavailable === undefined, `the last release's docs need git's history: ${unavailable}`))(
  `the docs of release ${lastRelease}`,
  () => {
    if (unavailable !== undefined) return
    const programs = [...prepare(), ...generatedModules()]
    const prefixOf = ({ path }: Program) => relative(root, join(folder, path))
    let errors: ReadonlyArray<string> | undefined
    const compile = () => errors ??= typeErrors(folder, programs.map(({ path }) => path))

    it("have no type error outside their programs", { timeout: 120_000 }, () => {
      assert.deepStrictEqual(compile().filter((error) => !programs.some((it) => error.startsWith(prefixOf(it)))), [])
    })

    it("each listed break names programs that today's docs no longer have", () => {
      const listed = breaks.flatMap(({ programs }) => programs)
      assert.deepStrictEqual(listed.filter((place) => !programs.some((it) => it.place === place)), [])
    })

    for (const program of programs) {
      it(`${program.place} works, or breaks as listed`, { timeout: 240_000 }, async () => {
        const problems = compile().filter((error) => error.startsWith(prefixOf(program)))
        if (problems.length === 0) await program.run?.().catch(({ message }) => problems.push(message))
        const listed = breaks.filter(({ programs }) => programs.includes(program.place))
        const unlisted = problems.filter((problem) => !listed.some(({ error }) => error.test(problem)))
        if (unlisted.length > 0) {
          assert.fail(
            `Mend the sources, or list "${program.place}" in test/released/breaks.ts:\n${unlisted.join("\n")}`
          )
        }
        const stale = listed.filter(({ error }) => !problems.some((problem) => error.test(problem)))
        assert.deepStrictEqual(stale.map(({ error }) => error), [], "it no longer breaks in this way")
      })
    }
  }
)
