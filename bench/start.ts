/**
 * Measures the start of new processes: the import of the package, the first receipt, and the command line.
 *
 *     node bench/start.ts SERVICE_URL [OTHER_CHECKOUT...]
 *
 * Each checkout must be built. The checkouts take turns, and each figure is a median. "cached" has Node's compile cache,
 * and "bundled" is the same program in one file with all its imports. "trimmed" bundles only the code of this package that
 * the program can reach, and shows what loading the rest later could save.
 */
import { spawnSync } from "node:child_process"
import { mkdirSync, writeFileSync } from "node:fs"
import { join, resolve } from "node:path"
import { build } from "rolldown"

const [serviceUrl, ...others] = process.argv.slice(2)
if (serviceUrl === undefined) throw new Error("usage: node bench/start.ts SERVICE_URL [OTHER_CHECKOUT...]")
const checkouts = [join(import.meta.dirname, ".."), ...others.map((folder) => resolve(folder))]
const rounds = 15

const modules = ["Codec", "NodeTransport", "Producer", "PulsarClient", "Topic"]
const receipt = `
  import * as Effect from "effect/Effect"
  await Producer.make({ topic: Topic.make("bench-start", { codec: Codec.string }) }).pipe(
    Effect.flatMap((producer) => producer.send("first")),
    Effect.map(() => process.exit()),
    Effect.scoped,
    Effect.provide(PulsarClient.layer(${JSON.stringify({ serviceUrl })})),
    Effect.provide(NodeTransport.layer),
    Effect.runPromise
  )`
const programs = {
  "Node alone": "",
  "Effect, Stream, Schema, Config":
    `for (const name of ["Effect", "Stream", "Schema", "Config"]) await import("effect/" + name)`,
  "import": `await import("effect-pulsar")`,
  "first receipt": `await import("./receipt.mjs")`,
  "first receipt, single modules": `await import("./modules.mjs")`,
  "first receipt, trimmed": `await import("./trimmed/receipt.js")`,
  "first receipt, cached":
    `process.getBuiltinModule("module").enableCompileCache(".cache/start")\nawait import("./receipt.mjs")`,
  "first receipt, bundled": `await import("./bundled/receipt.js")`,
  "command line": `process.argv.push("--version")\nawait import("../dist/cli/main.js")`
}
const report = `process.on("exit", () => {
  const { system, user } = process.cpuUsage()
  console.error(JSON.stringify({ cpu: (system + user) / 1000, wall: performance.now() }))
})\n`

const measure = (cwd: string, program: string): { readonly cpu: number; readonly wall: number } => {
  writeFileSync(join(cwd, ".cache/start.mjs"), report + program)
  const { status, stderr } = spawnSync(process.execPath, [".cache/start.mjs"], { cwd, encoding: "utf8" })
  if (status !== 0) throw new Error(stderr)
  return JSON.parse(stderr)
}

const median = (values: ReadonlyArray<number>) => Math.round(values.toSorted((a, b) => a - b)[values.length >> 1])

for (const folder of checkouts) {
  const input = join(folder, ".cache/receipt.mjs")
  mkdirSync(join(folder, ".cache"), { recursive: true })
  writeFileSync(input, `import { ${modules} } from "effect-pulsar"${receipt}`)
  const singleImports = modules.map((name) => `import * as ${name} from "effect-pulsar/${name}"`)
  writeFileSync(join(folder, ".cache/modules.mjs"), singleImports.join("\n") + receipt)
  const bundle = (name: string, external: Array<RegExp>) =>
    build({ input, external, platform: "node", output: { dir: join(folder, ".cache", name), comments: false } })
  await bundle("bundled", [])
  await bundle("trimmed", [/^(@?effect|protobufjs|uuid)(\/|$)/])
}

console.log(`ms of CPU (ms passed) | ${checkouts.join(" | ")}`)
// All programs take turns, too: the speed of a shared machine changes within seconds.
const runs = Array.from(
  { length: rounds },
  () => Object.values(programs).map((program) => checkouts.map((folder) => measure(folder, program)))
)
for (const [row, name] of Object.keys(programs).entries()) {
  const cells = checkouts.map((_, i) =>
    `${median(runs.map((run) => run[row][i].cpu))} (${median(runs.map((run) => run[row][i].wall))})`
  )
  console.log([name, ...cells].join(" | "))
}
