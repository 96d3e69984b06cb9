import { assert, describe } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { Codec, Producer, type PulsarError, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { fork, pass, test } from "../guarantees/support.ts"

const topic = Topic.make("t", { codec: Codec.string })
const routing: Producer.Routing = ({ key }, count) => Math.min(Number(key ?? 1), count - 1)
const outcomeOf = (call: Effect.Effect<unknown, PulsarError.PulsarError>) =>
  Effect.match(call, { onSuccess: () => "sent", onFailure: ({ reason }) => reason._tag })

describe("a final error of one partition", () => {
  const errors = [
    ["ProducerFenced", "ProducerFencedError", true],
    ["TopicNotFound", "TopicNotFoundError", true],
    ["TopicTerminatedError", "TopicTerminatedError", false],
    ["IncompatibleSchema", "IncompatibleSchemaError", false]
  ] as const
  for (const [code, reason, endsAll] of errors) {
    test(`${reason} ends ${endsAll ? "the whole producer" : "only that partition"}`, function*({ broker }) {
      broker.createPartitionedTopic("t", 2)
      const producer = yield* Producer.make({ topic, routing, accessMode: "exclusive", partitionUpdateInterval: 1000 })
      broker.on("PRODUCER", "always", TestBroker.replyError(code), {
        where: ({ command }) => command.producer!.topic.endsWith("-0")
      })
      broker.unload("t-partition-0")
      yield* pass(2)
      broker.createPartitionedTopic("t", 3)
      yield* pass(2)
      const elsewhere = [
        producer.send("a"),
        producer.send("a", { key: "2" }),
        producer.sendAll(["a"]),
        producer.sendStream(Stream.make(Uint8Array.of(97)), { length: 1 }),
        Stream.run(Stream.make("a"), producer.sink)
      ]
      for (const call of elsewhere) assert.strictEqual(yield* outcomeOf(call), endsAll ? reason : "sent")
      for (const call of [producer.send("a", { key: "0" }), producer.flush]) {
        assert.strictEqual(yield* outcomeOf(call), reason)
      }
      assert.strictEqual((yield* producer.connection.state)._tag, "Failed")
      assert.lengthOf(broker.connections.flatMap(({ producers }) => producers), endsAll ? 0 : 2)
    })
  }
})

describe("an exclusive producer that reconnects, and finds its own name on the topic", () => {
  const accessMode = "exclusiveWithFencing"

  for (const name of [undefined, "leader"]) {
    test(`takes the topic back from its lost connection: name ${name}`, function*({ broker }) {
      const producer = yield* Producer.make({ topic, accessMode, name })
      const refusal = TestBroker.replyError(
        "ProducerFenced",
        `Topic has an existing exclusive producer: ${producer.name}`
      )
      broker.on("PRODUCER", "always", refusal, { where: ({ command }) => command.producer!.producerAccessMode === 1 })
      broker.dropConnections()
      const sending = yield* fork(outcomeOf(producer.send("a")))
      yield* pass(40)
      assert.strictEqual(yield* Fiber.join(sending), "sent")
    })
  }

  for (const mode of [accessMode, "waitForExclusive"] as const) {
    test(`fences nobody if it has lost no connection, and ends as fenced: ${mode}`, function*({ broker }) {
      const old = yield* Producer.make({ topic, accessMode: mode, name: "leader" })
      const refusal = TestBroker.replyError("ProducerFenced", "Topic has an existing exclusive producer: leader")
      broker.on("PRODUCER", "always", refusal, {
        where: ({ command }) => command.producer!.producerAccessMode === 1
      })
      broker.unload("t")
      yield* pass(200)
      assert.strictEqual(yield* outcomeOf(old.send("late")), "ProducerFencedError")
    })
  }
})
