/** Chunked messages that lack their last chunks or their first ones. test/large/broken.broker.test.ts has the same on Pulsar. */
import { assert, describe } from "@effect/vitest"
import { Clock, Duration, Effect, Fiber, Stream } from "effect"
import { Producer, PulsarAdmin, Reader, TableView } from "../../../../../src/index.ts"
import { CommandType } from "../../../../../src/Protocol/frame.ts"
import * as TestBroker from "../../../../../src/testing/TestBroker.ts"
import { makePair, sourceOf } from "../../../../support/keys.ts"
import { topic } from "../../../../support/memoryClient.ts"
import { numberOf } from "../../../../support/metrics.ts"
import { numbered } from "../../../../Warnings/support.ts"
import { deadLetter, files, type Metadata, type Step, test, type World } from "../../../chunkWorld.ts"

const types = ["failover", "shared", "keyShared"] as const

/** The metadata of a chunk from this client's producer "p". */
const own = (sequenceId: number, instance = 0) => ({
  producerName: "p",
  sequenceId,
  uuid: `p-${sequenceId}-0000000${instance}-0000-4000-8000-000000000000`
})
const successor = { producerName: "p", sequenceId: 6, uuid: own(6).uuid.slice(-36) }

const skip = (count: number) =>
  PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => subscriptions.skip(topic.name, "s", count))

const abandoned = numberOf("pulsar_consumer_assemblies_abandoned")

/** Opens a producer. Its `upload` runs `midway` after the first half of a message. */
const writer = Effect.fnUntraced(function*(options?: Pick<Producer.Options<Uint8Array>, "encryption">) {
  const producer = yield* Producer.make({
    topic: files,
    sending: "chunk",
    maxMessageSize: 1000,
    sendTimeout: 0,
    ...options
  })
  const half = (text: string) => Buffer.from(text.padEnd(2500))
  const upload = <E>(name: string, midway: Effect.Effect<void, E>) =>
    producer.sendStream(Stream.concat(Stream.make(half(name)), Stream.fromEffect(Effect.as(midway, half("")))), {
      length: 5000
    })
  return {
    upload,
    breakOff: Effect.flip(upload("broken", Effect.delay(Effect.fail("cancelled"), 10))),
    send: (text: string) => producer.send(Buffer.from(text))
  }
})

