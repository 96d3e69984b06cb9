/**
 * A new user's first ten minutes, in empty folders outside the checkout. These tests need the npm registry.
 *
 * One application installs a tarball and the newest Effect. Another one installs a git URL and the oldest Effect.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { once } from "node:events"
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { tmpdir } from "node:os"
import { basename, join } from "node:path"
import { text } from "node:stream/consumers"
import { pathToFileURL } from "node:url"
import manifest from "../../package.json" with { type: "json" }
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { makeTlsFiles } from "../pulsar/tls.ts"
import { findProgram } from "../servers/process.ts"
import { isMissing, lacksOpenssl } from "../support/skipping.ts"
import { run, start } from "./shell.ts"

const root = join(import.meta.dirname, "../..")
const home = mkdtempSync(join(tmpdir(), "effect-pulsar-install-"))
const [fromTarball, fromGit, clone, tools] = ["tarball", "git", "clone", "tools"].map((name) => join(home, name))
const tool = (name: string) => join(tools, "node_modules/.bin", name)
const read = (...path: ReadonlyArray<string>) => readFileSync(join(...path), "utf8")
const oldest = (range: string) => range.replace(/^\D+/, "")

const install = async (folder: string, packages: ReadonlyArray<string>, settings: object = {}) => {
  mkdirSync(folder)
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module", ...settings }))
  cpSync(join(import.meta.dirname, "smoke.ts"), join(folder, "smoke.ts"))
  await run(folder, "npm", "install", ...packages)
}

const installTarball = async () => {
  await run(root, "npm", "pack", "--pack-destination", home)
  await install(fromTarball, [join(home, `effect-pulsar-${manifest.version}.tgz`), "effect", "@effect/platform-node"])
}

/** The repository is made from the working tree, so the test sees changes that are not committed yet. */
const installGitUrl = async () => {
  const isSource = (path: string) =>
    path === root || !/^(node_modules|dist|site|tmp|\.git|\.cache)$/.test(basename(path))
  cpSync(root, clone, { recursive: true, filter: isSource })
  const git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
  for (const args of [["init"], ["add", "."], ["commit", "-m", "Sources"]]) await run(clone, ...git, ...args)
  const { "@effect/platform-node": platform, effect } = manifest.peerDependencies
  await install(fromGit, [
    `git+${pathToFileURL(clone)}`,
    `effect@${oldest(effect)}`,
    `@effect/platform-node@${oldest(platform)}`,
    `@effect/platform-node-shared@${oldest(platform)}`
  ])
}

const installTools = () =>
  install(tools, [
    "--prefer-offline",
    `node@${oldest(manifest.engines.node)}`,
    "bun@1.5.0",
    "deno@2.9.6",
    "esbuild@0.28.2"
  ], {
    allowScripts: { node: true, bun: true, deno: true, esbuild: true }
  })

/** The cache is empty, so only the registry can answer. CI doesn't ask: there the installs fail by themselves. */
const hasRegistry = Boolean(process.env["CI"]) ||
  await run(
    home,
    "npm",
    "view",
    "effect",
    "version",
    `--cache=${home}/cache`,
    "--fetch-retries=0",
    "--fetch-timeout=20000"
  )
    .then(() => true, () => false)
const isSkipped = [
  isMissing(hasRegistry, "installing the package needs the npm registry"),
  isMissing(findProgram("git", []), "installing from a git URL needs git"),
  lacksOpenssl()
].includes(true)
// Vitest runs no hook of a file whose tests are all skipped.
if (isSkipped) rmSync(home, { recursive: true, force: true })

const scope = Scope.makeUnsafe()
let broker: TestBroker.TestBroker
let caFile: string

beforeAll(async () => {
  const [files] = await Promise.all([makeTlsFiles(home), installTarball(), installGitUrl(), installTools()])
  const tls = { cert: read(files.serverCertFile), key: read(files.serverKeyFile) }
  caFile = files.caFile
  broker = await Effect.runPromise(Scope.provide(TestBroker.make({ tls, adminPort: 0 }), scope))
})

