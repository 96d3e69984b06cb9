/** This client's side. The library is a parameter, so that an older checkout can be judged too. */
import { Effect, Exit, Fiber, Layer, Logger, Option, References, Result, Scope, Stream } from "effect"
import type * as Current from "../../src/index.ts"
import { type KeyPair, privatePemOf } from "../support/keys.ts"
import type { Setup } from "./history.ts"
import {
  chunkSize,
  type Content,
  delayMillis,
  keyName,
  type Limit,
  type NewReader,
  type Observers,
  type Position,
  type Side,
  subscriptionsOf
} from "./side.ts"

export type Library = typeof Current
type Message = Current.Message.Message<string | null>

export interface OurObservers extends Observers {
  /** The messages whose acknowledgement has no receipt yet. */
  readonly unconfirmed: ReadonlySet<number>
  readonly viewLog: ReadonlyArray<string>
}

export interface OurSide extends Side {
  observe(topic: string, setup: Setup, linkPort: number): Promise<OurObservers>
  /** Reads `messagesToEnd`. */
  newReader(reader: NewReader): Promise<ReadonlyArray<Content>>
}

const withLog = Effect.provideService(References.MinimumLogLevel, "Error")

const contentOf = ({ key, properties, value }: Message): Content => ({
  n: Number(properties["n"]),
  key: key ?? null,
  value
})

const positionOf = ({ entryId, ledgerId }: Current.MessageId.EntryId): Position => [Number(ledgerId), Number(entryId)]

const takeFrom = Effect.fnUntraced(function*<E>(next: Effect.Effect<Message, E>, { count, idleMillis, until }: Limit) {
  const taken: Array<Message> = []
  const awaited = until && new Set(until)
  while (taken.length !== count && awaited?.size !== 0) {
    // The message is kept inside the race, because the time may run out just after it has come.
    const kept = Effect.map(next, (message) => {
      taken.push(message)
      awaited?.delete(contentOf(message).n)
    })
    if (Option.isNone(yield* Effect.timeoutOption(kept, idleMillis))) break
  }
  return taken
})

