/**
 * The scenarios of the scale table: `scale.js URL METRICS SCENARIO SIZE`. `java/Scale.java` has the same ones.
 */
import { Effect, Exit, Latch, Layer, Schema, Scope } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, TableView, Topic, Warnings } from "effect-pulsar"
import { format } from "effect/observability/PrometheusMetrics"
import { randomBytes } from "node:crypto"
import { monitorEventLoopDelay } from "node:perf_hooks"
import { endPhase, liveKb, orderOf, range, serveHttp } from "./phases.js"

const [serviceUrl, metrics, scenario, size] = process.argv.slice(2)
const n = Number(size)
const unique = `u${process.pid}-${Date.now()}`
const codec = Codec.json(Schema.Struct({
  customer: Schema.String,
  id: Schema.String,
  lines: Schema.Array(Schema.Struct({ price: Schema.Finite, quantity: Schema.Int, sku: Schema.String })),
  note: Schema.String,
  sentAt: Schema.Finite
}))
const topicOf = (name: string) => Topic.make(name, { codec })
const note = "n".repeat(800)
const orders = range(10_000).map((i) => orderOf(i, note))
const sends = 40_000
/** As Java's default. */
const batching = { mixKeys: true }
const all = { concurrency: "unbounded" } as const
const phase = (...it: Parameters<typeof endPhase>) => Effect.promise(() => endPhase(...it))
const live = Effect.promise(liveKb)

/** Runs `each` `count` times, at most `width` at once. */
const repeat = <E, R>(count: number, width: number, each: (i: number) => Effect.Effect<unknown, E, R>) => {
  let next = 0
  const worker = Effect.whileLoop({ while: () => next < count, body: () => each(next++), step: () => {} })
  return Effect.replicateEffect(worker, width, { ...all, discard: true })
}

const handle = Effect.fnUntraced(function*<A>(consumer: Consumer.Consumer<A>, count: number) {
  const done = yield* Latch.make()
  yield* Effect.raceFirst(consumer.run(() => --count === 0 ? done.open : Effect.void), done.await)
})

const subscribe = <A>(topic: Topic.Topic<A>, more: Partial<Consumer.Options<A>> = {}) =>
  Consumer.make<A>({ topic, subscription: unique, type: "shared", initialPosition: "earliest", ...more })

/** Loads the code that a first message needs. */
const warmUp = Effect.scoped(Effect.gen(function*() {
  const consumer = yield* subscribe(topicOf(`warm-${unique}`))
  yield* (yield* Producer.make({ topic: topicOf(`warm-${unique}`) })).sendAll(orders.slice(0, 200))
  yield* handle(consumer, 200)
}))

/** Runs `work` as a phase, with the longest pause of the event loop. */
const timed = Effect.fnUntraced(function*<A, E, R>(name: string, work: Effect.Effect<A, E, R>) {
  const delays = monitorEventLoopDelay()
  delays.enable()
  // The monitor sees only a pause between two of its ticks.
  yield* Effect.andThen(Effect.sleep(25), phase(""))
  const result = yield* work
  yield* Effect.sleep(15)
  delays.disable()
  yield* phase(name, { pauseMs: delays.max / 1e6 })
  return result
})

/** Opens something in `scope`. Its phases are the opening and the heap that it keeps. */
const opened = Effect.fnUntraced(function*<A, E, R>(name: string, scope: Scope.Scope, open: Effect.Effect<A, E, R>) {
  const before = yield* live
  const result = yield* timed(name, Scope.provide(open, scope))
  yield* phase(`${name}Heap`, { kb: (yield* live) - before })
  return result
})

/** Sends twice, and measures the second time. */
const sending = <E>(count: number, send: (order: (typeof orders)[number], i: number) => Effect.Effect<unknown, E>) =>
  Effect.forEach(
    ["", "send"],
    (name) => Effect.andThen(repeat(count, 1000, (i) => send(orders[i % orders.length], i)), phase(name, { count }))
  )

