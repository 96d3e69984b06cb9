/**
 * One real broker for all `*.broker.test.ts` of a run: the one that PULSAR_URL and PULSAR_ADMIN_URL name, or a fresh
 * Pulsar from Maven Central. Without Java or Maven these tests are skipped, and the summary says so; in CI that is a failure.
 */
import type { ProvidedContext } from "vitest"
import type { TestProject } from "vitest/node"
import { startBroker } from "../pulsar/broker.ts"
import { parseVersion } from "../pulsar/versions.ts"

declare module "vitest" {
  interface ProvidedContext {
    /** The real broker, or why there is none. */
    readonly broker: { readonly serviceUrl: string; readonly adminUrl: string } | { readonly missing: string }
  }
}

/** The projects `broker` and `install` each load this file, and share the broker that the first of them starts. */
const shared = globalThis as { pulsarOfTheRun?: ProvidedContext["broker"] }

export default async (project: TestProject) => {
  if (shared.pulsarOfTheRun !== undefined) return project.provide("broker", shared.pulsarOfTheRun)
  const { CI, PULSAR_ADMIN_URL, PULSAR_TEST_VERSION, PULSAR_URL } = process.env
  if (PULSAR_URL !== undefined && PULSAR_URL !== "") {
    project.provide("broker", { serviceUrl: PULSAR_URL, adminUrl: PULSAR_ADMIN_URL ?? "http://127.0.0.1:8080" })
    return
  }
  try {
    const broker = await startBroker({
      version: PULSAR_TEST_VERSION ? parseVersion(PULSAR_TEST_VERSION) : undefined,
      settings: {
        acknowledgmentAtBatchIndexLevelEnabled: "true",
        // Each eviction visits all topics, and the tests leave thousands. The default is 100 times a second.
        managedLedgerCacheEvictionFrequency: "2",
        // With the default of 1,000, the broker stops reading before it would drop a message.
        maxConcurrentNonPersistentMessagePerConnection: "200",
        // Only the suite `stalls` aborts transactions on this broker.
        transactionCoordinatorEnabled: String(process.env["FULL_SIZE"] === "1")
      }
    })
    project.provide("broker", shared.pulsarOfTheRun = { serviceUrl: broker.serviceUrl, adminUrl: broker.adminUrl })
    return async () => {
      // A clean stop would close each topic, whose data is removed anyway. A broker that has died by itself keeps its log.
      await broker.kill()
      await broker.stop()
    }
  } catch (error) {
    const missing = error instanceof Error ? error.message : String(error)
    if (CI !== undefined && CI !== "") throw error
    project.provide("broker", { missing })
    return
  }
}
