/**
 * A new user's first ten minutes, in empty folders outside the checkout. These tests need the npm registry.
 *
 * One application installs a tarball and the newest Effect. Another one installs the oldest Effect, and with `FULL_SIZE=1` a git URL,
 * for which npm installs all development tools and builds the package again. A third gets no peer that the README doesn't name, as with Yarn.
 */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { Effect, Exit, Scope } from "effect"
import { once } from "node:events"
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync
} from "node:fs"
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
import { testPromiseProgram } from "./manualProgram.ts"
import { run, runWith, start } from "./shell.ts"
import { shopPackages, testShop } from "./shop.ts"

const root = join(import.meta.dirname, "../..")
const home = mkdtempSync(join(tmpdir(), "effect-pulsar-install-"))
const [fromTarball, withOldest, clone, tools] = ["tarball", "oldest", "clone", "tools"].map((name) => join(home, name))
const withoutPeers = join(home, "without-peers")
const usesGit = Boolean(process.env["FULL_SIZE"])
const tool = (name: string) => join(tools, "node_modules/.bin", name)
const read = (...path: ReadonlyArray<string>) => readFileSync(join(...path), "utf8")
const oldest = (range: string) => range.replace(/^\D+/, "")

/** The manual's command that begins with these words. */
const documented = (words: string) =>
  new RegExp(`^${words}[^\`]*`, "m").exec(read(root, "docs/getting-started.md"))![0].trim()

/** Runs a command of the manual, whose `npx` would look for the tool in the application. */
const runDocumented = (folder: string, command: string) =>
  runWith({ PULSAR_URL: broker.serviceUrl }, folder, "sh", "-c", command.replace("npx ", tool("") + "/"))

/** Makes a folder in the application with the tarball, so that it finds the same packages. */
const project = (name: string, files: Readonly<Record<string, string | object>>) => {
  const folder = join(fromTarball, name)
  mkdirSync(folder, { recursive: true })
  for (const [file, content] of Object.entries(files)) {
    writeFileSync(join(folder, file), typeof content === "string" ? content : JSON.stringify(content))
  }
  return folder
}

const install = async (folder: string, packages: ReadonlyArray<string>, settings: object = {}) => {
  mkdirSync(folder)
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module", ...settings }))
  for (const name of ["smoke.ts", "bucket.ts"]) cpSync(join(import.meta.dirname, name), join(folder, name))
  await run(folder, "npm", "install", ...packages)
}

const pack = async () => {
  await run(root, "npm", "pack", "--pack-destination", home)
  return join(home, `effect-pulsar-${manifest.version}.tgz`)
}

const installNewest = async (source: string) => {
  await install(fromTarball, [
    source,
    "effect",
    "@effect/platform-node",
    "zod@4",
    ...shopPackages,
    "@types/node@26"
  ])
}

/** The repository is made from the working tree, so the test sees changes that are not committed yet. */
const makeGitUrl = async () => {
  const isSource = (path: string) =>
    path === root || !/^(node_modules|dist|site|tmp|\.git|\.cache)$/.test(basename(path))
  cpSync(root, clone, { recursive: true, filter: isSource })
  const git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
  for (const args of [["init"], ["add", "."], ["commit", "-m", "Sources"]]) await run(clone, ...git, ...args)
  return `git+${pathToFileURL(clone)}`
}

const installOldest = async (source: string) => {
  const { "@effect/platform-node": platform, effect } = manifest.peerDependencies
  await install(withOldest, [
    "--prefer-offline",
    source,
    `effect@${oldest(effect)}`,
    `@effect/platform-node@${oldest(platform)}`,
    `@effect/platform-node-shared@${oldest(platform)}`
  ])
}

const installWithoutPeers = (source: string) =>
  install(withoutPeers, ["--legacy-peer-deps", "--prefer-offline", source, "effect", "@effect/platform-node"])

