import { Effect, Exit, Scope } from "effect"
import { afterAll, beforeAll } from "vitest"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { admin } from "../pulsar/admin.ts"
import { beyondEnd } from "./beyondEnd.ts"
import { ofTestBroker } from "./broker.ts"
import { checkpoints } from "./checkpoints.ts"
import { compactedAcks } from "./compactedAcks.ts"
import { continuity } from "./continuity.ts"
import { damage } from "./damage.ts"
import { deletions } from "./deletions.ts"
import { ledgerEnds } from "./ledgerEnds.ts"
import { missed } from "./missed.ts"
import { nonDurable } from "./nonDurable.ts"
import { oldTopics } from "./oldTopics.ts"

const scope = Scope.makeUnsafe()
let broker: TestBroker.TestBroker
let quirky: TestBroker.TestBroker

beforeAll(async () => {
  broker = await Effect.runPromise(Scope.provide(TestBroker.make({ adminPort: 0 }), scope))
  const quirks = { marksNextLedger: true, passesCompacted: true }
  quirky = await Effect.runPromise(Scope.provide(TestBroker.make({ adminPort: 0, quirks }), scope))
})
afterAll(() => Effect.runPromise(Scope.close(scope, Exit.void)))

continuity("continuity on the TestBroker", () => ofTestBroker(broker), () => admin(broker.adminUrl!))
deletions("deletions on the TestBroker", () => ofTestBroker(broker), () => admin(broker.adminUrl!), true)
beyondEnd("ids beyond the end on the TestBroker", () => ofTestBroker(broker))
nonDurable("non-durable redelivery on the TestBroker", () => ofTestBroker(broker))
ledgerEnds("ledger ends on the TestBroker", () => ofTestBroker(broker), () => admin(broker.adminUrl!))
ledgerEnds("ledger ends as on Pulsar 5.0.2", () => ofTestBroker(quirky), () => admin(quirky.adminUrl!))
missed("missed messages on the TestBroker", () => ofTestBroker(broker), () => admin(broker.adminUrl!), false)
checkpoints("checkpoints on the TestBroker", () => ofTestBroker(broker), () => admin(broker.adminUrl!))
oldTopics("old topics on the TestBroker", () => ofTestBroker(broker), () => admin(broker.adminUrl!))
compactedAcks("a compacted backlog on the TestBroker", () => ofTestBroker(broker), () => admin(broker.adminUrl!))
damage("damage on the TestBroker", () => ofTestBroker(broker))
