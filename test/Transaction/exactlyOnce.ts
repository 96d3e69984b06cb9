/**
 * Moves numbered messages from one topic to another with three workers, while faults happen, and counts the output.
 *
 * Handlers fail, workers are interrupted, and faults come, all by one seed. The faults are spread over the progress and not
 * over the time, so a fast machine meets all of them, too.
 *
 * A fault also waits for a commit that was begun after the fault before it. Pulsar 4.0.8 can hang for ever if a topic is unloaded
 * again while it loads its transactions (docs/broker-issues.md).
 */
import { Effect, FiberSet, Metric, References, Schedule as Repeat } from "effect"
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, Topic, Transaction } from "../../src/index.ts"
import { ChaosProxy, type NetworkFault } from "../chaos/Proxy.ts"
import * as Schedule from "../chaos/Schedule.ts"

/** The broker under test. */
export interface Target {
  readonly serviceUrl: string
  readonly createPartitionedTopic: (topic: string, partitions: number) => Promise<void>
  readonly backlog: (topic: string, subscription: string) => Promise<number>
  readonly unload: (topic: string) => Promise<void>
  readonly moveCoordinators: () => Promise<void>
  /** Kills the broker and starts it again. */
  readonly kill?: () => Promise<void>
  /** What the broker says of the transactions on a topic, for a failure's message. */
  readonly describe?: (topic: string) => Promise<string>
}

export interface Options {
  readonly seed: number
  readonly messages: number
  /**
   * `shared`: whole batches, and two transactions at once. `failover`: one at a time, which cuts batches with `batchIndexAck`,
   * and a takeover whenever a worker is replaced.
   */
  readonly type: "shared" | "failover"
  /** The number of unloads, coordinator moves and cuts together. */
  readonly faults: number
  readonly kills: number
  /** Every second fault is one of the network from the chaos schedule: stalls, black holes, cut frames and so on. */
  readonly chaos?: boolean
  readonly log?: (line: string) => void
}

/** The value behind the last output. A reader that gets it is not blocked. */
export const lastValue = "end"

/** The numbers below `messages` that are missing, and those that are there more than once. */
export const tally = (values: ReadonlyArray<string>, messages: number) => {
  const counts = new Uint32Array(messages)
  for (const value of values) counts[Number(value)]++
  const where = (holds: (count: number) => boolean) => [...counts.keys()].filter((i) => holds(counts[i]))
  return { missing: where((count) => count === 0), repeated: where((count) => count > 1) }
}

