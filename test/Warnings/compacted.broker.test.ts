/** The producer's warning of chunks on a compacted topic, which only a real broker's admin API shows. */
import { assert, describe } from "@effect/vitest"
import { Effect } from "effect"
import { inject } from "vitest"
import { Producer } from "../../src/index.ts"
import { compactTopic } from "../pulsar/compaction.ts"
import { clientsOf } from "../PulsarAdmin/real.ts"
import { tester, texts } from "../PulsarAdmin/suite.ts"
import { until } from "../support/eventually.ts"
import { logs } from "../support/logs.ts"

const broker = inject("broker")

describe.skipIf("missing" in broker).concurrent("chunks_on_compacted", () => {
  const test = tester(clientsOf("missing" in broker ? { adminUrl: "", serviceUrl: "" } : broker))
  const large = "x".repeat(3000)

  for (const way of ["a request", "a threshold"]) {
    test(`comes once, for chunks with a key on a topic that ${way} compacts`, function*({ request, topics }, name) {
      const { lines, within } = logs()
      const warnings = () => lines.filter((line) => line.includes("the topic is compacted"))
      const open = (topic: string) =>
        within(Producer.make({ topic: texts(topic), sending: "chunk", maxMessageSize: 2000 }))
      yield* topics.create(name, { partitions: 2 })
      const producer = yield* open(name)
      yield* producer.send("small", { key: "k" })
      const threshold = `${name.replace("://", "/")}/compactionThreshold`
      yield* way === "a request"
        ? compactTopic(topics, name)
        : Effect.andThen(request("POST", threshold, 1e9), until(request("GET", threshold), Boolean))
      yield* producer.send("small", { key: "k" })
      yield* producer.send(large)
      yield* (yield* open(`${name}-plain`)).send(large, { key: "k" })
      yield* topics.stats(name)
      assert.isEmpty(warnings())

      yield* producer.sendAll([large, large], { key: "k" })
      yield* until(Effect.sync(warnings), ({ length }) => length > 0)
      yield* topics.stats(name)
      assert.deepStrictEqual(warnings().map((line) => line.split(" ")[1]), [`${name}:`])
    })
  }
})
