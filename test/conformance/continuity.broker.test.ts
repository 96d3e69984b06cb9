import { describe } from "@effect/vitest"
import { inject } from "vitest"
import { admin } from "../pulsar/admin.ts"
import { beyondEnd } from "./beyondEnd.ts"
import { ofPulsar } from "./broker.ts"
import { checkpoints } from "./checkpoints.ts"
import { compactedAcks } from "./compactedAcks.ts"
import { continuity } from "./continuity.ts"
import { damage } from "./damage.ts"
import { deletions } from "./deletions.ts"
import { ledgerEnds } from "./ledgerEnds.ts"
import { missed } from "./missed.ts"
import { nonDurable } from "./nonDurable.ts"
import { oldTopics } from "./oldTopics.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a real Pulsar", () => {
  if ("missing" in given) return
  const broker = ofPulsar(given.serviceUrl, given.adminUrl)
  const api = admin(given.adminUrl)
  continuity("continuity on Pulsar", () => broker, () => api)
  deletions("deletions on Pulsar", () => broker, () => api)
  beyondEnd("ids beyond the end on Pulsar", () => broker)
  nonDurable("non-durable redelivery on Pulsar", () => broker)
  missed("missed messages on Pulsar", () => broker, () => api, true)
  ledgerEnds("ledger ends on Pulsar", () => broker, () => api)
  checkpoints("checkpoints on Pulsar", () => broker, () => api)
  oldTopics("old topics on Pulsar", () => broker, () => api)
  compactedAcks("a compacted backlog on Pulsar", () => broker, () => api)
  damage("damage on Pulsar", () => broker)
})
