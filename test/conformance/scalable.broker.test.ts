/**
 * The classic names of scalable topics on a real broker. `npm run verify -- brokers` has one that is new enough.
 */
import { Effect } from "effect"
import { assert, describe, inject } from "vitest"
import { Codec, Producer, Topic } from "../../src/index.ts"
import { ofPulsar } from "./broker.ts"
import { migrations } from "./migrations.ts"
import { isBefore, testOn, textTopic, topicName } from "./support.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("a real Pulsar", () => {
  if ("missing" in given) return
  migrations("scalable topics", () => ({ ...ofPulsar(given.serviceUrl, given.adminUrl), adminUrl: given.adminUrl }))

  testOn(() => ofPulsar(given.serviceUrl, given.adminUrl))(
    "before Pulsar 5 a topic:// name fails at once, and other producers keep their connection",
    () =>
      Effect.gen(function*() {
        const other = yield* Producer.make({ topic: textTopic() })
        const before = yield* other.connection.state
        const topic = Topic.make(topicName().replace("persistent:", "topic:"), { codec: Codec.string })
        const make = Effect.timeout(Effect.scoped(Producer.make({ topic })), "15 seconds")
        if (yield* isBefore("5.0")) assert.include((yield* Effect.flip(make)).message, "need Pulsar 5")
        else yield* make
        yield* other.send("still")
        assert.deepStrictEqual(yield* other.connection.state, before)
      })
  )
})
