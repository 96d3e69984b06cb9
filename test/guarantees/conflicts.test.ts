/** Options that can't work together are refused at the start, by name. */
import { assert, describe } from "@effect/vitest"
import { Effect, type Scope } from "effect"
import {
  Auth,
  Codec,
  Consumer,
  MessageId,
  Producer,
  PulsarClient,
  type PulsarError,
  Reader,
  Topic
} from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { texts } from "./receivingWays.ts"
import { test } from "./support.ts"

type Start = Effect.Effect<unknown, PulsarError.PulsarError, PulsarClient.PulsarClient | Scope.Scope | Transport>

const topic = texts("t")
const consumer = (options: Partial<Consumer.Options<string>>) => Consumer.make({ topic, subscription: "s", ...options })
const reader = (options: Partial<Reader.Options<string>>) => Reader.make({ topic, start: "earliest", ...options })
const client = (options: object) => PulsarClient.make({ serviceUrl: "pulsar://a", ...options })

const noKey = () => Effect.die("no key is needed")
const decrypting = { encryption: { keys: { privateKey: noKey } } }
const ofPattern = { topic: Topic.matching("t.*", { codec: Codec.string }), durable: false }

/** The start that is refused, the words of its error, and the start that follows the error's advice. */
const conflicts: ReadonlyArray<readonly [refused: Start, words: RegExp, cured: Start]> = [
  [
    consumer({ ...decrypting, deadLetter: {} }),
    /encryption and deadLetter need deadLetter.encryption/,
    consumer({ ...decrypting, deadLetter: { encryption: { keyNames: ["k"], keys: { publicKey: noKey } } } })
  ],
  [consumer({ name: "a", consumerName: "b" }), /consumerName and name/, consumer({ name: "a", consumerName: "a" })],
  [
    consumer({ ...ofPattern, startAfter: new MessageId.MessageId(1n, 1n) }),
    /startAfter .* pattern/,
    consumer({ ...ofPattern, startAfter: MessageId.earliest })
  ],
  [
    consumer({ chunks: { cleanupInterval: false, maxIncompleteAge: "1 minute" } }),
    /chunks.maxIncompleteAge .* chunks.cleanupInterval/,
    consumer({ chunks: { maxIncompleteAge: "1 minute" } })
  ],
  [
    Producer.make({ topic: texts("non-persistent://public/default/t"), initialSubscription: "s" }),
    /initialSubscription .* non-persistent/,
    Producer.make({ topic, initialSubscription: "s" })
  ],
  [reader({ name: "a", readerName: "b" }), /readerName and name/, reader({ name: "a" })],
  [
    reader({ chunks: { onIncomplete: "deadLetter" } }),
    /onIncomplete .* a reader has no dead letters/,
    reader({ chunks: { onIncomplete: "ack" } })
  ],
  [
    client({ auth: Auth.tls, serviceUrl: "pulsar+ssl://a" }),
    /Auth.tls needs .*tls.cert/,
    client({ auth: Auth.tls, serviceUrl: "pulsar+ssl://a", tls: Effect.never })
  ],
  [
    client({ backoff: { initial: 10, min: 20, max: 100 } }),
    /backoff.initial and backoff.min/,
    client({ backoff: { min: 20, max: 100 } })
  ]
]

describe("options that conflict", () => {
  for (const [refused, words, cured] of conflicts) {
    test(words.source, function*({ broker }) {
      const inMemory = Effect.provideService(Transport, TestBroker.memoryTransport(broker))
      const { message, reason } = yield* Effect.flip(inMemory(refused))
      assert.strictEqual(reason._tag, "InvalidConfigError")
      assert.match(message, words)
      yield* inMemory(cured)
    })
  }
})

test("deadLetter.retryTopic: false means none, also on a non-durable subscription", function*({ broker }) {
  yield* consumer({ durable: false, deadLetter: { retryTopic: false } })
  // The second one is the topic on which the start tries the dead letters' subscription.
  assert.sameMembers(broker.topics().map((it) => it.split("/").at(-1)), ["t", "t-dead-letters-DLQ"])
})