const scenarios: Record<string, () => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient | Scope.Scope>> = {
  seedPartitions: () =>
    repeat(n, 20, (i) =>
      Effect.scoped(Effect.flatMap(
        Producer.make({ topic: topicOf(`public/p${n}/t-partition-${i}`), batching: { maxMessages: 50 } }),
        (producer) => producer.sendAll(orders.slice(0, 1000))
      ))),
  seedView: Effect.fnUntraced(function*() {
    const producer = yield* Producer.make({ topic: topicOf(`keys${n}`), batching })
    yield* repeat(
      n / 1000,
      2,
      (i) => producer.sendAll(range(1000).map((k) => orderOf(i * 1000 + k, "")), ({ customer }) => ({ key: customer }))
    )
  }),
  producers: Effect.fnUntraced(function*() {
    const scope = yield* Scope.make("parallel")
    const open = Effect.forEach(
      range(n),
      (i) => Producer.make({ topic: topicOf(`public/t${n}/t-${i}`), batching }),
      all
    )
    const producers = yield* opened("open", scope, open)
    yield* sending(sends, (order, i) => producers[i % n].send(order, { key: order.customer }))
    yield* phase("page", { kb: (yield* format()).length / 1000 })
    // Collect now, or the collector's work for the sends would count as idle time.
    yield* Effect.all([live, Effect.sleep(1000), phase(""), Effect.sleep(3000), phase("idle")])
    yield* timed("close", Scope.close(scope, Exit.void))
  }),
  multi: Effect.fnUntraced(function*() {
    const multi = yield* Producer.makeMulti({ codec, namespace: `public/t${n}`, maxOpen: n, batching })
    yield* sending(sends, (order, i) => multi.send(`t-${i % n}`, order, { key: order.customer }))
  }),
  partitions: Effect.fnUntraced(function*() {
    const scope = yield* Scope.make("parallel")
    const topic = topicOf(`public/p${n}/t`)
    yield* opened("producer", scope, Producer.make({ topic }))
    yield* opened("consumer", scope, subscribe(topic, { subscription: "idle", initialPosition: "latest" }))
    const { connection } = yield* PulsarClient.PulsarClient
    yield* phase("", {}, "cut")
    yield* Effect.repeat(Effect.delay(connection.state, 250), { until: ({ _tag }) => _tag === "Connected" })
    yield* phase("reconnect")
    yield* timed("close", Scope.close(scope, Exit.void))
  }),
  /** How many of 100 handlers of 100 ms run at once on a backlog. */
  ordered: Effect.fnUntraced(function*() {
    const consumer = yield* subscribe(topicOf(`public/p${n}/t`), { durable: false })
    let handled = 0
    const handler = () => Effect.map(Effect.sleep(100), () => handled++)
    yield* Effect.sleep("3 seconds")
    yield* Effect.forkScoped(consumer.run(handler, { concurrency: 100, ordering: "partition" }))
    yield* Effect.sleep("5 seconds")
    yield* phase("work", { atOnce: handled / 50 })
  }),
  view: () =>
    Effect.promise(serveHttp).pipe(
      Effect.andThen(TableView.make({ topic: topicOf(`keys${n}`) })),
      Effect.andThen(Effect.sleep(10)),
      Effect.andThen(phase("work"))
    ),
  large: Effect.fnUntraced(function*() {
    const topic = Topic.make(unique, { codec: Codec.bytes })
    const payload = Buffer.from(randomBytes(12.5e6).toString("hex"))
    const producer = yield* Producer.make({ topic, sending: "chunk", compression: "zstd" })
    const consumer = yield* subscribe(topic, { type: "exclusive" })
    yield* Effect.promise(serveHttp)
    yield* Effect.all([repeat(n, 1, () => producer.send(payload)), handle(consumer, n)], all)
    yield* phase("work")
  }),
  /** Sends with `n` messages in flight. */
  distance: Effect.fnUntraced(function*() {
    const producer = yield* Producer.make({ topic: topicOf(unique), maxPendingMessages: n })
    for (const name of ["", "send"]) {
      yield* Effect.andThen(
        repeat(sends, n, (i) => producer.send(orders[i % orders.length])),
        phase(name, { count: sends })
      )
    }
  }),
  /** The rate at which one process can send and handle. */
  highest: Effect.fnUntraced(function*() {
    const consumer = yield* subscribe(topicOf(unique))
    const producer = yield* Producer.make({ topic: topicOf(unique) })
    for (const name of ["", "send"]) {
      yield* Effect.all([repeat(n, 1000, (i) => producer.send(orderOf(i, note))), handle(consumer, n)], all)
      yield* phase(name, { count: n })
    }
  })
}

const client = PulsarClient.layer({ serviceUrl, operationTimeout: "5 minutes", metrics: metrics as "topic" })
await Effect.runPromise(warmUp.pipe(
  Effect.andThen(scenarios[scenario]),
  Effect.scoped,
  Effect.provide(
    client.pipe(Layer.provide(NodeTransport.layer), Layer.provideMerge(Warnings.silence("many_metric_series")))
  )
))
process.exit(0)
