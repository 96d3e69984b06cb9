/**
 * Tests the last commit on the versions that `npm test` leaves out: the oldest Node of `engines`, and
 * the newest Effect of the peer range, which may be newer than the lock file's.
 *
 *     npm run verify -- versions
 *
 * Each pair runs the tests in memory and the conformance tests on TestBroker, in a clone with its own dependencies. The last pair also runs the
 * tests of the outbox and the inbox, on PostgreSQL and a real Pulsar, because Effect's SQL modules are unstable.
 */
import { filesInMemory } from "../../test/support/testFiles.ts"
import { makeClone, manifest } from "../verify/clone.ts"

const { devDependencies, engines, peerDependencies } = manifest
const { effectIn, install, run } = makeClone()
const newestEffect = effectIn(peerDependencies.effect)

// The two test commands run all generated cases, and a twentieth of them shows whether a version differs.
const fewCases = {
  APPLICATIONS: "2",
  CHUNK_HISTORIES: "100",
  CONSUMER_HISTORIES: "3",
  HISTORIES: "5",
  MUTATIONS: "500"
}
const env = { ...fewCases, ...process.env }

const test = (args: ReadonlyArray<string>) => run("test:only", args, env)

const node = (version: string) => [`node@${version}`]

// Each step changes one version.
for (const packages of [node(engines.node.replace(">=", "")), newestEffect, node(devDependencies.node)]) {
  install(packages)
  test([...filesInMemory(), "conformance/TestBroker"])
}
test(["test/Sql/", "test/promises/postgres"])
