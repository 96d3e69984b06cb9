/**
 * What this client and the Java v5 client can both do on a scalable topic, so that one scenario runs with either. Values are texts
 * `KEY:N`, and ids and checkpoints are their bytes in hex.
 */
import { Effect, Fiber, Option, Result, Schema, type Scope } from "effect"
import { FetchHttpClient } from "effect/http"
import {
  Checkpoint,
  Codec,
  Consumer,
  type Message,
  MessageId,
  Producer,
  PulsarAdmin,
  PulsarClient,
  Reader,
  Topic,
  Transaction
} from "../../src/index.ts"
import { idOf } from "../conformance/support.ts"
import { byKey, keyed } from "./support.ts"

type Call<A = void> = Effect.Effect<A, unknown>
type Made<A> = Effect.Effect<A, unknown, Scope.Scope>

/** Java's names for a Shared consumer, a Key_Shared one and a reader. */
export type Kind = "queue" | "stream" | "checkpoint"

export interface Options {
  /** Stores the texts in the first or second version of an Avro record. */
  readonly version?: 1 | 2
  readonly compress?: boolean
  /** Also turns batching off. */
  readonly chunkSize?: number
  /** Gives up a message after one redelivery. */
  readonly deadLetter?: boolean
  /** A reader's checkpoint. Without it a reader starts at the earliest message, and a new subscription behind the latest. */
  readonly start?: string
}

export interface Received {
  readonly value: string
  readonly id: string
}

export interface Sender {
  /** Begins all sends at once, and gives their ids. Receivers drop the padding. */
  readonly send: (values: ReadonlyArray<string>, padding?: number) => Call<ReadonlyArray<string>>
}

export interface Receiver {
  /** Waits briefly, and may give nothing. */
  readonly receive: (most: number) => Call<ReadonlyArray<Received>>
  /** Settles all that was received. */
  readonly ack: Call<unknown>
  readonly nack: Call<unknown>
  readonly ackId: (id: string) => Call<unknown>
  readonly checkpoint: Call<string>
}

export interface Peer {
  readonly producer: (topic: string, options?: Options) => Made<Sender>
  /** Consumers use the subscription `s`. */
  readonly consumer: (topic: string, kind: Kind, options?: Options) => Made<Receiver>
  readonly transaction: <A>(work: Call<A>) => Call<A>
  readonly deadLetterTopicOf: (topic: string) => string
}

const toHex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex")
export const idFromHex = (hex: string) => Result.getOrThrow(MessageId.fromBytes(Buffer.from(hex, "hex")))
export const hexOfId = (id: MessageId.MessageId) => toHex(MessageId.toBytes(id))

const text = Schema.NullOr(Schema.String)
class First extends Schema.Class<First>("First")({ text }) {}
class Second extends Schema.Class<Second>("Second")({ text, note: text }) {}

/** A topic of texts, or of records that hold them. */
const formatOf = (name: string, { version }: Options) => ({
  topic: Topic.make(name, {
    codec: (version === undefined ? Codec.string : Codec.avro(version === 1 ? First : Second)) as Codec.Codec<unknown>
  }),
  wrap: (text: string) =>
    version === undefined ? text : version === 1 ? new First({ text }) : new Second({ text, note: null }),
  unwrap: (value: unknown) => (version === undefined ? value as string : (value as First).text!).trimEnd()
})

const unsupported = Effect.die("this kind of consumer has no such call")

