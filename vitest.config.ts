import { join } from "node:path"
import { defineConfig } from "vitest/config"
import { BaseSequencer, type TestSpecification, type TestUserConfig } from "vitest/node"
import { startTimeoutMs } from "./test/pulsar/versions.ts"
import { filesOf, tiers } from "./test/support/testFiles.ts"

// Tests start hundreds of Node processes. With the cache, only the first one strips the types of the sources.
process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, ".cache/node")

/** Vitest starts the largest files first. These are small and take minutes, so they would end the run alone. */
const longFiles =
  /(conformance|scalable)\/(pulsar|TestBroker)\.|(chaos|transactions)\.broker|\/(Budgets|cli|continuity|docs|Memory|model|progress|Rescue)\.(broker|test)/
/** The files of `unit` are the shortest, and keep all workers busy until the end. */
const projectOrder = ["broker", "install", "unit-alone", "unit"]

class LongFilesFirst extends BaseSequencer {
  override async sort(files: Array<TestSpecification>) {
    const rank = ({ moduleId, project }: TestSpecification) =>
      2 * projectOrder.indexOf(project.name) + (longFiles.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}

const common = {
  // Node loads the sources itself, which is faster than through Vite.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  execArgv: ["--import", "./scripts/from-sources.ts"],
  setupFiles: ["test/support/assertions.ts", "test/support/properties.ts"],
  testTimeout: 60_000,
  hookTimeout: 60_000,
  // The suite `stalls` has many tests that only wait.
  maxConcurrency: Number(process.env["TESTS_AT_ONCE"] ?? 4),
  // One more than the cores of CI: some files mostly wait.
  maxWorkers: 3
}

/** Tests with large messages would cause a full garbage collection every few of them. Other modes keep Node's defaults, to measure memory. */
const fewerCollections = [
  "--external-memory-accounted-in-global-limit",
  "--initial-old-space-size=768",
  "--no-flush-bytecode"
]

const globalSetup = ["test/support/globalSetup.ts"]

/** These suites of `npm run verify` run only in the mode of their name. */
const nightly: Readonly<Record<string, TestUserConfig>> = {
  cluster: {
    include: ["test/**/*.cluster.ts"],
    silent: "passed-only",
    testTimeout: 300_000,
    hookTimeout: 600_000,
    fileParallelism: false
  },
  libraries: {
    include: ["test/libraries/{suite,uploads}.ts"],
    globalSetup,
    testTimeout: 600_000,
    hookTimeout: 1_200_000
  }
}

/** Each tier of test files has the mode of its name. In any other mode, Vitest finds all tiers. */
export default defineConfig(({ mode }) => {
  if (Object.hasOwn(nightly, mode)) return { test: nightly[mode] }
  const files = filesOf(tiers.find((tier) => tier === mode) ?? "all")
  return {
    test: {
      reporters: ["default", "./test/support/skipReporter.ts"],
      silent: "passed-only",
      sequence: { sequencer: LongFilesFirst },
      projects: [
        { test: { ...common, name: "unit", include: files.unit, isolate: false } },
        { test: { ...common, name: "unit-alone", include: files.alone } },
        {
          test: {
            ...common,
            name: "broker",
            include: files.broker,
            execArgv: [...common.execArgv, ...(["slow", "costly", "change"].includes(mode) ? fewerCollections : [])],
            isolate: false,
            globalSetup,
            testTimeout: 120_000,
            // Some files start a broker of their own.
            hookTimeout: startTimeoutMs + 30_000
          }
        },
        {
          test: {
            name: "install",
            include: files.install,
            globalSetup,
            testTimeout: 300_000,
            hookTimeout: 480_000,
            maxWorkers: common.maxWorkers,
            maxConcurrency: 2
          }
        }
      ]
    }
  }
})
