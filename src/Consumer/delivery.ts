/**
 * The application's side of the consumer's queue: messages wait in one queue over all partitions, and this is the way
 * out of it. There permits go back, payloads are decompressed and decoded, and what isn't a whole message goes the way
 * that the options say.
 *
 * It knows nothing of connections, and settles nothing that the application has seen. What was taken and seen by nobody
 * goes back to the front.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import { immediateExit } from "../internal/immediateExit.ts"
import { undoOnFailure } from "../internal/undoOnFailure.ts"
import type { Delivery, Envelope, Message } from "../Message.ts"
import * as Compression from "../Protocol/compression.ts"
import * as PulsarError from "../PulsarError.ts"
import type { Letters } from "./deadLetter/writer.ts"
import type { Options } from "./options.ts"
import type { MessageQueue, Undecoded } from "./session/messageQueue.ts"
import type { ConsumerSession } from "./session/session.ts"
import type { Checked } from "./settings.ts"
import { wantAgain } from "./settlement.ts"
import { isOpen, type Loan } from "./unsettledMessages.ts"

/** Every message taken, none at the end of the topic. */
export type Taking<A> = Effect.Effect<A, PulsarError.PulsarError | Cause.Done>

type HandOver<A> = Delivery<A> | undefined | Effect.Effect<Delivery<A> | undefined>

interface Settings extends Pick<Checked, "receiverQueueSize" | "maxUncompressedSize"> {
  /** The fate of messages that can't be decoded, or aren't whole. */
  readonly onUndecodable: Options<never>["onUndecodable"]
  readonly onIncomplete: NonNullable<Options<never>["chunks"]>["onIncomplete"]
}

interface TakeOptions {
  /** Whether a message is to be taken alone. */
  readonly isApart?: ((message: Undecoded) => boolean) | undefined
  /** Whether an empty queue is the end for this taker. */
  readonly isOver?: (() => boolean) | undefined
}

interface Deps<out A> {
  readonly queue: MessageQueue
  readonly sessions: () => ReadonlyArray<ConsumerSession>
  readonly letters: Letters | undefined
  readonly decode: (message: Message<never>) => Effect.Effect<A, PulsarError.DecodeError>
  readonly runFork: (effect: Effect.Effect<void>) => unknown
}

/** The error of a message that is still encrypted. */
const encrypted = (message: Envelope): PulsarError.DecodeError => {
  const cause = message.encryption?.error
  return new PulsarError.DecodeError(
    cause === undefined
      ? { message: "the message is encrypted; to decrypt it the consumer needs the option encryption" }
      : { message: `the message is encrypted: ${cause.message}`, cause }
  )
}
/** The decompressed bytes that are handed over at once, but for a single message that is larger. */
const handOverBytes = 8 * 1024 * 1024
/** Payloads from this size on are decompressed on another thread. */
const asyncDecompressionBytes = 1024 * 1024

export class ReceiveQueue<A> {
  /** Messages taken at once: half the window, so that the broker can refill while they are handled. */
  readonly most: number
  /** The next message. */
  readonly next: Taking<Message<A>>
  /** The loans of the Streams that run. */
  readonly loans = new Set<Loan>()
  /** Sessions whose messages a Stream has left unsettled, and that only the broker still has. */
  private overdrawn: ReadonlyArray<ConsumerSession> = []
  /** The hand-over that `poll` found it had to wait for. The next taker goes on with it. */
  private begun: { readonly message: Undecoded; readonly rest: Effect.Effect<Delivery<A> | undefined> } | undefined
  /** Messages that a reader acknowledged and then could not hand over. */
  private readonly unseen = new WeakSet<Envelope>()
  private readonly settings: Settings
  private readonly deps: Deps<A>

  constructor(settings: Settings, deps: Deps<A>) {
    this.settings = settings
    this.deps = deps
    this.most = Math.max(1, settings.receiverQueueSize >> 1)
    this.next = this.take(1, (deliveries) => this.wholeOnly(deliveries)[0])
  }

  /** Puts messages that were taken and not seen by anybody back to the front. What comes again anyway is left out. */
  putBack(messages: ReadonlyArray<Delivery<unknown>>): void {
    const open = messages.filter((message) =>
      isOpen(message) || (this.unseen.has(message) && !message.received.session.comesAgain(message.received))
    ) as ReadonlyArray<Undecoded>
    if (open.length === 0) return
    for (let i = open.length - 1; i >= 0; i--) open[i].received.session.onPutBack(open[i])
    const { letters } = this.deps
    if (letters !== undefined) { for (const message of open) letters.takenBack(message) }
    this.deps.queue.putBack(open)
  }

  /** Puts back a message that a reader has acknowledged already. */
  putBackSettled(message: Message<A>): void {
    this.unseen.add(message)
    this.putBack([message])
  }