/** This client, and with an `adminUrl` the admin client that protects its subscriptions. */
export const ownPeer = Effect.fnUntraced(function*(adminUrl?: string) {
  const client = yield* PulsarClient.PulsarClient
  const admin = adminUrl && (yield* Effect.provide(PulsarAdmin.make({ adminUrl }), FetchHttpClient.layer))
  const provided = <A, R>(self: Effect.Effect<A, unknown, R>) =>
    Effect.provideService(
      admin ? Effect.provideService(self, PulsarAdmin.PulsarAdmin, admin) : self,
      PulsarClient.PulsarClient,
      client
    )

  const producer = Effect.fnUntraced(function*(name: string, options: Options = {}) {
    const { topic, wrap } = formatOf(name, options)
    const { chunkSize, compress } = options
    const sending = chunkSize === undefined ? {} : { sending: "chunk" as const, maxMessageSize: chunkSize }
    const made = yield* Producer.make({ topic, compression: compress ? "lz4" : "none", ...sending })
    const send: Sender["send"] = (values, padding = 0) =>
      Effect.forEach(
        values,
        (value) => Effect.map(made.send(wrap(value + " ".repeat(padding)), byKey(value)), (it) => hexOfId(idOf(it))),
        { concurrency: "unbounded" }
      )
    return { send }
  }, provided)

  const consumer = Effect.fnUntraced(function*(name: string, kind: Kind, options: Options = {}) {
    const { topic, unwrap } = formatOf(name, options)
    const show = ({ messageId, value }: Message.Message<unknown>) => ({ value: unwrap(value), id: hexOfId(messageId) })
    if (kind === "checkpoint") {
      const start = options.start === undefined
        ? "earliest"
        : Result.getOrThrow(Checkpoint.fromBytes(Buffer.from(options.start, "hex")))
      const reader = yield* Reader.make({ topic, start })
      return {
        receive: () => Effect.map(Effect.timeoutOption(reader.readNext, 200), (it) => Option.toArray(it).map(show)),
        ack: Effect.void,
        nack: unsupported,
        ackId: () => unsupported,
        checkpoint: Effect.map(reader.checkpoint, (it) => toHex(Checkpoint.toBytes(it)))
      } satisfies Receiver
    }
    const made = yield* Consumer.make({
      topic,
      subscription: "s",
      type: kind === "queue" ? "shared" : "keyShared",
      ...options.deadLetter ? { nackDelay: 100, deadLetter: { maxRedeliverCount: 1, initialSubscription: "s" } } : {}
    })
    const open: Array<Message.Message<unknown>> = []
    return {
      receive: (maxMessages) =>
        Effect.map(made.receiveBatch({ maxMessages, maxWait: 50 }), (messages) => {
          open.push(...messages)
          return messages.map(show)
        }),
      ack: Effect.suspend(() => made.ackAll(open.splice(0))),
      nack: Effect.suspend(() => Effect.forEach(open.splice(0), (message) => made.nack(message))),
      ackId: (id) => made.ack(idFromHex(id)),
      checkpoint: unsupported
    } satisfies Receiver
  }, provided)

  const peer: Peer = {
    producer,
    consumer,
    transaction: (work) => provided(Transaction.withTransaction(work, { scalable: true })),
    deadLetterTopicOf: (topic) => `${topic.replace("topic:", "persistent:")}-s-DLQ`
  }
  return peer
})

/** How long a test waits for a missing message while no other arrives. */
const patienceMillis = 45_000

/** Receives and acknowledges into a list, until the scope closes. */
export const collect = Effect.fnUntraced(function*(receiver: Receiver, values: Array<string> = []) {
  const fiber = yield* receiver.receive(200).pipe(
    Effect.map((received) => values.push(...received.map(({ value }) => value))),
    Effect.andThen(receiver.ack),
    Effect.uninterruptible,
    Effect.forever,
    Effect.forkScoped
  )
  return { values, until: (sent: ReadonlyArray<string>) => Effect.raceFirst(arrival(values, sent), Fiber.join(fiber)) }
})

/** Gives the list once all that was sent is in it, or once it has stopped growing. */
export const arrival = Effect.fnUntraced(function*(values: ReadonlyArray<string>, sent: ReadonlyArray<string>) {
  for (let [size, since] = [0, Date.now()]; Date.now() - since < patienceMillis;) {
    const there = new Set(values)
    if (sent.every((value) => there.has(value))) break
    if (values.length > size) [size, since] = [values.length, Date.now()]
    yield* Effect.sleep(100)
  }
  // Nothing announces that no second copy follows.
  yield* Effect.sleep(1000)
  return [...values]
})

/** Sends keyed values without a pause, for as long as `during` runs. Gives all that was sent. */
export const underTraffic = Effect.fnUntraced(function*<R>(
  sender: Sender,
  during: (sendMore: Call) => Effect.Effect<unknown, unknown, R>
) {
  const sent: Array<string> = []
  let isOver = false
  const sendMore = Effect.suspend(() => {
    const enough = sent.length + 500
    return Effect.asVoid(Effect.repeat(Effect.sleep(20), { until: () => sent.length >= enough }))
  })
  const sendSome = Effect.suspend(() => {
    const values = keyed(50, 20, sent.length)
    return sender.send(values).pipe(Effect.map(() => sent.push(...values)), Effect.andThen(Effect.sleep(20)))
  })
  yield* Effect.all([
    Effect.repeat(sendSome, { until: () => isOver }),
    Effect.map(Effect.andThen(sendMore, Effect.andThen(during(sendMore), sendMore)), () => isOver = true)
  ], { concurrency: 2 })
  return sent
})
