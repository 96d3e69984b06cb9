import { assert, it } from "@effect/vitest"
import { existsSync } from "node:fs"
import { heavyFiles, quickFiles, sharingFiles } from "./support/quickFiles.ts"

it("test:quick takes tests on the TestClock, and leaves out child processes, the real clock and real brokers", () => {
  const files = quickFiles()
  assert.include(files, "test/Consumer/Nacks.test.ts")
  for (const name of ["docs", "conformance/TestBroker", "chaos/chaos.broker"]) {
    assert.notInclude(files, `test/${name}.test.ts`)
  }
})

it("the install test runs only in its own project, because it builds the package again", () => {
  assert.notInclude(sharingFiles(), "test/install/install.test.ts")
})

it("each file that test:quick leaves out by name exists", () => {
  assert.deepStrictEqual(heavyFiles.filter((file) => !existsSync(new URL(`../${file}`, import.meta.url))), [])
})
