/**
 * The tests in this folder each hold one statement of the manual about loss, duplicates or order. Most run on TestBroker
 * under TestClock.
 */
import { it } from "@effect/vitest"
import { Effect, type Scope } from "effect"
import { TestClock } from "effect/testing"
import { type PulsarAdmin, PulsarClient } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { settle, type Stage, stageOf } from "../support/consuming.ts"

type Services = PulsarClient.PulsarClient | PulsarAdmin.PulsarAdmin | Scope.Scope

export const test = (
  title: string,
  body: (stage: Stage) => Effect.gen.Return<unknown, unknown, Services>,
  options?: Parameters<typeof TestBroker.layer>[0]
) =>
  it.effect(title, () =>
    Effect.gen(function*() {
      yield* body(stageOf(yield* TestBroker.TestBroker, yield* PulsarClient.PulsarClient))
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer(options))))

/** Advances the clock second by second. */
export const pass = (seconds: number) =>
  Effect.replicateEffect(Effect.andThen(settle, TestClock.adjust("1 second")), seconds, { discard: true })

export const fork = Effect.forkChild({ startImmediately: true })

/** The payloads of a topic's entries, which must not be batches. */
export const storedOn = (broker: TestBroker.TestBroker, topic = "t") =>
  broker.entries(topic).map(({ payload }) => Buffer.from(payload).toString())
