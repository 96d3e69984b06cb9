/** Runs one worker of one version through one trouble, on today's TestBroker and in simulated time. */
import { Cause, Clock, Effect, Exit, Metric, Random, References, Scope } from "effect"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import type { Code } from "../../src/Warnings.ts"
import { runToEnd } from "../sweep/time.ts"
import { type Counts, countsOf, type Sent } from "./counts.ts"
import { type Call, DatabaseServer } from "./database.ts"
import { startInstance } from "./instance.ts"
import { floodOf, type OrderEvent, steadyOrders, subscription, tenants, type Topics, topicsOf } from "./shop.ts"
import type { Trouble } from "./troubles.ts"
import type { Version } from "./version.ts"
import { storesOf, type Worker } from "./worker.ts"

export interface Outcome {
  /** Undefined if the run has not ended properly. */
  readonly counts: Counts | undefined
  /** What no count shows: a crash, a backlog that stays, or a run without an end. */
  readonly faults: ReadonlyArray<string>
}

/** The writes of this second wait for a lock, and the trouble begins in its middle. */
const troubledSecond = 5
/** How long the workers may take for their backlog, when the traffic and the trouble are over. */
const catchUpSeconds = 600

/** A send to a feed counts as a write at the time when the broker has stored it. */
const writesToFeeds = Effect.fnUntraced(function*(broker: TestBroker.TestBroker, { feedOf }: Topics) {
  const writes: Array<Call> = []
  for (const feed of tenants.map(feedOf)) {
    const times = broker.entries(feed.name).flatMap(({ messages, storedAt }) => new Array(messages).fill(storedAt))
    for (const [i, event] of (yield* eventsOn(broker, feed.name)).entries()) {
      writes.push({ events: [event], from: times[i], to: times[i], outcome: "written" })
    }
  }
  return writes
})

const eventsOn = (broker: TestBroker.TestBroker, topic: string) =>
  Effect.map(
    broker.messages(topic),
    (messages) => messages.map(({ value }): OrderEvent => JSON.parse(Buffer.from(value!).toString()))
  )

const playOn = Effect.fnUntraced(function*(
  broker: TestBroker.TestBroker,
  version: Version,
  worker: Worker,
  trouble: Trouble
) {
  const clock = yield* Clock.Clock
  const now = () => clock.currentTimeMillisUnsafe()
  const topics = topicsOf(version)
  const stores = storesOf(worker, topics)
  const inputOf = ({ store = 0, tenant }: Pick<OrderEvent, "store" | "tenant">) =>
    (stores[store] ?? (worker.hasTenantTopics ? topics.ordersOf(tenant) : topics.orders)).name
  const inputs = [...new Set([...tenants.map((tenant) => inputOf({ tenant })), ...stores.map(({ name }) => name)])]
  if (worker.partitions !== undefined) broker.createPartitionedTopic(topics.orders.name, worker.partitions)
  for (const topic of [...inputs, ...tenants.map((it) => topics.feedOf(it).name), topics.letters.name]) {
    broker.createSubscription(topic, subscription, "earliest")
  }

  const faults: Array<string> = []
  const database = new DatabaseServer(clock, worker.writeMillis ?? 20)
  const deployment = yield* Scope.fork(yield* Effect.scope)
  const onCrash = (text: string) => void faults.push(`a process has ended: ${text.split("\n", 1)[0]}`)
  const warnings: Array<Code> = []
  const setting = { version, worker, broker, database, onCrash, onWarning: (code: Code) => void warnings.push(code) }
  // One after the other, so that the first is the active one.
  const instances = yield* Effect.forEach(
    Array.from({ length: worker.processes }, (_, i) => `pod-${i}`),
    (pod) => Effect.tap(startInstance({ ...setting, pod }), Effect.sleep(1300))
  ).pipe(Scope.provide(deployment))

  const batching = { mixKeys: worker.mixesKeys }
  const producer = yield* version.effect.Producer.makeMulti({ codec: topics.codec, batching })
  const sent: Array<Sent> = []
  const send = (events: ReadonlyArray<OrderEvent>) =>
    Effect.forEach(events, (event) => {
      sent.push({ event, at: now() })
      return producer.send(inputOf(event), event, { key: event.order })
    }, { concurrency: "unbounded", discard: true })
  const eventsAt = trouble.traffic ?? worker.traffic ?? steadyOrders
  const traffic = Effect.forEach(
    Array.from({ length: trouble.trafficSeconds ?? 15 }, (_, second) => eventsAt(second)),
    (events, second) => Effect.delay(send(events), 1000 * second),
    { concurrency: "unbounded" }
  )

  const troubled = Effect.gen(function*() {
    yield* Effect.sleep(1000 * troubledSecond - 100)
    database.isLocked = true
    yield* Effect.sleep(600)
    database.isLocked = false
    const flood = worker.meetsFlood && trouble.victim !== undefined ? floodOf(trouble.victim) : []
    yield* Effect.all([trouble.cause({ broker, database, instances, topics }), Effect.delay(send(flood), 5000)], {
      concurrency: 2
    })
    return now()
  })
  const [, calmAt] = yield* Effect.all([traffic, troubled], { concurrency: 2 })

  // A handler that has outlived its message may still write.
  const isBusy = () => database.running > 0 || inputs.some((topic) => broker.backlog(topic, subscription) > 0)
  for (let second = 0; second < catchUpSeconds && isBusy(); second++) yield* Effect.sleep(1000)
  if (isBusy()) faults.push(`the workers have not caught up ${catchUpSeconds} seconds after the trouble`)
  yield* Scope.close(deployment, Exit.void)

  const counts = countsOf({
    isOrdered: worker.isOrdered,
    owed: sent.filter(({ event }) => !worker.ignoresViews || event.kind !== "viewed"),
    calls: [...database.calls, ...yield* writesToFeeds(broker, topics)],
    letters: yield* eventsOn(broker, topics.letters.name),
    invalid: trouble.invalid,
    commands: broker.commands,
    warnings,
    calmAt,
    victim: trouble.victim
  })
  return { counts, faults } satisfies Outcome
})

/** The seed decides the clients' jitter. The same arguments give the same outcome. */
export const play = async (version: Version, worker: Worker, trouble: Trouble, seed: number): Promise<Outcome> => {
  const program = Effect.gen(function*() {
    const broker = yield* TestBroker.make({ transport: "memory", logLimit: 1_000_000 })
    return yield* Effect.scoped(playOn(broker, version, worker, trouble)).pipe(
      Effect.provide(version.effect.PulsarClient.layer({ serviceUrl: broker.serviceUrl })),
      Effect.provide(TestBroker.layerTransport(broker))
    )
  }).pipe(
    Effect.scoped,
    Effect.provideService(References.MinimumLogLevel, "None"),
    Effect.provideService(Metric.MetricRegistry, new Map()),
    Random.withSeed(seed)
  )
  const exit = await runToEnd(program, 60)
  if (exit?._tag === "Success") return exit.value
  const fault = exit === undefined ? "a call never returns, or the client spins" : Cause.pretty(exit.cause)
  return { counts: undefined, faults: [fault] }
}
