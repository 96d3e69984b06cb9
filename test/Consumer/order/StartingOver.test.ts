/** A consumer starts over when a peer may have its messages, or the broker may have forgotten its acknowledgements. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import type * as Consumer from "../../../src/Consumer.ts"
import type { Message } from "../../../src/Message.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { prepareCrash } from "../../support/forgetfulBroker.ts"
import { topicName } from "../../support/memoryClient.ts"
import { after, keyed, script } from "./support.ts"

const same = assert.deepStrictEqual

/** Each handler takes 10 seconds. The log has `+a1` for its start, `-a1` for its end and `!a1` for its interruption. */
const start = Effect.fnUntraced(function*(options: Partial<Consumer.Options<string>>) {
  const staged = yield* keyed({ failoverDelay: 0 })
  const lines: Array<string> = []
  const note = (line: string) => Effect.sync(() => void lines.push(line))
  return {
    ...staged,
    consumer: yield* staged.consume({ priorityLevel: 1, ...options }),
    slow: ({ value }: Message<string>) =>
      Effect.all([note(`+${value}`), Effect.sleep(10_000), note(`-${value}`)]).pipe(
        Effect.onInterrupt(() => note(`!${value}`))
      ),
    log: () => lines.join(" "),
    backlog: () => staged.broker.backlog(topicName, "s"),
    cut: Effect.andThen(Effect.sync(() => staged.broker.dropConnections()), after(3000, 12)),
    unload: Effect.andThen(Effect.sync(() => staged.broker.unload(topicName)), after(3000, 12)),
    takeOver: Effect.tap(staged.consume({ ...options, priorityLevel: 0 }), after(0))
  }
})

