/** `chunks.rescueAfter`: the survivors of a Shared subscription take a withheld message from the topic. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect, Stream } from "effect"
import { Codec, Consumer, type Message, Producer, PulsarAdmin, Topic, Transaction } from "../../../../../src/index.ts"
import * as TestBroker from "../../../../../src/testing/TestBroker.ts"
import { makePair, sourceOf } from "../../../../support/keys.ts"
import { topic } from "../../../../support/memoryClient.ts"
import { until } from "../../../../sweep/steps.ts"
import { numbered } from "../../../../Warnings/support.ts"
import { deadLetter, files, type Options, type Step, test, type World } from "../../../chunkWorld.ts"

const rescuing = { type: "shared", chunks: { rescueAfter: "30 seconds" } } as const

/** Leaves these messages tied to a consumer that is gone. With few permits left, it blocks all later messages too. */
const withhold = Effect.fnUntraced(function*({ put, victim }: World, names = ["a"], receiverQueueSize = 1000) {
  for (const name of names) put(name, 0, 3)
  yield* Effect.flatten(victim({ receiverQueueSize }))
  for (const name of names) put(name, 3)
})

/** Starts three survivors with one handler. The result lists its calls. */
const survivors = Effect.fnUntraced(function*(
  { open }: World,
  handler: (message: Message.Message<string>) => Effect.Effect<unknown, unknown> = () => Effect.void,
  options?: Options
) {
  const calls: Array<string> = []
  for (const { consumer } of yield* Effect.replicateEffect(open({ ...rescuing, ...options }), 3)) {
    yield* Effect.forkScoped(consumer.run((message) => {
      calls.push(`${message.value.trim()}:${message.redeliveryCount}`)
      return handler(message)
    }))
  }
  return calls
})

describe("a withheld message", () => {
  test("stays with a rescueAfter of 0, and the warning names the option", function*(world) {
    yield* Effect.all([withhold(world), world.worker({ chunks: { rescueAfter: 0 } }), Effect.sleep("5 minutes")])
    assert.isEmpty(world.handled)
    assert.match(world.warnings("subscription_stalled")[0], /take it with chunks.rescueAfter.*unload/)
  })

  for (const [effect, permits, early] of [["lets others pass", 1000, ["b:0"]], ["blocks the others", 2, []]] as const) {
    test(`that ${effect} is rescued once, after the option's time`, function*(world) {
      const calls = yield* Effect.andThen(withhold(world, ["a"], permits), survivors(world))
      world.put("b")
      yield* Effect.sleep("29 seconds")
      assert.deepStrictEqual(calls, [...early])
      yield* Effect.sleep("40 seconds")
      assert.strictEqual(world.backlog(), 0)
      yield* Effect.sleep("5 minutes")
      assert.deepStrictEqual([calls.toSorted(), world.warnings("message_rescued").length], [["a:0", "b:0"], 1])
    })
  }

  test("is rescued after a close that ran out of time", function*(world) {
    world.put("a", 0, 3)
    const [{ close }, calls] = yield* Effect.all([world.open(), survivors(world)])
    assert.strictEqual(yield* close, 4000)
    world.put("a", 3)
    yield* Effect.sleep("1 minute")
    assert.deepStrictEqual(calls, ["a:0"])
  })

  test(
    "is rescued by the only consumer, whose connection broke in its middle",
    function*({ broker, handled, put, worker }) {
      put("a", 0, 3)
      yield* worker(rescuing)
      broker.dropConnections()
      yield* Effect.sleep("1 second")
      put("a", 3)
      yield* Effect.sleep("1 minute")
      assert.deepStrictEqual(handled, ["a:0"])
    }
  )

  test("is not shown as held by a consumer at which it has stopped, which would delay its rescue", function*(world) {
    yield* world.worker(rescuing)
    world.put("a", 0, 3)
    // A delay makes the broker withhold the last chunks.
    world.put("a", 3, 6, { deliverAtTime: (yield* Clock.currentTimeMillis) + 3_600_000 })
    yield* Effect.sleep("7 seconds")
    // Another message postpones the restart until after the consumer's second look.
    world.small("b")
    yield* Effect.sleep("45 seconds")
    assert.deepStrictEqual(world.names(), ["b", "a"])
  })

  test("is rescued without a trace on other subscriptions", function*(world) {
    yield* Effect.all([
      world.open({ subscription: "other" }),
      withhold(world),
      survivors(world),
      Effect.sleep("2 minutes")
    ])
    const { other, ...rest } = world.broker.stats(topic.name).subscriptions
    assert.deepStrictEqual(
      [world.backlog(), Object.keys(rest).filter((name) => !name.startsWith("other-held"))],
      [0, [
        "s"
      ]]
    )
    assert.deepStrictEqual([world.broker.backlog(topic.name, "other"), other.consumers[0].permits.spent], [6, 6])
  })

  test("is rescued again if its rescuer is killed", function*(world) {
    yield* withhold(world)
    const die = yield* Effect.tap(world.victim(rescuing), until(() => world.warnings("message_rescued").length > 0))
    const calls = yield* Effect.tap(survivors(world), Effect.sleep("2 minutes"))
    assert.isEmpty(calls)
    yield* Effect.andThen(die, Effect.sleep("30 seconds"))
    assert.deepStrictEqual([calls, world.backlog()], [["a:0"], 0])
  })

  test("is rescued in time although the silence makes the survivors resubscribe", function*(world) {
    yield* Effect.andThen(withhold(world), world.open())
    yield* world.worker({ receiverQueueSize: 2, chunks: { rescueAfter: "1 minute" } })
    const closes = world.count("CLOSE_CONSUMER")
    yield* Effect.sleep("40 seconds")
    assert.isAbove(world.count("CLOSE_CONSUMER"), closes)
    yield* Effect.sleep("45 seconds")
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  test("is named if the broker refuses the rescue's lock", function*(world) {
    world.broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "no"), {
      where: ({ command }) => command.subscribe!.subscription.includes("rescue")
    })
    yield* Effect.all([withhold(world), world.worker(rescuing), Effect.sleep("90 seconds")])
    assert.lengthOf(world.warnings("subscription_stalled"), 1)
  })
})

