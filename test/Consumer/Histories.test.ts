/**
 * Random histories of one consumer: lost connections, topic unloads, pauses, seeks, interruptions, failing handlers,
 * and every way of settling. After the faults stop, the test checks:
 *
 * - Every message was handled, and again after a nack, a seek, or the close of the consumer that held it.
 * - On Exclusive and Failover, first deliveries were in order, and no acknowledged message was redelivered.
 * - The backlog is empty, without acknowledgement holes.
 * - The broker has all permits, the queue holds no bytes, and no fiber or timer outlives the consumer.
 *
 * The histories are seeded. `CONSUMER_HISTORIES=5000 PROPERTY_SEED=2` runs more and different ones.
 */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Effect, Exit, Fiber, Scheduler, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import * as Codec from "../../src/Codec.ts"
import * as Consumer from "../../src/Consumer.ts"
import type { Message } from "../../src/Message.ts"
import { PulsarClient } from "../../src/PulsarClient.ts"
import * as Topic from "../../src/Topic.ts"
import { settle } from "../support/consuming.ts"
import { drained, history, outside, perform, stepsOf, worldOf } from "../support/histories.ts"
import { topicName } from "../support/memoryClient.ts"

const runs = Number(process.env["CONSUMER_HISTORIES"] ?? 60)
const options = {
  // With this seed, the few default runs find the most faults.
  arbitrary: { runs, size: 80, seed: process.env["PROPERTY_SEED"] === undefined ? 5 : undefined },
  timeout: 60_000 + runs * 500
}

const Setup = Schema.Struct({
  type: Schema.Literals(["exclusive", "failover", "shared", "keyShared"]),
  receiverQueueSize: Schema.Literals([1, 2, 5, 20]),
  batchIndexAck: Schema.Boolean,
  nackDelay: Schema.Literals([100, 1000, 60_000])
})

/** Receives a message if one is available. With `turns`, the receive is interrupted after that many scheduler turns. */
const take = Effect.fnUntraced(function*<A>(consumer: Consumer.Consumer<A>, turns?: number) {
  const receive = turns === undefined
    ? consumer.receive
    : Effect.provideService(consumer.receive, Scheduler.MaxOpsBeforeYield, 3 + turns % 2)
  const fiber = yield* Effect.forkChild(receive, { startImmediately: true })
  yield* turns === undefined ? settle : Effect.repeat(Effect.yieldNow, { times: turns })
  fiber.interruptUnsafe()
  const exit = yield* Fiber.await(fiber)
  return Exit.isFailure(exit) && Cause.hasInterruptsOnly(exit.cause) ? undefined : yield* exit
})

