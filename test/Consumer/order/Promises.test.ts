/** The options `retry` and `timeout` of a handler with promises, in an ordered loop. */
import { assert, describe, it } from "@effect/vitest"
import { Effect } from "effect"
import type { Message } from "../../../src/Message.ts"
import type { Consumer } from "../../../src/promises.ts"
import { attempt, promiseClient, texts } from "../../guarantees/receivingWays.ts"
import { settle } from "../../support/consuming.ts"
import { after, keyed } from "./support.ts"

const same = assert.deepStrictEqual

const start = Effect.fnUntraced(function*(loop: (consumer: Consumer<string>) => Promise<void>, ackTimeout?: number) {
  const { broker, send } = yield* keyed()
  send("a1", "a2", "b1")
  const client = yield* promiseClient(broker)
  const consumer = yield* attempt(() =>
    client.subscribe({ topic: texts("t"), subscription: "s", initialPosition: "earliest", ackTimeout })
  )
  yield* Effect.all([Effect.forkScoped(attempt(() => loop(consumer))), settle])
  return consumer
})

describe("with promises", () => {
  it.effect("retry pauses without a worker, keeps its options, and doesn't raise redeliveryCount", () =>
    Effect.gen(function*() {
      const calls: Array<string> = []
      const consumer = yield* start((consumer) =>
        consumer.run(({ redeliveryCount, value }, { attempt }) => {
          calls.push(`${value} ${attempt} ${redeliveryCount}`)
          if (value === "a1" && calls.length < 6) throw new Error("down")
        }, { retry: { times: 2, min: "10 seconds", max: "1 minute" }, onFailure: () => (calls.push("failed"), "nack") })
      )
      yield* after(29_000, 29)
      same([calls, consumer.heldKeys.map(({ key }) => key)], [["a1 1 0", "b1 1 0", "a1 2 0"], ["a"]])
      yield* after(3000, 6)
      same(calls.slice(3), ["a1 3 0", "failed", "a1 1 1", "a2 1 0"])
    }))

  it.effect("a handler that has timed out frees its worker, and holds its key until its promise settles", () =>
    Effect.gen(function*() {
      const calls: Array<string> = []
      const hanging = Promise.withResolvers<void>()
      const handler = ({ value }: Message<string>) => calls.push(value) === 1 && hanging.promise
      const consumer = yield* start((consumer) =>
        consumer.run(handler, { timeout: "1 second", onFailure: () => "ack" })
      )
      yield* after(10_000, 5)
      same([calls, consumer.heldKeys.map(({ key }) => key)], [["a1", "b1"], ["a"]])
      hanging.resolve()
      yield* settle
      same(calls, ["a1", "b1", "a2"])
    }))

  it.effect("its next attempt waits for that promise too", () =>
    Effect.gen(function*() {
      const calls: Array<string> = []
      const hanging = Promise.withResolvers<void>()
      const handler = ({ value }: Message<string>) => calls.push(value) === 1 && hanging.promise
      yield* start((consumer) => consumer.run(handler, { concurrency: 4, timeout: "1 second", retry: { times: 1 } }))
      yield* after(10_000, 5)
      same(calls, ["a1", "b1"])
      hanging.reject(new Error("late"))
      yield* settle
      same(calls, ["a1", "b1", "a1", "a2"])
    }))

  it.effect("after an ack timeout, the next message waits for the promise of the attempt that was given up", () =>
    Effect.gen(function*() {
      const calls: Array<string> = []
      const hanging = Promise.withResolvers<void>()
      yield* start((consumer) =>
        consumer.run(({ value }, { signal }) => {
          if (calls.push(value) > 1) return undefined
          signal.addEventListener("abort", () => calls.push("aborted"))
          return hanging.promise
        }, { concurrency: 2 }), 1000)
      yield* after(10_000, 10)
      same(calls, ["a1", "b1", "a1", "aborted"])
      hanging.resolve()
      yield* settle
      same(calls.at(-1), "a2")
    }))
})
