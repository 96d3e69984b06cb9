/** A topic that stays at its limit of consumers. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import { Codec, Topic } from "../../../../../src/index.ts"
import * as TestBroker from "../../../../../src/testing/TestBroker.ts"
import { test, type World } from "../../../chunkWorld.ts"

const admitOnly = ({ broker }: World, subscription: string) =>
  broker.on("SUBSCRIBE", "always", TestBroker.replyError("ConsumerBusy", "Topic reached max consumers limit"), {
    where: ({ command }) => command.subscribe!.subscription !== subscription
  })

test("a further consumer fails, and learns what to change", function*(world) {
  admitOnly(world, "other")
  const { reason } = yield* Effect.flip(world.open())
  assert.strictEqual(reason._tag, "BusyError")
  assert.match(reason.message, /max consumers limit; raise that limit/)
})

test("a consumer waits for a free place once, and not for each partition", function*(world) {
  const topic = Topic.make("parts", { codec: Codec.string })
  world.broker.createPartitionedTopic(topic.name, 2)
  admitOnly(world, "s")
  yield* world.worker({ topic, nackDelay: 100, chunks: { maxPendingChunkedMessages: 1 } })
  for (const [partition, wait] of [[0, "30 seconds"], [1, "10 seconds"]] as const) {
    for (const chunkId of [0, 1]) {
      for (const uuid of "ab") {
        const metadata = { uuid, chunkId, numChunksFromMsg: 2, totalChunkMsgSize: 2 }
        world.broker.publishRaw(`${topic.name}-partition-${partition}`, metadata, uuid)
      }
    }
    yield* Effect.sleep(wait)
    assert.sameMembers(world.names().slice(2 * partition), ["aa", "bb"], `partition ${partition}`)
  }
})
