/**
 * Whole applications, generated: two producers and up to two consumers on one client, with the habits and mishaps of real
 * ones. One ledger judges them once all is calm again:
 *
 * - every send is answered, and every message with a receipt was handled, with its own bytes;
 * - a consumer that is alone handles nothing again that it has acknowledged, except a part of a batch from before an unload;
 * - sends of one moment share entries, whoever flushes;
 * - a deleted topic ends everything on it with its reason, and doesn't come back;
 * - no backlog, memory, fiber or timer is left.
 *
 * `APPLICATIONS=2000 PROPERTY_SEED=2` runs more of them, and others.
 */
import { assert, it } from "@effect/vitest"
import { Clock, Effect, Exit, Fiber, References, Schedule, Scheduler, Schema, Scope } from "effect"
import { TestClock } from "effect/testing"
import { Codec, Consumer, type Message, Producer, PulsarClient, Topic } from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { Ledger, payloadOf } from "../chaos/Ledger.ts"
import { settle } from "../support/consuming.ts"
import { until } from "../support/eventually.ts"
import { history } from "../support/histories.ts"
import { topicName } from "../support/memoryClient.ts"
import { workers } from "./workers.ts"

const runs = Number(process.env["APPLICATIONS"] ?? 40)
const topic = Topic.make(topicName, { codec: Codec.bytes })
const Worker = Schema.Literals(Object.keys(workers) as Array<keyof typeof workers>)

const Application = Schema.Struct({
  type: Schema.Literals(["exclusive", "failover", "shared", "keyShared"]),
  partitions: Schema.Literals([0, 2]),
  receiverQueueSize: Schema.Literals([2, 10, 1000]),
  workers: Schema.Tuple([Worker, Worker]),
  isDeletedAtLast: Schema.Boolean,
  steps: Schema.Array(Schema.Struct({
    // dprint-ignore
    act: Schema.Literals([
      "burst", "refill", "chunked", "flush", "fail", "interrupt", "redeploy", "wait", "unload", "cut", "restart", "forgetPermits"
    ]),
    n: Schema.Int.check(Schema.isBetween({ minimum: 0, maximum: 12 }))
  }))
})
type Application = typeof Application.Type

const pass = (millis: number) => Effect.andThen(Effect.andThen(settle, TestClock.adjust(millis)), settle)
const fork = Effect.forkScoped({ startImmediately: true })

/** A consumer whose worker is started again whenever it ends. */
const deploy = Effect.fnUntraced(function*(
  { receiverQueueSize, type }: Application,
  worker: keyof typeof workers,
  handle: (message: Message.Envelope) => Effect.Effect<void, "failed">
) {
  const consumer = yield* Consumer.make({
    topic,
    subscription: "s",
    type,
    receiverQueueSize,
    nackDelay: 500,
    initialPosition: "earliest"
  })
  let working: Fiber.Fiber<unknown, unknown> | undefined
  yield* Effect.gen(function*() {
    working = yield* Effect.forkChild(
      Effect.provideService(workers[worker](consumer, handle), Scheduler.MaxOpsBeforeYield, 16)
    )
    yield* Fiber.await(working)
    yield* Effect.sleep(300)
  }).pipe(Effect.forever, fork)
  return { consumer, interrupt: () => working?.interruptUnsafe() }
})