const run = Effect.fnUntraced(function*(target: Target, options: Options) {
  const { faults, kills, log = () => {}, messages, seed, type } = options
  const isShared = type === "shared"
  const random = Schedule.random(seed)
  const [input, output] = ["in", "out"].map((name) =>
    Topic.make(`persistent://public/default/once-${name}-${crypto.randomUUID()}`, { codec: Codec.string })
  )
  log(`${input.name} -> ${output.name}`)
  yield* Effect.promise(() => target.createPartitionedTopic(input.name, 3))
  yield* Effect.scoped(Consumer.make({ topic: [input, output], subscription: "s" }))
  const source = yield* Producer.make({ topic: input, batching: { maxMessages: 20, mixKeys: true } })
  const proxy = yield* Effect.acquireRelease(
    Effect.promise(() => ChaosProxy.start(Number(new URL(target.serviceUrl).port))),
    (proxy) => Effect.promise(() => proxy.stop())
  )
  const values = Array.from({ length: messages }, (_, i) => String(i))
  yield* source.sendAll(values, (key) => ({ key }))

  let moved = 0
  /** A value that is reported twice was in a commit that had not happened. */
  const reported: Array<string> = []
  /** Workers slow down when they are ahead of the faults. */
  let allowed = 0
  let faultsSoFar = 0
  let hasRecovered = true
  const worker = Effect.gen(function*() {
    const consumer = yield* Consumer.make({
      topic: input,
      subscription: "s",
      type,
      batchIndexAck: !isShared,
      nackDelay: 100
    })
    const producer = yield* Producer.make({ topic: output })
    const loop = consumer.runTransactions(
      Effect.fnUntraced(function*(messages) {
        const faultsBefore = faultsSoFar
        yield* producer.sendAll(messages.map(({ value }) => value))
        if (moved > allowed) yield* Effect.sleep(random() * 1000)
        if (random() < 0.05) return yield* random() < 0.5 ? Effect.fail("by chance") : Effect.die("by chance")
        yield* Transaction.afterCommit(Effect.sync(() => {
          moved = reported.push(...messages.map(({ value }) => value))
          hasRecovered ||= faultsBefore === faultsSoFar
        }))
      }),
      { maxMessages: isShared ? 100 : 70, concurrency: isShared ? 2 : 1, timeout: "10 seconds" }
    )
    // The loop is interrupted three times, and then the whole worker is replaced.
    yield* Effect.replicateEffect(Effect.suspend(() => Effect.timeoutOption(loop, 500 + random() * 5000)), 3)
  }).pipe(
    Effect.scoped,
    Effect.provide(
      PulsarClient.layer({
        serviceUrl: proxy.serviceUrl,
        operationTimeout: "10 seconds",
        keepAliveInterval: "3 seconds",
        backoff: { initial: 20, max: 500 }
      }),
      { local: true }
    ),
    Effect.catch((error) => Effect.delay(Effect.sync(() => log(`a worker starts anew: ${error.message}`)), 200)),
    Effect.forever
  )
  const workers = yield* FiberSet.make()
  yield* Effect.replicateEffect(FiberSet.run(workers, worker), 3)

  const ask = <A>(call: () => Promise<A>) =>
    Effect.retry(Effect.tryPromise(call), { schedule: Repeat.spaced(500), times: 60 })
  /** Waits for so many commits. Those with an unknown outcome aren't counted, so an empty backlog ends the wait, too. */
  const progress = Effect.fnUntraced(function*(count: number) {
    for (let idle = 0, before = moved; moved < count || !hasRecovered; idle = moved === before ? idle + 1 : 0) {
      before = moved
      yield* Effect.sleep(20)
      if (idle % 10 < 9) continue
      const backlog = yield* ask(() => target.backlog(input.name, "s"))
      if (backlog === 0) return
      if (idle > 3000) return yield* Effect.die(`no progress: ${moved} moved, ${backlog} entries in the backlog`)
    }
  })
  const network = Schedule.schedule(seed, { durationMillis: 4000 * faults })
    .filter((fault): fault is NetworkFault => !/Broker|Unload/.test(fault._tag))
  const kinds: ReadonlyArray<readonly [string, () => Promise<void>]> = [
    ["unload of the input", () => target.unload(input.name)],
    ["unload of the output", () => target.unload(output.name)],
    ["move of the coordinators", target.moveCoordinators],
    ["cut of all connections", async () => proxy.inflict({ _tag: "ResetAll", at: 0 })]
  ]
  const plan = Array.from({ length: faults }, (_, i): (typeof kinds)[number] =>
    options.chaos !== true
      ? kinds[(i + seed) % 4]
      : i % 2 === 0
      ? kinds[(i / 2 + seed) % 4]
      : [network[i]._tag, async () => proxy.inflict(network[i])])
  for (let kill = kills; kill > 0; kill--) plan.splice(kill * faults / (kills + 1), 0, ["kill", target.kill!])
  const step = messages / (plan.length + 2)
  for (const [i, [name, inflict]] of plan.entries()) {
    allowed = (i + 2) * step
    yield* progress((i + 1) * step)
    log(`${moved} moved: ${name}`)
    yield* ask(inflict)
    faultsSoFar++
    hasRecovered = false
  }
  proxy.heal()
  allowed = Infinity
  yield* Effect.raceFirst(progress(Infinity), FiberSet.join(workers))
  yield* FiberSet.clear(workers)

  const producer = yield* Producer.make({ topic: output })
  yield* producer.send(lastValue)
  // An abort during an unload can leave its transaction open on the output. The manual's remedy is a later transaction that sends there.
  const remedy = Effect.ignore(
    Transaction.withTransaction(Effect.andThen(producer.send("aborted"), Effect.fail("abort")))
  )
  yield* Effect.forkScoped(
    Effect.forever(Effect.delay(
      Effect.andThen(Effect.sync(() => log("the reader is slow or blocked")), remedy),
      "15 seconds"
    ))
  )
  const reader = yield* Consumer.make({ topic: output, subscription: "s" })
  const read: Array<string> = []
  yield* reader.receive.pipe(
    Effect.map(({ value }) => read.push(value)),
    Effect.repeat({ until: () => read.at(-1) === lastValue }),
    Effect.timeoutOrElse({
      duration: "1 minute",
      orElse: () =>
        Effect.flatMap(
          Effect.promise(async () => target.describe?.(output.name)),
          (state = "") => Effect.die(`the reader is blocked after ${read.length}\n${state}`)
        )
    })
  )
  if (new Set(reported).size < reported.length) {
    return yield* Effect.die("an aborted transaction was reported as committed")
  }
  const outcomes = (yield* Metric.snapshot).filter(({ id }) => id === "pulsar_transactions")
    .map(({ attributes, state }) => `${Object.values(attributes!).join(" ")}: ${"count" in state ? state.count : 0}`)
  return { output: output.name, outcomes, ...tally(read.slice(0, -1), messages) }
})

export const moveUnderFire = (target: Target, options: Options) =>
  run(target, options).pipe(
    Effect.scoped,
    Effect.provide(PulsarClient.layer({ serviceUrl: target.serviceUrl })),
    Effect.provide(NodeTransport.layer),
    Effect.provideService(Metric.MetricRegistry, new Map()),
    Effect.provideService(References.MinimumLogLevel, "None")
  )