  /** A Stream has ended: its unsettled messages go to the next taker. */
  takeBack(loan: Loan): void {
    this.loans.delete(loan)
    const { open, overdrawn } = loan
    for (const { received } of open) {
      // Bytes that were read as they came are gone.
      if (received.flow?.isBegun === true) received.nack(-1)
      // The Stream's application may still acknowledge it while the next taker reads.
      received.reuseBuffer = undefined
    }
    this.putBack(open.map((message) => message._tag === "Incomplete" ? message : message.undecoded()))
    if (overdrawn.size === 0) return
    // They are asked for when somebody takes again: until then the application may still acknowledge them.
    this.overdrawn = this.deps.sessions().filter((session) =>
      overdrawn.has(session) || this.overdrawn.includes(session)
    )
    this.deps.queue.wakeTakers()
  }

  /** The next message, if it can be had without waiting. */
  poll(): Message<A> | undefined {
    const { letters, queue } = this.deps
    while (!queue.isEmpty && this.overdrawn.length === 0) {
      const message = queue.shift()!
      const delivery = this.handOver(message)
      if (delivery === undefined) continue
      if (delivery !== message && Effect.isEffect(delivery)) {
        this.begun = { message, rest: delivery }
        return void this.putBack([message])
      }
      letters?.handed(delivery)
      if (delivery._tag === "Message") return delivery
      this.wholeOnly([delivery])
    }
    return undefined
  }

  /**
   * Takes the next messages, and gives what `keep` makes of them. It takes more when `keep` makes nothing of them. A taker
   * that is interrupted has taken none.
   */
  take<B>(
    max: number,
    keep: (deliveries: Array<Delivery<A>>) => B | undefined,
    { isApart, isOver }: TakeOptions = {}
  ): Taking<B> {
    const { queue } = this.deps
    return Effect.suspend(() => {
      let taken: Array<Undecoded> = []
      const look = (): Taking<B> => {
        if (this.overdrawn.length > 0) this.askForOverdrawn()
        taken = this.shiftWithinBytes(max, isApart)
        if (taken.length === 0) return queue.ending ?? (isOver?.() === true ? Cause.done() : this.afterChange(look))
        return Effect.flatMap(
          this.handOverAll(taken, keep),
          (kept) => kept === undefined ? look() : Effect.succeed(kept)
        )
      }
      return undoOnFailure(Effect.suspend(look), () => this.putBack(taken))
    })
  }

  private askForOverdrawn(): void {
    const sessions = this.overdrawn
    this.overdrawn = []
    for (const session of sessions) session.redeliverUnacknowledged()
  }

  /** The application gets everything, and settles what isn't a message, too. */
  readonly everything = (deliveries: Array<Delivery<A>>): Array<Delivery<A>> => {
    for (const { batchIndex, received } of deliveries) received.handOver(batchIndex)
    return deliveries
  }

  /** Applies the policy to what isn't a message. */
  readonly wholeOnly = (deliveries: Array<Delivery<A>>): Array<Message<A>> => {
    if (deliveries.every((delivery) => delivery._tag === "Message")) return deliveries as Array<Message<A>>
    return deliveries.filter((delivery): delivery is Message<A> => {
      if (delivery._tag === "Message") return true
      const { received } = delivery
      const why = delivery._tag === "Undecodable" ? delivery.error.message : `incomplete: ${delivery.reason}`
      this.deps.runFork(Effect.logWarning(`${delivery.topic}: message ${delivery.messageId} is passed over: ${why}`))
      const reason = delivery._tag === "Undecodable" ? "undecodable" : "incomplete"
      const choice = delivery._tag === "Undecodable" ? this.settings.onUndecodable : this.settings.onIncomplete
      if (choice === "ack") received.ack(delivery.batchIndex)
      else if (choice !== "deadLetter" || this.deps.letters?.write(delivery, reason) !== true) {
        wantAgain(delivery, this.deps.letters)
      }
      return false
    })
  }

  /** With a queue of zero it is a receiver who lets the broker send; with any other, waiting changes nothing. */
  private afterChange<B>(look: () => Taking<B>): Taking<B> {
    const { changed } = this.deps.queue
    if (this.settings.receiverQueueSize > 0) return Effect.flatMap(changed, look)
    return Effect.suspend(() => {
      let isWaiting = true
      const stop = () => {
        if (!isWaiting) return
        isWaiting = false
        for (const session of this.deps.sessions()) session.buffer.receiverGone()
      }
      for (const session of this.deps.sessions()) session.buffer.receiver()
      return Effect.ensuring(
        Effect.flatMap(changed, () => {
          stop()
          return look()
        }),
        Effect.sync(stop)
      )
    })
  }

  /** Large messages are handed over few at a time: each may be decompressed, and is in memory until it is handled. */
  private shiftWithinBytes(max: number, isApart: TakeOptions["isApart"]): Array<Undecoded> {
    const { queue } = this.deps
    const messages: Array<Undecoded> = []
    let bytes = 0
    while (messages.length < max && !queue.isEmpty) {
      const message = queue.peek()!
      const { payload, received } = message
      bytes += Math.max(payload?.length ?? 0, isPart(received) ? 0 : received.metadata[0].uncompressedSize)
      if (messages.length > 0 && (bytes > handOverBytes || isApart?.(messages[0]) || isApart?.(message))) break
      messages.push(queue.shift()!)
    }
    return messages
  }

