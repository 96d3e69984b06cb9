/**
 * A sample of the generated programs on a real Pulsar. `MODEL_SEEDS=FROM-TO` plays others.
 */
import { describe } from "@effect/vitest"
import { Effect, References } from "effect"
import { afterAll, beforeAll, inject } from "vitest"
import { type Broker, ofPulsar } from "../conformance/broker.ts"
import { testOn } from "../conformance/support.ts"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { play } from "./play.ts"
import { rareScenarioOf, scenarioOf } from "./scenario.ts"

const given = inject("broker")
const [from, to] = (process.env["MODEL_SEEDS"] ?? "0-23").split("-").map(Number)
const atOnce = 8

describe.skipIf("missing" in given)("generated programs on a real Pulsar", () => {
  if ("missing" in given) return
  let running: RunningBroker
  let broker: Broker
  beforeAll(async () => {
    running = await startBroker({
      settings: {
        transactionCoordinatorEnabled: "true",
        acknowledgmentAtBatchIndexLevelEnabled: "true",
        activeConsumerFailoverDelayTimeMillis: "100"
      },
      startTimeoutMs: 120_000
    })
    broker = ofPulsar(running.serviceUrl, running.adminUrl)
  }, 130_000)
  afterAll(() => running?.stop(), 60_000)
  const unload = (topic: string) => Effect.ignore(Effect.tryPromise(() => broker.unload(topic)))
  const seeds = Array.from({ length: to - from + 1 }, (_, i) => from + i)
  const all = [...seeds.map(scenarioOf), ...seeds.slice(0, atOnce).map(rareScenarioOf)]
  for (let first = 0; first < all.length; first += atOnce) {
    const scenarios = all.slice(first, first + atOnce)
    testOn(() => broker, 120_000)(
      `keep the manual's promises, scenarios from ${first}`,
      () =>
        Effect.forEach(scenarios, (scenario) => play(scenario, broker, unload), { concurrency: atOnce }).pipe(
          Effect.provideService(References.MinimumLogLevel, "None")
        )
    )
  }
})
