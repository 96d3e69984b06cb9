/** Streamed messages that fail: their dead letters, and their healthy neighbours. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, type Scope, Stream } from "effect"
import { isTemporary } from "../../../src/Client/inquiry/temporarySubscription.ts"
import { Codec, Consumer, type Message, Producer, type PulsarClient, Topic } from "../../../src/index.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { makePair, sourceOf } from "../../support/keys.ts"
import { logs } from "../../support/logs.ts"
import { bytesTopic as topic } from "../../support/producing.ts"
import { until } from "../../sweep/steps.ts"
import { runToEnd } from "../../sweep/time.ts"

type Streamed = Message.Message<Consumer.ByteStream>

const dead = Topic.make(`${topic.name}-s-DLQ`, { codec: Codec.string })
const from = { subscription: "s", initialPosition: "earliest" } as const
const subscribe = (options?: Partial<Consumer.StreamOptions>) =>
  Consumer.make({ ...from, topic, type: "shared", nackDelay: 3000, deadLetter: {}, ...options, assembly: "stream" })
const nextLetter = (options?: Partial<Consumer.Options<string>>) =>
  Effect.flatMap(Consumer.make({ ...from, topic: dead, ...options }), ({ receive }) => receive)

const textOf = ({ value }: Streamed) => Effect.map(Stream.runCollect(value), (all) => Buffer.concat(all).toString())
const failures = {
  "before it reads": () => Effect.fail("poison"),
  "while it reads": ({ value }: Streamed) => Stream.runForEach(value, () => Effect.fail("poison")),
  "after it has read": (message: Streamed) => Effect.andThen(textOf(message), Effect.fail("poison"))
}
const toLetter = { onFailure: () => "deadLetter" as const }

const worldOf = (broker: TestBroker.TestBroker) => {
  /** Stores some chunks of a message, with a second after each. Each character is a chunk. */
  const put = (text: string, start = 0, end = text.length) =>
    Effect.forEach([...text].slice(start, end), (part, i) => {
      const sizes = { numChunksFromMsg: text.length, totalChunkMsgSize: text.length }
      broker.publishRaw(topic.name, { uuid: text, partitionKey: text, chunkId: start + i, ...sizes }, part)
      return Effect.sleep(1000)
    })
  return {
    broker,
    put,
    cleared: until(() => broker.backlog(topic.name, "s") === 0),
    assertNoLetter: () => assert.isEmpty(broker.commands.filter(({ type }) => type === "SEND")),
    refuse: () =>
      broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "too many"), {
        where: ({ command }) => isTemporary(command.subscribe!.subscription)
      })
  }
}

type Step = Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>

const test = (title: string, body: (world: ReturnType<typeof worldOf>) => Generator<Step>) =>
  it(title, async () => {
    const program = TestBroker.TestBroker.use((broker) => Effect.gen(() => body(worldOf(broker))))
    const exit = await runToEnd(Effect.provide(Effect.scoped(program), TestBroker.layer()))
    assert.isDefined(exit, "the test never ends")
    await Effect.runPromise(exit)
  })

