/**
 * The supervisor alone, with fake sessions: what it does when a session can't be opened, is lost, is reassigned, or is
 * closed.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Deferred, Duration, Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import type { Connection } from "../../../src/Client/connection/connection.ts"
import type { Target } from "../../../src/Client/connection/connectionPool.ts"
import type { Cluster } from "../../../src/Client/lookup/lookup.ts"
import * as ServiceHosts from "../../../src/Client/lookup/serviceHosts.ts"
import * as Outages from "../../../src/Client/observing/outages.ts"
import type { Lost } from "../../../src/Client/sessions/sessionState.ts"
import * as Supervisor from "../../../src/Client/sessions/supervisor.ts"
import { Completion } from "../../../src/internal/completion.ts"
import * as PulsarError from "../../../src/PulsarError.ts"
import { settle, start } from "../../support/sessions.ts"

const clusterOf = (host: string): Cluster => ({ hosts: ServiceHosts.make([{ host, port: 6650 }]) })
const target = (host: string): Target => ({ address: { host, port: 6650 }, proxyToBroker: undefined })
const error = (reason: PulsarError.Reason): PulsarError.PulsarError => PulsarError.make("test", reason)
const notReady = error(new PulsarError.ServiceNotReadyError({ message: "not ready" }))

/**
 * Runs a supervisor on a fake session whose opens and losses the test controls. `log` records each step with its time.
 */
const rig = Effect.fnUntraced(function*(
  open: (attempt: number) => Effect.Effect<void, PulsarError.PulsarError> = () => Effect.void,
  options: { readonly createTimeout?: Duration.Input } = {}
) {
  const log: Array<string> = []
  const states: Array<string> = []
  const clock = yield* Clock.Clock
  const note = (what: string) => log.push(`${clock.currentTimeMillisUnsafe()} ${what}`)
  let attempt = 0
  let lost = Deferred.makeUnsafe<Lost>()
  const ended = new Completion<PulsarError.PulsarError | undefined>()
  const scope = yield* Scope.fork(yield* Effect.scope, "sequential")
  const run = Scope.provide(
    Supervisor.run({
      topic: "t",
      lookup: {
        broker: (_, cluster) =>
          Effect.sync(() => {
            note(`lookup ${cluster?.hosts.addresses[0].host ?? "service"}`)
            return target("owner")
          }),
        partitions: () => Effect.succeed(0),
        reportsMissingTopics: () => true,
        existingPartitions: () => Effect.succeed(0),
        topics: () => Effect.succeed({ topics: [], hash: "" }),
        watchTopics: () => Effect.void,
        assigned: () => undefined,
        serviceHosts: () => [],
        anyBroker: Effect.never,
        named: () => undefined,
        migrated: () => ({ migrated: undefined, error: undefined })
      },
      outages: yield* Outages.make,
      pool: {
        abandon: () => {},
        reportsMissingTopics: () => true,
        explain: (_, error) => error,
        scalableBrokers: () => [],
        recheck: () => {},
        release: () => Effect.void,
        size: () => 1,
        nextConnection: () => Effect.never,
        get: (target) =>
          Effect.sync(() => {
            note(`get ${target.address.host}`)
            return {} as Connection
          })
      },
      // With jitter the delays are 80 to 120 ms, 160 to 240 ms, and so on.
      backoff: { initialMillis: 100, maxMillis: 10_000 },
      deadline: yield* Supervisor.deadlineIn(Duration.fromInputUnsafe(options.createTimeout ?? "30 seconds")),
      operationTimeout: Duration.seconds(30),
      open: () =>
        Effect.suspend(() => {
          lost = Deferred.makeUnsafe()
          return Effect.as(open(attempt++), true)
        }),
      sessionState: { confirm: undefined, untilLost: () => Deferred.await(lost), ended },
      onState: (change) => void states.push(change._tag),
      fail: (error) => {
        note(`failed ${error.reason._tag}`)
        ended.resolve(Effect.succeed(error))
      }
    }),
    scope
  )
  return {
    log,
    states,
    end: (error?: PulsarError.PulsarError) =>
      Effect.andThen(Effect.sync(() => ended.resolve(Effect.succeed(error))), settle),
    /** The log entries without their timestamps. */
    events: () => log.map((line) => line.replace(/^\d+ /, "")),
    run,
    scope,
    attempts: () => attempt,
    lose: (how: Partial<Lost> = {}) =>
      Effect.andThen(
        Effect.sync(() => Deferred.doneUnsafe(lost, Effect.succeed({ error: undefined, ...how }))),
        settle
      )
  }
})

