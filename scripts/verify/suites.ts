/**
 * The suites of `npm run verify`, in their order.
 */
import { pulsarVersions } from "../../test/pulsar/versions.ts"

export interface Suite {
  /** A program and its arguments. */
  readonly command: ReadonlyArray<string>
  readonly env?: Readonly<Record<string, string>>
}

type Suites = Readonly<Record<string, Suite>>
type Words = ReadonlyArray<string>

const npm = (script: string, ...args: Words): Suite => ({ command: ["npm", "run", script, "--", ...args] })
const vitest = (...args: Words) => npm("test:only", ...args)
const soak = (name: string, ...args: Words): Suite => ({
  command: [process.execPath, `scripts/soak/${name}.ts`, ...args]
})
const soaks = (...names: Words): Suites => Object.fromEntries(names.map((name) => [name, soak(name)]))

/** The release check. It already takes about an hour on two cores, so a new suite belongs to the nightly ones. */
export const releaseSuites: Suites = {
  "test": npm("test"),
  "slow": npm("test:slow"),
  "costly": vitest("--mode", "costly"),
  // `attw` may find that `require` loads an ES module, which every supported Node allows.
  "package": npm("check:package"),
  "install": { ...vitest("--project", "install"), env: { FULL_SIZE: "1" } },
  ...Object.fromEntries(pulsarVersions.map((version) => [`pulsar-${version}`, soak("brokers", "--version", version)])),
  ...soaks("oldest-effect")
}

export const nightlySuites: Suites = {
  ...soaks("versions", "addon"),
  "libraries": vitest("--mode", "libraries"),
  ...soaks("streams", "uploads", "ledger", "chunks", "large", "workers", "redelivery", "order", "transactions"),
  // A history depends on timing, so its seed may not fail again.
  "differential": soak("differential", "--trace"),
  ...soaks("outbox", "s3", "deploy", "chaos"),
  "cluster": vitest("--mode", "cluster"),
  ...soaks("scalable"),
  "http": soak("brokers", "--http"),
  // A client with 100 senders switches between two clusters. The command line copies 100,000 messages and resends 1,000 dead letters.
  // Java exchanges spooled and streamed messages with zstd and zlib.
  "full-size": {
    // The files share a broker. Beside thousands of new topics, it can take longer to answer than the command line waits.
    ...vitest(
      ...["--project", "broker", "--no-file-parallelism"],
      ...["test/Clusters", "test/cli/operating", "test/interop/chunks", "tenants", "foreignTopics"]
    ),
    env: { CLUSTER_LOAD: "full", FULL_SIZE: "1", TENANTS: "5000", DEFINITIONS: "500", DEFINITION_SEED: "1000" }
  },
  "generated": {
    ...vitest("SharedChunks", "GeneratedCodecs", "KeptKeys", "Codec/memory"),
    env: { DEPLOYS: "500", GENERATED_SCHEMAS: "3000", MEMORY_SHARES: "1,0.4,0.15,0.06,0.02" }
  },
  // Up to 64 writers overlap, break off and die, and every kind of consumer reads them through reconnects and kills. In a quarter as many
  // histories, a pool of workers meets lost receipts, aborted transactions, delayed messages, slow handlers and drains.
  "progress": { ...vitest("test/progress"), env: { HISTORIES: "5000" } },
  ...soaks("histories")
}

/** It takes about an hour, and runs only by name. The workflows run it weekly. */
export const rareSuites: Suites = soaks("frames")

/** The last two run only by name, because the suites above include them. */
export const suites: Suites = {
  ...releaseSuites,
  ...nightlySuites,
  ...rareSuites,
  ...soaks("brokers", "sweep")
}
