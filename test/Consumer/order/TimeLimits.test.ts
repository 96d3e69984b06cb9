/** The option `timeout`, and for how long the promise of a call with a time limit keeps its key. */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Clock, Duration, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { expectTypeOf } from "vitest"
import type { Consumer } from "../../../src/Consumer.ts"
import type { Message } from "../../../src/Message.ts"
import { Recent } from "../../../src/Warnings/log.ts"
import { attempt, promiseClient, texts } from "../../guarantees/receivingWays.ts"
import { start } from "./slowSaves.ts"
import { after, keyed } from "./support.ts"

const same = assert.deepStrictEqual
const hour = 3_600_000

type Handler = (message: Message<string>) => Effect.Effect<unknown, unknown>
type Loop = (consumer: Consumer<string>, handler: Handler, timeout: number) => Effect.Effect<void, unknown>

const single = { maxMessages: 1, drainTimeout: 0 }

const limits = {
  "run with timeout": (consumer, handler, timeout) => consumer.run(handler, { timeout, drainTimeout: 0 }),
  "runBatches with timeout": (consumer, handler, timeout) =>
    consumer.runBatches(([message]) => handler(message), { ...single, timeout }),
  "run with Effect.timeout": (consumer, handler, timeout) =>
    consumer.run((message) => Effect.timeout(handler(message), timeout), { drainTimeout: 0 }),
  "runBatches with Effect.timeout": (consumer, handler, timeout) =>
    consumer.runBatches(([message]) => Effect.timeout(handler(message), timeout), single)
} satisfies Record<string, Loop>

/** A consumer, and the codes of its warnings about the promises of its handlers. */
const watched = Effect.fnUntraced(function*({ consume }: Effect.Success<ReturnType<typeof keyed>>) {
  const recent: typeof Recent.Service = new Map()
  const consumer = yield* Effect.provideService(consume({ nackDelay: 1000 }), Recent, recent)
  const codes = () => [...recent.values()].map(({ code }) => code).filter((code) => /^handler_(sta|aba)/.test(code))
  return { codes, consumer }
})

describe("the option timeout", () => {
  it.effect.each(["run", "runBatches"] as const)(
    "interrupts a call of %s, which fails with a TimeoutError",
    (loop) =>
      Effect.gen(function*() {
        const { backlog, consume, send } = yield* start(0)
        send("a1", "a2")
        const events: Array<unknown> = []
        const hang = Effect.onInterrupt(Effect.never, () => Effect.sync(() => events.push("interrupted")))
        const handler = ({ value }: Message<string>) => value === "a1" ? hang : Effect.sync(() => events.push(value))
        const onFailure = (error: unknown) => (events.push(Cause.isTimeoutError(error)), "ack" as const)
        const consumer = yield* consume({ type: "shared" })
        yield* Effect.forkScoped(
          loop === "run"
            ? consumer.run(handler, { onFailure, timeout: "8 seconds" })
            : consumer.runBatches(([message]) => handler(message), { ...single, onFailure, timeout: "8 seconds" })
        )
        yield* after(7000, 7)
        same(events, [])
        yield* after(2000, 4)
        same([events, backlog()], [["interrupted", true, "a2"], 0])
      })
  )

  it("alone adds the TimeoutError to the type of onFailure", () => {
    const failing = () => Effect.fail("down" as const)
    const loopsOf = (consumer: Consumer<string>, timeout: Duration.Input | undefined) => [
      consumer.run(failing, { onFailure: (error) => (expectTypeOf(error).toEqualTypeOf<"down">(), "nack") }),
      consumer.run(failing, {
        onFailure: (error) => (expectTypeOf(error).toEqualTypeOf<"down" | Cause.TimeoutError>(), "nack"),
        timeout: "8 seconds"
      }),
      consumer.runBatches(failing, {
        timeout,
        onFailure: (error) => (expectTypeOf(error).toEqualTypeOf<"down" | Cause.TimeoutError>(), "nack")
      })
    ]
    expectTypeOf(loopsOf).toBeFunction()
  })
})

