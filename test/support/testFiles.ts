/**
 * Sorts the test files into three tiers and into Vitest's projects. A new file needs no entry in a list.
 */
import { globSync, readFileSync } from "node:fs"
import { dirname, join } from "node:path"

const root = join(import.meta.dirname, "../..")

/** A file that measures its process or replaces a global needs a process of its own. */
const needsOwnProcess = /--expose-gc|getActiveResourcesInfo|\bvi\.stubGlobal\(/
/** Child processes and the real clock. */
const waits = /"node:child_process"|\bit\.live\b/

/** These files and folders need no real broker, but take too much CPU time for `npm test`. */
export const slowWithoutBroker = [
  "test/Client/Leaks.test.ts",
  "test/Client/connection/Dispatch.test.ts",
  "test/Codec/unions/NestedUnions.test.ts",
  "test/Consumer/session/watch/Budgets.test.ts",
  "test/Consumer/Histories.test.ts",
  "test/Consumer/session/chunks/MovedKeys.test.ts",
  "test/Consumer/session/watch/chunked/Rescue.test.ts",
  "test/Consumer/session/chunks/SharedChunks.test.ts",
  "test/Protocol/MutatedFrames.test.ts",
  "test/Transaction/ExactlyOnce.test.ts",
  "test/Warnings/Stalls.test.ts",
  "test/cli/cli.test.ts",
  "test/cli/input/input.test.ts",
  "test/cli/schemas/schema.test.ts",
  "test/conformance/",
  "test/docs.test.ts",
  "test/examples.test.ts",
  "test/guarantees/receivingSlowly.test.ts",
  "test/guides.test.ts",
  "test/guidesEventTypes.test.ts",
  "test/guidesJob.test.ts",
  "test/guidesTenants.test.ts",
  "test/package.test.ts",
  "test/progress/",
  "test/released/",
  "test/secrets/secrets.test.ts",
  "test/stored/"
]

/** Of the files with a real broker, `npm test` has only these. */
export const quickWithBroker = ["test/conformance/basics.broker.test.ts"]

/** These files and folders are left to the release check, and to the check of a change that they cover. So `.ci/run` stays short. */
export const costly = [
  // They start brokers of their own.
  "test/Clusters/clusters.broker.test.ts",
  "test/chaos/chaos.broker.test.ts",
  "test/cli/roles.broker.test.ts",
  "test/conformance/http.broker.test.ts",
  "test/conformance/unreadable.broker.test.ts",
  // It starts and kills some twenty workers.
  "test/Sql/crashes.broker.test.ts",
  // It waits for a minute.
  "test/large/pauses.broker.test.ts",
  // Each takes two minutes, and the gate has its cases on TestBroker.
  "test/Transaction/transactions.broker.test.ts",
  "test/conformance/continuity.broker.test.ts",
  // It takes as long, on a broker of its own.
  "test/scalable/pulsar.broker.test.ts",
  // It unloads topics dozens of times.
  "test/conformance/rollovers.broker.test.ts",
  // They start many processes of other clients.
  "test/differential/differential.broker.test.ts",
  "test/interop/effectful.broker.test.ts",
  "test/interop/encryption.broker.test.ts",
  "test/interop/foreignTopics.broker.test.ts",
  "test/interop/formats.broker.test.ts",
  "test/interop/javaReaders.broker.test.ts",
  "test/interop/letters.broker.test.ts",
  "test/interop/peers.broker.test.ts",
  "test/interop/traps.broker.test.ts",
  // Storms and generated cases.
  "test/Codec/generated/",
  "test/Codec/memory/",
  "test/Codec/unions/KeptKeys.test.ts",
  "test/Consumer/Storm.broker.test.ts",
  "test/applications/applications.test.ts",
  "test/cli/messages/distance.test.ts",
  "test/model/",
  "test/progress/poolsAndSpools.test.ts",
  "test/sweep/sweep.test.ts",
  // It takes two million entries.
  "test/Consumer/order/ManyWaiting.test.ts",
  // It subscribes to 2,000 topics, three times.
  "test/Consumer/tenants/Heap.test.ts",
  // Other files cover their subjects at a lower cost.
  "test/ClaimCheck/s3.broker.test.ts",
  "test/Consumer/Memory.test.ts",
  "test/Sql/databases.broker.test.ts",
  "test/cli/cli.broker.test.ts",
  "test/install/",
  "test/large/compressed.broker.test.ts",
  "test/large/memory.broker.test.ts",
  "test/large/overlap.broker.test.ts",
  "test/scalable/TestBroker.test.ts",
  // It builds the site, and searches it in a browser.
  "test/site/browser.test.ts"
]

/** Whether a file has a sign, or imports a helper that has it. */
const has = (sign: RegExp, file: string, seen = new Set<string>()): boolean => {
  if (seen.has(file) || !file.startsWith(join(root, "test"))) return false
  seen.add(file)
  const text = readFileSync(file, "utf8")
  return sign.test(text) ||
    [...text.matchAll(/^(?:import (?!type ).*|\}) from "(\..*\.ts)"$/gm)]
      .some(([, path]) => has(sign, join(dirname(file), path), seen))
}

const needsBroker = (file: string) => file.endsWith(".broker.test.ts")

/** The files of `npm test`, `npm run test:slow` and `npm run verify -- costly`. */
export const tiers = ["quick", "slow", "costly"] as const
type Tier = typeof tiers[number]

const tierOf = (file: string): Tier => {
  const isIn = (paths: ReadonlyArray<string>) => paths.some((path) => file.startsWith(path))
  if (isIn(costly)) return "costly"
  if (needsBroker(file)) return isIn(quickWithBroker) ? "quick" : "slow"
  return isIn(slowWithoutBroker) ? "slow" : "quick"
}

/**
 * - `unit`: no real broker. The files run one after the other in a process, which loads Effect and the sources only once.
 * - `alone`: the same, in a process for each file.
 * - `broker`: a real Pulsar, which is started once for the run.
 * - `install`: the package outside the checkout, with other runtimes from the npm registry.
 */
const projectOf = (file: string) => {
  if (needsBroker(file)) return "broker"
  if (file.startsWith("test/install/")) return "install"
  return has(needsOwnProcess, join(root, file)) ? "alone" : "unit"
}

export const filesOf = (tier: Tier | "all") => {
  const files = globSync(["test/**/*.test.ts", "examples/**/*.test.ts"], { cwd: root })
    .map((file) => file.replaceAll("\\", "/"))
    .filter((file) => tier === "all" || tierOf(file) === tier)
  return { unit: [], alone: [], broker: [], install: [], ...Object.groupBy(files, projectOf) }
}

/** The files that start no process and don't use the real clock. */
export const filesInMemory = (): Array<string> => filesOf("all").unit.filter((file) => !has(waits, join(root, file)))