describe.each(types)("an unfinished message, %s", (type) => {
  test(
    "takes no room from later messages, and is not read again and again",
    function*({ count, handled, put, restarts, worker }) {
      for (const name of numbered(12)) put(name, 0, 5, { size: 1000 })
      for (const name of "abc") put(name, 0, 6, { size: 1000 })
      yield* Effect.andThen(worker({ type, chunks: { maxPendingChunkBytes: 4000 } }), Effect.sleep("5 seconds"))
      assert.deepStrictEqual(handled, ["a:0", "b:0", "c:0"])
      yield* Effect.sleep("3 minutes")
      const readings = [count("SUBSCRIBE"), restarts()]
      yield* Effect.sleep("5 minutes")
      assert.deepStrictEqual([count("SUBSCRIBE"), restarts()], readings)
    }
  )

  test(
    "stays after its producer's kill, with one warning that has the cure",
    function*({ backlog, put, small, warnings, worker }) {
      put("a", 0, 3, own(5))
      small("b")
      yield* Effect.andThen(worker({ type }), Effect.sleep("5 minutes"))
      assert.deepStrictEqual([backlog(), warnings("message_incomplete").length], [3, 1])
      assert.match(warnings("message_incomplete")[0], /"deadLetter".* effect-pulsar skip \S+ --subscription s --id 1:0/)
      assert.isEmpty([...warnings("chunks_stalled"), ...warnings("subscription_stalled")])
    }
  )

  test("is forgotten without a warning after an operator's skip", function*({ count, put, warnings, worker }) {
    put("a", 0, 3)
    yield* Effect.all([worker({ type }), Effect.delay(skip(3), "20 seconds"), Effect.sleep("5 minutes")])
    assert.deepStrictEqual([warnings("message_incomplete"), count("ACK")], [[], 1])
  })

  test("still arrives if it is finished soon after a skip", function*({ handled, put, worker }) {
    put("a", 0, 3)
    yield* Effect.all([worker({ type }), Effect.delay(skip(3), "5 seconds"), Effect.sleep("45 seconds")])
    put("a", 3)
    yield* Effect.sleep("1 second")
    assert.deepStrictEqual(handled, ["a:0"])
  })

  test("arrives after a pause of five expiries", function*({ backlog, handled, small, worker }) {
    yield* worker({ type })
    const { send, upload } = yield* writer()
    const sending = yield* Effect.forkChild(upload("slow", Effect.sleep("5 minutes")))
    yield* Effect.sleep("1 second")
    small("other", { sequenceId: 99 })
    yield* Effect.all([send("next"), Fiber.join(sending), Effect.sleep("5 seconds")])
    assert.deepStrictEqual([handled, backlog()], [["other:0", "slow:0", "next:0"], 0])
  })

  test("three hold a streaming handler for one expiry, and only once", function*({ handled, put, streamer }) {
    for (const name of "abc") put(name, 0, 3)
    put("d")
    const calls = yield* Effect.tap(streamer({ type }), Effect.sleep("63 seconds"))
    assert.deepStrictEqual(handled, ["d:0"])
    const { length } = calls
    yield* Effect.sleep("5 minutes")
    assert.lengthOf(calls, length)
  })

  for (const onIncomplete of ["ack", "deadLetter"] as const) {
    test(`onIncomplete "${onIncomplete}" removes it by age, and its late rest stalls nothing`, function*(world) {
      const options = { type, deadLetter, chunks: { onIncomplete } }
      world.put("a", 0, 3)
      const { close } = yield* Effect.tap(world.worker(options), Effect.sleep("95 seconds"))
      assert.strictEqual(world.backlog(), 0)
      if (onIncomplete === "deadLetter") assert.lengthOf(yield* world.deadLetters, 1)
      yield* Effect.andThen(close, world.worker(options))
      world.put("a", 3)
      world.put("b")
      yield* Effect.sleep("95 seconds")
      assert.deepStrictEqual([world.names(), world.backlog()], [["b"], 0])
    })
  }
})

describe("an unfinished message", () => {
  test("doesn't delay a read to the end, or a table view", function*({ put }) {
    put("a", 0, 6, { partitionKey: "a" })
    put("b", 0, 3, { partitionKey: "b" })
    const { messagesToEnd } = yield* Reader.make({ topic, start: "earliest" })
    const [took, counts] = yield* Effect.timed(
      Effect.all([Stream.runCount(messagesToEnd), Effect.flatMap(TableView.make({ topic }), ({ size }) => size)])
    )
    assert.deepStrictEqual([counts, Duration.toMillis(took) < 5000], [[1, 1], true])
  })

  test(
    "is released on Shared when its other chunks are stored and don't arrive",
    function*({ broker, names, put, worker }) {
      put("a", 0, 3, own(5))
      yield* Effect.andThen(worker(), Effect.sleep("5 minutes"))
      broker.forgetChunkOwners(topic.name, "s")
      put("a", 3, 6, own(5))
      put("b", 0, 6, own(6))
      yield* Effect.sleep("30 seconds")
      assert.sameMembers(names(), ["a", "b"])
    }
  )

  test("expires on Failover although nacks keep redelivering it", function*({ backlog, open, put, small }) {
    put("a", 0, 3, own(5))
    small("b", successor)
    const { consumer } = yield* open({ type: "failover", nackDelay: "10 seconds" })
    yield* Effect.timeoutOption(consumer.run(() => Effect.fail("no")), "2 minutes")
    assert.strictEqual(backlog(), 1)
  })

  test("is released on Key_Shared when its key has moved", function*({ names, put, worker }) {
    for (const name of numbered(8)) put(name, 0, 3, { partitionKey: name })
    yield* Effect.replicateEffect(worker({ type: "keyShared" }), 2)
    for (const name of numbered(8)) put(name, 3, 6, { partitionKey: name })
    yield* Effect.sleep(10)
    assert.isBelow(names().length, 8)
    yield* Effect.sleep("30 seconds")
    assert.sameMembers(names(), numbered(8))
  })

  test(
    "is named if its chunks fill the limit of unacknowledged messages",
    function*({ broker, put, warnings, worker }) {
      const blocked = { blockedConsumerOnUnackedMsgs: true, unackedMessages: 5, msgBacklog: 5 }
      broker.on(
        "CONSUMER_STATS",
        "always",
        TestBroker.reply(({ command }) => ({
          type: CommandType.CONSUMER_STATS_RESPONSE,
          consumerStatsResponse: { requestId: command.consumerStats!.requestId, ...blocked }
        }))
      )
      put("a", 0, 5)
      yield* worker()
      broker.forgetChunkOwners(topic.name, "s")
      put("a", 5)
      yield* Effect.sleep("30 seconds")
      assert.isEmpty(warnings("chunks_stalled"))
      assert.match(warnings("broker_silent")[0], /5 chunks of unfinished messages fill .* --id 1:0/)
    }
  )
})

