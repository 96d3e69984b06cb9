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
import { startTestBroker } from "../src/testing/promises.ts"
import { start } from "./install/shell.ts"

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

describe("examples with promises", () => {
  const launch = (example: string, serviceUrl: string) =>
    start(join(import.meta.dirname, "../examples"), [process.execPath, "--import", fromSources, example], {
      PULSAR_URL: serviceUrl,
      HTTP_PORT: "0",
      NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE!
    })

  it("fastify.ts: refuses a bad order, takes a good one, and finishes it at SIGTERM", async () => {
    await using broker = await startTestBroker()
    const service = launch("fastify.ts", broker.serviceUrl)
    const url = await service.printed(/http:\/\/127\.0\.0\.1:\d+/)
    const post = async (cents: unknown) => {
      const body = JSON.stringify({ id: "1", customer: "c7", cents })
      return (await fetch(`${url}/orders`, { method: "POST", body, headers: { "content-type": "application/json" } }))
        .status
    }
    assert.strictEqual((await fetch(`${url}/ready`)).status, 200)
    assert.deepStrictEqual([await post("many"), await post(950)], [400, 202])
    assert.match(await (await fetch(`${url}/metrics`)).text(), /^pulsar_producer_receipts_total\{.*\} 1$/m)
    await service.printed(/charging order 1/)
    assert.strictEqual(await service.stop(), 0)
    await service.printed(/^(?![^]*pulsar_code)[^]*charged order 1/)
    assert.strictEqual(broker.backlog("web-orders", "billing"), 0)
  })

  it("nestjs.ts: receives its greeting, and closes the client at SIGTERM", async () => {
    await using broker = await startTestBroker()
    const service = launch("nestjs.ts", broker.serviceUrl)
    await service.printed(/received hello/)
    await service.stop()
    assert.strictEqual(broker.backlog("greetings", "greeter"), 0)
    assert.includeMembers(broker.commands.map(({ type }) => type), ["CLOSE_CONSUMER", "CLOSE_PRODUCER"])
  })
})
