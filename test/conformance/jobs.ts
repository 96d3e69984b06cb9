/** `runToEnd` on both brokers. Each test plays its scene on the four subscription types side by side. */
import { assert, describe } from "@effect/vitest"
import { Deferred, Effect, Fiber, type Scope } from "effect"
import { Codec, Consumer, type Message, Producer, PulsarClient, Topic, Transaction } from "../../src/index.ts"
import { scopedProxy, transportThrough } from "../support/proxy.ts"
import { aborted, committed } from "../Transaction/support.ts"
import type { Broker } from "./broker.ts"
import { allAcked, needs, rawProducer, testOn, textTopic, topicName } from "./support.ts"

const same = assert.deepStrictEqual
const types = ["exclusive", "failover", "keyShared", "shared"] as const
const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)

/** A scene that must end as done never needs its idle time, so a slow machine can't cut it short. */
const patient = { stopAfter: { idle: "1 minute" } } as const
const impatient = { stopAfter: { idle: "4 seconds" } } as const

const sceneOf = Effect.fnUntraced(function*(broker: Broker, type: typeof types[number], partitions: number) {
  const topic = textTopic()
  if (partitions > 0) yield* Effect.promise(() => broker.createPartitionedTopic(topic.name, partitions))
  const open = (options?: Partial<Consumer.Options<string>>) =>
    Consumer.make({ topic, subscription: "s", type, initialPosition: "earliest", ...options })
  yield* Effect.scoped(open())
  const producer = yield* Producer.make({ topic, batching: { maxMessages: 50, maxDelay: 50 } })
  const done: Array<string> = []
  const note = ({ value }: Message.Message<string>) => Effect.sync(() => done.push(value))
  return {
    broker,
    done,
    note,
    open,
    producer,
    topic,
    type,
    /** Sends each value as an entry of its own, with a key of its own. */
    send: (...values: ReadonlyArray<string>) => Effect.forEach(values, (value) => producer.send(value, { key: value })),
    failing: (message: Message.Message<string>) => message.value === "bad" ? Effect.fail("no") : note(message)
  }
})

type Scene = Effect.Success<ReturnType<typeof sceneOf>>
type Play = (scene: Scene) => Effect.gen.Return<void, unknown, PulsarClient.PulsarClient | Scope.Scope>

const playOn = (getBroker: () => Broker) => (title: string, play: Play, partitions = 0) =>
  testOn(getBroker, 120_000)(title, (broker) =>
    Effect.forEach(
      types,
      (type) => Effect.flatMap(sceneOf(broker, type, partitions), Effect.fnUntraced(play)),
      { concurrency: "unbounded" }
    ))

/** A client whose connections can be cut. */
const linkTo = Effect.fnUntraced(function*({ serviceUrl }: Broker) {
  const proxy = yield* scopedProxy(serviceUrl)
  const client = yield* Effect.provide(
    PulsarClient.make({ serviceUrl, operationTimeout: "20 seconds" }),
    transportThrough(proxy)
  )
  return {
    cut: Effect.sync(proxy.cut),
    lose: Effect.promise(() => proxy.set("not listening")),
    through: Effect.provideService(PulsarClient.PulsarClient, client)
  }
})

const summary = ({ endedBy, handled, left }: Consumer.RunReport) => [endedBy, handled, ...left.map(({ why }) => why)]

