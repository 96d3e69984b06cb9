/**
 * The versions of Pulsar that tests run on. Maven Central has a whole distribution of the default version only. The other
 * versions run from the jars of `pulsar-broker` and its dependencies.
 */
import { writeFile } from "node:fs/promises"
import { join } from "node:path"
import { cached, maven, nettyAccess } from "./cache.ts"

export const pulsarVersions = ["2.10.5", "3.0.7", "4.0.8", "4.2.4", "5.0.2"] as const

export type PulsarVersion = typeof pulsarVersions[number]

/** How long a start may take. It needs about 15 seconds of CPU, which a busy machine spreads over minutes. */
export const startTimeoutMs = 300_000

/** Checks a version that a person typed. */
export const parseVersion = (text: string): PulsarVersion => {
  const version = pulsarVersions.find((known) => known === text)
  if (version === undefined) throw new Error(`the version is one of ${pulsarVersions.join(", ")}, not ${text}`)
  return version
}

interface Build {
  /** The poms that keep the dependencies in step. */
  readonly boms: ReadonlyArray<string>
  /** The version of `slf4j-simple`, for a broker that brings no logger. */
  readonly slf4j?: string
  readonly exclusions?: ReadonlyArray<string>
}

const builds = {
  "2.10.5": { boms: ["org.apache.pulsar:pulsar:2.10.5"], slf4j: "1.7.32" },
  "3.0.7": { boms: ["org.apache.pulsar:pulsar:3.0.7"], slf4j: "1.7.32" },
  "4.2.4": { boms: ["io.opentelemetry:opentelemetry-bom:1.62.0"], slf4j: "2.0.17" },
  "5.0.2": {
    boms: ["io.netty:netty-bom:4.2.19.Final", "com.fasterxml.jackson:jackson-bom:2.21.7"],
    // The first needs a jar of tests that can't be fetched. The second is a second Bouncy Castle.
    exclusions: ["org.apache.bookkeeper:statelib", "org.bouncycastle:bc-fips"]
  }
} satisfies Record<string, Build>

const exclusion = (coordinates: string): string => {
  const [group, artifact] = coordinates.split(":")
  return `<exclusion><groupId>${group}</groupId><artifactId>${artifact}</artifactId></exclusion>`
}

const dependency = (coordinates: string, more = ""): string => {
  const [group, artifact, version] = coordinates.split(":")
  return `<dependency>
    <groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>${more}
  </dependency>`
}

/** The folder with a broker's jars in `lib`. Fetches them if the cache lacks them. */
export const ensureJars = (version: keyof typeof builds): Promise<string> =>
  cached(`pulsar-broker-${version}`, async (dir) => {
    console.error(`fetching the jars of Pulsar ${version} ...`)
    const { boms, exclusions = [], slf4j }: Build = builds[version]
    const imported = boms.map((bom) => dependency(bom, "<type>pom</type><scope>import</scope>")).join("")
    const excluded = `<exclusions>${exclusions.map(exclusion).join("")}</exclusions>`
    await writeFile(
      join(dir, "pom.xml"),
      `<project>
        <modelVersion>4.0.0</modelVersion>
        <groupId>effect.pulsar</groupId><artifactId>broker</artifactId><version>1</version>
        <dependencyManagement>
          <dependencies>${imported}</dependencies>
        </dependencyManagement>
        <dependencies>
          ${dependency(`org.apache.pulsar:pulsar-broker:${version}`, excluded)}
          ${slf4j === undefined ? "" : dependency(`org.slf4j:slf4j-simple:${slf4j}`)}
        </dependencies>
      </project>`
    )
    await maven("copy-dependencies", {
      // The depth-first collector never finishes the dependency graph of Pulsar 2.10.
      "aether.dependencyCollector.impl": "bf",
      "includeScope": "runtime",
      "mdep.prependGroupId": "true",
      "outputDirectory": "lib"
    }, join(dir, "pom.xml"))
  })

/** The settings that a distribution's `standalone.conf` would give. */
export const standaloneConfiguration = `clusterName=standalone
managedLedgerDefaultEnsembleSize=1
managedLedgerDefaultWriteQuorum=1
managedLedgerDefaultAckQuorum=1
systemTopicEnabled=true
topicLevelPoliciesEnabled=true
loadBalancerEnabled=false
allowLoopback=true
journalSyncData=false
`

const openedPackages = [
  "java.base/java.io",
  "java.base/java.lang",
  "java.base/java.nio",
  "java.base/java.util.zip",
  "java.base/jdk.internal.misc",
  "java.base/jdk.internal.platform",
  "java.base/sun.net",
  "java.management/sun.management",
  "jdk.management/com.sun.management.internal"
]

/** The arguments of `java` that do the work of `bin/pulsar`, up to the main class. */
export const javaArguments = (home: string, dataDir: string, memory: string): ReadonlyArray<string> => [
  ...memory.split(" "),
  ...openedPackages.flatMap((name) => ["--add-opens", `${name}=ALL-UNNAMED`]),
  ...nettyAccess,
  "-XX:+PerfDisableSharedMem",
  "-Djava.net.preferIPv4Stack=true",
  "-Dzookeeper.4lw.commands.whitelist=*",
  `-Djava.io.tmpdir=${join(dataDir, "tmp")}`,
  ...["-cp", join(home, "lib", "*")]
]
