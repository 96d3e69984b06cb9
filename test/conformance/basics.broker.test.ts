/** The conformance tests that `npm test` runs on a real Pulsar. `pulsar.broker.test.ts` has the others. */
import { describe, inject } from "vitest"
import { ofPulsar } from "./broker.ts"
import { chunks } from "./chunks.ts"
import { conformance } from "./suite.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a real Pulsar", () => {
  if ("missing" in given) return
  const broker = ofPulsar(given.serviceUrl, given.adminUrl)
  conformance("conformance on Pulsar", () => broker)
  chunks("chunks on Pulsar", () => broker)
})
