/** A dispatch rate limit that puts more time between two chunks than a consumer first waits for one. */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import * as TestBroker from "../../../../../src/testing/TestBroker.ts"
import { test, type World } from "../../../chunkWorld.ts"

/** The worker gets one entry in each period. */
const limited = Effect.fnUntraced(function*({ broker, put, worker }: World, seconds: number) {
  broker.on("FLOW", "always", TestBroker.drop, { where: ({ command }) => command.flow!.consumerId.low === 0 })
  yield* worker({ type: "keyShared" })
  const [{ consumers }] = broker.broker.connections.values()
  const { consumer, subscription } = consumers.get(0)!
  put("a", 0, 3, { count: 3, partitionKey: "a" })
  const dispatch = Effect.sync(() => {
    consumer.grant(1)
    subscription.dispatcher!.dispatch()
  })
  yield* Effect.forkScoped(Effect.forever(Effect.andThen(dispatch, Effect.sleep(1000 * seconds))))
})

for (const seconds of [17, 25, 45]) {
  test(`a message whose chunks come every ${seconds} seconds arrives on Key_Shared`, function*(world) {
    yield* limited(world, seconds)
    yield* Effect.sleep(10_000 * seconds)
    assert.deepStrictEqual(world.names(), ["a"])
  })
}

test("chunks that come less often than the longest wait draw a warning", function*(world) {
  yield* limited(world, 100)
  yield* Effect.sleep("15 minutes")
  assert.isNotEmpty(world.warnings("chunks_stalled"))
})
