/**
 * Whatever a claim check or a chunked send waits for, the call ends at its stated time limit, at a cancellation and at a close.
 * `test/promises/waits.test.ts` has the same for promises.
 */
import { assert, describe, it } from "@effect/vitest"
import { Cause, Clock, Effect, Exit, Fiber, Layer, Scope, Stream } from "effect"
import {
  ClaimCheck,
  ClaimCheckStore,
  Codec,
  Producer,
  PulsarClient,
  PulsarError,
  Topic,
  Transaction
} from "../../src/index.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { filled } from "../support/producing.ts"
import { runToEnd } from "../sweep/time.ts"
import { type Log, logged } from "../Warnings/support.ts"

const hang = Effect.uninterruptible(Effect.never)
const value = filled(3000)
const { length } = value
const whole = Stream.succeed(value)
const stalled = Stream.concat(Stream.succeed(filled(2000)), Stream.never)

const storeWith = (parts: Partial<Parameters<typeof ClaimCheckStore.make>[0]> = {}) =>
  ClaimCheckStore.make({ put: () => Effect.void, get: () => hang, has: () => hang, remove: () => hang, ...parts })
const codecWith = (parts: Partial<Codec.Codec<Uint8Array>>) => Codec.make({ ...Codec.bytes, ...parts })
const claims = (store = storeWith(), inner: Codec.Codec<Uint8Array> = Codec.bytes) =>
  ClaimCheck.wrap(inner, { store, threshold: 100, keys: "unique", onSendFailed: "remove" })

type Sender = Pick<Producer.Producer<Uint8Array>, "send" | "sendAll" | "sendStream">
type Call = (sender: Sender) => Effect.Effect<unknown, unknown>

const send: Call = (it) => it.send(value)
const sendAll: Call = (it) => it.sendAll(Array(40).fill(value))
const stream = (bytes: Stream.Stream<Uint8Array>): Call => (it) => it.sendStream(bytes, { length })
const spool = (bytes: Stream.Stream<Uint8Array>): Call => (it) => it.sendStream(bytes, { spool: true })

interface Wait {
  readonly codec?: Codec.Codec<Uint8Array>
  readonly calls: Readonly<Record<string, Call>>
  /** The seconds after which the call fails, and its error. Without them it has no time limit. */
  readonly limit?: readonly [number, RegExp]
  /** Whether a close waits up to `sendTimeout` for it. */
  readonly isAwaited?: boolean
  /** Whether a close then waits up to `sendTimeout` for its cleanup. */
  readonly cleansUp?: boolean
  readonly warns?: boolean
  readonly hasReceipts?: false
  /** A call that comes just before, and is left alone. */
  readonly behind?: Call
  readonly memoryLimit?: number
}

const streams = { sendStream: stream(whole), spooled: spool(whole) }
/** The store's last put of each 40 fails, so that the others are removed. */
const failingLast = () => {
  let puts = 0
  const error = new ClaimCheck.ClaimStoreError({ key: "", operation: "put", message: "full" })
  return storeWith({ put: () => ++puts % 40 === 0 ? Effect.fail(error) : Effect.void })
}
const trickling = Stream.forever(Stream.fromEffect(Effect.delay(Effect.succeed(filled(1)), "10 seconds")))

const waits: Record<string, Wait> = {
  "the store's put": {
    codec: claims(storeWith({ put: () => hang })),
    calls: { send, sendAll },
    limit: [60, /store took more than 1m/],
    isAwaited: true
  },
  "the store's end of a stream": {
    codec: claims(storeWith({ put: () => hang })),
    calls: streams,
    limit: [60, /store took more than 1m/]
  },
  "the store's taking a piece": {
    codec: claims(storeWith({ putStream: () => hang })),
    calls: { sendStream: stream(Stream.make(filled(1000), filled(1000), filled(1000))) },
    limit: [60, /store took more than 1m/]
  },
  "the store's remove": { codec: claims(failingLast()), calls: { sendAll }, limit: [30, /full/], cleansUp: true },
  "a claim check's inner codec": {
    codec: claims(storeWith(), codecWith({ encode: () => hang })),
    calls: { send, sendAll },
    limit: [60, /encoding the value took more than 1m/],
    isAwaited: true
  },
  "a claim check's source": {
    codec: claims(),
    calls: { sendStream: stream(stalled), spooled: spool(stalled) },
    warns: true
  },
  "a claim check's slow source": { codec: claims(), calls: { sendStream: stream(trickling) } },
  "a claim's receipt": {
    codec: claims(),
    calls: { send, ...streams },
    hasReceipts: false,
    limit: [30, /no receipt/],
    isAwaited: true
  },
  "a codec": {
    codec: codecWith({ encode: () => hang }),
    calls: { send, sendAll },
    limit: [30, /encoding the value/],
    isAwaited: true
  },
  "a codec's encodeStream": { codec: codecWith({ encodeStream: () => Effect.never }), calls: streams },
  "a codec's onUnsent": {
    codec: codecWith({ onUnsent: () => hang }),
    calls: { send },
    hasReceipts: false,
    limit: [60, /no receipt/],
    isAwaited: true,
    cleansUp: true
  },
  "a chunk's source": { calls: { sendStream: stream(stalled) }, limit: [30, /gave nothing/], isAwaited: true },
  "a spool's source": { calls: { spooled: spool(stalled) }, warns: true },
  "a chunk's receipt": {
    calls: { send, sendAll, ...streams },
    hasReceipts: false,
    limit: [30, /no receipt/],
    isAwaited: true
  },
  "its turn": {
    behind: stream(trickling),
    calls: { send, sendStream: stream(whole) },
    limit: [30, /behind a message that comes from a stream/],
    isAwaited: true
  },
  "memory": {
    memoryLimit: 1000,
    calls: { send, ...streams },
    hasReceipts: false,
    limit: [30, /no receipt/],
    isAwaited: true
  }
}

