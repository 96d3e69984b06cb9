/**
 * What ordinary services ask of their broker, for each consumer and partition. This is the one test that counts background
 * requests, and it has only upper limits. `--silent=false` prints the counts.
 */
import { assert, describe, it } from "@effect/vitest"
import { Clock, Effect, Logger, Random, type Scope, Stream } from "effect"
import { Codec, Consumer, PulsarClient, Reader, TableView, Topic } from "../../../../src/index.ts"
import type { MessageMetadataInput } from "../../../../src/Protocol/PulsarApiGenerated.js"
import * as TestBroker from "../../../../src/testing/TestBroker.ts"
import { clientOf } from "../../../support/memoryClient.ts"
import { runToEnd } from "../../../sweep/time.ts"

const minute = 60_000
const hour = 60 * minute
const topic = Topic.make("jobs", { codec: Codec.string })

type Step = Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>
type Traffic = Effect.Effect<unknown, never, TestBroker.TestBroker>
type Type = Consumer.Options<string>["type"]

interface Service {
  readonly replicas: ReadonlyArray<Step>
  /** Runs beside the replicas. */
  readonly traffic?: Traffic
  readonly idleChecks?: false
}

const send = (value: string, metadata: Partial<MessageMetadataInput> = {}) =>
  TestBroker.TestBroker.useSync((broker) => broker.publishRaw(topic.name, { partitionKey: value, ...metadata }, value))
const sendDelayed = (millis: number) =>
  Effect.flatMap(Clock.currentTimeMillis, (now) => send("delayed", { deliverAtTime: now + millis }))
const sendChunked = Effect.forEach(
  [0, 1],
  (chunkId) => send("c", { uuid: "u", sequenceId: 0, chunkId, numChunksFromMsg: 2, totalChunkMsgSize: 2 })
)
const every = (millis: number, step: Traffic) => Effect.forever(Effect.delay(step, millis))

const handle = ({ value }: { readonly value: string }) =>
  value === "slow" ? Effect.never : value === "failing" ? Effect.fail("no") : Effect.void
const subscribe = (type: Type) => Consumer.make({ topic, subscription: "s", type })
const workers = (type: Type, count = 3): ReadonlyArray<Step> =>
  Array(count).fill(
    Effect.flatMap(subscribe(type), ({ run }) => Effect.forkScoped(run(handle, { concurrency: 2, drainTimeout: 0 })))
  )
const reader = Effect.flatMap(
  Reader.make({ topic, start: "earliest" }),
  ({ messages }) => Effect.forkScoped(Stream.runDrain(messages))
)

/** A client without pings, and without the timer that measures its event loop. Their ticks would take most of the test's time. */
const quietClientOf = Effect.fnUntraced(function*(broker: TestBroker.TestBroker, idleChecks?: false) {
  const clock = yield* Clock.Clock
  let isStarting = true
  const client = yield* Effect.provideService(
    clientOf([broker], { idleChecks, keepAliveInterval: "1 day" }),
    Clock.Clock,
    {
      ...clock,
      sleep: (time) => isStarting ? Effect.never : clock.sleep(time)
    }
  )
  yield* Effect.sleep(1)
  isStarting = false
  return client
})

