/**
 * The log lines that a client writes during an outage.
 */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Schema, Scope } from "effect"
import { TestClock } from "effect/testing"
import { OutageLog } from "../../../src/Client/observing/outages.ts"
import * as PulsarClient from "../../../src/PulsarClient.ts"
import * as PulsarError from "../../../src/PulsarError.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import { settle } from "../../support/consuming.ts"
import { logs } from "../../support/logs.ts"
import { clientOf, consumer, producer, topic } from "../../support/memoryClient.ts"
import { start } from "../../support/sessions.ts"

const named = (name: string) => ({ topic: Topic.make(name, topic) })

/** Creates a broker, and a client whose log lines are captured. */
const watched = Effect.fnUntraced(function*(options: Partial<PulsarClient.Options> = {}) {
  const log = logs()
  const broker = yield* TestBroker.make({ transport: "memory" })
  const client = yield* log.within(clientOf([broker], options))
  return { ...log, broker, client }
})

describe("the log of an outage", () => {
  it.effect("100 producers that lose their broker log one warning with the reason, and one line when all have reconnected", () =>
    Effect.gen(function*() {
      const { broker, client, lines } = yield* watched()
      const names = Array.from({ length: 100 }, (_, i) => `t${i}`)
      yield* Effect.forEach(names, (name) => producer(client, named(name)), { discard: true })
      yield* TestClock.adjust("2 seconds")
      broker.on("CONNECT", "always", TestBroker.closeSocket)
      broker.dropConnections()
      yield* TestClock.adjust("10 seconds")
      assert.strictEqual(lines.length, 1)
      assert.match(
        lines[0],
        /^Warn: persistent:\/\/public\/default\/t\d+ and 99 more: not connected, trying again: .*connection to /
      )
      broker.clearScript()
      yield* TestClock.adjust("12 seconds")
      assert.strictEqual(lines.length, 2)
      assert.match(lines[1], /^Info: persistent:\/\/public\/default\/t\d+ and 99 more: connected after 1\d\.\d s$/)
    }))

  it.effect("an unreachable broker is logged at once, while Producer.make is still retrying", () =>
    Effect.gen(function*() {
      const { broker, client, lines } = yield* watched()
      broker.on("CONNECT", "always", TestBroker.closeSocket)
      const making = yield* start(Effect.flip(producer(client)))
      yield* settle
      assert.isUndefined(making.pollUnsafe())
      assert.strictEqual(lines.length, 1)
      assert.include(lines[0], `Warn: ${topic.name}: not connected, trying again`)
      yield* TestClock.adjust("31 seconds")
      assert.isDefined(making.pollUnsafe())
      // The final failure isn't logged, because the caller of Producer.make receives it.
      yield* TestClock.adjust("1 hour")
      assert.strictEqual(lines.length, 1)
    }))

  it.effect("a brief topic unload logs no outage", () =>
    Effect.gen(function*() {
      const { broker, client, lines } = yield* watched()
      yield* producer(client)
      yield* TestClock.adjust("1 minute")
      broker.on("PRODUCER", 1, TestBroker.replyError("ServiceNotReady", "it is being unloaded"))
      broker.unload(topic.name)
      yield* TestClock.adjust("1 minute")
      assert.strictEqual((yield* client.connection.state)._tag, "Connected")
      assert.deepStrictEqual(lines, [])
    }))

  it.effect("a consumer that stays disconnected gets reminders at growing intervals, and a new outage is still logged", () =>
    Effect.gen(function*() {
      const { broker, client, lines } = yield* watched()
      const stuck = `${topic.name}-stuck`
      yield* consumer(client, named(stuck))
      yield* producer(client)
      yield* TestClock.adjust("1 minute")
      broker.on("SUBSCRIBE", "always", TestBroker.replyError("ConsumerBusy", "somebody has it"))
      broker.dropConnections()
      yield* TestClock.adjust("16 minutes")
      const [first, ...reminders] = lines
      assert.include(first, "and 1 more")
      assert.strictEqual(reminders.length, 4)
      for (const line of reminders) assert.match(line, /^Warn: .*-stuck: not connected for \d+\.\d s.*somebody has it$/)
      broker.dropConnections()
      yield* TestClock.adjust("30 seconds")
      assert.match(lines[5], /^Warn: .*trying again/)
      assert.match(lines[6], /^Info: persistent:\/\/public\/default\/t: connected after 0\.\d s$/)
      assert.strictEqual(lines.length, 7)
    }))

  it.effect("a connection that keeps dropping right after it opens is logged as one outage", () =>
    Effect.gen(function*() {
      const { broker, client, lines } = yield* watched()
      yield* producer(client)
      yield* TestClock.adjust("1 minute")
      const flapping = yield* start(Effect.forever(Effect.andThen(
        Effect.sync(() => broker.dropConnections()),
        Effect.sleep("300 millis")
      )))
      yield* TestClock.adjust("30 seconds")
      assert.strictEqual(lines.length, 1)
      flapping.interruptUnsafe()
      yield* TestClock.adjust("30 seconds")
      assert.strictEqual(lines.length, 2)
    }))

  it.effect("a periodic partition check logs a repeated failure once, and nothing during an outage", () =>
    Effect.gen(function*() {
      const { broker, client } = yield* watched()
      const { lines, within } = logs()
      broker.createPartitionedTopic("t", 2)
      yield* within(producer(client))
      const refuse = TestBroker.replyError("AuthorizationError", "not yours")
      broker.on("PARTITIONED_METADATA", "always", refuse)
      yield* TestClock.adjust("5 minutes")
      assert.strictEqual(lines.length, 1)
      assert.match(lines[0], /^Warn: .*could not look for new partitions, or open one, trying again: .*not yours/)
      broker.clearScript()
      yield* TestClock.adjust("1 minute")
      broker.on("PARTITIONED_METADATA", "always", refuse)
      yield* TestClock.adjust("2 minutes")
      assert.strictEqual(lines.length, 2)
      broker.clearScript()
      yield* TestClock.adjust("1 minute")
      broker.on("CONNECT", "always", TestBroker.closeSocket)
      broker.dropConnections()
      yield* TestClock.adjust("3 minutes")
      assert.strictEqual(lines.length, 2)
    }))

  it.effect("a producer that fails permanently logs one error", () =>
    Effect.gen(function*() {
      const { broker, client, lines } = yield* watched()
      const scope = yield* Scope.make()
      const { lines: own, within } = logs()
      yield* Scope.provide(within(producer(client)), scope)
      broker.terminate("t")
      yield* TestClock.adjust("1 minute")
      yield* Scope.close(scope, Exit.void)
      assert.deepStrictEqual(lines, [])
      assert.strictEqual(own.length, 1)
      assert.match(own[0], /^Error: .*: the producer has failed for good: .*terminated/i)
    }))
})

