/**
 * How producers and consumers reconnect when the broker closes them, assigns another broker, goes down, or rejects them
 * for a while. In memory and under TestClock.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import type { Message } from "../../../src/Message.ts"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { clientOf, failureWithin, memory, namesOf, settle, start } from "../../support/sessions.ts"

const topic = "persistent://public/default/t"

const toNumber = (value: { readonly low: number }): number => value.low
const valueOf = (message: Message<string>): string => message.value

const of = (broker: TestBroker.TestBroker, name: TestBroker.CommandName, connection?: number) =>
  broker.commands.filter((it) => it.type === name && (connection === undefined || it.connection === connection))

/** Forks a send, and waits until the broker has received it. */
const pending = Effect.fnUntraced(function*<A, E>(broker: TestBroker.TestBroker, send: Effect.Effect<A, E>) {
  const count = of(broker, "SEND").length
  const fiber = yield* start(send)
  yield* broker.received("SEND", { count: count + 1 })
  return fiber
})

describe("the commands after a reconnect", () => {
  it.effect("a producer reconnects with the same id and name and a higher epoch, and resends identical bytes", () =>
    Effect.gen(function*() {
      const broker = yield* memory({ recordBodies: true })
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t")
      broker.withholdReceipts()
      const fibers = yield* Effect.forEach(["0", "1", "2"], (text) => pending(broker, producer.send(text)))
      broker.releaseReceipts(1)
      yield* Fiber.join(fibers[0])
      broker.on("PRODUCER", 1, TestBroker.delay("1 second"))
      // The withheld receipts are lost with the connection. Later receipts are not withheld.
      broker.dropConnections()
      broker.releaseReceipts()
      yield* TestClock.adjust("500 millis")
      assert.strictEqual(of(broker, "PRODUCER", 2).length, 1)
      assert.strictEqual(of(broker, "SEND", 2).length, 0)
      yield* TestClock.adjust("1 second")
      const [before, after] = of(broker, "PRODUCER").map(({ command }) => command.producer!)
      assert.strictEqual(toNumber(after.producerId), toNumber(before.producerId))
      assert.strictEqual(before.producerName, "")
      assert.strictEqual(after.producerName, producer.name)
      assert.isFalse(after.userProvidedProducerName)
      assert.strictEqual(toNumber(after.epoch), toNumber(before.epoch) + 1)
      const bodies = (connection: number) =>
        of(broker, "SEND", connection).map(({ body, command }) => [
          toNumber(command.send!.sequenceId),
          Buffer.from(body!).toString("hex")
        ])
      assert.deepStrictEqual(bodies(2), bodies(1).slice(1))
      yield* Effect.forEach(fibers, (fiber) => Fiber.join(fiber))
    }))

  it.effect("a reconnecting producer keeps its user-provided name and flag", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      yield* client.producer("t", { name: "mine" })
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(
        of(broker, "PRODUCER").map(({ command }) => [
          command.producer!.producerName,
          command.producer!.userProvidedProducerName,
          toNumber(command.producer!.epoch)
        ]),
        [["mine", true, 0], ["mine", true, 1]]
      )
    }))

  it.effect("a consumer resubscribes with the same id and name, and sends FLOW on the new connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const consumer = yield* client.consumer("t", { consumerName: "c", receiverQueueSize: 10 })
      const waiting = yield* start(consumer.receive)
      yield* broker.received("FLOW")
      yield* settle
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      const [before, after] = of(broker, "SUBSCRIBE").map(({ command }) => command.subscribe!)
      assert.strictEqual(toNumber(after.consumerId), toNumber(before.consumerId))
      assert.strictEqual(after.consumerName, "c")
      assert.deepStrictEqual(namesOf(broker, 2), [
        "CONNECT",
        "LOOKUP",
        "PARTITIONED_METADATA",
        "SUBSCRIBE",
        "GET_LAST_MESSAGE_ID",
        "FLOW"
      ])
      assert.deepStrictEqual(of(broker, "FLOW").map(({ command }) => command.flow!.messagePermits), [10, 10])
      broker.publishRaw("t", {}, "hello")
      assert.strictEqual(valueOf(yield* Fiber.join(waiting)), "hello")
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("sequence ids continue after a reconnect, regardless of the broker's last sequence id", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t")
      broker.on("SEND", 1, TestBroker.replyError("PersistenceError", "not now"))
      const first = yield* pending(broker, producer.send("0"))
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(first)
      yield* producer.send("1")
      assert.deepStrictEqual(of(broker, "SEND").map(({ command }) => toNumber(command.send!.sequenceId)), [0, 0, 1])
    }))

  it.effect("after CLOSE_PRODUCER, unconfirmed sends are resent in order before the sends made meanwhile", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t")
      const ignore = broker.on("SEND", "always", TestBroker.drop)
      const fibers = yield* Effect.forEach([0, 1, 2, 3, 4], (i) => pending(broker, producer.send(`${i}`)))
      broker.closeProducer({})
      yield* settle
      ignore()
      broker.on("PRODUCER", 1, TestBroker.delay("1 second"))
      const between = yield* start(producer.send("5"))
      yield* TestClock.adjust("1 second")
      assert.strictEqual(of(broker, "SEND").length, 5)
      yield* TestClock.adjust("1 second")
      yield* Effect.forEach([...fibers, between], (fiber) => Fiber.join(fiber))
      assert.deepStrictEqual(
        broker.entries("t").map(({ payload }) => Buffer.from(payload).toString()),
        ["0", "1", "2", "3", "4", "5"]
      )
      assert.strictEqual(broker.connectionCount, 1)
      assert.deepStrictEqual(broker.violations, [])
    }))
})

