/** What happens between the receiver queue and the application: a seek's call stops old messages, and the event loop gets its turns. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect, Fiber, Stream } from "effect"
import { ClaimCheck, Codec } from "../../../src/index.ts"
import { CommandType } from "../../../src/Protocol/frame.ts"
import * as TestBroker from "../../../src/testing/TestBroker.ts"
import { attempt, finish, promiseClient, texts } from "../../guarantees/receivingWays.ts"
import { fork, test } from "../../guarantees/support.ts"
import { pass, settle } from "../../support/consuming.ts"
import { DistantStore } from "../../support/distantStore.ts"
import { topicName } from "../../support/memoryClient.ts"

const same = assert.deepStrictEqual
const common = { subscription: "s", initialPosition: "earliest" } as const

const refuseSlowly = TestBroker.run(({ connection, received }) => {
  const error = { requestId: received.command.seek!.requestId, error: 22, message: "no" }
  return Effect.delay(Effect.sync(() => connection.send({ type: CommandType.ERROR, error })), "3 seconds")
})

describe.each(["succeeds", "is refused"] as const)("a slow seek that %s", (outcome) => {
  const slowSeek = (broker: TestBroker.TestBroker) =>
    broker.on("SEEK", 1, outcome === "succeeds" ? TestBroker.delay("3 seconds") : refuseSlowly)
  const expected = (rest: ReadonlyArray<string>) => outcome === "succeeds" ? [] : rest

  for (const way of ["run", "runBatches", "receive"] as const) {
    test(`stops a claim that ${way} is fetching`, function*({ broker, consumeAs }) {
      const distant = new DistantStore()
      for (const value of "ab") broker.publishRaw(topicName, {}, distant.claim(value))
      const consumer = yield* consumeAs(ClaimCheck.wrap(Codec.string, { store: distant.store, threshold: 0 }))
      const got: Array<string> = []
      const note = ({ value }: { readonly value: string }) => Effect.succeed(got.push(value))
      yield* fork(
        way === "receive"
          ? Effect.forever(Effect.flatMap(consumer.receive, note))
          : way === "run"
          ? consumer.run(note)
          : consumer.runBatches((messages) => Effect.forEach(messages, note))
      )
      yield* settle
      slowSeek(broker)
      yield* Effect.all([fork(Effect.ignore(consumer.seek("latest"))), settle, pass(2)])
      same(got, [])
      yield* pass(4)
      same(got, expected(["a", "b"]))
    })
  }

  test("stops the messages that wait for their key", function*({ broker, consume, plain }) {
    for (const value of "abc") plain(value, { partitionKey: "k" })
    const [consumer, got] = [yield* consume(), new Array<string>()]
    yield* fork(consumer.run(({ value }) => (got.push(value), Effect.sleep(1000)), { concurrency: 4 }))
    yield* settle
    slowSeek(broker)
    yield* Effect.all([fork(Effect.ignore(consumer.seek("latest"))), settle, pass(2)])
    same(got, ["a"])
    yield* pass(5)
    same(got.slice(1), expected(["b", "c"]))
  })

  for (const kind of ["consumer", "reader"] as const) {
    for (const isAwaited of [true, false]) {
      test(
        `stops a ${kind}'s for await, whose body ${isAwaited ? "awaits" : "only starts"} it`,
        function*({ batch, broker }) {
          batch([..."abcdefgh"])
          const client = yield* promiseClient(broker)
          const source = kind === "consumer"
            ? yield* attempt(() => client.subscribe({ ...common, topic: texts("t") }))
            : yield* attempt(() => client.createReader({ topic: texts("t"), start: "earliest" }))
          slowSeek(broker)
          const got: Array<string> = []
          yield* fork(attempt(async () => {
            for await (const { value } of source.messages()) {
              if (got.push(value) !== 4) continue
              const seek = source.seek("latest").catch(() => {})
              if (isAwaited) await seek
            }
          }))
          yield* Effect.all([settle, pass(6)])
          same(got.slice(4), expected([..."efgh"]))
        }
      )
    }
  }
})

describe("the event loop gets a turn after 10 ms of work on messages that are ready", () => {
  for (const way of ["receive", "a Stream"] as const) {
    test(`in ${way}`, function*({ broker, consumeAs }) {
      const distant = new DistantStore()
      for (let i = 0; i < 64; i++) broker.publishRaw(topicName, {}, distant.claim(`${i}`))
      const inner = yield* Clock.Clock
      let [computed, inTurn, most] = [0n, 0, 0]
      const clock = Object.assign(Object.create(inner), {
        monotonicTimeNanosUnsafe: () => inner.monotonicTimeNanosUnsafe() + computed
      })
      const codec = ClaimCheck.wrap(Codec.string, { store: distant.store, threshold: 0 })
      const consumer = yield* Effect.provideService(consumeAs(codec), Clock.Clock, clock)
      const work = Effect.sync(() => {
        computed += 6_000_000n
        if (inTurn++ === 0) setImmediate(() => inTurn = 0)
        most = Math.max(most, inTurn)
      })
      const all = way === "receive"
        ? Effect.repeat(Effect.andThen(consumer.receive, work), { times: 63 })
        : Stream.runForEach(Stream.take(consumer.messages, 64), () => work)
      yield* finish(Fiber.join(yield* fork(all)))
      assert.isAtMost(most, 4)
    })
  }
})
