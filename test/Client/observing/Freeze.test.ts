/**
 * A process that was frozen: its clocks have jumped, and its connections may have died without a TCP reset.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect } from "effect"
import { TestClock } from "effect/testing"
import { Clusters } from "../../../src/index.ts"
import { CommandType } from "../../../src/Protocol/frame.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { connect, fork, startClusters } from "../../Clusters/support.ts"
import { clientOf, producer } from "../../support/memoryClient.ts"

/** A clock whose time can jump while no timer fires. */
const freezable = Effect.map(Clock.Clock, (inner) => {
  const skipped = { wall: 0, monotonic: 0 }
  const clock: Clock.Clock = Object.assign(Object.create(inner), {
    currentTimeMillisUnsafe: () => inner.currentTimeMillisUnsafe() + skipped.wall,
    monotonicTimeNanosUnsafe: () => inner.monotonicTimeNanosUnsafe() + BigInt(skipped.monotonic) * 1_000_000n
  })
  return { skipped, onClock: Effect.provideService(Clock.Clock, clock) }
})

const startFreezable = Effect.gen(function*() {
  const { onClock, skipped } = yield* freezable
  const broker = yield* TestBroker.make({ transport: "memory" })
  const sender = yield* onClock(Effect.flatMap(clientOf([broker]), producer))
  yield* Effect.andThen(sender.send("before"), TestClock.adjust("1 second"))
  // If the test fails, let the send time out, because the producer's close waits for it.
  yield* Effect.addFinalizer(() => TestClock.adjust("31 seconds"))
  const silence = () => {
    for (const command of ["PING", "SEND"] as const) {
      broker.on(command, "always", TestBroker.drop, { where: ({ connection }) => connection === 1 })
    }
  }
  return { broker, sender, silence, skipped }
})

describe("after a pause of the process", () => {
  it.effect.each([
    { wall: 70_000, monotonic: 70_000 },
    { wall: 70_000, monotonic: 0 },
    { wall: 31_000, monotonic: 31_000 }
  ])(
    "after a process freeze, a send on a dead connection succeeds within two seconds: %j",
    (pause) =>
      Effect.gen(function*() {
        const { broker, sender, silence, skipped } = yield* startFreezable
        silence()
        Object.assign(skipped, pause)
        const sending = yield* fork(sender.send("after"))
        yield* TestClock.adjust("2 seconds")
        assert.deepStrictEqual([sending.pollUnsafe()?._tag, broker.entries("t").length], ["Success", 2])
      })
  )

  it.effect("after a process freeze, bytes left in the socket don't count as proof that the connection works", () =>
    Effect.gen(function*() {
      const { broker, sender, silence, skipped } = yield* startFreezable
      silence()
      skipped.wall = 70_000
      const sending = yield* fork(sender.send("after"))
      yield* TestClock.adjust("500 millis")
      broker.connections[0].send({ type: CommandType.PING, ping: {} })
      yield* TestClock.adjust("2500 millis")
      assert.strictEqual(sending.pollUnsafe()?._tag, "Success")
    }))

  it.effect("after a process freeze, a connection that answers a ping is kept", () =>
    Effect.gen(function*() {
      const { broker, skipped } = yield* startFreezable
      Object.assign(skipped, { wall: 70_000, monotonic: 70_000 })
      yield* TestClock.adjust("10 seconds")
      assert.deepStrictEqual(
        [broker.connectionCount, broker.commands.filter(({ type }) => type === "PING").length],
        [1, 1]
      )
    }))

  it.effect("a process freeze of a few seconds doesn't close a slow connection", () =>
    Effect.gen(function*() {
      const { broker, silence, skipped } = yield* startFreezable
      silence()
      Object.assign(skipped, { wall: 5000, monotonic: 5000 })
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual(broker.connectionCount, 1)
    }))

  it.effect("a cluster probe that was in flight during a process freeze causes no failover", () =>
    Effect.gen(function*() {
      const { onClock, skipped } = yield* freezable
      const [a, b] = yield* startClusters({}, {})
      const { client } = yield* onClock(connect([a, b], { clusters: Clusters.failover([a, b]) }))
      yield* TestClock.adjust("9 seconds")
      a.on("LOOKUP", 1, TestBroker.drop)
      yield* TestClock.adjust("2 seconds")
      Object.assign(skipped, { wall: 70_000, monotonic: 70_000 })
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual(client.serviceUrl, a.serviceUrl)
    }))
})
