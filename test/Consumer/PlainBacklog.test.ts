/** What the watch costs a Shared subscription that stands still, on a topic without chunks. */
import { assert } from "@effect/vitest"
import { Clock, Effect } from "effect"
import { test, type World } from "./chunkWorld.ts"

const delay = ({ small }: World, count: number, seconds = 3600) =>
  Effect.map(Clock.currentTimeMillis, (now) => {
    for (let i = 0; i < count; i++) small("delayed", { deliverAtTime: now + 1000 * seconds })
  })

/** The temporary subscriptions that have asked for more than the oldest entry. */
const searches = ({ broker: { commands } }: World) => {
  const own = commands.flatMap(({ command: { subscribe } }) => subscribe?.durable ? subscribe.consumerId.low : [])
  const reading = commands.flatMap(({ command: { flow } }) =>
    flow && flow.messagePermits > 1 ? flow.consumerId.low : []
  )
  return new Set(reading.filter((id) => !own.includes(id))).size
}

test("one of six consumers searches delayed messages, once, and leaves nothing behind", function*(world) {
  yield* Effect.forEach([150, 300, 450], (seconds) => delay(world, 150, seconds))
  yield* Effect.andThen(Effect.replicateEffect(world.worker(), 6), Effect.sleep("8 minutes"))
  assert.deepStrictEqual([searches(world), world.warnings("subscription_stalled"), world.subscriptions()], [1, [], [
    "s"
  ]])
})

for (const fate of ["stays", "closes", "is paused"]) {
  test(`a later tail is found if the consumer that has searched ${fate}`, function*(world) {
    const { close, consumer } = yield* Effect.andThen(delay(world, 150), world.worker({ priorityLevel: 1 }))
    yield* Effect.all([Effect.sleep("1 minute"), world.worker(), Effect.sleep("3 minutes")])
    yield* fate === "closes" ? close : fate === "is paused" ? consumer.pause : Effect.void
    world.put("a", 3)
    world.put("b")
    yield* Effect.sleep("90 seconds")
    assert.deepStrictEqual([world.backlog(), world.subscriptions()], [150, ["s"]])
  })
}

test("a tail is found on a topic with room for one temporary subscription", function*(world) {
  world.limitSubscriptions(2)
  yield* delay(world, 150)
  world.put("a", 3)
  yield* Effect.andThen(world.worker(), Effect.sleep("90 seconds"))
  assert.strictEqual(world.backlog(), 150)
})

test("a consumer that can't look warns once, and advises no unload", function*(world) {
  world.limitSubscriptions(1)
  yield* Effect.all([delay(world, 20), world.worker(), Effect.sleep("15 minutes")])
  const all = ["subscription_stalled", "chunks_not_reread"].flatMap(world.warnings)
  assert.lengthOf(all, 1)
  assert.match(all[0], /at 1:0, .* may be delayed/)
  assert.notInclude(all[0], "unload")
})

test("a search keeps no place of a topic that is near its limit", function*(world) {
  world.limitSubscriptions(5)
  yield* Effect.all([delay(world, 150), world.worker(), Effect.sleep("3 minutes")])
  assert.deepStrictEqual([searches(world), world.subscriptions()], [1, ["s"]])
})

test("a search gives its place to the last consumer that the limit allows", function*(world) {
  world.limitSubscriptions(12)
  yield* Effect.all([delay(world, 150), world.worker(), Effect.sleep("3 minutes")])
  assert.lengthOf(world.subscriptions(), 2)
  for (const subscription of "abcdefghijk") yield* world.open({ subscription })
  assert.lengthOf(world.warnings("topic_near_limit"), 1)
})

for (
  const [limit, most] of [[{ receiverQueueSize: 1 }, 2], [{ maxReceiveBytes: 1 }, 2], [
    { receiverQueueSize: 0 },
    1
  ]] as const
) {
  test(`an idle Key_Shared consumer with ${JSON.stringify(limit)} grants ${most} permits in all`, function*(world) {
    yield* Effect.all([delay(world, 1), world.worker({ type: "keyShared", ...limit }), Effect.sleep("5 seconds")])
    assert.strictEqual(world.granted(), most)
    yield* Effect.sleep("5 minutes")
    assert.strictEqual(world.granted(), most)
  })
}
