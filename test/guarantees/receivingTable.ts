/**
 * What a consumer promises, for each way and shape of `receivingWays.ts`. The coverage is pairwise: each promise meets each way and each
 * shape, and over all promises each way meets each shape.
 */
import { assert, it } from "@effect/vitest"
import { Cause, Effect, Fiber, References, type Scope } from "effect"
import type { Session } from "../../src/Consumer/messages/deliveredEntry.ts"
import { type Codec, Consumer, PulsarClient } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { commandsOf, pass, settle, valuesOf } from "../support/consuming.ts"
import {
  finish,
  type Options,
  type Shape,
  shapesWith,
  subscribedOn,
  texts,
  unsubscribeSlowly,
  type Way,
  ways
} from "./receivingWays.ts"
import { fork } from "./support.ts"

/** How the consumers of the table decode. */
export interface Decoding {
  readonly codec: Codec.Codec<string>
  readonly payloadOf?: (value: string) => Uint8Array
  readonly decodeConcurrency?: number
}

const cellOf = (broker: TestBroker.TestBroker, way: Way, { create, parts, topic }: Shape, decoding: Decoding) => {
  const { decodeConcurrency, payloadOf = (value: string) => value } = decoding
  let size = 2
  create(broker, size)
  const common = {
    topic,
    decodeConcurrency,
    subscription: "s",
    initialPosition: "earliest",
    nackDelay: "3 seconds",
    partitionUpdateInterval: "1 second"
  } as const
  const calls: Array<string> = []
  const failing = new Set(["bad"])
  const lists = new Set<Session["outstanding"]>()
  /** What the application does, once, when it gets a value. */
  const onValue = new Map<string, () => void>()
  /** Lets time pass, and returns the values that the application has got since the last look. */
  const look = (seconds = 1) => Effect.map(Effect.andThen(settle, pass(seconds)), () => calls.splice(0))
  const publish = (value: string, part: 0 | 1) => broker.publishRaw(parts[part], {}, payloadOf(value))
  const send = (value: string, part: 0 | 1) => Effect.andThen(Effect.sync(() => publish(value, part)), look())
  return {
    broker,
    parts,
    failing,
    look,
    onValue,
    publish,
    send,
    outstanding: () => [...lists].flatMap(({ all }) => all),
    grow: () => create(broker, ++size),
    backlog: () =>
      subscribedOn(broker).filter((part) => !part.endsWith("/dead")).reduce(
        (sum, part) => sum + broker.backlog(part, "s"),
        0
      ),
    peer: (options?: Partial<Options>) => Consumer.make<string>({ ...common, ...options }),
    /** Starts the consumer, which handles "good" and then fails on "bad". */
    start: Effect.fnUntraced(
      function*(options?: Partial<Options>, sendBad: Effect.Effect<Array<string>> = send("bad", 1)) {
        const receiver = yield* way(broker, { ...common, consumerName: "ours", ...options }, (message) => {
          const { received, value } = message
          lists.add(received.session.outstanding)
          calls.push(value)
          onValue.get(value)?.()
          onValue.delete(value)
          if (failing.has(value)) throw new Error("down")
        })
        assert.deepStrictEqual([yield* send("good", 0), yield* sendBad], [["good"], ["bad"]])
        return receiver
      }
    )
  }
}

const check = (
  decodingOf: () => Decoding,
  offset: number,
  title: string,
  body: (cell: ReturnType<typeof cellOf>) => Effect.gen.Return<void, unknown, PulsarClient.PulsarClient | Scope.Scope>
) => {
  it.effect(title, () =>
    Effect.gen(function*() {
      const failures: Array<string> = []
      for (const [index, [wayName, way]] of Object.entries(ways).entries()) {
        const decoding = decodingOf()
        const allShapes = Object.entries(shapesWith(decoding.codec))
        const [shapeName, shape] = allShapes[(index + offset) % allShapes.length]
        const exit = yield* TestBroker.TestBroker.use((broker) =>
          Effect.gen(() => body(cellOf(broker, way, shape, decoding)))
        )
          .pipe(
            Effect.scoped,
            Effect.provide(TestBroker.layer()),
            Effect.provideService(References.MinimumLogLevel, "None"),
            Effect.exit
          )
        if (exit._tag === "Failure") failures.push(`${wayName} on ${shapeName}: ${Cause.squash(exit.cause)}`)
      }
      if (failures.length > 0) assert.fail(failures.join("\n"))
    }), 120_000)
}

