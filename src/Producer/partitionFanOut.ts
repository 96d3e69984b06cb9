/**
 * Distributes the messages of one call to their partitions' pipelines, and returns the receipts in the order of the
 * values.
 *
 * A value joins the wait queue when it is sent, even if it isn't encoded yet. So later sends stay after it, and `flush`
 * and `close` wait for it. Encoding runs in a separate fiber, so the send times out on schedule even if the codec
 * hangs.
 */
import * as Cause from "effect/Cause"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import { CurrentHolder } from "../Codec/memory/heldBytes.ts"
import { immediateExit, isEffect } from "../internal/effectInternals.ts"
import * as PulsarError from "../PulsarError.ts"
import type { OpenTransaction } from "../Transaction/openTransaction.ts"
import { protect } from "./payloadGuard.ts"
import type { Fields, Item, SendGroup, SendReceipt } from "./pipeline/pendingSend.ts"
import type { SendPipeline } from "./pipeline/pipeline.ts"

type Receipts = Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>

/** How many values of one `sendAll` an asynchronous codec encodes concurrently. */
export const encodedAtOnce = 16
/** The same for values that are encoded already, and only wait for a claim check's store. Its queue decides how many are stored at once. */
const storedAtOnce = 128

/** A message that is ready for its pipeline, or the effect that prepares it. */
export type Prepared = Item | Effect.Effect<Item, PulsarError.PulsarError>

export const isItem = (prepared: Prepared): prepared is Item => !isEffect(prepared)

/** The messages of one `send` or `sendAll` call. */
export class SendParts {
  /** The pipeline of each message, or one pipeline for all of them. */
  readonly pipelines: SendPipeline | ReadonlyArray<SendPipeline>
  readonly items: Array<Item>
  /** The encoding effects that must finish before all `items` are filled in. */
  readonly encoding: Array<Effect.Effect<void, PulsarError.PulsarError>> = []
  /** Whether the codec has its own timeout, so that the send timeout starts after encoding. */
  readonly hasOwnTimeout: boolean
  readonly transaction: OpenTransaction | undefined
  /** On a scalable topic: the metadata of each message, which is known before its encoding. */
  fields: Array<Fields | undefined> | undefined
  /** Whether all progress of the pipeline restarts the send timeout. */
  isPatient = false

  constructor(
    size: number,
    pipelines: SendPipeline | ReadonlyArray<SendPipeline>,
    hasOwnTimeout: boolean,
    transaction?: OpenTransaction
  ) {
    this.transaction = transaction
    this.pipelines = pipelines
    this.items = new Array(size)
    this.hasOwnTimeout = hasOwnTimeout
  }

  /** Stores a message now, or once it is encoded. Returns its failure if that is already known. */
  put(index: number, item: Prepared): Exit.Exit<never, PulsarError.PulsarError> | undefined {
    if (isItem(item)) return void (this.items[index] = item)
    const exit = immediateExit(item)
    if (exit === undefined) {
      this.putLater(index, item)
    } else if (Exit.isSuccess(exit)) {
      this.items[index] = exit.value
    } else {
      return Exit.failCause(exit.cause)
    }
    return undefined
  }

  private putLater(index: number, item: Effect.Effect<Item, PulsarError.PulsarError>): void {
    this.encoding.push(Effect.map(item, (item) => void (this.items[index] = protect(item))))
  }
}

/** The messages of a call that go to one partition. */
interface Part {
  readonly pipeline: SendPipeline
  readonly group: SendGroup
  /**
   * The indexes of this partition's messages among all messages of the call. Undefined if the call has only one
   * partition.
   */
  readonly indexes: ReadonlyArray<number> | undefined
}

export const interruptedSend =
  "a send was interrupted before all of it was queued, so its transaction is aborted; wait for the " +
  "send inside the transaction"

const isStreaming = ({ items }: SendGroup): boolean => items?.[0].source !== undefined

/** One call of `send` or `sendAll`. */
class SendCall {
  private readonly parts: Array<Part> = []
  private readonly resume: (receipts: Receipts) => void
  private isOver = false
  private encoding: Fiber.Fiber<void> | undefined

  constructor(
    { items, hasOwnTimeout, isPatient, pipelines, transaction }: SendParts,
    resume: (receipts: Receipts) => void
  ) {
    this.resume = resume
    if (!Array.isArray(pipelines)) {
      const pipeline = pipelines as SendPipeline
      const group = pipeline.enter(items.length, (receipts) => this.end(receipts), hasOwnTimeout, transaction)
      group.isPatient = isPatient
      this.parts.push({ pipeline, group, indexes: undefined })
      return
    }
    const indexes = new Map<SendPipeline, Array<number>>()
    pipelines.forEach((pipeline: SendPipeline, i) => {
      const own = indexes.get(pipeline)
      if (own === undefined) indexes.set(pipeline, [i])
      else own.push(i)
    })
    const all: Array<SendReceipt> = new Array(items.length)
    let left = indexes.size
    for (const [pipeline, own] of indexes) {
      const group = pipeline.enter(
        own.length,
        (receipts) => {
          const exit = receipts as Exit.Exit<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>
          if (Exit.isFailure(exit)) return this.end(exit)
          exit.value.forEach((receipt, at) => {
            all[own[at]] = receipt
          })
          if (--left === 0) this.end(Exit.succeed(all))
        },
        hasOwnTimeout,
        transaction
      )
      group.isPatient = isPatient
      this.parts.push({ pipeline, group, indexes: own })
      if (this.isOver) return
    }
  }

