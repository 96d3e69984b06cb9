/**
 * A chaos run: mixed traffic through the proxy to a real broker of its own, faults by the schedule, and a judgement.
 *
 * What it holds the client to: every send is answered, nothing with a receipt is lost, nothing is stored twice where
 * the broker deduplicates, exclusive and failover consumers see each producer's order, and 30 seconds after the last
 * fault nothing waits: no send, no subscription. A run with silent cuts also checks that no consumer handles a message
 * again that it has acknowledged, unless the broker was killed or the topic unloaded in between.
 */
import { Cause, Duration, Effect, Exit, Fiber, Layer, References, Scope, Stream } from "effect"
import { setTimeout as sleep } from "node:timers/promises"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Telemetry, Topic } from "../../src/index.ts"
import { type Admin, admin } from "../pulsar/admin.ts"
import { type RunningBroker, startBroker } from "../pulsar/broker.ts"
import { type Guarantee, Ledger, payloadOf } from "./Ledger.ts"
import { ChaosProxy } from "./Proxy.ts"
import * as Schedule from "./Schedule.ts"
import { Trace } from "./Trace.ts"
import { watchUnloads } from "./unloads.ts"

export interface Options {
  readonly seed: number
  readonly durationMillis: number
  readonly everyMillis?: number | undefined
  readonly killEveryMillis?: number | undefined
  readonly cutEveryMillis?: number | undefined
  /** Payloads are damaged, too, and order is not judged; see the schedule. */
  readonly damage?: boolean | undefined
  /** A broker from `startChaosBroker`, which the caller stops. By default the run starts its own. */
  readonly broker?: RunningBroker | undefined
  /** Where the broker's log stays; by default it goes with the broker. */
  readonly brokerLog?: string | undefined
  /** Only topics whose name has this in it. */
  readonly only?: string | undefined
  /** So many topics of each kind. Default 1. */
  readonly copies?: number | undefined
  /** Where the story of all messages goes, a line for each command about them. */
  readonly traceFile?: string | undefined
  /** How long all may take to be in order after the last fault. Default 30 seconds. */
  readonly drainMillis?: number | undefined
  /** Told a line at a time what happens. */
  readonly log?: ((line: string) => void) | undefined
}

export interface Report {
  readonly sent: number
  readonly failures: ReadonlyMap<string, number>
  readonly deliveries: { readonly all: number; readonly again: number }
  readonly connections: number
  readonly faults: number
  /** From the last fault's end until every send was answered and every subscription had everything. */
  readonly drainMillis: number
  readonly violations: ReadonlyArray<string>
}

/** What has not come after this won't come. */
const lostMillis = 120_000

interface Traffic {
  readonly topic: string
  readonly partitions?: number
  readonly guarantee: Guarantee
  readonly producer: Partial<Producer.Options<Uint8Array>>
  /** Messages sent at once, and the pause after them in milliseconds. */
  readonly burst: number
  readonly pauseMillis: number
  /** The size of message `n` in bytes. */
  readonly size: (n: number) => number
  readonly subscriptions: ReadonlyArray<{
    readonly name: string
    readonly type: Consumer.SubscriptionType
    readonly consumers: number
  }>
}

const small = (n: number) => 20 + (n * 37) % 400
/** Some fit into an entry, others take up to 15 chunks. */
const mixed = (n: number) => n % 3 === 0 ? 2000 : 10_000 + (n * 7919) % 140_000

