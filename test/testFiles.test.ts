import { assert, it } from "@effect/vitest"
import { filesInMemory, filesOf, quickWithBroker, slowWithoutBroker } from "./support/testFiles.ts"

const [quick, slow, both] = (["quick", "slow", "both"] as const).map((tier) => Object.values(filesOf(tier)).flat())

it("each test file belongs to exactly one of the two test commands", () => {
  assert.sameMembers([...quick, ...slow], both)
})

it("the files in memory use the TestClock, and no child process, real clock or real broker", () => {
  const files = filesInMemory()
  assert.include(files, "test/Consumer/Nacks.test.ts")
  for (const name of ["docs", "conformance/TestBroker", "chaos/chaos.broker"]) {
    assert.notInclude(files, `test/${name}.test.ts`)
  }
})

it("the install test runs only in its own project, because it builds the package again", () => {
  assert.notInclude(filesOf("both").unit, "test/install/install.test.ts")
})

it("each path that is listed for a test command has a test", () => {
  const listed = [...slowWithoutBroker, ...quickWithBroker]
  assert.deepStrictEqual(listed.filter((path) => !both.some((file) => file.startsWith(path))), [])
})