/** Plays a service on the test clock. Each replica has its own connection, and the result has their highest counts after `from`. */
const play = async ({ idleChecks, replicas, traffic = Effect.void }: Service, from: number, until: number) => {
  const day = Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    const count = (type: TestBroker.CommandName) => {
      const counts = new Map<number, number>()
      const tally = TestBroker.run(({ handle, received: { command, connection } }) => {
        // A nack on Exclusive resubscribes the consumer itself, which leaves nothing in the broker.
        if (command.subscribe?.durable !== true) counts.set(connection, (counts.get(connection) ?? 0) + 1)
        handle()
      })
      broker.on(type, "always", tally)
      return () => Math.max(0, ...counts.values())
    }
    for (const replica of replicas) {
      const client = yield* quietClientOf(broker, idleChecks)
      yield* Effect.provideService(replica, PulsarClient.PulsarClient, client)
    }
    yield* Effect.andThen(Effect.forkScoped(traffic), Effect.sleep(from))
    const [subscriptions, lastIds, statistics] = [
      count("SUBSCRIBE"),
      count("GET_LAST_MESSAGE_ID"),
      count("CONSUMER_STATS")
    ]
    yield* Effect.sleep(until - from)
    return { subscriptions: subscriptions(), lastIds: lastIds(), statistics: statistics() }
  })
  const broker = TestBroker.make({ transport: "memory", serverVersion: "Pulsar Server4.0.8" })
  const program = Effect.scoped(Effect.provideServiceEffect(day, TestBroker.TestBroker, broker))
  const exit = await runToEnd(program.pipe(Effect.provide(Logger.layer([])), Random.withSeed("day")), 25 * 60)
  assert.isDefined(exit, "the day never ends")
  const counts = await Effect.runPromise(exit)
  console.log(counts)
  return counts
}

/** How often a request comes in a day, at this interval. */
const eachOf = (seconds: number) => 24 * hour / (1000 * seconds)

/** `questions` limits the last ids and the statistics together. */
type Budget = Awaited<ReturnType<typeof play>> & { readonly questions?: number }

const keeps = (from: number, services: Record<string, readonly [Service, Budget]>, until = 24 * hour) => {
  for (const [title, [service, budget]] of Object.entries(services)) {
    it(title, async () => {
      const counts = await play(service, from, until)
      for (const kind of ["subscriptions", "lastIds", "statistics"] as const) {
        assert.isAtMost(counts[kind], budget[kind], kind)
      }
      assert.isAtMost(counts.lastIds + counts.statistics, budget.questions ?? Infinity, "questions")
    }, 300_000)
  }
}

/** The second look of a minute comes 124 seconds after the subscribe. */
describe("after two minutes, at most one question a minute", () => {
  const [from, minutes] = [125_000, 180]
  const nothing = { subscriptions: 0, lastIds: 0, statistics: 0 }
  const idle = { ...nothing, statistics: minutes }
  const reading = { ...nothing, lastIds: minutes }
  const trickle = Effect.forever(
    Effect.flatMap(Random.nextBetween(3000, 60_000), (gap) => Effect.delay(send("a"), gap))
  )
  const nonDurable = Effect.flatMap(
    Consumer.make({ topic, subscription: "s", type: "keyShared", durable: false }),
    ({ run }) => Effect.forkScoped(run(handle))
  )
  const takesTime = Effect.flatMap(
    subscribe("shared"),
    ({ run }) => Effect.forkScoped(run(() => Effect.sleep("20 seconds"), { concurrency: 10, drainTimeout: 0 }))
  )
  keeps(from, {
    "an idle Shared pool": [{ replicas: workers("shared"), traffic: send("a") }, idle],
    "an idle Exclusive consumer of an empty topic": [{ replicas: workers("exclusive", 1) }, idle],
    "a busy Shared consumer": [
      { replicas: workers("shared", 1), traffic: every(2000, send("a")) },
      { ...idle, lastIds: minutes, questions: minutes }
    ],
    "a trickle for a Shared pool": [{ replicas: workers("shared"), traffic: trickle }, idle],
    "a trickle for an Exclusive consumer": [{ replicas: workers("exclusive", 1), traffic: trickle }, nothing],
    "a trickle for a Failover pair": [{ replicas: workers("failover", 2), traffic: trickle }, nothing],
    "a trickle for a Key_Shared consumer, which also asks when its permits may have run out": [
      { replicas: workers("keyShared", 1), traffic: trickle },
      { ...nothing, lastIds: 3 }
    ],
    "a trickle for a slow handler, whose changing backlog can cost two": [
      { replicas: [takesTime], traffic: trickle },
      { ...idle, lastIds: minutes }
    ],
    "a trickle for a reader": [{ replicas: [reader], traffic: trickle }, nothing],
    "one delayed message": [
      { replicas: workers("keyShared", 1), traffic: sendDelayed(48 * hour) },
      { subscriptions: 0, lastIds: minutes / 15, statistics: minutes - minutes / 15 + 1 }
    ],
    "one delayed message for a non-durable consumer": [
      { replicas: [nonDurable], traffic: sendDelayed(48 * hour) },
      { subscriptions: 0, lastIds: minutes / 15, statistics: minutes, questions: minutes }
    ],
    "an idle reader and table view": [{ replicas: [reader, TableView.make({ topic })], traffic: send("a") }, reading]
  }, from + minutes * minute)
})