describe("OutageLog", () => {
  const client = { who: Schema.Literals([0, 1, 2]), millis: Schema.Literals([0, 400, 3000, 12_000, 90_000]) }
  const unreachable = PulsarError.make("connect", new PulsarError.ConnectionError({ message: "" }))
  const busy = PulsarError.make("subscribe", new PulsarError.BusyError({ message: "", holder: "consumer" }))

  it.prop(
    "a session that is disconnected for over a minute has had a warning, and an outage ends only when no session is left in it",
    {
      events: Schema.Array(Schema.Struct({ ...client, what: Schema.Literals(["unreachable", "busy", "back", "gone"]) }))
    },
    ({ events }) => {
      const log = new OutageLog()
      const owners = [{}, {}, {}]
      const away = new Map<object, number>()
      let now = 0
      let toldAt = -Infinity
      const fail = (owner: object, error: PulsarError.PulsarError) => {
        const outage = log.lost(owner, "t", now)
        assert.isFalse(outage.isOver)
        if (outage.isDue(error, now)) toldAt = now
      }
      for (const { millis, what, who } of events) {
        // Every disconnected session retries every five seconds.
        for (const end = now + millis; now < end;) {
          now = Math.min(end, now + 5000)
          for (const [owner, since] of away) {
            fail(owner, busy)
            if (now - since > 66_000) assert.isAbove(toldAt, since - 10_000)
          }
        }
        const owner = owners[who]
        if (what === "back" || what === "gone") {
          const outage = what === "back" ? log.back(owner, now) : log.gone(owner)
          away.delete(owner)
          if (outage?.isOver === true) assert.strictEqual(outage.away.size, 0)
        } else {
          if (!away.has(owner)) away.set(owner, now)
          fail(owner, what === "busy" ? busy : unreachable)
        }
        assert.strictEqual(log.isOn && away.size === 0, false)
      }
    }
  )
})
