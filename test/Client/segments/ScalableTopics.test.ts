/**
 * The scalable topic lookup, against a broker that is scripted to respond as Pulsar 5 does, or not at all.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Fiber, Stream } from "effect"
import { TestClock } from "effect/testing"
import { PulsarClient, Reader } from "../../../src/index.ts"
import { CommandType } from "../../../src/Protocol/frame.ts"
import { pulsar } from "../../../src/Protocol/PulsarApiGenerated.js"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { commandsOf, settle, stageOf } from "../../support/consuming.ts"
import { clientOf, topic, topicName } from "../../support/memoryClient.ts"

const layouts = {
  classic: { dag: { segments: [{ legacyTopicName: topicName }] } },
  migrated: { dag: { segments: [{ legacyTopicName: topicName }, {}] } },
  refused: { error: pulsar.proto.ServerError.AuthorizationError, message: "not authorized" }
}

const answer = (layout: (typeof layouts)[keyof typeof layouts]) =>
  TestBroker.reply(({ command }) => ({
    type: CommandType.SCALABLE_TOPIC_UPDATE,
    scalableTopicUpdate: { sessionId: command.scalableTopicLookup!.sessionId, ...layout }
  }))

/** Starts a broker that poses as Pulsar 5, with a topic that holds the message "a". */
const onPulsar5 = Effect.fnUntraced(function*(layout: keyof typeof layouts) {
  const broker = yield* TestBroker.make({ transport: "memory" })
  const featureFlags = { supportsScalableTopics: true }
  const connected = { serverVersion: "Pulsar Server5.0.1", protocolVersion: 21, featureFlags }
  broker.on("CONNECT", "always", TestBroker.reply(() => ({ type: CommandType.CONNECTED, connected })))
  broker.on("SCALABLE_TOPIC_CLOSE", "always", TestBroker.drop)
  const forgetAnswer = broker.on("SCALABLE_TOPIC_LOOKUP", "always", answer(layouts[layout]))
  const client = yield* clientOf([broker])
  const { consume, plain } = stageOf(broker, client)
  plain("a")
  const run = Effect.flatMap(consume(), (consumer) => consumer.run(() => Effect.void))
  const read = Reader.make({ topic, start: "earliest" }).pipe(
    Effect.flatMap((reader) => Stream.runCount(reader.messagesToEnd)),
    Effect.provideService(PulsarClient.PulsarClient, client)
  )
  return { broker, forgetAnswer, read, run }
})

const inTime = Effect.fnUntraced(function*<A, E, R>(effect: Effect.Effect<A, E, R>) {
  const fiber = yield* Effect.forkChild(effect)
  for (let i = 0; i < 45 && fiber.pollUnsafe() === undefined; i++) yield* Effect.andThen(settle, TestClock.adjust(1000))
  assert.isDefined(fiber.pollUnsafe())
  return yield* Fiber.join(fiber)
})

describe("the end of a topic on Pulsar 5", () => {
  it.effect("reading a classic topic to its end succeeds, and each scalable topic lookup uses the classic name and is closed", () =>
    Effect.gen(function*() {
      const { broker, read, run } = yield* onPulsar5("classic")
      assert.strictEqual(yield* inTime(read), 1)
      broker.terminate(topicName)
      yield* inTime(run)
      yield* settle
      const asked = broker.commands.flatMap(({ command }) => command.scalableTopicLookup ?? [])
      assert.isNotEmpty(asked)
      for (const one of asked) assert.deepStrictEqual([one.topic, one.createIfMissing], [topicName, false])
      assert.lengthOf(commandsOf(broker, "SCALABLE_TOPIC_CLOSE"), asked.length)
    }))

  it.effect("reaching the end of a migrated topic fails with the scalable topic's name", () =>
    Effect.gen(function*() {
      const { broker, read, run } = yield* onPulsar5("migrated")
      broker.terminate(topicName)
      for (const ending of [read, run]) {
        assert.include((yield* inTime(Effect.flip(ending))).message, "new messages go to topic://public/default/t;")
      }
    }))

  it.effect("a rejected scalable topic lookup fails a consumer or reader only if the topic is terminated", () =>
    Effect.gen(function*() {
      const { broker, read, run } = yield* onPulsar5("refused")
      assert.strictEqual(yield* inTime(read), 1)
      broker.terminate(topicName)
      for (const ending of [read, run]) {
        assert.include((yield* inTime(Effect.flip(ending))).message, "grant the role the whole topic")
      }
    }))

  for (const [title, fault] of [["lost", TestBroker.closeSocket], ["unanswered", TestBroker.drop]] as const) {
    it.effect(`the scalable topic lookup at a topic's end is retried when it is ${title}`, () =>
      Effect.gen(function*() {
        const { broker, forgetAnswer, run } = yield* onPulsar5("migrated")
        forgetAnswer()
        broker.on("SCALABLE_TOPIC_LOOKUP", 1, fault)
        broker.on("SCALABLE_TOPIC_LOOKUP", "always", answer(layouts.migrated))
        broker.terminate(topicName)
        assert.include((yield* inTime(Effect.flip(run))).message, "was migrated, and")
      }))
  }
})
