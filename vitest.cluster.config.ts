import { defineConfig } from "vitest/config"

/** `npm run test:cluster`: against a cluster of processes that the run starts. Not part of `npm test`. */
export default defineConfig({
  test: {
    include: ["test/**/*.cluster.ts"],
    silent: "passed-only",
    testTimeout: 300_000,
    hookTimeout: 600_000,
    fileParallelism: false
  }
})
