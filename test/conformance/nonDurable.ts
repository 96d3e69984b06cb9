/**
 * Redelivery on a non-durable subscription, whose new cursor starts after the messages that the application holds.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { Consumer, Producer, PulsarClient } from "../../src/index.ts"
import { eventually } from "../support/eventually.ts"
import { tap } from "../Transaction/tap.ts"
import { logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { values } from "./continuity.ts"
import { needs, rawProducer, receiveN, testOn, textTopic } from "./support.ts"

type Type = "exclusive" | "failover" | "shared"

/** A non-durable consumer of a new topic. `unload` holds its next SUBSCRIBE, and gives the effect that lets it resume. */
const subscribed = Effect.fnUntraced(
  function*(broker: Broker, type: Type, chunks?: Consumer.Options<string>["chunks"]) {
    yield* needs("3.0", "asking a reloaded terminated topic for its last id closes the connection")
    const topic = textTopic()
    const wire = yield* tap(broker.serviceUrl, { serviceUrl: broker.clientUrl })
    yield* Effect.scoped(Consumer.make({ topic, subscription: "s" }))
    const make = Consumer.make({
      topic,
      type,
      subscription: "own",
      durable: false,
      chunks,
      nackDelay: "1 milli",
      ackReceipt: true
    })
    const consumer = yield* Effect.provideService(make, PulsarClient.PulsarClient, wire.client)
    const unload = Effect.gen(function*() {
      const subscribe = wire.hold("SUBSCRIBE")
      yield* Effect.promise(() => broker.unload(topic.name))
      const release = yield* subscribe
      return Effect.suspend(() => {
        const flow = wire.hold("FLOW")
        release()
        return Effect.flatMap(flow, Effect.sync)
      })
    })
    const rest = Stream.runCollect(Stream.tap(consumer.messages, consumer.ack)).pipe(
      Effect.map(values),
      Effect.timeout("20 seconds")
    )
    const send = (texts: ReadonlyArray<string>, batching?: false) =>
      Effect.scoped(Effect.flatMap(Producer.make({ topic, batching }), (it) => it.sendAll(texts)))
    const terminate = Effect.promise(() => broker.terminate(topic.name))
    return { consumer, make, reconnect: Effect.flatten(unload), rest, send, terminate, topic, unload, wire }
  }
)

