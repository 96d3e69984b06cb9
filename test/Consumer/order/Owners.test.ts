/** Facts about a received message that every way of receiving must agree on. */
import { assert, describe, it } from "@effect/vitest"
import { Deferred, Effect, Fiber } from "effect"
import * as Codec from "../../../src/Codec.ts"
import { receive, settle } from "../../support/consuming.ts"
import { topicName } from "../../support/memoryClient.ts"
import { after, keyed } from "./support.ts"

const same = assert.deepStrictEqual

describe("a non-durable consumer that has turned passive starts no handler", () => {
  const options = { type: "failover", durable: false, priorityLevel: 1 } as const
  const start = Effect.gen(function*() {
    const staged = yield* keyed({ failoverDelay: 0 })
    const calls: Array<string> = []
    const note = (who: string) => ({ value }: { readonly value: string }) =>
      Effect.sync(() => calls.push(`${who} ${value}`))
    const takeOver = Effect.gen(function*() {
      const peer = yield* staged.consume({ ...options, priorityLevel: 0 })
      yield* Effect.forkScoped(peer.run(note("peer")))
      yield* settle
    })
    return { ...staged, calls, note, takeOver }
  })
  const ofPeer = ["peer a1", "peer a2", "peer a3"]

  for (const ordering of ["key", "none"] as const) {
    it.effect(`for a message that it was decoding, with the ordering ${ordering}`, () =>
      Effect.gen(function*() {
        const { calls, consumeAs, note, send, takeOver } = yield* start
        const codec: Codec.Codec<string> = {
          ...Codec.string,
          decode: (...all) => Effect.delay(Codec.string.decode(...all), 5000)
        }
        const consumer = yield* consumeAs(codec, options)
        send("a1", "a2", "a3")
        yield* Effect.forkScoped(consumer.run(note("old"), { ordering }))
        yield* settle
        yield* takeOver
        yield* after(20_000, 4)
        same(calls, ofPeer)
      }))

    it.effect(`for a group that it was collecting, with the ordering ${ordering}`, () =>
      Effect.gen(function*() {
        const { calls, consume, note, send, takeOver } = yield* start
        const consumer = yield* consume(options)
        send("a1", "a2", "a3")
        yield* Effect.forkScoped(consumer.runBatches(Effect.forEach(note("old")), { maxWait: 5000, ordering }))
        yield* settle
        yield* takeOver
        yield* after(20_000, 4)
        same(calls, ofPeer)
      }))
  }

  it.effect("for a message that a stopped loop has put back", () =>
    Effect.gen(function*() {
      const { calls, consume, note, send, takeOver } = yield* start
      const consumer = yield* consume(options)
      send("a1", "a2", "a3")
      const first = yield* Effect.forkScoped(consumer.run(() => Effect.never, { drainTimeout: 0 }))
      yield* settle
      yield* takeOver
      yield* Fiber.interrupt(first)
      yield* Effect.forkScoped(consumer.run(note("old")))
      yield* after(20_000, 4)
      same(calls, ofPeer)
    }))
})

it.effect("a retry that succeeds interrupts the hung handler of another loop, which frees the key", () =>
  Effect.gen(function*() {
    const { consume, send } = yield* keyed()
    const consumer = yield* consume({ ackTimeout: "2 seconds" })
    const interrupted = yield* Deferred.make<void>()
    const handled: Array<string> = []
    send("a1", "a2")
    yield* Effect.forkScoped(
      consumer.run(({ value }) =>
        value === "a1"
          ? Effect.onInterrupt(Effect.never, () => Deferred.succeed(interrupted, undefined))
          : Effect.sync(() => handled.push(value)), { drainTimeout: 0 })
    )
    yield* settle
    yield* Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => handled.push(value))))
    yield* after(10_000, 10)
    same([handled, yield* Deferred.isDone(interrupted)], [["a1", "a2"], true])
  }))

describe.each(["single entries", "one batch"])("an acknowledgement by id, among %s", (shape) => {
  it.effect("doesn't stop the counting of another message's attempts", () =>
    Effect.gen(function*() {
      const { consume, send, sendBatch } = yield* keyed({ batchIndexAcks: true })
      const consumer = yield* consume({ batchIndexAck: true })
      const good = ["g1", "g2", "g3"]
      if (shape === "one batch") sendBatch("bad", ...good)
      else send("bad", ...good)
      const counts: Array<number> = []
      for (let left = good.length; left > 0; left--) {
        const [bad, next] = yield* receive(consumer, left + 1)
        counts.push(bad.redeliveryCount)
        yield* consumer.ack(next.messageId)
        yield* consumer.redeliverUnacknowledged
        yield* settle
      }
      same(counts, [0, 1, 2])
    }))
})

describe("a non-durable runBatches that is still collecting its group", () => {
  const options = { type: "failover", durable: false, priorityLevel: 1 } as const
  const start = Effect.gen(function*() {
    const staged = yield* keyed({ failoverDelay: 0 })
    const handled: Array<string> = []
    const note = ({ value }: { readonly value: string }) => Effect.sync(() => handled.push(value))
    const consumer = yield* staged.consume(options)
    staged.send("a1", "a2")
    yield* Effect.forkScoped(consumer.runBatches(Effect.forEach(note), { maxWait: 20_000 }))
    yield* settle
    return { ...staged, handled, note }
  })

  it.effect("leaves the group to a peer that takes over after a reconnect", () =>
    Effect.gen(function*() {
      const { broker, consume, handled, note, send } = yield* start
      broker.dropConnections()
      yield* after(2000, 4)
      yield* Effect.forkScoped((yield* consume({ ...options, priorityLevel: 0 })).run(note))
      send("a3")
      yield* after(60_000, 6)
      same(handled, ["a1", "a2", "a3"])
    }))

  it.effect("keeps the order if a peer comes and goes", () =>
    Effect.gen(function*() {
      const { consume, handled, send } = yield* start
      yield* Effect.scoped(Effect.andThen(consume({ ...options, priorityLevel: 0 }), settle))
      send("a3")
      yield* after(180_000, 18)
      same(handled, ["a1", "a2", "a3"])
    }))
})

it.effect("after a reconnect, a nack by id of a last delivery makes a dead letter, as that of the message does", () =>
  Effect.gen(function*() {
    const { broker, consume, send } = yield* keyed()
    const consumer = yield* consume({ nackDelay: 0, deadLetter: { maxRedeliverCount: 1 } })
    send("a1")
    yield* Effect.andThen(consumer.nack(yield* consumer.receive), after(1000))
    const { messageId } = yield* consumer.receive
    broker.dropConnections()
    yield* after(2000, 4)
    yield* consumer.nack(messageId)
    yield* after(2000, 4)
    same([broker.backlog(`${topicName}-s-DLQ`, "s"), broker.backlog(topicName, "s")], [1, 0])
  }))