describe("reconnecting to a broker that doesn't respond", () => {
  it.effect("an unanswered PRODUCER on a reconnect is followed by CLOSE_PRODUCER and a retry, and the send succeeds", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker], { operationTimeout: "1 second" })
      const producer = yield* client.producer("t")
      broker.clearLog()
      broker.on("PRODUCER", 1, TestBroker.drop)
      broker.closeProducer({})
      yield* settle
      const sent = yield* start(producer.send("x"))
      yield* TestClock.adjust("2 seconds")
      assert.isFalse(PulsarError.isPulsarError(yield* Fiber.join(sent)))
      assert.deepStrictEqual(namesOf(broker), [
        "LOOKUP",
        "PARTITIONED_METADATA",
        "PRODUCER",
        "CLOSE_PRODUCER",
        "LOOKUP",
        "PARTITIONED_METADATA",
        "PRODUCER",
        "SEND"
      ])
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("an unanswered SUBSCRIBE on a reconnect is followed by CLOSE_CONSUMER and a retry, and its late response is ignored", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker], { operationTimeout: "1 second" })
      const consumer = yield* client.consumer("t", { initialPosition: "earliest" })
      yield* broker.received("FLOW")
      broker.clearLog()
      broker.on("SUBSCRIBE", 1, TestBroker.delay("1500 millis"))
      broker.closeConsumer({})
      const received = yield* start(consumer.receive)
      yield* TestClock.adjust("3 seconds")
      broker.publishRaw("t", {}, "x")
      assert.strictEqual(valueOf(yield* Fiber.join(received)), "x")
      assert.deepStrictEqual(namesOf(broker).slice(0, 7), [
        "LOOKUP",
        "PARTITIONED_METADATA",
        "SUBSCRIBE",
        "CLOSE_CONSUMER",
        "LOOKUP",
        "PARTITIONED_METADATA",
        "SUBSCRIBE"
      ])
      assert.strictEqual(broker.connectionCount, 1)
      assert.strictEqual(broker.connections[0].consumers.length, 1)
    }))

  it.effect("one partition of four whose reconnect is unanswered is retried, for a producer and a consumer", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.createPartitionedTopic("p", 4)
      const client = yield* clientOf([broker], { operationTimeout: "1 second" })
      const producer = yield* client.producer("p")
      yield* client.consumer("p")
      broker.on("PRODUCER", 1, TestBroker.drop)
      broker.on("SUBSCRIBE", 1, TestBroker.drop)
      broker.unload("persistent://public/default/p-partition-2")
      yield* TestClock.adjust("2 seconds")
      assert.deepStrictEqual([broker.connections[0].producers.length, broker.connections[0].consumers.length], [4, 4])
      const sent = yield* start(Effect.forEach([1, 2, 3, 4], (i) => producer.send(`${i}`)))
      yield* settle
      yield* Fiber.join(sent)
    }))
})