  /**
   * Ends the call, and resumes the caller once with all receipts or the first failure. After a failure, the messages
   * that are still in the wait queue are not sent.
   */
  private end(receipts: Receipts): void {
    if (this.isOver) return
    this.abandon()
    this.resume(receipts)
  }

  /**
   * Withdraws the unsent messages of an interrupted send. The caller gets no error for them, so their transaction must not
   * commit.
   */
  interrupt(): void {
    const cut = this.parts.find(({ group }) =>
      !group.settled && (group.waiting > 0 || group.heirs !== undefined || isStreaming(group))
    )
    cut?.group.transaction?.doomBy(PulsarError.notAllowed("send", interruptedSend, cut.pipeline.topic))
    this.abandon()
  }

  private abandon(): void {
    this.isOver = true
    // Interrupt without waiting, because a codec may be uninterruptible.
    this.encoding?.interruptUnsafe()
    for (const { group, pipeline } of this.parts) pipeline.abandon(group)
  }

  ready(items: Array<Item>): void {
    for (const { group, pipeline, indexes } of this.parts) pipeline.ready(group, indexes?.map((i) => items[i]) ?? items)
  }

  /** Encodes the call's values in a separate fiber, with the caller's services. */
  encode({ encoding, fields, items }: SendParts, context: Context.Context<never>): void {
    if (fields !== undefined) {
      for (const { group, indexes, pipeline } of this.parts) {
        pipeline.expect(
          group,
          indexes?.map((i) => fields[i]) ?? fields
        )
      }
    }
    if (this.isOver) return
    const each = (one: Effect.Effect<void, PulsarError.PulsarError>) =>
      Effect.map(one, () => {
        if (encoding.length > 1) { for (const { group, pipeline } of this.parts) pipeline.moved(group) }
      })
    const concurrency = (Context.get(context, CurrentHolder)?.bytes ?? 0) > 0 ? storedAtOnce : encodedAtOnce
    const all = Effect.forEach(encoding, each, { concurrency, discard: true })
    this.encoding = Effect.runForkWith(context)(Effect.matchCause(all, {
      onSuccess: () => this.ready(items),
      onFailure: (cause) => {
        const error = Cause.findErrorOption(cause)
        const died = new PulsarError.EncodeError({ message: "encoding died", cause: Cause.squash(cause) })
        for (const { group, pipeline } of this.parts) {
          pipeline.giveUp(group, error._tag === "Some" ? error.value : PulsarError.make("send", died, pipeline.topic))
        }
      }
    }))
  }
}

/**
 * Sends one encoded message outside a transaction. It allocates as little as possible, because each object lives until
 * the receipt.
 */
export const submitOne = (pipeline: SendPipeline, item: Item): Effect.Effect<SendReceipt, PulsarError.PulsarError> =>
  Effect.map(enterPipeline(pipeline, [item]), first)

/** The fast path of a call: one partition, all values encoded, and no transaction. */
const enterPipeline = (pipeline: SendPipeline, items: Array<Item>, isPatient = false): Receipts =>
  Effect.callback((resume) => {
    const group = pipeline.enter(items.length, resume)
    group.isPatient = isPatient
    pipeline.ready(group, items)
    return Effect.sync(() => pipeline.abandon(group))
  })

export const first = (receipts: ReadonlyArray<SendReceipt>): SendReceipt => receipts[0]

/** Submits the messages of a call to their pipelines. Succeeds with the receipts, in the order of the messages. */
export const submit = (parts: SendParts): Receipts => {
  const { encoding, items, pipelines, transaction } = parts
  const waits = transaction !== undefined || encoding.length > 0
  if (!waits && !Array.isArray(pipelines)) return enterPipeline(pipelines as SendPipeline, items, parts.isPatient)
  // These messages wait for their encoding or their transaction before they reach a pipeline. Protect their payloads
  // now, in case the caller reuses its buffers. The pipeline does that for all other messages.
  if (waits) items.forEach(protect)
  return Effect.contextWith((context: Context.Context<never>) =>
    Effect.callback((resume) => {
      let call: SendCall | undefined
      let isInterrupted = false
      // If the caller is interrupted while the partition is being registered with the transaction, still send the
      // message. An interrupted send then behaves the same whether or not its partition was already registered.
      const enter = (error?: PulsarError.PulsarError) => {
        if (error !== undefined) return resume(Effect.fail(error))
        call = new SendCall(parts, resume)
        if (encoding.length > 0) call.encode(parts, context)
        else call.ready(items)
        if (isInterrupted) call.interrupt()
      }
      if (transaction === undefined) enter()
      else transaction.gate.pass(Array.from(new Set([pipelines].flat()), ({ topic }) => topic), enter)
      return Effect.sync(() => {
        isInterrupted = true
        call?.interrupt()
      })
    })
  )
}
