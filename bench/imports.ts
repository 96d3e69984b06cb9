/**
 * The CPU time and memory of a new process that only imports a client.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { basename, join, resolve } from "node:path"
import { run } from "../test/pulsar/cache.ts"
import type { Settings } from "./clients.ts"
import { installNodePeers } from "./nodePeers.ts"
import { type Client, inTurns } from "./table.ts"

const root = join(import.meta.dirname, "..")

const report = `
const { system, user } = process.cpuUsage()
const status = process.getBuiltinModule("fs").readFileSync("/proc/self/status", "latin1")
console.log(JSON.stringify([(system + user) / 1000, performance.now(), /VmHWM:\\s*(\\d+)/.exec(status)[1] / 1024]))`

const ownProgram = `import { Auth, Client, Codec, Topic } from "effect-pulsar/promises"
globalThis.used = [Auth, Client, Codec, Topic]`

const write = (checkout: string, name: string, program: string): string => {
  const folder = resolve(checkout, ".cache/imports")
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, name), program + report)
  return join(folder, name)
}

/** The rows of one checkout. `suffix` ends their labels. */
const programsOf = async (checkout: string, suffix: string, esbuild: string): Promise<ReadonlyArray<Client>> => {
  const folder = join(write(checkout, "main.ts", ownProgram), "..")
  const [bundling] = /(?<=^npx esbuild)[^`]*/m.exec(readFileSync(join(checkout, "docs/getting-started.md"), "utf8"))!
  // Without its own tsconfig.json, esbuild would follow the checkout's to the sources.
  writeFileSync(join(folder, "tsconfig.json"), "{}")
  await run("sh", ["-c", `"$0" ${bundling}`, esbuild], { cwd: folder })
  const own = [process.execPath, write(checkout, "own.mjs", ownProgram)]
  return [
    { label: `\`effect-pulsar/promises\`${suffix}`, command: own },
    { label: `with the compile cache${suffix}`, command: ["env", `NODE_COMPILE_CACHE=${folder}`, ...own] },
    { label: `bundled by esbuild${suffix}`, command: [process.execPath, join(folder, "main.mjs")] }
  ]
}

/** `checkouts` must be built. */
export const compareImports = async (settings: Settings, checkouts: ReadonlyArray<string>) => {
  const rounds = 5 * settings.rounds
  const { esbuild, node: withPeers } = await installNodePeers()
  const programs = settings.choose([
    { label: "nothing", command: [process.execPath, write(root, "nothing.mjs", "")] },
    ...["kafkajs", "pulsar-client"].map((name) => ({
      label: `\`${name}\``,
      command: [...withPeers, write(root, `${name}.cjs`, `require("${name}")`)]
    })),
    ...await programsOf(root, "", esbuild),
    ...(await Promise.all(checkouts.map((it) => programsOf(it, `, ${basename(it)}`, esbuild)))).flat()
  ])
  const runs = programs.map((): Array<ReadonlyArray<number>> => [])
  for (const [i, { command: [program, ...args] }] of inTurns([...programs.entries()], rounds)) {
    runs[i].push(JSON.parse((await run(program, args)).stdout))
  }
  console.log("\n## Imports\n\n| import | CPU | time | peak RSS |\n| --- | ---: | ---: | ---: |")
  for (const [i, { label }] of programs.entries()) {
    const median = (column: number) => Math.round(runs[i].map((it) => it[column]).sort((a, b) => a - b)[rounds >> 1])
    console.log(`| ${label} | ${median(0)} ms | ${median(1)} ms | ${median(2)} MB |`)
  }
}