describe("messages that were withheld together", () => {
  const names = numbered(30)
  const once = (all: ReadonlyArray<string>) => all.map((name) => `${name}:0`)

  for (const [title, chunks] of [["by default", {}], ["with rescueAfter", rescuing.chunks]] as const) {
    for (const permits of [1000, 2]) {
      test(`share one grace ${title}, with a queue of ${permits}`, function*(world) {
        const calls = yield* Effect.andThen(withhold(world, names, permits), survivors(world, undefined, { chunks }))
        yield* Effect.andThen(until(() => calls.length > 0), Effect.sleep("25 seconds"))
        assert.sameMembers(calls, once(names))
      })
    }
  }

  /** A peer gets the messages "x" and "y", which begin inside the withheld ones, and between them. */
  const withholdAroundPeer = Effect.fnUntraced(function*({ open, put, victim }: World, options?: Options, all = names) {
    const peer = yield* open({ priorityLevel: 0, startPaused: true, receiverQueueSize: 100, ...options })
    const die = yield* victim({ priorityLevel: 1 })
    for (const name of all) put(name, 0, 3)
    yield* Effect.andThen(Effect.sleep(10), peer.consumer.resume)
    yield* Effect.sleep(10)
    for (const name of "xy") put(name)
    yield* Effect.andThen(Effect.sleep(10), die)
    for (const name of all) put(name, 3)
    yield* Effect.sleep(10)
    return peer.consumer
  })

  const peers: Record<string, [Options, (consumer: Consumer.Consumer<string>) => Step]> = {
    "is slow": [{}, () => Effect.void],
    "is paused": [{}, ({ pause }) => pause],
    "has the rescue off": [{ chunks: { rescueAfter: 0 } }, () => Effect.void],
    "ends the first of them during the rescues": [
      {},
      ({ ack, pause, receive }) => Effect.andThen(pause, Effect.delay(Effect.flatMap(receive, ack), "45 seconds"))
    ]
  }

  for (const [title, [options, hold]] of Object.entries(peers)) {
    test(`leave the messages among them to a peer that ${title}`, function*(world) {
      yield* Effect.forkScoped(hold(yield* withholdAroundPeer(world, options)))
      const calls = yield* survivors(world)
      yield* Effect.andThen(until(() => calls.length > 0), Effect.sleep("25 seconds"))
      assert.sameMembers(calls, once(names))
      yield* Effect.sleep("5 minutes")
      assert.lengthOf(calls, names.length)
    })
  }

  test("leave a peer the messages that it gets only because a rescue has ended the stall", function*(world) {
    world.put("a", 0, 3)
    yield* Effect.flatten(world.victim({ receiverQueueSize: 2 }))
    world.put("a", 3, 5)
    for (const name of "bcde") world.put(name)
    world.put("a", 5)
    yield* Effect.all([world.open(), world.worker({ priorityLevel: 1, chunks: { rescueAfter: "1 minute" } })])
    yield* Effect.sleep("5 minutes")
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  test("spare a peer's message on a topic that has no place for the peer's lock", function*(world) {
    world.limitSubscriptions(3)
    yield* Effect.flatMap(withholdAroundPeer(world, {}, ["a", "b"]), ({ pause }) => pause)
    yield* Effect.andThen(world.worker(rescuing), Effect.sleep("5 minutes"))
    assert.deepStrictEqual(world.handled, ["a:0", "b:0"])
  })

  test("make no peer take a lock behind a slow handler", function*(world) {
    for (const name of "abc") world.put(name)
    yield* Effect.andThen(survivors(world, () => Effect.sleep("10 minutes")), Effect.sleep("5 minutes"))
    assert.lengthOf(world.subscriptions().filter((name) => name.includes("-held-")), 1)
  })
})

describe("a withheld message that no rescue reaches", () => {
  const delayOne = ({ small }: World) =>
    Effect.map(Clock.currentTimeMillis, (now) => small("d", { deliverAtTime: now + 3_600_000 }))
  const isCuredAsAdvised = Effect.fnUntraced(
    function*({ warnings }: World, calls: ReadonlyArray<string>, cause: RegExp) {
      yield* Effect.sleep("90 seconds")
      assert.notInclude(calls, "a:0")
      for (const part of [cause, /effect-pulsar unload \S+$/]) assert.match(warnings("subscription_stalled")[0], part)
      yield* Effect.andThen(
        PulsarAdmin.PulsarAdmin.use(({ topics }) => topics.unload(topic.name)),
        Effect.sleep("5 seconds")
      )
      assert.include(calls, "a:0")
    }
  )

  for (const permits of [1000, 2]) {
    test(`causes a warning behind a delayed one, with a queue of ${permits}`, function*(world) {
      yield* Effect.all([delayOne(world), withhold(world, ["a"], permits), world.worker()])
      world.small("b")
      yield* isCuredAsAdvised(world, world.handled, /only the oldest/)
    })
  }

  test("causes a warning behind a rescued one that keeps failing", function*(world) {
    yield* withhold(world, ["poison", "a"], 2)
    const { consumer } = yield* world.open({ ...rescuing, nackDelay: "10 seconds" })
    yield* Effect.forkScoped(
      consumer.run(({ value }) => value.trim() === "a" ? Effect.succeed(world.handled.push("a:0")) : Effect.fail("no"))
    )
    yield* isCuredAsAdvised(world, world.handled, /rescued message has failed/)
  })

  test("causes a warning if the broker refuses temporary subscriptions", function*(world) {
    world.broker.on("SUBSCRIBE", "always", TestBroker.replyError("NotAllowedError", "no"), {
      where: ({ command }) => command.subscribe!.subscription !== "s"
    })
    yield* Effect.andThen(withhold(world), world.worker(rescuing))
    yield* Effect.sleep("90 seconds")
    assert.match(world.warnings("subscription_stalled")[0], /refuses the temporary.* effect-pulsar stats \S+$/)
    assert.isEmpty(world.handled)
    yield* PulsarAdmin.PulsarAdmin.use(({ topics }) => topics.unload(topic.name))
    yield* Effect.sleep("5 seconds")
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  test("is not suspected where peers have handled all but the delayed ones", function*(world) {
    yield* Effect.andThen(Effect.replicateEffect(delayOne(world), 8), survivors(world))
    for (const name of "abc") world.put(name)
    yield* Effect.sleep("2 minutes")
    assert.deepStrictEqual([world.backlog(), world.warnings("subscription_stalled")], [8, []])
  })
})

describe("a rescued message", () => {
  test("is acknowledged only after its handler, however long that takes", function*(world) {
    const calls = yield* Effect.andThen(withhold(world), survivors(world, () => Effect.sleep("5 minutes")))
    yield* Effect.sleep("5 minutes")
    assert.strictEqual(world.backlog(), 6)
    yield* Effect.sleep("1 minute")
    assert.deepStrictEqual([calls, world.backlog()], [["a:0"], 0])
  })

  test("is tried again after a failure and the nack delay", function*(world) {
    yield* withhold(world)
    const calls = yield* survivors(world, (it) => it.redeliveryCount < 2 ? Effect.fail("no") : Effect.void)
    yield* Effect.sleep("89 seconds")
    assert.deepStrictEqual(calls, ["a:0"])
    yield* Effect.sleep("2 minutes")
    assert.deepStrictEqual([calls, world.backlog()], [["a:0", "a:1", "a:2"], 0])
  })

  test("is redelivered after the ack timeout", function*(world) {
    const { consumer } = yield* Effect.andThen(withhold(world), world.open({ ...rescuing, ackTimeout: "10 seconds" }))
    assert.strictEqual((yield* Effect.andThen(consumer.receive, consumer.receive)).redeliveryCount, 1)
  })

  test("that always fails is acknowledged after the receipt of its dead letter", function*(world) {
    yield* withhold(world)
    const calls = yield* survivors(world, () => Effect.fail("no"), {
      deadLetter: { ...deadLetter, maxRedeliverCount: 1 }
    })
    world.broker.withholdReceipts()
    yield* Effect.andThen(until(() => world.broker.heldReceipts() > 0), Effect.sleep("5 seconds"))
    assert.strictEqual(world.backlog(), 6)
    world.broker.releaseReceipts()
    yield* Effect.sleep("1 second")
    assert.deepStrictEqual([calls, world.backlog()], [["a:0", "a:1"], 0])
    assert.deepStrictEqual((yield* world.deadLetters).map(({ value }) => value), ["a".padEnd(60)])
  })

  test("is decrypted", function*(world) {
    const encryption = { keys: sourceOf({ k: makePair("P-256") }) }
    const die = yield* world.victim({ encryption })
    const { sendStream } = yield* Producer.make({
      topic: files,
      sending: "chunk",
      maxMessageSize: 1000,
      encryption: { ...encryption, keyNames: ["k"] }
    })
    const half = Buffer.alloc(2500, "a")
    yield* sendStream(Stream.concat(Stream.make(half), Stream.fromEffect(Effect.as(Effect.delay(die, 10), half))), {
      length: 5000
    })
    const calls = yield* Effect.tap(survivors(world, undefined, { encryption }), Effect.sleep("1 minute"))
    assert.deepStrictEqual([calls, world.warnings("message_rescued").length], [[`${"a".repeat(5000)}:0`], 1])
  })

  test("is streamed, also beyond the byte limits and after a failure", function*(world) {
    yield* withhold(world)
    const chunks = { ...rescuing.chunks, maxPendingChunkBytes: 20 }
    const { run } = yield* Consumer.make({
      ...rescuing,
      topic: files,
      subscription: "s",
      assembly: "stream",
      maxReceiveBytes: 20,
      chunks
    })
    const texts: Array<string> = []
    yield* Effect.forkScoped(
      run(({ redeliveryCount, value }): Effect.Effect<unknown, unknown> =>
        redeliveryCount === 0
          ? Effect.fail("no")
          : Effect.map(Stream.mkString(Stream.decodeText(value)), (it) => texts.push(it))
      )
    )
    yield* Effect.sleep("2 minutes")
    assert.deepStrictEqual([texts, world.backlog()], [["a".padEnd(60)], 0])
  })

  test("is committed once, after a transaction that the broker has aborted", function*(world) {
    const output = Topic.make(`${topic.name}-out`, { codec: Codec.string })
    const [, { consumer }, producer] = yield* Effect.all([
      withhold(world),
      world.open(rescuing),
      Producer.make({ topic: output })
    ])
    world.broker.on("END_TXN", 1, TestBroker.run(({ handle }) => (world.broker.abortTransactions(), handle())))
    yield* Effect.forkScoped(consumer.runTransactions((all) => producer.sendAll(all.map(({ value }) => value.trim()))))
    yield* Effect.sleep("3 minutes")
    assert.isAbove(world.count("END_TXN"), 1)
    assert.deepStrictEqual(
      [(yield* world.broker.messages(output)).map(({ value }) => value), world.backlog()],
      [["a"], 0]
    )
  })
})

describe("a running rescue", () => {
  const options = {
    ...rescuing,
    deadLetter,
    chunks: { rescueAfter: "10 seconds", onIncomplete: "deadLetter" }
  } as const

  /** Withholds a message whose halves need a reading each. `action` meets the second reading, and the result waits for that. */
  const disturb = Effect.fnUntraced(function*({ broker, open, put, small, victim }: World, action: TestBroker.Action) {
    put("a", 0, 3)
    yield* Effect.flatten(victim())
    // Otherwise the resubscribe of the only consumer would free the message.
    yield* open({ startPaused: true })
    small("b")
    put("a", 3)
    const isSecond = ({ command: { subscribe } }: TestBroker.ReceivedCommand) =>
      subscribe?.subscription.includes("-chunks-") === true && subscribe.startMessageId!.entryId.low > 1
    broker.on("SUBSCRIBE", "always", action, { where: isSecond })
    return Effect.repeat(Effect.sleep("500 millis"), { until: () => broker.commands.some(isSecond) })
  })
  const settle = PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => subscriptions.skip(topic.name, "s", 6))
  const refusal = TestBroker.replyError("NotAllowedError", "no")

  for (const kind of ["worker", "streamer"] as const) {
    test(`of a ${kind} goes on when the message is settled elsewhere`, function*(world) {
      const midway = yield* disturb(world, TestBroker.delay("5 seconds"))
      yield* Effect.all([world[kind](options), midway, settle, Effect.sleep("10 seconds")])
      assert.deepStrictEqual(world.handled, ["b:0", "a:0"])
      yield* Effect.sleep("5 minutes")
      assert.isEmpty(world.warnings("message_incomplete"))
    })

    test(`of a ${kind} leaves nothing behind if the rest of a settled message can't be read`, function*(world) {
      const midway = yield* disturb(world, refusal)
      yield* Effect.all([world[kind](options), midway, settle, Effect.sleep("5 seconds")])
      world.small("c")
      yield* Effect.sleep("1 second")
      assert.deepStrictEqual(world.names(), ["b", "c"])
      yield* Effect.sleep("5 minutes")
      assert.deepStrictEqual([world.warnings("message_incomplete"), world.count("SEND")], [[], 0])
    })

    test(`of a ${kind} begins again after a failed reading, which counts as no delivery`, function*(world) {
      const midway = yield* disturb(world, refusal)
      yield* Effect.all([world[kind](options), midway, Effect.sleep("5 seconds")])
      world.broker.clearScript()
      world.small("c")
      yield* Effect.sleep("11 minutes")
      assert.deepStrictEqual([world.handled, world.count("SEND"), world.backlog()], [["b:0", "c:0", "a:0"], 0, 0])
    })

    test(`of a ${kind} neither expires nor restarts while its reading is slow`, function*(world) {
      yield* disturb(world, TestBroker.delay("25 seconds"))
      // An orphan keeps the watch looking at unfinished messages.
      world.put("orphan", 0, 1)
      yield* world[kind]({ ...rescuing, chunks: { ...rescuing.chunks, expireIncompleteAfter: "5 seconds" } })
      yield* Effect.sleep("2 minutes")
      assert.deepStrictEqual([world.handled, world.restarts()], [["b:0", "a:0"], 0])
      assert.notMatch(world.warnings("message_incomplete").join(), /message a /)
    })
  }

  test("is not cut by the resubscribe that a silent broker gets", function*(world) {
    yield* withhold(world)
    const calls = yield* survivors(world, () => Effect.sleep("3 minutes"), {
      receiverQueueSize: 2,
      chunks: { rescueAfter: "10 seconds" }
    })
    yield* Effect.sleep("5 minutes")
    assert.deepStrictEqual([calls, world.warnings("message_rescued").length, world.backlog()], [["a:0"], 1, 0])
  })
})

describe("a message that is not withheld", () => {
  for (const seconds of [25, 120]) {
    test(`is handled once if its handler takes ${seconds} s`, function*(world) {
      const calls = yield* survivors(world, () => Effect.sleep(1000 * seconds))
      world.put("a")
      yield* Effect.sleep("4 minutes")
      assert.deepStrictEqual([calls.length, world.backlog()], [1, 0])
    })
  }

  test("is not repeated for having waited behind a rescued one", function*(world) {
    yield* withhold(world, ["a"], 2)
    for (const name of numbered(30)) world.put(name)
    const calls = yield* Effect.tap(survivors(world, () => Effect.sleep("5 seconds")), Effect.sleep("5 minutes"))
    assert.lengthOf(calls, 31)
  })

  test("is not repeated by the consumer that holds it", function*({ open, put, warnings }) {
    put("a")
    yield* Effect.andThen(open(rescuing), Effect.sleep("5 minutes"))
    assert.isEmpty(warnings("message_rescued"))
  })

  test("doesn't come before its delay is over", function*(world) {
    world.put("a", 0, 6, { deliverAtTime: (yield* Clock.currentTimeMillis) + 300_000 })
    const calls = yield* Effect.tap(survivors(world), Effect.sleep("299 seconds"))
    assert.isEmpty(calls)
    yield* Effect.sleep("2 minutes")
    assert.deepStrictEqual(calls, ["a:0"])
  })
})

describe("the default rescue", () => {
  const plain = { chunks: {} }

  for (const permits of [1000, 2]) {
    test(`takes a withheld message once after two minutes, with a queue of ${permits}`, function*(world) {
      const calls = yield* Effect.andThen(withhold(world, ["a"], permits), survivors(world, undefined, plain))
      yield* Effect.sleep("119 seconds")
      assert.isEmpty(calls)
      assert.match(world.warnings("subscription_stalled")[0], /wait for its rescue/)
      yield* Effect.sleep("1 minute")
      assert.deepStrictEqual([calls, world.backlog(), world.subscriptions()], [["a:0"], 0, ["s"]])
    })
  }

  test("is off on a broker without the stall", function*(world) {
    world.put("a")
    yield* Effect.all([world.open(), world.worker(), Effect.sleep("5 minutes")])
    assert.deepStrictEqual([world.handled, world.subscriptions()], [[], ["s"]])
  }, "5.0.1")

  test("leaves a small message alone, and takes a withheld one after it", function*(world) {
    const { consumer } = yield* world.open({ receiverQueueSize: 0 })
    world.small("slow")
    const slow = yield* consumer.receive
    yield* Effect.all([withhold(world), world.worker(), Effect.sleep("5 minutes")])
    assert.deepStrictEqual(world.handled, [])
    yield* Effect.andThen(consumer.ack(slow), Effect.sleep("200 seconds"))
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  const hang = () => Effect.sleep("10 minutes")
  const holders: Record<string, [Options, (consumer: Consumer.Consumer<string>) => Step]> = {
    "is slow": [{}, ({ run }) => run(hang)],
    "is full": [{ receiverQueueSize: 1 }, hang],
    "is paused": [{}, ({ pause }) => pause],
    "drains": [{}, ({ run }) => Effect.timeout(run(hang, { drainTimeout: "6 minutes" }), "1 second")],
    "waits for its nackDelay": [{ nackDelay: "10 minutes" }, ({ run }) => run(() => Effect.fail("no"))],
    "has the rescue off": [{ chunks: { rescueAfter: 0 } }, hang],
    "is in a transaction": [
      { receiverQueueSize: 2 },
      ({ ack, receive }) =>
        Transaction.withTransaction(Effect.andThen(Effect.flatMap(receive, ack), hang), { timeout: "10 minutes" })
    ]
  }

  for (const [title, [options, hold]] of Object.entries(holders)) {
    test(`spares a consumer that ${title}`, function*(world) {
      world.put("a")
      yield* Effect.forkScoped(hold((yield* world.open(options)).consumer))
      const calls = yield* Effect.tap(survivors(world, undefined, plain), Effect.sleep("5 minutes"))
      assert.isEmpty([...calls, ...world.warnings("message_rescued"), ...world.warnings("subscription_stalled")])
      assert.strictEqual(world.backlog(), 6)
    })
  }

  test("spares a message that goes from one failing handler to the next", function*(world) {
    yield* survivors(world, () => Effect.fail("no"), { ...plain, nackDelay: "7 seconds" })
    world.put("a")
    yield* Effect.sleep("10 minutes")
    assert.isEmpty(world.warnings("message_rescued"))
  })

  for (const seconds of [13, 25, 40]) {
    test(`advises no unload for a message that fails every ${seconds} s`, function*(world) {
      yield* survivors(world, () => Effect.fail("no"), { ...plain, nackDelay: 1000 * seconds })
      world.put("a")
      yield* Effect.sleep("10 minutes")
      assert.deepStrictEqual(world.warnings("subscription_stalled"), [])
    })
  }

  test("spares slow handlers whose messages lie inside a rescued one", function*(world) {
    world.put("a", 0, 3)
    yield* Effect.flatten(world.victim())
    const calls = yield* survivors(world, ({ value }) => Effect.sleep(value.trim() === "a" ? 0 : "5 minutes"), plain)
    for (const name of "bc") world.put(name)
    world.put("a", 3)
    yield* Effect.sleep("11 minutes")
    assert.deepStrictEqual(
      [calls.toSorted(), world.backlog(), world.subscriptions()],
      [["a:0", "b:0", "c:0"], 0, [
        "s"
      ]]
    )
  })

  test("spares a held message from a peer with a shorter time", function*(world) {
    world.put("a")
    yield* Effect.all([world.open(), survivors(world, undefined, plain), Effect.sleep("3 minutes")])
    yield* Effect.andThen(world.worker(rescuing), Effect.sleep("3 minutes"))
    assert.isEmpty(world.handled)
  })

  test("keeps no lock after a search behind slow handlers", function*(world) {
    for (const name of numbered(30)) world.put(name)
    yield* Effect.all([world.open(), survivors(world, undefined, plain), Effect.sleep("3 minutes")])
    assert.notInclude(world.subscriptions().join(), "-search-")
    assert.notInclude(world.warnings("subscription_stalled").join(), "effect-pulsar unload")
  })

  test("keeps its time through a pause of the consumer that has read a large message", function*(world) {
    world.put("a", 0, 3, { size: 4e6 })
    const { consumer } = yield* Effect.andThen(Effect.flatten(world.victim()), world.worker())
    world.put("a", 3, 6, { size: 4e6 })
    yield* Effect.all([Effect.delay(consumer.pause, "90 seconds"), Effect.delay(consumer.resume, "20 seconds")])
    yield* Effect.sleep("1 minute")
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  test("works in a pool that is always busy", function*(world) {
    yield* withhold(world)
    for (const name of numbered(100)) world.small(name)
    const calls = yield* survivors(world, () => Effect.sleep("7 seconds"), { ...plain, receiverQueueSize: 1 })
    yield* Effect.sleep("3 minutes")
    assert.include(calls, "a:0")
  })

  test("spares a restarted message whose consumer is full", function*(world) {
    yield* world.open({ receiverQueueSize: 2 })
    world.put("a", 0, 2)
    yield* Effect.sleep(10)
    world.small("first")
    yield* Effect.andThen(until(() => world.restarts() > 0), Effect.sleep(10))
    for (const name of numbered(30)) world.small(name)
    world.put("a", 2)
    yield* Effect.all([Effect.sleep(10), world.worker(), Effect.sleep("4 minutes")])
    assert.deepStrictEqual([world.names().includes("a"), world.warnings("message_rescued")], [false, []])
    assert.isBelow(world.count("GET_LAST_MESSAGE_ID"), 200)
  })

  test("takes no topic's last place, and says that it needs two", function*(world) {
    world.limitSubscriptions(2)
    world.put("a")
    yield* Effect.all([world.open(), world.worker(), Effect.sleep("3 minutes")])
    assert.deepStrictEqual([world.subscriptions(), world.warnings("message_rescued")], [["s"], []])
    assert.match(world.warnings("subscription_stalled")[0], /two temporary subscriptions/)
  })

  test("keeps no joining consumer out, and still spares the holder", function*(world) {
    world.limitSubscriptions(3)
    world.put("a")
    const calls = yield* Effect.tap(survivors(world, hang, plain), Effect.sleep("1 minute"))
    assert.lengthOf(world.subscriptions(), 2)
    yield* Effect.all([world.open({ subscription: "t" }), world.open({ subscription: "u" }), Effect.sleep("5 minutes")])
    assert.deepStrictEqual([calls, world.warnings("topic_near_limit").length], [["a:0"], 1])
    const { reason } = yield* Effect.flip(world.open({ subscription: "v" }))
    assert.strictEqual(reason._tag, "NotAllowedError")
  })

  test("keeps no other consumer from reading its parked chunks", function*(world) {
    world.limitSubscriptions(3)
    world.put("a")
    yield* Effect.all([world.open(), Effect.sleep("25 seconds")])
    yield* world.worker({ subscription: "t", type: "exclusive", chunks: { maxPendingChunkedMessages: 1 } })
    for (const from of [0, 3]) for (const name of "bc") world.put(name, from, from + 3)
    yield* Effect.sleep("25 seconds")
    assert.deepStrictEqual([world.handled, world.warnings("chunks_not_reread")], [["b:0", "c:0"], []])
  })

  test("comes in time although the topic was full for a while", function*(world) {
    yield* Effect.all([withhold(world), world.worker()])
    world.put("b")
    world.limitSubscriptions(1)
    yield* Effect.sleep("80 seconds")
    assert.isNotEmpty(world.warnings("chunks_not_reread"))
    world.broker.clearScript()
    yield* Effect.sleep("100 seconds")
    assert.include(world.handled, "a:0")
  })

  test("tries a topic's last place ever more rarely, and rescues when there is room", function*(world) {
    world.limitSubscriptions(2)
    yield* Effect.all([withhold(world), world.worker(), Effect.sleep("10 minutes")])
    const tries = world.broker.commands.filter(({ command }) => command.subscribe?.subscription.includes("-held-"))
    assert.isBelow(tries.length, 20)
    world.broker.clearScript()
    yield* Effect.sleep("3 minutes")
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  test("needs no more than two places for a large message", function*(world) {
    world.limitSubscriptions(3)
    world.put("a", 0, 3, { size: 4e6 })
    yield* Effect.andThen(Effect.flatten(world.victim()), world.worker())
    world.put("a", 3, 6, { size: 4e6 })
    yield* Effect.sleep("3 minutes")
    assert.deepStrictEqual(world.handled, ["a:0"])
  })

  test("brings no delayed message early", function*(world) {
    world.put("a", 0, 6, { deliverAtTime: (yield* Clock.currentTimeMillis) + 300_000 })
    const calls = yield* Effect.tap(survivors(world, hang, plain), Effect.sleep("299 seconds"))
    assert.isEmpty(calls)
    yield* Effect.sleep("5 minutes")
    assert.deepStrictEqual(calls, ["a:0"])
  })
})

describe("a pool whose queues stay full for minutes", () => {
  const work = () => Effect.sleep("7 seconds")
  const fill = ({ small }: World) => numbered(600).forEach((name) => small(name))

  for (const [title, chunks] of [["by default", {}], ["with rescueAfter", rescuing.chunks]] as const) {
    const options = { chunks, receiverQueueSize: 100 }

    test(`handles a withheld message once within three minutes, ${title}`, function*(world) {
      yield* withhold(world)
      fill(world)
      const calls = yield* Effect.tap(survivors(world, work, options), Effect.sleep("3 minutes"))
      assert.deepStrictEqual(calls.filter((call) => call.startsWith("a:")), ["a:0"])
    })

    for (const kind of ["put", "small"] as const) {
      test(`spares a slow peer's message, and searches nothing, ${title} (${kind})`, function*(world) {
        world[kind]("a")
        yield* world.open({ receiverQueueSize: 10 })
        fill(world)
        yield* Effect.andThen(survivors(world, work, options), Effect.sleep("5 minutes"))
        assert.deepStrictEqual(["message_rescued", "subscription_stalled"].flatMap(world.warnings), [])
        assert.isFalse(
          world.broker.commands.some(({ command }) => command.subscribe?.subscription.includes("-search-"))
        )
      })
    }
  }

  test("streams a withheld message within three minutes", function*(world) {
    yield* withhold(world)
    fill(world)
    const { run } = yield* Consumer.make({
      topic: files,
      subscription: "s",
      type: "shared",
      assembly: "stream",
      receiverQueueSize: 100
    })
    yield* Effect.forkScoped(
      run(({ value }) =>
        Stream.mkString(Stream.decodeText(value)).pipe(
          Effect.map((text) => world.handled.push(text)),
          Effect.andThen(work)
        )
      )
    )
    yield* Effect.sleep("3 minutes")
    assert.include(world.handled, "a".padEnd(60))
  })

  test("leaves the rescue to others if its handlers hang", function*(world) {
    yield* withhold(world)
    fill(world)
    yield* survivors(world, () => Effect.sleep("10 minutes"), { chunks: {}, receiverQueueSize: 100 })
    yield* Effect.all([Effect.sleep("3 minutes"), world.worker(), Effect.sleep("3 minutes")])
    assert.include(world.handled, "a:0")
  })

  test("reads nothing for small jobs of a minute", function*(world) {
    fill(world)
    yield* survivors(world, ({ value }) => Effect.sleep(value.endsWith("1") ? "1 minute" : "7 seconds"), {
      chunks: {},
      receiverQueueSize: 100
    })
    const subscribes = world.count("SUBSCRIBE")
    yield* Effect.sleep("5 minutes")
    assert.strictEqual(world.count("SUBSCRIBE"), subscribes)
  })
})
