/** A call's error decides whether it uses an attempt. A request without an answer excuses only a time-out. */
import { assert, describe, it } from "@effect/vitest"
import { Effect, Exit, Schedule, Schema, Scope } from "effect"
import * as ClaimCheck from "../../../src/ClaimCheck.ts"
import * as ClaimCheckStore from "../../../src/ClaimCheckStore.ts"
import * as Codec from "../../../src/Codec.ts"
import * as Producer from "../../../src/Producer.ts"
import { PulsarClient } from "../../../src/PulsarClient.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import * as Topic from "../../../src/Topic.ts"
import { withTransaction } from "../../../src/Transaction.ts"
import { attempt, finish, promiseClient, texts } from "../../guarantees/receivingWays.ts"
import { clientOf } from "../../support/memoryClient.ts"
import { after, keyed } from "../order/support.ts"
import { backlogOn, lettersOn } from "./support.ts"

const same = assert.deepStrictEqual
const out = texts("out")
const optionsOf = (maxRedeliverCount: number) => ({ deadLetter: { topic: "dead", maxRedeliverCount }, nackDelay: 100 })

/** A topic to consume, and another broker to which its handlers send. */
const withTarget = Effect.fnUntraced(function*(options: Parameters<typeof clientOf>[1] = {}) {
  const target = yield* TestBroker.make({ transport: "memory" })
  const there = Effect.provideService(PulsarClient, yield* clientOf([target], options))
  return { ...yield* keyed(), target, there }
})

/** A producer's close waits for its sends, so the clock must go on meanwhile. */
const scopedInTime = <A, E, R>(work: Effect.Effect<A, E, R>) =>
  Effect.acquireUseRelease(
    Scope.make(),
    (scope) => Scope.provide(work, scope),
    (scope) => Effect.interruptible(finish(Scope.close(scope, Exit.void)))
  )

describe("a message that always fails with its handler's own error becomes a dead letter after its attempts", () => {
  const request = Schema.Literals(["open", "send", "sendAll", "many", "claimCheck", "transaction"])
  const way = Schema.Literals(["beside", "forked", "caught", "givenUp", "retried"])

  it.effect.prop(
    "whatever else that handler opens, sends or catches",
    {
      steps: Schema.Array(Schema.Struct({ request, way })).check(Schema.isMinLength(1), Schema.isMaxLength(3)),
      trouble: Schema.Literals(["none", "away", "silent"]),
      error: Schema.Literals(["text", "wrapped", "defect"]),
      checkMillis: Schema.Literals([0, 1500]),
      loop: Schema.Literals(["run", "runBatches"]),
      type: Schema.Literals(["exclusive", "keyShared", "shared"]),
      hasTimeout: Schema.Boolean,
      retries: Schema.Literals([1, 2])
    },
    ({ checkMillis, error, hasTimeout, loop, retries, steps, trouble, type }) =>
      scopedInTime(Effect.gen(function*() {
        const { broker, consume, send, target, there } = yield* withTarget({ operationTimeout: 2000 })
        const producer = yield* there(Producer.make({ topic: out, sendTimeout: 2000 }))
        const many = yield* there(Producer.makeMulti({ codec: Codec.string, sendTimeout: 2000 }))
        const hang = () => Effect.never
        const store = ClaimCheckStore.make({ put: hang, get: hang, has: hang, remove: hang })
        const codec = ClaimCheck.wrap(Codec.string, { store, threshold: 1 })
        const claiming = yield* there(Producer.make({ topic: Topic.make("claims", { codec }), sendTimeout: 2000 }))
        const requests: Record<typeof request.Type, Effect.Effect<unknown, unknown>> = {
          open: there(Effect.scoped(Producer.make({ topic: out }))),
          send: producer.send("x"),
          sendAll: producer.sendAll(["x", "y"]),
          many: many.send("other", "x"),
          claimCheck: Effect.timeout(claiming.send("x"), 2000),
          transaction: there(withTransaction(Effect.void))
        }
        const check: Effect.Effect<unknown, unknown> = Effect.delay(
          error === "defect"
            ? Effect.die(new TypeError("bad"))
            : Effect.fail(error === "text" ? "bad" : new Error("refused", { cause: new RangeError("bad") })),
          checkMillis
        )
        const work = steps.reduce((rest, { request, way }) => {
          const quiet = Effect.ignore(requests[request])
          const ways = {
            beside: () => Effect.all([quiet, rest], { concurrency: 2 }),
            forked: () => Effect.scoped(Effect.andThen(Effect.forkScoped(quiet, { startImmediately: true }), rest)),
            caught: () => Effect.andThen(quiet, rest),
            givenUp: () => Effect.andThen(Effect.timeoutOption(quiet, 1500), rest),
            retried: () =>
              Effect.all([Effect.ignore(Effect.retry(requests[request], Schedule.spaced(500))), rest], {
                concurrency: 2
              })
          }
          return ways[way]()
        }, check)

        if (trouble === "away") yield* target.stop
        if (trouble === "silent") {
          for (const type of ["PRODUCER", "SEND", "NEW_TXN"] as const) target.on(type, "always", TestBroker.drop)
        }
        send("a1")
        let calls = 0
        const handler = () => (calls++, work)
        const consumer = yield* consume({ ...optionsOf(retries), type })
        yield* Effect.forkScoped(consumer[loop](handler, { timeout: hasTimeout ? 60_000 : undefined, drainTimeout: 0 }))
        for (let step = 0; step < 20 && backlogOn(broker) > 0; step++) yield* after(3000)
        same([calls, lettersOn(broker), backlogOn(broker)], [retries + 1, 1, 0])
      })),
    { arbitrary: { runs: 40 }, timeout: 180_000 }
  )

  it.effect.each(["run", "runBatches", "runTransactions"] as const)(
    "beside a producer that %s opens",
    (loop) =>
      Effect.gen(function*() {
        const { broker, consume, send, there } = yield* withTarget()
        send("a1")
        let calls = 0
        const open = there(Effect.scoped(Producer.make({ topic: out })))
        const handler = () => (calls++, Effect.all([open, Effect.fail("bad")], { concurrency: 2 }))
        const consumer = yield* consume(optionsOf(2))
        yield* Effect.forkScoped(
          loop === "runTransactions" ? consumer.runTransactions(handler) : consumer[loop](handler)
        )
        yield* after(20_000, 40)
        same([calls, lettersOn(broker), backlogOn(broker)], [3, 1, 0])
      })
  )

  it.effect.each(["run", "runBatches"] as const)(
    "after %s has caught a send's outage, with promises",
    (loop) =>
      Effect.gen(function*() {
        const { broker, send, target } = yield* withTarget()
        const [source, sink] = [yield* promiseClient(broker), yield* promiseClient(target)]
        const consumer = yield* attempt(() =>
          source.subscribe({ topic: texts("t"), subscription: "s", ...optionsOf(2) })
        )
        send("a1")
        let calls = 0
        const producer = yield* attempt(() => sink.createProducer({ topic: out, sendTimeout: 1000 }))
        yield* target.stop
        const handler = async () => {
          calls++
          await producer.send("x").catch(() => {})
          throw new TypeError("bad")
        }
        yield* Effect.forkScoped(attempt(() => consumer[loop](handler)))
        yield* after(20_000, 40)
        same([calls, lettersOn(broker), backlogOn(broker)], [3, 1, 0])
      })
  )
})

