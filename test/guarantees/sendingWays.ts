/** The ways to send, and the wrappers of a value. `sendingTable.test.ts` checks each promise for each pair of them. */
import { Duration, Effect, Result, Schema, SchemaGetter, type Scope, Semaphore, Stream } from "effect"
import {
  ClaimCheck,
  Codec,
  type Consumer,
  Producer,
  type PulsarClient,
  type Topic,
  Transaction
} from "../../src/index.ts"
import { messagesOf, rowOf } from "../../src/SqlOutbox/row.ts"
import { makeSender } from "../../src/SqlOutbox/sender.ts"
import { makePair, sourceOf } from "../support/keys.ts"

export type Step<A = unknown> = Effect.Effect<A, unknown, PulsarClient.PulsarClient | Scope.Scope>
type Options =
  & Producer.SendingOptions
  & Pick<
    Producer.Options<unknown>,
    "compression" | "encryption" | "lazyPartitions" | "maxPendingMessages" | "messageProperties" | "tracing"
  >

export interface Wrapper {
  /** Default: `Codec.bytes`. */
  readonly codec?: Codec.Codec<any>
  /** For a codec with a format of its own. A stream would have to write that by itself, so streams skip it. */
  readonly shape?: { readonly wrap: (bytes: Uint8Array) => unknown; readonly unwrap: (value: any) => Uint8Array }
  readonly producer?: Options
  readonly consumer?: Pick<Consumer.Options<unknown>, "encryption">
  /** Whether the codec refuses a value only after a wait. */
  readonly refusesLate?: boolean
}

const { bytes, keyValue, nullable, string } = Codec
const claim = <A>(codec: Codec.Codec<A>) => ClaimCheck.wrap(codec, { threshold: 100 })
const slow = <A>(codec: Codec.Codec<A>) =>
  Codec.make<A>({ ...codec, encode: (value) => Effect.flatMap(Effect.yieldNow, () => codec.encode(value)) })
const lazy = Codec.make<Uint8Array>({ ...bytes, encode: (value) => Effect.suspend(() => bytes.encode(value)) })
const slowCheck = SchemaGetter.checkEffect<Uint8Array>(() => Effect.as(Effect.yieldNow, true))
const slowSchema = Schema.Uint8Array.pipe(Schema.decode({ decode: slowCheck, encode: slowCheck }))
const output = Buffer.alloc(10_000)
export const reusing = Codec.make<Uint8Array>({
  ...bytes,
  encode: (value) => Effect.mapEager(bytes.encode(value), () => output.subarray(0, Buffer.from(value).copy(output)))
})
const collecting = Codec.make({
  ...bytes,
  encodeStream: (source) =>
    Effect.map(Stream.runCollect(source.bytes), (all) => output.subarray(0, Buffer.concat(all).copy(output)))
})
const inValue: Wrapper["shape"] = { wrap: (value) => ({ key: "k", value }), unwrap: ({ value }) => value }
const inKey: Wrapper["shape"] = { wrap: (key) => ({ key, value: new Uint8Array(100) }), unwrap: ({ key }) => key }
const keys = sourceOf({ app: makePair("P-256") })

export const wrappers: Record<string, Wrapper> = {
  "batches": {},
  "batches by key": { producer: { batching: { byKey: true } } },
  "no batches": { producer: { batching: false } },
  "a full queue": { producer: { maxPendingMessages: 1 } },
  "chunks": { producer: { sending: "chunk", maxMessageSize: 150 } },
  "compression": { producer: { compression: "zlib" } },
  "encryption": { producer: { encryption: { keyNames: ["app"], keys } }, consumer: { encryption: { keys } } },
  "lazy partitions and spans": { producer: { lazyPartitions: true, tracing: true } },
  "slow messageProperties": { producer: { messageProperties: () => Effect.as(Effect.yieldNow, {}) } },
  "a slow codec": { codec: slow(bytes), refusesLate: true },
  "an asynchronous schema": {
    codec: Codec.withoutSchema(Effect.runSync(Codec.effectful("json", slowSchema, { definition: false }))),
    shape: { wrap: (value) => value, unwrap: (value) => value },
    refusesLate: true
  },
  "a codec behind an effect": { codec: lazy },
  "a codec that reuses its buffer": { codec: reusing },
  "a codec that collects a stream": { codec: collecting },
  "a slow onUnsent": { codec: Codec.make({ ...bytes, onUnsent: () => Effect.yieldNow }) },
  "nullable and withoutSchema": { codec: nullable(Codec.withoutSchema(slow(bytes))), refusesLate: true },
  "encoded": { codec: Codec.encoded(string) },
  "encodedAs": {
    codec: Codec.encodedAs("message"),
    shape: { wrap: (payload) => ({ payload, schema: string.schemaInfo }), unwrap: ({ payload }) => payload }
  },
  "a claim check": { codec: claim(bytes) },
  "a claim check of a slow codec": { codec: claim(slow(collecting)), refusesLate: true },
  "a claim check of a pair": { codec: claim(keyValue(string, bytes)), shape: inValue },
  "a pair with a slow key": { codec: keyValue(slow(string), bytes), shape: inValue, refusesLate: true },
  "a pair with one buffer": { codec: keyValue(reusing, reusing), shape: inKey },
  "a pair with a claim check": { codec: keyValue(bytes, claim(bytes)), shape: inKey },
  "a separated pair's key": { codec: keyValue(bytes, slow(bytes), { encoding: "separated" }), shape: inKey },
  "a separated pair's claim check": { codec: keyValue(string, claim(bytes), { encoding: "separated" }), shape: inValue }
}

