/**
 * How the client treats old brokers, with scripted responses. test/conformance/versions.broker.test.ts runs real ones.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import * as BrokerVersion from "../../src/Client/brokerVersion.ts"
import { Codec, Consumer, Producer, Reader, TableView, Topic, Transaction } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { logs } from "../support/logs.ts"
import { topic } from "../support/memoryClient.ts"

const old = { serverVersion: "Pulsar Server2.10.5" }

describe("old brokers", () => {
  it("the handshake's version string decides whether a broker is too old, or deduplicates chunks", () => {
    const versions = ["", "2.9.5", "2.10.5", "3.0.1", "3.0.2", "3.0.10.1", "3.1.3", "3.2.0-SNAPSHOT", "10.0.0"]
    const where = (holds: (text: string) => boolean) => versions.filter((version) => holds(`Pulsar Server${version}`))
    assert.deepStrictEqual(where((text) => BrokerVersion.isBefore(text, "2.10")), ["", "2.9.5"])
    assert.deepStrictEqual(where(BrokerVersion.deduplicatesChunks), ["3.0.2", "3.0.10.1", "3.2.0-SNAPSHOT", "10.0.0"])
    assert.isFalse(BrokerVersion.isBefore("another server 1.0", "2.10"))
  })

  it("the version decides whether a broker takes the parts of a batch by default, and keeps them through an unload", () => {
    const versions = ["3.3.9", "4.0.13", "4.0.14", "4.1.0", "4.2.4", "4.2.5", "5.0.0"]
    const where = (holds: (text: string) => boolean) => versions.filter((version) => holds(`Pulsar Server${version}`))
    assert.deepStrictEqual(where(BrokerVersion.acknowledgesPartsByDefault), ["4.1.0", "4.2.4", "4.2.5", "5.0.0"])
    assert.deepStrictEqual(where(BrokerVersion.storesParts), ["4.0.14", "4.2.5", "5.0.0"])
  })

  it.live.each([["2.9.5", 1], ["2.10.0", 0]] as const)(
    "one warning is logged for a broker below Pulsar 2.10, and none otherwise: %s",
    ([version, count]) => {
      const { lines, within } = logs()
      return Effect.gen(function*() {
        const broker = yield* TestBroker.TestBroker
        const producer = yield* Producer.make({ topic })
        broker.dropConnections()
        yield* producer.send("a")
        assert.lengthOf(lines.filter((line) => line.includes("oldest supported Pulsar, 2.10")), count)
      }).pipe(Effect.scoped, Effect.provide(TestBroker.layer({ serverVersion: `Pulsar Server${version}` })), within)
    }
  )

  it.effect("an exclusive producer whose PRODUCER_SUCCESS has no topic epoch is closed, and fails with NotAllowedError", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.on(
        "PRODUCER",
        1,
        TestBroker.reply(({ command }) => ({
          type: CommandType.PRODUCER_SUCCESS,
          producerSuccess: { requestId: command.producer!.requestId, producerName: "p" }
        }))
      )
      const error = yield* Effect.flip(Producer.make({ topic, accessMode: "exclusiveWithFencing" }))
      assert.strictEqual(error.reason._tag, "NotAllowedError")
      yield* broker.received("CLOSE_PRODUCER")
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a first send of a chunked message fails if the broker deduplicates one of its chunks", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.on(
        "SEND",
        2,
        TestBroker.reply(({ command }) => ({
          type: CommandType.SEND_RECEIPT,
          sendReceipt: { producerId: command.send!.producerId, sequenceId: command.send!.sequenceId }
        }))
      )
      const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
      assert.include((yield* Effect.flip(producer.send("x".repeat(1500)))).message, "deduplication dropped chunks")
    }).pipe(Effect.provide(TestBroker.layer())))

  it.live("a reader on Pulsar 2.10 reaches the end when the topic's last entry is a marker that is never delivered", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const message = broker.publishRaw(topic.name, {}, "a")
      const marker = { ledgerId: Number(message.ledgerId), entryId: 1 }
      const reader = yield* Reader.make({ topic, start: "earliest", subscription: "r" })
      broker.on(
        "GET_LAST_MESSAGE_ID",
        "always",
        TestBroker.reply(({ command }) => ({
          type: CommandType.GET_LAST_MESSAGE_ID_RESPONSE,
          getLastMessageIdResponse: {
            requestId: command.getLastMessageId!.requestId,
            lastMessageId: marker,
            consumerMarkDeletePosition: broker.backlog(topic.name, "r") === 0 ? marker : undefined
          }
        }))
      )
      assert.deepStrictEqual((yield* Stream.runCollect(reader.messagesToEnd)).map(({ value }) => value), ["a"])
      assert.isFalse(yield* reader.hasNext)
    }).pipe(Effect.provide(TestBroker.layer(old))))

  it.effect("chunks on a Shared subscription of Pulsar 2.10 log one warning", () => {
    const { lines, within } = logs()
    return Effect.gen(function*() {
      const consumer = yield* Consumer.make({ topic, subscription: "s", type: "shared" })
      const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
      yield* Effect.replicateEffect(Effect.andThen(producer.send("x".repeat(1500)), consumer.receive), 2)
      assert.lengthOf(lines.filter((line) => line.includes("spreads the chunks")), 1)
    }).pipe(Effect.scoped, Effect.provide(TestBroker.layer(old)), within)
  })

  it.live("a producer enables transactions on an old broker only for its first transactional message", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const producer = yield* Producer.make({ topic, batching: false })
      yield* producer.send("plain")
      yield* Transaction.withTransaction(producer.sendAll(["a", "b"]))
      yield* Transaction.withTransaction(producer.send("c"))
      const sent = broker.commands.flatMap(({ command, type }): Array<unknown> =>
        type === "PRODUCER" ? [command.producer!.txnEnabled] : type === "SEND" ? [type] : []
      )
      assert.deepStrictEqual(sent, [false, "SEND", true, "SEND", "SEND", "SEND"])
    }).pipe(Effect.provide(TestBroker.layer(old))))

  it.live("that change resends no entry that is in flight", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const producer = yield* Producer.make({ topic, batching: false })
      const values = Array.from({ length: 500 }, (_, i) => String(i))
      const sendPlain = Effect.forEach(values, (value) => producer.send(value), { concurrency: 50 })
      yield* Transaction.withTransaction(Effect.gen(function*() {
        const plain = yield* Effect.forkChild(Transaction.outside(sendPlain), { startImmediately: true })
        yield* Effect.andThen(producer.send("a"), Fiber.join(plain))
      }))
      assert.lengthOf(broker.commands.filter(({ type }) => type === "SEND"), 501)
    }).pipe(Effect.provide(TestBroker.layer(old))))

  it.live("an exclusive producer enables transactions at once, so that it keeps its access", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const producer = yield* Producer.make({ topic, accessMode: "waitForExclusive" })
      yield* Transaction.withTransaction(producer.send("a"))
      assert.lengthOf(broker.commands.filter(({ type }) => type === "PRODUCER"), 1)
    }).pipe(Effect.provide(TestBroker.layer(old))))

  it.live("a table view takes a reread in doubt for no sign of compaction", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      const operate = (method: string, what: string) =>
        Effect.promise(() => fetch(`${broker.adminUrl}/admin/v2/${topic.name.replace(":/", "")}/${what}`, { method }))
      const view = yield* TableView.make({ topic })
      const put = (key: string) =>
        Effect.andThen(Effect.sync(() => broker.publishRaw(topic.name, { partitionKey: key }, key)), view.refresh)
      let seeks = 0
      const reread = Effect.suspend(() => Effect.andThen(broker.received("SEEK", { count: ++seeks }), view.refresh))
      const reconnect = Effect.andThen(Effect.sync(() => broker.dropConnections()), reread)
      yield* Effect.all([put("a"), reconnect, operate("PUT", "unload"), reread, put("b")])
      yield* Effect.all([operate("POST", "trim"), reconnect])
      assert.strictEqual(yield* view.size, 2)
    }).pipe(Effect.provide(TestBroker.layer({ ...old, adminPort: 0 })), logs().within))

  it.live("a table view rereads after each outage of an old broker, which may hide that it has trimmed", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.publishRaw(topic.name, { partitionKey: "a" }, "1")
      const view = yield* TableView.make({ topic })
      broker.dropConnections()
      yield* Effect.andThen(broker.received("SUBSCRIBE", { count: 3 }), view.refresh)
      assert.lengthOf(broker.commands.filter(({ type }) => type === "SEEK"), 1)
      assert.strictEqual(yield* view.get("a"), "1")
    }).pipe(Effect.provide(TestBroker.layer(old))))

  it.effect("a pattern consumer accepts a topic list above the message size limit, and ignores system topics in it", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      for (let i = 0; i < 200; i++) broker.createTopic(`${"x".repeat(100)}${i}`)
      for (const name of ["wanted", "__change_events"]) broker.createTopic(name)
      const consumer = yield* Consumer.make({
        topic: Topic.matching("(?!x).*", { codec: Codec.string }),
        subscription: "s"
      })
      assert.deepStrictEqual((yield* consumer.lastMessageIds).map(({ topic }) => topic), [
        "persistent://public/default/wanted"
      ])
      assert.strictEqual(broker.connectionCount, 1)
    }).pipe(Effect.provide(TestBroker.layer({ maxMessageSize: 1000 }))))
})

it.effect("a broker that requires encryption fails Producer.make with a hint at the option encryption", () =>
  Effect.gen(function*() {
    assert.include((yield* Effect.flip(Producer.make({ topic }))).message, "set the producer's option encryption")
  }).pipe(Effect.provide(TestBroker.layer({ encryptionRequired: true }))))