describe("a handler that calls withTransaction", () => {
  const orders = ["a1", "b1", "c1", "d1", "e1"]
  const options = { ...optionsOf(1), type: "shared" } as const
  const commands = ["NEW_TXN", "ADD_PARTITION_TO_TXN", "END_TXN"] as const

  /** The coordinator answers this command only 25 seconds from now. */
  const silence = Effect.fnUntraced(function*(target: TestBroker.TestBroker, command: typeof commands[number]) {
    const held: Array<() => void> = []
    const answer = target.on(command, "always", TestBroker.run(({ handle }) => void held.push(handle)))
    yield* after(25_000, 50)
    answer()
    for (const handle of held) handle()
    yield* after(40_000, 40)
  })

  it.effect.each(commands)(
    "uses no attempt if it times out while the coordinator doesn't answer %s",
    (command) =>
      Effect.gen(function*() {
        const { broker, consume, send, target, there } = yield* withTarget()
        const producer = yield* there(Producer.make({ topic: out }))
        const counts = new Set<number>()
        const consumer = yield* consume(options)
        yield* Effect.forkScoped(consumer.run(({ redeliveryCount, value }) => {
          counts.add(redeliveryCount)
          return Effect.timeout(there(withTransaction(producer.send(value))), 5000)
        }, { concurrency: 5 }))
        send(...orders)
        yield* silence(target, command)
        same([lettersOn(broker), backlogOn(broker), counts], [0, 0, new Set([0])])
      })
  )

  it.effect.each(commands)(
    "uses no attempt with promises, while the coordinator doesn't answer %s",
    (command) =>
      Effect.gen(function*() {
        const { broker, send, target } = yield* withTarget()
        const [source, sink] = [yield* promiseClient(broker), yield* promiseClient(target)]
        const producer = yield* attempt(() => sink.createProducer({ topic: out }))
        const consumer = yield* attempt(() => source.subscribe({ topic: texts("t"), subscription: "s", ...options }))
        const limited = { concurrency: 5, timeout: 5000 }
        yield* Effect.forkScoped(
          attempt(() => consumer.run(({ value }) => sink.withTransaction(() => producer.send(value)), limited))
        )
        send(...orders)
        yield* silence(target, command)
        same([lettersOn(broker), backlogOn(broker)], [0, 0])
      })
  )

  const failing = {
    "fails with the transaction's own error": (work) => Effect.mapError(work, (cause) => new Error("no", { cause })),
    "times out in the pause before it repeats the transaction": (work) =>
      Effect.timeout(Effect.retry(work, Schedule.spaced("1 minute")), 5000)
  } satisfies Record<string, (work: Effect.Effect<void, unknown>) => Effect.Effect<void, unknown>>

  it.effect.each(Object.entries(failing))("uses no attempt if it %s", ([, handle]) =>
    Effect.gen(function*() {
      const { broker, consume, send, target, there } = yield* withTarget({ operationTimeout: 2000 })
      const consumer = yield* consume(options)
      yield* Effect.forkScoped(consumer.run(() => handle(there(withTransaction(Effect.void))), { concurrency: 5 }))
      send(...orders)
      yield* silence(target, "NEW_TXN")
      same([lettersOn(broker), backlogOn(broker)], [0, 0])
    }))

  const hanging = {
    "in": withTransaction(Effect.never),
    "after": Effect.andThen(withTransaction(Effect.void), Effect.never)
  }

  it.effect.each(Object.entries(hanging))(
    "uses its attempts if it hangs %s a transaction whose slow begin was answered",
    ([, work]) =>
      Effect.gen(function*() {
        const { broker, consume, send, target, there } = yield* withTarget()
        target.on("NEW_TXN", "always", TestBroker.delay("2 seconds"))
        yield* Effect.forkScoped((yield* consume(options)).run(() => Effect.timeout(there(work), 5000)))
        send("a1")
        yield* after(15_000, 30)
        same([lettersOn(broker), backlogOn(broker)], [1, 0])
      })
  )
})
