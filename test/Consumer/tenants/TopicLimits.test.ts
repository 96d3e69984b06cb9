/** The action `{ retryAfter, scope: "topic" }`, and the option `concurrencyPerTopic`. */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect } from "effect"
import * as Codec from "../../../src/Codec.ts"
import type { Message } from "../../../src/Message.ts"
import * as Topic from "../../../src/Topic.ts"
import { attempt, promiseClient, texts } from "../../guarantees/receivingWays.ts"
import { logs } from "../../support/logs.ts"
import { numberOf, ownRegistry, states } from "../../support/metrics.ts"
import { after } from "../order/support.ts"
import { everyWay, start, types } from "../outages/support.ts"
import { ofTenant, tenantOf, tenants, times } from "./support.ts"

const same = assert.deepStrictEqual
const ways = everyWay.filter(({ loop }) => loop !== "runTransactions")
const pausesTopic = { retryAfter: "10 seconds", scope: "topic" } as const
const keysOf = (tenant: string, count: number) => times(count, (i) => `${tenant}/k${i}/0`)

/** Counts the calls that run at once for each tenant. */
const overlaps = () => {
  const running = new Map<string, number>()
  const most = new Map<string, number>()
  const during = <E>(value: string, work: Effect.Effect<void, E>) =>
    Effect.suspend(() => {
      const tenant = tenantOf(value)
      running.set(tenant, (running.get(tenant) ?? 0) + 1)
      most.set(tenant, Math.max(most.get(tenant) ?? 0, running.get(tenant)!))
      return Effect.ensuring(work, Effect.sync(() => running.set(tenant, running.get(tenant)! - 1)))
    })
  return { during, most, running }
}

