import { defineConfig } from "vitest/config"
import { quickFiles } from "./test/support/quickFiles.ts"
import { common } from "./vitest.config.ts"

/** `npm run test:quick`: the unit tests that start no process and wait for no real clock. */
export default defineConfig({
  test: {
    ...common,
    name: "quick",
    include: quickFiles(),
    isolate: false,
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
