/** A worker of a history, with a client of its own: once with Effect, and once with promises. */
import { Clock, Context, Effect, Random, Scheduler, type Scope, Stream } from "effect"
import { randomUUID } from "node:crypto"
import { buffer } from "node:stream/consumers"
import { Consumer, Producer, PulsarClient, type Topic } from "../../src/index.ts"
import type { Message } from "../../src/Message.ts"
import { Client } from "../../src/promises.ts"
import { testServices } from "../../src/promises/start.ts"
import { Transport } from "../../src/Transport.ts"
import { type Application, nameOf } from "./application.ts"
import { spendsPayloads, timeLimitMillis } from "./draw/setUp.ts"
import type { History } from "./history.ts"

export interface Setting {
  readonly history: History
  readonly application: Application
  readonly name: string
  readonly inputs: ReadonlyArray<Topic.Topic<Uint8Array>>
  readonly output: Topic.Topic<string>
  readonly letters: string
  readonly onWarning: (code: string) => void
}

export interface Worker {
  /** The history's loop, with its number for the record. An interruption stops it, and waits for its handlers. */
  readonly loop: (number: number) => Effect.Effect<void, unknown>
  readonly pause: Effect.Effect<void>
  readonly resume: Effect.Effect<void>
  readonly seekToStart: Effect.Effect<void, unknown>
  readonly redeliver: Effect.Effect<void, unknown>
}

/** The durable subscription `s` exists in every history. Beside a non-durable one it only keeps the messages. */
export const subscriptionOf = ({ durable }: History) => durable ? "s" : "fleeting"

type Start = (setting: Setting) => Effect.Effect<Worker, unknown, Transport | Scope.Scope>
type Received = Message<Uint8Array | Consumer.ByteStream>
type Handler = (messages: ReadonlyArray<Received>, context: { readonly signal: AbortSignal }) => Promise<void>

/** The link ignores the address. A name of its own lets each client with promises find its link. */
const newServiceUrl = () => `pulsar://${randomUUID()}.invalid:6650`

/** No option here is about the order. */
const consumerOptions = ({ history, inputs, letters, name }: Setting) =>
  ({
    topic: inputs.length === 1 ? inputs[0] : inputs,
    subscription: subscriptionOf(history),
    durable: history.durable,
    initialPosition: "earliest",
    consumerName: name,
    type: history.type,
    assembly: history.payloads === "streams" ? "stream" : undefined,
    nackDelay: history.pauses === "nackDelay" ? 300 : undefined,
    nackBackoff: history.pauses === "nackBackoff" ? { min: 100, max: 1000 } : undefined,
    ackTimeout: history.timeLimit === "ackTimeout" ? timeLimitMillis : undefined,
    deadLetter: history.hasLetters
      ? { topic: letters, maxRedeliverCount: history.maxRedeliverCount, initialSubscription: false }
      : undefined,
    receiverQueueSize: history.receiverQueueSize,
    maxReceiveBytes: history.maxReceiveBytes,
    batchIndexAck: history.batchIndexAck,
    poolMessages: history.poolMessages,
    decodeConcurrency: history.decodeConcurrency
  }) as Consumer.Options<Received["value"]>

const loopOptions = ({ application: { onFailure }, history }: Setting) => {
  const { concurrency, concurrencyPerTopic, drainTimeout, maxMessages, ordering } = history
  return {
    run: { ordering, concurrency, concurrencyPerTopic, drainTimeout, onFailure },
    runBatches: { ordering, concurrency, concurrencyPerTopic, drainTimeout, onFailure, maxMessages },
    runTransactions: {
      ordering,
      concurrency,
      maxMessages,
      // No message of this loop is `rejected`, so the answer is a nack or a pause.
      onFailure: onFailure as Consumer.RunTransactionsOptions["onFailure"],
      // A killed worker's transaction holds its messages for this long.
      timeout: 10_000
    }
  }
}

/** What a promise needs to sleep on the history's clock. */
const servicesHere = Effect.map(
  Effect.context<Transport>(),
  Context.pick(Transport, Clock.Clock, Scheduler.Scheduler, Random.Random)
)

/**
 * A handler spends a payload before its work, so that an interruption finds it spent. It reads any other payload after its work, when a
 * buffer that was given back too early has been reused.
 */
const readingsOf = (history: History, messages: ReadonlyArray<Received>) =>
  spendsPayloads(history) ? { early: messages, late: [] } : { early: [], late: messages }

