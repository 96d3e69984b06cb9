/**
 * Runs the redelivery storm (test/Consumer/storm) in full size: 30,000 messages, a handler that fails for one in ten,
 * three consumers, one of which is killed every 2 seconds; on a Shared and on a Key_Shared subscription. On a real Pulsar:
 * the one that PULSAR_URL and PULSAR_ADMIN_URL name (with the settings below), or a fresh one.
 */
import { run } from "../../test/Consumer/storm/run.ts"
import { startBroker } from "../../test/pulsar/broker.ts"

const settings = {
  acknowledgmentAtBatchIndexLevelEnabled: "true",
  // Otherwise a busy broker sends runs of entries twice, which would hide the client's own duplicates (docs/broker-issues.md).
  dispatcherDispatchMessagesInSubscriptionThread: "false"
}

const { PULSAR_ADMIN_URL, PULSAR_URL } = process.env
const broker = PULSAR_URL === undefined
  ? await startBroker({ settings })
  : { serviceUrl: PULSAR_URL, adminUrl: PULSAR_ADMIN_URL ?? "http://127.0.0.1:8080", stop: async () => {} }
try {
  for (const type of ["shared", "keyShared"] as const) {
    const report = await run({
      serviceUrl: broker.serviceUrl,
      adminUrl: broker.adminUrl,
      type,
      messages: 30_000,
      consumers: 3,
      killEveryMillis: 2000,
      silenceMillis: 60_000,
      log: (line) => console.log(line)
    })
    console.log(type, JSON.stringify({ ...report, violations: report.violations.slice(0, 20) }, undefined, 2))
    if (report.violations.length > 0 || report.backlog > 0 || report.ackHoles !== "[]") process.exitCode = 1
  }
} finally {
  await broker.stop()
}
