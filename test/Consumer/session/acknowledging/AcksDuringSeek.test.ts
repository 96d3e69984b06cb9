/** An acknowledgement that follows a SEEK on the wire would apply to the new position, and hide a message that must come again. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { commandsOf, receive, rest, settle, stage } from "../../../support/consuming.ts"
import { topicName } from "../../../support/memoryClient.ts"

/** Acknowledges two messages after the broker has received the SEEK. */
const ackDuringSeek = Effect.fnUntraced(function*(onSeek: TestBroker.Action) {
  const { broker, consume, plain } = yield* stage()
  const consumer = yield* consume()
  for (const value of ["a", "b"]) plain(value)
  const messages = yield* receive(consumer, 2)
  broker.on("SEEK", 1, onSeek)
  const seek = yield* Effect.forkChild(Effect.result(consumer.seek("earliest")), { startImmediately: true })
  yield* settle
  assert.lengthOf(commandsOf(broker, "SEEK"), 1)
  yield* consumer.ackAll(messages)
  yield* TestClock.adjust("2 seconds")
  assert.isEmpty(commandsOf(broker, "ACK"))
  yield* TestClock.adjust("40 seconds")
  return { broker, consumer, outcome: (yield* Fiber.join(seek))._tag }
})

it.effect("an acknowledgement waits for the answer to a SEEK, and a success drops it", () =>
  Effect.gen(function*() {
    const { broker, consumer, outcome } = yield* ackDuringSeek(TestBroker.delay("3 seconds"))
    assert.strictEqual(outcome, "Success")
    assert.isEmpty(commandsOf(broker, "ACK"))
    assert.deepStrictEqual(yield* rest(consumer), ["a", "b"])
  }))

it.effect("an acknowledgement goes out when the seek has timed out", () =>
  Effect.gen(function*() {
    const { broker, outcome } = yield* ackDuringSeek(TestBroker.drop)
    assert.strictEqual(outcome, "Failure")
    assert.strictEqual(broker.backlog(topicName, "s"), 0)
  }))
