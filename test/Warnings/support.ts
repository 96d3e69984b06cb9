/**
 * A program on a broker in memory, whose warnings the test can read.
 */
import { Clock, Effect, Logger, References } from "effect"
import { TestClock } from "effect/testing"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Warnings from "../../src/Warnings.ts"
import { Recent } from "../../src/Warnings/log.ts"
import { ownRegistry } from "../support/metrics.ts"

export interface Line {
  readonly code: unknown
  readonly level: string
  readonly text: string
}

export interface Log {
  readonly lines: ReadonlyArray<Line>
  readonly codes: () => ReadonlyArray<unknown>
  /** The texts at the level info, which `lines` leaves out. */
  readonly infos: ReadonlyArray<string>
}

/** Runs a test with its own log, metrics and recent warnings. */
export const logged = <A, E, R>(test: (log: Log) => Effect.Effect<A, E, R>) =>
  Effect.suspend(() => {
    const lines: Array<Line> = []
    const infos: Array<string> = []
    const logger = Logger.make(({ fiber, logLevel: level, message }) => {
      const code = fiber.getRef(References.CurrentLogAnnotations)[Warnings.annotation]
      if (level === "Info") infos.push(String(message))
      else lines.push({ code, level, text: String(message) })
    })
    return test({ infos, lines, codes: () => lines.map(({ code }) => code) }).pipe(
      Effect.provideService(References.CurrentLoggers, new Set([logger])),
      Effect.provideService(Recent, new Map()),
      ownRegistry
    )
  })

/** Like `logged`, with a broker and a client. */
export const program =
  <Step extends Effect.Effect<unknown, unknown, unknown>>(
    test: (log: Log, broker: TestBroker.TestBroker) => Generator<Step, void, never>,
    options?: Parameters<typeof TestBroker.layer>[0]
  ) =>
  () =>
    logged((log) =>
      Effect.flatMap(TestBroker.TestBroker, (broker) => Effect.gen(() => test(log, broker))).pipe(
        Effect.scoped,
        Effect.provide(TestBroker.layer(options))
      )
    )

export const minutes = (count: number) => TestClock.adjust(count * 60_000)

export const numbered = (count: number): Array<string> => Array.from({ length: count }, (_, i) => `m${i}`)

/** The test's clock, with another date. Setting the TestClock to it would run decades of timers. */
export const clockAt = (millis: number) =>
  Effect.map(Clock.Clock, (clock): Clock.Clock =>
    Object.assign(Object.create(clock), {
      currentTimeMillisUnsafe: () => millis,
      currentTimeMillis: Effect.succeed(millis)
    }))
