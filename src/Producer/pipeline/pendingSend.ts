/**
 * Pending messages, and the callers that wait for them. A *send group* holds the messages of one `send` or `sendAll`
 * call, or those of several `send` calls that went straight into batches within one batch delay.
 *
 * Each caller is resumed exactly once, whatever happens to its messages. A group only prepares that callback: the
 * pipeline runs it when its state is consistent.
 *
 * Payloads, callers and receipts are cleared although their holder is about to be garbage. After one backlog, V8 allocates such holders
 * in its old generation. There a dead one keeps all that it refers to alive, and each minor collection stops the process to copy that.
 * V8 does so only for literals, so the objects that each message needs until its receipt are instances of classes.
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
 * The result of a send that the broker deduplicated: it already had a message with this producer name and sequence id.
 * This is not an error, but there is no message id.
 *
 * @category models
 */
export interface Deduplicated {
  readonly _tag: "Deduplicated"
  /** The sequence id of the deduplicated message. */
  readonly sequenceId: number
}

/**
 * The result of a successful send: the stored message's id, or {@link Deduplicated}.
 *
 * @category models
 */
export type SendReceipt = MessageId.MessageId | Deduplicated

/** A message's metadata in wire form, without the fields that the producer adds. */
export interface Fields {
  readonly partitionKey: string | undefined
  readonly partitionKeyB64Encoded: boolean
  readonly orderingKey: Uint8Array | undefined
  readonly properties: ReadonlyArray<KeyValueInput> | undefined
  readonly eventTime: number | undefined
  readonly deliverAtTime: number | undefined
  readonly sequenceId: number | undefined
  readonly replicateTo: ReadonlyArray<string> | undefined
  /** Set if the message is a separated key/value pair whose key is null. */
  readonly nullPartitionKey?: true | undefined
  /** @internal The message's own schema, in place of the producer's. */
  readonly schema?: Registered | undefined
  /** @internal The key's hash on a scalable topic, once it is computed. */
  keyHash?: number
}

/** One encoded message of a send group. */
export interface Item {
  /** The encoded value, or `null` for a tombstone. It is already compressed if `alone` is set. */
  payload: Uint8Array | null
  /**
   * How the payload is protected against a caller that reuses its buffer: `"own"` if the producer has a copy, or a
   * fingerprint that reveals a change (`payloadGuard.ts`). Undefined if it is not protected yet.
   */
  protection?: "own" | number | undefined
  readonly fields: Fields | undefined
  /**
   * For a message that is sent unbatched, its payload size before compression. Undefined for a message that is batched.
   */
  readonly alone: number | undefined
  /** The source of a streamed message. Such a message is not batched, and its `payload` is empty. */
  readonly source?: ByteStreamSource | undefined
}

/** @internal A message that may join a batch. */
export class BatchItem implements Item {
  declare payload: Uint8Array | null
  declare readonly fields: Fields | undefined
  declare readonly alone: undefined
  declare protection: Item["protection"]

  constructor(payload: Uint8Array | null, fields: Fields | undefined) {
    this.payload = payload
    this.fields = fields
    this.alone = undefined
    this.protection = undefined
  }
}

/** @internal The fields that a send's options give. Its maker sets those that aren't empty. */
export class GivenFields implements Fields {
  partitionKey: string | undefined
  partitionKeyB64Encoded = false
  nullPartitionKey: true | undefined
  orderingKey: Uint8Array | undefined
  properties: Fields["properties"]
  eventTime: number | undefined
  deliverAtTime: number | undefined
  sequenceId: number | undefined
  replicateTo: Fields["replicateTo"]
}

const nothing = new Uint8Array(0)

/** A message's payload, with empty bytes for a tombstone. */
export const payloadOf = (item: Item): Uint8Array => item.payload ?? nothing

/**
 * A shared, empty item that replaces a message without metadata once a batch has copied its bytes, to free its memory.
 */
const batched: Item = { payload: nothing, fields: undefined, alone: undefined, protection: "own" }

export type Resume<A> = (effect: Effect.Effect<A, PulsarError>) => void

/** @internal A range of consecutive messages within one send group. */
export interface Messages {
  readonly group: SendGroup
  readonly start: number
  readonly count: number
}

/** @internal Stands in for messages that have moved to another segment, and must hear what their call does next. */
export interface Heir {
  ready(): void
  moved(): void
  giveUp(error: PulsarError): void
  abandon(): void
}

