/**
 * Runs the conformance suite on real brokers of each supported version, one after the other. The other suites have run it on 4.0.8, so
 * here that version gets an `http://` service URL. With `--version` or `--http`, it makes only the runs that they name:
 *
 *     npm run verify -- brokers -- [--version 2.10.5|3.0.7|4.0.8|4.2.4|5.0.2]... [--http] [-t PATTERN]
 *
 * A test that an old broker can't pass is listed as skipped, with the reason.
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { parseArgs } from "node:util"
import { pulsarVersion } from "../../test/pulsar/broker.ts"
import { parseVersion, pulsarVersions } from "../../test/pulsar/versions.ts"

const { values } = parseArgs({
  options: {
    version: { type: "string", multiple: true },
    http: { type: "boolean", default: false },
    test: { type: "string", short: "t" }
  }
})

const versions = values.version?.map(parseVersion) ?? (values.http ? [pulsarVersion] : pulsarVersions)
const runs = versions.map((version) => ({
  version,
  isHttp: values.http || (values.version === undefined && version === pulsarVersion)
}))

const results: Array<string> = []
for (const { isHttp, version } of runs) {
  const name = `Pulsar ${version}${isHttp ? " through http://" : ""}`
  console.log(`\n${name}`)
  const vitest = spawn(process.execPath, [
    "node_modules/vitest/vitest.mjs",
    ...[
      "run",
      "--project",
      "broker",
      "test/conformance",
      "test/Transaction",
      "--reporter=verbose"
    ],
    ...(values.test === undefined ? [] : ["-t", values.test])
  ], {
    stdio: "inherit",
    // With CI set, a broker that doesn't start fails the run.
    env: {
      ...process.env,
      CI: "true",
      PULSAR_URL: "",
      PULSAR_TEST_VERSION: version,
      PULSAR_TEST_HTTP: isHttp ? "true" : ""
    }
  })
  const [code] = await once(vitest, "exit")
  results.push(`${name}: ${code === 0 ? "passed" : "FAILED"}`)
  if (code !== 0) process.exitCode = 1
}
console.log(results.join("\n"))
