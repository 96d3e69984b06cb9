/**
 * Scalable topics on a real Pulsar 5: the one that PULSAR_5_URL and PULSAR_5_ADMIN_URL name, or one of this file's own.
 */
import { afterAll, beforeAll, describe, inject } from "vitest"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { admin } from "./admin.ts"
import { besideJava } from "./besideJava.ts"
import { ofPulsar5, type ScalableBroker } from "./broker.ts"
import { commands } from "./cli.ts"
import { consuming } from "./consuming.ts"
import { java } from "./java.ts"
import { layouts } from "./layouts.ts"
import { members } from "./members.ts"
import { reading } from "./reading.ts"
import { sending } from "./sending.ts"
import { soak } from "./soak.ts"
import { transactions } from "./transactions.ts"
import { wire } from "./wire.ts"

describe.skipIf("missing" in inject("broker"))("a real Pulsar 5", () => {
  let own: RunningBroker | undefined
  let broker: ScalableBroker
  beforeAll(async () => {
    const { PULSAR_5_ADMIN_URL, PULSAR_5_URL } = process.env
    if (!PULSAR_5_URL) {
      own = await startBroker({ version: "5.0.2", settings: { transactionCoordinatorEnabled: "true" } })
    }
    broker = await ofPulsar5(own?.serviceUrl ?? PULSAR_5_URL!, own?.adminUrl ?? PULSAR_5_ADMIN_URL!)
  })
  afterAll(() => own?.stop())

  // These tests mostly wait, and each has its own topics and client.
  describe.concurrent("side by side", () => {
    wire("frames on Pulsar", () => broker, { isMended: true })
    layouts("layouts on Pulsar", () => broker)
    consuming("consuming on Pulsar", () => broker, { isMended: true })
    members("members on Pulsar", () => broker)
    reading("reading on Pulsar", () => broker)
    admin("the admin client on Pulsar", () => broker)
    commands("the command line on Pulsar", () => broker)
    java("with the Java client", () => broker)
    besideJava("across a change, beside the Java client", () => broker)
    transactions("transactions on Pulsar", () => broker)
    sending("sending on Pulsar", () => broker)
  })

  // One of these measures the heap.
  if (process.env["SCALABLE"] === "all") soak("long runs on Pulsar", () => broker)
})
