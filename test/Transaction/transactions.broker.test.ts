/**
 * Transactions on a real Pulsar. The file has a broker of its own: with transactions on, a broker may take 30 seconds to
 * load a topic while others are deleted, and that would make unrelated tests fail.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { afterAll, beforeAll, inject } from "vitest"
import { Consumer, NodeTransport, Producer, PulsarClient, Reader, TableView, Transaction } from "../../src/index.ts"
import { commandLine } from "../cli/topics/transactions.ts"
import { type Broker, ofPulsar } from "../conformance/broker.ts"
import { cutTransactions } from "../conformance/cutTransactions.ts"
import { jobsBesideTransactions } from "../conformance/jobs.ts"
import { needs, testOn, textTopic } from "../conformance/support.ts"
import { takeover } from "../conformance/takeover.ts"
import { transactions } from "../conformance/transactions.ts"
import { javaTransactions } from "../interop/peers.ts"
import { generatedPrograms } from "../model/onPulsar.ts"
import { everyWayOfSending } from "../Producer/everyWayOfSending.ts"
import { admin } from "../pulsar/admin.ts"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { parseVersion } from "../pulsar/versions.ts"
import { eventually } from "../support/eventually.ts"
import { because } from "../support/skipping.ts"
import { aborted, committed, contentOf, outcomeOf, pipeline, valuesOf } from "./support.ts"

const given = inject("broker")
const version = parseVersion(process.env["PULSAR_TEST_VERSION"] || "4.0.8")
const maxOpen = 64

describe.skipIf("missing" in given)("a real Pulsar", () => {
  if ("missing" in given) return
  let running: RunningBroker
  let broker: Broker
  beforeAll(async () => {
    running = await startBroker({
      version,
      settings: {
        transactionCoordinatorEnabled: "true",
        acknowledgmentAtBatchIndexLevelEnabled: "true",
        maxActiveTransactionsPerCoordinator: String(maxOpen),
        activeConsumerFailoverDelayTimeMillis: "100"
      }
    })
    broker = ofPulsar(running.serviceUrl, running.adminUrl)
  })
  afterAll(() => running?.stop(), 60_000)
  const test = testOn(() => broker, 120_000)

  transactions("transactions on Pulsar", () => broker)
  cutTransactions("cut transactions on Pulsar", () => broker)
  jobsBesideTransactions("jobs beside transactions on Pulsar", () => broker)
  takeover("takeover on Pulsar", () => broker, ["keyShared"], (way) => way === "runTransactions")
  describe.skipIf(because(version === "2.10.5", "before Pulsar 3.2.3: a topic's last id may name a marker"))(
    "the command line",
    () => commandLine(() => ({ ...running, serviceUrl: broker.clientUrl }))
  )

  test("every way of sending gets the client's messageProperties", () => everyWayOfSending, {
    messageProperties: { tenant: "acme" }
  })

  test("Java reads the messages that we commit, and we read those that Java commits", () =>
    Effect.gen(function*() {
      const { output, producer } = yield* pipeline()
      const sentAs = (fate: string) => [fate, fate, fate, fate.repeat(1_000_000)]
      const beginnings = (values: ReadonlyArray<string>) => values.map((value) => value.slice(0, 20))
      yield* aborted(producer.sendAll(sentAs("aborted")))
      yield* committed(producer.sendAll([...sentAs("committed"), "end"]))
      const java = (command: string) =>
        Effect.promise(() => javaTransactions([command, broker.serviceUrl, output.name, "end"]))
      const expected = beginnings(sentAs("committed"))
      assert.deepStrictEqual((yield* java("read")).flat(), expected)
      yield* java("write")
      assert.deepStrictEqual(beginnings(yield* contentOf(output)), [...expected, "end", ...expected])
    }))

  // With transactions on, a broker keeps the ack sets of Shared and Key_Shared in a second place, which a seek doesn't clear.
  for (const type of ["exclusive", "keyShared"] as const) {
    for (const batchIndexAck of [false, true]) {
      const isLeftOut = type === "keyShared" && batchIndexAck
      const outcome = isLeftOut ? "leaves out what was acknowledged of it" : "brings it whole"
      test(`a seek before a half-done batch ${outcome}: ${type}, batchIndexAck ${batchIndexAck}`, () =>
        Effect.gen(function*() {
          const options = { topic: textTopic(), subscription: "s", type, batchIndexAck }
          const producer = yield* Producer.make({ topic: options.topic, batching: { mixKeys: true } })
          yield* Effect.scoped(Effect.gen(function*() {
            const consumer = yield* Consumer.make(options)
            yield* producer.sendAll(["done", "held"], (key) => ({ key }))
            yield* producer.send("later", { key: "done" })
            const handled = new Set<string>()
            yield* Effect.forkScoped(
              consumer.run(({ value }) => value === "held" ? Effect.fail("no") : Effect.succeed(handled.add(value)))
            )
            yield* eventually("the other key is handled", () => handled.has("later"))
          }))
          const consumer = yield* Consumer.make(options)
          yield* consumer.seek("earliest")
          const replayed = yield* Stream.runCollect(
            Stream.takeUntil(Stream.map(consumer.messages, ({ value }) => value), (value) => value === "later")
          )
          assert.deepStrictEqual(replayed, isLeftOut ? ["held", "later"] : ["done", "held", "later"])
        }))
    }
  }

  // Only this version makes the client search by the backlog, and quick unloads can stall the transactions of later ones.
  if (version === "2.10.5") {
    test("a topic that ends in a marker, and was terminated while idle, is read whole", () =>
      Effect.gen(function*() {
        const topic = textTopic()
        yield* Effect.scoped(Consumer.make({ topic, subscription: "s" }))
        yield* Effect.scoped(Effect.gen(function*() {
          const producer = yield* Producer.make({ topic, batching: false })
          yield* producer.sendAll(["a", "b", "c", "d"])
          yield* committed(producer.send("e"))
        }))
        for (const step of [broker.unload, broker.terminate, broker.unload]) {
          yield* Effect.promise(() => step(topic.name))
        }
        const reader = yield* Reader.make({ topic, start: "earliest" })
        assert.deepStrictEqual(valuesOf(yield* Stream.runCollect(reader.messagesToEnd)), ["a", "b", "c", "d", "e"])
      }))
  }

  test("readers and table views reach the end of a topic whose last entry is a marker", () =>
    Effect.gen(function*() {
      const api = admin(running.adminUrl)
      const topic = textTopic()
      yield* Consumer.make({ topic, subscription: "keeps everything" })
      const producer = yield* Producer.make({ topic, batching: false })
      yield* producer.sendAll(["1", "2"], () => ({ key: "a" }))
      yield* Effect.promise(() => api.compact(topic.name))
      // The commit and the abort are markers.
      yield* Transaction.withTransaction(producer.send("3", { key: "b" }))
      const aborted = Transaction.withTransaction(
        Effect.andThen(producer.send("4", { key: "b" }), Effect.fail("abort"))
      )
      assert.strictEqual(yield* Effect.flip(aborted), "abort")

      const reader = Reader.make({ topic, start: "earliest" })
      assert.deepStrictEqual((yield* Stream.runCollect((yield* reader).messagesToEnd)).map(({ value }) => value), [
        "1",
        "2",
        "3"
      ])
      const { hasNext, readNext } = yield* reader
      const values: Array<string> = []
      while (yield* hasNext) values.push((yield* readNext).value)
      assert.deepStrictEqual(values, ["1", "2", "3"])
      assert.deepStrictEqual(Object.fromEntries(yield* (yield* TableView.make({ topic })).entries), { a: "2", b: "3" })
    }))

  test("a coordinator with too many transactions doesn't respond, and the error names the setting", () =>
    Effect.gen(function*() {
      yield* needs("2.11", "a coordinator has no limit")
      const impatient = PulsarClient.layer({ serviceUrl: broker.clientUrl, operationTimeout: "3 seconds" })
      // Any of them may be the one too many: a loop that another test interrupted while it began still holds a place.
      let nested: Effect.Effect<void, Error, PulsarClient.PulsarClient> = Effect.void
      for (let open = 0; open <= maxOpen; open++) nested = committed(Transaction.outside(nested))
      const refusal = yield* Effect.flip(nested).pipe(Effect.provide(impatient), Effect.provide(NodeTransport.layer))
      assert.include(refusal.message, "maxActiveTransactionsPerCoordinator")
      yield* committed(Effect.void)
    }))

  test("a transaction survives when its coordinator and its topics move", () =>
    Effect.gen(function*() {
      const { consumer, feed, input, move, output } = yield* pipeline()
      yield* Effect.scoped(Consumer.make({ topic: output, subscription: "keeps everything" }))
      yield* feed("a")
      yield* committed(Effect.gen(function*() {
        yield* move(yield* consumer.receive)
        for (const { name } of [input, output]) yield* Effect.promise(() => broker.unload(name))
        yield* Effect.promise(() => admin(running.adminUrl).unloadNamespace("pulsar/system"))
      }))
      assert.deepStrictEqual(yield* contentOf(output), ["a"])
    }))

  testOn(() => ofPulsar(given.serviceUrl, given.adminUrl))(
    "a broker without transactions refuses them",
    () =>
      Effect.gen(function*() {
        const settings = yield* Effect.promise(() =>
          admin(given.adminUrl).request<Record<string, string>>("GET", "brokers/configuration/runtime")
        )
        const expected = settings["transactionCoordinatorEnabled"] === "true" ? "ok" : "NotAllowedError"
        assert.strictEqual(yield* outcomeOf(committed(Effect.void)), expected)
      })
  )

  // Last, because these programs leave transactions open.
  if (version === "4.0.8") generatedPrograms(() => broker)
})
