/**
 * The package as it is published, and as its users' compilers see it: built, its files laid out like an installed one, and
 * programs compiled against it. Those of `test/package` import it by its name.
 */
import { assert, beforeAll, describe, it } from "@effect/vitest"
import { spawnSync } from "node:child_process"
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"
import { fileURLToPath } from "node:url"

const root = join(dirname(fileURLToPath(import.meta.url)), "..")
const folder = join(root, ".cache/package")
const installed = join(folder, "node_modules/effect-pulsar")
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly files: ReadonlyArray<string>
  readonly exports: Readonly<Record<string, unknown>>
}
/** As they are imported, but for the package itself, which is all of them. */
const modules = Object.keys(manifest.exports).filter((name) => name !== "." && name !== "./package.json")

const node = (...args: ReadonlyArray<string>) => spawnSync(process.execPath, args, { cwd: folder, encoding: "utf8" })
const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc")

const copyFiles = (patterns: ReadonlyArray<string>, from: string, to: string) => {
  for (const file of globSync([...patterns], { cwd: from })) {
    cpSync(join(from, file), join(to, file), { recursive: true })
  }
}

/** What the compiler says of the programs in a folder. */
const compile = (name: string, options: Readonly<Record<string, unknown>>): string => {
  const compilerOptions = {
    target: "ES2025",
    module: "NodeNext",
    types: ["node"],
    strict: true,
    exactOptionalPropertyTypes: true,
    skipLibCheck: false,
    allowImportingTsExtensions: true,
    ...options
  }
  writeFileSync(join(folder, name, "tsconfig.json"), JSON.stringify({ compilerOptions, include: ["*.ts"] }))
  return node(tsc, "-p", name, "--checkers", "1").stdout
}

/** A program of `test/package`, whose mistakes the compiler is to see. */
const program = (name: string): string =>
  readFileSync(join(root, "test/package", name), "utf8").replaceAll("@ts-expect-error", "expected:")

/** Mistakes have to be told in the words of the comment above them; gives what isn't, and what else is told. */
const differences = (name: string, told: string): ReadonlyArray<string> => {
  const expected = program(name).split("\n").flatMap((text, i) => {
    const [, words] = /expected: (.*)/.exec(text) ?? []
    return words === undefined ? [] : [{ at: `programs/${name}(${i + 2},`, words }]
  })
  const complaints = told.split(/\n(?=\S)/).filter((text) => text.startsWith(`programs/${name}(`))
  const isMet = ({ at, words }: (typeof expected)[number]) => (text: string) =>
    text.startsWith(at) && text.includes(words)
  return [
    ...expected.filter((it) => !complaints.some(isMet(it))).map(({ at, words }) => `${at}: not told: ${words}`),
    ...complaints.filter((text) => !expected.some((it) => isMet(it)(text)))
  ]
}

