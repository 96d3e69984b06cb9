/**
 * The classic names of scalable topics on a real broker. `npm run test:brokers` has one that is new enough.
 */
import { describe, inject } from "vitest"
import { ofPulsar } from "./broker.ts"
import { migrations } from "./migrations.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a real Pulsar", () => {
  if ("missing" in given) return
  migrations("scalable topics", () => ({ ...ofPulsar(given.serviceUrl, given.adminUrl), adminUrl: given.adminUrl }))
})
