/** Chunks with a key on a compacted topic, which only a real broker's admin API shows. */
import { assert, describe } from "@effect/vitest"
import { Effect, Stream } from "effect"
import { inject } from "vitest"
import { Producer, PulsarAdmin, type PulsarError, Reader } from "../../src/index.ts"
import { compactTopic } from "../pulsar/compaction.ts"
import { clientsOf } from "../PulsarAdmin/real.ts"
import { tester, texts } from "../PulsarAdmin/suite.ts"
import { until } from "../support/eventually.ts"

const broker = inject("broker")

describe.skipIf("missing" in broker).concurrent("a chunked message with a key", () => {
  const test = tester(clientsOf("missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker))
  const large = "x".repeat(3000)

  for (const way of ["a request", "a threshold"]) {
    test(`is refused on a topic that ${way} compacts`, function*({ request, topics }, name) {
      const open = (topic: string) => Producer.make({ topic: texts(topic), sending: "chunk", maxMessageSize: 2000 })
      yield* topics.create(name, { partitions: 2 })
      const producer = yield* open(name)
      yield* producer.send("small", { key: "k" })
      const threshold = `${name.replace("://", "/")}/compactionThreshold`
      yield* way === "a request"
        ? compactTopic(topics, name)
        : Effect.andThen(request("POST", threshold, 1e9), until(request("GET", threshold), Boolean))
      const sends: ReadonlyArray<Effect.Effect<unknown, PulsarError.PulsarError>> = [
        producer.sendStream(Stream.make(Buffer.from(large)), { key: "k", length: large.length }),
        producer.send(large, { key: "k" }),
        producer.sendAll(["small", large], { key: "k" })
      ]
      for (const send of sends) assert.include((yield* Effect.flip(send)).message, "give an orderingKey")
      yield* producer.send("small", { key: "k" })
      yield* producer.send(large, { orderingKey: Buffer.from("k") })

      // The first large message waits for the answer, and keeps its place.
      const plain = yield* open(`${name}-plain`)
      yield* Effect.forEach([large, "small"], (value) => plain.send(value, { key: "k" }), { concurrency: 2 })
      const reader = yield* Reader.make({ topic: texts(`${name}-plain`), start: "earliest" })
      const stored = yield* Stream.runCollect(Stream.map(reader.messagesToEnd, ({ value }) => value))
      assert.deepStrictEqual(stored, [large, "small"])
    })
  }

  test("is sent if the admin API stays silent", function*(admin, name) {
    const make = Producer.make({ topic: texts(name), sending: "chunk", maxMessageSize: 2000, sendTimeout: "9 seconds" })
    const silent = { ...admin, isCompacted: () => Effect.never }
    yield* (yield* Effect.provideService(make, PulsarAdmin.PulsarAdmin, silent)).send(large, { key: "k" })
    assert.isAbove((yield* admin.topics.stats(name)).storageSize, large.length)
  })
})