describe("Supervisor", () => {
  it.effect("the supervisor reopens a lost session after a backoff and a lookup", () =>
    Effect.gen(function*() {
      const it = yield* rig()
      yield* it.run
      yield* TestClock.adjust("10 seconds")
      yield* it.lose()
      assert.deepStrictEqual(it.events(), ["lookup service", "get owner"])
      yield* TestClock.adjust("79 millis")
      assert.strictEqual(it.attempts(), 1)
      yield* TestClock.adjust("41 millis")
      assert.deepStrictEqual(it.events().slice(2), ["lookup service", "get owner"])
    }))

  it.effect("the supervisor connects to an assigned broker at once, without a lookup", () =>
    Effect.gen(function*() {
      const it = yield* rig()
      yield* it.run
      yield* it.lose({ assigned: target("b") })
      assert.deepStrictEqual(it.events().slice(2), ["get b"])
    }))

  it.effect("the supervisor does a lookup after opening on an assigned broker has failed", () =>
    Effect.gen(function*() {
      const it = yield* rig((attempt) => attempt === 1 ? Effect.fail(notReady) : Effect.void)
      yield* it.run
      yield* it.lose({ assigned: target("b") })
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(it.events().slice(2), ["get b", "lookup service", "get owner"])
    }))

  it.effect("the supervisor backs off on repeated reassignments, but not after a session that stayed open", () =>
    Effect.gen(function*() {
      const it = yield* rig()
      yield* it.run
      for (let i = 0; i < 20; i++) yield* it.lose({ assigned: target("b") })
      assert.strictEqual(it.attempts(), 2)
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual(it.attempts(), 3)
      yield* it.lose({ assigned: target("b") })
      assert.strictEqual(it.attempts(), 4)
    }))

  it.effect("after a migration the supervisor sends all lookups to the new cluster", () =>
    Effect.gen(function*() {
      const it = yield* rig()
      yield* it.run
      yield* it.lose({ migrated: clusterOf("green") })
      assert.deepStrictEqual(it.events().slice(2), ["lookup green", "get owner"])
      yield* TestClock.adjust("10 seconds")
      yield* it.lose()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(it.events().slice(4), ["lookup green", "get owner"])
    }))

  it.effect("the supervisor backs off further when each session is lost right after opening", () =>
    Effect.gen(function*() {
      const it = yield* rig()
      yield* it.run
      for (let i = 0; i < 1000; i++) {
        yield* it.lose()
        yield* TestClock.adjust(10)
      }
      // Delays of 100, 200, 400 ms and so on allow at most nine attempts in ten seconds.
      assert.isAtMost(it.attempts(), 9)
    }))

  it.effect("the supervisor retries a first open until the deadline, with a last attempt at the deadline", () =>
    Effect.gen(function*() {
      const it = yield* rig(() => Effect.fail(notReady), { createTimeout: "1 second" })
      const fiber = yield* start(Effect.flip(it.run))
      yield* TestClock.adjust("999 millis")
      assert.isUndefined(fiber.pollUnsafe())
      const before = it.attempts()
      yield* TestClock.adjust("1 millis")
      assert.strictEqual(yield* Fiber.join(fiber), notReady)
      assert.strictEqual(it.attempts(), before + 1)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(it.attempts(), before + 1)
    }))

  it.effect("a permanent error on a reconnect fails the session once, without further attempts", () =>
    Effect.gen(function*() {
      const terminated = error(new PulsarError.TopicTerminatedError({ message: "over" }))
      const it = yield* rig((attempt) => attempt === 0 ? Effect.void : Effect.fail(terminated))
      yield* it.run
      yield* it.lose()
      yield* TestClock.adjust("1 hour")
      assert.deepStrictEqual(it.events().slice(2), ["lookup service", "get owner", "failed TopicTerminatedError"])
    }))

  for (
    const [how, end] of [["dies", Effect.die(new Error("a bug"))], ["interrupts itself", Effect.interrupt]] as const
  ) {
    it.effect(`a session open that ${how} is retried, and finally fails with a ConnectionError`, () =>
      Effect.gen(function*() {
        const ending = yield* rig(() => end, { createTimeout: "1 second" })
        const fiber = yield* start(Effect.exit(ending.run))
        yield* TestClock.adjust("1 second")
        const failure = yield* Effect.flip(yield* Fiber.join(fiber))
        assert.strictEqual(failure.reason._tag, "ConnectionError")
        assert.match(failure.message, /opening the session died: .*(a bug|interrupted)/)
        const later = yield* rig((attempt) => attempt === 1 ? end : Effect.void)
        yield* later.run
        yield* later.lose()
        yield* TestClock.adjust("1 second")
        assert.strictEqual(later.attempts(), 3)
      }))
  }

  it.effect("interrupting the caller stops the supervisor's first open, although the scope stays open", () =>
    Effect.gen(function*() {
      let undone = 0
      const it = yield* rig(() => Effect.onInterrupt(Effect.never, () => Effect.sync(() => undone++)))
      const fiber = yield* start(it.run)
      yield* settle
      yield* Fiber.interrupt(fiber)
      assert.strictEqual(undone, 1)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual(it.attempts(), 1)
    }))

  it.effect("closing the scope stops the supervisor while the session is open, backing off or opening", () =>
    Effect.gen(function*() {
      for (const state of ["open", "pause", "opening"]) {
        const it = yield* rig((attempt) => state === "opening" && attempt === 1 ? Effect.never : Effect.void)
        yield* it.run
        if (state !== "open") yield* it.lose()
        if (state === "opening") yield* TestClock.adjust("1 second")
        const closing = yield* start(Scope.close(it.scope, Exit.void))
        yield* settle
        assert.isDefined(closing.pollUnsafe())
        const before = it.attempts()
        yield* TestClock.adjust("1 hour")
        assert.strictEqual(it.attempts(), before)
      }
    }))
})
