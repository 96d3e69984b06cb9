/**
 * Messages on their way, and the callers that wait for them. A group is one call, or the single sends of one batch.
 *
 * Each caller gets one answer, whatever happens to the messages. A group only prepares the answer: the send path gives it
 * when its state is whole.
 */
import * as Effect from "effect/Effect"
import { callUserCodeWith } from "../../internal/callUserCode.ts"
import type * as MessageId from "../../MessageId.ts"
import type { KeyValueInput } from "../../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../PulsarError.ts"
import type { OpenTransaction } from "../../Transaction/openTransaction.ts"
import type { ByteStreamSource } from "../byteStream.ts"
import type { Registered } from "../schemas.ts"

/**
 * The broker had this message already, under the same producer name and sequence id, and stored it no second time.
 * Not an error, and there is no id to tell. On a non-persistent topic: the broker had too much to do, and dropped it.
 *
 * @category models
 * @since 0.1.0
 */
export interface Deduplicated {
  readonly _tag: "Deduplicated"
  readonly sequenceId: number
}

/**
 * How a send ended well.
 *
 * @category models
 * @since 0.1.0
 */
export type SendReceipt = MessageId.MessageId | Deduplicated

/** A message's metadata as it travels, apart from what the producer adds. */
export interface Fields {
  readonly partitionKey: string | undefined
  readonly partitionKeyB64Encoded: boolean
  readonly orderingKey: Uint8Array | undefined
  readonly properties: ReadonlyArray<KeyValueInput> | undefined
  readonly eventTime: number | undefined
  readonly deliverAtTime: number | undefined
  readonly sequenceId: number | undefined
  readonly replicateTo: ReadonlyArray<string> | undefined
  /** The message is a separated pair whose key is null. */
  readonly nullPartitionKey?: true | undefined
  /** @internal The message's own schema, in place of the producer's. */
  readonly schema?: Registered | undefined
}

/** One message of a group. */
export interface Item {
  /** The encoded value, `null` for a tombstone; compressed already when `alone`. */
  payload: Uint8Array | null
  /** The payload is the producer's own, or has this fingerprint (`payloadGuard.ts`). Undefined: its caller may change it. */
  protection?: "own" | number | undefined
  readonly fields: Fields | undefined
  /** Set for a message that goes by itself, in chunks if need be: its size before compression. */
  readonly alone: number | undefined
  /** Set for a message whose bytes come from a stream: it goes by itself, and `payload` is empty. */
  readonly feed?: ByteStreamSource | undefined
}

export const nothing = new Uint8Array(0)

/** The bytes of a message that has none, too. */
export const payloadOf = (item: Item): Uint8Array => item.payload ?? nothing

/** Stands for every message without fields whose bytes are in a batch. */
const batched: Item = { payload: nothing, fields: undefined, alone: undefined, protection: "own" }

export type Resume<A> = (effect: Effect.Effect<A, PulsarError>) => void

/** @internal Consecutive messages of one group. */
export interface Messages {
  readonly group: SendGroup
  readonly start: number
  readonly count: number
}

/** @internal Published declarations import this file for its receipts, and must not reach a session. */
export abstract class SendGroup {
  /** How many messages it has. */
  size: number
  /** The messages; undefined while they are being encoded. */
  items: Array<Item> | undefined
  /** When the call was made, in milliseconds. */
  readonly since: number
  /**
   * The time that the send timeout counts from: the call, or what moved last where there are parts to move: chunks, a stream, many
   * messages. Infinity while it doesn't count.
   */
  movedAt: number
  /** Groups are numbered in the order of their calls. */
  serial = 0
  readonly receipts: Array<SendReceipt>
  /** The next message that has no place in the queue yet. */
  next = 0
  /** Its caller has the answer, or is gone. */
  settled = false
  /** The transaction that its messages belong to. */
  transaction: OpenTransaction | undefined = undefined
  /** Its neighbours among the unsettled groups. A Set of them would be rebuilt all the time. */
  older: SendGroup | undefined = undefined
  newer: SendGroup | undefined = undefined
  /** Messages that may still be stored. */
  protected left: number

  constructor(size: number, since: number) {
    this.size = size
    this.since = since
    this.movedAt = since
    this.left = size
    this.receipts = new Array(size)
  }

  /** Messages that have no place yet. */
  get waiting(): number {
    return this.size - this.next
  }

  /** One of its messages, which must be encoded. */
  item(index: number): Item {
    return this.items![index]
  }

  /** A batch has a copy of this message's bytes, so the caller's may be collected. */
  releaseBytes(index: number): void {
    const item = this.item(index)
    if (item.payload === null) return
    if (item.fields === undefined) this.items![index] = batched
    else item.payload = nothing
  }

  /** The message leaves its batch, with these bytes. */
  restoreBytes(index: number, bytes: Uint8Array): void {
    const item = this.item(index)
    this.items![index] = { ...item, payload: item.payload && bytes, protection: "own" }
  }

  /** So many of its messages are stored, or never will be. True when nothing of it is under way any more. */
  done(count: number): boolean {
    this.left -= count
    return this.left === 0
  }

  /** The answer that is due now that these messages are done: stored, or failed with `error`. */
  abstract answerFor(messages: Messages, error?: PulsarError): (() => void) | undefined
}

/** @internal The messages of one call. The caller hears of all receipts, or of the first failure. */
export class CallGroup extends SendGroup {
  private readonly resume: Resume<ReadonlyArray<SendReceipt>>

  constructor(size: number, since: number, resume: Resume<ReadonlyArray<SendReceipt>>) {
    super(size, since)
    this.resume = resume
  }

  answerFor(_: Messages, error?: PulsarError): (() => void) | undefined {
    if (this.settled || (error === undefined && this.left > 0)) return undefined
    this.settled = true
    return () => this.resume(error === undefined ? Effect.succeed(this.receipts) : Effect.fail(error))
  }
}

/**
 * @internal The single sends that went straight into one batch. A batch is late when its oldest message is, so they share
 * their times too. A send then costs three array slots until its receipt.
 */
export class SingleSends extends SendGroup {
  private readonly callers: Array<Resume<SendReceipt>> = []

  constructor(since: number) {
    super(0, since)
    this.items = []
  }

  add(item: Item, resume: Resume<SendReceipt>): void {
    this.items!.push(item)
    this.callers.push(resume)
    this.size++
    this.left++
  }

  answerFor({ count, start }: Messages, error?: PulsarError): () => void {
    const failure = error && Effect.fail(error)
    return () => {
      for (let i = start; i < start + count; i++) {
        callUserCodeWith(this.callers[i], failure ?? Effect.succeed(this.receipts[i]))
      }
    }
  }
}