const withEffect: Start = Effect.fnUntraced(function*(setting) {
  const { application, history, name, output } = setting
  const client = yield* PulsarClient.make({ serviceUrl: newServiceUrl() })
  const withClient = Effect.provideService(PulsarClient.PulsarClient, client)
  const producer = history.loop === "runTransactions" ? yield* withClient(Producer.make({ topic: output })) : undefined
  const consumer = yield* withClient(Consumer.make(consumerOptions(setting)))
  const services = yield* servicesHere

  const handle = (loop: number, messages: ReadonlyArray<Received>) =>
    Effect.suspend(() => {
      const call = application.begin(name, loop, messages)
      const { early, late } = readingsOf(history, messages)
      const work = Effect.gen(function*() {
        if (call.millis > 0) yield* Effect.sleep(call.millis)
        for (const message of late) call.check(message, message.value as Uint8Array)
        for (const message of call.nacks) yield* consumer.nack(message)
        call.end()
      })
      return Effect.gen(function*() {
        for (const id of call.acks) yield* consumer.ack(id)
        for (const message of early) {
          const { value } = message
          call.check(message, value instanceof Uint8Array ? value : Buffer.concat(yield* Stream.runCollect(value)))
        }
        if (producer !== undefined) yield* producer.sendAll(messages.map(nameOf))
        yield* call.beginWork() ? Effect.tryPromise(() => Effect.runPromiseWith(services)(work)) : work
        if (call.error !== undefined) return yield* call.dies ? Effect.die(call.error) : Effect.fail(call.error)
      }).pipe(Effect.ensuring(Effect.sync(call.breakOff)))
    })
  const options = loopOptions(setting)
  return {
    loop: (loop) =>
      history.loop === "receive"
        // A seek or a reconnect can break a stream off.
        ? Effect.forever(Effect.flatMap(consumer.receive, (message) => Effect.ignore(handle(loop, [message]))))
        : history.loop === "run"
        ? consumer.run((message) => handle(loop, [message]), options.run)
        : history.loop === "runBatches"
        ? consumer.runBatches((messages) => handle(loop, messages), options.runBatches)
        : consumer.runTransactions((messages) => handle(loop, messages), options.runTransactions),
    pause: consumer.pause,
    resume: consumer.resume,
    seekToStart: consumer.seek("earliest"),
    redeliver: consumer.redeliverUnacknowledged
  }
})

const withPromises: Start = Effect.fnUntraced(function*(setting) {
  const { application, history, name, onWarning, output } = setting
  const serviceUrl = newServiceUrl()
  const services = yield* servicesHere
  testServices.set(serviceUrl, services)
  const client = new Client({ serviceUrl, logLevel: "warn", logger: ({ code }) => onWarning(code!) })
  yield* Effect.addFinalizer(() => Effect.promise(() => client.close().finally(() => testServices.delete(serviceUrl))))
  const attempt = <A>(call: () => Promise<A>) => Effect.tryPromise({ try: call, catch: (error) => error })
  const producer = history.loop === "runTransactions"
    ? yield* attempt(() => client.createProducer({ topic: output }))
    : undefined
  const consumer = yield* attempt(() => client.subscribe<Received["value"]>(consumerOptions(setting) as never))

  const handlerOf = (loop: number): Handler => async (messages, { signal }) => {
    const call = application.begin(name, loop, messages)
    const { early, late } = readingsOf(history, messages)
    signal.addEventListener("abort", call.breakOff)
    try {
      for (const id of call.acks) await consumer.ack(id)
      for (const message of early) {
        const bytes = message.value instanceof Uint8Array
          ? message.value
          : await buffer(consumer.bytesOf(message as Message<Consumer.ByteStream>))
        signal.throwIfAborted()
        call.check(message, bytes)
      }
      await producer?.sendAll(messages.map(nameOf))
      signal.throwIfAborted()
      const stop = call.beginWork() ? undefined : signal
      if (call.millis > 0) await Effect.runPromiseWith(services)(Effect.sleep(call.millis), { signal: stop })
      for (const message of late) call.check(message, message.value as Uint8Array)
      for (const message of call.nacks) await consumer.nack(message)
      call.end()
      if (call.error !== undefined) throw call.error
    } finally {
      call.breakOff()
    }
  }
  const options = loopOptions(setting)
  const own = {
    retry: history.retries === undefined ? undefined : { times: history.retries },
    timeout: history.timeLimit === "timeout" ? timeLimitMillis : undefined
  }
  const receive = async (handle: Handler, signal: AbortSignal) => {
    while (true) await handle([await consumer.receive({ signal })], { signal }).catch(() => {})
  }
  const run = (handle: Handler, signal: AbortSignal) =>
    history.loop === "receive"
      ? receive(handle, signal)
      : history.loop === "run"
      ? consumer.run((message, context) => handle([message], context), { ...options.run, ...own, signal })
      : history.loop === "runBatches"
      ? consumer.runBatches(handle, { ...options.runBatches, ...own, signal })
      : consumer.runTransactions(handle, { ...options.runTransactions, signal })
  return {
    loop: (loop) => Effect.callback<void, unknown>((resume, signal) => {
      const ended = run(handlerOf(loop), signal).then(() => resume(Effect.void), (error) => resume(Effect.fail(error)))
      return Effect.promise(() => ended)
    }),
    pause: Effect.sync(consumer.pause),
    resume: Effect.sync(consumer.resume),
    seekToStart: attempt(() => consumer.seek("earliest")),
    redeliver: attempt(consumer.redeliverUnacknowledged)
  }
})

export const startWorker: Start = (setting) => (setting.history.api === "effect" ? withEffect : withPromises)(setting)
