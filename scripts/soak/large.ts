/**
 * Runs the tests of test/large at their full sizes, on Pulsar 4.0.8 and then on 5.0.2:
 *
 *     npm run verify -- large -- [--version VERSION]... [-t PATTERN] [PART_OF_A_FILE_NAME]...
 *
 * Each version gets a fresh broker, which stores about 6 GB of messages.
 *
 * - Consumers, readers and views with default limits must read the messages of up to 40 overlapping writers in order.
 * - Where a policy refuses temporary subscriptions, a consumer must warn and lose nothing. A view must have every key while the bytes fit,
 *   and a reader must fail before it skips a message.
 * - A slow handler gets messages of 20 MB from up to 64 partitions, and its process must stay below 400 MB.
 * - A broken upload may delay an assembled message by 5 seconds. It must leave the backlog within 3 minutes if its producer sends again.
 * - A subscription that begins inside a message must flow within 90 seconds.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { globSync } from "node:fs"
import { parseArgs } from "node:util"
import { parseVersion } from "../../test/pulsar/versions.ts"

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    version: { type: "string", multiple: true, default: ["4.0.8", "5.0.2"] },
    test: { type: "string", short: "t" }
  }
})

const all = globSync("test/large/*.broker.test.ts")
const files = positionals.length === 0 ? all : positionals.flatMap((part) => {
  const matching = all.filter((file) => file.includes(part))
  if (matching.length === 0) throw new Error(`${part} is not a part of ${all.join(" or ")}`)
  return matching
})

const results: Array<string> = []
for (const version of values.version.map(parseVersion)) {
  console.log(`\nPulsar ${version}`)
  const vitest = spawn(process.execPath, [
    "node_modules/vitest/vitest.mjs",
    ...["run", "--project", "broker", ...files, "--no-file-parallelism", "--reporter=verbose", "--silent=false"],
    ...(values.test === undefined ? [] : ["-t", values.test])
  ], {
    stdio: "inherit",
    // With CI set, a broker that doesn't start fails the run.
    env: {
      ...process.env,
      CI: "true",
      FULL_SIZE: "1",
      TESTS_AT_ONCE: "100",
      PULSAR_URL: "",
      PULSAR_TEST_VERSION: version
    }
  })
  const [code] = await once(vitest, "exit")
  results.push(`Pulsar ${version}: ${code === 0 ? "passed" : "FAILED"}`)
  if (code !== 0) process.exitCode = 1
}
console.log(results.join("\n"))
