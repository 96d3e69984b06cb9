/** The action `"outage"`, and the outages of a handler's sends. */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Effect, Metric } from "effect"
import * as PulsarError from "../../../src/PulsarError.ts"
import { logs } from "../../support/logs.ts"
import { after, keyed } from "../order/support.ts"
import { backlogOn, deadLetter, everyWay, keyOrderOf, lettersOn, loops, start } from "./support.ts"

const onFailure = (error: unknown) => error === "down" ? "outage" as const : "nack" as const
const keys = [..."abcdefghijklmnopqrst"]
const round = (number: number) => keys.map((key) => `${key}${number}`)
const linesOfOutage = (lines: ReadonlyArray<string>) =>
  lines.filter((line) => /(an|the) outage (of|for)|has an outage/.test(line))

const waitingForOutage = Effect.map(Metric.snapshot, (all) => {
  const { state } = all.find(({ id }) => id === "pulsar_consumer_outage_messages")!
  return "value" in state ? state.value : undefined
})

describe("an outage", () => {
  it.effect.each(everyWay)(
    "of a minute under $loop on $type makes no dead letter, keeps the order, and costs few calls",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const log = logs()
        const { broker, consume, send } = yield* keyed()
        const consumer = yield* consume({ type, deadLetter })
        let isDown = true
        const options = { concurrency: 4, maxMessages: 5, onFailure }
        const run = yield* log.within(start(consumer, loop, () => isDown ? "down" : undefined, options))
        const sent: Array<string> = []
        for (let number = 0; number < 12; number++) {
          sent.push(...round(number))
          send(...round(number))
          yield* after(5000, 10)
        }
        assert.isAtMost(run.calls.length, 4 + 20)
        isDown = false
        yield* after(11_000, 44)
        if (type === "shared") assert.sameMembers(run.done(), sent)
        else assert.deepStrictEqual(keyOrderOf(run.done()), keyOrderOf(sent))
        assert.deepStrictEqual(new Set(run.calls.flatMap(({ counts }) => counts)), new Set([0]))
        assert.deepStrictEqual([lettersOn(broker), backlogOn(broker)], [0, 0])
        const [began, ended, ...more] = linesOfOutage(log.lines)
        assert.match(began, /^Warn: .*subscription s has an outage.*"down"/)
        assert.match(ended, /^Info: .*has ended after [567]\d s/)
        assert.isEmpty(more)
      })
  )

  it.effect("pauses a message for 1 to 30 seconds while others succeed", () =>
    Effect.gen(function*() {
      const log = logs()
      const { consume, send } = yield* keyed()
      send("a1", "b1")
      const run = yield* log.within(
        start(yield* consume(), "run", (it) => it === "a1" ? "down" : undefined, { onFailure })
      )
      yield* after(125_000, 125)
      assert.deepStrictEqual(run.timesOf("a1").map((time) => time / 1000), [0, 1, 3, 7, 15, 31, 61, 91, 121])
      assert.isEmpty(linesOfOutage(log.lines))
    }))

  it.effect("starts probes after 1 to 10 seconds, first with new messages and then with the one that has waited longest", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send("a1", "b1", "c1", "d1", "e1", "f1", "g1")
      const run = yield* start(yield* consume(), "run", () => "down", { onFailure })
      yield* after(47_000, 470)
      const probes = run.calls.slice(4, 12)
      assert.deepStrictEqual(probes.map(({ values }) => values[0][0]).join(""), "efgabcde")
      for (const [i, pause] of [1000, 2000, 4000, 8000, 10_000, 10_000, 10_000].entries()) {
        const taken = probes[i + 1].at - probes[i].at
        assert.isTrue(taken >= 0.8 * pause && taken <= pause + 400, `${taken} ms for ${pause}`)
      }
    }))

  it.effect("goes on with the next probe while one hangs, and isn't ended by a call from before it", () =>
    Effect.gen(function*() {
      const log = logs()
      const { consume, send } = yield* keyed()
      send("s1", "a1", "b1", "c1", "d1", "e1", "h1", "f1", "g1")
      const calls: Array<string> = []
      const consumer = yield* consume()
      yield* Effect.forkScoped(log.within(consumer.run(({ value }) => {
        calls.push(value[0])
        return value === "s1" ? Effect.sleep(500) : value === "h1" ? Effect.never : Effect.fail("down")
      }, { concurrency: 2, drainTimeout: 0, onFailure })))
      yield* after(3200, 32)
      assert.strictEqual(calls.join(""), "sabcdehf")
      assert.lengthOf(linesOfOutage(log.lines), 1)
    }))

  it.effect.each(loops)(
    "under %s, a poison message becomes a dead letter, and doesn't put off the next probe",
    (loop) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        let isDown = true
        const errorOf = (value: string) => value[0] === "x" ? "poison" : isDown ? "down" : undefined
        const consumer = yield* consume({ deadLetter, nackDelay: 100 })
        const run = yield* start(consumer, loop, errorOf, { maxMessages: 1, onFailure })
        send(...round(1).slice(0, 5), "x1")
        yield* after(1500, 15)
        assert.deepStrictEqual(run.calls.slice(5, 7).map(({ values }) => values[0] === "x1"), [
          true,
          run.calls[6].values[0] === "x1"
        ])
        assert.isBelow(run.calls[6].at - run.calls[5].at, 400)
        yield* after(40_000, 160)
        assert.strictEqual(lettersOn(broker), 1)
        isDown = false
        send("x2")
        yield* after(15_000, 60)
        assert.deepStrictEqual([run.done().length, lettersOn(broker), backlogOn(broker)], [5, 2, 0])
      })
  )

  it.effect.each(everyWay)(
    "under $loop on $type, a message that always says so stops no other",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        const consumer = yield* consume({ type, deadLetter })
        send("x1", ...round(0))
        const run = yield* start(consumer, loop, (it) => it === "x1" ? "down" : undefined, { onFailure })
        yield* after(20_000, 40)
        for (let number = 1; number < 9; number++) {
          send(...round(number))
          yield* after(20_000, 40)
        }
        assert.deepStrictEqual([run.done().length, lettersOn(broker), backlogOn(broker)], [9 * keys.length, 0, 1])
      })
  )

  it.effect("is logged every five minutes, has a metric, and draws no warning of a stall", () =>
    Effect.gen(function*() {
      const log = logs()
      const { consume, send } = yield* keyed()
      for (let number = 0; number < 20; number++) send(...round(number))
      yield* log.within(Effect.scoped(Effect.gen(function*() {
        const consumer = yield* consume({ stalledAfter: "5 seconds", maxReceiveBytes: 100 * 2048 })
        yield* start(consumer, "run", () => "down", { onFailure })
        yield* after(660_000, 330)
        assert.closeTo(Number(yield* waitingForOutage), keys.length, 1)
      })))
      const warnings = log.lines.filter((line) => !line.startsWith("Info"))
      assert.deepStrictEqual(
        warnings.map((line) => /has (an|had an) outage( for \d+ minutes)?/.exec(line)?.[0] ?? line),
        [
          "has an outage",
          "has had an outage for 5 minutes",
          "has had an outage for 10 minutes"
        ]
      )
    }).pipe(Effect.provideService(Metric.MetricRegistry, new Map())))
})