export const receivingTable = (decodingOf: () => Decoding): void => {
  let promises = 0
  const promise = (title: string, body: Parameters<typeof check>[3]) => check(decodingOf, promises++, title, body)

  promise("acknowledges a message after its success, and not before", function*({ backlog, failing, look, start }) {
    yield* start({ type: "shared" })
    assert.include(yield* look(4), "bad")
    assert.strictEqual(backlog(), 1)
    failing.clear()
    assert.deepStrictEqual(yield* look(8), ["bad"])
    assert.strictEqual(backlog(), 0)
  })

  promise(
    "makes one whole dead letter of a chunked message that keeps failing",
    function*({ backlog, broker, look, parts, start }) {
      const whole = { producerName: "p", sequenceId: 0, uuid: "u", numChunksFromMsg: 3, totalChunkMsgSize: 3 }
      const own = { partitionKey: "k", properties: [{ key: "colour", value: "red" }] }
      const sendChunks = Effect.sync(() =>
        [..."bad"].map((chunk, chunkId) => broker.publishRaw(parts[1], { ...whole, ...own, chunkId }, chunk))
      )
      yield* start(
        { type: "shared", deadLetter: { topic: "dead", maxRedeliverCount: 1 } },
        Effect.andThen(sendChunks, look())
      )
      yield* look(14)
      const letters = yield* broker.messages(texts("dead"))
      assert.deepStrictEqual(letters.map(({ key, properties, value }) => [value, key, properties.colour]), [[
        "bad",
        "k",
        "red"
      ]])
      assert.strictEqual(backlog(), 0)
    }
  )

  promise("goes on at the position of a seek", function*({ failing, look, send, start }) {
    const { seek } = yield* start()
    yield* finish(seek("latest"))
    assert.deepStrictEqual(yield* look(4), [])
    assert.deepStrictEqual(yield* send("next", 1), ["next"])
    failing.clear()
    yield* finish(seek("earliest"))
    assert.sameMembers(yield* look(2), ["good", "bad", "next"])
  })

  promise(
    "leaves a message to the peer that takes over, and goes on after that peer",
    function*({ broker, look, peer, send, start }) {
      yield* start({ type: "failover", priorityLevel: 1 })
      yield* Effect.scoped(Effect.gen(function*() {
        const other = yield* peer({ type: "failover" })
        // Without partitions the oldest consumer stays active, whatever its priority.
        for (const topic of subscribedOn(broker)) {
          if (!topic.includes("-partition-")) broker.closeConsumer({ name: "ours", topic })
        }
        assert.deepStrictEqual(yield* look(5), [])
        const message = yield* finish(other.receive)
        assert.strictEqual(message.value, "bad")
        yield* other.ack(message)
      }))
      assert.deepStrictEqual(yield* send("next", 1), ["next"])
    }
  )

  promise(
    "leaves exactly its unacknowledged messages to the next consumer at a close",
    function*({ look, peer, send, start }) {
      yield* finish((yield* start()).close)
      assert.deepStrictEqual([yield* send("next", 1), yield* look(4)], [[], []])
      const group = (yield* peer()).receiveBatch({ maxWait: "2 seconds" })
      assert.deepStrictEqual(valuesOf(yield* finish(group)), ["bad", "next"])
    }
  )

  promise("neither subscribes nor handles a message after an unsubscribe", function*({ broker, grow, look, start }) {
    yield* (yield* start()).unsubscribe
    broker.clearLog()
    grow()
    broker.dropConnections()
    assert.deepStrictEqual(yield* look(4), [])
    assert.deepStrictEqual(subscribedOn(broker), [])
    assert.isEmpty(commandsOf(broker, "SUBSCRIBE"))
  })

  promise(
    "leaves no subscription behind if the broker is slow to unsubscribe",
    function*({ broker, grow, look, start }) {
      const { unsubscribe } = yield* start({
        type: "shared",
        deadLetter: { maxRedeliverCount: 9, topic: "dead", retryTopic: "again" }
      })
      unsubscribeSlowly(broker, "5 seconds")
      const leaving = yield* fork(unsubscribe)
      yield* broker.received("UNSUBSCRIBE")
      grow()
      yield* finish(Fiber.join(leaving))
      yield* look(2)
      // The start has created the subscription that keeps the dead letters, which is not the consumer's own.
      assert.deepStrictEqual(subscribedOn(broker), ["persistent://public/default/dead"])
    }
  )

  promise(
    "goes on after a refused unsubscribe, also on what was added meanwhile",
    function*({ broker, failing, grow, look, peer, start }) {
      const { unsubscribe } = yield* start({ type: "shared" })
      failing.clear()
      yield* peer({ type: "shared", startPaused: true })
      broker.on("UNSUBSCRIBE", 1, TestBroker.delay("3 seconds"))
      const refused = yield* fork(Effect.flip(unsubscribe))
      yield* broker.received("UNSUBSCRIBE")
      grow()
      assert.include(String(yield* finish(Fiber.join(refused))), "force")
      const all = subscribedOn(broker)
      for (const part of all) broker.publishRaw(part, {}, part)
      assert.sameMembers(yield* look(3), ["bad", ...all])
    }
  )

  promise("lists no message once all are settled, after dead letters, a lost connection and a seek", function*(cell) {
    const { backlog, broker, failing, look, onValue, outstanding, publish, start } = cell
    const { close, seek } = yield* start({ deadLetter: { topic: "dead", maxRedeliverCount: 1 } })
    for (let i = 0; i < 12; i++) publish(`${i}`, 0)
    onValue.set("5", () => broker.dropConnections())
    yield* look(16)
    yield* finish(seek("earliest"))
    yield* look(1)
    failing.clear()
    yield* look(16)
    // A Stream forgets its settled messages only now and then.
    assert.deepStrictEqual([backlog(), outstanding().filter(({ isInStream }) => !isInStream).length], [0, 0])
    yield* finish(close)
    yield* look()
    assert.isEmpty(outstanding())
  })

  promise("keeps the order of a backlog through a seek in its middle", function*(cell) {
    const { failing, look, onValue, publish, start } = cell
    const { seek } = yield* start({ nackDelay: "1 hour", receiverQueueSize: 6 })
    failing.clear()
    const values = Array.from({ length: 24 }, (_, i) => `${i}`)
    const runFork = Effect.runForkWith(yield* Effect.context())
    const seeks: Array<Fiber.Fiber<void, unknown>> = []
    onValue.set("7", () => seeks.push(runFork(seek("earliest"))))
    for (const value of values) publish(value, 0)
    const calls = (yield* look(16)).filter((value) => value !== "bad")
    yield* finish(Fiber.join(seeks[0]))
    // The rest of a group, or of a Stream's chunk, has been handed over before the seek.
    const before = calls.indexOf("good")
    assert.isTrue(before > 7 && before <= 7 + 6, `${calls}`)
    assert.deepStrictEqual(calls, [...values.slice(0, before), "good", ...values])
  })
}
