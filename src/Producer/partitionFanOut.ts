/**
 * Brings what is sent together into the lines of its partitions, and its receipts back in the order of the values.
 *
 * A value that isn't encoded yet has its place in the line from the call on: what is sent after it stays behind it, and
 * `flush` and `close` know of it. It is encoded beside that, so its caller hears in time when it is too late, whatever the
 * codec does.
 */
import * as Cause from "effect/Cause"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import { immediateExit, isEffect } from "../internal/immediateExit.ts"
import * as PulsarError from "../PulsarError.ts"
import { notAllowed, type OpenTransaction } from "../Transaction/openTransaction.ts"
import { protect } from "./payloadGuard.ts"
import type { Item, SendGroup, SendReceipt } from "./pipeline/pendingSend.ts"
import type { SendPath } from "./pipeline/pipeline.ts"

type Receipts = Effect.Effect<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>

/** Values of one `sendAll` that are encoded at the same time, where a codec takes its time. */
const encodedAtOnce = 16

/** A message that is ready for its path, or the effect that makes it. */
export type Prepared = Item | Effect.Effect<Item, PulsarError.PulsarError>

export const isItem = (prepared: Prepared): prepared is Item => !isEffect(prepared)

/** The messages of one call. */
export class SendParts {
  /** The path of each message, or the one of all. */
  readonly paths: SendPath | ReadonlyArray<SendPath>
  readonly items: Array<Item>
  /** The work that is left until all `items` are there. */
  readonly encoding: Array<Effect.Effect<void, PulsarError.PulsarError>> = []
  /** Encoding has a limit of its own, and the send timeout counts from its end. */
  readonly ownTime: boolean
  readonly transaction: OpenTransaction | undefined

  constructor(
    size: number,
    paths: SendPath | ReadonlyArray<SendPath>,
    ownTime: boolean,
    transaction?: OpenTransaction
  ) {
    this.transaction = transaction
    this.paths = paths
    this.items = new Array(size)
    this.ownTime = ownTime
  }

  /** Takes in a message, now or when it is encoded. Returns its failure when that is known already. */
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
  readonly path: SendPath
  readonly group: SendGroup
  /** Where they stand among all messages of the call; undefined: these are all. */
  readonly places: ReadonlyArray<number> | undefined
}

const interruptedSend =
  "a send was interrupted before all of it was queued, so its transaction is aborted; wait for the " +
  "send inside the transaction"

const isStreaming = ({ items }: SendGroup): boolean => items?.[0].feed !== undefined

/** One call of `send` or `sendAll`. */
class SendCall {
  private readonly parts: Array<Part> = []
  private readonly resume: (receipts: Receipts) => void
  private isOver = false
  private encoding: Fiber.Fiber<void> | undefined

  constructor({ items, ownTime, paths, transaction }: SendParts, resume: (receipts: Receipts) => void) {
    this.resume = resume
    if (!Array.isArray(paths)) {
      const path = paths as SendPath
      const group = path.enter(items.length, (receipts) => this.end(receipts), ownTime, transaction)
      this.parts.push({ path, group, places: undefined })
      return
    }
    const places = new Map<SendPath, Array<number>>()
    paths.forEach((path: SendPath, i) => {
      const own = places.get(path)
      if (own === undefined) places.set(path, [i])
      else own.push(i)
    })
    const all: Array<SendReceipt> = new Array(items.length)
    let left = places.size
    for (const [path, own] of places) {
      const group = path.enter(
        own.length,
        (receipts) => {
          const exit = receipts as Exit.Exit<ReadonlyArray<SendReceipt>, PulsarError.PulsarError>
          if (Exit.isFailure(exit)) return this.end(exit)
          exit.value.forEach((receipt, at) => {
            all[own[at]] = receipt
          })
          if (--left === 0) this.end(Exit.succeed(all))
        },
        ownTime,
        transaction
      )
      this.parts.push({ path, group, places: own })
      if (this.isOver) return
    }
  }

