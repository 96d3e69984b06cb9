/**
 * The suites of scalable topics on TestBroker. They hold it to the real broker, on which they run too.
 */
import { Effect, Exit, Scope } from "effect"
import { afterAll, beforeAll, describe } from "vitest"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { migrations } from "../conformance/migrations.ts"
import { admin } from "./admin.ts"
import { ofTestBroker5, type ScalableBroker } from "./broker.ts"
import { commands } from "./cli.ts"
import { consuming } from "./consuming.ts"
import { layouts } from "./layouts.ts"
import { members } from "./members.ts"
import { reading } from "./reading.ts"
import { sending } from "./sending.ts"
import { transactions } from "./transactions.ts"
import { wire } from "./wire.ts"

const scope = Scope.makeUnsafe()
let broker: ScalableBroker

beforeAll(async () => {
  const started = TestBroker.make({ adminPort: 0, batchIndexAcks: true })
  broker = await ofTestBroker5(await Effect.runPromise(Scope.provide(started, scope)))
})
afterAll(() => Effect.runPromise(Scope.close(scope, Exit.void)))

// These tests mostly wait, and each has its own topics and client.
describe.concurrent("side by side", () => {
  wire("frames on the TestBroker", () => broker)
  transactions("transactions on the TestBroker", () => broker)
  migrations("migrations on the TestBroker", () => broker)
  layouts("layouts on the TestBroker", () => broker)
  sending("sending on the TestBroker", () => broker)
  admin("the admin client on the TestBroker", () => broker)
  commands("the command line on the TestBroker", () => broker)
  consuming("consuming on the TestBroker", () => broker)
  members("members on the TestBroker", () => broker)
  reading("reading on the TestBroker", () => broker)
})
