/**
 * The cases in which versions of Pulsar differ, and that need a real broker. Each test holds on every supported version.
 */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { inject } from "vitest"
import { brokerPattern } from "../../src/Consumer/brokerPattern.ts"
import { Codec, Consumer, Producer, PulsarClient, Topic } from "../../src/index.ts"
import { admin } from "../pulsar/admin.ts"
import { ofPulsar } from "./broker.ts"
import { refused } from "./refusals.ts"
import { bytesTopic, isBefore, noise, testOn } from "./support.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("versions of Pulsar", () => {
  if ("missing" in given) return
  const test = testOn(() => ofPulsar(given.serviceUrl, given.adminUrl))
  const api = admin(given.adminUrl)
  const newNamespace = Effect.promise(async () => {
    const namespace = `public/versions-${randomUUID()}`
    await api.createNamespace(namespace)
    return namespace
  })

  test("with deduplication a chunked message arrives, or its send fails", (broker) =>
    Effect.gen(function*() {
      const topic = bytesTopic()
      const consumer = yield* Consumer.make({ topic, subscription: "s" })
      yield* Effect.promise(() => broker.deduplicate(topic.name))
      const producer = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: 1000 })
      const sends = [
        [1500, producer.send(noise(1500))],
        [4500, producer.send(noise(4500), { sequenceId: 10 })],
        [2500, producer.sendStream(Stream.make(noise(2500)), { length: 2500 })]
      ] as const
      for (const [size, send] of sends) {
        if (yield* isBefore("3.0.2")) yield* refused(send, "deduplication dropped chunks")
        else assert.lengthOf((yield* Effect.andThen(send, consumer.receive)).value, size)
      }
      yield* producer.send(noise(7))
      assert.lengthOf((yield* consumer.receive).value, 7)
    }))

  test("a namespace that requires encryption refuses a plain producer at once", () =>
    Effect.gen(function*() {
      const namespace = yield* newNamespace
      yield* Effect.promise(() => api.request("POST", `namespaces/${namespace}/encryptionRequired`, true))
      yield* refused(
        Producer.make({ topic: Topic.make(`${namespace}/t`, { codec: Codec.string }) }),
        "option encryption"
      )
    }))

  test("a pattern matches no system topic, and a long pattern with character classes and quantifiers works", (broker) =>
    Effect.gen(function*() {
      const namespace = yield* newNamespace
      const [wanted, other] = [`orders-2024.${"x".repeat(60)}`, "other"].map((name) =>
        `persistent://${namespace}/${name}`
      )
      yield* Effect.promise(() => Promise.all([api.createPartitionedTopic(wanted, 1), api.createTopic(other)]))
      const topicsOf = Effect.fnUntraced(function*(pattern: string) {
        const topic = Topic.matching(`${namespace}/${pattern}`, { codec: Codec.string })
        const consumer = yield* Consumer.make({ topic, subscription: "s" })
        return (yield* consumer.lastMessageIds).map(({ topic }) => topic).toSorted()
      }, Effect.scoped)
      const pattern = `\\w+-\\d{4}[\\w.-]${"x".repeat(60)}`
      assert.deepStrictEqual(yield* topicsOf(pattern), [`${wanted}-partition-0`])
      assert.deepStrictEqual(yield* topicsOf(".*"), [`${wanted}-partition-0`, other])
      // Neither an old broker nor the REST API filters the list.
      if (broker.clientUrl.startsWith("http") || (yield* isBefore("2.11"))) return
      const { lookup } = (yield* PulsarClient.PulsarClient).internals
      const { topics } = yield* lookup.topics({ namespace, isPersistent: true, expression: brokerPattern(pattern) })
      assert.deepStrictEqual(topics, [`${wanted}-partition-0`])
    }))
})