  /** The caller hears once: of all receipts, or of the first failure. What has no place yet is not sent then. */
  private end(receipts: Receipts): void {
    if (this.isOver) return
    this.abandon()
    this.resume(receipts)
  }

  /** Nobody hears that messages were withdrawn, so a transaction must not commit without them. */
  interrupt(): void {
    const cut = this.parts.find(({ group }) => !group.settled && (group.waiting > 0 || isStreaming(group)))
    cut?.group.transaction?.doomBy(notAllowed("send", interruptedSend, cut.path.topic))
    this.abandon()
  }

  private abandon(): void {
    this.isOver = true
    // Nobody waits for a codec that can't be interrupted.
    this.encoding?.interruptUnsafe()
    for (const { group, path } of this.parts) path.abandon(group)
  }

  ready(items: Array<Item>): void {
    for (const { group, path, places } of this.parts) path.ready(group, places?.map((i) => items[i]) ?? items)
  }

  /** Encodes in a fiber of its own, for a caller that has this context. */
  encode({ encoding, items }: SendParts, context: Context.Context<never>): void {
    if (this.isOver) return
    const each = (one: Effect.Effect<void, PulsarError.PulsarError>) =>
      Effect.map(one, () => {
        if (encoding.length > 1) { for (const { group, path } of this.parts) path.moved(group) }
      })
    const all = Effect.forEach(encoding, each, { concurrency: encodedAtOnce, discard: true })
    this.encoding = Effect.runForkWith(context)(Effect.matchCause(all, {
      onSuccess: () => this.ready(items),
      onFailure: (cause) => {
        const error = Cause.findErrorOption(cause)
        const died = new PulsarError.EncodeError({ message: "encoding died", cause: Cause.squash(cause) })
        for (const { group, path } of this.parts) {
          path.giveUp(group, error._tag === "Some" ? error.value : PulsarError.make("send", died, path.topic))
        }
      }
    }))
  }
}

/** Sends one encoded message outside a transaction, with as few objects as can be: each lives until the receipt. */
export const submitOne = (path: SendPath, item: Item): Effect.Effect<SendReceipt, PulsarError.PulsarError> =>
  Effect.map(enterPath(path, [item]), first)

/** The usual call: one partition, and nothing to wait for. */
const enterPath = (path: SendPath, items: Array<Item>): Receipts =>
  Effect.callback((resume) => {
    const group = path.enter(items.length, resume)
    path.ready(group, items)
    return Effect.sync(() => path.abandon(group))
  })

export const first = (receipts: ReadonlyArray<SendReceipt>): SendReceipt => receipts[0]

/** Sends; succeeds with the receipts, in the order of the messages. */
export const submit = (parts: SendParts): Receipts => {
  const { encoding, items, paths, transaction } = parts
  const waits = transaction !== undefined || encoding.length > 0
  if (!waits && !Array.isArray(paths)) return enterPath(paths as SendPath, items)
  // They wait before they reach their path, which protects the others.
  if (waits) items.forEach(protect)
  return Effect.contextWith((context: Context.Context<never>) =>
    Effect.callback((resume) => {
      let call: SendCall | undefined
      let isInterrupted = false
      // A send that is interrupted at the gate still enters, as it would have if the coordinator had known its partition.
      const enter = (error?: PulsarError.PulsarError) => {
        if (error !== undefined) return resume(Effect.fail(error))
        call = new SendCall(parts, resume)
        if (encoding.length > 0) call.encode(parts, context)
        else call.ready(items)
        if (isInterrupted) call.interrupt()
      }
      if (transaction === undefined) enter()
      else transaction.gate.pass(Array.from(new Set([paths].flat()), ({ topic }) => topic), enter)
      return Effect.sync(() => {
        isInterrupted = true
        call?.interrupt()
      })
    })
  )
}