interface Sender {
  readonly send: (value: any, options?: Producer.SendOptions) => Step
  readonly flush: Step
}

export interface Way {
  readonly open: (topic: Topic.Topic<any>, options: Options) => Step<Sender>
  /** Surrounds all sends of a test. */
  readonly around?: (sends: Step) => Step
  readonly lacksOptions?: boolean
  readonly skips?: (wrapper: Wrapper) => boolean
  /** Whether a message is stored elsewhere first. Until then later sends overtake it, and `flush` and closing don't wait for it. */
  readonly entersLate?: (wrapper: Wrapper) => boolean
}

/** Gives the bytes through one buffer, as a loop of `file.read(buffer)` does. */
export const refilled = (bytes: Uint8Array, pieceBytes = 50): Stream.Stream<Uint8Array> => {
  const [all, buffer] = [Buffer.from(bytes), Buffer.alloc(pieceBytes)]
  return Stream.map(
    Stream.range(0, Math.ceil(all.length / pieceBytes) - 1, 1),
    (i) => buffer.subarray(0, all.copy(buffer, 0, i * pieceBytes))
  )
}

const single = (sendOf: (producer: Producer.Producer<any>) => Sender["send"]): Way => ({
  open: (topic, options) =>
    Effect.map(Producer.make({ ...options, topic }), (it) => ({ send: sendOf(it), flush: it.flush }))
})
const multi = (sendOf: (producer: Producer.MultiProducer<any>, topic: string) => Sender["send"]): Way => ({
  open: ({ codec, name }, options) =>
    Effect.map(Producer.makeMulti({ ...options, codec }), (it) => ({ send: sendOf(it, name), flush: it.flush }))
})
const streaming: Omit<Way, "open"> = {
  skips: ({ shape }) => shape !== undefined,
  entersLate: ({ codec }) => codec?.encodeStream !== undefined
}

/** The outbox's encoder, rows and relay. `test/Sql` has the database between them. */
const outbox: Way["open"] = Effect.fnUntraced(function*(topic, { messageProperties, ...producer }) {
  const encoder = yield* Producer.makeEncoder({ topic, messageProperties })
  const { wavesOf } = yield* makeSender(encoder.topic, topic.codec, producer, Duration.minutes(1))
  const round = yield* Semaphore.make(1)
  const send: Sender["send"] = Effect.fnUntraced(function*(value, options) {
    const rows = (yield* encoder.encodeAll([value], options)).map((it) => ({ ...rowOf(it), id: "1" }))
    for (const wave of wavesOf(Result.getOrThrow(messagesOf(rows)), rows, 0)) yield* round.withPermit(wave.send)
  })
  return { send, flush: Effect.void }
})

export const ways: Record<string, Way> = {
  "send": single(({ send }) => send),
  "sendAll": single(({ sendAll }) => (value, options) => sendAll([value], () => options ?? {})),
  "sink": { ...single(({ sink }) => (value) => Stream.run(Stream.succeed(value), sink)), lacksOptions: true },
  "sendStream": {
    ...streaming,
    ...single(({ sendStream }) => (value, options) => sendStream(refilled(value), { ...options, length: value.length }))
  },
  "a spooled stream": {
    ...streaming,
    ...single(({ sendStream }) => (value, options) => sendStream(refilled(value), { ...options, spool: true })),
    entersLate: () => true
  },
  "makeMulti's send": multi(({ send }, topic) => (value, options) => send(topic, value, options)),
  "makeMulti's sendAll": multi(({ sendAll }, topic) => (value, options) => sendAll(topic, [value], options)),
  "makeMulti's sendStream": {
    ...streaming,
    ...multi(({ sendStream }, topic) => (value, options) =>
      sendStream(topic, refilled(value), { ...options, length: value.length })
    )
  },
  "a transaction": { ...single(({ send }) => send), around: (sends) => Transaction.withTransaction(sends) },
  "the outbox": { open: outbox, entersLate: () => true }
}
