/** The ways to receive and the shapes of a consumer. Each promise of `receivingTable.ts` holds for all of them. */
import { Clock, Context, Duration, Effect, Exit, Scope, Stream } from "effect"
import { Codec, Consumer, PulsarClient, Topic } from "../../src/index.ts"
import type { Delivery, Message } from "../../src/Message.ts"
import * as Promises from "../../src/promises.ts"
import { testServices } from "../../src/promises/start.ts"
import { CommandType } from "../../src/Protocol/frame.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import { Transport } from "../../src/Transport.ts"
import { pass } from "./support.ts"

type Broker = TestBroker.TestBroker

export const texts = (name: string, codec = Codec.string) => Topic.make(name, { codec })

/** Lets time pass until an effect has ended. */
export const finish = <A, E, R>(effect: Effect.Effect<A, E, R>) =>
  Effect.raceFirst(effect, Effect.andThen(pass(120), Effect.die("no end within two minutes")))

export const attempt = <A>(work: () => Promise<A>) => Effect.tryPromise({ try: work, catch: (error) => error })

/** A client with promises whose time is the TestClock's. */
export const promiseClient = Effect.fnUntraced(function*(broker: Broker) {
  const { serviceUrl } = broker
  testServices.set(
    serviceUrl,
    Context.make(Clock.Clock, yield* Clock.Clock).pipe(
      Context.add(Transport, TestBroker.memoryTransport(broker)),
      Context.add(PulsarClient.LongestGathering, Duration.zero)
    )
  )
  const client = new Promises.Client({ serviceUrl, drainTimeout: 0, logger: () => {} })
  yield* Effect.addFinalizer(() =>
    Effect.map(finish(Effect.promise(() => client.close())), () => testServices.delete(serviceUrl))
  )
  return client
})

/** Pulsar forgets the consumer at once, and answers an UNSUBSCRIBE only when it has deleted the cursor. */
export const unsubscribeSlowly = (broker: Broker, duration: Duration.Input) =>
  broker.on(
    "UNSUBSCRIBE",
    "always",
    TestBroker.run(({ connection, handle, received: { command } }) => {
      const { requestId } = command.unsubscribe!
      // The client ignores the broker's own answer, because it knows no such request.
      Object.assign(command.unsubscribe!, { requestId: { ...requestId, low: 2 ** 30 } })
      handle()
      return Effect.map(
        Effect.sleep(duration),
        () => connection.send({ type: CommandType.SUCCESS, success: { requestId } })
      )
    })
  )

/** The topics, partitions and segments that have the subscription `s`. */
export const subscribedOn = (broker: Broker) =>
  [...broker.broker.cluster.topics].flatMap(([name, { subscriptions }]) => subscriptions.has("s") ? [name] : [])

export interface Shape {
  readonly topic: Consumer.Options<string>["topic"]
  /** Where tests put their messages. */
  readonly parts: readonly [string, string]
  /** Creates the topics. With each greater size, a shape that can grow gets another partition or topic. */
  readonly create: (broker: Broker, size: number) => void
}

export const shapesWith = (codec: Codec.Codec<string>): Record<string, Shape> => ({
  "a topic": { topic: texts("t", codec), parts: ["t", "t"], create: (broker) => broker.createTopic("t") },
  "partitions": {
    topic: texts("t", codec),
    parts: ["t-partition-0", "t-partition-1"],
    create: (broker, size) => broker.createPartitionedTopic("t", size)
  },
  "a list": {
    topic: [texts("t", codec), texts("u", codec)],
    parts: ["t", "u-partition-0"],
    create: (broker, size) => broker.createPartitionedTopic("u", size - 1)
  },
  "a pattern": {
    topic: Topic.matching("t\\d", { codec }),
    parts: ["t0", "t1"],
    create: (broker, size) => Array.from({ length: size }, (_, i) => broker.createTopic(`t${i}`))
  }
})

export const shapes = shapesWith(Codec.string)

/** The application's work. It throws for a message that fails. */
type Work = (message: Message<string>) => void

export type Options = Consumer.Options<string> & Promises.ConsumerOptions<string>

export interface Receiver {
  readonly seek: (to: "earliest" | "latest") => Effect.Effect<void, unknown>
  readonly unsubscribe: Effect.Effect<void, unknown>
  readonly close: Effect.Effect<void, unknown>
}

