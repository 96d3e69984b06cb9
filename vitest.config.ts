import { join } from "node:path"
import { defineConfig } from "vitest/config"
import { BaseSequencer, type TestSpecification } from "vitest/node"
import { startTimeoutMs } from "./test/pulsar/versions.ts"
import { sharingFiles } from "./test/support/quickFiles.ts"

// Tests start hundreds of Node processes. With the cache, only the first one strips the types of the sources.
process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, ".cache/node")

/** Vitest starts the largest files first. These are small and take minutes, so they would end the run alone. */
const longFiles =
  /(conformance|scalable)\/(pulsar|TestBroker)\.|(chaos|transactions)\.broker|\/(cli|continuity|model|progress)\.(broker|test)/
/** The files of `unit` are the shortest, and keep all workers busy until the end. */
const projectOrder = ["broker", "install", "unit-alone", "unit"]

class LongFilesFirst extends BaseSequencer {
  override async sort(files: Array<TestSpecification>) {
    const rank = ({ moduleId, project }: TestSpecification) =>
      2 * projectOrder.indexOf(project.name) + (longFiles.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}

export const common = {
  // Node loads the sources itself, which is faster than through Vite.
  experimental: { viteModuleRunner: false, nodeLoader: false },
  execArgv: ["--import", "./scripts/from-sources.ts"],
  setupFiles: ["test/support/assertions.ts", "test/support/properties.ts"],
  testTimeout: 60_000,
  hookTimeout: 60_000,
  // `test:large` has many tests that only wait.
  maxConcurrency: Number(process.env["TESTS_AT_ONCE"] ?? 4),
  // One more than the cores of CI: some files mostly wait.
  maxWorkers: 3
}

const sharing = sharingFiles()

/**
 * `unit`: no broker but the embedded one. `unit-alone`: the same, in a process for each file.
 * `broker`: also a real Pulsar, started once for the run (test/support).
 * `install`: the package outside the checkout, with other runtimes from the npm registry.
 */
export default defineConfig({
  test: {
    reporters: ["default", "./test/support/skipReporter.ts"],
    silent: "passed-only",
    sequence: { sequencer: LongFilesFirst },
    projects: [
      { test: { ...common, name: "unit", include: sharing, isolate: false } },
      {
        test: {
          ...common,
          name: "unit-alone",
          include: ["test/**/*.test.ts", "examples/**/*.test.ts"],
          exclude: ["test/**/*.broker.test.ts", "test/install/**", ...sharing]
        }
      },
      {
        test: {
          ...common,
          name: "broker",
          include: ["test/**/*.broker.test.ts"],
          isolate: false,
          globalSetup: ["test/support/globalSetup.ts"],
          testTimeout: 120_000,
          // Some files start a broker of their own.
          hookTimeout: startTimeoutMs + 30_000
        }
      },
      {
        test: {
          name: "install",
          include: ["test/install/*.test.ts"],
          globalSetup: ["test/support/globalSetup.ts"],
          testTimeout: 300_000,
          hookTimeout: 480_000,
          maxWorkers: common.maxWorkers,
          maxConcurrency: 2
        }
      }
    ]
  }
})