describe.each(types)("a dead message, %s", (type) => {
  test("is acknowledged, with a warning and a metric", function*({ backlog, handled, warnings, worker }) {
    const { breakOff, send } = yield* writer()
    yield* Effect.all([worker({ type }), breakOff, send("next"), Effect.sleep("3 minutes")])
    assert.deepStrictEqual(
      [handled, backlog(), warnings("message_abandoned").length, yield* abandoned],
      [["next:0"], 0, 1, 1]
    )
  })

  test("makes no dead letter by default", function*({ backlog, broker, put, small, warnings, worker }) {
    put("a", 0, 3, own(5))
    small("b", successor)
    yield* Effect.andThen(worker({ type, deadLetter }), Effect.sleep("5 minutes"))
    assert.deepStrictEqual([backlog(), broker.commands.filter(({ type }) => type === "SEND").length], [0, 0])
    assert.include(warnings("message_abandoned")[0], "are acknowledged")
  })

  test(
    "with onIncomplete, is acknowledged only after the receipt of its dead letter",
    function*({ backlog, broker, deadLetters, put, small, worker }) {
      put("a", 0, 3, own(5))
      yield* worker({ type, deadLetter, chunks: { onIncomplete: "deadLetter" } })
      broker.withholdReceipts()
      small("b", successor)
      while (broker.heldReceipts() === 0) yield* Effect.sleep("5 seconds")
      yield* Effect.sleep("5 seconds")
      assert.strictEqual(backlog(), 3)
      broker.releaseReceipts()
      yield* Effect.sleep("1 second")
      assert.deepStrictEqual([backlog(), (yield* deadLetters).map(({ value }) => value)], [0, ["a".padEnd(30)]])
    }
  )

  test("leaves the backlog if it is encrypted", function*({ backlog, handled, worker }) {
    const keys = sourceOf({ k: makePair("P-256") })
    const { breakOff, send } = yield* writer({ encryption: { keys, keyNames: ["k"] } })
    yield* Effect.all([worker({ type, encryption: { keys } }), breakOff, send("next"), Effect.sleep("3 minutes")])
    assert.deepStrictEqual([handled, backlog()], [["next:0"], 0])
  })

  test("leaves the backlog of a streaming consumer", function*({ backlog, handled, put, streamer }) {
    put("a", 0, 3, own(5))
    put("b", 0, 6, own(6))
    yield* Effect.andThen(streamer({ type }), Effect.sleep("3 minutes"))
    assert.deepStrictEqual([handled, backlog()], [["b:0"], 0])
  })

  test("stays with onIncomplete \"redeliver\"", function*({ backlog, names, put, small, worker }) {
    put("a", 0, 3, own(5))
    small("b", successor)
    yield* Effect.andThen(worker({ type, chunks: { onIncomplete: "redeliver" } }), Effect.sleep("5 minutes"))
    assert.deepStrictEqual([names(), backlog()], [["b"], 3])
  })

  for (const seconds of [0, 61, 200]) {
    test(
      `doesn't take along a slow retry with its uuid after ${seconds} s`,
      function*({ backlog, names, put, small, worker }) {
        put("a", 0, 3, own(5))
        small("b", successor)
        yield* Effect.andThen(worker({ type }), Effect.sleep(1000 * seconds))
        put("a", 0, 2, own(5))
        yield* Effect.sleep("5 minutes")
        put("a", 2, 6, own(5))
        yield* Effect.sleep("3 minutes")
        assert.deepStrictEqual([names(), backlog()], [["b", "a"], 0])
      }
    )
  }
})

