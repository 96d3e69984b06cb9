import { assert, describe, it } from "@effect/vitest"
import { Context, Effect, Layer } from "effect"
import { Consumer, Inspector, Producer, Telemetry, Warnings } from "../../src/index.ts"
import { topic, topicName } from "../support/memoryClient.ts"
import { states } from "../support/metrics.ts"
import { logged, minutes, program } from "./support.ts"

const failTwice = Effect.gen(function*() {
  const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared", nackDelay: "1 hour" })
  yield* (yield* Producer.make({ topic, batching: false })).sendAll(["secret-a", "secret-b"], (key) => ({ key }))
  yield* Effect.forkScoped(consumer.run(({ value }) => Effect.fail(value)))
  yield* minutes(1)
})

describe("warnings", () => {
  it.effect(
    "a line has its code, a counter, and a row without text for all partitions",
    program(function*(log, broker) {
      broker.createPartitionedTopic(topicName, 7)
      yield* failTwice
      assert.deepStrictEqual(log.codes(), ["handler_failed", "handler_failed"])
      assert.deepStrictEqual(yield* states("pulsar_warnings"), [{
        code: "handler_failed",
        count: 2,
        incremental: true
      }])
      const { warnings } = yield* Inspector.snapshot
      assert.deepStrictEqual(warnings, [{ code: "handler_failed", topic: topicName, count: 2, time: 0 }])
    })
  )

  it.effect(
    "the counter follows the naming convention",
    program(function*() {
      yield* Effect.provideService(failTwice, Telemetry.MetricConvention, "prometheus")
      assert.lengthOf(yield* states("pulsar_warnings_total"), 1)
    })
  )

  it.effect(
    "a silenced code is counted and not logged, and an inner silence adds to an outer",
    program(function*(log) {
      yield* Effect.andThen(
        failTwice,
        Effect.flatMap(Producer.make({ topic }), (it) => it.send("a", { eventTime: 1.7e15 }))
      ).pipe(
        Effect.provide(Warnings.silence("handler_failed")),
        Effect.provide(Warnings.silence("time_in_other_unit"))
      )
      assert.deepStrictEqual(log.lines, [])
      assert.sameMembers((yield* Inspector.snapshot).warnings.map(({ code }) => code), [
        "handler_failed",
        "time_in_other_unit"
      ])
    })
  )

  it.effect(
    "a silence for one consumer's layer leaves the others alone",
    program(function*(log) {
      const Audit = Context.Service<Consumer.Consumer<string>>("Audit")
      yield* Layer.build(
        Consumer.layer(Audit, { topic, subscription: "audit", type: "keyShared" }).pipe(
          Layer.provide(Warnings.silence("batch_mixes_keys"))
        )
      )
      yield* Consumer.make({ topic, subscription: "mail", type: "keyShared" })
      yield* (yield* Producer.make({ topic, batching: { mixKeys: true } })).sendAll(["a", "b"], (key) => ({ key }))
      yield* minutes(1)
      assert.deepStrictEqual(log.codes(), ["batch_mixes_keys"])
      assert.include(log.lines[0].text, "subscription mail")
    })
  )

  it.effect(
    "a consumer's own silence covers its run, wherever that is called",
    program(function*(log) {
      const consumer = yield* Effect.provide(
        Consumer.make({ topic, subscription: "s" }),
        Warnings.silence("handler_failed")
      )
      yield* (yield* Producer.make({ topic })).send("a")
      yield* Effect.forkScoped(consumer.run(() => Effect.fail("no")))
      yield* minutes(1)
      assert.deepStrictEqual([log.lines, (yield* Inspector.snapshot).warnings[0].code], [[], "handler_failed"])
    })
  )

  it.effect(
    "a silenced producer doesn't use up the warning of another",
    program(function*(log) {
      const send = Effect.flatMap(Producer.make({ topic }), (it) => it.send("a", { eventTime: 1.7e15 }))
      yield* Effect.andThen(Effect.provide(send, Warnings.silence("time_in_other_unit")), send)
      assert.deepStrictEqual(log.codes(), ["time_in_other_unit"])
    })
  )

  it.effect("an unknown code names the nearest one", () =>
    logged(({ lines }) =>
      Effect.map(Effect.provide(Effect.void, Warnings.silence("delay-ignored" as never)), () => {
        assert.lengthOf(lines, 1)
        assert.include(lines[0].text, "write delay_ignored")
      })
    ))
})