const trafficOf = (run: string): ReadonlyArray<Traffic> => {
  const plain = `persistent://public/default/chaos-${run}`
  const dedup = `persistent://public/chaos-${run}`
  return [
    {
      topic: `${plain}-plain`,
      guarantee: "atLeastOnce",
      producer: { batching: false },
      burst: 1,
      pauseMillis: 25,
      size: small,
      subscriptions: [
        { name: "exclusive", type: "exclusive", consumers: 1 },
        { name: "shared", type: "shared", consumers: 2 }
      ]
    },
    {
      topic: `${plain}-batched`,
      guarantee: "atLeastOnce",
      producer: { compression: "lz4" },
      burst: 20,
      pauseMillis: 60,
      size: small,
      subscriptions: [
        { name: "failover", type: "failover", consumers: 2 },
        { name: "shared", type: "shared", consumers: 2 }
      ]
    },
    {
      topic: `${plain}-chunked`,
      guarantee: "atLeastOnce",
      producer: { sending: "auto", maxMessageSize: 10_000 },
      burst: 3,
      pauseMillis: 300,
      size: mixed,
      // Not Shared: when connections are lost in the middle of chunked messages, Pulsar (up to 4.2.4) can be left with such a
      // subscription that delivers nothing more until the topic is unloaded, and more than once (docs/chunking.md).
      subscriptions: [
        { name: "exclusive", type: "exclusive", consumers: 1 },
        { name: "keyShared", type: "keyShared", consumers: 2 },
        { name: "failover", type: "failover", consumers: 2 }
      ]
    },
    {
      topic: `${plain}-partitioned`,
      partitions: 3,
      guarantee: "atLeastOnce",
      producer: {},
      burst: 10,
      pauseMillis: 100,
      size: small,
      subscriptions: [{ name: "shared", type: "shared", consumers: 2 }]
    },
    {
      topic: `${dedup}/batched`,
      guarantee: "exactlyOnce",
      producer: { name: "once", sendTimeout: 0 },
      burst: 10,
      pauseMillis: 80,
      size: small,
      subscriptions: [{ name: "exclusive", type: "exclusive", consumers: 1 }]
    },
    {
      topic: `${dedup}/chunked`,
      guarantee: "exactlyOnce",
      producer: { name: "once", sendTimeout: 0, sending: "chunk", maxMessageSize: 10_000 },
      burst: 2,
      pauseMillis: 400,
      size: mixed,
      subscriptions: [
        { name: "failover", type: "failover", consumers: 2 },
        { name: "keyShared", type: "keyShared", consumers: 2 }
      ]
    }
  ]
}

/** The traffic of a run: all of it, or as much as its options say. */
const chosenTraffic = ({ copies = 1, only = "", seed }: Options): ReadonlyArray<Traffic> => {
  const chosen = trafficOf(`${seed}`).filter(({ topic }) => topic.includes(only)).flatMap((traffic) =>
    Array.from({ length: copies }, (_, i) => i === 0 ? traffic : { ...traffic, topic: `${traffic.topic}-${i}` })
  )
  if (chosen.length === 0) throw new Error(`no topic has ${only} in its name`)
  return chosen
}

const audit = "audit"