describe("reconnecting to a broker that rejects the session", () => {
  it.effect("a consumer retries ConsumerBusy on a reconnect until the subscription is free", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const consumer = yield* client.consumer("t")
      const received = yield* start(consumer.receive)
      for (const nth of [1, 2, 3]) broker.on("SUBSCRIBE", nth, TestBroker.replyError("ConsumerBusy"))
      broker.dropConnections()
      yield* TestClock.adjust("300 millis")
      broker.publishRaw("t", {}, "x")
      assert.isUndefined(received.pollUnsafe())
      yield* TestClock.adjust("5 seconds")
      assert.strictEqual(valueOf(yield* Fiber.join(received)), "x")
      assert.strictEqual(of(broker, "SUBSCRIBE").length, 5)
    }))

  it.effect("a producer retries ProducerBusy on a reconnect until its name is free, and then sends in order", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t", { name: "mine" })
      for (const nth of [1, 2, 3, 4, 5]) broker.on("PRODUCER", nth, TestBroker.replyError("ProducerBusy"))
      broker.dropConnections()
      const fibers = yield* Effect.forEach(["a", "b", "c"], (text) => start(producer.send(text)))
      yield* TestClock.adjust("10 seconds")
      yield* Effect.forEach(fibers, (fiber) => Fiber.join(fiber))
      assert.deepStrictEqual(
        broker.entries("t").map(({ payload }) => Buffer.from(payload).toString()),
        ["a", "b", "c"]
      )
    }))

  for (const error of ["AuthorizationError", "ServiceNotReady", "PersistenceError", "NotAllowedError"] as const) {
    it.effect(`a producer retries ${error} on a reconnect`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        const producer = yield* client.producer("t")
        for (const nth of [1, 2, 3]) broker.on("PRODUCER", nth, TestBroker.replyError(error))
        broker.closeProducer({})
        yield* settle
        const sent = yield* start(producer.send("x"))
        yield* TestClock.adjust("5 seconds")
        yield* Fiber.join(sent)
        assert.strictEqual(of(broker, "PRODUCER").length, 5)
      }))
  }

  it.effect("an exclusive producer retries when its own lost connection fences it, and fails when another producer does", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t", { accessMode: "exclusive" })
      const heldBy = (name: string) =>
        TestBroker.replyError("ProducerFenced", `Topic has an existing exclusive producer: ${name}`)
      for (const nth of [1, 2, 3]) broker.on("PRODUCER", nth, heldBy(producer.name))
      broker.dropConnections()
      const sent = yield* start(producer.send("x"))
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(sent)
      assert.strictEqual(of(broker, "PRODUCER").length, 5)
      broker.on("PRODUCER", 1, heldBy(`${producer.name}0`))
      broker.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.strictEqual((yield* Effect.flip(producer.send("y"))).reason._tag, "ProducerFencedError")
    }))

  for (
    const [error, tag] of [
      ["TopicTerminatedError", "TopicTerminatedError"],
      ["TopicNotFound", "TopicNotFoundError"],
      ["ProducerFenced", "ProducerFencedError"]
    ] as const
  ) {
    it.effect(`${error} on a reconnect fails the producer's pending and later sends, without further retries`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        const producer = yield* client.producer("t")
        broker.on("SEND", "always", TestBroker.drop)
        const sent = yield* pending(broker, Effect.flip(producer.send("x")))
        broker.on("PRODUCER", "always", TestBroker.replyError(error))
        broker.closeProducer({})
        yield* TestClock.adjust("2 seconds")
        assert.strictEqual((yield* Fiber.join(sent)).reason._tag, tag)
        assert.strictEqual((yield* Effect.flip(producer.send("y"))).reason._tag, tag)
        const asked = broker.commands.length
        yield* TestClock.adjust("1 minute")
        assert.deepStrictEqual(namesOf(broker).slice(asked).filter((name) => name !== "PING"), [])
      }))
  }

  it.effect("terminating a topic fails its producer's sends with TopicTerminatedError", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t")
      broker.withholdReceipts()
      yield* settle
      broker.terminate("t")
      const sent = yield* start(Effect.flip(producer.send("x")))
      yield* TestClock.adjust("2 seconds")
      assert.strictEqual((yield* Fiber.join(sent)).reason._tag, "TopicTerminatedError")
    }))

  for (const error of ["TopicTerminatedError", "ProducerFenced"] as const) {
    it.effect(`${error} in a SEND_ERROR puts the producer in the Failed state, and closes it on the broker`, () =>
      Effect.gen(function*() {
        const broker = yield* memory()
        const client = yield* clientOf([broker])
        const producer = yield* client.producer("t")
        broker.on("SEND", 1, TestBroker.replyError(error))
        const failure = yield* failureWithin(producer.send("x"), 0)
        yield* TestClock.adjust("1 minute")
        const state = yield* producer.connection.state
        assert.strictEqual(state._tag === "Failed" ? state.error : undefined, failure)
        assert.strictEqual(of(broker, "PRODUCER").length, 1)
        assert.deepStrictEqual(broker.stats("t").publishers, [])
      }))
  }

  it.effect("a SEND_ERROR that recurs after each reconnect is retried with growing backoff", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t", { sendTimeout: "1 minute" })
      const since = yield* Clock.currentTimeMillis
      for (const nth of [1, 2, 3, 4, 5]) broker.on("SEND", nth, TestBroker.replyError("PersistenceError", "can't tell"))
      const sent = yield* start(producer.send("x"))
      yield* TestClock.adjust("30 seconds")
      yield* Fiber.join(sent)
      const times = of(broker, "PRODUCER").slice(1).map(({ at }) => at - since)
      assert.strictEqual(times.length, 5)
      times.slice(1).forEach((at, i) => assert.isAtLeast(at - times[i], 80 * 2 ** (i + 1)))
      assert.strictEqual(broker.entries("t").length, 1)
      assert.strictEqual(broker.connectionCount, 1)
    }))
})

