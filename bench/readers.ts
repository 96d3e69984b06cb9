/**
 * The cost of opening and closing 1,000 readers on a real broker, beside the Node addon and other built checkouts:
 *
 *     npm run bench:build && node bench/readers.ts SERVICE_URL [CHECKOUT]...
 */
import { randomUUID } from "node:crypto"
import { basename, join, resolve } from "node:path"
import { run } from "../test/pulsar/cache.ts"
import { installNodePeers } from "./nodePeers.ts"

const [serviceUrl, ...checkouts] = process.argv.slice(2)
const root = join(import.meta.dirname, "..")
const { node: [program, ...args] } = await installNodePeers()
const driver = [...args, join(root, ".cache/bench/drivers/readers.js")]
const [topic, rounds] = [`readers-${randomUUID()}`, 5]
const clients = [
  ["Node addon", "pulsar-client"],
  ["effect-pulsar", join(root, "dist/promises.js")],
  ...checkouts.map((it) => [basename(it), resolve(it, "dist/promises.js")])
]

console.log("| open at a time | client | CPU | range | peak RSS |\n| ---: | --- | ---: | ---: | ---: |")
for (const atOnce of ["1000", "10"]) {
  const runs = clients.map((): Array<ReadonlyArray<number>> => [])
  for (let round = 0; round < rounds; round++) {
    for (const [i, [, module]] of clients.entries()) {
      const { stdout } = await run(program, [...driver, module, serviceUrl, topic, "1000", atOnce])
      runs[i].push(JSON.parse(stdout.trim().split("\n").at(-1)!))
    }
  }
  for (const [i, [label]] of clients.entries()) {
    const [cpu, rss] = [0, 1].map((column) => runs[i].map((it) => Math.round(it[column])).sort((a, b) => a - b))
    console.log(
      `| ${atOnce} | ${label} | ${cpu[rounds >> 1]} ms | ${cpu[0]} to ${cpu.at(-1)} | ${rss[rounds >> 1]} MB |`
    )
  }
}
