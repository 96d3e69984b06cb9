/**
 * Runs the code of docs/promises.md with the real libraries, in a copy of the folder `application`.
 *
 * The package is built from a clone of the last commit that has Windows line ends.
 *
 * With Prisma, TypeORM, Knex, Sequelize and postgres.js, only commits may publish, and duplicates must have one effect. A standalone build
 * of Next.js must compress and recognise errors. An idle relay must make no spans under OpenTelemetry's instrumentation of `pg`.
 */
import { Effect } from "effect"
import { cpSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { afterAll, assert, beforeAll, it } from "vitest"
import manifest from "../../package.json" with { type: "json" }
import { Client } from "../../src/promises.ts"
import { textTopic } from "../conformance/support.ts"
import { run, runWith, start } from "../install/shell.ts"
import { freePort } from "../pulsar/ports.ts"
import { besidePostgres } from "../Sql/suite.ts"
import { newDatabase } from "../Sql/support.ts"

const root = join(import.meta.dirname, "../..")

const libraries = [
  ...["prisma@7", "@prisma/client@7", "@prisma/adapter-pg@7", "typeorm@1", "knex@3", "sequelize@6", "postgres@4"],
  ...["next@16", "react@19", "react-dom@19", "@opentelemetry/instrumentation-pg"],
  ...Object.entries(manifest.devDependencies)
    .filter(([name]) =>
      /^(pg|drizzle-orm|@types\/node|@opentelemetry\/(api|context-async-hooks|sdk-trace))$/.test(name)
    )
    .map((entry) => entry.join("@"))
]

/** Switches off the telemetry, the checks for updates and the downloads of Next.js and Prisma. */
const offline = {
  NEXT_TELEMETRY_DISABLED: "1",
  NEXT_IGNORE_INCORRECT_LOCKFILE: "1",
  CHECKPOINT_DISABLE: "1",
  PRISMA_SCHEMA_ENGINE_BINARY: "/bin/false"
}
/** Only its configuration keeps a build of Next.js from asking for security advisories. */
const withoutAdvisories = (config: string) => `${config.replace("export default", "const config =")}
  export default { ...config, experimental: { agentUpgrade: false } }`

besidePostgres("common set-ups", ({ broker, postgres }) => {
  const home = mkdtempSync(join(tmpdir(), "effect-pulsar-libraries-"))
  const [clone, application] = [join(home, "clone"), join(home, "application")]
  const topic = textTopic()
  const tool = (name: string, ...args: ReadonlyArray<string>) =>
    runWith(offline, application, join(application, "node_modules/.bin", name), ...args)
  const program = async (...args: ReadonlyArray<string>) => {
    const DATABASE_URL = await Effect.runPromise(newDatabase(postgres().url))
    return runWith({ ...offline, DATABASE_URL, PULSAR_URL: broker.serviceUrl }, application, "node", ...args)
  }

  afterAll(() => rmSync(home, { recursive: true, force: true }))
  beforeAll(async () => {
    await run(home, "git", "clone", "--no-checkout", root, clone)
    // This overrules .gitattributes.
    writeFileSync(join(clone, ".git/info/attributes"), "* text=auto eol=crlf\n")
    await run(clone, "git", "checkout", "HEAD", ".")
    symlinkSync(join(root, "node_modules"), join(clone, "node_modules"))
    await run(clone, "npm", "pack")

    cpSync(join(import.meta.dirname, "application"), application, { recursive: true })
    writeFileSync(join(application, "package.json"), JSON.stringify({ type: "module" }))
    const page = readFileSync(join(root, "docs/promises.md"), "utf8")
      .split("\n## Database libraries")[1].replace(`"orders"`, `"${topic.name}"`)
    for (const [, name, code] of page.matchAll(/^```[jt]s (\S+)\n([^]*?)^```$/gm)) {
      mkdirSync(dirname(join(application, name)), { recursive: true })
      writeFileSync(join(application, name), name === "next.config.js" ? withoutAdvisories(code) : code)
    }
    const tarball = join(clone, `effect-pulsar-${manifest.version}.tgz`)
    await run(application, "npm", "install", "--ignore-scripts", tarball, ...libraries)
    await tool("prisma", "generate")
  })

  it("the demo runs in a clone with Windows line ends", async () => {
    assert.include(readFileSync(join(clone, "src/index.ts"), "utf8"), "\r\n")
    await run(clone, "npm", "run", "demo")
  })

  it.each(["prisma", "typeorm", "knex", "sequelize", "postgres"])(
    "the adapter for %s compiles and works",
    async (name) => {
      const flags = "--noEmit --strict --skipLibCheck --allowImportingTsExtensions --module nodenext --types node"
      await run(application, join(root, "node_modules/.bin/tsc"), ...flags.split(" "), `${name}.ts`)
      assert.strictEqual(await program("adapter.js", name), "passed")
    }
  )

  it("a dead letter has the database's reason and no value, with each library", async () => {
    assert.strictEqual(await program("reasons.js"), "passed")
  })

  it("an idle relay, monitor and inbox make no spans under OpenTelemetry's instrumentation of pg", async () => {
    assert.strictEqual(await program("idle.js"), "passed")
  })

  it("the standalone output of Next.js sends with LZ4 and Snappy, and knows the errors of its other copy", async () => {
    await tool("next", "build")
    // Inside the application, the server would find the packages that its output lacks.
    const deployed = join(home, "deployed")
    renameSync(join(application, ".next/standalone"), deployed)
    const PORT = String(await freePort())
    await start(deployed, ["node", "server.js"], {
      ...offline,
      PORT,
      HOSTNAME: "127.0.0.1",
      PULSAR_URL: broker.serviceUrl
    }).printed(/Ready/)
    const url = `http://127.0.0.1:${PORT}`

    await using client = new Client({ serviceUrl: broker.serviceUrl, silence: ["nothing_acknowledged"] })
    const consumer = await client.subscribe({ topic, subscription: "s" })
    const body = "order ".repeat(10_000)
    assert.strictEqual((await fetch(`${url}/orders`, { method: "POST", body })).status, 202)
    assert.strictEqual((await consumer.receive()).value, body)
    const page = await (await fetch(`${url}/failure`)).text()
    assert.include(page, "same class: false, instanceof: true, isPulsarError: true")
    assert.strictEqual((await consumer.receive()).value, body)
  })
})
