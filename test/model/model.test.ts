/**
 * Generated programs on the TestBroker, under TestClock. `MODEL_SEEDS=FROM-TO` plays others.
 */
import { describe, it } from "@effect/vitest"
import { Effect, References } from "effect"
import { TestClock } from "effect/testing"
import { PulsarClient } from "../../src/index.ts"
import { ofTestBroker } from "../conformance/broker.ts"
import { start } from "../support/memoryClient.ts"
import { play } from "./play.ts"
import { rareScenarioOf, scenarioOf, ways } from "./scenario.ts"

const [from, to] = (process.env["MODEL_SEEDS"] ?? "0-399").split("-").map(Number)
const seeds = Array.from({ length: to - from + 1 }, (_, i) => from + i)
const scenarios = [...seeds.map(scenarioOf), ...seeds.slice(0, 8).map(rareScenarioOf)]

const passTime = Effect.forever(Effect.andThen(Effect.repeat(Effect.yieldNow, { times: 10 }), TestClock.adjust(25)))

describe.each(ways)("%s", (way) => {
  it.effect.each(scenarios.filter((it) => it.way === way))(
    "keeps the manual's promises, seed $seed (%#)",
    (scenario) =>
      Effect.gen(function*() {
        const { broker, client } = yield* start({ batchIndexAcks: true, failoverDelay: 100 })
        yield* play(scenario, ofTestBroker(broker), () => Effect.sync(() => broker.dropConnections())).pipe(
          Effect.provideService(PulsarClient.PulsarClient, client)
        )
      }).pipe(Effect.scoped, Effect.raceFirst(passTime), Effect.provideService(References.MinimumLogLevel, "None"))
  )
})
