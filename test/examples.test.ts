/**
 * The programs of examples/ run to a good end on the embedded broker, as a reader would run them.
 */
import { assert, describe, it } from "@effect/vitest"
import { spawnSync } from "node:child_process"
import { randomBytes } from "node:crypto"
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { fileURLToPath } from "node:url"

const fromSources = new URL("../scripts/from-sources.ts", import.meta.url).href

const run = (example: string, ...args: ReadonlyArray<string>): string => {
  const path = fileURLToPath(new URL(`../examples/${example}`, import.meta.url))
  const { PULSAR_URL: _, ...env } = process.env
  const { status, stderr, stdout } = spawnSync(process.execPath, ["--import", fromSources, path, ...args], {
    encoding: "utf8",
    env,
    timeout: 50_000
  })
  assert.strictEqual(status, 0, `${stdout}${stderr}`)
  return stdout
}

describe("examples", () => {
  it("incomplete.ts: receives a whole message, and retries an incomplete one once before dropping it", {
    timeout: 60_000
  }, () => {
    assert.deepStrictEqual(run("incomplete.ts").trim().split("\n"), [
      "not sent: the disk is gone",
      "good.bin: whole, 3000 bytes",
      "broken.bin: expired, 2 of 5 chunks, 2000 bytes, from test-broker-0-0: once more",
      "broken.bin: expired, 2 of 5 chunks, 2000 bytes, from test-broker-0-0: let go"
    ])
  })

  it("telemetry.ts: three chunks pass a receiver queue of two", { timeout: 60_000 }, () => {
    const lines = run("telemetry.ts").trim().split("\n")
    assert.deepStrictEqual(lines.filter((line) => !line.startsWith("granted")), [
      "chunk 0",
      "chunk 1",
      "chunk 2",
      "whole, 3000 bytes",
      "the broker may send 2, and 0 are queued"
    ])
    assert.deepStrictEqual(lines.filter((line) => line.startsWith("granted")).map((line) => line.at(-1)), [..."2111"])
  })

  it("file-drop.ts: an empty file, a small one and one of 12 MB arrive intact", { timeout: 60_000 }, () => {
    const folder = mkdtempSync(join(tmpdir(), "file-drop-"))
    try {
      const [from, to] = [join(folder, "from"), join(folder, "to")]
      mkdirSync(from)
      const files = { "empty.bin": 0, "large.bin": 12_000_000, "small.bin": 1000 }
      for (const [name, size] of Object.entries(files)) writeFileSync(join(from, name), randomBytes(size))
      assert.include(run("file-drop.ts", from, to), "3 files")
      assert.deepStrictEqual(readdirSync(to).sort(), Object.keys(files))
      for (const name of Object.keys(files)) {
        assert.isTrue(readFileSync(join(to, name)).equals(readFileSync(join(from, name))), name)
      }
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  })
})
