/** Pools of workers on Shared with chunks: what they cure themselves, and whether a warning's command ends the other stalls. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect } from "effect"
import { PulsarAdmin } from "../../../../../src/index.ts"
import { pulsar } from "../../../../../src/Protocol/PulsarApiGenerated.js"
import { topic } from "../../../../support/memoryClient.ts"
import { numbered } from "../../../../Warnings/support.ts"
import { test, type World } from "../../../chunkWorld.ts"

const stalls = ({ warnings }: World) => warnings("subscription_stalled")

/** Leaves the first chunks of these messages with a consumer that is gone, and has no permits for all of them again. */
const cutOffIn = Effect.fnUntraced(function*({ put, victim }: World, names: string) {
  for (const name of names) put(name, 0, 4)
  yield* Effect.flatten(victim({ receiverQueueSize: 2 }))
})

test("a worker that only restarts its part of the oldest message keeps no peer from the rescue", function*(world) {
  yield* world.worker({ priorityLevel: 1, chunks: { rescueAfter: 0 } })
  world.put("a", 0, 3)
  yield* Effect.sleep(10)
  const die = yield* world.victim({ receiverQueueSize: 2 })
  world.put("b", 0, 3, { count: 200 })
  yield* Effect.all([Effect.sleep(10), die, world.worker({ priorityLevel: 2 })])
  world.put("b", 3, 200, { count: 200 })
  world.put("a", 3)
  yield* Effect.sleep("4 minutes")
  assert.sameMembers(world.names(), ["a", "b"])
})

describe("long jobs", () => {
  const pool = Effect.fnUntraced(function*({ handled, open }: World, seconds: number) {
    for (const { consumer } of yield* Effect.replicateEffect(open(), 3)) {
      yield* Effect.forkScoped(
        consumer.run(({ value }) => Effect.map(Effect.sleep(1000 * seconds), () => handled.push(value.trim())))
      )
    }
  })

  for (const jobs of ["ab", "abc"]) {
    test(`cause no warning if three workers have ${jobs.length}`, function*(world) {
      yield* pool(world, 100)
      for (const name of jobs) world.put(name)
      yield* Effect.sleep("310 seconds")
      assert.deepStrictEqual([world.handled.toSorted(), stalls(world)], [[...jobs], []])
    })
  }

  for (const [later, minutes] of [[3, 2], [0, 12]]) {
    test(`hide a withheld message with ${later} later ones for less than ${minutes} minutes`, function*(world) {
      world.put("slow")
      yield* world.open({ priorityLevel: 1 })
      const die = yield* world.victim({ receiverQueueSize: 2 })
      world.put("a", 0, 4)
      yield* Effect.all([Effect.sleep(10), die, world.worker()])
      world.put("a", 4)
      for (const name of numbered(later)) world.put(name)
      yield* Effect.sleep(60_000 * minutes)
      assert.isEmpty(world.handled)
      assert.match(stalls(world)[0], /A live consumer holds that message/)
    })
  }
})

test("each broken upload of a worker that was cut off gets a command that removes it", function*(world) {
  yield* Effect.andThen(cutOffIn(world, "ab"), world.worker())
  world.small("later")
  for (const id of ["1:0", "1:4"]) {
    yield* Effect.sleep("100 seconds")
    assert.isEmpty(world.handled)
    assert.match(stalls(world).at(-1)!, new RegExp(`effect-pulsar skip .* --id ${id}:-1 --unfinished$`))
    yield* PulsarAdmin.PulsarAdmin.use(({ subscriptions }) => subscriptions.skip(topic.name, "s", 4))
  }
  yield* Effect.sleep("70 seconds")
  assert.deepStrictEqual(world.names(), ["later"])
})

for (const isWhole of [true, false]) {
  test(
    `${isWhole ? "a whole" : "an unfinished"} message that blocks behind a delayed one brings the advice to unload`,
    function*(world) {
      world.small("tomorrow", { deliverAtTime: (yield* Clock.currentTimeMillis) + 86_400_000 })
      yield* Effect.andThen(cutOffIn(world, "a"), world.worker())
      if (isWhole) world.put("a", 4)
      for (const name of numbered(60)) world.small(name)
      yield* Effect.sleep("90 seconds")
      assert.isEmpty(world.handled)
      assert.match(stalls(world).join(), /effect-pulsar unload \S+$/)
      assert.notInclude(stalls(world).join(), "skip")
      yield* PulsarAdmin.PulsarAdmin.use(({ topics }) => topics.unload(topic.name))
      yield* Effect.sleep("5 seconds")
      assert.lengthOf(world.handled, isWhole ? 61 : 60)
    }
  )
}

test("peers ask for the holder's lock as Shared, for which a broker doesn't ping the holder", function*(world) {
  world.put("a")
  yield* Effect.all([world.open(), world.worker(), Effect.sleep("3 minutes")])
  const [holder, ...peers] = world.broker.commands.flatMap(({ command: { subscribe } }) =>
    subscribe?.subscription.includes("-held-") === true ? subscribe.subType : []
  )
  const { Exclusive, Shared } = pulsar.proto.CommandSubscribe.SubType
  assert.deepStrictEqual([holder, [...new Set(peers)], world.handled], [Exclusive, [Shared], []])
})

test(
  "a pool's first chunked message is rescued in time, after half an hour of small jobs of a minute",
  function*(world) {
    const { run } = (yield* world.open({ priorityLevel: 1 })).consumer
    yield* Effect.forkScoped(
      run(({ value }) => value === "slow" ? Effect.sleep("1 minute") : Effect.succeed(world.handled.push(value.trim())))
    )
    const repeat = (value: string, times: number, seconds: number) =>
      Effect.replicateEffect(Effect.andThen(Effect.sync(() => world.small(value)), Effect.sleep(1000 * seconds)), times)
    const die = yield* Effect.andThen(repeat("slow", 20, 90), world.victim())
    world.put("a", 0, 3)
    yield* Effect.delay(die, 10)
    world.put("a", 3)
    yield* repeat("quick", 20, 10)
    assert.include(world.handled, "a")
  },
  "4.0.8",
  40
)
