/** The dead letter policy: topic names, limits, and the properties of dead letters and retry messages. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Deferred, Effect, Scope } from "effect"
import * as DeadLetter from "../../../src/Consumer/deadLetter/policy.ts"
import { LetterWriter, maxLetterBytes, maxLetters } from "../../../src/Consumer/deadLetter/writer.ts"
import { DeliveredEntry } from "../../../src/Consumer/messages/deliveredEntry.ts"
import { IncompleteMessage, Message } from "../../../src/Message.ts"
import { type MessageMetadataInput, pulsar } from "../../../src/Protocol/PulsarApiGenerated.js"
import type { Event } from "../../../src/Telemetry.ts"
import { stage } from "../../support/consuming.ts"
import { topicName } from "../../support/memoryClient.ts"
import { recordingSession } from "../../support/recordingSession.ts"

const source: DeadLetter.Source = {
  topics: [topicName],
  isConsumed: (topic) => topic === topicName,
  subscription: "s",
  durable: true
}

const policyOf = (options: DeadLetter.DeadLetterOptions, of: Partial<DeadLetter.Source> = {}): DeadLetter.Policy => {
  const policy = DeadLetter.resolve(options, { ...source, ...of })
  if (policy._tag === "Failure") throw new Error(policy.failure)
  return policy.success
}

const { session } = recordingSession(`${topicName}-partition-3`)

const receivedOf = (metadata: ReadonlyArray<Partial<MessageMetadataInput>>, more: object = {}) =>
  new DeliveredEntry(session, {
    entries: metadata.map((_, i) => ({ ledgerId: 7n, entryId: BigInt(i) })),
    metadata: metadata.map((one) =>
      pulsar.proto.MessageMetadata.decode(
        pulsar.proto.MessageMetadata.encode({ producerName: "p", sequenceId: 0, publishTime: 1, ...one }).finish()
      )
    ),
    redeliveryCount: 0,
    batchSize: 0,
    ...more
  })

const messageOf = (properties: Record<string, string>, metadata: Partial<MessageMetadataInput> = {}) =>
  new Message<never>(
    receivedOf([{ ...metadata, properties: Object.entries(properties).map(([key, value]) => ({ key, value })) }]),
    -1,
    new Uint8Array(0),
    undefined,
    -1,
    0
  )

describe("the deadLetter option", () => {
  it("the default topics end in -DLQ and -RETRY, as in the Java client", () => {
    const policy = policyOf({ maxRedeliverCount: 3, retryTopic: true })
    assert.strictEqual(policy.topic, `${topicName}-s-DLQ`)
    assert.strictEqual(policy.retryTopic, `${topicName}-s-RETRY`)
    assert.strictEqual(policyOf({ topic: "d" }).topic, "persistent://public/default/d")
    assert.strictEqual(policyOf({ topic: "d" }).retryTopic, undefined)
    assert.strictEqual(policyOf({ maxRedeliverCount: 1, retryTopic: "a/b/c" }).retryTopic, "persistent://a/b/c")
  })

  const wrong: ReadonlyArray<readonly [DeadLetter.DeadLetterOptions, Partial<DeadLetter.Source>, string]> = [
    [{ maxRedeliverCount: 1, retryTopic: true }, { durable: false }, "needs a durable subscription"],
    [{ topic: "a/b" }, {}, "is not a topic name"],
    [{ topic: "non-persistent://a/b/c" }, {}, "must be a persistent topic"],
    [{}, { topics: ["non-persistent://a/b/c"] }, "must be a persistent topic"],
    [{ topic: topicName }, {}, "is consumed itself"],
    [{ maxRedeliverCount: 1, retryTopic: "t" }, {}, "is consumed itself"],
    [{ maxRedeliverCount: 1, topic: "x", retryTopic: "x" }, {}, "are the same"]
  ]
  for (const [options, of, text] of wrong) {
    it(`deadLetter refuses ${JSON.stringify(options)}: ${text}`, () => {
      const policy = DeadLetter.resolve(options, { ...source, ...of })
      assert.include(policy._tag === "Failure" ? policy.failure : "", text)
    })
  }

  it.effect("conflicting dead letter options fail with an InvalidConfigError that names the remedy", () =>
    Effect.gen(function*() {
      const { consume } = yield* stage()
      for (
        const [options, text] of [
          [{ onUndecodable: "deadLetter" }, "onUndecodable is \"deadLetter\", which needs the option deadLetter"],
          [{ chunks: { onIncomplete: "deadLetter" } }, "chunks.onIncomplete is \"deadLetter\", which needs"],
          [
            { type: "shared", receiverQueueSize: 0, deadLetter: { maxRedeliverCount: 1, retryTopic: true } },
            "receiverQueueSize is 0, and the retry topic"
          ]
        ] as const
      ) {
        const error = yield* Effect.flip(consume(options))
        assert.strictEqual(error.reason._tag, "InvalidConfigError")
        assert.include(error.message, text)
      }
    }))

  it("a message is exhausted after maxRedeliverCount + 1 deliveries, and never without that option", () => {
    const counts = [0, 1, 2, 3, 4]
    assert.deepStrictEqual(
      counts.filter((count) => DeadLetter.isExhausted(policyOf({ maxRedeliverCount: 2 }), count)),
      [2, 3, 4]
    )
    assert.deepStrictEqual(counts.filter((count) => DeadLetter.isExhausted(policyOf({}), count)), [])
  })
})

describe("the properties of dead letters and retry messages", () => {
  it("a dead letter names its origin, and a retry message keeps its first origin", () => {
    const policy = policyOf({})
    assert.deepStrictEqual(DeadLetter.deadLetter(policy, messageOf({ a: "b" })).properties, {
      a: "b",
      REAL_TOPIC: topicName,
      REAL_SUBSCRIPTION: "s",
      ORIGIN_MESSAGE_ID: "7:0:3",
      ORIGIN_MESSAGE_IDY_TIME: "7:0:3"
    })
    const own = {
      REAL_TOPIC: "first",
      REAL_SUBSCRIPTION: "x",
      ORIGIN_MESSAGE_ID: "1:1:-1",
      ORIGIN_MESSAGE_IDY_TIME: "1"
    }
    assert.deepStrictEqual(DeadLetter.deadLetter({ ...policy, retryTopic: topicName }, messageOf(own)).properties, own)
  })

  it("a dead letter keeps a property called __proto__", () => {
    const { properties } = DeadLetter.deadLetter(policyOf({}), messageOf(JSON.parse(`{"__proto__":"x"}`)))
    assert.strictEqual(Object.getOwnPropertyDescriptor(properties, "__proto__")?.value, "x")
  })

  it("RECONSUMETIMES counts retries up to maxRedeliverCount, and an invalid value resets the count", () => {
    const policy = { ...policyOf({ maxRedeliverCount: 2, retryTopic: true }), retryTopic: topicName }
    const of = (before: string | undefined) => {
      const message = messageOf(before === undefined ? {} : { RECONSUMETIMES: before })
      const { isDead, letter, times } = DeadLetter.retryLetter(policy, message, 1500, {
        RECONSUMETIMES: "9",
        more: "x"
      })
      assert.strictEqual(letter.properties["RECONSUMETIMES"], String(times))
      assert.strictEqual(letter.properties["DELAY_TIME"], "1500")
      assert.strictEqual(letter.properties["more"], "x")
      return [times, isDead]
    }
    assert.deepStrictEqual([undefined, "1", "2", "7"].map(of), [[1, false], [2, false], [3, true], [8, true]])
    assert.deepStrictEqual(["", "x", "-3", "1.5", "1e400"].map(of), Array.from({ length: 5 }, () => [1, false]))
  })

  it("sentWith restores the original fields, so a resent message starts with no retries", () => {
    const policy = policyOf({ maxRedeliverCount: 1, retryTopic: true })
    const key = { partitionKey: "AQI=", partitionKeyB64Encoded: true }
    const { letter } = DeadLetter.retryLetter(policy, messageOf({ a: "b", RECONSUMETIMES: "1" }, key), 1500)
    const again = DeadLetter.sentWith(messageOf(letter.properties, { ...key, eventTime: 7 }))
    assert.deepStrictEqual(
      { ...again, key: [...again.key as Uint8Array] },
      { key: [1, 2], orderingKey: undefined, eventTime: 7, properties: { a: "b" } }
    )
    assert.isFalse(DeadLetter.retryLetter(policy, messageOf(again.properties), 0).isDead)
  })

  it("the dead letter of an incomplete message lists its reason and its received chunks", () => {
    const ids = [0, 1, 2, 5, 7, 8]
    const message = new IncompleteMessage(
      receivedOf(ids.map((chunkId) => ({ chunkId, compression: pulsar.proto.CompressionType.ZSTD })), {
        chunk: { uuid: "u", numChunks: 9, receivedChunks: 6, complete: false, reason: "expired" }
      }),
      -1,
      new Uint8Array(0),
      undefined,
      -1,
      0
    )
    const { properties } = DeadLetter.deadLetter(policyOf({}), message)
    assert.deepInclude(properties, {
      ORIGIN_MESSAGE_ID: "7:0:3;7:5:3",
      INCOMPLETE_REASON: "expired",
      INCOMPLETE_UUID: "u",
      INCOMPLETE_RECEIVED_CHUNKS: "6",
      INCOMPLETE_NUM_CHUNKS: "9",
      INCOMPLETE_CHUNK_IDS: "0-2,5,7-8",
      INCOMPLETE_COMPRESSION: "zstd"
    })
  })
})

describe("dead letters in flight", () => {
  const lettersWith = Effect.fnUntraced(function*(send: Effect.Effect<void>) {
    const scope = yield* Scope.make()
    const events: Array<Event> = []
    const letters = new LetterWriter({
      policy: policyOf({ maxRedeliverCount: 1 }),
      clock: yield* Clock.Clock,
      backoff: { initialMillis: 100, maxMillis: 1000 },
      emit: (event) => void events.push(event),
      runFork: Effect.runForkWith(yield* Effect.context<never>()),
      scope,
      isShared: false,
      isRetryUnsubscribed: () => false,
      needsSchema: false,
      schemaFor: () => undefined,
      produce: () => () => Effect.succeed({ sendStream: () => Effect.die("unused"), send: () => send })
    })
    return { letters, events }
  })

  const sized = (size: number) =>
    new Message<never>(
      receivedOf([{}], { entries: [{ ledgerId: 7n, entryId: BigInt(count++) }], redeliveryCount: 1 }),
      -1,
      new Uint8Array(size),
      undefined,
      -1,
      0
    )
  let count = 0

  it.effect("dead letters in flight are limited by count and bytes, but a single one may be larger", () =>
    Effect.gen(function*() {
      const many = yield* lettersWith(Effect.never)
      const taken = Array.from({ length: maxLetters + 5 }, () => many.letters.deadLetterIfExhausted(sized(1)))
      assert.strictEqual(taken.filter((isTaken) => isTaken).length, maxLetters)
      assert.strictEqual(many.events.length, 5)
      const large = yield* lettersWith(Effect.never)
      assert.isTrue(large.letters.deadLetterIfExhausted(sized(maxLetterBytes + 1)))
      assert.isFalse(large.letters.deadLetterIfExhausted(sized(1)))
      const released = yield* Deferred.make<void>()
      const two = yield* lettersWith(Deferred.await(released))
      const half = maxLetterBytes / 2
      assert.deepStrictEqual([half, half, 1].map((size) => two.letters.deadLetterIfExhausted(sized(size))), [
        true,
        true,
        false
      ])
      yield* Deferred.succeed(released, undefined)
      yield* two.letters.awaitWrites
      assert.isTrue(two.letters.deadLetterIfExhausted(sized(half)))
    }))

  it.effect("a message on its last delivery is kept only until it is acknowledged", () =>
    Effect.gen(function*() {
      const { letters } = yield* lettersWith(Effect.void)
      const messages = Array.from({ length: 1000 }, () => sized(1))
      for (const message of messages) {
        const { outstanding } = message.received.session
        letters.onDelivered(message)
        assert.strictEqual(outstanding.find(message.messageId)[0].message, message)
        message.received.ack(-1)
        assert.isEmpty(outstanding.all)
      }
    }))
})
