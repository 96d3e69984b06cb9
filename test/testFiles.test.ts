import { assert, it } from "@effect/vitest"
import { costly, filesInMemory, filesOf, quickWithBroker, slowWithoutBroker, tiers } from "./support/testFiles.ts"

const all = Object.values(filesOf("all")).flat()

it("each test file belongs to exactly one tier", () => {
  assert.sameMembers(tiers.flatMap((tier) => Object.values(filesOf(tier)).flat()), all)
})

it("the two test commands have chunks and conformance on a real broker", () => {
  assert.includeMembers(
    [...filesOf("quick").broker, ...filesOf("slow").broker],
    ["interop/chunks", "conformance/basics", "conformance/pulsar"]
      .map((name) => `test/${name}.broker.test.ts`)
  )
})

it("the files in memory use the TestClock, and no child process, real clock or real broker", () => {
  const files = filesInMemory()
  assert.include(files, "test/Consumer/session/redelivering/Nacks.test.ts")
  for (const name of ["docs", "conformance/TestBroker", "chaos/chaos.broker"]) {
    assert.notInclude(files, `test/${name}.test.ts`)
  }
})

it("the install test runs only in its own project, because it builds the package again", () => {
  assert.notInclude(filesOf("all").unit, "test/install/install.test.ts")
})

it("each path that is listed for a tier has a test", () => {
  const listed = [...slowWithoutBroker, ...quickWithBroker, ...costly]
  assert.deepStrictEqual(listed.filter((path) => !all.some((file) => file.startsWith(path))), [])
})
