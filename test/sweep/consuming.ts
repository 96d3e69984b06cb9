/** The sweep's programs with consumers. */
import { Effect, Stream } from "effect"
import type { Consumer } from "../../src/index.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import type { Program } from "./program.ts"
import {
  announceEnd,
  batched,
  chunked,
  drain,
  fill,
  fillOverlapping,
  five,
  note,
  noteStored,
  roomForOne,
  scalable,
  subscribe,
  terminateIdle,
  untilResults
} from "./steps.ts"

type Options = Partial<Consumer.Options<string>>

const unordered = "a1 b1 c1 d1 e1"

const consumes = (expected: string, options: Options, sending?: Parameters<typeof fill>[2]): Program => ({
  expected,
  mayRepeat: true,
  *run(world) {
    yield* fill(world, expected, sending)
    yield* drain(world, (yield* subscribe(world, options)).run(note(world)))
  }
})

const nacks = (options: Options): Program => ({
  expected: unordered,
  mayRepeat: true,
  *run(world) {
    yield* fill(world, unordered)
    const consumer = yield* subscribe(world, { nackDelay: "2 seconds", ...options })
    const failing = new Set(["b1", "e1"])
    const loop = consumer.run((message) => failing.delete(message.value) ? Effect.fail("no") : note(world)(message))
    yield* Effect.raceFirst(loop, untilResults(world, 5))
  }
})

const seeks = (isFirstLost: boolean): Program => ({
  expected: "a2 a3 a4 a5",
  mayRepeat: true,
  *run(world) {
    yield* fill(world, five)
    const consumer = yield* subscribe(world)
    const first = yield* consumer.receive
    yield* drain(world, Effect.andThen(consumer.ack(first), consumer.run(() => Effect.void)))
    const confirm = TestBroker.reply(({ command }) => ({
      type: CommandType.SUCCESS,
      success: { requestId: command.seek!.requestId }
    }))
    if (isFirstLost) world.broker.on("SEEK", 1, confirm)
    yield* consumer.seek(first.messageId)
    yield* drain(world, consumer.run(note(world)))
  }
})

export const consuming: Record<string, Program> = {
  "exclusive": consumes(five, { type: "exclusive" }, batched),
  "failover": consumes(five, { type: "failover" }),
  "shared": consumes(unordered, { type: "shared" }, batched),
  "key-shared": consumes("a1 b1 a2 b2 a3", { type: "keyShared" }),
  "exclusive-chunks": consumes("a1 a2 a3", { type: "exclusive" }, chunked),
  "shared-chunks": consumes("a1 b1 c1", { type: "shared" }, chunked),
  "parked-chunks": {
    expected: "a1 a2 a3",
    mayRepeat: true,
    *run(world) {
      yield* fillOverlapping(world, "a1 a2 a3")
      yield* drain(world, (yield* subscribe(world, roomForOne)).run(note(world)))
    }
  },
  "nack-shared": nacks({ type: "shared" }),
  "nack-exclusive": nacks({ type: "exclusive" }),
  "nack-non-durable": nacks({ durable: false }),
  "seek": seeks(false),
  "seek-that-is-lost": seeks(true),

  "redeliver-non-durable": {
    expected: five,
    mayRepeat: true,
    *run(world) {
      yield* fill(world, five)
      const consumer = yield* subscribe(world, { durable: false })
      yield* Effect.replicateEffect(consumer.receive, 5)
      yield* consumer.redeliverUnacknowledged
      yield* Effect.raceFirst(consumer.run(note(world)), untilResults(world, 5))
    }
  },

  "consume-recreated-topic": {
    expected: "a1 b1 b2",
    mayRepeat: true,
    *run(world) {
      const consumer = yield* subscribe(world, { initialPosition: "latest" })
      yield* fill(world, "a1")
      yield* Effect.flatMap(consumer.receive, note(world))
      world.broker.deleteTopic(world.topic.name)
      yield* fill(world, "b1 b2")
      yield* Effect.raceFirst(consumer.run(note(world)), untilResults(world, 3))
    }
  },

  "dead-letter": {
    expected: "a1 b1 c1",
    mayRepeat: true,
    *run(world) {
      yield* fill(world, "a1 b1 c1")
      const deadLetter = { topic: "dead", maxRedeliverCount: 1, initialSubscription: "s" }
      const consumer = yield* subscribe(world, { type: "shared", nackDelay: "1 second", deadLetter })
      yield* drain(world, consumer.run((message) => message.value === "b1" ? Effect.fail("no") : note(world)(message)))
      yield* noteStored(world, "dead")
    }
  },

  "close-consumer": {
    expected: five,
    mayRepeat: true,
    *run(world) {
      yield* fill(world, five, batched)
      yield* Effect.scoped(Effect.gen(function*() {
        const consumer = yield* subscribe(world)
        yield* Effect.replicateEffect(Effect.flatMap(Effect.tap(consumer.receive, note(world)), consumer.ack), 4)
      }))
      yield* drain(world, (yield* subscribe(world)).run(note(world)))
    }
  },

  "run-to-termination": {
    expected: five,
    mayRepeat: true,
    *run(world) {
      yield* fill(world, five, batched)
      terminateIdle(world)
      const run = Effect.scoped(Effect.flatMap(subscribe(world), (consumer) => consumer.run(note(world))))
      yield* run
      // The second consumer finds the subscription drained.
      if (new Set(world.results).size === 5) yield* run
    }
  },

  "stream-to-termination": {
    expected: five,
    mayRepeat: true,
    *run(world) {
      yield* fill(world, five)
      world.broker.terminate(world.topic.name)
      yield* Stream.runForEach((yield* subscribe(world)).messages, note(world))
    }
  },

  "termination-announced-early": {
    expected: five,
    mayRepeat: true,
    *run(world) {
      const { broker, topic } = world
      yield* fill(world, five)
      const consumer = yield* subscribe(world, { startPaused: true })
      announceEnd(world)
      broker.terminate(topic.name)
      yield* Effect.forkChild(Effect.delay(consumer.resume, "45 seconds"))
      yield* consumer.run(note(world))
    }
  },

  "consume-across-split": {
    expected: "a1 b1 a2 b2 a3",
    mayRepeat: true,
    *run(classic) {
      const world = scalable(classic)
      yield* fill(world, "a1 b1")
      const consumer = yield* subscribe(world, { type: "keyShared" })
      world.broker.splitSegment(world.topic.name, 0)
      yield* fill(world, "a2 b2 a3")
      yield* drain(world, consumer.run(note(world)))
    }
  }
}
