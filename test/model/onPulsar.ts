/**
 * A sample of the generated programs on a real Pulsar. `transactions.broker.test.ts` runs it on its broker, which has
 * transactions. `MODEL_SEEDS=FROM-TO` plays others.
 */
import { describe } from "@effect/vitest"
import { Effect, References } from "effect"
import type { Broker } from "../conformance/broker.ts"
import { testOn } from "../conformance/support.ts"
import { play } from "./play.ts"
import { rareScenarioOf, scenarioOf } from "./scenario.ts"

const [from, to] = (process.env["MODEL_SEEDS"] ?? "0-23").split("-").map(Number)
const atOnce = 8

export const generatedPrograms = (brokerOf: () => Broker) =>
  describe("generated programs on a real Pulsar", () => {
    const unload = (topic: string) => Effect.ignore(Effect.tryPromise(() => brokerOf().unload(topic)))
    const seeds = Array.from({ length: to - from + 1 }, (_, i) => from + i)
    const all = [...seeds.map(scenarioOf), ...seeds.slice(0, atOnce).map(rareScenarioOf)]
    for (let first = 0; first < all.length; first += atOnce) {
      const scenarios = all.slice(first, first + atOnce)
      testOn(brokerOf, 120_000)(
        `keep the manual's promises, scenarios from ${first}`,
        () =>
          Effect.forEach(scenarios, (scenario) => play(scenario, brokerOf(), unload), { concurrency: atOnce }).pipe(
            Effect.provideService(References.MinimumLogLevel, "None")
          )
      )
    }
  })
