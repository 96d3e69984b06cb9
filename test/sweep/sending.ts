/** The sweep's programs that send. Their results are the stored messages. */
import { Effect, Fiber } from "effect"
import type { Program } from "./program.ts"
import { batched, chunked, drain, fill, five, noteStored, on, scalable, send, subscribe } from "./steps.ts"

const sends = (options: Parameters<typeof send>[2], deduplication: boolean): Program => ({
  expected: five,
  mayRepeat: !deduplication,
  broker: { deduplication },
  *run(world) {
    yield* Effect.ensuring(send(world, five, options), Effect.orDie(noteStored(world)))
  }
})

export const crashInTransaction: Program["run"] = function*(world) {
  const { api, broker, topic } = world
  yield* fill(world, "a1")
  broker.unload(topic.name)
  yield* fill(world, "a2 a3 a4 a5")
  // The first message stays acknowledged in a transaction whose end never reaches the broker.
  broker.on("END_TXN", "always", { _tag: "Drop" }, { where: ({ command }) => command.endTxn!.txnidLeastBits.low === 0 })
  yield* Effect.forkChild(world.aside(Effect.gen(function*() {
    const consumer = yield* subscribe(world)
    yield* Effect.forkDetach(api.Transaction.withTransaction(consumer.ack(yield* consumer.receive)))
    yield* broker.received("END_TXN")
  })))
  yield* Effect.andThen(broker.received("END_TXN"), broker.received("CLOSE_CONSUMER"))
}

export const copy: Program["run"] = function*(world) {
  const producer = yield* world.api.Producer.make({ topic: on(world, "output").topic })
  const consumer = yield* subscribe(world)
  const loop = consumer.runTransactions((all) => producer.sendAll(all.map(({ value }) => value)), { maxMessages: 3 })
  yield* Effect.ensuring(drain(world, loop), Effect.orDie(noteStored(world, "output")))
}

export const sending: Record<string, Program> = {
  "send-batches": sends(batched, false),
  "send-batches-deduplicated": sends(batched, true),
  "send-chunks": sends(chunked, false),
  "send-chunks-deduplicated": sends(chunked, true),

  "send-after-unload-of-partition": {
    expected: "a1 a2",
    mayRepeat: true,
    *run(world) {
      const { api, broker, topic } = world
      broker.createPartitionedTopic(topic.name, 1)
      const producer = yield* api.Producer.make({ topic })
      const sends = Effect.all([producer.send("a1"), Effect.sync(() => broker.unload(topic.name)), producer.send("a2")])
      yield* Effect.ensuring(sends, Effect.orDie(noteStored(world)))
    }
  },

  "send-across-split": {
    expected: five,
    mayRepeat: true,
    *run(classic) {
      const world = scalable(classic)
      const producer = yield* world.api.Producer.make({ topic: world.topic, batching: false })
      yield* producer.sendAll(["a1", "a2"], () => ({ key: "a" }))
      const rest = yield* Effect.forkChild(producer.sendAll(["a3", "a4", "a5"], () => ({ key: "a" })), {
        startImmediately: true
      })
      world.broker.splitSegment(world.topic.name, 0)
      yield* Effect.andThen(Fiber.join(rest), noteStored(world))
    }
  },

  "close-producer": {
    expected: five,
    mayRepeat: true,
    *run(world) {
      const pending = yield* Effect.scoped(Effect.flatMap(
        world.api.Producer.make({ topic: world.topic, ...batched }),
        (producer) => Effect.forkChild(producer.sendAll(five.split(" ")), { startImmediately: true })
      ))
      yield* Effect.andThen(Fiber.join(pending), noteStored(world))
    }
  },

  "transactions": {
    expected: five,
    *run(world) {
      yield* fill(world, five)
      yield* copy(world)
    }
  },

  "transactions-after-crash": {
    expected: five,
    *run(world) {
      yield* crashInTransaction(world)
      // Its time to live is 95 seconds.
      yield* Effect.sleep("87 seconds")
      yield* copy(world)
    }
  }
}