afterAll(async () => {
  await Effect.runPromise(Scope.close(scope, Exit.void))
  rmSync(home, { recursive: true, force: true })
})

const assertSmoke = async (folder: string, ...command: ReadonlyArray<string>) => {
  const output = await run(folder, ...command, broker.serviceUrl, broker.tlsServiceUrl!, broker.adminUrl!, caFile)
  assert.strictEqual(output.replaceAll("\n", " "), "lz4 snappy zlib zstd rsa ec avro tls admin")
}

describe.skipIf(isSkipped).each([
  { name: "a tarball, the newest Effect and Node 24", folder: fromTarball, node: process.execPath },
  { name: "a git URL, the oldest Effect and Node", folder: fromGit, node: tool("node") }
])("$name", ({ folder, node }) => {
  it("the README's example receives its message from the command line's broker", async () => {
    const readme = read(folder, "node_modules/effect-pulsar/README.md")
    writeFileSync(join(folder, "main.ts"), /^```ts.*\n([\s\S]*?)^```$/m.exec(readme)![1])
    const cli = start(folder, ["node_modules/.bin/effect-pulsar", "broker", "--port", "0"])
    const example = start(folder, [node, "main.ts"], { PULSAR_URL: await cli.printed(/pulsar:\S+/) })
    await example.printed(/charging 9\.5/)
    assert.strictEqual(await example.stop(), 130)
  })

  it("passes the smoke test", () => assertSmoke(folder, node, "smoke.ts"))
})

describe.skipIf(isSkipped)("the smoke test", () => {
  it("passes on Bun", () => assertSmoke(fromTarball, tool("bun"), "--no-install", "smoke.ts"))

  it("passes on Deno", () => assertSmoke(fromTarball, tool("deno"), "run", "--allow-all", "smoke.ts"))

  it.each([["esm", "mjs"], ["cjs", "cjs"]])("passes bundled by esbuild to %s", async (format, extension) => {
    const bundle = `bundle.${extension}`
    const flags = ["--bundle", "--platform=node", `--format=${format}`, `--outfile=${bundle}`]
    await run(fromTarball, tool("esbuild"), "smoke.ts", ...flags)
    await assertSmoke(fromTarball, "node", bundle)
  })
})

describe.skipIf(isSkipped)("a copy of the service example", () => {
  it("takes an order, exports metrics and one trace, and finishes the order at SIGTERM", async () => {
    const spans: Array<{ readonly name: string; readonly traceId: string }> = []
    await using collector = createServer(async (request, response) => {
      spans.push(...JSON.parse(await text(request)).resourceSpans[0].scopeSpans[0].spans)
      response.end("{}")
    })
    await once(collector.listen(0, "127.0.0.1"), "listening")
    const example = join(fromTarball, "node_modules/effect-pulsar/examples/service")
    cpSync(example, join(fromTarball, "service"), { recursive: true })
    const service = start(fromTarball, ["node", "service/main.ts"], {
      PULSAR_URL: broker.serviceUrl,
      HTTP_PORT: "0",
      OTEL_TRACES_EXPORTER: "otlp",
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`
    })
    const url = await service.printed(/http:\/\/127\.0\.0\.1:\d+/)

    const body = JSON.stringify({ id: "1", customer: "c7", cents: 950 })
    assert.strictEqual((await fetch(`${url}/orders`, { method: "POST", body })).status, 202)
    assert.match(await (await fetch(`${url}/metrics`)).text(), /^pulsar_producer_receipts_total\{.*\} 1$/m)
    await service.printed(/charging order 1/)
    await service.stop()
    await service.printed(/charged order 1/)
    assert.strictEqual(broker.backlog("shop-orders", "billing"), 0)

    const { traceId } = spans.find(({ name }) => name === "charge")!
    const trace = spans.filter((span) => span.traceId === traceId).map(({ name }) => name)
    for (const name of [/POST/, /^send /, /^process /]) assert.isTrue(trace.some((it) => name.test(it)), `${trace}`)
  })
})