describe("topic handover and migration", () => {
  const two = Effect.gen(function*() {
    const a = yield* memory()
    const b = yield* memory({ cluster: a })
    return { a, b, client: yield* clientOf([a, b]) }
  })

  it.effect("a producer moves to an assigned broker at once, without a lookup, and resends its pending message", () =>
    Effect.gen(function*() {
      const { a, b, client } = yield* two
      const producer = yield* client.producer("t")
      a.on("SEND", "always", TestBroker.drop)
      const sent = yield* pending(a, producer.send("x"))
      a.clearLog()
      a.closeProducer({}, { assignedUrl: b.serviceUrl })
      yield* TestClock.adjust("50 millis")
      yield* Fiber.join(sent)
      assert.deepStrictEqual(namesOf(a), [])
      assert.deepStrictEqual(namesOf(b), ["CONNECT", "PRODUCER", "SEND"])
    }))

  it.effect("a consumer moves to an assigned broker at once, without a lookup", () =>
    Effect.gen(function*() {
      const { a, b, client } = yield* two
      const consumer = yield* client.consumer("t", { receiverQueueSize: 10 })
      yield* a.received("FLOW")
      a.clearLog()
      a.closeConsumer({}, { assignedUrl: b.serviceUrl })
      yield* TestClock.adjust("50 millis")
      assert.deepStrictEqual(namesOf(a), [])
      assert.deepStrictEqual(namesOf(b), ["CONNECT", "SUBSCRIBE", "GET_LAST_MESSAGE_ID", "FLOW"])
      b.publishRaw("t", {}, "x")
      assert.strictEqual(valueOf(yield* consumer.receive), "x")
    }))

  it.effect("a producer falls back to a lookup if the assigned broker refuses the connection", () =>
    Effect.gen(function*() {
      const { a, b, client } = yield* two
      const producer = yield* client.producer("t")
      yield* b.stop
      a.clearLog()
      a.closeProducer({}, { assignedUrl: b.serviceUrl })
      yield* settle
      const sent = yield* start(producer.send("x"))
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(sent)
      assert.deepStrictEqual(namesOf(a), ["LOOKUP", "PARTITIONED_METADATA", "PRODUCER", "SEND"])
      assert.deepStrictEqual(client.dialled.length, 2)
    }))

  it.effect("a producer falls back to a lookup if the assigned broker URL is invalid", () =>
    Effect.gen(function*() {
      const { a, client } = yield* two
      yield* client.producer("t")
      a.clearLog()
      a.closeProducer({}, { assignedUrl: "nonsense" })
      yield* TestClock.adjust("1 second")
      assert.deepStrictEqual(namesOf(a), ["LOOKUP", "PARTITIONED_METADATA", "PRODUCER"])
    }))

  it.effect("a producer that two brokers keep assigning to each other reconnects with growing backoff", () =>
    Effect.gen(function*() {
      const { a, b, client } = yield* two
      yield* client.producer("t")
      for (const [from, to] of [[a, b], [b, a]] as const) {
        from.on(
          "PRODUCER",
          "always",
          TestBroker.run(({ handle }) => {
            handle()
            from.closeProducer({}, { assignedUrl: to.serviceUrl })
          })
        )
      }
      a.closeProducer({}, { assignedUrl: b.serviceUrl })
      yield* TestClock.adjust("10 seconds")
      assert.isAtMost(of(a, "PRODUCER").length + of(b, "PRODUCER").length, 12)
    }))

  it.effect("unloading a topic during 1000 sends loses no message and keeps their order", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const producer = yield* client.producer("t")
      const consumer = yield* client.consumer("t", { initialPosition: "earliest" })
      const sent = yield* start(Effect.forEach(
        Array.from({ length: 1000 }, (_, i) => `${i}`),
        (text) => producer.send(text),
        { concurrency: 100, discard: true }
      ))
      const received = new Set<string>()
      const order: Array<string> = []
      const receiving = yield* start(Effect.gen(function*() {
        while (received.size < 1000) {
          const message = yield* consumer.receive
          if (!received.has(message.value)) order.push(message.value)
          received.add(message.value)
          yield* consumer.ack(message)
        }
      }))
      for (const count of [300, 600]) {
        yield* broker.received("SEND", { count })
        broker.unload("t")
        yield* TestClock.adjust("1 second")
      }
      yield* TestClock.adjust("5 seconds")
      yield* Fiber.join(sent)
      yield* Fiber.join(receiving)
      assert.deepStrictEqual(order, Array.from({ length: 1000 }, (_, i) => `${i}`))
      yield* TestClock.adjust("1 second")
      assert.strictEqual(broker.backlog(topic, "s"), 0)
      assert.deepStrictEqual(broker.violations, [])
    }))

  it.effect("producers and consumers follow a topic that migrates to another cluster", () =>
    Effect.gen(function*() {
      const a = yield* memory()
      const b = yield* memory()
      const client = yield* clientOf([a, b])
      const producer = yield* client.producer("t")
      const consumer = yield* client.consumer("t")
      a.on("SEND", "always", TestBroker.drop)
      const sent = yield* pending(a, producer.send("x"))
      a.topicMigrated("t", b)
      yield* TestClock.adjust("1 second")
      yield* Fiber.join(sent)
      assert.strictEqual(valueOf(yield* consumer.receive), "x")
      assert.deepStrictEqual(b.stats("t").publishers.map(({ producerName }) => producerName), [producer.name])
      assert.deepStrictEqual(namesOf(b).filter((name) => name === "LOOKUP").length, 2)
      // A later reconnect doesn't ask the old cluster either.
      a.clearLog()
      yield* TestClock.adjust("2 seconds")
      b.dropConnections()
      yield* TestClock.adjust("1 second")
      assert.strictEqual(b.connections.at(-1)!.producers.length, 1)
      assert.strictEqual(b.connections.at(-1)!.consumers.length, 1)
      assert.notInclude(namesOf(a), "LOOKUP")
    }))

  for (const kind of ["producer", "consumer"] as const) {
    it.effect(`a ${kind} that was disconnected when its topic migrated finds it through any host of the new cluster`, () =>
      Effect.gen(function*() {
        const a = yield* memory()
        const b = yield* memory()
        const client = yield* clientOf([a, b])
        const handle = yield* client[kind]("t")
        yield* a.stop
        a.topicMigrated("t", `pulsar://127.0.0.1:1,${b.host}:${b.port}`)
        yield* a.start
        yield* TestClock.adjust("2 seconds")
        assert.strictEqual((yield* handle.connection.state)._tag, "Connected")
        assert.strictEqual(of(b, kind === "producer" ? "PRODUCER" : "SUBSCRIBE").length, 1)
        assert.deepStrictEqual(a.violations, [])
      }))

    it.effect(`a ${kind} that is created after its topic migrated connects to the new cluster`, () =>
      Effect.gen(function*() {
        const a = yield* memory()
        const b = yield* memory()
        a.createTopic("t")
        a.topicMigrated("t", b)
        const client = yield* clientOf([a, b])
        yield* client[kind]("t")
        const { consumers, producers } = b.connections[0]
        assert.strictEqual(consumers.length + producers.length, 1)
      }))
  }

  it.effect("a migration to a cluster without a usable address fails with an error that names its URL", () =>
    Effect.gen(function*() {
      const a = yield* memory()
      a.createTopic("t")
      a.topicMigrated("t", "pulsar+ssl://green:6651")
      const client = yield* clientOf([a], { operationTimeout: "1 second" })
      const error = yield* failureWithin(client.producer("t"), "2 seconds")
      assert.match(error.message, /moved to another cluster, .*pulsar\+ssl:\/\/green:6651/)
    }))
})

