/** The memory that the waiting acknowledgements take when their hold ends. */
import { assert, it } from "@effect/vitest"
import { Effect } from "effect"
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { batchBody } from "../../support/consuming.ts"
import { topicName } from "../../support/memoryClient.ts"

const count = 2_000_000

it.live(
  "two million entries behind one hold are acknowledged at a close, in a heap of 256 MB",
  () =>
    Effect.gen(function*() {
      const broker = yield* TestBroker.make()
      const keys = ["held", "free"]
      broker.publishRaw(topicName, { numMessagesInBatch: 2 }, batchBody(keys, (at) => ({ partitionKey: keys[at] })))
      for (let i = 0; i < count; i++) broker.publishRaw(topicName, { partitionKey: "free" }, "")
      yield* Effect.forkScoped(Effect.forever(Effect.delay(Effect.sync(() => broker.clearLog()), 200)))
      const worker = ["--max-old-space-size=256", `${import.meta.dirname}/manyWaiting.ts`]
      const { stdout } = yield* Effect.promise(() =>
        promisify(execFile)(process.execPath, [...worker, broker.serviceUrl, topicName, String(count)])
      )
      assert.deepStrictEqual([Number(stdout), broker.backlog(topicName, "s")], [count + 1, 0])
    }),
  600_000
)