describe("random consumer histories", () => {
  it.effect.prop(
    "receive with any mix of ack, nack, seek and faults loses no message",
    {
      setup: Setup,
      durable: Schema.Boolean,
      steps: stepsOf([
        ...outside,
        ...["receive", "receive", "receive", "receive", "hurry", "ack", "ack", "ackId", "ackCumulative"] as const,
        ...["nack", "nack", "seek", "leave"] as const
      ])
    },
    ({ durable, setup, steps }) =>
      history(setup.batchIndexAck, (it) =>
        Effect.gen(function*() {
          const join = Effect.gen(function*() {
            const scope = yield* Scope.fork(yield* Effect.scope)
            return { scope, consumer: yield* Scope.provide(it.consume({ ...setup, durable }), scope) }
          })
          let { consumer, scope } = yield* join
          const { acts, assertOver, batches, calm, owed, sent } = worldOf(it, () => consumer)
          const isOrdered = setup.type === "exclusive" || setup.type === "failover"
          const seen = new Set<string>()
          const acked = new Set<string>()
          let held: Array<Message<string>> = []
          /** An unload looks like a reset, after which a partly acknowledged batch comes again as a whole. */
          const mayRepeat = new Set<string>()
          const got = (message: Message<string> | undefined) => {
            if (message === undefined) return
            const { value } = message
            if (isOrdered) {
              if (durable && !mayRepeat.has(value)) assert.isFalse(acked.has(value), `${value} comes again`)
              const before = sent.slice(0, sent.indexOf(value))
              assert.deepStrictEqual(before.filter((one) => !seen.has(one)), [], `skipped by ${value}`)
            }
            seen.add(value)
            owed.delete(value)
            held.push(message)
          }
          const withHeld = (act: (message: Message<string>) => Effect.Effect<void, unknown>) => (n: number) =>
            held.length === 0 ? Effect.void : Effect.suspend(() => act(held.splice(n % held.length, 1)[0]))
          const done = (values: ReadonlyArray<string>) => {
            for (const value of values) {
              acked.add(value)
              owed.delete(value)
            }
            held = held.filter(({ value }) => !values.includes(value))
          }
          const ack = withHeld((message) => {
            done([message.value])
            return consumer.ack(message)
          })
          /** Expects these messages to be redelivered, and forgets earlier acknowledgements. */
          const resubscribe = (values: ReadonlyArray<string>) => {
            for (const value of values) owed.add(value)
            held = []
            acked.clear()
          }
          yield* perform(steps, {
            ...acts,
            unload: (n) => {
              const unfinished = batches.filter((batch) => batch.length > 1 && !batch.every((one) => acked.has(one)))
              for (const value of unfinished.flat()) mayRepeat.add(value)
              return acts.unload(n)
            },
            receive: () => Effect.map(take(consumer), got),
            hurry: (n) => Effect.map(take(consumer, n), got),
            ack,
            ackId: withHeld((message) => {
              done([message.value])
              // Acknowledging a batched message by id needs batchIndexAck.
              const isEnough = setup.batchIndexAck || message.messageId.batchSize <= 1
              return consumer.ack(isEnough ? message.messageId : message)
            }),
            ackCumulative: withHeld((message) => {
              done(isOrdered ? sent.slice(0, sent.indexOf(message.value) + 1) : [message.value])
              return isOrdered ? consumer.ackCumulative(message) : consumer.ack(message)
            }),
            nack: withHeld((message) => {
              owed.add(message.value)
              return consumer.nack(message)
            }),
            seek: Effect.fnUntraced(function*() {
              const seeking = yield* Effect.forkChild(consumer.seek("earliest"), { startImmediately: true })
              yield* TestClock.adjust("5 seconds")
              yield* Fiber.join(seeking)
              resubscribe(sent)
            }),
            leave: Effect.fnUntraced(function*() {
              yield* Scope.close(scope, Exit.void)
              resubscribe(held.map(({ value }) => value))
              ;({ consumer, scope } = yield* join)
            })
          })
          const takeAll = Effect.gen(function*() {
            do {
              yield* ack(0)
              got(yield* take(consumer))
            } while (held.length > 0)
          })
          yield* Effect.andThen(calm, takeAll)
          for (let patience = 0; patience < (owed.size > 0 ? 6 : 2); patience++) {
            yield* Effect.andThen(TestClock.adjust(patience < 2 ? "61 seconds" : "61 minutes"), takeAll)
          }
          yield* assertOver(setup.receiverQueueSize, durable)
        })),
    options
  )

  it.effect.prop(
    "run with failing handlers, interruptions and faults handles every message, whole or streamed",
    {
      setup: Setup,
      streams: Schema.Boolean,
      concurrency: Schema.Literals([1, 2, 5]),
      ordering: Schema.Literals(["none", "key", "partition"]),
      handlers: Schema.NonEmptyArray(Schema.Literals(["well", "well", "slow", "fails"])),
      steps: stepsOf([...outside, "interrupt"])
    },
    ({ concurrency, handlers, ordering, setup, steps, streams }) =>
      history(setup.batchIndexAck, (it, client) =>
        Effect.gen(function*() {
          const asStreams = Consumer.make({
            topic: Topic.make(topicName, { codec: Codec.bytes }),
            subscription: "s",
            initialPosition: "earliest",
            maxReceiveBytes: 0,
            ...setup,
            assembly: "stream"
          })
          const consumer: Consumer.Consumer<string | Consumer.ByteStream> = streams
            ? yield* Effect.provideService(asStreams, PulsarClient, client)
            : yield* it.consume(setup)
          const { acts, assertOver, calm, owed } = worldOf(it, () => consumer)
          let calls = 0
          let isCalm = false
          const handler = Effect.fnUntraced(function*({ value }: Message<string | Consumer.ByteStream>) {
            const how = isCalm ? "well" : handlers[calls++ % handlers.length]
            const pause = how === "slow" ? Effect.sleep("700 millis") : Effect.void
            const parts = typeof value === "string"
              ? [value]
              : yield* Stream.runCollect(Stream.mapEffect(value, (bytes) => Effect.as(pause, `${Buffer.from(bytes)}`)))
            yield* pause
            if (how === "fails") return yield* Effect.fail("no")
            owed.delete(parts.join(""))
          })
          const start = (n: number) =>
            Effect.forkScoped(Effect.provideService(
              consumer.run(handler, { concurrency, ordering }),
              Scheduler.MaxOpsBeforeYield,
              [2048, 3, 7][n % 3]
            ))
          let running = yield* start(0)
          const interrupt = Effect.gen(function*() {
            running.interruptUnsafe()
            yield* drained
            assert.isDefined(running.pollUnsafe(), "an interrupted run goes on")
          })
          yield* perform(steps, {
            ...acts,
            interrupt: (n) => Effect.andThen(interrupt, Effect.map(start(n), (next) => void (running = next)))
          })
          isCalm = true
          yield* calm
          for (let i = 0; i < (owed.size > 0 ? 20 : 3); i++) {
            yield* Effect.andThen(TestClock.adjust("61 seconds"), settle)
          }
          yield* interrupt
          yield* assertOver(setup.receiverQueueSize)
        })),
    options
  )
})