/**
 * @internal Messages that are sent together and share a send timeout. The class is left out of the published type
 * declarations, which import this file and would otherwise pull in the session types.
 */
export abstract class SendGroup {
  /** The number of messages in this send group. */
  size: number
  /** The encoded messages of this send group. Undefined while they are being encoded. */
  items: Array<Item> | undefined
  /** The time of the send call, in milliseconds. */
  readonly since: number
  /**
   * The time from which the send timeout counts: the call, or the latest progress of a send with several parts (chunks,
   * a stream, many messages). Infinity while the timeout has not started.
   */
  progressedAt: number
  /** A number that grows with each send call. A `flush` uses it to tell which sends came before it. */
  serial = 0
  readonly receipts: Array<SendReceipt>
  /** The index of the group's first message that is still in the wait queue. */
  next = 0
  /** Whether the caller has been resumed or was interrupted. */
  settled = false
  /** Whether all progress of the pipeline restarts the send timeout, as for a sink, whose sends wait only for each other. */
  isPatient = false
  /** The transaction in which these messages are sent, if any. */
  transaction: OpenTransaction | undefined = undefined
  /**
   * The previous group in the linked list of unfinished send groups. A Set would be slower, because constant adding and
   * deleting makes it rehash.
   */
  older: SendGroup | undefined = undefined
  newer: SendGroup | undefined = undefined
  /** The number of the group's messages that are neither confirmed nor failed yet. */
  left: number
  // Only groups of a scalable topic get the following fields, so that the others stay small.
  /** The metadata of messages that are not encoded yet. Their keys say where they go if the segment is sealed. */
  declare fields?: ReadonlyArray<Fields | undefined> | undefined
  /** The stand-ins of the messages that were still waiting or streaming when their segment was sealed. */
  declare heirs?: ReadonlyArray<Heir>
  /** Set for a stand-in: whether its messages had a queue slot on the sealed segment. */
  declare movedAs?: "pending" | "waiting"

  constructor(size: number, since: number) {
    this.size = size
    this.since = since
    this.progressedAt = since
    this.left = size
    this.receipts = new Array(size)
  }

  /** The number of the group's messages that are still in the wait queue. */
  get waiting(): number {
    return this.size - this.next
  }

  /** Returns the message at `index` of this send group. It must already be encoded. */
  item(index: number): Item {
    return this.items![index]
  }

  fieldsAt(index: number): Fields | undefined {
    return this.items === undefined ? this.fields?.[index] : this.items[index].fields
  }

  /** Drops the reference to a message's payload once a batch has copied it, so that it can be garbage collected. */
  releaseBytes(index: number): void {
    const item = this.item(index)
    if (item.payload === null) return
    item.payload = nothing
    if (item.fields === undefined) this.items![index] = batched
  }

  /** Restores a message's payload when its batch is split into single messages. */
  restoreBytes(index: number, bytes: Uint8Array): void {
    const item = this.item(index)
    this.items![index] = { ...item, payload: item.payload && bytes, protection: "own" }
  }

  /** Marks `count` messages as stored or failed. Returns true when all messages of the send group are finished. */
  done(count: number): boolean {
    this.left -= count
    return this.left === 0
  }

  /**
   * Called when these messages are stored, or have failed with `error`. Returns the callback that resumes their
   * callers, or undefined if no caller is to be resumed now.
   */
  abstract answerFor(messages: Messages, error?: PulsarError): (() => void) | undefined
}

/** @internal The messages of one call. Its caller is resumed with all receipts, or with the first failure. */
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
 * @internal The messages of separate `send` calls that went straight into batches within one batch delay. They share their
 * timestamps, because a batch times out with its oldest message. Each send then costs only three array slots until its receipt.
 */
export class SingleSends extends SendGroup {
  private readonly callers: Array<Resume<SendReceipt> | undefined>

  /** Begins with the first send, because an array that grows from empty gets 17 slots, and many groups have one send. */
  constructor(since: number, item: Item, resume: Resume<SendReceipt>) {
    super(1, since)
    this.items = [item]
    this.callers = [resume]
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
      const receipts: Array<SendReceipt | undefined> = this.receipts
      for (let i = start; i < start + count; i++) {
        const caller = this.callers[i]
        if (caller === undefined) continue
        const answer = failure ?? Effect.succeed(this.receipts[i])
        this.callers[i] = receipts[i] = undefined
        callUserCodeWith(caller, answer)
      }
    }
  }
}
