import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Metric, Scope } from "effect"
import { Codec, Consumer, Producer, Topic } from "../../../src/index.ts"
import { states } from "../../support/metrics.ts"
import { program } from "../../Warnings/support.ts"

const topicOf = (name: string) => Topic.make(name, { codec: Codec.string })

const roundTrip = Effect.fnUntraced(function*(name: string) {
  const topic = topicOf(name)
  const consumer = yield* Consumer.make({ topic, subscription: "s" })
  yield* (yield* Producer.make({ topic, name })).send("a")
  yield* consumer.ack(yield* consumer.receive)
})

const ownIds = Effect.map(
  Metric.snapshot,
  (all) => all.map(({ id }) => id).filter((id) => /^pulsar_(producer|consumer)/.test(id))
)

describe("the option metrics", () => {
  it.effect(
    "a namespace's series add up its topics, keep the counts of closed ones, and end with the last",
    program(function*() {
      const [first, rest] = [yield* Scope.make(), yield* Scope.make()]
      yield* Scope.provide(roundTrip("a"), first)
      yield* Scope.provide(Effect.all([roundTrip("b"), roundTrip("shop/prod/c")]), rest)
      yield* Scope.close(first, Exit.void)
      assert.deepStrictEqual(yield* states("pulsar_producer_receipts"), [
        { namespace: "public/default", count: 2, incremental: true },
        { namespace: "shop/prod", count: 1, incremental: true }
      ])
      const [received] = yield* states("pulsar_consumer_received")
      assert.deepStrictEqual(received, { namespace: "public/default", subscription: "s", count: 2, incremental: true })
      yield* Scope.close(rest, Exit.void)
      assert.deepStrictEqual(yield* ownIds, [])
    }, { namespaces: ["public/default", "shop/prod"], client: { metrics: "namespace" } })
  )

  it.effect(
    "with none, producers and consumers work and have no series",
    program(function*() {
      yield* roundTrip("a")
      assert.deepStrictEqual(yield* ownIds, [])
    }, { client: { metrics: "none" } })
  )

  for (const metrics of ["topic", "namespace"] as const) {
    it.effect(
      `400 topics by ${metrics} cause ${metrics === "topic" ? "one" : "no"} warning`,
      program(function*(log) {
        for (let i = 0; i < 400; i++) yield* Producer.make({ topic: topicOf(`t${i}`) })
        assert.deepStrictEqual(log.codes(), metrics === "topic" ? ["many_metric_series"] : [])
      }, { client: { metrics } })
    )
  }
})