/** Produces until it is told to stop; each send's answer goes into the ledger. */
const produce = Effect.fnUntraced(function*(ledger: Ledger, traffic: Traffic, isOver: () => boolean) {
  const name = traffic.topic.replace(/^.*\//, "")
  ledger.producer(traffic.topic, name)
  const producer = yield* Producer.make(
    {
      ...traffic.producer,
      topic: Topic.make(traffic.topic, { codec: Codec.bytes })
    } as Producer.Options<Uint8Array>
  )
  const scope = yield* Effect.scope
  const one = Effect.suspend(() => {
    const stamp = ledger.send(name)
    return Effect.onExit(producer.send(payloadOf(stamp, traffic.size(stamp.n))), (exit) =>
      Effect.sync(() => {
        if (Exit.isSuccess(exit)) return ledger.answered(stamp)
        const error = Cause.findErrorOption(exit.cause)
        ledger.answered(stamp, error._tag === "Some" ? error.value.reason._tag : Cause.pretty(exit.cause))
      }))
  })
  yield* Effect.gen(function*() {
    while (!isOver()) {
      for (let i = 0; i < traffic.burst; i++) {
        yield* Effect.forkIn(Effect.exit(one), scope, { startImmediately: true })
      }
      // Not ahead of the broker without limit: sends that wait are memory of this test.
      while (!isOver() && (yield* producer.pendingMessages) > 500) yield* Effect.sleep(20)
      yield* Effect.sleep(traffic.pauseMillis)
    }
  }).pipe(Effect.forkIn(scope))
})

const subscriptionOptions = (traffic: Traffic, subscription: string, type: Consumer.SubscriptionType) => ({
  topic: Topic.make(traffic.topic, { codec: Codec.bytes }),
  subscription,
  type,
  initialPosition: "earliest" as const,
  nackDelay: "500 millis" as const,
  // Chunks need room: Pulsar loses its way on a Shared subscription when a consumer's window is used up in mid-message.
  receiverQueueSize: traffic.producer.sending === undefined ? 200 : 1000
})

/** Consumers that were made, to tell them apart in a trace. */
let consumers = 0

/** Consumes until the scope ends. One message in 300 of a shared subscription is refused the first time. */
const consume = Effect.fnUntraced(function*(
  ledger: Ledger,
  traffic: Traffic,
  { name, type }: Traffic["subscriptions"][number],
  trace: Trace | undefined,
  onEnd: (why: string) => void
) {
  const consumer = yield* Consumer.make(subscriptionOptions(traffic, name, type))
  const instance = ++consumers
  yield* consumer.connection.changes.pipe(
    Stream.filter(({ _tag }) => _tag === "Connected"),
    Stream.runForEach(() => Effect.sync(() => ledger.subscribed(instance))),
    Effect.forkScoped
  )
  let count = 0
  yield* consumer.run((message) => {
    const fault = ledger.delivered(traffic.topic, name, message.value)
    trace?.line(`  delivered by ${instance} ${traffic.topic} ${name} ${message.messageId} ${fault ?? ""}`)
    return type === "shared" && message.redeliveryCount === 0 && ++count % 300 === 0
      ? Effect.fail("not this time")
      : Effect.sync(() => ledger.acknowledged(traffic.topic, instance, `${name} ${message.messageId}`))
  }).pipe(
    Effect.onExit((exit) =>
      Effect.sync(() => {
        if (Exit.isSuccess(exit) || !Cause.hasInterruptsOnly(exit.cause)) {
          onEnd(`${traffic.topic} ${name}: the consumer ended: ${Exit.isFailure(exit) ? Cause.pretty(exit.cause) : ""}`)
        }
      })
    ),
    Effect.forkScoped
  )
})

/** Everything that the topic holds, read in its order by a subscription of its own. */
const contentsOf = (traffic: Traffic, api: Admin) =>
  Effect.gen(function*() {
    // By id: what the broker delivers again is not stored twice.
    const payloads = new Map<string, Uint8Array>()
    // A broker that was killed can take longer than one timeout until it has a topic's ledgers back.
    const consumer = yield* Effect.retry(Consumer.make(subscriptionOptions(traffic, audit, "exclusive")), {
      while: (error) => error.isRetryable,
      times: 3
    })
    while (true) {
      const next = yield* Effect.timeoutOption(consumer.receive, "2 seconds")
      if (next._tag === "Some") {
        payloads.set(`${next.value.topic} ${next.value.messageId}`, next.value.value)
        yield* consumer.ack(next.value)
        continue
      }
      yield* consumer.flushAcks
      const isOver = yield* Effect.promise(async () => {
        if (traffic.producer.sending === undefined) return await api.backlog(traffic.topic, audit) === 0
        // Chunks of messages that were sent again whole stay incomplete; what the broker can send, it has sent.
        return (await api.internalStats(traffic.topic)).cursors[audit].waitingReadOp
      })
      if (isOver) break
    }
    return [...payloads.values()]
  }).pipe(Effect.scoped)

/** Does one fault; resolves when it is over. */
const inflict = async (
  fault: Schedule.Fault,
  proxy: ChaosProxy,
  broker: RunningBroker,
  topics: ReadonlyArray<string>,
  ledger: Ledger
): Promise<void> => {
  switch (fault._tag) {
    case "Unload": {
      const topic = topics[fault.pick % topics.length]
      // While the broker is down or frozen there is nobody to ask.
      return ledger.forgetting(() => fetchUnload(broker.adminUrl, topic), topic)
    }
    case "PauseBroker":
      broker.pause()
      await sleep(fault.forMillis)
      return broker.resume()
    case "KillBroker":
      await ledger.forgetting(() => broker.kill())
      await sleep(fault.downMillis)
      return broker.restart()
    default:
      proxy.inflict(fault)
      await sleep("forMillis" in fault ? fault.forMillis : 0)
  }
}

const fetchUnload = async (adminUrl: string, topic: string): Promise<void> => {
  await admin(adminUrl).unload(topic).catch(() => {})
}

export const startChaosBroker = (logFile?: string) =>
  startBroker({ logFile, settings: { keepAliveIntervalSeconds: "5", brokerDeduplicationEntriesInterval: "100" } })

export const runChaos = async (options: Options): Promise<Report> => {
  const log = options.log ?? (() => {})
  const faults = Schedule.schedule(options.seed, {
    durationMillis: options.durationMillis,
    damage: options.damage === true,
    cutEveryMillis: options.cutEveryMillis,
    ...(options.everyMillis === undefined ? undefined : { everyMillis: options.everyMillis }),
    ...(options.killEveryMillis === undefined ? undefined : { killEveryMillis: options.killEveryMillis })
  })
  const broker = options.broker ?? await startChaosBroker(options.brokerLog)
  const trace = options.traceFile === undefined ? undefined : new Trace(options.traceFile)
  const proxy = await ChaosProxy.start(broker.port, trace)
  try {
    return await withBroker(options, faults, broker, proxy, (line) => {
      trace?.line(`= ${line}`)
      log(line)
    })
  } finally {
    await proxy.stop()
    await trace?.end()
    if (broker !== options.broker) await broker.stop()
  }
}

const withBroker = async (
  options: Options,
  faults: ReadonlyArray<Schedule.Fault>,
  broker: RunningBroker,
  proxy: ChaosProxy,
  log: (line: string) => void
): Promise<Report> => {
  const run = `${options.seed}`
  const { drainMillis = 30_000 } = options
  const api = admin(broker.adminUrl)
  const ledger = new Ledger()
  proxy.observers.push(watchUnloads((topic) => ledger.forget(topic)))
  const traffics = chosenTraffic(options)
  await api.createNamespace(`public/chaos-${run}`)
  await api.setDeduplication(`public/chaos-${run}`, true)
  for (const { guarantee, partitions, subscriptions, topic } of traffics) {
    ledger.topic(topic, guarantee)
    if (partitions === undefined) await api.createTopic(topic)
    else await api.createPartitionedTopic(topic, partitions)
    for (const { name, type } of subscriptions) {
      ledger.subscription(
        topic,
        name,
        options.damage !== true && partitions === undefined && (type === "exclusive" || type === "failover")
      )
      await api.createSubscription(topic, name, "earliest")
    }
    await api.createSubscription(topic, audit, "earliest")
  }
  let over = false
  const started = Date.now()
  const inFaults = async () => {
    const lasting: Array<Promise<void>> = []
    let brokerFault = Promise.resolve()
    for (const fault of faults) {
      await sleep(Math.max(0, fault.at - (Date.now() - started)))
      log(Schedule.format(fault))
      if (fault._tag === "KillBroker" || fault._tag === "PauseBroker") {
        // One after the other: a frozen process can't be restarted.
        brokerFault = brokerFault.then(() => inflict(fault, proxy, broker, [], ledger))
        lasting.push(brokerFault)
      } else {
        lasting.push(inflict(fault, proxy, broker, traffics.map(({ topic }) => topic), ledger))
      }
    }
    await sleep(Math.max(0, options.durationMillis - (Date.now() - started)))
    await Promise.all(lasting)
    proxy.heal()
  }
  const client = PulsarClient.layer({ serviceUrl: proxy.serviceUrl, keepAliveInterval: "3 seconds" }).pipe(
    Layer.provide(NodeTransport.layer)
  )
  // As with the defaults, requests time out before keep-alive finds a silent cut.
  const impatient = PulsarClient.layer({
    serviceUrl: proxy.serviceUrl,
    keepAliveInterval: "5 seconds",
    operationTimeout: "5 seconds"
  }).pipe(Layer.provide(NodeTransport.layer))
  const program = Effect.gen(function*() {
    const scope = yield* Effect.scope
    for (const traffic of traffics) {
      for (const subscription of traffic.subscriptions) {
        for (let i = 0; i < subscription.consumers; i++) {
          yield* consume(ledger, traffic, subscription, proxy.trace, (why) => void ledger.violations.push(why))
        }
      }
    }
    const producing = yield* Scope.fork(scope)
    yield* Effect.forEach(traffics, (traffic) => produce(ledger, traffic, () => over), { discard: true }).pipe(
      Scope.provide(producing)
    )
    // A consumer that comes and goes, as deployments do.
    const churn = traffics[0]
    const coming = yield* Effect.scoped(
      Effect.andThen(
        consume(ledger, churn, churn.subscriptions[1], proxy.trace, (why) => void ledger.violations.push(why)),
        Effect.sleep("3 seconds")
      )
    ).pipe(Effect.ignore, Effect.forever, Effect.forkScoped)

    yield* Effect.promise(inFaults)
    over = true
    const healed = Date.now()
    let late: string | undefined
    log(`  the last fault is over; ${ledger.sent} sent, ${ledger.unanswered} not answered yet`)
    const settled = () => ledger.unanswered === 0 && ledger.missing().length === 0
    while (!settled() && Date.now() - healed < lostMillis) {
      yield* Effect.sleep(100)
      if (Date.now() - healed < drainMillis || late !== undefined) continue
      late = `${ledger.unanswered} sends without an answer, missing: ${
        ledger.missing().slice(0, 20).map(({ stamp, subscription }) =>
          `${stamp.producer} ${stamp.n} of ${subscription}`
        )
      }`
      log(`  late: ${late}`)
      const waiting = new Set(ledger.missing().map(({ subscription, topic }) => `${topic} ${subscription}`))
      for (const one of waiting) {
        const [topic, subscription] = one.split(" ")
        const stats = yield* Effect.promise(() => api.stats(topic).catch(() => undefined))
        const cursors = yield* Effect.promise(() => api.internalStats(topic).catch(() => undefined))
        log(`  ${one}: ${JSON.stringify(stats?.subscriptions[subscription])}`)
        log(`  ${one}: ${JSON.stringify(cursors?.cursors[subscription])}`)
      }
    }
    const took = Date.now() - healed
    if (late !== undefined) ledger.violations.push(`not in order after ${drainMillis} ms but ${took} ms: ${late}`)
    if (ledger.unanswered > 0) ledger.violations.push(`${ledger.unanswered} sends have no answer`)
    for (const { stamp, subscription, topic } of ledger.missing().slice(0, 20)) {
      ledger.violations.push(`${topic} ${subscription} did not get ${stamp.producer} ${stamp.n}`)
    }
    yield* Fiber.interrupt(coming)
    yield* Scope.close(producing, Exit.void)
    const used = yield* Effect.flatMap(PulsarClient.PulsarClient, (client) => client.memoryUsed)
    if (used !== 0) ledger.violations.push(`${used} bytes of the memory limit are never given back`)
    return took
  })
  // Refused messages are logged as errors; here they are meant.
  const quiet = <A, E>(effect: Effect.Effect<A, E>) =>
    Effect.runPromise(Effect.provideService(effect, References.MinimumLogLevel, "None"))
  const elapsed = () => ((Date.now() - started) / 1000).toFixed(1).padStart(6)
  const events = (event: Telemetry.Event) => {
    if (event._tag === "EventLoopBlocked") return log(`${elapsed()} s    blocked ${event.measurements.blocked_ms} ms`)
    if (event._tag !== "ConnectionStateChanged") return
    const { error, kind, state, topic } = event.attributes
    const { attempts, previous_ms } = event.measurements
    log(`${elapsed()} s    ${state} ${kind} ${topic} after ${previous_ms} ms, attempt ${attempts} ${error ?? ""}`)
  }
  const took = await quiet(
    Effect.provideService(
      Effect.provide(Effect.scoped(program), options.cutEveryMillis === undefined ? client : impatient),
      Telemetry.Telemetry,
      events
    )
  )

  log("  reading everything again")
  await quiet(Effect.provide(
    Effect.forEach(
      traffics,
      (traffic) => Effect.map(contentsOf(traffic, api), (payloads) => ledger.audit(traffic.topic, payloads)),
      { discard: true }
    ),
    client
  ))
  return {
    sent: ledger.sent,
    failures: ledger.failures,
    deliveries: ledger.deliveries,
    connections: proxy.accepted,
    faults: faults.length,
    drainMillis: took,
    violations: [...ledger.violations, ...options.cutEveryMillis === undefined ? [] : ledger.repeats]
  }
}

/** A few lines for people. */
export const format = (report: Report): string =>
  [
    `sent ${report.sent}, ${
      report.failures.size === 0
        ? "all with a receipt"
        : `failed: ${Array.from(report.failures, ([tag, count]) => `${count} ${tag}`).join(", ")}`
    }`,
    `deliveries ${report.deliveries.all}, of these ${report.deliveries.again} again`,
    `${report.faults} faults, ${report.connections} connections, drained in ${
      Duration.format(Duration.millis(report.drainMillis))
    }`,
    ...(report.violations.length === 0 ? ["nothing lost, nothing stored twice"] : report.violations.slice(0, 50))
  ].join("\n")