describe.each(Object.entries(limits))("%s", (name, loop) => {
  it.effect("a promise that has timed out keeps its key, but not its worker", () =>
    Effect.gen(function*() {
      const staged = yield* start(14_000)
      staged.send("a1", "b1", "a2")
      const { codes, consumer } = yield* watched(staged)
      yield* Effect.all([Effect.forkScoped(loop(consumer, staged.saving, 5000)), after(20_000, 40)])
      same([staged.log(), staged.backlog(), codes()], ["+a1 +b1 -b1 -a1 +a1 -a1 +a2 -a2", 0, []])
    }))

  it.effect.each([[8000, 68_000], [100_000, 200_000]])(
    "a promise that hangs under a limit of %i ms keeps its key until %i ms",
    ([limit, end]) =>
      Effect.gen(function*() {
        const staged = yield* start(hour)
        staged.send("a1", "a2")
        const { codes, consumer } = yield* watched(staged)
        yield* Effect.all([Effect.forkScoped(loop(consumer, staged.saving, limit)), after(end - 1000, 20)])
        same([staged.log(), codes()], ["+a1", []])
        yield* after(6000, 12)
        same([staged.log(), codes()], ["+a1 +a1 -a1 +a2 -a2", ["handler_abandoned"]])
      })
  )

  it.effect("a promise that rejects at its signal holds nothing up", () =>
    Effect.gen(function*() {
      const staged = yield* start(0)
      staged.send("a1", "a2")
      let calls = 0
      const untilAborted = (signal: AbortSignal) => new Promise((_, reject) => signal.addEventListener("abort", reject))
      const handler = () => calls++ === 0 ? Effect.tryPromise(untilAborted) : Effect.void
      const { consumer } = yield* watched(staged)
      yield* Effect.all([Effect.forkScoped(loop(consumer, handler, 5000)), after(7000, 14)])
      same([calls, staged.backlog()], [3, 0])
    }))

  // An option has asked for the wait, and a sleep only suggests it.
  const afterAMinute = name.endsWith("Effect.timeout") ? ["handler_stalled"] : []

  it.effect("a job of 85 seconds under a limit of 10 minutes doesn't run beside itself after an unload", () =>
    Effect.gen(function*() {
      const staged = yield* start(85_000)
      staged.send("a1", "a2")
      const { codes, consumer } = yield* watched(staged)
      yield* Effect.forkScoped(loop(consumer, staged.saving, 600_000))
      yield* Effect.all([after(1000, 4), staged.unload, after(90_000, 45)])
      same([staged.log(), staged.backlog(), codes()], ["+a1 -a1 +a1 -a1 +a2 -a2", 0, afterAMinute])
    }))

  it.effect("after an unload, a job that hangs keeps its key for the limit", () =>
    Effect.gen(function*() {
      const staged = yield* start(hour)
      staged.send("a1", "a2")
      const { codes, consumer } = yield* watched(staged)
      yield* Effect.forkScoped(loop(consumer, staged.saving, 120_000))
      yield* Effect.all([after(1000, 4), staged.unload, after(115_000, 23)])
      same(staged.log(), "+a1")
      yield* after(6000, 12)
      same([staged.log(), codes()], ["+a1 +a1 -a1 +a2 -a2", [...afterAMinute, "handler_abandoned"]])
    }))
})

describe("after an unload, a call that has forked a fiber keeps its key for only a minute", () => {
  const beside = (sleep: Effect.Effect<unknown>) => (work: Effect.Effect<unknown, unknown>) =>
    Effect.andThen(Effect.forkChild(sleep), work)
  const handlers = {
    "under a short Effect.timeout": Effect.timeout("30 seconds"),
    "if that fiber has no sleep": beside(Effect.never),
    "if that fiber sleeps without end": beside(Effect.sleep(Duration.infinity)),
    "if its long sleep has ended before": (work) =>
      Effect.andThen(Effect.timeout(Effect.yieldNow, hour), beside(Effect.never)(work))
  } satisfies Record<string, ReturnType<typeof beside>>

  it.effect.each(Object.entries(handlers))(
    "%s, although an earlier call's child sleeps",
    ([, limit]) =>
      Effect.gen(function*() {
        const staged = yield* start(hour)
        staged.send("c1", "a1")
        const { codes, consumer } = yield* watched(staged)
        const handler: Handler = (message) =>
          message.value === "c1" ? Effect.forkChild(Effect.sleep(hour)) : limit(staged.saving(message))
        yield* Effect.forkScoped(consumer.run(handler))
        yield* Effect.all([after(1000, 4), staged.unload, after(55_000, 11)])
        same(staged.log(), "+a1")
        yield* after(6000, 12)
        same([staged.log(), codes()], ["+a1 +a1 -a1", ["handler_abandoned"]])
      })
  )
})

