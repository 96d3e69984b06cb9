/**
 * Runs the conformance suite on real brokers of each supported version, one after the other:
 *
 *     npm run test:brokers -- [--version 2.10.5|4.0.8|4.2.4|5.0.1]... [-t PATTERN]
 *
 * A test that an old broker can't pass is listed as skipped, with the reason.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { parseArgs } from "node:util"
import { parseVersion, pulsarVersions } from "../../test/pulsar/versions.ts"

const { values } = parseArgs({
  options: {
    version: { type: "string", multiple: true, default: [...pulsarVersions] },
    test: { type: "string", short: "t" }
  }
})

const results: Array<string> = []
for (const version of values.version.map(parseVersion)) {
  console.log(`\nPulsar ${version}`)
  const vitest = spawn(process.execPath, [
    "node_modules/vitest/vitest.mjs",
    ...[
      "run",
      "--project",
      "broker",
      "test/conformance",
      "test/Transaction",
      "--reporter=verbose",
      "--silent=passed-only"
    ],
    ...(values.test === undefined ? [] : ["-t", values.test])
  ], {
    stdio: "inherit",
    // With CI set, a broker that doesn't start fails the run.
    env: { ...process.env, CI: "true", PULSAR_URL: "", PULSAR_TEST_VERSION: version }
  })
  const [code] = await once(vitest, "exit")
  results.push(`Pulsar ${version}: ${code === 0 ? "passed" : "FAILED"}`)
  if (code !== 0) process.exitCode = 1
}
console.log(results.join("\n"))