const run = async (program: (log: Log) => Effect.Effect<unknown, unknown, Scope.Scope>) => {
  const exit = await runToEnd(logged((log) => Effect.scoped(program(log))))
  assert.isDefined(exit, "it never ends")
  await Effect.runPromise(exit)
}

const secondsOf = Effect.fnUntraced(function*(effect: Effect.Effect<unknown>) {
  const began = yield* Clock.currentTimeMillis
  yield* effect
  return ((yield* Clock.currentTimeMillis) - began) / 1000
})

const errorOf = (fiber: Fiber.Fiber<unknown, unknown>) =>
  Cause.squash((fiber.pollUnsafe() as Exit.Failure<unknown, unknown>).cause) as PulsarError.PulsarError

const begin = Effect.fnUntraced(function*(wait: Wait, call: Call, isMulti: boolean) {
  const broker = yield* TestBroker.make({ transport: "memory" })
  if (wait.hasReceipts === false) broker.on("SEND", "always", TestBroker.drop)
  const scopes = { client: yield* Scope.fork(yield* Effect.scope), producer: yield* Scope.fork(yield* Effect.scope) }
  const client = yield* PulsarClient.make({ serviceUrl: broker.serviceUrl, memoryLimit: wait.memoryLimit }).pipe(
    Effect.provideService(Transport, TestBroker.memoryTransport(broker)),
    Scope.provide(scopes.client)
  )
  const { codec = Codec.bytes } = wait
  const options = { sending: "chunk", maxMessageSize: 1000 } as const
  const sender = yield* (isMulti
    ? Effect.map(Producer.makeMulti({ codec, ...options }), (multi): Sender => ({
      send: (...all) => multi.send("t", ...all),
      sendAll: (...all) => multi.sendAll("t", ...all),
      sendStream: (...all) => multi.sendStream("t", ...all)
    }))
    : Producer.make({ topic: Topic.make("t", { codec }), ...options })).pipe(
      Effect.provideService(PulsarClient.PulsarClient, client),
      Scope.provide(scopes.producer)
    )
  if (wait.behind !== undefined) yield* Effect.andThen(Effect.forkScoped(wait.behind(sender)), Effect.sleep(1))
  const fiber = yield* Effect.forkDetach(call(sender))
  yield* Effect.sleep("1 second")
  assert.isUndefined(fiber.pollUnsafe())
  return { fiber, scopes }
})

const rows = Object.entries(waits).flatMap(([what, wait]) =>
  Object.entries(wait.calls).flatMap(([name, call], i) =>
    // A producer for many topics passes most calls on, so the first of each wait and the streams stand for all.
    (i === 0 || name === "spooled" ? [false, true] : [false]).map((isMulti) =>
      [`${name}${isMulti ? " for many topics" : ""} that waits for ${what}`, wait, begin(wait, call, isMulti)] as const
    )
  )
)

describe.each(rows)("%s", (_, { cleansUp, isAwaited, limit, warns }, begun) => {
  it(limit === undefined ? "has no time limit" : "ends at its time limit", () =>
    run(Effect.fnUntraced(function*(log) {
      const { fiber } = yield* begun
      const seconds = 1 + (yield* secondsOf(Effect.timeoutOption(Fiber.await(fiber), "250 seconds")))
      assert.closeTo(seconds, limit?.[0] ?? 251, 2)
      if (limit !== undefined) assert.match(errorOf(fiber).message, limit[1])
      assert.lengthOf(log.codes().filter((code) => code === "spool_stalled"), warns === true ? 1 : 0)
    })))

  it("ends at an interruption", () =>
    run(Effect.fnUntraced(function*() {
      assert.strictEqual(yield* secondsOf(Fiber.interrupt((yield* begun).fiber)), 0)
    })))

  it.each(["producer", "client"] as const)(
    "ends at the close of its %s",
    (closed) =>
      run(Effect.fnUntraced(function*() {
        const { fiber, scopes } = yield* begun
        const [ofCall, ofClose] = yield* Effect.all(
          [secondsOf(Fiber.await(fiber)), secondsOf(Scope.close(scopes[closed], Exit.void))],
          { concurrency: 2 }
        )
        const limit = isAwaited === true && closed === "producer" ? 31 : 1
        assert.isAtMost(ofCall, limit)
        assert.isAtMost(ofClose, limit + (cleansUp === true && closed === "producer" ? 30 : 0))
        assert.isTrue(PulsarError.isPulsarError(errorOf(fiber)))
      }))
  )
})