it.effect("a promise that a successful call has left doesn't hold the key of the next call that fails", () =>
  Effect.gen(function*() {
    const staged = yield* start(hour)
    staged.send("a1", "b1")
    const { consumer } = yield* watched(staged)
    yield* Effect.forkScoped(
      consumer.run((message): Effect.Effect<unknown, unknown> =>
        message.value === "b1" && message.redeliveryCount === 0
          ? Effect.fail("once")
          : Effect.timeoutOption(staged.saving(message), 5000)
      )
    )
    yield* after(10_000, 20)
    same([staged.log(), staged.backlog()], ["+a1 +b1 -b1", 0])
  }))

describe("the parts of a failed group wait for the promise that its call has left", () => {
  const options = { nackDelay: 1000, deadLetter: { topic: "dead", maxRedeliverCount: 1 } }

  it.effect.each([5000, 30_000])(
    "after the error of another message, if it takes %i ms",
    (millis) =>
      Effect.gen(function*() {
        const staged = yield* start(millis)
        staged.send("a1", "x1", "a2")
        const save = (messages: ReadonlyArray<Message<string>>) =>
          Effect.forEach(messages.filter(({ key }) => key === "a"), staged.saving)
        const check = (messages: ReadonlyArray<Message<string>>) =>
          messages.some(({ key }) => key === "x") ? Effect.delay(Effect.fail("bad"), 100) : Effect.void
        const consumer = yield* staged.consume(options)
        yield* Effect.forkScoped(consumer.runBatches((all) => Effect.all([save(all), check(all)], { concurrency: 2 })))
        yield* after(millis + 10_000, 60)
        assert.match(staged.log(), /^(\+a1 -a1 )+(\+a2 -a2 ?)+$/)
        same([staged.backlog(), staged.broker.entries("dead").length], [0, 1])
      })
  )

  it.effect.each(["Effect", "promises"])(
    "before each is tried alone for a dead letter, with %s",
    (way) =>
      Effect.gen(function*() {
        const staged = yield* start(14_000)
        staged.send("a1", "a2")
        const loop = { timeout: 5000, onFailure: () => "deadLetter" as const }
        if (way === "Effect") {
          yield* Effect.forkScoped((yield* staged.consume(options)).runBatches(Effect.forEach(staged.saving), loop))
        } else {
          const client = yield* promiseClient(staged.broker)
          const subscribing = { ...options, topic: texts("t"), subscription: "s", initialPosition: "earliest" } as const
          const consumer = yield* attempt(() => client.subscribe(subscribing))
          const saveAll = async (messages: ReadonlyArray<Message<string>>, { signal }: { signal: AbortSignal }) => {
            for (const message of messages) if (!signal.aborted) await staged.save(message)
          }
          yield* Effect.forkScoped(attempt(() => consumer.runBatches(saveAll, loop)))
        }
        yield* after(20_000, 40)
        same([staged.log(), staged.backlog(), staged.broker.entries("dead")], ["+a1 -a1 +a1 -a1 +a2 -a2", 0, []])
      })
  )
})

it.effect("a handler can use a clock that has private fields, and can move the TestClock", () =>
  Effect.gen(function*() {
    const { consume, send } = yield* keyed()
    class OwnClock {
      readonly #now = 42
      currentTimeMillisUnsafe() {
        return this.#now
      }
    }
    const test = yield* Clock.Clock
    const { currentTimeMillisUnsafe: _, ...others } = test
    const own: Clock.Clock = Object.assign(new OwnClock(), others)
    const seen: Array<number> = []
    send("a1")
    const handler = () =>
      Effect.andThen(
        TestClock.adjust(5),
        Clock.clockWith((it) => Effect.succeed(seen.push(it.currentTimeMillisUnsafe())))
      )
    const loop = yield* Effect.forkScoped(Effect.provideService((yield* consume()).run(handler), Clock.Clock, own))
    yield* Effect.andThen(after(1000, 4), Fiber.interrupt(loop))
    same(seen, [42])
  }))
