/** The ways to send and receive whose cost `test/hotPaths.test.ts` counts and `bench/hotPaths.ts` times. */
import { Effect, Latch, Stream } from "effect"
import { Codec, type Consumer, type Producer, Topic } from "../../src/index.ts"

export const count = 20_000
export const values = Array.from({ length: count }, () => new Uint8Array(100))
export const topic = Topic.make("t", { codec: Codec.bytes })

type Path = (
  producer: Producer.Producer<Uint8Array>,
  consumer: Consumer.Consumer<Uint8Array>
) => Effect.Effect<unknown, unknown>

export const paths: ReadonlyArray<readonly [name: string, maxSteps: number, path: Path]> = [
  ["sendAll", 0.1, (producer) => producer.sendAll(values)],
  [
    "send",
    3,
    (producer) =>
      Effect.forEach(
        values.slice(0, 200),
        (value) => Effect.forEach(values.slice(0, count / 200), () => producer.send(value), { discard: true }),
        { concurrency: "unbounded" }
      )
  ],
  ["messages", 0.5, (_, consumer) => Stream.runForEachArray(Stream.take(consumer.messages, count), consumer.ackAll)],
  ["run", 4, (_, consumer) => {
    const done = Latch.makeUnsafe()
    let left = count
    return Effect.raceFirst(consumer.run(() => --left === 0 ? done.open : Effect.void, { concurrency: 16 }), done.await)
  }]
]
