/**
 * A handler's failure reaches Effect's `ErrorReporter` and the handler's trace, from each loop.
 */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Context, Effect, ErrorReporter, Exit, type Fiber, Logger, Option, Tracer } from "effect"
import { TestClock } from "effect/testing"
import { Consumer, type Message, Producer, Warnings } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { topic } from "../../support/memoryClient.ts"

type Handler = (messages: ReadonlyArray<Message.Message<string>>) => Effect.Effect<unknown, unknown>
type Options = Pick<Consumer.RunOptions<string, unknown>, "onFailure">
type Loop = (
  consumer: Consumer.Consumer<string>,
  handler: Handler,
  options?: Options
) => Effect.Effect<unknown, unknown>

const loops = {
  run: (consumer, handler, options) => consumer.run((message) => handler([message]), options),
  runBatches: (consumer, handler, options) => consumer.runBatches(handler, options),
  runTransactions: (consumer, handler) => consumer.runTransactions(handler)
} satisfies Record<string, Loop>

const error = new Error("postgres://user:secret@host refused")
const spanIdOf = ({ context }: Fiber.Fiber<unknown, unknown>) =>
  Context.getOrUndefined(context, Tracer.ParentSpan)?.spanId

/** Handles three messages. A call with the second one takes a second, and then runs `failure`. */
const play = (loop: Loop, failure: Effect.Effect<unknown, unknown>, options?: Options, onReport = () => {}) =>
  Effect.gen(function*() {
    const reports: Array<{ error: unknown; spanId: string | undefined }> = []
    const lines: Array<string | undefined> = []
    const spans: Array<Tracer.Span> = []
    // `ErrorReporter.make` would hide a second report of the same error.
    const reporter: ErrorReporter.ErrorReporter = {
      [ErrorReporter.TypeId]: ErrorReporter.TypeId,
      report: ({ cause, fiber }) => {
        reports.push({ error: Cause.squash(cause), spanId: spanIdOf(fiber) })
        onReport()
      }
    }
    const logger = Logger.make(({ fiber, logLevel }) => {
      if (logLevel === "Warn" || logLevel === "Error") lines.push(spanIdOf(fiber))
    })
    const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: "1 hour" })
    yield* (yield* Producer.make({ topic, batching: false })).sendAll(["a", "bad", "c"])
    const handler: Handler = Effect.fnUntraced(function*(messages) {
      if (!messages.some(({ value }) => value === "bad")) return
      const span = yield* Effect.currentSpan
      // A transaction has a span of its own inside the handler's.
      spans.push(span.kind === "consumer" ? span : Option.getOrThrow(span.parent) as Tracer.Span)
      yield* Effect.delay(failure, "1 second")
    })
    const running = yield* loop(consumer, handler, options).pipe(
      Effect.provide([ErrorReporter.layer([reporter]), Logger.layer([logger])]),
      Effect.forkScoped
    )
    yield* TestClock.adjust("10 seconds")
    assert.isUndefined(running.pollUnsafe())
    return { lines, reports, span: spans.at(-1)! }
  }).pipe(Effect.scoped, Effect.provide(TestBroker.layer({ client: { tracing: true } })))

describe.each(Object.entries(loops))("%s", (_, loop) => {
  it.effect.each(["fail", "die"] as const)(
    "reports Effect.%s once, and logs it in the handler's span",
    (kind) =>
      Effect.gen(function*() {
        const { lines, reports, span: { spanId, status } } = yield* play(
          loop,
          kind === "fail" ? Effect.fail(error) : Effect.die(error)
        )
        assert.deepStrictEqual(reports, [{ error, spanId }])
        assert.strictEqual(reports[0].error, error)
        assert.deepStrictEqual(lines, [spanId])
        assert(status._tag === "Ended" && Exit.isFailure(status.exit))
        assert.isAtLeast(Number(status.endTime - status.startTime), 1e9)
      })
  )

  it.effect("reports a failure whose line is silenced", () =>
    Effect.gen(function*() {
      const silence = Warnings.silence("handler_failed", "transaction_failed")
      const { lines, reports } = yield* Effect.provide(play(loop, Effect.fail(error)), silence)
      assert.deepStrictEqual([lines.length, reports.length], [0, 1])
    }))

  it.effect("logs and goes on if the reporter throws", () =>
    Effect.gen(function*() {
      const { lines, reports } = yield* play(loop, Effect.fail(error), {}, () => assert.fail("a broken reporter"))
      assert.deepStrictEqual([lines.length, reports.length], [1, 1])
    }))
})

describe.each(["run", "runBatches"] as const)("%s with onFailure", (name) => {
  const bug = new Error("a bug in onFailure")
  const throwing = () => {
    throw bug
  }
  it.effect.each<readonly [string, Effect.Effect<never, unknown>, Options["onFailure"], ReadonlyArray<Error>]>([
    ["nothing for a failure that it handles", Effect.fail(error), () => "ack", []],
    ["a defect, which it doesn't get", Effect.die(error), () => "ack", [error]],
    ["a failure whose action is impossible", Effect.fail(error), () => "deadLetter", [error]],
    ["its own defect", Effect.fail(error), throwing, [bug]]
  ])("reports %s", ([, failure, onFailure, expected]) =>
    Effect.gen(function*() {
      const { lines, reports } = yield* play(loops[name], failure, { onFailure })
      assert.deepStrictEqual(reports.map(({ error }) => error), [...expected])
      assert.lengthOf(lines, expected.length)
    }))
})