const installTools = () =>
  install(tools, [
    "--prefer-offline",
    `node@${oldest(manifest.engines.node)}`,
    "bun@1.5.0",
    "deno@2.9.10",
    "esbuild@0.28.2",
    "jest@30.5.2",
    "typescript@5.9.3",
    "webpack@5.114.6"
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
  usesGit && isMissing(findProgram("git", []), "installing from a git URL needs git"),
  lacksOpenssl()
].includes(true)
// Vitest runs no hook of a file whose tests are all skipped.
if (isSkipped) rmSync(home, { recursive: true, force: true })

const scope = Scope.makeUnsafe()
let broker: TestBroker.TestBroker
let caFile: string

beforeAll(async () => {
  const tarball = pack()
  const [files] = await Promise.all([
    makeTlsFiles(home),
    tarball.then(installNewest),
    (usesGit ? makeGitUrl() : tarball).then(installOldest),
    tarball.then(installWithoutPeers),
    installTools()
  ])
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
  assert.strictEqual(output.replaceAll("\n", " "), "lz4 snappy zlib zstd rsa ec avro tls admin http empty curve md5")
}

const assertReadme = async (folder: string, node: string) => {
  const programs = [...read(folder, "node_modules/effect-pulsar/README.md").matchAll(/^```ts.*\n([\s\S]*?)^```$/gm)]
  const outputs = [/charging 9\.5/, /: 50000000 bytes/]
  assert.lengthOf(programs, outputs.length)
  const cli = start(folder, ["node_modules/.bin/effect-pulsar", "broker", "--port", "0"])
  for (const [i, [, program]] of programs.entries()) {
    writeFileSync(join(folder, "main.ts"), program)
    const example = start(folder, [node, "main.ts"], { PULSAR_URL: await cli.printed(/pulsar:\S+/) })
    await example.printed(outputs[i])
    assert.strictEqual(await example.stop(), 130)
  }
}

describe.skipIf(isSkipped).each([
  { name: "a tarball, the newest Effect and Node", folder: fromTarball, node: process.execPath },
  { name: `${usesGit ? "a git URL" : "a tarball"}, the oldest Effect and Node`, folder: withOldest, node: tool("node") }
])("$name", ({ folder, node }) => {
  it("the README's programs receive their messages from the command line's broker", () => assertReadme(folder, node))

  it("passes the smoke test", () => assertSmoke(folder, node, "smoke.ts"))
})

describe.skipIf(isSkipped)("without the peers of peers", () => {
  it("the README's programs run", async () => {
    assert.isFalse(
      existsSync(join(withoutPeers, "node_modules/redis")),
      "the peer of @effect/platform-node is installed"
    )
    await assertReadme(withoutPeers, process.execPath)
  })
})

it.skipIf(isSkipped).concurrent.each([
  ["node"],
  ["bun", "--no-install"],
  ["deno", "run", "--allow-all"]
])("on %s the S3 store leaves a closed connection and a sick node", async (name, ...flags) => {
  assert.strictEqual(await run(fromTarball, tool(name), ...flags, "bucket.ts"), "closed\nsick")
})

describe.skipIf(isSkipped).concurrent("the smoke test", () => {
  it("passes on Bun", () => assertSmoke(fromTarball, tool("bun"), "--no-install", "smoke.ts"))

  it("passes on Deno", () => assertSmoke(fromTarball, tool("deno"), "run", "--allow-all", "smoke.ts"))

  it.each([["esm", "mjs"], ["cjs", "cjs"]])("passes bundled by esbuild to %s", async (format, extension) => {
    const bundle = `bundle.${extension}`
    const flags = ["--bundle", "--platform=node", `--format=${format}`, `--outfile=${bundle}`]
    await run(fromTarball, tool("esbuild"), "smoke.ts", ...flags)
    await assertSmoke(fromTarball, "node", bundle)
  })
})

describe.skipIf(isSkipped).concurrent("the set-ups of plain Node", () => {
  const promised = read(import.meta.dirname, "promised.ts")
  const withEffect = read(import.meta.dirname, "withEffect.ts")
  const withBroker = (folder: string, ...command: ReadonlyArray<string>) =>
    runWith({ PULSAR_URL: broker.serviceUrl }, folder, ...command)
  const cache = `--cacheDirectory=${join(home, "jest")}`
  const jestTest = (load: string) =>
    `test("receives", async () => expect(await (${load}).run()).toBe("received"), 60_000)`

  /** A project with both programs as JavaScript of the given format. */
  const compiled = async (name: string, format: "cjs" | "esm", files: Readonly<Record<string, string>>) => {
    const type = format === "cjs" ? "commonjs" : "module"
    const folder = project(name, {
      "package.json": { type },
      "promised.ts": promised,
      "withEffect.ts": withEffect,
      ...files
    })
    await run(folder, tool("esbuild"), "promised.ts", "withEffect.ts", `--format=${format}`, "--outdir=.")
    return folder
  }

  it.each([["5", tool("tsc")], ["7", join(root, "node_modules/.bin/tsc")]])(
    "TypeScript %s with module: commonjs has the types of both APIs, and Node runs the result",
    async (version, tsc) => {
      const compilerOptions = {
        module: "commonjs",
        target: "es2022",
        strict: true,
        esModuleInterop: true,
        skipLibCheck: true,
        types: ["node"]
      }
      const folder = project(`typescript-${version}`, {
        "package.json": {},
        "tsconfig.json": { compilerOptions },
        "promised.ts": promised,
        "withEffect.ts": withEffect
      })
      await run(folder, tsc, "-p", ".")
      const main =
        `Promise.all(["./promised", "./withEffect"].map((it) => require(it).run())).then((it) => console.log(...it))`
      assert.strictEqual(await withBroker(folder, tool("node"), "--eval", main), "received received")
    }
  )

  it("require gets the ES modules wherever they load, so that a program has one Effect", async () => {
    const folder = project("one-copy", {
      "main.cjs": `const { Client } = require("effect-pulsar/promises")
        import("effect-pulsar/promises").then((it) => console.log(String(it.Client === Client)))`
    })
    await run(folder, tool("esbuild"), "main.cjs", "--bundle", "--platform=node", "--outfile=bundle.cjs")
    for (
      const command of [
        [tool("node"), "main.cjs"],
        ["node", "bundle.cjs"],
        [tool("bun"), "--no-install", "main.cjs"],
        [tool("deno"), "run", "--allow-all", "main.cjs"]
      ]
    ) {
      assert.strictEqual(await run(folder, ...command), "true", command[0])
    }
  })

  it("jest runs the API with promises without any setting, also on the oldest Node", async () => {
    const folder = await compiled("jest-plain", "cjs", { "a.test.js": jestTest(`require("./promised.js")`) })
    for (const node of ["node", tool("node")]) await withBroker(folder, node, tool("jest"), cache)
  })

  it("jest runs both APIs with the manual's line", async () => {
    const folder = await compiled("jest-line", "cjs", {
      "a.test.js": ["promised", "withEffect"].map((it) => jestTest(`require("./${it}.js")`)).join("\n")
    })
    await runDocumented(folder, `${documented("NODE_OPTIONS")} ${cache}`)
  })

  it("jest runs the Effect API on the oldest Node with the manual's line, as an ES module", async () => {
    const folder = await compiled("jest-esm", "esm", { "a.test.js": jestTest(`await import("./withEffect.js")`) })
    await runDocumented(folder, `PATH=${tool("")}:$PATH ${documented("NODE_OPTIONS")} ${cache}`)
  })

  it("a webpack bundle that is moved uses the LZ4 beside it", async () => {
    const modes = ["production", "development"]
    const folder = await compiled("webpack", "esm", {
      "main.js": `import { run } from "./promised.js"
        run().then(() => console.log(process.report.getReport().sharedObjects.find((file) => /lz4-napi/.test(file))))`,
      "build.cjs": `const configs = ${JSON.stringify(modes)}.map((mode) => (
          { mode, target: "node", entry: "./main.js", output: { path: __dirname + "/out/" + mode }, optimization: { minimize: false } }
        ))
        require(${JSON.stringify(join(tools, "node_modules/webpack"))})(configs, (error, stats) => {
          if (error || stats.hasErrors()) throw error ?? new Error(stats.toString("errors-only"))
        })`
    })
    await run(folder, "node", "build.cjs")
    const moved = join(realpathSync(home), "moved")
    renameSync(join(folder, "out"), moved)
    for (const name of globSync(["lz4-napi", "*/lz4-napi-*"], { cwd: join(fromTarball, "node_modules") })) {
      cpSync(join(fromTarball, "node_modules", name), join(moved, "node_modules", name), { recursive: true })
    }
    for (const mode of modes) assert.include(await withBroker(home, "node", join(moved, mode, "main.js")), moved)
  })
})

describe.skipIf(isSkipped)("the page on promises", () => testPromiseProgram(fromTarball))

describe.skipIf(isSkipped)("a copy of the shop example", () => testShop(fromTarball))

describe.skipIf(isSkipped)("a copy of the service example", () => {
  it.each(["as it is", "bundled by the manual's command"])(
    "serves an order up to SIGTERM, with metrics and one trace: %s",
    async (how) => {
      const spans: Array<{ readonly name: string; readonly traceId: string }> = []
      await using collector = createServer(async (request, response) => {
        spans.push(...JSON.parse(await text(request)).resourceSpans[0].scopeSpans[0].spans)
        response.end("{}")
      })
      await once(collector.listen(0, "127.0.0.1"), "listening")
      const example = join(fromTarball, "node_modules/effect-pulsar/examples/service")
      cpSync(example, join(fromTarball, "service"), { recursive: true })
      if (how !== "as it is") await runDocumented(join(fromTarball, "service"), documented("npx esbuild"))
      const service = start(fromTarball, ["node", how === "as it is" ? "service/main.ts" : "service/main.mjs"], {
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
    }
  )
})