describe.each(["exclusive", "failover", "keyShared"] as const)("on %s", (type) => {
  it.effect("redeliverUnacknowledged interrupts a handler once, so a timer that calls it lets a long job end", () =>
    Effect.gen(function*() {
      const { backlog, consumer, log, send, slow } = yield* start({ type })
      send("a1")
      yield* Effect.andThen(Effect.forkScoped(consumer.run(slow)), after(1000))
      yield* Effect.repeat(Effect.andThen(consumer.redeliverUnacknowledged, after(3000, 12)), { times: 4 })
      same([log(), backlog()], ["+a1 !a1 +a1 -a1", 0])
    }))

  it.effect.each(["fails", "is cut off and fails"])(
    "only the very next attempt is spared, if that %s",
    (fate) =>
      Effect.gen(function*() {
        const { consumer, cut, log, send, slow } = yield* start({ type, nackDelay: 0 })
        send("a1")
        yield* Effect.forkScoped(
          consumer.run((message) => Effect.andThen(slow(message), Effect.fail("down")), { drainTimeout: 0 })
        )
        yield* Effect.all([after(1000), cut, fate === "fails" ? after(3000, 3) : cut, after(6000, 6), cut])
        same(log(), "+a1 !a1 +a1 -a1 +a1 !a1 +a1")
      })
  )

  for (const trouble of ["cut", "unload"] as const) {
    it.effect(`a ${trouble} interrupts a handler once, which uses no attempt and calls no onFailure`, () =>
      Effect.gen(function*() {
        const staged = yield* start({ type })
        const { backlog, consumer, log, send, slow } = staged
        const seen: Array<unknown> = []
        send("a1")
        const handler = (message: Message<string>) => (seen.push(message.redeliveryCount), slow(message))
        yield* Effect.forkScoped(consumer.run(handler, { onFailure: () => (seen.push("onFailure"), "nack") }))
        yield* Effect.all([after(1000), staged[trouble], staged[trouble], staged[trouble], after(20_000, 20)])
        same([log(), seen, backlog()], ["+a1 !a1 +a1 -a1", [0, 0], 0])
      }))
  }

  it.effect("a batch of long jobs ends on a flaky link, in its order", () =>
    Effect.gen(function*() {
      const { backlog, consumer, cut, log, sendBatch, slow } = yield* start({ type })
      sendBatch("a1", "a2", "a3")
      yield* Effect.forkScoped(consumer.run(slow))
      yield* Effect.repeat(Effect.andThen(after(5000, 5), cut), { times: 20 })
      same([log().split(" ").filter((line) => line[0] === "-"), backlog()], [["-a1", "-a2", "-a3"], 0])
    }))

  it.effect("an interrupted group goes on alone through the next cut, and spares no new message", () =>
    Effect.gen(function*() {
      const { backlog, broker, consumer, cut, log, send, slow } = yield* start({ type })
      send("a1")
      yield* Effect.forkScoped(
        consumer.runBatches((group) => Effect.forEach(group, slow, { concurrency: "unbounded" }), { concurrency: 2 })
      )
      yield* after(1000)
      broker.dropConnections()
      send("b1")
      yield* Effect.all([after(3000, 12), cut, after(20_000, 20)])
      same([log(), backlog()], ["+a1 !a1 +a1 +b1 !b1 +b1 -a1 -b1", 0])
    }))

  it.effect("a message without a key goes on, and its acknowledgements are sent again", () =>
    Effect.gen(function*() {
      const { backlog, broker, consumer, cut, log, send, slow } = yield* start({ type })
      broker.on("ACK", 1, TestBroker.drop)
      send("-1", "a1")
      yield* Effect.andThen(Effect.forkScoped(consumer.run(slow, { concurrency: 2 })), after(10_500, 21))
      send("-2")
      yield* Effect.all([after(500), cut, after(20_000, 20)])
      same([log(), backlog()], ["+-1 +a1 --1 -a1 +-2 +a1 --2 -a1", 0])
    }))

  for (const loop of ["none", "runTransactions"] as const) {
    it.effect(`the handler goes on with ${loop === "none" ? "no ordering" : loop}`, () =>
      Effect.gen(function*() {
        const { consumer, cut, log, send, slow } = yield* start({ type })
        send("a1")
        yield* Effect.forkScoped(
          loop === "none" ? consumer.run(slow, { ordering: "none" }) : consumer.runTransactions(Effect.forEach(slow))
        )
        yield* Effect.all([after(1000, 4), cut, after(30_000, 30)])
        assert.match(log(), /^\+a1 -a1/)
      }))
  }

  it.effect("an ack receipt fails if its acknowledgement is forgotten", () =>
    Effect.gen(function*() {
      const { broker, consumer, cut, send } = yield* start({ type, ackReceipt: true })
      const outcomes: Array<string> = []
      broker.on("ACK", 1, TestBroker.drop)
      send("a1")
      const acknowledge = (message: Message<string>) =>
        Effect.match(consumer.ack(message), {
          onSuccess: () => outcomes.push("confirmed"),
          onFailure: ({ reason }) => outcomes.push(reason._tag)
        })
      yield* Effect.all([Effect.forkScoped(consumer.run(acknowledge)), after(500), cut])
      same(outcomes, ["ConnectionError", "confirmed"])
    }))
})

