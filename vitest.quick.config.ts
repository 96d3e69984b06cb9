import { defineConfig } from "vitest/config"
import { quickFiles } from "./test/support/quickFiles.ts"
import { unit } from "./vitest.config.ts"

/** `npm run test:quick`: the unit tests that start no process and wait for no real clock. */
export default defineConfig({
  test: {
    ...unit,
    name: "quick",
    include: quickFiles(),
    // Each worker loads Effect and the sources once, not once per file.
    isolate: false,
    // Node loads the sources itself, which is faster than through Vite.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    execArgv: ["--import", "./scripts/from-sources.ts"],
    maxWorkers: 2,
    // About a twentieth of the generated cases of `npm test`.
    env: {
      APPLICATIONS: "2",
      CHUNK_HISTORIES: "100",
      CONSUMER_HISTORIES: "3",
      MUTATIONS: "500"
    },
    silent: "passed-only"
  }
})
