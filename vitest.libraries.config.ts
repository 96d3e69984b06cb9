import { defineConfig } from "vitest/config"

/** `npm run test:libraries`: beside libraries that the run installs. Not part of `npm test`. */
export default defineConfig({
  test: {
    include: ["test/libraries/suite.ts"],
    globalSetup: ["test/support/globalSetup.ts"],
    testTimeout: 600_000,
    hookTimeout: 1_200_000
  }
})