describe("the package", () => {
  beforeAll(() => {
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder, { recursive: true })
    // The build runs in a copy, because the test of the installation packs the checkout at the same time.
    const copy = join(folder, "copy")
    const published = ["package.json", "README.md", ...manifest.files]
    copyFiles([...published.filter((it) => !it.startsWith("dist/")), "scripts/build*", "tsconfig*.json"], root, copy)
    const built = node(join(copy, "scripts/build.ts"))
    assert.strictEqual(built.stdout + built.stderr, "")
    copyFiles(published, copy, installed)
    // Without it these programs would be part of the package itself.
    writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "programs", type: "module" }))
    for (const name of ["library", "programs"]) mkdirSync(join(folder, name))
  }, 120_000)

  it("the package exports every public module of the sources", () => {
    const sources = globSync(["*.ts", "testing/*.ts"], { cwd: join(root, "src") })
    const names = sources.filter((name) => name !== "index.ts").map((name) => `./${name.replace(".ts", "")}`)
    assert.deepStrictEqual([...modules].sort(), names.sort())
  })

  it("a library's declarations can name the package's types, and type errors are helpful", {
    timeout: 120_000
  }, () => {
    writeFileSync(join(folder, "library/library.ts"), program("library.ts"))
    writeFileSync(
      join(folder, "library/everything.ts"),
      modules.map((name, i) =>
        `import * as m${i} from "effect-pulsar/${name.slice(2)}"\nexport const all${i} = { ...m${i} }\n`
      ).join("")
    )
    const declarations = { declaration: true, emitDeclarationOnly: true, rootDir: ".", outDir: "../programs" }
    assert.strictEqual(compile("library", declarations), "")

    const names = ["service.ts", "mistakes.ts"]
    for (const name of names) writeFileSync(join(folder, "programs", name), program(name))
    const told = compile("programs", { noEmit: true })
    assert.deepStrictEqual(names.flatMap((name) => differences(name, told)), [])
    assert.notInclude(told, "node_modules")
  })

  it("the package needs native packages only to compress with LZ4 and Snappy", { timeout: 30_000 }, () => {
    writeFileSync(join(folder, "programs/plain.ts"), program("plain.ts"))
    const natives = `import { registerHooks } from "node:module"
      registerHooks({
        resolve: (name, context, next) => {
          if (/^(@node-rs|lz4-napi|snappy)/.test(name)) throw new Error(name + " is not installed")
          return next(name, context)
        }
      })`
    const run = node("--import", `data:text/javascript,${encodeURIComponent(natives)}`, "programs/plain.ts")
    assert.strictEqual(run.stderr, "")
    const lines = run.stdout.trim().split("\n")
    assert.deepStrictEqual(lines.slice(0, 3), ["zstd", "hello", "world"])
    assert.match(lines[3], /^InvalidConfigError: compression "lz4" needs .* lz4-napi .* not installed/)
  })

  it("the CommonJS build names its own copy of Effect when it refuses a value", { timeout: 30_000 }, () => {
    const run = node(
      "--eval",
      `const { Effect, Schema } = require("effect")
      const { Codec } = require("./node_modules/effect-pulsar/dist/commonjs/promises.cjs")
      const schema = Schema.Struct({ n: Schema.Int })
      const codecs = [Codec.json(schema), Codec.avro(schema), Codec.standard(Schema.toStandardSchemaV1(schema))]
      for (const codec of codecs) console.log(String(Effect.runSyncExit(codec.encode({ n: codec === codecs[2] ? 1 : "1" }))).split("\\n")[0])`
    )
    assert.match(run.stdout + run.stderr, /^(.*another copy of Effect.*\n){2}Success/)
  })

  /** The files that these imports load beside Effect's core, one on each line. */
  const filesLoadedBy = (...modules: ReadonlyArray<string>): string => {
    const listFiles = `import "effect/Config"; import "effect/Stream"; import { registerHooks } from "node:module"
      registerHooks({ load: (url, context, next) => (url.startsWith("file:") && console.log(url), next(url, context)) })
      for (const name of ${JSON.stringify(modules)}) await import(name)`
    const run = node("--input-type=module", "--eval", listFiles)
    assert.strictEqual(run.stderr, "")
    return run.stdout
  }

  it("the package loads few modules, and no HTTP client, command line or TestBroker", { timeout: 30_000 }, () => {
    const files = filesLoadedBy("effect-pulsar")
    assert.include(files, "dist/bundled/client.js")
    assert.notMatch(
      files,
      /HttpClient|bundled\/rest|HttpRouter|Sql|S3|aws4fetch|\/cli\/|TestBroker|(effect|platform-node)\/dist\/index/
    )
    assert.isBelow(files.split("\n").length, 90, files)
  })

  it("the API with promises loads no SQL, S3, HTTP client or file system", { timeout: 30_000 }, () => {
    const files = filesLoadedBy("effect-pulsar/promises")
    assert.include(files, "dist/promises.js")
    assert.notMatch(files, /Sql|S3|HttpClient|NodeFileSystem|opentelemetry/)
  })

  it("the consumer and the claim check are loaded only by a program that imports them", { timeout: 30_000 }, () => {
    const bundlesOf = (...names: ReadonlyArray<string>) =>
      filesLoadedBy(...names.map((name) => `effect-pulsar/${name}`)).match(/(?<=bundled\/)\w+(?=\.js)/g)?.toSorted()
    assert.deepStrictEqual(bundlesOf("Auth", "Codec", "NodeTransport", "Producer", "PulsarClient", "Topic"), ["client"])
    assert.deepStrictEqual(bundlesOf("Consumer"), ["client", "consumer"])
    assert.deepStrictEqual(bundlesOf("ClaimCheck"), ["client", "extras"])
  })

  it("the package contains every file that its pages link to", () => {
    for (const page of globSync(["*.md", "*/*.md"], { cwd: installed })) {
      const links = readFileSync(join(installed, page), "utf8").matchAll(/\]\((?!https?:)([^)#]+)/g)
      for (const [, link] of links) assert.isTrue(existsSync(join(installed, dirname(page), link)), `${page}: ${link}`)
    }
  })

  it("the package includes the command line", { timeout: 30_000 }, () => {
    const run = node("node_modules/effect-pulsar/dist/cli/main.js", "--help")
    assert.strictEqual(run.stderr, "")
    assert.include(run.stdout, "effect-pulsar")
  })
})
