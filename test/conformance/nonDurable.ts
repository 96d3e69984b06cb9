/**
 * Redelivery on a non-durable subscription, whose new cursor starts after the messages that the application holds.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Consumer, Producer, PulsarClient } from "../../src/index.ts"
import { tap } from "../Transaction/tap.ts"
import { logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { values } from "./continuity.ts"
import { eventually, needs, testOn, textTopic } from "./support.ts"

/** A consumer holds "a" and has acknowledged the `later` values. Its SUBSCRIBE after an unload waits for `resume`. */
const unloaded = Effect.fnUntraced(
  function*(
    broker: Broker,
    type: "exclusive" | "failover" | "shared",
    later: ReadonlyArray<string> = [],
    batching?: false
  ) {
    yield* needs("3.0", "asking a reloaded terminated topic for its last id closes the connection")
    const topic = textTopic()
    const wire = yield* tap(broker.serviceUrl, { serviceUrl: broker.clientUrl })
    yield* Effect.scoped(Consumer.make({ topic, subscription: "s" }))
    const make = Consumer.make({
      topic,
      type,
      subscription: "own",
      durable: false,
      nackDelay: "1 milli",
      ackReceipt: true
    })
    const consumer = yield* Effect.provideService(make, PulsarClient.PulsarClient, wire.client)
    yield* Effect.scoped(
      Effect.flatMap(Producer.make({ topic, batching }), (it) => Effect.andThen(it.send("a"), it.sendAll(later)))
    )
    const held = yield* consumer.receive
    for (const _ of later) yield* consumer.ack(yield* consumer.receive)
    const subscribe = wire.hold("SUBSCRIBE")
    yield* Effect.promise(() => broker.unload(topic.name))
    const release = yield* subscribe
    const resume = Effect.suspend(() => {
      const flow = wire.hold("FLOW")
      release()
      return Effect.flatMap(flow, Effect.sync)
    })
    const rest = Stream.runCollect(Stream.tap(consumer.messages, consumer.ack)).pipe(
      Effect.map(values),
      Effect.timeout("20 seconds")
    )
    return { consumer, held, make, rest, resume, wire, terminate: Effect.promise(() => broker.terminate(topic.name)) }
  }
)

export const nonDurable = (title: string, getBroker: () => Broker) =>
  describe.concurrent(title, () => {
    const test = testOn(getBroker)

    for (const request of ["nack", "redeliverUnacknowledged"] as const) {
      test(`an answer from before ${request} doesn't end the Stream`, () =>
        Effect.gen(function*() {
          const { consumer, held, rest, resume, terminate, wire } = yield* unloaded(getBroker(), "exclusive")
          yield* resume
          // The consumer asks twice before it believes an end.
          const answer = Effect.suspend(() => wire.hold("GET_LAST_MESSAGE_ID_RESPONSE"))
          const [releaseFirst] = yield* Effect.all([answer, terminate], { concurrency: 2 })
          releaseFirst()
          const releaseSecond = yield* answer
          const nextStep = wire.hold(request === "nack" ? "SUBSCRIBE" : "GET_LAST_MESSAGE_ID")
          yield* request === "nack" ? consumer.nack(held) : consumer.redeliverUnacknowledged
          yield* Effect.forkScoped(Effect.delay(Effect.sync(yield* nextStep), "500 millis"))
          releaseSecond()
          assert.deepStrictEqual(yield* rest, ["a"])
        }))
    }

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type}: a nack that falls due during a subscribe is redelivered`, () =>
        logged(Effect.fnUntraced(function*(log) {
          const { consumer, held, rest, resume, terminate } = yield* unloaded(getBroker(), type)
          yield* consumer.nack(held)
          // No command shows that the nack delay is over.
          yield* Effect.sleep("300 millis")
          yield* Effect.andThen(resume, terminate)
          assert.deepStrictEqual(yield* rest, ["a"])
          assert.notInclude(log.codes(), "redelivery_failed")
        })))

      for (const batching of [false, undefined] as const) {
        test(`${type}: acknowledged ${batching === false ? "entries" : "batches"} after a nacked one don't hold up the end`, () =>
          Effect.gen(function*() {
            const { consumer, held, rest, resume, terminate } = yield* unloaded(getBroker(), type, ["b", "c"], batching)
            yield* Effect.all([resume, consumer.nack(held), terminate])
            assert.deepStrictEqual(yield* rest, ["a"])
          }))
      }
    }

    for (const type of ["failover", "shared"] as const) {
      test(`${type}: it warns if another consumer keeps the cursor past a nacked message`, () =>
        logged(Effect.fnUntraced(function*(log) {
          const { consumer, held, make, resume } = yield* unloaded(getBroker(), type)
          yield* Effect.all([resume, make, consumer.nack(held)])
          yield* eventually("warnings", async () => log.codes(), (codes) => codes.includes("redelivery_failed"))
        })))
    }
  })