export const jobs = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const play = playOn(getBroker)

    play("a job is done with an empty topic, with partitions, and again with nothing new", function*(scene) {
      const consumer = yield* scene.open()
      same(summary(yield* consumer.runToEnd(scene.note, patient)), ["done", 0])
      yield* scene.producer.sendAll(numbers(300), (value) => ({ key: `k${Number(value) % 7}` }))
      const report = yield* consumer.runBatchesToEnd(Effect.forEach(scene.note), { ...patient, concurrency: 4 })
      same(report, { isDone: true, endedBy: "done", handled: 300, mayRepeat: 0, left: [] })
      assert.sameMembers(scene.done, numbers(300))
      same(summary(yield* consumer.runToEnd(scene.note, patient)), ["done", 0])
    }, 3)

    play("a job is done with the topics of a pattern", function*({ note, open, send, topic }) {
      const other = Topic.make(`${topic.name}-other`, { codec: Codec.string })
      yield* Effect.scoped(open({ topic: other }))
      yield* Effect.flatMap(Producer.make({ topic: other }), (it) => it.send("c"))
      yield* send("a", "b")
      const consumer = yield* open({ topic: Topic.matching(`${topic.name}.*`, { codec: Codec.string }) })
      same(summary(yield* consumer.runToEnd(note, patient)), ["done", 3])
    })

    play("a job is done with whole chunks, and on a terminated topic", function*({ broker, done, note, open, topic }) {
      const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
      const values = ["a".repeat(5000), "b".repeat(5000)]
      for (const value of values) yield* producer.send(value, { key: "k" })
      yield* Effect.promise(() => broker.terminate(topic.name))
      same(summary(yield* (yield* open()).runToEnd(note, patient)), ["done", 2])
      same(done, values)
    })

    play("a job ends beside a steady producer", function*({ done, note, open, send }) {
      yield* send(...numbers(5))
      yield* Effect.forkScoped(Effect.forever(Effect.delay(send("later"), 20)))
      same((yield* (yield* open()).runToEnd(note, patient)).endedBy, "done")
      assert.includeMembers(done, numbers(5))
    })

    play("a job makes the dead letter of a bad message", function*({ broker, failing, open, send, topic }) {
      const letters = Topic.make(topicName(), { codec: Codec.string })
      yield* send("a", "bad", "b")
      const consumer = yield* open({ nackDelay: 200, deadLetter: { maxRedeliverCount: 2, topic: letters.name } })
      same((yield* consumer.runToEnd(failing, patient)).endedBy, "done")
      const reader = yield* Consumer.make({ topic: letters, subscription: "look", initialPosition: "earliest" })
      same((yield* reader.receive).value, "bad")
      yield* allAcked(broker, topic.name)
    })

    play("a retry letter counts as done, and is the next job's backlog", function*({ failing, open, send, type }) {
      yield* send("bad")
      const consumer = yield* open({ deadLetter: { retryTopic: topicName(), maxRedeliverCount: 5 } })
      const onFailure = () => ({ reconsumeLater: "1 hour" as const })
      same(summary(yield* consumer.runToEnd(failing, { ...patient, onFailure })), ["done", 0], type)
      same(summary(yield* consumer.runToEnd(failing, impatient)), ["idle", 0, "withheld"], type)
    })

    play("a job leaves a delayed message", function*({ note, open, producer, send, type }) {
      yield* send("a")
      yield* producer.send("later", { deliverAfter: "1 hour" })
      same(summary(yield* (yield* open()).runToEnd(note, impatient)), ["idle", 1, "withheld"], type)
    })

    play("a job leaves a broken upload", function*({ broker, note, open, send, topic, type }) {
      yield* send("a")
      yield* (yield* rawProducer(broker, topic.name)).chunk("broken", 0, ["x", "y"])
      same(summary(yield* (yield* open()).runToEnd(note, impatient)), ["idle", 1, "withheld"], type)
    })

    play("a job leaves what a peer holds", function*({ note, open, send, topic, type }) {
      if (type === "exclusive") return
      const both = yield* Effect.all([open(), open()])
      yield* send("a")
      // The broker chooses which of them gets the message.
      const holder = yield* Effect.raceAll(both.map((one, index) => Effect.as(one.receive, index)))
      const { left } = yield* both[1 - holder].runToEnd(note, impatient)
      same(left, [{ topic: topic.name, backlog: 1, why: type === "failover" ? "passive" : "withheld" }])
    })

    play("a job leaves a message that always fails, and those of an outage", function*({ failing, open, send, type }) {
      yield* send("a", "bad", "b")
      const consumer = yield* open({ nackDelay: 100 })
      same(summary(yield* consumer.runToEnd(failing, impatient)), ["idle", 2, "failing"], type)
      const report = yield* consumer.runToEnd(failing, { ...impatient, onFailure: () => "outage" })
      same(summary(report), ["idle", 0, "failing"], type)
    })

    play("jobs of 10 messages finish their batches of 50, and so get through", function*(scene) {
      yield* scene.producer.sendAll(numbers(150), () => ({ key: "k" }))
      const options = { stopAfter: { ...patient.stopAfter, messages: 10 } }
      const job = Effect.scoped(Effect.flatMap(scene.open(), (it) => it.runToEnd(scene.note, options)))
      const reports = yield* Effect.all([job, job, job])
      same(reports.map(summary), [["messages", 50, "unread"], ["messages", 50, "unread"], ["done", 50]], scene.type)
      same(scene.done, numbers(150))
    })

    play("a job goes on through an unload and a cut", function*({ broker, done, note, open, send, topic }) {
      yield* send(...numbers(6))
      const { cut, through } = yield* linkTo(broker)
      const troubles = new Map([["1", Effect.promise(() => broker.unload(topic.name))], ["4", cut]])
      const handler = (message: Message.Message<string>) => {
        const trouble = troubles.get(message.value) ?? Effect.void
        troubles.delete(message.value)
        return Effect.andThen(trouble, note(message))
      }
      same((yield* (yield* through(open())).runToEnd(handler, patient)).endedBy, "done")
      assert.includeMembers(done, numbers(6))
      yield* allAcked(broker, topic.name)
    })

    play("a job says that its broker is lost", function*({ broker, open, send, type }) {
      yield* send("a", "b")
      const { lose, through } = yield* linkTo(broker)
      const { left } = yield* (yield* through(open())).runToEnd(() => lose, impatient)
      same(left.map(({ backlog, why }) => [backlog, why]), [[undefined, "unreachable"]], type)
    })

    play("after a seek, a job handles what the subscription has then", function*({ done, note, open, send, type }) {
      yield* send(...numbers(4))
      const consumer = yield* open()
      let hasSought = false
      const handler = (message: Message.Message<string>) =>
        message.value === "2" && !hasSought
          ? Effect.map(consumer.seek("earliest"), () => hasSought = true)
          : note(message)
      same((yield* consumer.runToEnd(handler, patient)).endedBy, "done")
      same(done, ["0", "1", ...numbers(4)], type)
    })
  })

export const jobsBesideTransactions = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const play = playOn(getBroker)
    const needsTrueLastId = needs("3.2.3", "a topic's last id may name a marker")

    play("a job is done although its topic ends with markers and aborted messages", function*({ note, open, send }) {
      yield* needsTrueLastId
      yield* committed(send("a"))
      yield* aborted(send("b"))
      same(summary(yield* (yield* open()).runToEnd(note, patient)), ["done", 1])
    })

    play("a job leaves what an open transaction hides", function*({ note, open, send, type }) {
      yield* needsTrueLastId
      yield* send("a")
      const [sent, commit] = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
      const work = Effect.all([send("b"), Transaction.outside(send("c")), Deferred.succeed(sent, undefined)])
      const transaction = yield* Effect.forkScoped(committed(Effect.andThen(work, Deferred.await(commit))))
      yield* Deferred.await(sent)
      const consumer = yield* open()
      same(summary(yield* consumer.runToEnd(note, impatient)), ["idle", 1, "openTransaction"], type)
      yield* Effect.andThen(Deferred.succeed(commit, undefined), Fiber.join(transaction))
      same(summary(yield* consumer.runToEnd(note, patient)), ["done", 2], type)
    })
  })
