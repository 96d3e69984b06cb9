import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { Continuity, type Verdict } from "../../../../src/Consumer/session/position/continuity.ts"
import { Codec, Consumer, MessageId, TableView, Topic } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"

/** Parses `ledger:entry` into an id with unsigned fields, as on the wire. */
const id = (text: string) => {
  const [ledgerId, entryId] = text.split(":").map((part) => BigInt.asUintN(64, BigInt(part)))
  return new MessageId.MessageId(ledgerId, entryId)
}

interface Return {
  readonly last: string
  readonly mark: string
  readonly from?: string
  readonly isLastCompacted?: boolean
  readonly closedOn?: "this broker" | "another broker"
}

/** The session began at 7:1 and got entries up to 7:9. The broker has confirmed 7:2 to 7:4, and 7:6. */
const verdictOf = (isReader: boolean, { closedOn, from, last, mark, isLastCompacted = false }: Return) => {
  const continuity = new Continuity({ durable: !isReader, isReader })
  const subscribed = { from: undefined, isLastCompacted, broker: "this broker" }
  continuity.onSubscribed({ ...subscribed, answer: { last: id("7:3"), mark: id("7:1") } })
  continuity.onReached(id("7:9"))
  continuity.onConfirmed(undefined, ["7:2", "7:3", "7:4", "7:6"].map(id))
  if (closedOn !== undefined) continuity.onClosed(closedOn)
  const answer = { last: id(last), mark: id(mark) }
  return continuity.onSubscribed({ ...subscribed, answer, from: from === undefined ? undefined : id(from) })
}

describe("the verdict on a new subscription", () => {
  it.each<[string, Return, Verdict]>([
    ["a lost connection", { last: "7:9", mark: "7:4" }, "same"],
    ["a move to another broker", { last: "8:0", mark: "7:4", closedOn: "another broker" }, "same"],
    ["a trimmed topic", { last: "-1:-1", mark: "8:-1" }, "same"],
    ["a close on the same broker", { last: "7:9", mark: "7:4", closedOn: "this broker" }, "maybeReset"],
    ["a mark-delete position before a confirmed entry", { last: "7:9", mark: "7:3" }, "reset"],
    ["a reset on a wholly trimmed topic", { last: "-1:-1", mark: "7:-1" }, "reset"],
    ["compacted last messages", { last: "7:5", mark: "7:4", isLastCompacted: true }, "maybeReset"],
    ["a terminated topic that names no last message", { last: "-1:-1", mark: "7:4" }, "maybeReset"],
    ["a topic that ends earlier", { last: "7:8", mark: "7:4" }, "otherTopic"],
    ["an empty topic in an earlier ledger", { last: "-1:-1", mark: "3:-1" }, "otherTopic"]
  ])(
    "judges a durable consumer's resubscribe after %s",
    (_, given, verdict) => assert.strictEqual(verdictOf(false, given), verdict)
  )

  it.each<[string, Return, Verdict]>([
    ["a lost connection", { from: "7:6", last: "7:9", mark: "7:5" }, "same"],
    ["going back to a ledger's start", { from: "7:0", last: "7:9", mark: "5:20" }, "same"],
    ["compacted last messages", { from: "7:10", last: "7:5", mark: "7:9", isLastCompacted: true }, "same"],
    ["a trimmed topic", { from: "7:10", last: "-1:-1", mark: "8:-1" }, "trimmed"],
    ["a terminated topic that names no last message", { from: "7:6", last: "-1:-1", mark: "7:5" }, "same"],
    ["a topic that ends earlier", { from: "7:10", last: "3:4", mark: "3:4" }, "otherTopic"],
    [
      "a compacted topic that ends earlier",
      { from: "7:10", last: "3:4", mark: "3:4", isLastCompacted: true },
      "otherTopic"
    ],
    ["a longer topic without its ledger", { from: "7:10", last: "9:4", mark: "3:4" }, "otherTopic"]
  ])(
    "judges a reader's resubscribe after %s",
    (_, given, verdict) => assert.strictEqual(verdictOf(true, given), verdict)
  )
})

describe("GET_LAST_MESSAGE_ID after a subscribe", () => {
  const topic = Topic.make("t", { codec: Codec.string })

  it.effect("a reconnect sends one GET_LAST_MESSAGE_ID and no SEEK, for a consumer and a table view", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.publishRaw("t", { partitionKey: "a" }, "1")
      const consumer = yield* Consumer.make({ topic, subscription: "s", initialPosition: "earliest" })
      yield* consumer.receive
      yield* TableView.make({ topic })
      broker.dropConnections()
      broker.clearLog()
      yield* TestClock.adjust("500 millis")
      const count = (wanted: string) => broker.commands.filter(({ type }) => type === wanted).length
      assert.deepStrictEqual(["SUBSCRIBE", "GET_LAST_MESSAGE_ID", "SEEK"].map(count), [2, 2, 0])
    }).pipe(Effect.provide(TestBroker.layer())))

  it.effect("a consumer starts although the broker never answers GET_LAST_MESSAGE_ID", () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.TestBroker
      broker.publishRaw("t", {}, "1")
      broker.on("GET_LAST_MESSAGE_ID", "always", TestBroker.drop)
      const making = yield* Effect.forkChild(Consumer.make({ topic, subscription: "s", initialPosition: "earliest" }))
      yield* TestClock.adjust("6 seconds")
      assert.strictEqual((yield* (yield* Fiber.join(making)).receive).value, "1")
    }).pipe(Effect.provide(TestBroker.layer())))
})

it("a subscription is back at the start also if it stood at an empty ledger", () => {
  const last = id("1:5")
  const continuity = new Continuity({ durable: true, isReader: false })
  continuity.onAnswer({ last, mark: id("2:-1") })
  const verdicts = [id("1:-1"), last, id("2:-1")].map((mark) => continuity.isBackAtStart({ last, mark }))
  assert.deepStrictEqual(verdicts, [true, false, false])
})
