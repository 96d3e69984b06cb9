/** A loop that starts while an earlier one of its consumer is stopping. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Fiber, FiberHandle, Latch, Scope } from "effect"
import type { Consumer } from "../../../src/Consumer.ts"
import { pass, settle, stage } from "../../support/consuming.ts"

type Work = (value: string) => Effect.Effect<unknown>

const drainTimeout = "2 seconds"
const loops = {
  run: (it, work) => it.run(({ value }) => work(value), { drainTimeout }),
  byKey: (it, work) => it.run(({ value }) => work(value), { concurrency: 4, ordering: "key", drainTimeout }),
  runBatches: (it, work) => it.runBatches(([{ value }]) => work(value), { maxMessages: 1, drainTimeout }),
  runTransactions: (it, work) => it.runTransactions(([{ value }]) => work(value), { maxMessages: 1, timeout: 3000 })
} satisfies Record<string, (consumer: Consumer<string>, work: Work) => unknown>

/** The work on the first of three messages waits for the gate, whatever interrupts it. */
const setUpOn = (type: "keyShared" | "shared", keyOf: (value: string) => string = () => "k") =>
  Effect.gen(function*() {
    const { consume, plain } = yield* stage()
    for (const value of ["1", "2", "3"]) plain(value, { partitionKey: keyOf(value) })
    const scope = yield* Scope.fork(yield* Effect.scope)
    const consumer = yield* Scope.provide(consume({ type }), scope)
    const gate = yield* Latch.make()
    const done: Array<string> = []
    const work: Work = (value) =>
      Effect.uninterruptible(Effect.map(value === "1" ? gate.await : Effect.void, () => done.push(value)))
    const handle = yield* FiberHandle.make()
    yield* Effect.addFinalizer(() => gate.open)
    const restart = <E>(loop: Effect.Effect<void, E>) => Effect.tap(FiberHandle.run(handle, loop), settle)
    return { consumer, done, open: Effect.andThen(gate.open, settle), restart, scope, work }
  })
const setUp = setUpOn("keyShared")
const withThreeKeys = setUpOn("keyShared", (value) => value)

describe("a restarted loop", () => {
  it.effect.each(["run", "byKey", "runBatches"] as const)(
    "%s keeps the order through two restarts",
    (name) =>
      Effect.gen(function*() {
        const { consumer, done, open, restart, work } = yield* setUp
        for (let i = 0; i < 3; i++) yield* restart(loops[name](consumer, work))
        yield* open
        assert.deepStrictEqual(done, ["1", "2", "3"])
      })
  )

  it.effect.each(["run", "runTransactions"] as const)(
    "%s waits only so long for a handler that hangs",
    (name) =>
      Effect.gen(function*() {
        const { consumer, done, restart, work } = yield* withThreeKeys
        for (let i = 0; i < 2; i++) yield* restart(loops[name](consumer, work))
        yield* pass(2)
        assert.deepStrictEqual(done, [])
        yield* pass(2)
        assert.deepStrictEqual(done, ["2", "3"])
      })
  )

  it.effect("holds the key of a handler that hangs, for as long as that runs", () =>
    Effect.gen(function*() {
      const { consumer, done, open, restart, work } = yield* setUp
      for (let i = 0; i < 2; i++) yield* restart(loops.run(consumer, work))
      yield* pass(5)
      assert.deepStrictEqual(done, [])
      yield* open
      assert.deepStrictEqual(done, ["1", "1", "2", "3"])
    }))

  it.effect("doesn't wait if it keeps no order", () =>
    Effect.gen(function*() {
      const { consumer, done, restart, work } = yield* setUp
      yield* restart(loops.run(consumer, work))
      yield* restart(consumer.run(({ value }) => work(value), { concurrency: 2, ordering: "none" }))
      assert.deepStrictEqual(done, ["2", "3"])
    }))

  it.effect.each(["run", "byKey", "runBatches", "runTransactions"] as const)(
    "%s on Shared waits only with ordering",
    (name) =>
      Effect.gen(function*() {
        const { consumer, done, restart, work } = yield* setUpOn("shared")
        for (let i = 0; i < 2; i++) yield* restart(loops[name](consumer, work))
        assert.deepStrictEqual(done, name === "byKey" ? [] : ["2", "3"])
      })
  )

  it.effect("doesn't wait for a loop that goes on", () =>
    Effect.gen(function*() {
      const { consumer, done, restart, work } = yield* withThreeKeys
      yield* restart(loops.run(consumer, work))
      yield* Effect.andThen(Effect.forkScoped(loops.run(consumer, work)), settle)
      assert.deepStrictEqual(done, ["2", "3"])
    }))

  it.effect("doesn't wait for the handler that has started it", () =>
    Effect.gen(function*() {
      const { consumer, done, open, restart, work } = yield* withThreeKeys
      yield* restart(
        consumer.run(({ value }) => Effect.andThen(work(value), loops.run(consumer, work)), { drainTimeout })
      )
      yield* restart(Effect.void)
      yield* open
      const handled = [...done]
      yield* pass(3)
      assert.deepStrictEqual(handled, ["1", "2", "3"])
    }))

  it.effect("fails without a call if the consumer closes during the wait", () =>
    Effect.gen(function*() {
      const { consumer, done, open, restart, scope, work } = yield* setUp
      yield* restart(loops.run(consumer, work))
      const waiting = yield* restart(loops.run(consumer, work))
      yield* Effect.all([Scope.close(scope, Exit.void), Effect.andThen(settle, open)], { concurrency: 2 })
      assert.strictEqual((yield* Effect.flip(Fiber.join(waiting))).reason._tag, "AlreadyClosedError")
      assert.deepStrictEqual(done, ["1"])
    }))
})
