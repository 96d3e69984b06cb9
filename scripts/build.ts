/**
 * Builds `dist`: the code in a few bundled files, and one declaration file for each source file.
 *
 * Node spends more time on finding and linking small modules than on running them. So the code that the index imports goes
 * into three files, and each public module exports its part of them. Code behind an `import()` gets files of its own.
 * Of the dependencies, only `uuid` and `@exodus/bytes` are bundled. Types are not checked here, because npm runs this script for every install from the
 * sources.
 */
import { spawnSync } from "node:child_process"
import { chmodSync, copyFileSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { dirname, isAbsolute, join, relative, sep } from "node:path"
import { build } from "rolldown"
import { buildCommonJs } from "./build/commonjs.ts"
import { writeNode10Types } from "./build/node10.ts"

const root = join(import.meta.dirname, "..")
const sources = join(root, "src")
const dist = join(root, "dist")
const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc")

const withSlashes = (path: string) => path.replaceAll(sep, "/")
const nameOf = (file: string) => withSlashes(relative(sources, file))

const index = readFileSync(join(sources, "index.ts"), "utf8")
const entries = globSync(["*.ts", "testing/*.ts"], { cwd: sources }).map(withSlashes).filter((file) =>
  file !== "index.ts"
)
const indexed = entries.filter((file) => index.includes(`"./${file}"`))

/** A source file goes into the first bundle whose public modules import it. */
const bundles = {
  client: [
    "PulsarClient.ts",
    "NodeTransport.ts",
    "Auth.ts",
    "Topic.ts",
    "Codec.ts",
    "Producer.ts",
    // The consumer and the claim check both import these, and neither is to load the other.
    "internal/unframedBytes.ts",
    "ClaimCheck/framing.ts",
    "ClaimCheck/fetching.ts",
    // So do the consumer and the admin client.
    "Client/adminServices.ts"
  ],
  consumer: ["Consumer.ts", "Reader.ts", "TableView.ts", "Chunking.ts"],
  extras: indexed,
  promises: ["promises.ts"]
}

rmSync(dist, { recursive: true, force: true })

await build({
  input: {
    ...Object.fromEntries(entries.map((file) => [file.replace(/\.ts$/, ""), join(sources, file)])),
    "cli/main": join(sources, "cli/launcher.ts")
  },
  // The one function that the client calls of each would load many files. Their licences are in commonjs/LICENSES.txt.
  external: (name) => !name.startsWith(".") && !isAbsolute(name) && !/^(uuid|@exodus\/bytes)(\/|$)/.test(name),
  platform: "node",
  // package.json says that no module has side effects, but the command line consists of one.
  treeshake: { moduleSideEffects: (file) => nameOf(file) === "cli/main.ts" || undefined },
  preserveEntrySignatures: "strict",
  output: {
    dir: dist,
    chunkFileNames: "bundled/[name].js",
    codeSplitting: {
      groups: Object.entries(bundles).map(([name, modules]) => ({
        name,
        test: (file) => modules.includes(nameOf(file))
      }))
    },
    // One other character would make Node decode the file slowly, and keep it with two bytes a character.
    charset: "ascii",
    comments: { jsdoc: false },
    minifyInternalExports: false,
    sourcemap: true,
    // The package has the sources.
    sourcemapExcludeSources: true
  }
})
chmodSync(join(dist, "cli/main.js"), 0o755)

await buildCommonJs(sources, dist, ["promises", "testing/promises"])

// The index is not bundled. Its names stay real module namespaces, from which users' bundlers can drop what isn't used.
const namespaces = index.match(/^export \* .*/gm)!.map((line) => `${line}\n`)
writeFileSync(join(dist, "index.js"), namespaces.join("").replaceAll(`.ts"`, `.js"`))

// Each further checker resolves the same types of Effect again.
const run = spawnSync(process.execPath, [tsc, "-p", "tsconfig.build.json", "--checkers", "1"], {
  cwd: root,
  stdio: "inherit"
})
if (run.status !== 0) process.exit(run.status ?? 1)
copyFileSync(join(sources, "Protocol/PulsarApiGenerated.d.ts"), join(dist, "Protocol/PulsarApiGenerated.d.ts"))
writeNode10Types(dist, ["index", ...entries.map((file) => file.replace(/\.ts$/, ""))])