const live = Effect.fnUntraced(function*(application: Application, broker: TestBroker.TestBroker) {
  const { isDeletedAtLast, partitions, steps, type } = application
  const client = yield* PulsarClient.PulsarClient
  if (partitions > 0) broker.createPartitionedTopic(topicName, partitions)
  const ledger = new Ledger()
  ledger.topic(topicName, "atLeastOnce")
  ledger.subscription(topicName, "s", false)
  ledger.producer(topicName, "p")

  let failsIn = -1
  let deployments = 0
  let unloadedAt = -Infinity
  const start = Effect.fnUntraced(function*(index: number) {
    const instance = ++deployments
    const worker = application.workers[index]
    const scope = yield* Scope.fork(yield* Effect.scope)
    const handle = ({ messageId, payload, publishTime }: Message.Envelope) =>
      Effect.flatMap(payload!.length % 3 === 0 ? Effect.sleep(40) : Effect.void, () => {
        if (failsIn-- === 0) return Effect.fail("failed" as const)
        ledger.delivered(topicName, "s", payload!)
        // An unload looks like a reset, which brings back the acknowledged parts of a batch (docs/connecting.md).
        const mayRepeat = messageId.batchIndex >= 0 && publishTime <= unloadedAt
        // A Stream may hold two deliveries of a message, or be interrupted between handler and acknowledgement.
        if (type === "exclusive" && worker === "run" && !mayRepeat && !steps.some(({ act }) => act === "interrupt")) {
          ledger.acknowledged(topicName, instance, `${messageId}`)
        }
        return Effect.void
      })
    return { scope, ...yield* Scope.provide(deploy(application, worker, handle), scope) }
  })
  const services = yield* Effect.forEach(type === "exclusive" ? [0] : [0, 1], start)
  const batched = yield* Producer.make({ topic, name: "batched", sendTimeout: 0, routing: "single" })
  const single = yield* Producer.make({ topic, sendTimeout: 0, sending: "chunk", maxMessageSize: 100 })

  const buffer = new Uint8Array(1000)
  const send = (producer: Producer.Producer<Uint8Array>, size: number, options?: Producer.SendOptions) =>
    fork(Effect.suspend(() => {
      const stamp = ledger.send("p")
      const bytes = payloadOf(stamp, size)
      buffer.set(bytes)
      return Effect.map(producer.send(buffer.subarray(0, bytes.length), options), () => ledger.answered(stamp))
    }))
  const within200Seconds = (holds: Effect.Effect<boolean>) =>
    until(
      Effect.tap(Effect.andThen(settle, holds), (isSo) => isSo ? Effect.void : pass(1000)),
      Boolean,
      Schedule.recurs(199)
    )
  const connected = within200Seconds(Effect.map(client.connection.state, ({ _tag }) => _tag === "Connected"))

  for (const { act, n } of steps) {
    const index = n % services.length
    switch (act) {
      case "burst":
        for (let i = 0; i < n + 2; i++) yield* send(batched, 1 + i)
        break
      case "refill":
        for (let i = 0; i <= n; i++) yield* send(single, 1 + i, { key: `k${i % 3}` })
        break
      case "chunked":
        // A Shared subscription loses its way in chunks when permits run out (docs/chunking.md).
        if (type === "shared") break
        // On partitions, a send with its own id needs a key.
        for (let i = 0; i < 2; i++) yield* send(single, 250, { sequenceId: 0, key: partitions > 0 ? "k" : undefined })
        break
      case "flush":
        yield* fork(batched.flush)
        break
      case "fail":
        failsIn = n
        break
      case "interrupt":
        yield* Effect.repeat(Effect.yieldNow, { times: n })
        services[index].interrupt()
        break
      case "redeploy":
        yield* connected
        yield* Scope.close(services[index].scope, Exit.void)
        services[index] = yield* start(index)
        break
      case "wait":
        yield* pass(n * n * 10)
        break
      case "unload":
        unloadedAt = yield* Clock.currentTimeMillis
        broker.unload(topicName)
        break
      case "cut": {
        yield* settle
        broker.stopReading()
        yield* pass(75_000)
        broker.dropConnections()
        broker.resumeReading()
        break
      }
      case "restart":
        yield* Effect.all([broker.stop, pass(n * 100), broker.start])
        break
      case "forgetPermits":
        broker.on("FLOW", 1, TestBroker.drop)
    }
  }

  failsIn = -1
  yield* within200Seconds(Effect.sync(() => ledger.unanswered === 0 && broker.backlog(topicName, "s") === 0))
  assert.deepStrictEqual([ledger.unanswered, ledger.missing(), ledger.violations, ledger.repeats], [0, [], [], []])
  assert.strictEqual(broker.backlog(topicName, "s"), 0, "backlog")
  assert.strictEqual(yield* client.memoryUsed, 0)
  for (const { metadata } of broker.topics().flatMap(broker.entries)) {
    if (metadata.producerName === "batched") assert.isAbove(metadata.numMessagesInBatch, 1)
  }
  if (!isDeletedAtLast || partitions === 0) return
  yield* connected
  broker.deleteTopic(topicName)
  yield* pass(15_000)
  for (const { connection } of [batched, single, ...services.map(({ consumer }) => consumer)]) {
    const state = yield* connection.state
    assert.strictEqual(state._tag === "Failed" && state.error.reason._tag, "TopicNotFoundError")
  }
  assert.deepStrictEqual(broker.topics(), [])
})

it.effect.prop(
  "generated applications lose nothing, and nothing hangs",
  { application: Application },
  ({ application }) =>
    history(
      false,
      ({ broker }, client) => Effect.provideService(live(application, broker), PulsarClient.PulsarClient, client)
    ).pipe(
      Effect.provideService(References.MinimumLogLevel, "None")
    ),
  { arbitrary: { runs, size: 30 }, timeout: 120_000 + runs * 2000 }
)