export const startOurs = async (library: Library, serviceUrl: string, pair: KeyPair): Promise<OurSide> => {
  const { Codec, Consumer, Encryption, MessageId, NodeTransport, Producer, PulsarClient } = library
  const { Reader, TableView, Topic, Transport } = library
  const keys = Encryption.fromPem({
    publicKeys: { [keyName]: pair.publicPem },
    privateKeys: { [keyName]: privatePemOf(pair) }
  })
  const topicOf = (name: string) => Topic.make(name, { codec: Codec.nullable(Codec.string) })
  const reading = (name: string) => ({ topic: topicOf(name), encryption: { keys }, partitionUpdateInterval: 1000 })
  // Java's readers and views go on after what they can't read. By default ours fail there, which would end the comparison.
  const viewGoesOn = { onUndecodable: "skip" } as const
  const readerGoesOn = { onMissed: "skip", chunks: { onIncomplete: "ack" } } as const
  // On Exclusive and Failover Java delivers a delayed message at once. By default ours holds it back, which would change the order.
  const delaysAsInJava = { delays: "ignore" } as const

  const connect = async (transport: Layer.Layer<Current.Transport.Transport>) => {
    const scope = Scope.makeUnsafe()
    const client = PulsarClient.layer({ serviceUrl, backoff: { initial: 50, max: 500 } })
    const context = await Effect.runPromise(withLog(Layer.buildWithScope(Layer.provide(client, transport), scope)))
    return {
      run: <A, E>(effect: Effect.Effect<A, E, Current.PulsarClient.PulsarClient | Scope.Scope>) =>
        effect.pipe(
          Scope.provide(scope),
          Effect.provideContext(context),
          Effect.timeout("45 seconds"),
          withLog,
          Effect.runPromise
        ),
      close: () => Effect.runPromise(Scope.close(scope, Exit.void))
    }
  }
  const behind = (port: number) =>
    Layer.effect(
      Transport.Transport,
      Effect.map(Transport.Transport, ({ connect }) => ({
        connect: () => connect({ host: "127.0.0.1", port, tls: undefined })
      }))
    ).pipe(Layer.provide(NodeTransport.layer))

  const direct = await connect(NodeTransport.layer)
  return {
    send: (topic, { isEncrypted, shape }, messages) =>
      direct.run(Effect.scoped(Effect.gen(function*() {
        const producer = yield* Producer.make({
          topic: topicOf(topic),
          encryption: isEncrypted ? { keys, keyNames: [keyName] } : undefined,
          ...(shape === "chunked"
            ? { sending: "chunk", maxMessageSize: chunkSize } as const
            : { batching: shape === "batched" ? { mixKeys: true } : false } as const)
        })
        const receipts = yield* producer.sendAll(messages.map(({ value }) => value), (_, i) => ({
          key: messages[i].key ?? undefined,
          properties: { n: String(messages[i].n) },
          deliverAfter: shape === "delayed" ? delayMillis : undefined
        }))
        return receipts.filter(MessageId.isMessageId).map((id) => ({
          first: positionOf(id.firstChunk ?? id),
          last: positionOf(id),
          id: Buffer.from(MessageId.toBytes(id)).toString("hex")
        }))
      }))),

    async observe(topic, { batchIndexAck, isCumulative, queueSize, readCompacted, type }, linkPort) {
      const { close, run } = await connect(behind(linkPort))
      const names = subscriptionsOf("ours")
      const options = { ...reading(topic), receiverQueueSize: queueSize }
      const viewLog: Array<string> = []
      const logger = Logger.make(({ message }) => viewLog.push(String(message)))
      const [consumer, reader, view] = await run(Effect.all([
        Consumer.make({
          ...options,
          ...delaysAsInJava,
          subscription: names.consumer,
          type,
          initialPosition: "earliest",
          readCompacted: readCompacted && type !== "shared",
          batchIndexAck,
          ackReceipt: true
        }),
        Reader.make({ ...options, ...readerGoesOn, subscription: names.reader, start: "earliest", readCompacted }),
        TableView.make({ ...reading(topic), ...viewGoesOn }).pipe(
          Effect.provideService(References.CurrentLoggers, new Set([logger])),
          Effect.provideService(References.MinimumLogLevel, "Warn")
        )
      ]))
      const unconfirmed = new Set<number>()
      const acknowledge = Effect.fnUntraced(function*(messages: ReadonlyArray<Message>) {
        const numbers = messages.map((message) => contentOf(message).n)
        for (const n of numbers) unconfirmed.add(n)
        const lasts = new Map(messages.map((message) => [message.topic, message])).values()
        const acks = isCumulative
          ? Effect.forEach(lasts, (last) => consumer.ackCumulative(last))
          : consumer.ackAll(messages)
        // In an outage the receipts come later, or never.
        const receipts = yield* Effect.forkScoped(Effect.map(acks, () => numbers.forEach((n) => unconfirmed.delete(n))))
        yield* Effect.timeoutOption(Fiber.await(receipts), "1 second")
      })
      return {
        unconfirmed,
        viewLog,
        take: async (who, limit) =>
          (await run(
            who === "reader"
              ? takeFrom(reader.readNext, limit)
              : Effect.tap(takeFrom(consumer.receive, limit), acknowledge)
          )).map(contentOf),
        // An old checkout has no `refresh`.
        entries: async () => Object.fromEntries(await run(Effect.andThen(view.refresh ?? Effect.void, view.entries))),
        close
      }
    },

    newReader: ({ after, readCompacted, topic }) =>
      direct.run(Effect.scoped(Effect.gen(function*() {
        const start = after === undefined
          ? "earliest"
          : Result.getOrThrow(MessageId.fromBytes(Buffer.from(after, "hex")))
        const reader = yield* Reader.make({ ...reading(topic), ...readerGoesOn, start, readCompacted })
        return (yield* Stream.runCollect(reader.messagesToEnd)).map(contentOf)
      }))),

    async seek(topic, [ledgerId, entryId]) {
      const { close, run } = await connect(NodeTransport.layer)
      const consumer = await run(
        Consumer.make({ ...reading(topic), ...delaysAsInJava, subscription: "ours-seek", initialPosition: "earliest" })
      )
      await run(consumer.seek(new MessageId.MessageId(BigInt(ledgerId), BigInt(entryId))))
      return async (limit) =>
        (await run(Effect.tap(takeFrom(consumer.receive, limit), consumer.unsubscribe)).finally(close)).map(contentOf)
    },

    newView: async (topic) =>
      Object.fromEntries(
        await direct.run(
          Effect.scoped(Effect.flatMap(TableView.make({ ...reading(topic), ...viewGoesOn }), (view) => view.entries))
        )
      ),
    close: direct.close
  }
}
