/**
 * Runs `npm test` of the last commit on the oldest Effect of the peer range. The lock file has the newest, which users install.
 *
 *     npm run verify -- oldest-effect [-- ARGUMENTS OF VITEST]
 */
import { makeClone, manifest } from "../verify/clone.ts"

const oldest: string = manifest.peerDependencies.effect.replace("^", "")
const { effectIn, install, run } = makeClone()
install(effectIn(`${Number.parseInt(oldest)} - ${oldest}`))
run("build", [])
run("test", process.argv.slice(2))