describe("isolation between sessions", () => {
  it.effect("closing a consumer, or an unanswered CLOSE_PRODUCER, doesn't affect other sessions on the connection", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker], { operationTimeout: "5 seconds" })
      const producer = yield* client.producer("t")
      const kept = yield* client.consumer("t", { subscription: "kept" })
      const fiber = yield* start(Effect.scoped(Effect.flatMap(client.consumer("t"), (it) => it.receive)))
      yield* settle
      yield* Fiber.interrupt(fiber)
      assert.strictEqual(of(broker, "CLOSE_CONSUMER").length, 1)
      const answerAgain = broker.on("CLOSE_PRODUCER", "always", TestBroker.drop)
      const closing = yield* start(Effect.scoped(client.producer("other")))
      yield* TestClock.adjust("5 seconds")
      assert.isDefined(closing.pollUnsafe())
      answerAgain()
      yield* producer.send("x")
      assert.strictEqual(valueOf(yield* kept.receive), "x")
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("closing a producer and a consumer doesn't wait when their connection is already lost", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      const client = yield* clientOf([broker])
      const fiber = yield* start(Effect.scoped(Effect.gen(function*() {
        yield* client.producer("t")
        yield* client.consumer("t")
        yield* broker.stop
      })))
      yield* settle
      assert.isDefined(fiber.pollUnsafe())
    }))

  it.effect("a partition whose lookup hangs doesn't block the consumer's other partitions", () =>
    Effect.gen(function*() {
      const broker = yield* memory()
      broker.createPartitionedTopic("p", 4)
      const partition = (i: number) => `persistent://public/default/p-partition-${i}`
      const client = yield* clientOf([broker])
      const consumer = yield* client.consumer("p", { type: "shared", receiverQueueSize: 4 })
      broker.on("LOOKUP", "always", TestBroker.drop, {
        where: ({ command }) => command.lookupTopic!.topic === partition(2)
      })
      broker.closeConsumer({ topic: partition(2) })
      yield* settle
      const got: Array<string> = []
      for (let i = 0; i < 40; i++) {
        for (const at of [0, 1, 3]) broker.publishRaw(partition(at), {}, `${at}`)
        for (let n = 0; n < 3; n++) got.push(valueOf(yield* consumer.receive))
      }
      assert.strictEqual(got.length, 120)
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual(broker.connections[0].consumers.length, 3)
    }))
})