describe("the dead letter of a streamed message", () => {
  for (const [when, fail] of Object.entries<(message: Streamed) => Effect.Effect<unknown, unknown>>(failures)) {
    for (const isCounted of [true, false]) {
      test(
        `is whole if the handler fails ${when}: ${isCounted ? "maxRedeliverCount" : "onFailure"}`,
        function*({ cleared, put }) {
          const { run } = yield* subscribe({
            receiverQueueSize: 2,
            ...isCounted ? { deadLetter: { maxRedeliverCount: 1 } } : { type: "failover" }
          })
          const seen: Array<Streamed> = []
          yield* Effect.forkChild(run((message) => fail(seen[seen.length] = message), isCounted ? {} : toLetter))
          yield* put("abcdef")
          const { key, properties, value } = yield* nextLetter()
          yield* cleared
          assert.deepStrictEqual(
            [key, value, seen.length, Number(seen[0].messageId.entryId)],
            ["abcdef", "abcdef", isCounted ? 2 : 1, 5]
          )
          assert.includeMembers(Object.values(properties), ["poison", `${seen[0].messageId}`])
        }
      )
    }
  }

  test(
    "can be awaited although other messages fill the queue before its last chunk",
    function*({ broker, cleared, put }) {
      const consumer = yield* subscribe({
        type: "failover",
        maxReceiveBytes: 2000,
        chunks: { maxPendingChunkBytes: 2000 }
      })
      yield* put("abc", 0, 1)
      for (let i = 0; i < 30; i++) broker.publishRaw(topic.name, {}, "x".repeat(1000))
      yield* put("abc", 1)
      yield* consumer.deadLetter(yield* consumer.receive)
      const letter = yield* nextLetter()
      assert.strictEqual(letter.value, "abc")
      assert.match(Consumer.letterInfo(letter).messageId!, /^\d+:0:-1;\d+:32:-1$/)
      yield* Effect.raceFirst(consumer.run(textOf), cleared)
    }
  )

  for (const how of ["reconsumeLater", "onFailure"]) {
    test(`goes to the retry topic by ${how} before its last chunk`, function*({ cleared, put }) {
      const { receive, reconsumeLater, run } = yield* subscribe({
        deadLetter: { maxRedeliverCount: 1, retryTopic: true }
      })
      let calls = 0
      yield* Effect.forkChild(put("abc"))
      if (how === "onFailure") {
        yield* Effect.forkChild(run(() => Effect.fail(calls++), { onFailure: () => ({ reconsumeLater: 1 }) }))
      } else for (; calls < 2; calls++) yield* reconsumeLater(yield* receive, 1)
      assert.deepStrictEqual([(yield* nextLetter()).value, calls], ["abc", 2])
      yield* cleared
    })
  }

  test("doesn't quote the payload in its error", function*({ put }) {
    const { run } = yield* subscribe()
    yield* Effect.forkChild(run((it) => Effect.flatMap(textOf(it), (text) => Effect.fail(`bad row ${text}`)), toLetter))
    yield* put("card 4111111111111111")
    assert.match(Consumer.letterInfo(yield* nextLetter()).error!.message!, /^bad row \D+$/)
  })

  test("follows the retry topic, and is encrypted again", function*({ cleared }) {
    const keys = sourceOf({ a: makePair("P-256") })
    const encryption = { keys, keyNames: ["a"] } as const
    const { run } = yield* subscribe({
      encryption: { keys },
      deadLetter: { encryption, maxRedeliverCount: 1, retryTopic: true }
    })
    yield* Effect.forkChild(run(failures["while it reads"], { onFailure: () => ({ reconsumeLater: 1000 }) }))
    const producer = yield* Producer.make({ topic, encryption, sending: "chunk", maxMessageSize: 100 })
    yield* producer.send(Buffer.alloc(900, "abc"))
    const letter = yield* nextLetter({ encryption: { keys } })
    assert.deepStrictEqual([letter.value, letter.properties["RECONSUMETIMES"]], ["abc".repeat(300), "2"])
    assert.isDefined(letter.encryption)
    yield* cleared
  })

  for (const mishap of ["a reconnect", "an expiry"]) {
    test(`is not written after ${mishap}`, function*({ assertNoLetter, broker, cleared, put }) {
      const { run } = yield* subscribe()
      const results: Array<string> = []
      yield* Effect.forkChild(
        run((it) => Effect.onExit(textOf(it), ({ _tag }) => Effect.sync(() => results.push(_tag))), toLetter)
      )
      yield* put("abc", 0, 2)
      if (mishap === "a reconnect") broker.dropConnections()
      yield* until(() => results.length > 0)
      yield* put("abc", 2)
      yield* cleared
      assert.deepStrictEqual(results, ["Failure", "Success"])
      assertNoLetter()
    })
  }

  test("is given up if a reconnect comes before the last chunk", function*({ assertNoLetter, broker, cleared, put }) {
    const { run } = yield* subscribe()
    let calls = 0
    yield* Effect.forkChild(run(() => calls++ === 0 ? Effect.fail("poison") : Effect.void, toLetter))
    yield* put("abc", 0, 2)
    broker.dropConnections()
    yield* put("abc", 2)
    yield* cleared
    assertNoLetter()
  })

  test("waits for the redeliveries of the last chunk", function*({ broker, put }) {
    const consumer = yield* subscribe({ deadLetter: { maxRedeliverCount: 1 } })
    yield* put("abc", 0, 2)
    yield* consumer.redeliverUnacknowledged
    const first = yield* consumer.receive
    assert.strictEqual(first.redeliveryCount, 1)
    yield* consumer.nack(first)
    yield* put("abc", 2)
    yield* consumer.nack(yield* consumer.receive)
    assert.strictEqual((yield* nextLetter()).value, "abc")
    assert.lengthOf(broker.entries(dead.name), 1)
  })

  test("has the chunks of an expired message, also those that were read", function*({ cleared, put }) {
    const { run } = yield* subscribe({ chunks: { onIncomplete: "deadLetter" } })
    yield* Effect.forkChild(run(textOf, toLetter))
    yield* put("abc", 0, 2)
    const letter = yield* nextLetter()
    assert.deepStrictEqual([letter.value, Consumer.letterInfo(letter)?.isIncomplete], ["ab", true])
    yield* cleared
  })

  test("of an expired message comes with no promise of a redelivery in the log", function*({ cleared, put }) {
    const log = logs()
    const { run } = yield* subscribe({ chunks: { onIncomplete: "deadLetter" } })
    yield* Effect.forkChild(log.within(run(textOf)))
    yield* Effect.all([put("abc", 0, 2), nextLetter(), cleared])
    assert.match(
      log.lines.join(),
      /the handler failed on message \S+ its stream has broken off; .*ends after 2 of 3 chunks/
    )
    assert.notInclude(log.lines.join(), "redelivered")
  })

  test("is not written for a broken upload", function*({ broker, cleared }) {
    yield* Effect.forkChild((yield* subscribe()).run(textOf))
    broker.clearLog()
    const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 100 })
    yield* Effect.flip(producer.sendStream(Stream.succeed(Buffer.alloc(250, "a")), { length: 300 }))
    yield* producer.send(Buffer.from("later"))
    yield* cleared
    assert.lengthOf(broker.commands.filter(({ type }) => type === "PRODUCER"), 1)
  })

  test("is not written, and its message stays, while the broker refuses a second reading", function*(world) {
    world.refuse()
    const { run } = yield* subscribe({ nackDelay: 20_000, chunks: { onIncomplete: "deadLetter" } })
    yield* Effect.forkChild(run(failures["after it has read"], toLetter))
    yield* Effect.all([world.put("abc"), Effect.sleep(5000), world.put("def", 0, 2), Effect.sleep(90_000)])
    world.assertNoLetter()
    assert.strictEqual(world.broker.backlog(topic.name, "s"), 5)
  })
})