describe(`scope: "topic"`, () => {
  it.effect.each(ways)(
    "under $loop on $type gives a throttled topic one call after each pause, and stops no other",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { broker, consume, send } = yield* tenants(["slow", "quiet"])
        send(...keysOf("slow", 600))
        let isThrottled = true
        const errorOf = (value: string) => isThrottled && tenantOf(value) === "slow" ? "429" : undefined
        const consumer = yield* consume({ type, deadLetter: { topic: "dead", maxRedeliverCount: 1 } })
        const run = yield* start(consumer, loop, errorOf, { maxMessages: 10, onFailure: () => pausesTopic })
        yield* after(1000)
        send(...keysOf("quiet", 20))
        yield* after(34_000, 34)
        same(run.done(), keysOf("quiet", 20))
        same(run.calls.filter(({ hasFailed }) => hasFailed).map(({ at }) => Math.floor(at / 10_000)), [0, 1, 2, 3])
        same(
          [yield* numberOf("pulsar_consumer_paused_topics"), yield* states("pulsar_consumer_stuck_topic")],
          [1, [
            { topic: "persistent://public/default/slow", subscription: "s", reason: "paused", value: 1 }
          ]]
        )
        isThrottled = false
        yield* after(20_000, 20)
        assert.sameMembers(ofTenant(run.done(), "slow"), keysOf("slow", 600))
        same([broker.entries("dead").length, yield* states("pulsar_consumer_stuck_topic")], [0, []])
      }).pipe(ownRegistry)
  )

  it.effect("lets one call run at a time after the pause, until one passes", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* tenants(["slow"])
      send(...keysOf("slow", 100))
      const { during, running } = overlaps()
      const work = Effect.flatMap(
        Clock.currentTimeMillis,
        (now) => Effect.delay(now < 5000 ? Effect.fail("429") : Effect.void, 2000)
      )
      const consumer = yield* consume()
      yield* Effect.forkScoped(
        consumer.run(({ value }) => during(value, work), {
          concurrency: 8,
          drainTimeout: 0,
          onFailure: () => pausesTopic
        })
      )
      const seen: Array<number | undefined> = []
      for (const seconds of [1, 10, 2, 2]) {
        seen.push(yield* Effect.map(after(1000 * seconds, 2 * seconds), () => running.get("slow")))
      }
      same(seen, [8, 0, 1, 8])
    }))

  it.effect("gives the probes of all topics half of the workers, because they may hang", () =>
    Effect.gen(function*() {
      const dead = times(10, (i) => `dead${i}`)
      const { consume, send } = yield* tenants([...dead, "quiet"])
      send(...dead.flatMap((name) => keysOf(name, 2)))
      const calls: Array<string> = []
      const consumer = yield* consume()
      yield* Effect.forkScoped(consumer.run(({ value }) => {
        calls.push(tenantOf(value))
        const isDown = Effect.flatMap(
          Clock.currentTimeMillis,
          (now) => Effect.delay(Effect.fail("503"), now < 5000 ? 0 : 8000)
        )
        return value.startsWith("dead") ? isDown : Effect.void
      }, { concurrency: 4, drainTimeout: 0, onFailure: () => pausesTopic }))
      yield* after(9000, 9)
      calls.length = 0
      yield* after(2000, 2)
      send("quiet/k/0")
      yield* after(100)
      same(calls.map((tenant) => tenant.slice(0, 4)), ["dead", "dead", "quie"])
      yield* after(40_000, 40)
      assert.includeMembers(calls, dead)
    }))

  it.effect("doesn't stretch a throttled tenant's pauses beside 100 tenants that hang", () =>
    Effect.gen(function*() {
      const hanging = times(100, (i) => `hanging${i}`)
      const { consume, send } = yield* tenants([...hanging, "slow"])
      send(...hanging.flatMap((name) => keysOf(name, 2)))
      let calls = 0
      let done = 0
      const handler = ({ value }: Message<string>) =>
        tenantOf(value) !== "slow"
          ? Effect.delay(Effect.fail(5000), 5000)
          : ++calls % 21 === 0
          ? Effect.fail(1000)
          : Effect.sync(() => done++)
      const consumer = yield* consume()
      yield* Effect.forkScoped(consumer.run(handler, {
        concurrency: 32,
        concurrencyPerTopic: 4,
        drainTimeout: 0,
        onFailure: (retryAfter) => ({ retryAfter: retryAfter as number, scope: "topic" })
      }))
      yield* after(60_000, 60)
      send(...keysOf("slow", 2000))
      yield* after(60_000, 240)
      assert.isAtLeast(done, 1000)
    }))

  it.effect("pauses only the key on the retry topic, which all tenants share", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* tenants(["down", "quiet"])
      send("down/a/0", ...keysOf("quiet", 20))
      const seen = new Set<string>()
      const done: Array<string> = []
      const consumer = yield* consume({ deadLetter: { topic: "dead", retryTopic: "retry", maxRedeliverCount: 5 } })
      yield* Effect.forkScoped(consumer.run(({ value }) => {
        if (!seen.has(value)) return Effect.fail(seen.add(value) && "first")
        return tenantOf(value) === "down" ? Effect.fail("503") : Effect.sync(() => done.push(value))
      }, {
        onFailure: (error, { value }) =>
          error === "first"
            ? { reconsumeLater: value[0] === "d" ? 1000 : 3000 }
            : { retryAfter: "1 hour", scope: "topic" }
      }))
      yield* after(6000, 24)
      assert.lengthOf(done, 20)
    }))

  it.effect.each(types)("doesn't pause the other topics of a mixed group on %s", (type) =>
    Effect.gen(function*() {
      const { consume, send } = yield* tenants(["down", "b", "c"])
      send(...["down", "b", "c"].flatMap((name) => keysOf(name, 3)))
      const consumer = yield* consume({ type })
      yield* after(100)
      const run = yield* start(consumer, "runBatches", (value) => tenantOf(value) === "down" ? "503" : undefined, {
        onFailure: () => pausesTopic
      })
      yield* after(9000, 9)
      assert.sameMembers(run.done(), [...keysOf("b", 3), ...keysOf("c", 3)])
      same(run.calls.filter(({ hasFailed }) => hasFailed).map(({ values }) => values.length), [9, 3])
    }))

  it.effect("frees a healthy topic whose only key pauses with the many keys of a topic that is down", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* tenants(["down", "b"])
      send(...keysOf("down", 10), ...keysOf("b", 1))
      const consumer = yield* consume()
      yield* after(100)
      const run = yield* start(consumer, "runBatches", (value) => tenantOf(value) === "down" ? "503" : undefined, {
        onFailure: () => ({ retryAfter: "1 second" })
      })
      yield* after(60_000, 60)
      same(run.done(), keysOf("b", 1))
    }))

  it.effect("doesn't pause them because one topic of the group has asked for something else", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* tenants(["down", "b", "other"])
      send(...["down", "b", "other"].flatMap((name) => keysOf(name, 3)))
      const consumer = yield* consume()
      yield* after(100)
      const run = yield* start(consumer, "runBatches", (value) => tenantOf(value) === "down" ? "503" : undefined, {
        onFailure: (_, { value }) => tenantOf(value) === "other" ? "nack" : pausesTopic
      })
      yield* after(9000, 9)
      assert.sameMembers(ofTenant(run.done(), "b"), keysOf("b", 3))
    }))

  it.effect("doesn't pause a topic for a message of the retry topic in its group", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* tenants(["b"])
      const consumer = yield* consume({ type: "shared", deadLetter: { topic: "dead", retryTopic: "again" } })
      send(...keysOf("b", 3))
      broker.publishRaw("again", {}, "down/k/0")
      yield* after(100)
      const run = yield* start(consumer, "runBatches", (value) => tenantOf(value) === "down" ? "503" : undefined, {
        onFailure: () => pausesTopic
      })
      yield* after(9000, 9)
      same([run.calls[0].values.length, run.done()], [4, keysOf("b", 3)])
    }))

  it.effect("no longer counts a paused topic that a pattern has lost", () =>
    Effect.gen(function*() {
      const { broker, consume, send } = yield* tenants([])
      send("down/k/0")
      const topic = Topic.matching("persistent://public/default/down.*", { codec: Codec.string })
      yield* start(yield* consume({ topic }), "run", () => "503", {
        onFailure: () => ({ retryAfter: "1 day", scope: "topic" })
      })
      yield* after(1000)
      same(yield* numberOf("pulsar_consumer_paused_topics"), 1)
      broker.deleteTopic("down")
      yield* after(180_000, 18)
      same(yield* numberOf("pulsar_consumer_paused_topics"), 0)
    }).pipe(ownRegistry))

  it.effect("works with promises, where it follows the calls of retry", () =>
    Effect.gen(function*() {
      const { broker, send } = yield* tenants([])
      send(...keysOf("slow", 50), ...keysOf("quiet", 5))
      const client = yield* promiseClient(broker)
      const topic = ["slow", "quiet"].map((name) => texts(name))
      const consumer = yield* attempt(() =>
        client.subscribe({ topic, subscription: "s", type: "shared", initialPosition: "earliest" })
      )
      const calls: Array<string> = []
      yield* Effect.forkScoped(attempt(() =>
        consumer.run(({ value }) => {
          if (calls.push(value) && tenantOf(value) === "slow") throw new Error("429")
        }, { retry: { times: 1 }, onFailure: () => pausesTopic })
      ))
      yield* after(25_000, 100)
      same(ofTenant(calls, "quiet"), keysOf("quiet", 5))
      assert.isAtMost(ofTenant(calls, "slow").length, 6)
    }))

  it.effect("is refused by runTransactions, where only the group pauses", () =>
    Effect.gen(function*() {
      const log = logs()
      const { consume, send } = yield* tenants(["t"])
      send("t/a/0", "t/b/0")
      const errorOf = (value: string) => value === "t/a/0" ? "429" : undefined
      const run = yield* log.within(
        start(yield* consume(), "runTransactions", errorOf, { maxMessages: 1, onFailure: () => pausesTopic })
      )
      yield* after(1000, 5)
      same(run.done(), ["t/b/0"])
      assert.match(log.lines.join("\n"), /Error: .*runTransactions can't pause a topic/)
    }))

  it.effect("that is misspelled is named in the log", () =>
    Effect.gen(function*() {
      const log = logs()
      const { consume, send } = yield* tenants(["t"])
      send("t/a/0")
      const onFailure = () => ({ retryAfter: 1000, scope: "tenant" as never })
      yield* log.within(start(yield* consume(), "run", () => "429", { onFailure }))
      yield* after(100)
      assert.match(log.lines.join("\n"), /scope .*one of "key", "topic"/)
    }))
})

