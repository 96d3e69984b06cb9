import { join } from "node:path"
import { defineConfig } from "vitest/config"
import { BaseSequencer, type TestSpecification } from "vitest/node"

// Tests start hundreds of Node processes. With the cache, only the first one strips the types of the sources.
process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, ".cache/node")

/** Vitest starts the largest files first. These are small and take minutes, so they would end the run alone. */
const longFiles = /conformance\/(pulsar|TestBroker)\.|chaos\.broker|cli\/cli\./

class LongFilesFirst extends BaseSequencer {
  override async sort(files: Array<TestSpecification>) {
    const rank = ({ moduleId }: TestSpecification) => longFiles.test(moduleId) ? 0 : 1
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b))
  }
}

export const unit = {
  name: "unit",
  include: ["test/**/*.test.ts", "examples/**/*.test.ts"],
  alias: [
    { find: /^effect-pulsar$/, replacement: join(import.meta.dirname, "src/index.ts") },
    { find: /^effect-pulsar\/(.*)/, replacement: join(import.meta.dirname, "src/$1.ts") }
  ],
  exclude: ["test/**/*.broker.test.ts", "test/install/**"],
  setupFiles: ["test/support/properties.ts"],
  testTimeout: 60_000,
  hookTimeout: 60_000
}

/**
 * `unit`: no broker but the embedded one. `broker`: also a real Pulsar, started once for the run (test/support).
 * `install`: the package outside the checkout, with other runtimes from the npm registry.
 */
export default defineConfig({
  test: {
    reporters: ["default", "./test/support/skipReporter.ts"],
    sequence: { sequencer: LongFilesFirst },
    projects: [
      {
        test: {
          ...unit,
          // One more than the cores of CI: some files mostly wait.
          maxWorkers: 3,
          // After the tests with a real broker, which have both cores then.
          sequence: { groupOrder: 1 }
        }
      },
      {
        test: {
          name: "broker",
          include: ["test/**/*.broker.test.ts"],
          globalSetup: ["test/support/globalSetup.ts"],
          setupFiles: ["test/support/properties.ts"],
          testTimeout: 120_000,
          hookTimeout: 120_000,
          maxConcurrency: 4,
          maxWorkers: 2
        }
      },
      {
        test: {
          name: "install",
          include: ["test/install/*.test.ts"],
          testTimeout: 300_000,
          hookTimeout: 480_000,
          maxWorkers: 2,
          // Alone, because `npm pack` builds `dist` again.
          sequence: { groupOrder: 2 }
        }
      }
    ]
  }
})
