/**
 * The suites of `npm run verify`, in their order. Each has the arguments of `npm run`.
 */
import { pulsarVersions } from "../../test/pulsar/versions.ts"
import { releases } from "../../test/released/history.ts"

export interface Suite {
  readonly args: ReadonlyArray<string>
  readonly env?: Readonly<Record<string, string>>
}

const scripts = (...names: ReadonlyArray<string>) =>
  Object.fromEntries(names.map((name) => [name, { args: [`test:${name}`] }]))

const testsOf = (commits: ReadonlyArray<string>): Suite => ({
  args: ["test:released", "--", ...commits.flatMap((commit) => ["--release", commit])]
})

/** The release check. It should take no more than about an hour on two cores, so a new suite belongs to the nightly ones. */
export const releaseSuites: Readonly<Record<string, Suite>> = {
  "test": { args: ["test"] },
  "package": { args: ["check:package"] },
  "install": { args: ["test:install"], env: { FULL_SIZE: "1" } },
  ...Object.fromEntries(
    pulsarVersions.map((version) => [`pulsar-${version}`, { args: ["test:brokers", "--", "--version", version] }])
  ),
  "newest-release": testsOf(releases.slice(-1))
}

export const nightlySuites: Readonly<Record<string, Suite>> = {
  ...scripts(
    "versions",
    "addon",
    "libraries",
    "streams",
    "uploads",
    "ledger",
    "chunks",
    "large",
    "redelivery",
    "transactions"
  ),
  // A history depends on timing, so its seed may not fail again.
  "differential": { args: ["test:differential", "--", "--trace"] },
  ...scripts("outbox", "s3", "deploy", "chaos", "cluster", "scalable"),
  "http": { args: ["test:brokers", "--", "--http"] },
  "full-size": {
    // The files share a broker. Beside thousands of new topics, it can take longer to answer than the command line waits.
    args: [
      "test:broker",
      "--",
      "--no-file-parallelism",
      "test/Clusters",
      "test/cli/operating",
      "test/interop/chunks",
      "tenants",
      "foreignTopics"
    ],
    env: { CLUSTER_LOAD: "full", FULL_SIZE: "1", TENANTS: "5000", DEFINITIONS: "500", DEFINITION_SEED: "1000" }
  },
  "generated": {
    args: ["test:unit", "--", "SharedChunks", "GeneratedCodecs", "KeptKeys", "Codec/Memory"],
    env: { DEPLOYS: "500", GENERATED_SCHEMAS: "3000", MEMORY_SHARES: "1,0.4,0.15,0.06,0.02" }
  },
  "progress": { args: ["test:unit", "--", "test/progress"], env: { HISTORIES: "5000" } },
  "histories": { args: ["test:nightly"] },
  "older-releases": testsOf(releases.slice(0, -1)),
  ...scripts("frames")
}

export const suites = { ...releaseSuites, ...nightlySuites }