describe("a takeover", () => {
  it.effect("interrupts a handler that a cut has interrupted before", () =>
    Effect.gen(function*() {
      const { consumer, cut, log, send, slow, takeOver } = yield* start({ type: "failover" })
      send("a1")
      yield* Effect.all([Effect.forkScoped(consumer.run(slow)), after(1000), cut, cut, takeOver])
      same(log(), "+a1 !a1 +a1 !a1")
    }))

  it.effect("interrupts a spared handler whose consumer comes back as the standby", () =>
    Effect.gen(function*() {
      const { broker, consumer, cut, log, send, slow, takeOver } = yield* start({ type: "failover" })
      send("a1")
      yield* Effect.all([Effect.forkScoped(consumer.run(slow)), after(1000), cut])
      broker.on("SUBSCRIBE", 1, TestBroker.delay(4000))
      yield* Effect.all([cut, takeOver, after(2000, 4)])
      same(log(), "+a1 !a1 +a1 !a1")
    }))

  it.effect("doesn't use up the one interruption by a cut", () =>
    Effect.gen(function*() {
      const { consumer, cut, log, send, slow, takeOver } = yield* start({ type: "failover" })
      send("a1")
      yield* Effect.all([Effect.forkScoped(consumer.run(slow)), after(1000)])
      yield* Effect.forkScoped(Effect.scoped(Effect.andThen(takeOver, Effect.sleep(1000))))
      yield* Effect.all([after(5000, 20), cut, after(20_000, 20)])
      same(log(), "+a1 !a1 +a1 !a1 +a1 -a1")
    }))

  it.effect("interrupts a handler during its loop's drain", () =>
    Effect.gen(function*() {
      const { consumer, log, send, slow, takeOver } = yield* start({ type: "failover" })
      send("a1")
      const loop = yield* Effect.tap(Effect.forkScoped(consumer.run(slow, { drainTimeout: "1 minute" })), after(1000))
      yield* Effect.all([Effect.forkScoped(Fiber.interrupt(loop)), after(1000), takeOver])
      same([log(), loop.pollUnsafe() !== undefined], ["+a1 !a1", true])
    }))

  it.effect("interrupts a handler that runs on after its ack timeout", () =>
    Effect.gen(function*() {
      const { consumer, log, send, slow, takeOver } = yield* start({
        type: "failover",
        ackTimeout: 1000,
        nackDelay: 60_000
      })
      send("a1")
      yield* Effect.all([Effect.forkScoped(consumer.run(slow)), after(3000, 3), takeOver])
      same(log(), "+a1 !a1")
    }))

  for (const way of ["success", "ack", "deadLetter", "onFailure", "maxRedeliverCount"] as const) {
    it.effect(`leaves the message to the peer, despite a late ${way}`, () =>
      Effect.gen(function*() {
        const options = { type: "failover", nackDelay: 0, deadLetter: { maxRedeliverCount: 1 } } as const
        const { backlog, broker, consumer, send, takeOver } = yield* start(options)
        const errors: Array<string> = []
        const end = (message: Message<string>) =>
          way === "ack" || way === "deadLetter"
            ? Effect.catch(consumer[way](message), (error) => Effect.sync(() => errors.push(error.message)))
            : way === "success"
            ? Effect.void
            : Effect.fail("down")
        send("a1")
        yield* Effect.forkScoped(
          consumer.run((message) => Effect.uninterruptible(Effect.delay(Effect.suspend(() => end(message)), 5000)), {
            onFailure: () => way === "onFailure" ? "deadLetter" : "nack"
          })
        )
        yield* Effect.all([after(way === "maxRedeliverCount" ? 6000 : 1000, 6), takeOver, after(10_000, 10)])
        same([backlog(), broker.backlog(`${topicName}-s-DLQ`, "s")], [1, 0])
        same(errors.map((text) => text.includes("has started over")), way === "deadLetter" ? [true] : [])
      }))
  }

  it.effect("leaves the message to the peer, although its dead letter was on the way", () =>
    Effect.gen(function*() {
      const { backlog, broker, consumer, send, takeOver } = yield* start({ type: "failover", deadLetter: {} })
      broker.withholdReceipts()
      send("a1")
      yield* Effect.forkScoped(consumer.run(() => Effect.fail("bad"), { onFailure: () => "deadLetter" }))
      yield* Effect.all([after(1000, 4), takeOver, Effect.sync(() => broker.releaseReceipts()), after(1000, 4)])
      same(backlog(), 1)
    }))
})

