/**
 * Tests the last commit on the versions that `npm test` leaves out, in a clone with its own dependencies:
 *
 *     npm run verify -- versions -- [-t PATTERN]
 *
 * All of `npm test` runs on the oldest Effect of the peer range. Its tests in memory, and the conformance tests on TestBroker, also have
 * the oldest Node of `engines`.
 *
 * Users install the newest Effect. If that is newer than the lock file's, the tests in memory run on it too. So do those of the outbox and
 * the inbox, on PostgreSQL and a real Pulsar, because Effect's SQL modules are unstable.
 */
import { filesInMemory, filesOf } from "../../test/support/testFiles.ts"
import { makeClone, manifest, versionInstalled } from "../verify/clone.ts"

const { devDependencies, engines, peerDependencies } = manifest
const { effectIn, install, run } = makeClone()
const test = (files: ReadonlyArray<string>) => run("test:only", [...files, ...process.argv.slice(2)])

const quick = new Set(Object.values(filesOf("quick")).flat())
const inMemory = [...quick.intersection(new Set(filesInMemory())), "test/conformance/TestBroker.test.ts"]
const usualNode = `node@${devDependencies.node}`

const oldestEffect: string = peerDependencies.effect.replace("^", "")
install(effectIn(`${Number.parseInt(oldestEffect)} - ${oldestEffect}`))
run("build", [])
run("check", [])
test([...quick.difference(new Set(inMemory))])

install([`node@${engines.node.replace(">=", "")}`])
test(inMemory)

const newestEffect = effectIn(peerDependencies.effect)
if (newestEffect.includes(`effect@${versionInstalled("effect")}`)) {
  console.log("The lock file has the newest Effect.")
} else {
  install([usualNode, ...newestEffect])
  test([...inMemory, "test/Sql/", "test/promises/postgres"])
}