describe("a producer that sends on", () => {
  const large = Buffer.alloc(4000, "a")
  const makeProducer = Producer.make({ topic: files, name: "p", sending: "auto", maxMessageSize: 1000 })

  for (const [kind, next] of [["chunks", [large]], ["a batch", [Buffer.from("b"), Buffer.from("c")]]] as const) {
    test(`clears a deduplicated repeat with ${kind}`, function*({ backlog, broker, worker }) {
      broker.setDeduplication(topic.name, true)
      const { send, sendAll } = yield* makeProducer
      yield* Effect.replicateEffect(send(large, { sequenceId: 1 }), 2)
      yield* Effect.all([sendAll(next), worker(), Effect.sleep("2 minutes")])
      assert.strictEqual(backlog(), 0)
    })
  }

  test("signs only the ten entries after a broken upload", function*({ broker }) {
    const { breakOff, send } = yield* writer()
    yield* Effect.all([send("a".repeat(4000)), send("b"), breakOff, Effect.forEach(numbered(11), send)])
    const small = broker.entries(topic.name).filter(({ metadata }) => metadata.numChunksFromMsg === 0)
    assert.deepStrictEqual(small.map(({ metadata }) => metadata.uuid.length), [0, ...Array(10).fill(36), 0])
  })
})

describe("no evidence of death is", () => {
  /** The message arrives although `between` and five minutes lie in its middle. Both its consumer and a rescuer must judge so. */
  const isNoEvidence = (title: string, between: (world: World) => unknown, head: Metadata = own(5), left = 0) => {
    for (const isHeld of [true, false]) {
      test(`${title}, ${isHeld ? "for its consumer" : "after its consumer's kill"}`, function*(world) {
        world.put("a", 0, 3, head)
        if (!isHeld) yield* Effect.flatten(world.victim())
        yield* world.worker(isHeld ? { type: "failover" } : { chunks: { rescueAfter: "30 seconds" } })
        between(world)
        yield* Effect.sleep("5 minutes")
        world.put("a", 3, 6, head)
        yield* Effect.sleep("2 minutes")
        assert.include(world.names(), "a")
        assert.deepStrictEqual([world.warnings("message_abandoned"), world.backlog()], [[], left])
      })
    }
  }

  isNoEvidence("age", () => {})
  isNoEvidence("a later message, if another client made the uuid", ({ small }) => small("b", successor), {
    ...own(5),
    uuid: "p-5"
  })
  isNoEvidence("a message of another producer", ({ small }) => small("b", { ...successor, producerName: "q" }))
  isNoEvidence("a small message of a namesake", ({ small }) => small("b", { producerName: "p", sequenceId: 6 }))
  isNoEvidence("a chunked message of a namesake", ({ put }) => put("b", 0, 6, own(6, 1)))
  isNoEvidence(
    "a message of a namesake in another cluster",
    ({ small }) => small("b", { ...successor, replicatedFrom: "west" })
  )
  isNoEvidence("a resent older message", ({ small }) => small("b", { ...successor, sequenceId: 4 }))
  isNoEvidence("a message with the same sequence id", ({ small }) => small("b", { ...successor, sequenceId: 5 }))
  isNoEvidence("a later message before a resent copy", ({ put, small }) => {
    small("b", successor)
    put("a", 0, 3, own(5))
  })
  isNoEvidence(
    "a reading with a damaged entry",
    ({ broker, small }) => {
      broker.publishRaw(topic.name, {}, "damaged", { corrupt: true })
      small("b", successor)
    },
    own(5),
    1
  )

  test("a later message, if the broker refuses the reading", function*({ backlog, broker, put, small, worker }) {
    yield* worker()
    broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "no"))
    put("a", 0, 3, own(5))
    small("b", successor)
    yield* Effect.sleep("5 minutes")
    assert.strictEqual(backlog(), 3)
  })
})