describe("a close waits for the onUnsent that a send has left running", () => {
  const cases = [false, true].flatMap((isMulti) => ["interrupted", "closed"].map((how) => ({ how, isMulti })))
  it.each(cases)(
    "if the send is $how (many topics: $isMulti)",
    ({ how, isMulti }) =>
      run(Effect.fnUntraced(function*() {
        let saved = 0
        const codec = codecWith({ onUnsent: () => Effect.delay(Effect.sync(() => void saved++), "100 millis") })
        const wait: Wait = { codec, calls: {}, hasReceipts: false }
        const { fiber, scopes } = yield* begin(wait, sendAll, isMulti)
        if (how === "interrupted") yield* Effect.andThen(Effect.sleep("28 seconds"), Fiber.interrupt(fiber))
        yield* Scope.close(scopes.producer, Exit.void)
        assert.strictEqual(saved, 40)
      }))
  )
})

describe("an aborted transaction whose store hangs in remove", () => {
  const aborted = Effect.gen(function*() {
    const services = yield* Layer.build(TestBroker.layer())
    const producer = yield* Effect.provide(Producer.make({ topic: Topic.make("t", { codec: claims() }) }), services)
    const work = Transaction.withTransaction(Effect.andThen(sendAll(producer), Effect.fail("no")))
    const fiber = yield* Effect.forkDetach(Effect.flip(Effect.provide(work, services)))
    return yield* Effect.as(Effect.sleep("1 second"), fiber)
  })

  it("fails with its own error after the operation timeout", () =>
    run(Effect.fnUntraced(function*() {
      const fiber = yield* aborted
      assert.closeTo(yield* secondsOf(Fiber.await(fiber)), 29, 1)
      assert.strictEqual(yield* Fiber.join(fiber), "no")
    })))

  it("ends a second after an interruption", () =>
    run(Effect.fnUntraced(function*() {
      assert.strictEqual(yield* secondsOf(Fiber.interrupt(yield* aborted)), 1)
    })))
})

it("an interrupted transaction removes all its objects from a store that is only far away", () =>
  run(Effect.fnUntraced(function*() {
    const services = yield* Layer.build(TestBroker.layer())
    let removed = 0
    const codec = claims(storeWith({ remove: () => Effect.delay(Effect.sync(() => void removed++), "100 millis") }))
    const producer = yield* Effect.provide(Producer.make({ topic: Topic.make("t", { codec }) }), services)
    const work = Transaction.withTransaction(Effect.andThen(sendAll(producer), Effect.never))
    const fiber = yield* Effect.forkDetach(Effect.provide(work, services))
    yield* Effect.andThen(Effect.sleep("1 second"), Fiber.interrupt(fiber))
    assert.strictEqual(removed, 40)
  })))

describe("a claim check without a producer", () => {
  const claim = Effect.runSync(Effect.scoped(Effect.flatMap(Effect.void, () => claims().encode(value))))!
  const piecewise = storeWith({ getStream: () => Stream.concat(whole, Stream.fromEffect(hang)) })
  const calls = {
    "decode, for the store": [claims().decode(claim), storeWith()],
    "getStream, for the store": [Stream.runDrain(ClaimCheck.getStream(claim)), storeWith()],
    "getStream, for a piece": [Stream.runDrain(ClaimCheck.getStream(claim)), piecewise],
    "putStream, for the store": [ClaimCheck.putStream(whole), storeWith({ put: () => hang })],
    "putStream, for its source": [ClaimCheck.putStream(stalled), storeWith()]
  } as const

  it.each(Object.entries(calls))(
    "waits in %s until its time limit or an interruption",
    (title, [effect, store]) =>
      run(Effect.fnUntraced(function*(log) {
        const call = Effect.provideService<
          unknown,
          unknown,
          ClaimCheckStore.ClaimCheckStore,
          ClaimCheckStore.ClaimCheckStore,
          ClaimCheckStore.Store
        >(effect, ClaimCheckStore.ClaimCheckStore, store)
        assert.strictEqual(yield* secondsOf(Effect.ignore(Effect.timeout(call, "1 second"))), 1)
        const isSource = title.endsWith("source")
        assert.strictEqual(yield* secondsOf(Effect.ignore(Effect.timeout(call, "250 seconds"))), isSource ? 250 : 60)
        assert.deepStrictEqual(log.codes(), isSource ? ["spool_stalled"] : [])
      }))
  )

  it("doesn't blame the source for a slow store", () =>
    run(Effect.fnUntraced(function*(log) {
      const store = storeWith({ put: () => Effect.sleep("5 minutes") })
      const put = ClaimCheck.putStream(whole, { timeout: "10 minutes" })
      yield* Effect.provideService(put, ClaimCheckStore.ClaimCheckStore, store)
      assert.isEmpty(log.lines)
    })))
})
