/**
 * The suites of `npm run verify`, in their order, each with its minutes. Together they may take three hours on two cores, so a new or
 * longer suite must take its time from another. Those that run in pairs follow each other.
 */
import { alone, npm, paired, soak, type Tasks, vitest } from "./task.ts"

const fullSize = { FULL_SIZE: "1" }

export const releaseSuites: Tasks = {
  test: alone(5, npm("test")),
  slow: alone(10, npm("test:slow")),
  costly: alone(14, vitest(["--mode", "costly", "--project", "!install"])),
  // `attw` may find that `require` loads an ES module, which every supported Node allows.
  package: alone(4, vitest(["--project", "install"], fullSize), npm("check:package")),
  brokers: alone(22, soak("brokers")),
  versions: alone(7, soak("versions")),
  ordinary: paired(4, soak("ordinary"))
}

const onOneCore = "--no-file-parallelism"
const withFigures = ["--reporter=verbose", "--silent=false"]
const large = (...names: ReadonlyArray<string>) => names.map((name) => `test/large/${name}.broker.test.ts`)

/** These tests wait for default timers of up to five minutes, all at once. */
const waitingOn = (version: string) =>
  vitest([...large("broken", "pauses", "workers"), ...withFigures], {
    ...fullSize,
    TESTS_AT_ONCE: "100",
    PULSAR_TEST_VERSION: version
  })

export const nightlySuites: Tasks = {
  stalls: paired(20, soak("deploy"), waitingOn("4.0.8"), waitingOn("5.0.2")),
  generated: paired(
    12,
    vitest(["test/progress/", onOneCore], { HISTORIES: "400" }),
    vitest(["ChunkHistories", "ChunkReuse", "test/applications/", onOneCore], {
      CHUNK_HISTORIES: "10000",
      APPLICATIONS: "500",
      PROPERTY_SEED: "random"
    }),
    vitest(["SharedChunks", "GeneratedCodecs", "KeptKeys", "Codec/memory", onOneCore], {
      DEPLOYS: "50",
      GENERATED_SCHEMAS: "400",
      MEMORY_SHARES: "0.4,0.06,0.02"
    }),
    vitest(["MutatedFrames", "Client/Leaks", onOneCore], {
      RANDOM_FRAMES: "200000",
      MUTATED_FRAMES: "10000",
      RECONNECTS: "10000"
    })
  ),
  sweep: paired(11, soak("sweep")),
  scalable: paired(13, { ...soak("scalable"), env: { SCALABLE_MINUTES: "2", TESTS_AT_ONCE: "8" } }),
  s3: paired(13, soak("s3")),
  libraries: paired(8, vitest(["--mode", "libraries"]), soak("addon")),
  order: alone(20, soak("order")),
  chaos: alone(6, soak("chaos"), soak("redelivery")),
  transactions: alone(3, soak("transactions")),
  cluster: alone(15, vitest(["--mode", "cluster"], { SCALABLE_MINUTES: "3" })),
  large: alone(
    19,
    vitest([...large("compressed", "memory", "overlap", "spooling"), onOneCore, ...withFigures], fullSize),
    vitest(large("overlap", "spooling"), { PULSAR_TEST_VERSION: "5.0.2" }),
    vitest(["conformance/pulsar.broker", "-t", "storms on Pulsar"], { CHUNK_STORM: "full" }),
    soak("streams"),
    soak("uploads")
  ),
  differential: alone(2, soak("differential")),
  outbox: alone(5, soak("outbox")),
  "full-size": alone(
    7,
    // The files share a broker. Beside thousands of new topics, it can take longer to answer than the command line waits.
    vitest(
      [
        ...["--project", "broker", onOneCore],
        ...["test/Clusters/", "cli/operating", "interop/chunks", "test/ledger/", "tenants", "foreignTopics"]
      ],
      { ...fullSize, CLUSTER_LOAD: "full", TENANTS: "5000", DEFINITIONS: "200", DEFINITION_SEED: "1000" }
    )
  )
}

export const suites: Tasks = { ...releaseSuites, ...nightlySuites }
