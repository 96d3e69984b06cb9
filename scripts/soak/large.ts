/**
 * Runs the tests of test/large at their full sizes, on Pulsar 4.0.8 and then on 5.0.1:
 *
 *     npm run verify -- large -- [--version VERSION]... [-t PATTERN] [PART_OF_A_FILE_NAME]...
 *
 * Each version gets a fresh broker, which stores about 6 GB of messages.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { globSync } from "node:fs"
import { parseArgs } from "node:util"
import { parseVersion } from "../../test/pulsar/versions.ts"

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    version: { type: "string", multiple: true, default: ["4.0.8", "5.0.1"] },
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
