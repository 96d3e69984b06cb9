/**
 * Runs the storms of chunked messages (test/conformance/storms.ts) in full size, 2.2 GB and 20 unloads, on a real Pulsar:
 * the one that PULSAR_URL and PULSAR_ADMIN_URL name, or a fresh one.
 */
import { spawnSync } from "node:child_process"
import { createRequire } from "node:module"
import { dirname, join } from "node:path"
import { fileURLToPath } from "node:url"

const root = join(dirname(fileURLToPath(import.meta.url)), "../..")
const vitest = join(dirname(createRequire(import.meta.url).resolve("vitest/package.json")), "vitest.mjs")
const { status } = spawnSync(
  process.execPath,
  [vitest, "run", "--project", "broker", "test/conformance/pulsar.broker.test.ts", "-t", "storms on Pulsar"],
  { cwd: root, env: { ...process.env, CI: "true", CHUNK_STORM: "full" }, stdio: "inherit" }
)
process.exitCode = status ?? 1
