/**
 * The CPU time of four ways of settling, each with n and with ten times n messages. It takes the URL of a broker.
 */
import { Codec, Consumer, NodeTransport, Producer, PulsarClient, PulsarError, Topic } from "effect-pulsar"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as References from "effect/References"
import * as Stream from "effect/Stream"
import { randomUUID } from "node:crypto"

const cpuMillis = () => Object.values(process.cpuUsage()).reduce((a, b) => a + b) / 1000
const range = (count: number) => Array.from({ length: count }, (_, i) => i)

const timed = Effect.fnUntraced(function*<E, R>(work: Effect.Effect<unknown, E, R>) {
  const start = cpuMillis()
  yield* work
  return cpuMillis() - start
})

/** A consumer with a backlog of single entries: the numbers from 0 on. */
const backlog = Effect.fnUntraced(function*(count: number, options: Partial<Consumer.Options<string>> = {}) {
  const name = `growth-${randomUUID()}`
  const topic = Topic.make(name, { codec: Codec.string })
  const consumer = yield* Consumer.make({
    subscription: "s",
    ...options,
    topic: Topic.make(name, { codec: options.onUndecodable ? evenOnly : Codec.string }),
    startPaused: true
  })
  yield* (yield* Producer.make({ topic, batching: false })).sendAll(range(count).map(String))
  yield* Effect.addFinalizer(() => Effect.ignore(consumer.unsubscribe))
  yield* consumer.resume
  return consumer
})

const evenOnly = Codec.make<string>({
  ...Codec.string,
  decode: (bytes) =>
    bytes!.at(-1)! % 2 === 0 ? Codec.string.decode(bytes) : Effect.fail(new PulsarError.DecodeError({ message: "odd" }))
})

const ackEvenOnes = (how: "ack" | "ackCumulative") => (count: number) =>
  Effect.flatMap(
    backlog(count, { onUndecodable: "nack", nackDelay: "1 hour" }),
    (consumer) => timed(Stream.runForEach(Stream.take(consumer.messages, count / 2), consumer[how]))
  )

const cases = {
  "`ackCumulative` of each pending message, with `ackTimeout`": Effect.fnUntraced(function*(count: number) {
    const consumer = yield* backlog(count, { ackTimeout: "1 hour" })
    const messages = yield* Effect.replicateEffect(consumer.receive, count)
    return yield* timed(Effect.forEach(messages, consumer.ackCumulative))
  }),
  "`ack` on Exclusive, every second message undecodable": ackEvenOnes("ack"),
  "the same with `ackCumulative`": ackEvenOnes("ackCumulative"),
  "`run` with a waiting handler for each redelivered message": Effect.fnUntraced(function*(count: number) {
    const consumer = yield* backlog(count, { type: "shared" })
    yield* Effect.replicateEffect(consumer.receive, count)
    yield* consumer.redeliverUnacknowledged
    const allWait = yield* Deferred.make<void>()
    let waiting = 0
    const handler = () => ++waiting === count ? Deferred.succeed(allWait, undefined) : Deferred.await(allWait)
    return yield* timed(
      Effect.andThen(Effect.forkScoped(consumer.run(handler, { concurrency: count })), Deferred.await(allWait))
    )
  }),
  "a new Stream for each message": (count: number) =>
    Effect.flatMap(
      backlog(count),
      (consumer) =>
        timed(Effect.replicateEffect(Stream.runForEach(Stream.take(consumer.messages, 1), consumer.ack), count))
    )
}

const program = Effect.gen(function*() {
  console.log("| work | 2,000 messages | 20,000 messages | ratio |\n| --- | ---: | ---: | ---: |")
  for (const [name, run] of Object.entries(cases)) {
    const median = (count: number) =>
      Effect.map(Effect.replicateEffect(Effect.scoped(run(count)), 3), (times) => times.sort((a, b) => a - b)[1])
    const [small, large] = [yield* median(2000), yield* median(20_000)]
    console.log(`| ${name} | ${Math.round(small)} ms | ${Math.round(large)} ms | ${(large / small).toFixed(1)} |`)
  }
})

const client = PulsarClient.layer({ serviceUrl: process.argv[2] }).pipe(Layer.provide(NodeTransport.layer))
await Effect.runPromise(
  program.pipe(Effect.provide(client), Effect.provideService(References.MinimumLogLevel, "Error"))
)