describe("a handler's send", () => {
  const failed = (reason: PulsarError.Reason) => PulsarError.make("send", reason, "output")
  const timedOut = failed(new PulsarError.TimeoutError({ message: "no receipt", afterMillis: 1 }))

  it.effect.each(loops)(
    "that times out under %s uses no attempt, and begins no outage",
    (loop) =>
      Effect.gen(function*() {
        const log = logs()
        const { broker, consume, send } = yield* keyed()
        send(...round(1))
        let isDown = true
        const errorOf = (value: string) => isDown && value[0] !== "x" ? timedOut : undefined
        const consumer = yield* consume({ deadLetter })
        const run = yield* log.within(start(consumer, loop, errorOf, { concurrency: 32, maxMessages: 1 }))
        yield* after(60_000, 60)
        send("x1")
        yield* after(100)
        assert.deepStrictEqual(run.done(), ["x1"])
        isDown = false
        yield* after(31_000, 31)
        assert.deepStrictEqual(new Set(run.calls.flatMap(({ counts }) => counts)), new Set([0]))
        assert.deepStrictEqual([lettersOn(broker), backlogOn(broker), linesOfOutage(log.lines)], [0, 0, []])
      })
  )

  it.effect("that fails late in an outage is tried again, although no other message comes", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      send("s1", "a1", "b1", "c1", "d1", "e1")
      const seen = new Set<string>()
      const consumer = yield* consume()
      yield* Effect.forkScoped(consumer.run(({ value }): Effect.Effect<void, unknown> => {
        if (seen.has(value)) return value === "s1" ? Effect.void : Effect.fail("hopeless")
        seen.add(value)
        return value === "s1" ? Effect.delay(Effect.fail(timedOut), "20 seconds") : Effect.fail("down")
      }, { concurrency: 2, onFailure: (error) => error === "hopeless" ? "ack" : onFailure(error) }))
      yield* after(30_000, 120)
      assert.strictEqual(backlogOn(broker), 0)
    }))

  it.effect("uses attempts if its value can't be encoded, and other answers of onFailure stand", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* keyed()
      send("a1", "b1")
      const unfit = failed(new PulsarError.EncodeError({ message: "unfit", cause: { isRetryable: true } }))
      const consumer = yield* consume({ deadLetter, nackDelay: 100 })
      yield* Effect.forkScoped(consumer.run(({ value }) => Effect.fail(value === "a1" ? unfit : timedOut), {
        onFailure: (_, { value }) => value === "a1" ? "nack" : "deadLetter"
      }))
      yield* after(2000, 20)
      assert.deepStrictEqual([lettersOn(broker), backlogOn(broker)], [2, 0])
    }))
})

