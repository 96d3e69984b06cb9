/**
 * Scalable topics with a broker that is scripted to be wrong, and with other kinds of client.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Layer } from "effect"
import { TestClock } from "effect/testing"
import { Clusters, Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as Promises from "../../src/promises.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { program } from "../Warnings/support.ts"

const topic = Topic.make("topic://public/default/orders", { codec: Codec.string })

const withGap = TestBroker.reply(({ command }) => ({
  type: CommandType.SCALABLE_TOPIC_UPDATE,
  scalableTopicUpdate: {
    sessionId: command.scalableTopicLookup!.sessionId,
    dag: { epoch: 9, segments: [{ segmentId: 5, hashStart: 0, hashEnd: 99 }] }
  }
}))

describe("a client of scalable topics", () => {
  it.effect(
    "a layout with a gap fails make, and ends a running producer and consumer before any message is sent",
    program(function*(_, broker) {
      const options = { topic, partitionUpdateInterval: "1 second" } as const
      const [producer, consumer] = [
        yield* Producer.make(options),
        yield* Consumer.make({ ...options, subscription: "s" })
      ]
      broker.on("SCALABLE_TOPIC_LOOKUP", "always", withGap)
      const atMake = yield* Effect.flip(Producer.make(options))
      yield* TestClock.adjust("1 second")
      for (
        const error of [
          atMake,
          yield* Effect.flip(consumer.receive),
          yield* Effect.flip(producer.send("a", { key: "a" }))
        ]
      ) {
        assert.strictEqual(error.reason._tag, "ProtocolError")
        assert.include(error.message, "no active segment takes the hash 100")
      }
      assert.isEmpty(yield* broker.messages(topic))
    })
  )

  it.effect(
    "a consumer that has acknowledged a segment to its end doesn't warn that it has acknowledged nothing",
    program(function*(log, broker) {
      yield* Effect.scoped(Effect.gen(function*() {
        const [consumer, producer] = [
          yield* Consumer.make({ topic, subscription: "s" }),
          yield* Producer.make({ topic })
        ]
        yield* producer.send("parent")
        yield* consumer.ack(yield* consumer.receive)
        broker.splitSegment(topic.name, 0)
        yield* producer.send("child")
        yield* consumer.receive
      }))
      assert.deepStrictEqual(log.codes(), [])
    })
  )

  it.live("a client with several clusters refuses the name", () =>
    Effect.gen(function*() {
      const brokers = [yield* TestBroker.make(), yield* TestBroker.make()]
      const clusters = Clusters.failover(brokers.map(({ serviceUrl }) => ({ serviceUrl })))
      const client = Layer.provide(PulsarClient.layer({ clusters }), NodeTransport.layer)
      const error = yield* Effect.flip(Effect.provide(Effect.scoped(Producer.make({ topic })), client))
      assert.include(error.message, "use a client without clusters")
    }))

  it.live("with promises a reader resumes at a stored checkpoint", () =>
    Effect.flatMap(TestBroker.make(), (broker) =>
      Effect.promise(async () => {
        await using client = new Promises.Client({ serviceUrl: broker.serviceUrl })
        const producer = await client.createProducer({ topic })
        await producer.sendAll(["a", "b"])
        broker.splitSegment(topic.name, 0)
        await producer.send("c")
        const first = await client.createReader({ topic, start: "earliest" })
        await first.readNext()
        const start = Promises.Checkpoint.fromBytes(Promises.Checkpoint.toBytes(first.checkpoint()))
        const values = []
        for await (const { value } of (await client.createReader({ topic, start })).messagesToEnd()) values.push(value)
        assert.deepStrictEqual(values, ["b", "c"])
        assert.throws(() => Promises.Checkpoint.fromBytes(Uint8Array.of(7)), "not the bytes of a checkpoint")
      })))
})