/** Subscribes, and works on each message. It acknowledges after a success, and nacks after a failure. */
export type Way = (
  broker: Broker,
  options: Options,
  work: Work
) => Effect.Effect<Receiver, unknown, PulsarClient.PulsarClient | Scope.Scope>

const outcomeOf = (work: Work, delivery: Delivery<string>): "ack" | "nack" =>
  delivery._tag === "Message" && Exit.isSuccess(Effect.runSyncExit(Effect.sync(() => work(delivery)))) ? "ack" : "nack"

/** `one` and `all` are handlers. `settle` also acknowledges or nacks. */
interface Calls<Result> {
  readonly one: (message: Message<string>) => Result
  readonly all: (messages: ReadonlyArray<Message<string>>) => Result
  readonly settle: (delivery: Delivery<string>) => Result
}

type Step = Effect.Effect<unknown, unknown>

const withEffect = (loop: (consumer: Consumer.Consumer<string>, calls: Calls<Step>) => Step): Way =>
  Effect.fnUntraced(function*(_, options, work) {
    const scope = yield* Scope.fork(yield* Effect.scope)
    const consumer = yield* Scope.provide(Consumer.make<string>(options), scope)
    yield* Effect.forkScoped(loop(consumer, {
      one: (message) => Effect.try(() => work(message)),
      all: (messages) => Effect.try(() => messages.forEach(work)),
      settle: (delivery) => consumer[outcomeOf(work, delivery)](delivery)
    }))
    return { seek: consumer.seek, unsubscribe: consumer.unsubscribe, close: Scope.close(scope, Exit.void) }
  })

const withPromises = (loop: (consumer: Promises.Consumer<string>, calls: Calls<Promise<void>>) => Promise<void>): Way =>
  Effect.fnUntraced(function*(broker, options, work) {
    const client = yield* promiseClient(broker)
    const consumer = yield* attempt(() => client.subscribe<string>(options))
    yield* Effect.forkScoped(attempt(() =>
      loop(consumer, {
        one: async (message) => work(message),
        all: async (messages) => messages.forEach(work),
        settle: (delivery) => consumer[outcomeOf(work, delivery)](delivery)
      })
    ))
    return {
      seek: (to: "earliest" | "latest") => attempt(() => consumer.seek(to)),
      unsubscribe: attempt(() => consumer.unsubscribe()),
      close: attempt(consumer.close)
    }
  })

const each = async <A>(items: AsyncIterable<A> | Iterable<A>, call: (item: A) => Promise<void>) => {
  for await (const item of items) await call(item)
}

const forever = async (step: () => Promise<void>) => {
  while (true) await step()
}

const retry = { times: 1, min: "3 seconds" } as const
/** Small groups let a promise act in the middle of a backlog. */
const few = { maxMessages: 5 } as const
const groups = { ...few, maxWait: "500 millis" } as const

export const ways: Record<string, Way> = {
  "receive": withEffect((it, { settle }) => Effect.forever(Effect.flatMap(it.receive, settle))),
  "receiveBatch": withEffect((it, { settle }) =>
    Effect.forever(Effect.flatMap(it.receiveBatch(groups), (all) => Effect.forEach(all, settle)))
  ),
  "messages": withEffect((it, { settle }) => Stream.runForEach(it.messages, settle)),
  "deliveries": withEffect((it, { settle }) => Stream.runForEach(it.deliveries, settle)),
  "run": withEffect((it, { one }) => it.run(one)),
  "runBatches": withEffect((it, { all }) => it.runBatches(all, few)),
  "runTransactions": withEffect((it, { all }) => it.runTransactions(all, few)),
  "async receive": withPromises((it, { settle }) => forever(() => it.receive().then(settle))),
  "async receiveBatch": withPromises((it, { settle }) =>
    forever(async () => each(await it.receiveBatch(groups), settle))
  ),
  "async messages": withPromises((it, { settle }) => each(it.messages(), settle)),
  "async deliveries": withPromises((it, { settle }) => each(it.deliveries(), settle)),
  "async run": withPromises((it, { one }) => it.run(one)),
  "async runBatches": withPromises((it, { all }) => it.runBatches(all, few)),
  "async runTransactions": withPromises((it, { all }) => it.runTransactions(all, few)),
  "async run with retry": withPromises((it, { one }) => it.run(one, { retry })),
  "async runBatches with retry": withPromises((it, { all }) => it.runBatches(all, { ...few, retry }))
}
