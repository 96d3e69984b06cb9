/** What a seek does about a read that the broker may have in flight. SeekCursor.broker.test.ts meets such reads on a real broker. */
import { assert, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Consumer, Producer, Reader } from "../../../../src/index.ts"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { topic } from "../../../support/memoryClient.ts"
import { numbered, program } from "../../../Warnings/support.ts"
import { test } from "../../overlapWorld.ts"

const cases = [
  { type: "exclusive", durable: false, taken: 2, commands: "SEEK SUBSCRIBE CLOSE_CONSUMER SUBSCRIBE", warns: false },
  { type: "exclusive", durable: false, taken: 10, commands: "SEEK SUBSCRIBE", warns: false },
  { type: "exclusive", durable: true, taken: 2, commands: "SEEK SUBSCRIBE", warns: false },
  {
    type: "shared",
    durable: false,
    taken: 2,
    commands: "SEEK SUBSCRIBE CLOSE_CONSUMER SUBSCRIBE SEEK SUBSCRIBE",
    warns: true
  },
  { type: "shared", durable: false, taken: 10, commands: "SEEK SUBSCRIBE", warns: false }
] as const

for (const { commands, durable, taken, type, warns } of cases) {
  it.effect(
    `a seek after ${taken} of 10 messages sends ${commands} before any permit (${type}, durable: ${durable})`,
    program(function*(log, broker) {
      yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbered(10))
      const consumer = yield* Consumer.make({
        topic,
        subscription: "s",
        type,
        durable,
        initialPosition: "earliest",
        receiverQueueSize: 2
      })
      const [first] = yield* Effect.replicateEffect(consumer.receive, taken)
      yield* consumer.seek(first.messageId)
      const rest = yield* Effect.replicateEffect(consumer.receive, 9)
      assert.deepStrictEqual(rest.map(({ value }) => value), numbered(10).slice(1))
      const sent = broker.commands.map(({ type }) => type).filter((it) => /SEEK|SUBSCRIBE|CLOSE_CONSUMER|FLOW/.test(it))
      assert.strictEqual(/SEEK.*?(?= FLOW)/.exec(sent.join(" "))?.[0], commands)
      assert.deepStrictEqual(log.codes(), warns ? ["position_unconfirmed"] : [])
    })
  )
}

test("the pause before a new cursor begins when the broker has answered the close", function*({ broker }) {
  yield* (yield* Producer.make({ topic, batching: false })).sendAll(numbered(10))
  const reader = yield* Reader.make({ topic, start: "earliest", receiverQueueSize: 2 })
  broker.on("CLOSE_CONSUMER", 1, TestBroker.delay("1 second"))
  const seeking = yield* Effect.forkChild(reader.seek((yield* reader.readNext).messageId))
  yield* Effect.sleep(990)
  assert.strictEqual(broker.commands.at(-1)!.type, "CLOSE_CONSUMER")
  yield* Fiber.join(seeking)
  assert.strictEqual((yield* reader.readNext).value, "m1")
})