describe("a group that times out", () => {
  const many = Array.from({ length: 200 }, (_, i) => `${String.fromCodePoint(0x100 + i)}1`)
  const timeout = new Cause.TimeoutError()

  it.effect.each(["exclusive", "shared"] as const)(
    "is halved on %s from its third failure, if one message hangs",
    (type) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        send(...many)
        const consumer = yield* consume({ type, nackDelay: 1000 })
        const run = yield* start(consumer, "runBatches", (it) => it === many[37] ? timeout : undefined)
        yield* after(10_000, 20)
        assert.deepStrictEqual([run.done().length, backlogOn(broker)], [199, 1])
      })
  )

  it.effect("costs one more call for each failure while all messages time out", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send(...many.slice(0, 64))
      const run = yield* start(yield* consume({ nackDelay: 1000 }), "runBatches", () => timeout)
      yield* after(4500, 9)
      assert.deepStrictEqual(run.calls.map(({ values }) => values.length), [64, 64, 64, 1, 64, 1, 64, 1])
    }))

  it.effect("is no longer halved when the calls begin to fail in a row", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      send(...many.slice(0, 64))
      const errorOf = (): unknown => run.calls.length === 3 ? undefined : timeout
      const run: Effect.Success<ReturnType<typeof start>> = yield* start(
        yield* consume({ nackDelay: 1000 }),
        "runBatches",
        errorOf
      )
      yield* after(2500, 5)
      assert.lengthOf(run.done(), 1)
      assert.isAtMost(run.calls.length, 4 + 2 * Math.log2(64) + 4)
    }))
})

describe("an outage of a handler that ignores half of its events", () => {
  const names = Array.from({ length: 100 }, (_, i) => String.fromCodePoint(0x100 + i))

  it.effect.each(everyWay.filter(({ type }) => type.endsWith("hared")))(
    "fails each key about once under $loop on $type, handles the ignored ones, and ends within 15 seconds",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* keyed()
        let isDown = true
        const errorOf = (value: string) => isDown && value[0] !== "-" ? "down" : undefined
        const run = yield* start(yield* consume({ type, deadLetter }), loop, errorOf, { maxMessages: 1, onFailure })
        for (const name of names) send(`${name}1`, "-1")
        yield* after(300_000, 150)
        assert.lengthOf(run.done(), 100)
        // A probe follows after at most 10 seconds, and at least 8.
        assert.closeTo(run.calls.filter(({ hasFailed }) => hasFailed).length, 100 + 35, 8)
        isDown = false
        yield* after(12_000, 12)
        assert.deepStrictEqual([lettersOn(broker), backlogOn(broker)], [0, 0])
      })
  )

  it.effect("stays one outage in the log, although fresh messages succeed in between", () =>
    Effect.gen(function*() {
      const log = logs()
      const { consume, send } = yield* keyed()
      let isDown = true
      const errorOf = (value: string) => isDown && value[0] !== "-" ? "down" : undefined
      const run = yield* log.within(start(yield* consume(), "run", errorOf, { onFailure }))
      for (let i = 0; i < 30; i += 5) send(...names.slice(i, i + 5).map((name) => `${name}1`), "-1")
      yield* after(60_000, 60)
      assert.deepStrictEqual([run.done().length, linesOfOutage(log.lines).length], [6, 1])
      isDown = false
      yield* after(11_000, 11)
      assert.deepStrictEqual([run.done().length, linesOfOutage(log.lines).length], [36, 2])
    }))

  it.effect("leaves the pauses of retryAfter their own times, and lets no good message wait behind all bad ones", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* keyed()
      const once = new Set(["g1", "t1"])
      const errorOf = (value: string) =>
        value.endsWith("bad") ? "down" : !once.delete(value) ? undefined : value === "g1" ? "down" : "429"
      const run = yield* start(yield* consume(), "run", errorOf, {
        onFailure: (error) => error === "429" ? { retryAfter: 2000 } : "outage"
      })
      for (const name of names.slice(0, 30)) send(`${name}bad`, "-1")
      yield* after(60_000, 60)
      send("g1", "t1")
      yield* after(21_000, 21)
      const [first, second] = run.timesOf("t1")
      assert.closeTo(second - first, 2500, 500)
      assert.include(run.done(), "g1")
    }))
})