describe("a nack on Failover", () => {
  const options = { type: "failover", deadLetter: undefined, receiverQueueSize: 2 } as const

  test("lets a slow stream finish, and is redelivered afterwards", function*({ put }) {
    yield* Effect.andThen(put("bad"), put("healthy file"))
    const { run } = yield* subscribe(options)
    const calls: Array<string> = []
    yield* Effect.forkChild(run(({ key, value }): Effect.Effect<unknown, unknown> => {
      calls.push(key!)
      return key === "bad" ? Effect.fail("poison") : Stream.runForEach(value, () => Effect.sleep(1000))
    }))
    yield* until(() => calls.length >= 4)
    assert.deepStrictEqual(calls.slice(0, 4), ["bad", "healthy file", "bad", "bad"])
  })

  test("doesn't wait for ever for a stream that nobody reads", function*({ put }) {
    yield* Effect.andThen(put("b"), put("healthy file"))
    const { nack, receive } = yield* subscribe(options)
    yield* nack(yield* receive)
    assert.deepStrictEqual([(yield* receive).key, (yield* receive).key], ["healthy file", "b"])
  })
})

describe("streamed messages in groups", () => {
  const handler = (group: ReadonlyArray<Streamed>) =>
    Effect.filterOrFail(Effect.forEach(group, textOf), (texts) => !texts.includes("bad"), () => "poison")

  for (const loop of ["runBatches", "runTransactions"] as const) {
    test(`${loop} makes a dead letter of one that was read, and spares its neighbour`, function*({ cleared, put }) {
      yield* Effect.all([put("good"), put("bad")])
      const consumer = yield* subscribe(
        loop === "runBatches" ? { type: "failover" } : { deadLetter: { maxRedeliverCount: 1 } }
      )
      yield* Effect.forkChild(
        loop === "runBatches" ? consumer.runBatches(handler, toLetter) : consumer.runTransactions(handler)
      )
      const letter = yield* nextLetter()
      assert.deepStrictEqual([letter.value, Consumer.letterInfo(letter).error?.message], ["bad", "poison"])
      yield* cleared
    })
  }

  test(
    "runTransactions commits a poison file's neighbour where no redeliveries are counted",
    function*({ broker, put }) {
      yield* Effect.all([put("good"), put("bad")])
      yield* Effect.forkChild((yield* subscribe({ type: "failover" })).runTransactions(handler))
      yield* until(() => broker.backlog(topic.name, "s") === "bad".length)
    }
  )

  test(
    "runTransactions commits one whose end lies behind a full queue, despite an abort",
    function*({ broker, cleared, put }) {
      const { runTransactions } = yield* subscribe({ maxReceiveBytes: 2000, chunks: { maxPendingChunkBytes: 2000 } })
      yield* put("abc", 0, 1)
      for (let i = 0; i < 10; i++) broker.publishRaw(topic.name, {}, "x".repeat(3000))
      yield* put("abc", 1)
      broker.on("END_TXN", 1, TestBroker.run(({ handle }) => (broker.abortTransactions(), handle())))
      yield* Effect.raceFirst(runTransactions(handler, { maxMessages: 1 }), cleared)
    }
  )
})