it.effect("on Key_Shared a cut repeats no finished message of a half-done batch that mixes keys", () =>
  Effect.gen(function*() {
    const { backlog, consumer, cut, send, sendBatch } = yield* start({ type: "keyShared", nackDelay: "1 minute" })
    const { calls, handler } = script({ a1: 1 })
    sendBatch("a1", "b1")
    send("b2")
    yield* Effect.all([Effect.forkScoped(consumer.run(handler)), after(1000, 4), cut])
    same([calls, backlog()], [["a1!", "b1", "b2", "a1"], 0])
  }))

describe("on Exclusive", () => {
  it.effect("a consumer that is cut off stops at once, because another may take the subscription", () =>
    Effect.gen(function*() {
      const { broker, consumer, cut, log, send, slow } = yield* start({})
      send("a1", "a2", "b1")
      yield* Effect.andThen(Effect.forkScoped(consumer.run(slow)), after(1000))
      broker.on("SUBSCRIBE", "always", TestBroker.replyError("ConsumerBusy"))
      yield* Effect.andThen(cut, after(30_000, 6))
      same(log(), "+a1 !a1")
    }))

  it.effect("a handler goes on while its consumer subscribes again by itself, unless the broker refuses that", () =>
    Effect.gen(function*() {
      const { broker, consumer, log, send, slow } = yield* start({ nackDelay: 0 })
      const nackOne = Effect.andThen(Effect.flatMap(consumer.receive, consumer.nack), after(1000, 4))
      send("a1", "-1")
      yield* Effect.all([Effect.forkScoped(consumer.run(slow)), after(1000), nackOne])
      same(log(), "+a1")
      broker.on("SUBSCRIBE", "always", TestBroker.replyError("ConsumerBusy"))
      yield* nackOne
      same(log(), "+a1 !a1")
    }))

  it.effect("a batch that ends during an unload comes again with the later entries", () =>
    Effect.gen(function*() {
      const { backlog, broker, consumer, send, sendBatch } = yield* start({ nackDelay: 1000 })
      const { calls, handler } = script({ x1: 1 })
      sendBatch("a1", "x1")
      const slowly = (message: Message<string>) => Effect.delay(handler(message), message.key === "x" ? 1000 : 0)
      send("a2")
      yield* Effect.andThen(Effect.forkScoped(consumer.run(slowly)), after(2500, 5))
      broker.on("SUBSCRIBE", 1, TestBroker.delay(3000))
      broker.unload(topicName)
      yield* after(10_000, 20)
      same([calls.filter((call) => call[0] === "a").at(-1), backlog()], ["a2", 0])
    }))
})

describe.each(["exclusive", "failover", "keyShared"] as const)("a broker's crash on %s", (type) => {
  it.effect("takes no key back, although a hold hides the forgotten acknowledgements", () =>
    Effect.gen(function*() {
      const { broker, consumer, send } = yield* start({ type })
      const { calls, handler } = script({ x1: Infinity })
      const crash = prepareCrash(broker, topicName)
      send("x1", "a0")
      yield* Effect.andThen(Effect.forkScoped(consumer.run(handler)), after(500))
      broker.on("ACK", 1, TestBroker.drop)
      send("a1")
      yield* Effect.all([after(500), Effect.sync(crash), after(3000, 6)])
      same(calls.filter((call) => call[0] === "a"), ["a0", "a1", "a0", "a1"])
    }))
})

it.effect("a non-durable consumer repeats nothing after a hold, a stopped loop and a cut", () =>
  Effect.gen(function*() {
    const { broker, consumer, cut, send } = yield* start({ durable: false })
    const { calls, handler } = script({ x1: Infinity })
    send("x1", "a1")
    const loop = yield* Effect.tap(Effect.forkScoped(consumer.run(handler)), after(300))
    broker.on("ACK", 1, TestBroker.drop)
    send("a2")
    yield* Effect.all([after(300), Fiber.interrupt(loop), cut, Effect.forkScoped(consumer.run(handler)), after(300)])
    same(calls.filter((call) => call[0] === "a"), ["a1", "a2"])
  }))