describe("after five minutes", () => {
  keeps(5 * minute, {
    "an idle Shared consumer that has had a chunked message": [
      { replicas: workers("shared", 1), traffic: sendChunked },
      { subscriptions: 0, lastIds: 0, statistics: eachOf(10) + eachOf(60) }
    ]
  })
})

describe("with idleChecks: false", () => {
  const nothing = { subscriptions: 0, lastIds: 0, statistics: 0 }
  const idleChecks = false
  keeps(0, {
    "an idle consumer, a reader and a table view, from their start": [
      { idleChecks, replicas: [...workers("shared", 1), reader, TableView.make({ topic })], traffic: send("a") },
      { ...nothing, lastIds: eachOf(60) + 10 }
    ]
  })
  keeps(minute, {
    "an idle Shared pool": [{ idleChecks, replicas: workers("shared"), traffic: send("a") }, nothing],
    "an idle Key_Shared pool": [{ idleChecks, replicas: workers("keyShared"), traffic: send("a") }, nothing],
    "an idle Exclusive consumer of an empty topic": [{ idleChecks, replicas: workers("exclusive", 1) }, nothing],
    "one delayed message": [{ idleChecks, replicas: workers("shared"), traffic: sendDelayed(48 * hour) }, nothing],
    "one slow message": [{ idleChecks, replicas: workers("shared"), traffic: send("slow") }, nothing]
  })
})

describe("after an hour", () => {
  const standing = { subscriptions: 2 * 24, lastIds: eachOf(8), statistics: eachOf(8) }
  const stream = Effect.flatMap(subscribe("exclusive"), ({ messages }) => Effect.forkScoped(Stream.runDrain(messages)))
  keeps(hour, {
    "one delayed message": [{ replicas: workers("shared"), traffic: sendDelayed(48 * hour) }, standing],
    "all messages delayed by days": [
      { replicas: workers("shared"), traffic: every(minute, sendDelayed(48 * hour)) },
      standing
    ],
    "all messages delayed by minutes": [{
      replicas: workers("shared"),
      traffic: every(2 * minute, sendDelayed(10 * minute))
    }, standing],
    "all messages delayed, on Key_Shared": [{
      replicas: workers("keyShared", 1),
      traffic: every(2 * minute, sendDelayed(10 * minute))
    }, standing],
    "two delayed messages beside occasional others": [{
      replicas: workers("shared"),
      traffic: Effect.andThen(Effect.replicateEffect(sendDelayed(48 * hour), 2), every(minute, send("a")))
    }, standing],
    // Each gap after an undelayed message looks like a stall, so this service pays for a prompt search.
    "occasional messages, half of them delayed": [
      {
        replicas: workers("shared"),
        traffic: every(minute, Effect.flatMap(Random.next, (r) => r < 0.5 ? send("a") : sendDelayed(r * hour)))
      },
      { ...standing, subscriptions: eachOf(60) }
    ],
    "all messages delayed, but for a chunked one": [{
      replicas: workers("shared", 1),
      traffic: Effect.all([sendDelayed(48 * hour), sendChunked, every(minute, sendDelayed(48 * hour))])
    }, standing],
    "one slow message": [{ replicas: workers("shared"), traffic: send("slow") }, standing],
    "one failing message": [{ replicas: workers("shared"), traffic: send("failing") }, standing],
    "one failing message, on Exclusive": [{ replicas: workers("exclusive", 1), traffic: send("failing") }, standing],
    "an idle Stream with an unacknowledged message": [{ replicas: [stream], traffic: send("a") }, standing]
  })
})