  /** Messages that it doesn't get to are taken out of `messages`, and go back. */
  private handOverAll<B>(messages: Array<Undecoded>, keep: (deliveries: Array<Delivery<A>>) => B): Effect.Effect<B> {
    const out: Array<Delivery<A>> = []
    let at = 0
    /** Goes on up to one that has to be waited for. */
    const advance = (): Effect.Effect<Delivery<A> | undefined> | undefined => {
      while (at < messages.length) {
        const message = messages[at++]
        const delivery = this.handOver(message)
        if (delivery !== message && Effect.isEffect(delivery)) return delivery
        if (delivery !== undefined) out.push(delivery)
      }
      return undefined
    }
    const handed = () => {
      const { letters } = this.deps
      if (letters !== undefined) { for (const delivery of out) letters.handed(delivery) }
      return keep(out)
    }
    const first = advance()
    if (first === undefined) return Effect.succeed(handed())
    return Effect.gen({ self: this }, function*() {
      for (let waiting: typeof first | undefined = first; waiting !== undefined; waiting = advance()) {
        const delivery = yield* waiting
        if (delivery !== undefined) out.push(delivery)
        // A value that was fetched may be large, which its message doesn't tell: there is one at a time.
        if (out.length > 0) break
      }
      this.putBack(messages.splice(at))
      return handed()
    })
  }

  /**
   * Turns what was received into what is handed over: permits go back, bytes are decompressed and decoded. Undefined
   * when nothing is left to hand over.
   */
  private handOver(message: Undecoded): HandOver<A> {
    const { received } = message
    const { begun } = this
    this.begun = undefined
    received.session.onTaken(message)
    // Settled while it waited here: a Stream had emitted it before it ended.
    if (received.isHandled(message.batchIndex) && !this.unseen.has(message)) return undefined
    // Cut off before anybody began to read it.
    if (received.flow?.isLost === true) return undefined
    if (message._tag === "Incomplete") return message
    if (begun?.message === message) return begun.rest
    const metadata = received.metadata[0]
    const { payload } = message
    const isPlain = received.batchSize > 0 || metadata.compression === 0 || metadata.encryptionKeys.length > 0
    if (payload === null || message.isReady || (isPlain && received.chunk === undefined)) return this.decode(message)
    return this.decompress(message, payload, isPlain)
  }

  private decompress(message: Message<never>, payload: Uint8Array, isPlain: boolean): HandOver<A> {
    const { received } = message
    const { chunk, metadata: [metadata] } = received
    const ready = (payload: Uint8Array) => {
      message.payload = payload
      message.isReady = true
      if (chunk !== undefined) received.session.onWhole(received, payload.length)
      return this.decode(message)
    }
    if (isPlain) return ready(payload)
    const { compression, uncompressedSize } = metadata
    const { maxUncompressedSize } = this.settings
    if (payload.length < asyncDecompressionBytes && uncompressedSize < asyncDecompressionBytes) {
      const plain = Compression.decompress(compression, payload, uncompressedSize, maxUncompressedSize)
      if (plain._tag === "Success") return ready(plain.success)
      received.session.onUnread(received, plain.failure)
      return undefined
    }
    return Effect.matchEffect(
      Compression.decompressAsync(compression, payload, uncompressedSize, maxUncompressedSize),
      {
        onSuccess: (payload) => {
          const decoded = ready(payload)
          return Effect.isEffect(decoded) ? decoded : Effect.succeed(decoded)
        },
        onFailure: (error) =>
          Effect.sync(() => {
            received.session.onUnread(received, error)
            return undefined
          })
      }
    )
  }

  private decode(message: Message<never>): Delivery<A> | Effect.Effect<Delivery<A>> {
    const { flow } = message.received
    // Only a streaming consumer's messages have one, and A is ByteStream there.
    if (flow !== undefined) return Object.assign(message as Message<unknown>, { value: flow.stream }) as Message<A>
    const { batchIndex, received } = message
    if (received.metadata[0].encryptionKeys.length > 0) {
      received.withhold(batchIndex)
      return message.undecodable(encrypted(message))
    }
    const decoded = this.deps.decode(message)
    const exit = immediateExit(decoded)
    return exit?._tag === "Success" ? withValue(message, exit.value) : this.awaitValue(message, decoded)
  }

  private awaitValue(message: Message<never>, decoded: ReturnType<Deps<A>["decode"]>): Effect.Effect<Delivery<A>> {
    // Others may acknowledge what lies behind it before it is here; or it never is.
    message.received.withhold(message.batchIndex)
    return Effect.match(decoded, {
      onSuccess: (value) => withValue(message, value),
      onFailure: (error) => message.undecodable(error)
    })
  }
}

/** The message, for the application. */
const withValue = <A>(message: Message<never>, value: A): Message<A> => {
  message.received.handOver(message.batchIndex)
  ;(message as { value: A }).value = value
  return message
}

/** Whether the payload is decompressed already, or comes later. */
const isPart = ({ batchSize, flow }: Undecoded["received"]): boolean => batchSize > 0 || flow !== undefined
