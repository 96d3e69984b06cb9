import { describe, inject } from "vitest"
import { activity } from "./activity.ts"
import { ofPulsar } from "./broker.ts"
import { deliveries } from "./deliveries.ts"
import { encrypted } from "./encryption.ts"
import { jobs } from "./jobs.ts"
import { letters } from "./letters.ts"
import { newest } from "./newest.ts"
import { nonPersistent } from "./nonPersistent.ts"
import { observing } from "./observing.ts"
import { ownership } from "./ownership.ts"
import { partitions } from "./partitions.ts"
import { positions } from "./positions.ts"
import { publishTimes } from "./publishTimes.ts"
import { redelivery } from "./redelivery.ts"
import { refusals } from "./refusals.ts"
import { schemas } from "./schemas.ts"
import { sending } from "./sending.ts"
import { settling } from "./settling.ts"
import { full, small, storms } from "./storms.ts"
import { streams } from "./streams.ts"
import { subscriptions } from "./subscriptions.ts"
import { takeover } from "./takeover.ts"
import { topics } from "./topics.ts"

const given = inject("broker")

// On a machine without Java and Maven only; in CI the run has failed before (test/support/globalSetup.ts).
describe.skipIf("missing" in given)("a real Pulsar", () => {
  if ("missing" in given) return
  const broker = ofPulsar(given.serviceUrl, given.adminUrl)
  // These tests mostly wait, and each has its own topics and client.
  describe.concurrent("side by side", () => {
    deliveries("deliveries on Pulsar", () => broker)
    partitions("partitions on Pulsar", () => broker)
    letters("letters on Pulsar", () => broker)
    jobs("jobs on Pulsar", () => broker)
    positions("positions on Pulsar", () => broker)
    publishTimes("publish times on Pulsar", () => broker)
    subscriptions("subscriptions on Pulsar", () => broker)
    sending("sending to Pulsar", () => broker)
    settling("settling on Pulsar", () => broker)
    observing("observing on Pulsar", () => broker)
    schemas("schemas on Pulsar", () => broker)
    redelivery("redelivery on Pulsar", () => broker)
    nonPersistent("non-persistent topics on Pulsar", () => broker)
    refusals("refusals of Pulsar", () => broker)
    activity("activity on Pulsar", () => broker)
    takeover("takeover on Pulsar", () => broker, ["keyShared"], (way) => way !== "runTransactions")
    newest("the newest message on Pulsar", () => broker)
    topics("topics on Pulsar", () => broker)
  })

  // These keep the process busy, and the storms measure its memory.
  ownership("ownership on Pulsar", () => broker)
  encrypted("encryption on Pulsar", () => broker)
  storms("storms on Pulsar", () => broker, process.env["CHUNK_STORM"] === "full" ? full : small)
  streams("streams on Pulsar", () => broker)
})