describe("concurrencyPerTopic", () => {
  it.effect.each(ways)(
    "under $loop on $type keeps a topic whose calls hang from taking all workers",
    ({ loop, type }) =>
      Effect.gen(function*() {
        const { consume, send } = yield* tenants(["hangs", "quiet"])
        send(...keysOf("hangs", 100))
        const { during, most } = overlaps()
        const done: Array<string> = []
        const handle = (messages: ReadonlyArray<Message<string>>) => {
          const values = messages.map(({ value }) => value)
          assert.lengthOf(new Set(values.map(tenantOf)), 1)
          const millis = tenantOf(values[0]) === "hangs" ? 60_000 : 10
          return during(values[0], Effect.map(Effect.sleep(millis), () => void done.push(...values)))
        }
        const consumer = yield* consume({ type })
        const options = { concurrency: 8, concurrencyPerTopic: 3, drainTimeout: 0 }
        yield* Effect.forkScoped(
          loop === "run"
            ? consumer.run((message) => handle([message]), options)
            : consumer.runBatches(handle, { ...options, maxMessages: 2 })
        )
        yield* after(1000, 5)
        send(...keysOf("quiet", 20))
        yield* after(1000, 20)
        assert.sameMembers(done, keysOf("quiet", 20))
        yield* after(2_100_000, 70)
        same([done.length, Object.fromEntries(most)], [120, { hangs: 3, quiet: 3 }])
      })
  )

  it.effect("keeps each group to one topic, even if it isn't below `concurrency`", () =>
    Effect.gen(function*() {
      const { consume, send } = yield* tenants(["a", "b"])
      send(...keysOf("a", 3), ...keysOf("b", 3))
      const consumer = yield* consume()
      yield* after(1000)
      const groups: Array<string> = []
      const handle = (messages: ReadonlyArray<Message<string>>) =>
        Effect.sync(() => void groups.push(messages.map(({ value }) => tenantOf(value)).join("")))
      yield* Effect.forkScoped(consumer.runBatches(handle, { concurrency: 1, concurrencyPerTopic: 1 }))
      yield* after(1000, 5)
      assert.sameMembers(groups, ["aaa", "bbb"])
    }))

  it.effect("is refused by runTransactions", () =>
    Effect.gen(function*() {
      const consumer = yield* (yield* tenants(["t"])).consume()
      const error = yield* Effect.flip(consumer.runTransactions(() => Effect.void, { concurrencyPerTopic: 1 } as {}))
      assert.match(error.message, /concurrencyPerTopic/)
    }))
})
