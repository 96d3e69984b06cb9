/**
 * The service on a broker in memory, with a clock that the test moves. Only the bank is replaced.
 */
import * as NodeHttpServer from "@effect/platform-node/NodeHttpServer"
import { assert, it } from "@effect/vitest"
import { Effect, Layer, Queue } from "effect"
import { Consumer } from "effect-pulsar"
import * as TestBroker from "effect-pulsar/testing/TestBroker"
import { HttpBody, HttpClient } from "effect/http"
import { TestClock } from "effect/testing"
import { deadOrders } from "./orders.ts"
import { BankUnavailable, CardDeclined, type ChargeError, Payments, Throttled } from "./payments.ts"
import { service } from "./service.ts"
import { worker } from "./worker.ts"

const app = Layer.provideMerge(service, [TestBroker.layer(), NodeHttpServer.layerTest])
const order = { id: "1", customer: "c7", cents: 950 }

const post = (body: object) =>
  Effect.map(HttpClient.post("/orders", { body: HttpBody.jsonUnsafe(body) }), ({ status }) => status)

/** Starts the worker with a bank that runs `answer` at each try. The queue gets the id of each try. */
const startWorker = Effect.fnUntraced(function*(answer: Effect.Effect<void, ChargeError>) {
  const tries = yield* Queue.unbounded<string>()
  const bank = Payments.of({ charge: ({ id }) => Effect.andThen(Queue.offer(tries, id), answer) })
  yield* Effect.forkChild(Effect.provideService(worker, Payments, bank))
  return tries
})

const deadLetter = Consumer.make({ topic: deadOrders, subscription: "billing" }).pipe(
  Effect.flatMap((letters) => letters.receive),
  Effect.scoped
)

it.effect("charges an order and acknowledges it", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    const tries = yield* startWorker(Effect.void)
    assert.strictEqual(yield* post(order), 202)
    assert.strictEqual(yield* Queue.take(tries), "1")
    yield* broker.received("ACK")
    assert.strictEqual(broker.backlog("shop-orders", "billing"), 0)
  }).pipe(Effect.provide(app)))

it.effect("refuses a wrong order", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    assert.strictEqual(yield* post({ ...order, cents: -1 }), 400)
    assert.isEmpty(broker.entries("shop-orders"))
  }).pipe(Effect.provide(app)))

it.effect("lets a throttled customer wait as long as the bank asks, while other customers go on", () =>
  Effect.gen(function*() {
    let calls = 0
    const throttled = new Throttled({ retryAfter: "30 seconds" })
    const tries = yield* startWorker(Effect.suspend(() => ++calls === 1 ? throttled : Effect.void))
    yield* post(order)
    yield* post({ ...order, id: "2" })
    yield* post({ ...order, id: "3", customer: "c8" })
    assert.deepStrictEqual(yield* Queue.takeN(tries, 2), ["1", "3"])
    yield* TestClock.adjust("29 seconds")
    assert.strictEqual(yield* Queue.size(tries), 0)
    yield* TestClock.adjust("2 seconds")
    assert.deepStrictEqual(yield* Queue.takeN(tries, 2), ["1", "2"])
  }).pipe(Effect.provide(app)))

it.effect("keeps all orders through an outage of the bank, and then charges them in order", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    let isDown = true
    const tries = yield* startWorker(Effect.suspend(() => isDown ? new BankUnavailable() : Effect.void))
    for (const id of ["1", "2", "3"]) yield* post({ ...order, id })
    yield* TestClock.adjust("5 minutes")
    assert.deepStrictEqual(new Set(yield* Queue.clear(tries)), new Set(["1"]))
    isDown = false
    yield* TestClock.adjust("15 seconds")
    assert.deepStrictEqual(yield* Queue.clear(tries), ["1", "2", "3"])
    assert.isEmpty(broker.entries(deadOrders.name))
  }).pipe(Effect.provide(app)))

it.effect("writes a dead letter after four tries that time out", () =>
  Effect.gen(function*() {
    const tries = yield* startWorker(Effect.never)
    yield* post(order)
    yield* TestClock.adjust("2 minutes")
    assert.strictEqual((yield* deadLetter).value.id, "1")
    assert.strictEqual(yield* Queue.size(tries), 4)
  }).pipe(Effect.provide(app)))

it.effect("writes a dead letter at once for a declined card", () =>
  Effect.gen(function*() {
    const tries = yield* startWorker(Effect.fail(new CardDeclined({ message: "expired" })))
    yield* post(order)
    assert.strictEqual((yield* deadLetter).value.id, "1")
    assert.strictEqual(yield* Queue.size(tries), 1)
  }).pipe(Effect.provide(app)))

it.effect("is not healthy after half a minute without a broker", () =>
  Effect.gen(function*() {
    const broker = yield* TestBroker.TestBroker
    yield* broker.stop
    assert.strictEqual((yield* HttpClient.get("/health")).status, 200)
    yield* TestClock.adjust("31 seconds")
    assert.strictEqual((yield* HttpClient.get("/health")).status, 503)
  }).pipe(Effect.provide(app)))