describe("an orphan through a deploy", () => {
  /** Replaces the consumer that holds an orphan. It has fewer permits left than the orphan has chunks. */
  const deploy = function*({ put, worker }: World, after: Duration.Input): Generator<Step> {
    const { close } = yield* worker({ receiverQueueSize: 2 })
    put("a", 0, 5, own(5))
    yield* Effect.all([Effect.sleep(after), worker(), close, worker()])
  }

  for (const after of ["10 seconds", "5 minutes"] as const) {
    test(`holds up no later message, after ${after}`, function*(world) {
      yield* deploy(world, after)
      for (const name of "bc") world.put(name)
      yield* Effect.sleep("5 seconds")
      assert.sameMembers(world.names(), ["b", "c"])
      yield* Effect.sleep("5 minutes")
      assert.deepStrictEqual([world.backlog(), world.warnings("subscription_stalled")], [5, []])
    })
  }

  test("holds up no later message when all consumers stop, and others start", function*({ names, put, worker }) {
    put("a", 0, 5, own(5))
    for (const name of numbered(10)) {
      const { close } = yield* worker({ receiverQueueSize: 2 })
      put(name)
      yield* Effect.delay(close, "10 seconds")
    }
    assert.deepStrictEqual(names(), numbered(10))
  })

  test("is read once by each survivor, and keeps no temporary subscription open", function*(world) {
    world.put("a", 0, 5, { size: 5e6 })
    yield* Effect.all([Effect.flatten(world.victim()), world.worker(), world.worker(), Effect.sleep("4 minutes")])
    assert.hasAllKeys(world.broker.stats(topic.name).subscriptions, ["s"])
    const readings = world.count("SUBSCRIBE")
    yield* Effect.sleep("5 minutes")
    assert.strictEqual(world.count("SUBSCRIBE"), readings)
  })

  test("is only suspected of holding up a message that a peer is handling", function*(world) {
    world.put("a", 0, 3)
    yield* Effect.andThen(Effect.flatten(world.victim()), world.open())
    world.small("slow")
    yield* Effect.all([Effect.sleep(10), world.worker(), Effect.sleep("2 minutes")])
    assert.match(world.warnings("subscription_stalled")[0], /Other consumers may be handling .* --id 1:0/)
  })

  test("leaves the backlog once its producer sends on", function*(world) {
    yield* deploy(world, "10 seconds")
    world.small("b", successor)
    yield* Effect.sleep("3 minutes")
    assert.deepStrictEqual([world.backlog(), world.warnings("message_abandoned").length], [0, 1])
  })
})

describe.each(types)("a subscription that begins inside a message, %s", (type) => {
  const late = { type, subscription: "late" }
  const begin = ({ broker }: World) => broker.createSubscription(topic.name, "late", "latest")
  const outcome = ({ broker, names }: World) => [names().toSorted(), broker.backlog(topic.name, "late")]
  /** The chunks of three overlapping messages. */
  const entries = [..."abacbcabc"]

  for (let start = 1; start < entries.length; start++) {
    test(`flows on within 90 seconds, from entry ${start}`, function*(world) {
      entries.forEach((name, i) => {
        if (i === start) begin(world)
        const chunk = entries.slice(0, i).filter((it) => it === name).length
        world.put(name, chunk, chunk + 1, { count: 3 })
      })
      for (const name of "defgh") world.put(name)
      yield* Effect.andThen(world.worker(late), Effect.sleep("90 seconds"))
      const begun = new Set(entries.slice(0, start))
      assert.deepStrictEqual(outcome(world), [[..."abcdefgh"].filter((name) => !begun.has(name)), 0])
      assert.isNotEmpty(world.warnings("first_chunk_missing"))
      assert.strictEqual(yield* abandoned, [...begun].filter((name) => entries.includes(name, start)).length)
    })
  }

  test("flows on while that upload still runs", function*(world) {
    world.put("a", 0, 1, { count: 31 })
    begin(world)
    yield* world.worker(late)
    for (const [i, name] of numbered(30).entries()) {
      world.put("a", i + 1, i + 2, { count: 31 })
      world.put(name)
      yield* Effect.sleep("10 seconds")
      assert.isAtLeast(world.handled.length, i - 7)
    }
    yield* Effect.sleep("80 seconds")
    assert.deepStrictEqual(outcome(world), [numbered(30).toSorted(), 0])
  })

  for (const [before, within] of [[0, 0], [0, 200], [200, 0]]) {
    test(`gets a whole copy that is resent after ${before} s, and takes ${within} s`, function*(world) {
      world.put("a", 0, 2, own(5))
      begin(world)
      world.put("a", 2, 4, own(5))
      yield* Effect.andThen(world.worker(late), Effect.sleep(1000 * before))
      world.put("a", 0, 3, own(5))
      yield* Effect.sleep(1000 * within)
      world.put("a", 3, 6, own(5))
      yield* Effect.sleep("90 seconds")
      assert.deepStrictEqual(outcome(world), [["a"], 0])
    })
  }
})