/** A consumer holds "a" and has acknowledged the `later` values. Its SUBSCRIBE after an unload waits for `resume`. */
const unloaded = Effect.fnUntraced(
  function*(broker: Broker, type: Type, later: ReadonlyArray<string> = [], batching?: false) {
    const { consumer, send, unload, ...others } = yield* subscribed(broker, type)
    yield* Effect.andThen(send(["a"]), send(later, batching))
    const held = yield* consumer.receive
    for (const _ of later) yield* consumer.ack(yield* consumer.receive)
    return { ...others, consumer, held, resume: yield* unload }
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

    test("a cumulative acknowledgement from before a reconnect doesn't hold up the end", () =>
      Effect.gen(function*() {
        const { consumer, rest, send, terminate, unload, wire } = yield* subscribed(getBroker(), "exclusive")
        yield* send(["a", "b", "c"], false)
        const [a, , c] = yield* receiveN(consumer, 3)
        // Without permits nothing arrives, so the next subscribe starts at "a" too.
        wire.onEach("FLOW", () => {})
        const [release] = yield* Effect.all([wire.hold("SUBSCRIBE"), consumer.nack(a)], { concurrency: 2 })
        release()
        const resume = yield* Effect.andThen(consumer.ackCumulative(c), unload)
        wire.onEach("FLOW")
        yield* Effect.andThen(resume, terminate)
        assert.isEmpty(yield* rest)
      }))

    test("the policy for incomplete messages acknowledges no chunk of a message that the application holds", () =>
      logged(Effect.fnUntraced(function*(log) {
        const chunks = {
          onIncomplete: "ack",
          expireIncompleteAfter: "2 seconds",
          cleanupInterval: "200 millis"
        } as const
        const { consumer, rest, terminate, topic } = yield* subscribed(getBroker(), "exclusive", chunks)
        const raw = yield* rawProducer(getBroker(), topic.name)
        yield* Effect.all([raw.chunk("k", 0, ["K", "k"]), raw.plain("a"), raw.chunk("k", 1, ["K", "k"])])
        const [a, k] = yield* receiveN(consumer, 2)
        yield* Effect.andThen(consumer.nack(a), Effect.flatMap(consumer.receive, consumer.ack))
        yield* eventually("warnings", async () => log.codes(), (codes) => codes.includes("message_incomplete"))
        yield* Effect.andThen(consumer.nack(k), terminate)
        assert.deepStrictEqual(yield* rest, ["Kk"])
      })))

    test("the last chunks of a message that the application holds are not delivered as an incomplete one", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        const consumer = yield* Consumer.make({
          topic,
          subscription: "own",
          durable: false,
          nackDelay: "1 milli",
          deliverIncomplete: true,
          chunks: { expireIncompleteAfter: "2 seconds", cleanupInterval: "200 millis" }
        })
        const next = Effect.flatMap(Stream.runHead(consumer.deliveries), Effect.fromOption).pipe(
          Effect.timeout("20 seconds")
        )
        const raw = yield* rawProducer(getBroker(), topic.name)
        yield* Effect.all([raw.chunk("k", 0, ["K", "k"]), raw.plain("a"), raw.chunk("k", 1, ["K", "k"])])
        const [a, k] = yield* receiveN(consumer, 2)
        yield* Effect.andThen(consumer.nack(a), Effect.flatMap(consumer.receive, consumer.ack))
        yield* raw.chunk("lost", 1, ["L", "l"])
        const incomplete = yield* Effect.tap(next, consumer.ack)
        assert.include(incomplete.chunk?.uuid, "lost")
        yield* consumer.nack(k)
        assert.deepStrictEqual(values(yield* receiveN(consumer, 1)), ["Kk"])
      }))

    test("a second nack brings only the nacked message", () =>
      Effect.gen(function*() {
        const { consumer, send } = yield* subscribed(getBroker(), "exclusive")
        yield* send(["a", "b", "c"], false)
        yield* consumer.nack((yield* receiveN(consumer, 3))[0])
        yield* consumer.nack(yield* consumer.receive)
        const [again, , next] = yield* Effect.all([consumer.receive, send(["d"]), consumer.receive])
        assert.deepStrictEqual(values([again, next]), ["a", "d"])
      }))

    for (const type of ["exclusive", "shared"] as const) {
      test(`${type}: an acknowledgement by id leaves the other messages to redeliverUnacknowledged`, () =>
        Effect.gen(function*() {
          const { consumer, reconnect, rest, send, terminate } = yield* subscribed(getBroker(), type)
          yield* send(["a", "b", "c"], false)
          const [a] = yield* receiveN(consumer, 3)
          yield* Effect.all([consumer.ack(a.messageId), reconnect, consumer.redeliverUnacknowledged, terminate])
          assert.deepStrictEqual(yield* rest, ["b", "c"])
        }))

      for (const request of ["nack", "redeliverUnacknowledged"] as const) {
        test(`${type}: ${request} between the chunks of an acknowledged message doesn't hold up the end`, () =>
          Effect.gen(function*() {
            const { consumer, reconnect, rest, terminate, topic } = yield* subscribed(getBroker(), type)
            const raw = yield* rawProducer(getBroker(), topic.name)
            yield* Effect.all([raw.chunk("k", 0, ["K", "k"]), raw.plain("a"), raw.chunk("k", 1, ["K", "k"])])
            const [a, k] = yield* receiveN(consumer, 2)
            const again = request === "nack" ? consumer.nack(a) : consumer.redeliverUnacknowledged
            yield* Effect.all([consumer.ack(k), reconnect, again, terminate])
            assert.deepStrictEqual(yield* rest, ["a"])
          }))
      }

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
