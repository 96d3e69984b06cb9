/** A few histories on the broker of the run. `npm run verify -- differential` plays a hundred. */
import { afterAll, assert, beforeAll, describe, it } from "@effect/vitest"
import { inject } from "vitest"
import { makeHistory, type Send, type Step } from "./history.ts"
import { type Bench, startBench } from "./run.ts"

const given = inject("broker")

describe.skipIf("missing" in given)("beside the Java client", () => {
  if ("missing" in given) return
  let bench: Bench
  beforeAll(async () => void (bench = await startBench(given)), 300_000)
  afterAll(() => bench?.close())

  it.concurrent.for([96, 100, 158])(
    "random history %i gives the same results in both clients, apart from the known differences",
    async (seed) => {
      const { compared, trace, unexplained } = await bench.play(makeHistory(seed))
      assert.deepStrictEqual(unexplained, [], trace.join("\n"))
      assert.isAbove(compared, 50)
    }
  )

  it.concurrent("a view warns if it keeps a key whose tombstone was compacted after a trim in an outage", async () => {
    const send = (...messages: Send["messages"]): Step => ({
      _tag: "send",
      sends: [{ by: "java", shape: "plain", isEncrypted: false, where: 0, messages }]
    })
    const { explained, trace, unexplained } = await bench.play({
      seed: 0,
      setup: {
        partitions: 0,
        type: "failover",
        isCumulative: false,
        batchIndexAck: false,
        queueSize: 1000,
        readCompacted: false
      },
      steps: [
        send({ key: 1, value: "text" }),
        { _tag: "take", count: 2 },
        { _tag: "outage" },
        send({ key: 2, value: "text" }),
        ...(["compact", "expire", "trim"] as const).map((_tag) => ({ _tag })),
        send({ key: 2, value: "text" }),
        ...(["compact", "expire", "trim"] as const).map((_tag) => ({ _tag })),
        send({ key: 1, value: "null" }, { key: 2, value: "text" }),
        { _tag: "compact" },
        { _tag: "check" }
      ]
    })
    assert.deepStrictEqual(unexplained, [], trace.join("\n"))
    assert.include(explained, "a compacted tombstone is missed", trace.join("\n"))
  })

  it.concurrent("a reset in the middle of a batch causes only known differences", async () => {
    const messages = [4, 5, 3, 4, 3, 2].map((key) => ({ key, value: "text" as const }))
    const { trace, unexplained } = await bench.play({
      seed: 0,
      setup: {
        partitions: 2,
        type: "failover",
        isCumulative: false,
        batchIndexAck: false,
        queueSize: 1000,
        readCompacted: true
      },
      steps: [
        { _tag: "check" },
        { _tag: "send", sends: [{ by: "java", shape: "batched", isEncrypted: false, where: 0, messages }] },
        { _tag: "take", count: 2 },
        { _tag: "reset", to: "earliest" },
        { _tag: "take", count: 4 },
        { _tag: "check" }
      ]
    })
    assert.match(trace.join("\n"), /java batched: \d+(@\d+:\d+=)\S+( \d+\1\S+){5}$/m, "six messages share an entry")
    assert.deepStrictEqual(unexplained, [], trace.join("\n"))
  })
})