describe("long after the oldest message", () => {
  const delayed = (seconds: number) =>
    Effect.map(Clock.currentTimeMillis, (now) => ({ deliverAtTime: now + 1000 * seconds }))

  for (const [oldest, pause] of [["delayed", 1], ["delayed", 200], ["failing", 1]] as const) {
    test(`which is ${oldest}, a tail is found that comes after ${pause} s`, function*({ backlog, open, put, small }) {
      small(oldest, oldest === "delayed" ? yield* delayed(3600) : {})
      for (const name of numbered(150)) small(name)
      const { consumer } = yield* open({ nackDelay: "5 seconds" })
      yield* Effect.forkScoped(consumer.run(({ value }) => value === oldest ? Effect.fail("no") : Effect.void))
      yield* Effect.sleep(1000 * pause)
      put("a", 3)
      put("b")
      yield* Effect.sleep("90 seconds")
      assert.strictEqual(backlog(), 1)
    })
  }

  test("a topic without chunks delivers all without a warning", function*(world) {
    for (const seconds of [100, 200, 300]) world.small("a", yield* delayed(seconds))
    for (const name of numbered(150)) world.small(name)
    yield* Effect.andThen(world.worker(), Effect.sleep("301 seconds"))
    assert.deepStrictEqual([world.handled.length, world.warnings("subscription_stalled")], [153, []])
  })
})

test(
  "chunks are no tail while another consumer holds their first one",
  function*({ backlog, open, put, small, worker }) {
    small("held")
    put("a")
    yield* Effect.all([open(), worker(), Effect.sleep("5 minutes")])
    assert.strictEqual(backlog(), 7)
  }
)

test("chunks are no tail after a damaged entry, which may be their first", function*({ backlog, broker, put, worker }) {
  broker.on("ACK", 1, TestBroker.drop)
  broker.publishRaw(topic.name, {}, "damaged", { corrupt: true })
  put("a", 1)
  yield* Effect.andThen(worker(), Effect.sleep("5 minutes"))
  assert.strictEqual(backlog(), 6)
})

test(
  "the end of a handled message is not reported as a tail while the backlog shrinks",
  function*({ broker, open, put, small, warnings, worker }) {
    put("a", 0, 3)
    put("b", 0, 3)
    put("a", 3)
    put("b", 3)
    small("c")
    const { consumer } = yield* open()
    const [a, , c] = yield* Effect.replicateEffect(consumer.receive, 3)
    yield* Effect.all([consumer.ack(a), consumer.flushAcks, worker()])
    broker.on(
      "ACK",
      1,
      TestBroker.run(({ handle }) => {
        handle()
        Effect.runFork(Effect.andThen(consumer.ack(c), consumer.flushAcks))
      })
    )
    yield* Effect.sleep("2 minutes")
    assert.deepStrictEqual([broker.backlog(topic.name, "s"), warnings("first_chunk_missing")], [6, []])
  }
)
