/** A start at a time, among uploads. The broker searches by halving, as if publish times rose from entry to entry. */
import { assert, describe } from "@effect/vitest"
import { Clock, Effect, identity, Stream } from "effect"
import { findSkippingUpload } from "../../src/Client/inquiry/skippingUpload.ts"
import { Consumer, Producer, PulsarClient, Reader, Transaction } from "../../src/index.ts"
import { tappedTestOn } from "../Transaction/tap.ts"
import { logged } from "../Warnings/support.ts"
import type { Broker } from "./broker.ts"
import { bytesTopic, idOf, noise, receiveN, testOn } from "./support.ts"

const chunkSize = 100
/** The search for an upload gets a sixth of `operationTimeout`, and then gives up. Its many reads take longer on a busy machine. */
export const patient = { operationTimeout: "3 minutes" } as const

/** A time after all earlier publish times. */
export const laterTime = Effect.flatMap(
  Clock.currentTimeMillis,
  (now) => Effect.repeat(Effect.delay(Clock.currentTimeMillis, 1), { until: (time) => time > now })
)

const makeTopic = Effect.gen(function*() {
  const topic = bytesTopic()
  const consumer = yield* Consumer.make({ topic, subscription: "s" })
  const small = yield* Producer.make({ topic })
  const large = yield* Producer.make({ topic, sending: "chunk", maxMessageSize: chunkSize })
  const send = (key: string) => small.send(noise(1), { key })
  yield* send("before")

  /** Sends a stream that pauses between two numbers of chunks. Gives its id, and the times at both ends of the pause. */
  const upload = Effect.fnUntraced(function*(first: number, pause: Effect.Effect<unknown, unknown>, rest: number) {
    const times: Array<number> = []
    const note = Effect.map(laterTime, (time) => times.push(time))
    const stream = Stream.concat(
      Stream.succeed(noise(first * chunkSize)),
      Stream.fromEffect(Effect.as(Effect.all([note, pause, note]), noise(rest * chunkSize)))
    )
    const id = idOf(yield* large.sendStream(stream, { length: (first + rest) * chunkSize, key: "upload" }))
    return { id, paused: times[0], resumed: times[1] }
  })
  const keysFrom = Effect.fnUntraced(function*(start: number) {
    const reader = yield* Reader.make({ topic, start })
    return (yield* Stream.runCollect(reader.messagesToEnd)).map(({ key }) => key)
  }, Effect.scoped)
  const asker = Effect.gen(function*() {
    const { lookup, nextConsumerId, pool } = (yield* PulsarClient.PulsarClient).internals
    const connection = yield* pool.get(yield* lookup.broker(topic.name))
    return { connection, nextConsumerId, subscription: "s", topic: topic.name }
  })
  return { asker, consumer, keysFrom, send, topic, upload }
})

const during = Array.from({ length: 13 }, (_, i) => `during-${i}`)

/** A topic on which the broker's search for `time` ends behind an upload, during which the messages `during` were sent. */
export const insideUpload = Effect.fnUntraced(function*(
  around: (upload: Effect.Effect<unknown, unknown>) => Effect.Effect<unknown, unknown, PulsarClient.PulsarClient> =
    identity
) {
  const made = yield* makeTopic
  const { send, upload } = made
  let time = 0
  const pause = Effect.all([send("early"), Effect.map(laterTime, (it) => time = it), Effect.forEach(during, send)])
  yield* around(upload(2, Transaction.outside(pause), 40))
  yield* Effect.forEach(["x", "y", "z"], send)
  return { ...made, time, wanted: [...during, "x", "y", "z"] }
})

export const publishTimes = (name: string, getBroker: () => Broker) =>
  describe(name, () => {
    const test = testOn(getBroker)

    test("a start at a time finds the messages that were sent while a stream waited for its first chunk", () =>
      Effect.gen(function*() {
        const { keysFrom, send, upload } = yield* makeTopic
        const { paused } = yield* upload(0.5, send("during"), 8)
        yield* send("after")
        assert.deepStrictEqual(yield* keysFrom(paused), ["during", "upload", "after"])
      }))

    for (const way of ["a reader's start", "a seek"]) {
      test(
        `${way} at a time inside an upload gets all that was sent since, and nothing earlier`,
        () =>
          logged(Effect.fnUntraced(function*({ codes }) {
            const { consumer, keysFrom, time, wanted } = yield* insideUpload()
            const keys = way === "a seek"
              ? (yield* Effect.andThen(consumer.seek(time), receiveN(consumer, 16))).map(({ key }) => key)
              : yield* keysFrom(time)
            assert.deepStrictEqual([keys, codes()], [wanted, []])
          })),
        patient
      )
    }

    tappedTestOn(getBroker)(
      "if the check of a time gets no answer, a reader goes back, and a durable seek fails",
      function*(_, wire) {
        const { consumer, keysFrom, time, topic, wanted } = yield* insideUpload()
        const passing = yield* Consumer.make({ topic, subscription: "passing", durable: false })
        wire.onEach("SUBSCRIBE", (forward, _, { command }) => {
          if (!command.subscribe!.subscription.includes("-time-")) forward()
        })
        const keysOf = (consumer: Consumer.Consumer<Uint8Array>) =>
          Effect.map(receiveN(consumer, 16), (messages) => messages.map(({ key }) => key))
        const [read, received, error] = yield* Effect.all(
          [keysFrom(time), Effect.andThen(passing.seek(time), keysOf(passing)), Effect.flip(consumer.seek(time))],
          { concurrency: 3 }
        )
        assert.deepStrictEqual([read, received, error.reason._tag], [wanted, wanted, "ServiceNotReadyError"])
      },
      { operationTimeout: "18 seconds" }
    )

    test("an upload skips nothing if no later message lies between its chunks, and a long search ends in doubt", () =>
      Effect.gen(function*() {
        const { asker, send, upload } = yield* makeTopic
        const whole = yield* upload(2, Effect.void, 50)
        assert.strictEqual(yield* findSkippingUpload(yield* asker, whole.id, whole.paused), "none")
        const short = yield* upload(2, send("during"), 3)
        assert.strictEqual(yield* findSkippingUpload(yield* asker, short.id, short.resumed), "none")
        const long = yield* upload(2, send("during"), 50)
        assert.isBelow((yield* findSkippingUpload(yield* asker, long.id, long.resumed)) as number, long.paused)
      }))
  })
