/** Topics take turns, and a pile-up stops only its own partition or topic. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Schedule, Stream } from "effect"
import * as ClaimCheck from "../../../src/ClaimCheck.ts"
import * as Codec from "../../../src/Codec.ts"
import type { Message } from "../../../src/Message.ts"
import * as Topic from "../../../src/Topic.ts"
import { receive, stage, valuesOf } from "../../support/consuming.ts"
import { DistantStore } from "../../support/distantStore.ts"
import { until } from "../../support/eventually.ts"
import { logs } from "../../support/logs.ts"
import { numberOf, ownRegistry, states } from "../../support/metrics.ts"
import { after } from "../order/support.ts"
import { everyWay, start, types } from "../outages/support.ts"
import { ofTenant, tenantOf, tenants, times } from "./support.ts"

const same = assert.deepStrictEqual
const waitsLong = { onFailure: () => ({ retryAfter: "1 hour" as const }) }
const down = (value: string) => tenantOf(value).startsWith("down") ? "503" : undefined

describe("topics take turns", () => {
  const queued = Effect.fnUntraced(function*(type: typeof types[number]) {
    const { consume, send } = yield* tenants(["a", "b", "c"])
    send(...times(50, (i) => `a/k${i}/0`), ...times(3, (i) => `b/k${i}/0`), "c/k/0")
    const consumer = yield* consume({ type })
    yield* after(100)
    return consumer
  })
  const assertTurns = (values: ReadonlyArray<string>) => {
    assert.sameMembers(values.slice(0, 7).map(tenantOf), [..."abcabab"])
    same(ofTenant(values, "a"), times(50, (i) => `a/k${i}/0`))
  }

  it.effect.each(types)("under run on %s", (type) =>
    Effect.gen(function*() {
      const run = yield* start(yield* queued(type), "run", () => undefined)
      yield* after(1000, 5)
      assertTurns(run.done())
    }))

  it.effect.each(everyWay.filter(({ loop }) => loop !== "run"))(
    "with a group each, under $loop on $type",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const run = yield* start(yield* queued(type), loop, () => undefined, { maxMessages: 3 })
        yield* after(1000, 5)
        assert.sameMembers(run.done().slice(0, 9).map(tenantOf), [..."aaabbbcaa"])
        same(ofTenant(run.done(), "a"), times(50, (i) => `a/k${i}/0`))
      })
  )

  it.effect.each(types)(
    "so that a failing topic's backlog spoils no group of another's on %s",
    (type) =>
      Effect.gen(function*() {
        const names = ["down", "b", "c"]
        const { consume, send } = yield* tenants(names)
        send(...names.flatMap((name) => times(60, (i) => `${name}/k${i}/0`)))
        const consumer = yield* consume({ type })
        yield* after(100)
        const errorOf = (value: string) => down(value) && { isRetryable: true }
        const run = yield* start(consumer, "runBatches", errorOf, { maxMessages: 20 })
        yield* after(500, 5)
        const failed = run.calls.flatMap(({ hasFailed, values }) => hasFailed ? values.map(tenantOf) : [])
        same([run.done().length, new Set(failed)], [120, new Set(["down"])])
      })
  )

  it.effect.each(types)(
    "and a throttled key is parted from another topic's key of the same name on %s",
    (type) =>
      Effect.gen(function*() {
        const { consume, send } = yield* tenants(["down", "b"])
        send("down/k/0", "b/k/0")
        const consumer = yield* consume({ type })
        yield* after(100)
        const run = yield* start(consumer, "runBatches", down, { onFailure: () => ({ retryAfter: 400 }) })
        yield* after(5000, 25)
        same(run.done(), ["b/k/0"])
      })
  )

  it.effect("for receive", () =>
    Effect.gen(function*() {
      assertTurns(valuesOf(yield* receive(yield* queued("shared"), 54)))
    }))

  it.effect("in a Stream", () =>
    Effect.gen(function*() {
      assertTurns(valuesOf(yield* Stream.runCollect(Stream.take((yield* queued("exclusive")).messages, 54))))
    }))

  it.effect("also with a burst that waits for its keys", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* tenants(["noisy", "quiet"])
      send(...times(900, (i) => `noisy/k${i % 30}/${i}`))
      const calls: Array<string> = []
      const consumer = yield* consume()
      yield* Effect.forkScoped(
        consumer.run(({ value }) => Effect.sleep(calls.push(value) && 10), { concurrency: 16, drainTimeout: 0 })
      )
      yield* after(20, 2)
      const before = calls.length
      send("quiet/k/0")
      yield* after(20, 2)
      assert.isAtMost(calls.indexOf("quiet/k/0") - before, 1)
      assert.include(calls, "quiet/k/0")
    }))
})

describe("a pile-up of 12,000 messages", () => {
  it.effect.each(everyWay.filter(({ loop, type }) => loop === "run" || type === "keyShared"))(
    "stops only its own topic under $loop on $type, and is handled in order afterwards",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { broker, consume, pileUp, send } = yield* tenants(["down", "quiet"])
        pileUp("down", 12_000)
        let isDown = true
        const run = yield* start(yield* consume({ type }), loop, (value) => isDown ? down(value) : undefined, {
          ordering: "key",
          onFailure: (_, { value }) => down(value) ? { retryAfter: "1 minute" } : "nack"
        })
        yield* until(
          Effect.andThen(after(0), numberOf("pulsar_consumer_stopped_partitions")),
          (it) => it === 1,
          Schedule.forever
        )
        send(...times(20, (i) => `quiet/k/${i}`))
        yield* after(1000, 5)
        same(run.done(), times(20, (i) => `quiet/k/${i}`))
        isDown = false
        yield* until(
          Effect.map(after(10_000), () => broker.backlog("down", "s")),
          (left) => left === 0,
          Schedule.forever
        )
        same(ofTenant(run.done(), "down"), times(12_000, (i) => `down/k/${i}`))
      }).pipe(ownRegistry)
  )

  it.effect("stops only its own partition, which the metrics and a warning name", () =>
    Effect.gen(function*() {
      const log = logs()
      const { broker, consume, pileUp } = yield* tenants(["orders"])
      broker.createPartitionedTopic("orders", 2)
      pileUp("down", 12_000, "orders-partition-0")
      let isDown = true
      const consumer = yield* log.within(consume())
      const run = yield* start(consumer, "run", (value) => isDown ? down(value) : undefined, waitsLong)
      yield* until(
        Effect.andThen(after(0), numberOf("pulsar_consumer_stopped_partitions")),
        (it) => it === 1,
        Schedule.forever
      )
      broker.publishRaw("orders-partition-1", { partitionKey: "other" }, "quiet/other/0")
      yield* after(100)
      same([run.done(), yield* numberOf("pulsar_consumer_waiting_messages")], [["quiet/other/0"], 9000])
      const bytes = Number(yield* numberOf("pulsar_consumer_waiting_bytes"))
      assert.closeTo(bytes, 9000 * 2560, 9000 * 512)
      assert.closeTo(bytes / Number(yield* numberOf("pulsar_consumer_budget_used_ratio")), 64 * 1024 * 1024, 1)
      same(yield* states("pulsar_consumer_stuck_topic"), [
        { topic: "persistent://public/default/orders", subscription: "s", reason: "full", value: 1 }
      ])
      assert.match(log.lines.filter((line) => line.includes("takes no more")).join(), /^Warn: \S+orders-partition-0: /)
      isDown = false
      yield* after(3_600_000)
      yield* until(Effect.map(after(10_000), run.done), ({ length }) => length === 12_001, Schedule.forever)
      yield* after(10_000)
      same([yield* states("pulsar_consumer_stuck_topic"), yield* numberOf("pulsar_consumer_waiting_bytes")], [[], 0])
    }).pipe(ownRegistry))
})

describe("maxReceiveBytes", () => {
  it.effect("bounds all pile-ups together, and each leaves room for the next", () =>
    Effect.gen(function*() {
      const dead = times(8, (i) => `down${i}`)
      const { consume, pileUp, send } = yield* tenants([...dead, ...times(8, (i) => `quiet${i}`)])
      const maxReceiveBytes = 1024 * 1024
      const run = yield* start(yield* consume({ maxReceiveBytes }), "run", down, { concurrency: 4, ...waitsLong })
      const used: Array<number> = []
      for (const name of dead) {
        pileUp(name, 1000)
        yield* after(100)
        used.push(Number(yield* numberOf("pulsar_consumer_waiting_bytes")))
      }
      // Among 16 topics each takes a quarter of what is free.
      used.forEach((bytes, i) => assert.closeTo(bytes / maxReceiveBytes, 1 - 0.75 ** (i + 1), 0.02))
      send(...times(20, (i) => `quiet0/k/${i}`))
      yield* after(100)
      assert.lengthOf(run.done(), 20)
    }).pipe(ownRegistry))

  const usedShare = Effect.map(Effect.andThen(after(100), numberOf("pulsar_consumer_budget_used_ratio")), Number)

  it.effect("lets a busy topic reach the keys of all workers, however many topics are idle", () =>
    Effect.gen(function*() {
      const secondsWith = Effect.fnUntraced(function*(idle: number) {
        const { consume, send } = yield* tenants(["busy", ...times(idle, (i) => `idle${i}`)])
        send(...times(1600, (i) => `busy/k${Math.floor(i / 100)}/${i}`.padEnd(2000)))
        let done = 0
        const consumer = yield* consume({ maxReceiveBytes: "8 MiB" })
        yield* Effect.forkScoped(consumer.run(() => Effect.map(Effect.sleep(100), () => done++), { concurrency: 16 }))
        let seconds = 0
        for (; done < 1600 && seconds < 60; seconds += 0.5) yield* after(500, 5)
        return seconds
      }, Effect.scoped)
      const [alone, beside] = [yield* secondsWith(0), yield* secondsWith(199)]
      assert.isAtMost(beside, 1.4 * alone)
    }))

  it.effect("gives topics whose calls hang only the first half, and the others their shares of the rest", () =>
    Effect.gen(function*() {
      const hanging = times(4, (i) => `hanging${i}`)
      const { consume, pileUp, send } = yield* tenants([...hanging, "down", "quiet", ...times(94, (i) => `idle${i}`)])
      const done: Array<string> = []
      const handler = ({ value }: Message<string>) =>
        value.startsWith("hanging")
          ? Effect.never
          : down(value)
          ? Effect.fail("503")
          : Effect.sleep(done.push(value) && 10)
      const consumer = yield* consume({ maxReceiveBytes: 4 * 1024 * 1024 })
      yield* Effect.forkScoped(consumer.run(handler, { concurrency: 16, drainTimeout: 0, ...waitsLong }))
      for (const name of hanging) pileUp(name, 2000)
      const ofHanging = yield* usedShare
      assert.closeTo(ofHanging, 0.55, 0.1)
      pileUp("down", 2000)
      // Among 100 topics each takes a tenth of what is free.
      assert.closeTo((yield* usedShare) - ofHanging, (1 - ofHanging) / 10, 0.01)
      send(...times(80, (i) => `quiet/k${Math.floor(i / 10)}/${i}`))
      yield* after(150, 15)
      assert.lengthOf(done, 80)
    }).pipe(ownRegistry))

  it.effect("gives a topic's partitions one share together", () =>
    Effect.gen(function*() {
      const { broker, consume, pileUp } = yield* tenants(["down", "b", "c", "d"])
      broker.createPartitionedTopic("down", 8)
      yield* start(yield* consume({ maxReceiveBytes: 1024 * 1024 }), "run", down, waitsLong)
      for (let i = 0; i < 8; i++) {
        for (let j = 0; j < 300; j++) {
          broker.publishRaw(`down-partition-${i}`, { partitionKey: `k${i}` }, `down/k${i}/${j}`)
        }
        // The first partition leaves room for the others.
        if (i === 0) assert.closeTo(yield* usedShare, 0.5 / Math.SQRT2, 0.02)
      }
      assert.closeTo(yield* usedShare, 0.5, 0.03)
      pileUp("down-too", 1000, "b")
      assert.closeTo(yield* usedShare, 0.75, 0.03)
    }).pipe(ownRegistry))

  it.effect("leaves room for the later topics of a pattern that has only one", () =>
    Effect.gen(function*() {
      const { consume, pileUp } = yield* tenants([])
      pileUp("down", 1000)
      const topic = Topic.matching("persistent://public/default/down.*", { codec: Codec.string })
      yield* start(yield* consume({ topic, maxReceiveBytes: 1024 * 1024 }), "run", down, waitsLong)
      assert.closeTo(yield* usedShare, Math.SQRT1_2, 0.02)
    }).pipe(ownRegistry))

  it.effect.each(["keyShared", "failover"] as const)(
    "lets the chunked messages of a healthy topic through on %s, while stopped ones have all the memory",
    (type) =>
      Effect.gen(function*() {
        const dead = times(6, (i) => `down${i}`)
        const { broker, consume } = yield* tenants([...dead, "quiet"])
        const sendChunked = (name: string, number: number, chunks = 4) => {
          const parts = times(4, () => `${name}/k/${number}`.padEnd(25_000))
          const metadata = { producerName: "p", sequenceId: number, uuid: `${name}-${number}`, partitionKey: "k" }
          for (let chunkId = 0; chunkId < chunks; chunkId++) {
            broker.publishRaw(
              name,
              { ...metadata, chunkId, numChunksFromMsg: 4, totalChunkMsgSize: 100_000 },
              parts[chunkId]
            )
          }
        }
        const consumer = yield* consume({ type, maxReceiveBytes: 300_000, chunks: { maxPendingChunkBytes: 200_000 } })
        const run = yield* start(consumer, "run", down, { concurrency: 4, ...waitsLong })
        for (const name of dead) times(20, (number) => sendChunked(name, number))
        yield* after(20_000, 40)
        times(20, (number) => sendChunked("quiet", number))
        yield* after(2000, 40)
        same(run.done().map((value) => value.slice(0, 12).trim()), times(20, (i) => `quiet/k/${i}`))
        assert.isBelow(yield* consumer.queuedBytes, 300_000 + 7 * 110_000)
      })
  )
})

it.effect("the claims of a paused topic leave the window of those that are fetched ahead", () =>
  Effect.gen(function*() {
    const { broker, consume } = yield* stage()
    const distant = new DistantStore()
    const codec = ClaimCheck.wrap(Codec.string, { store: distant.store })
    const send = (value: string) => broker.publishRaw(tenantOf(value), {}, distant.claim(value))
    times(400, (i) => send(`down/k/${i}`))
    const consumer = yield* consume({ topic: ["down", "quiet"].map((name) => Topic.make(name, { codec })) })
    const run = yield* start(consumer, "run", (value) => value === "down/k/200" ? "429" : undefined, {
      onFailure: () => ({ retryAfter: "1 hour", scope: "topic" })
    })
    yield* after(2000, 50)
    times(600, (i) => send(`quiet/k/${i}`))
    // One after the other they would take 24 seconds.
    yield* after(12_000, 300)
    assert.lengthOf(ofTenant(run.done(), "quiet"), 600)
  }))

it.effect("a histogram has each message's age at its first attempt", () =>
  Effect.gen(function*() {
    const { broker, consume } = yield* tenants(["a", "b"])
    broker.publishRaw("a", {}, "a/k/0")
    broker.publishRaw("b", { deliverAtTime: 25_000 }, "b/k/0")
    yield* after(20_000)
    let calls = 0
    yield* start(yield* consume(), "run", () => ["429", "bad"][calls++], {
      onFailure: (error) => error === "429" ? { retryAfter: 100 } : "nack"
    })
    yield* after(10_000, 20)
    const [{ count, subscription, sum, topic }] = yield* states("pulsar_consumer_first_attempt_age_seconds")
    same([calls, count, subscription, topic], [4, 2, "s", undefined])
    assert.closeTo(Number(sum), 20, 1)
  }).pipe(ownRegistry))
