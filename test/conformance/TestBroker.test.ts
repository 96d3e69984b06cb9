import { Effect, Exit, Scope } from "effect"
import { afterAll, beforeAll, describe } from "vitest"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { activity } from "./activity.ts"
import { type Broker, ofTestBroker } from "./broker.ts"
import { chunks } from "./chunks.ts"
import { cutTransactions } from "./cutTransactions.ts"
import { deliveries } from "./deliveries.ts"
import { encrypted } from "./encryption.ts"
import { jobs, jobsBesideTransactions } from "./jobs.ts"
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
import { small, storms } from "./storms.ts"
import { streams } from "./streams.ts"
import { subscriptions } from "./subscriptions.ts"
import { conformance } from "./suite.ts"
import { takeover } from "./takeover.ts"
import { topics } from "./topics.ts"
import { transactions } from "./transactions.ts"

const scope = Scope.makeUnsafe()
let broker: Broker

beforeAll(async () => {
  broker = ofTestBroker(await Effect.runPromise(Scope.provide(TestBroker.make({ batchIndexAcks: true }), scope)))
})
afterAll(() => Effect.runPromise(Scope.close(scope, Exit.void)))

// These tests mostly wait, and each has its own topics and client.
describe.concurrent("side by side", () => {
  deliveries("deliveries on the TestBroker", () => broker)
  partitions("partitions on the TestBroker", () => broker)
  letters("letters on the TestBroker", () => broker)
  jobs("jobs on the TestBroker", () => broker)
  jobsBesideTransactions("jobs beside transactions on the TestBroker", () => broker)
  positions("positions on the TestBroker", () => broker)
  publishTimes("publish times on the TestBroker", () => broker)
  subscriptions("subscriptions on the TestBroker", () => broker)
  sending("sending to the TestBroker", () => broker)
  settling("settling on the TestBroker", () => broker)
  observing("observing on the TestBroker", () => broker)
  schemas("schemas on the TestBroker", () => broker)
  redelivery("redelivery on the TestBroker", () => broker)
  activity("activity on the TestBroker", () => broker)
  nonPersistent("non-persistent topics on the TestBroker", () => broker)
  refusals("refusals of the TestBroker", () => broker)
  takeover("takeover on the TestBroker", () => broker, ["exclusive", "failover", "shared", "keyShared"])
  newest("the newest message on the TestBroker", () => broker)
  topics("topics on the TestBroker", () => broker)
})

// These keep the process busy, and the storms measure its memory.
conformance("conformance on the TestBroker", () => broker)
chunks("chunks on the TestBroker", () => broker)
encrypted("encryption on the TestBroker", () => broker)
storms("storms on the TestBroker", () => broker, small)
streams("streams on the TestBroker", () => broker)
transactions("transactions on the TestBroker", () => broker)
cutTransactions("cut transactions on the TestBroker", () => broker)
ownership("ownership on the TestBroker", () => broker)
