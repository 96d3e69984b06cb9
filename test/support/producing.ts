/**
 * What tests of the producer share: a broker in memory with a client of it, and a producer session on a connection that
 * is a few lines of bookkeeping, for tests that want to decide about every event.
 */
import { assert } from "@effect/vitest"
import { Effect } from "effect"
import type * as Clock from "effect/Clock"
import * as Duration from "effect/Duration"
import type { Connection } from "../../src/Client/connection/connection.ts"
import type { Lookup } from "../../src/Client/lookup/lookup.ts"
import type { MemoryBudget } from "../../src/Client/memoryBudget.ts"
import { partOf } from "../../src/Client/parts.ts"
import { SharedTimer } from "../../src/Client/sessions/sharedTimer.ts"
import * as Codec from "../../src/Codec.ts"
import { Completion } from "../../src/internal/completion.ts"
import * as Producer from "../../src/Producer.ts"
import type { PayloadEncryption } from "../../src/Producer/encryption.ts"
import type { Settings } from "../../src/Producer/options.ts"
import { BatchDelay } from "../../src/Producer/pipeline/batchDelay.ts"
import type { Item, SendReceipt } from "../../src/Producer/pipeline/pendingSend.ts"
import { ProducerSession } from "../../src/Producer/session.ts"
import * as Frame from "../../src/Protocol/frame.ts"
import {
  type BaseCommand,
  type BaseCommandInput,
  type MessageMetadata,
  pulsar
} from "../../src/Protocol/PulsarApiGenerated.js"
import * as PulsarClient from "../../src/PulsarClient.ts"
import type { PulsarError } from "../../src/PulsarError.ts"
import * as TestBroker from "../../src/testing/TestBroker.ts"
import * as Topic from "../../src/Topic.ts"
import { Transport } from "../../src/Transport.ts"

export const bytesTopic = Topic.make("persistent://public/default/t", { codec: Codec.bytes })
export const textTopic = Topic.make("persistent://public/default/t", { codec: Codec.string })

export const filled = (size: number, byte = 120): Uint8Array => new Uint8Array(size).fill(byte)

/** Bytes that don't compress. */
export const noise = (size: number, seed = 1): Uint8Array => {
  const bytes = new Uint8Array(size)
  let x = seed | 1
  for (let i = 0; i < size; i++) {
    x ^= x << 13
    x ^= x >>> 17
    x ^= x << 5
    bytes[i] = x
  }
  return bytes
}

/** A broker in memory, a client of it, and how to make producers. */
export const start = Effect.fnUntraced(function*(options: {
  readonly broker?: TestBroker.Options
  readonly client?: Partial<PulsarClient.Options>
} = {}) {
  const broker = yield* TestBroker.make({ transport: "memory", ...options.broker })
  const client = yield* PulsarClient.make({ serviceUrl: broker.serviceUrl, ...options.client }).pipe(
    Effect.provideService(Transport, TestBroker.memoryTransport(broker))
  )
  return {
    broker,
    client,
    producer: <A>(options: Producer.Options<A>) =>
      Effect.provideService(Producer.make(options), PulsarClient.PulsarClient, client)
  }
})

/** The messages on the topic of these tests, chunks put together. */
export const stored = (broker: TestBroker.TestBroker): Array<Buffer> => {
  const whole: Array<Buffer> = []
  let parts: Array<Uint8Array> = []
  for (const { metadata, payload } of broker.entries(bytesTopic.name)) {
    parts.push(payload)
    if (metadata.numChunksFromMsg > 1 && metadata.chunkId < metadata.numChunksFromMsg - 1) continue
    whole.push(Buffer.concat(parts))
    parts = []
  }
  return whole
}

export const assertSame = (actual: Uint8Array | undefined, expected: Uint8Array) =>
  assert.isTrue(actual !== undefined && Buffer.compare(actual, expected) === 0)

/** A broker, and one that takes over its topic with a smaller limit when `move` says so. */
export const takeover = (limit: number, smaller: number) =>
  Effect.gen(function*() {
    const big = yield* TestBroker.make({ transport: "memory", maxMessageSize: limit })
    const next = yield* TestBroker.make({
      transport: "memory",
      maxMessageSize: smaller,
      cluster: big,
      recordBodies: true
    })
    const client = yield* PulsarClient.make({ serviceUrl: big.serviceUrl }).pipe(
      Effect.provideService(Transport, TestBroker.memoryTransport(big, next))
    )
    return {
      big,
      next,
      client,
      producer: (options: Producer.Options<Uint8Array>) =>
        Effect.provideService(Producer.make(options), PulsarClient.PulsarClient, client),
      move: Effect.sync(() => {
        big.redirect(bytesTopic.name, next)
        big.dropConnections()
      })
    }
  })

/** The SEND commands so far. */
export const sends = (broker: TestBroker.TestBroker): ReadonlyArray<TestBroker.ReceivedCommand> =>
  broker.commands.filter(({ type }) => type === "SEND")

/** Metadata and payload of a SEND: what the broker's limit is about. Needs `recordBodies`. */
export const entrySizeOf = (received: TestBroker.ReceivedCommand): number => received.body!.length - 10

/** An entry as the fake connection got it. */
export interface Written {
  readonly sequenceId: number
  readonly size: number
  readonly metadata: MessageMetadata
  readonly payload: Uint8Array
  readonly bytes: Uint8Array
}

