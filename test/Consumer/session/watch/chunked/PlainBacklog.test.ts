/** A Shared subscription that stands still, on a topic without chunks so far. `Budgets.test.ts` counts what that costs. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect } from "effect"
import { test, type World } from "../../../chunkWorld.ts"

const delay = ({ small }: World, count: number, seconds = 3600) =>
  Effect.map(Clock.currentTimeMillis, (now) => {
    for (let i = 0; i < count; i++) small("delayed", { deliverAtTime: now + 1000 * seconds })
  })

test("six consumers get delayed messages without a lock or a warning", function*(world) {
  yield* Effect.forEach([150, 300, 450], (seconds) => delay(world, 150, seconds))
  yield* Effect.andThen(Effect.replicateEffect(world.worker(), 6), Effect.sleep("8 minutes"))
  assert.deepStrictEqual([world.handled.length, world.warnings("subscription_stalled")], [450, []])
  assert.isFalse(world.broker.commands.some(({ command }) => command.subscribe?.subscription.includes("-search-")))
})

describe("after 25 minutes of searches without a chunk, a tail is found", () => {
  const repeat = (times: number, seconds: number, step: Effect.Effect<unknown>) =>
    Effect.replicateEffect(Effect.delay(step, 1000 * seconds), times)
  const cases: Record<string, [before: (world: World) => Effect.Effect<unknown>, seconds: number]> = {
    "at once if it stops other messages": [({ small }) => Effect.sync(() => small("plain")), 90],
    "at once if it stops a steady flow of delayed ones": [(world) => repeat(40, 10, delay(world, 1, 5)), 90],
    "after the pause if nothing was arriving": [() => Effect.void, 1500]
  }
  for (const [title, [before, seconds]] of Object.entries(cases)) {
    test(
      title,
      function*(world) {
        yield* Effect.all([
          world.worker(),
          repeat(25, 60, delay(world, 1, 86_400)),
          before(world),
          Effect.sleep("6 seconds")
        ])
        world.put("a", 3)
        world.put("b")
        yield* Effect.sleep(1000 * seconds)
        assert.deepStrictEqual([world.handled.at(-1), world.backlog()], ["b:0", 25])
      },
      "4.0.8",
      60
    )
  }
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

for (const limit of [5, 12]) {
  test(`a search leaves all ${limit} subscriptions of a topic to the applications`, function*(world) {
    world.limitSubscriptions(limit)
    yield* Effect.all([delay(world, 150), world.worker(), Effect.sleep("3 minutes")])
    assert.deepStrictEqual(world.subscriptions(), ["s"])
    for (let i = 1; i < limit; i++) yield* world.open({ subscription: `other-${i}` })
    assert.isEmpty(world.warnings("topic_near_limit"))
  })
}

for (
  const [limit, most] of [
    [{ receiverQueueSize: 1 }, 2],
    [{ maxReceiveBytes: 1 }, 2],
    [{ receiverQueueSize: 0 }, 1]
  ] as const
) {
  test(`an idle Key_Shared consumer with ${JSON.stringify(limit)} grants ${most} permits in all`, function*(world) {
    yield* Effect.all([delay(world, 1), world.worker({ type: "keyShared", ...limit }), Effect.sleep("5 seconds")])
    assert.strictEqual(world.granted(), most)
    yield* Effect.sleep("5 minutes")
    assert.strictEqual(world.granted(), most)
  })
}
