/** Resent chunks stall nothing, and no expiry cuts a stored message. test/large/workers.broker.test.ts has the same on Pulsar. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect } from "effect"
import { Producer, Transaction } from "../../../../src/index.ts"
import { topic } from "../../../support/memoryClient.ts"
import { numbered } from "../../../Warnings/support.ts"
import { deadLetter, files, test, type World } from "../../chunkWorld.ts"

const delayOne = ({ small }: World) =>
  Effect.map(Clock.currentTimeMillis, (now) => small("d", { deliverAtTime: now + 3_600_000 }))

describe("on Shared", () => {
  for (const older of ["delayed", "broken"]) {
    test(`a resent last chunk is acknowledged behind a ${older} message`, function*(world) {
      yield* older === "delayed" ? delayOne(world) : Effect.sync(() => world.put("broken", 0, 1))
      world.put("a")
      world.put("a", 5)
      for (const name of numbered(10)) world.put(name)
      yield* Effect.andThen(world.worker(), Effect.sleep("1 minute"))
      assert.deepStrictEqual(
        [world.handled.length, world.backlog(), world.warnings("first_chunk_missing")],
        [11, 1, []]
      )
    })
  }

  const putOutOfOrder = ({ put }: World) => [0, 2, 1].forEach((i) => put("a", i, i + 1, { count: 3 }))

  test("a chunk that is stored after the last one is no copy", function*(world) {
    yield* delayOne(world)
    putOutOfOrder(world)
    yield* Effect.andThen(Effect.replicateEffect(world.worker(), 2), Effect.sleep("3 minutes"))
    assert.strictEqual(world.backlog(), 4)
  })

  test("a rescue takes such a chunk too", function*(world) {
    putOutOfOrder(world)
    yield* Effect.andThen(Effect.replicateEffect(world.worker(), 2), Effect.sleep("5 minutes"))
    assert.deepStrictEqual([world.names(), world.backlog()], [["a"], 0])
  })

  for (const isAtLedgerEnd of [false, true]) {
    test(`aborted chunks${isAtLedgerEnd ? " at a ledger's end" : ""} stay, and a warning names them`, function*(world) {
      const { send } = yield* Producer.make({ topic: files, sending: "chunk", maxMessageSize: 1000 })
      yield* Effect.flip(Transaction.withTransaction(Effect.andThen(send(Buffer.alloc(2500)), Effect.fail("no"))))
      world.broker.broker.cluster.topics.get(topic.name)!.subscriptions.get("s")!.cursor.ack(0)
      if (isAtLedgerEnd) world.broker.unload(topic.name)
      for (const name of numbered(10)) world.put(name)
      yield* Effect.andThen(world.worker(), Effect.sleep("5 minutes"))
      assert.match(
        world.warnings("subscription_stalled")[0],
        /aborted .* skip \S+ --subscription s --id 1:1:-1 --unfinished$/
      )
      assert.isBelow(world.handled.length, 10)
      assert.isEmpty(world.warnings("message_rescued"))
    })
  }
})

describe("on Key_Shared without order", () => {
  const options = {
    type: "keyShared",
    keyShared: { allowOutOfOrder: true },
    deadLetter,
    chunks: { onIncomplete: "deadLetter" }
  } as const
  const putAll = ({ put }: World, from: number, to: number) =>
    numbered(8).forEach((name) => put(name, from, to, { partitionKey: name }))

  /** Opens a consumer that takes these chunks of eight messages, and then has no permits. The result lets it work. */
  const busy = Effect.fnUntraced(function*(world: World, to: number) {
    const { consumer } = yield* world.open({ ...options, receiverQueueSize: 2 })
    putAll(world, 0, to)
    yield* Effect.sleep(10)
    for (const name of numbered(30)) world.small("small", { partitionKey: `small ${name}` })
    yield* Effect.sleep(10)
    return Effect.forkScoped(consumer.run(({ value }) => Effect.sync(() => world.handled.push(value.trim()))))
  })

  test("the last chunks of a message wait for a busy consumer that has the first", function*(world) {
    const work = yield* Effect.tap(busy(world, 3), Effect.replicateEffect(world.worker(options), 3))
    putAll(world, 3, 6)
    yield* Effect.all([Effect.sleep("5 minutes"), work, Effect.sleep("1 minute")])
    assert.includeMembers(world.names(), numbered(8))
    assert.deepStrictEqual([world.count("SEND"), world.backlog()], [0, 0])
  })

  test("a broken upload that two consumers share still becomes one dead letter", function*(world) {
    const work = yield* Effect.tap(busy(world, 2), Effect.replicateEffect(world.worker(options), 3))
    putAll(world, 2, 4)
    yield* Effect.all([Effect.sleep("2 minutes"), work, Effect.sleep("3 minutes")])
    assert.deepStrictEqual([(yield* world.deadLetters).length, world.backlog()], [8, 0])
  })
})