const decodeEntry = (frame: Frame.EntryFrame): Written => {
  const bytes = Buffer.concat([frame.head, frame.payload])
  const commandLength = bytes.readUInt32BE(4)
  const command = pulsar.proto.BaseCommand.decode(bytes.subarray(8, 8 + commandLength))
  const at = 8 + commandLength + 6
  const metadataLength = bytes.readUInt32BE(at)
  return {
    sequenceId: command.send!.sequenceId.low,
    size: bytes.length - at - 4,
    metadata: pulsar.proto.MessageMetadata.decode(bytes.subarray(at + 4, at + 4 + metadataLength)),
    payload: bytes.subarray(at + 4 + metadataLength),
    bytes
  }
}

/** A connection that writes into an array and answers PRODUCER at once. */
export class FakeConnection {
  readonly written: Array<Written> = []
  readonly frames: Array<Frame.EntryFrame> = []
  /** How many of `written` the broker has answered. */
  answered = 0
  lost: unknown = undefined
  died = 0
  handler: ProducerSession | undefined
  readonly maxMessageSize: number
  /** How many more entries it takes now. */
  room = Infinity
  readonly handlers = this
  readonly outbox = this
  readonly dropped = new Completion()
  private onWritable: (() => void) | undefined

  constructor(maxMessageSize: number) {
    this.maxMessageSize = maxMessageSize
  }
  addProducer(_id: number, handler: ProducerSession): void {
    this.handler = handler
  }
  removeProducer(): void {
    this.handler = undefined
  }
  takeRequestId(): number {
    return 0
  }
  send(_command: BaseCommandInput): void {}
  writeEntry(frame: Frame.EntryFrame, onWritable: () => void): boolean {
    if (this.room === 0) {
      this.onWritable = onWritable
      return false
    }
    this.room--
    this.written.push(decodeEntry(frame))
    this.frames.push(frame)
    return true
  }
  /** Takes so many entries more. */
  drain(room: number): void {
    this.room = room
    const { onWritable } = this
    this.onWritable = undefined
    onWritable?.()
  }
  die(error: never): void {
    this.died++
    this.lost = error
    this.handler?.onConnectionLost(error)
  }
  request(): Effect.Effect<BaseCommand> {
    return Effect.succeed({
      producerSuccess: { producerName: "p", lastSequenceId: { low: -1, high: -1 }, schemaVersion: new Uint8Array(0) }
    } as unknown as BaseCommand)
  }
  /** The receipt for the oldest entry without one. */
  receipt(): void {
    if (this.answered < this.written.length) this.receiptFor(this.written[this.answered].sequenceId, this.answered++)
  }
  receiptFor(sequenceId: number, entryId = 0): void {
    this.handler?.onReceipt({
      producerId: 0,
      sequenceId: { low: sequenceId, high: 0 },
      messageId: { ledgerId: { low: 1, high: 0 }, entryId: { low: entryId, high: 0 } }
    } as never)
  }
  /** The broker has a message of this sequence id already. */
  duplicate(sequenceId: number): void {
    this.handler?.onReceipt({
      producerId: 0,
      sequenceId: { low: sequenceId, high: 0 },
      messageId: { ledgerId: { low: -1, high: -1 }, entryId: { low: -1, high: -1 } }
    } as never)
  }
  refuse(error: number, sequenceId: number): void {
    this.handler?.onSendError({ producerId: 0, sequenceId: { low: sequenceId, high: 0 }, error, message: "" } as never)
  }
}

/** Sends messages that are encoded already. Returns what an interrupted caller runs. */
export const submit = (
  { pipeline }: ProducerSession,
  items: ReadonlyArray<Item>,
  resume: (effect: Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError>) => void
): () => void => {
  const group = pipeline.enter(items.length, resume)
  pipeline.ready(group, [...items])
  return () => pipeline.abandon(group)
}

/** A session with its clock in `now.millis`. */
export const makeSession = (
  budget: MemoryBudget,
  settings: Partial<Settings> = {},
  encryption?: PayloadEncryption
): {
  readonly session: ProducerSession
  readonly now: { millis: number }
  /** Lets the batch delay end. */
  readonly linger: () => void
  readonly connect: (maxMessageSize: number) => FakeConnection
} => {
  const now = { millis: 1_000_000 }
  let timers: Array<Effect.Effect<void>> = []
  const runFork = (effect: Effect.Effect<void>) => {
    timers.push(effect)
    return { interruptUnsafe: () => {} } as never
  }
  const session = new ProducerSession(
    {
      ...partOf(bytesTopic.name),
      producerId: 0,
      name: undefined,
      accessMode: 0,
      encrypted: false,
      properties: [],
      initialSequenceId: undefined,
      initialSubscription: undefined,
      compression: "none",
      chunking: true,
      maxMessageSize: undefined,
      batching: { maxMessages: 5, maxBytes: 4000, maxDelay: Duration.zero, byKey: false, mixKeys: false },
      maxPendingMessages: 10,
      onQueueFull: "wait",
      sendTimeout: Duration.seconds(30),
      chunkWindow: 10_000,
      streamWindow: 8000,
      instance: "00000000-0000-0000-0000-000000000000",
      ...settings
    },
    {
      batchDelay: new BatchDelay(new SharedTimer(Effect.void, runFork)),
      budget,
      clock: {
        currentTimeMillisUnsafe: () => now.millis,
        monotonicTimeNanosUnsafe: () => BigInt(now.millis) * 1_000_000n
      } as Clock.Clock,
      lookup: {} as Lookup,
      runFork,
      emit: undefined,
      encryption
    }
  )
  return {
    session,
    now,
    linger: () => {
      const due = timers
      timers = []
      for (const timer of due) Effect.runSync(timer)
    },
    connect: (maxMessageSize) => {
      const connection = new FakeConnection(maxMessageSize)
      Effect.runSync(session.attach(connection as unknown as Connection, Duration.seconds(30)))
      return connection
    }
  }
}
