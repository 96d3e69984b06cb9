/**
 * Fetches or decodes the next messages of the receiver queue before their turn. They stay queued, and free no permit.
 *
 * By default it only fetches the objects of claims from this package's stores, and the codec runs at the message's turn. With
 * `decodeConcurrency` it runs the whole codec. The window only says what is wanted: the store's queue decides how many requests run.
 * Work that has begun early and fails is done again at its message's turn.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { Completion } from "../../internal/completion.ts"
import { immediateExit, isEffect } from "../../internal/effectInternals.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { Session } from "../messages/deliveredEntry.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { Undecoded } from "../queue/queued.ts"
import type { Checked } from "../settings.ts"
import type { Decoder } from "./decoder.ts"
import {
  asEffect,
  canDecodeAhead,
  type Decode,
  decodeAhead,
  prepare,
  prepareAgain,
  type Prepared,
  sizeOnceTaken
} from "./prepareDelivery.ts"

export type Settings = Pick<Checked, "decodeConcurrency" | "maxReceiveBytes" | "maxUncompressedSize" | "streaming">

interface Deps<A> {
  readonly queue: MessageQueue
  readonly decoder: Decoder<A>
  /** The services with which the consumer was created. */
  readonly context: Context.Context<never>
  /** Whether a queued message was taken before, and its decoding goes on. */
  readonly isBegun: (message: Envelope) => boolean
  readonly fork: (effect: Effect.Effect<void>, context: Context.Context<never>) => Fiber.Fiber<unknown>
}

/** The work that can be done for a message before its turn. It gives the function that completes the decoding. */
interface Work<A> {
  readonly message: Message<never>
  /** The memory that the result takes, or undefined if a claim's key doesn't tell. */
  readonly bytes: number | undefined
  readonly run: () => Effect.Effect<Decode<A>, unknown>
}

/** Work that has begun. */
interface Early<A> {
  /** Undefined after a failure. */
  readonly outcome: Completion<Decode<A> | undefined>
  readonly bytes: number
  /** The value of `queue.taken` at its start. */
  readonly since: number
  fiber?: Fiber.Fiber<unknown>
  /** The outcome of a codec that didn't have to wait. */
  immediate?: Decode<A>
}

/** The most objects that are wanted at once, including that of the message whose turn it is. */
const defaultConcurrency = 64
/** The limit for the bytes that are read ahead, if `maxReceiveBytes` sets none. */
const defaultMaxBytes = 64 * 1024 * 1024
/** How many windows are searched at once, so that a topic of inline values isn't searched at each message. */
const windowsPerSearch = 4

export class ReadAhead<A> {
  /** How many of the next queued messages may be read ahead. */
  private window = 0
  /** The bytes of the work in `queued`. */
  private bytes = 0
  private readonly queued = new Map<Envelope, Early<A>>()
  /** The early work of taken messages. */
  private readonly due = new Map<Envelope, Early<A>>()
  /** The value of `queue.taken` before which nothing to read ahead enters the window. */
  private nextSearch = 0
  private readonly maxWindow: number
  private readonly settings: Settings
  private readonly deps: Deps<A>

  private constructor(settings: Settings, deps: Deps<A>) {
    this.maxWindow = (settings.decodeConcurrency ?? defaultConcurrency) - 1
    this.settings = settings
    this.deps = deps
  }

  static ifUseful<A>(settings: Settings, deps: Deps<A>): ReadAhead<A> | undefined {
    const { decodeConcurrency, streaming } = settings
    const isUseful = decodeConcurrency === undefined ? deps.decoder.claimOf !== undefined : decodeConcurrency > 1
    return isUseful && !streaming ? new ReadAhead(settings, deps) : undefined
  }

  /** Whether a queued message is being read ahead. */
  has(message: Envelope): boolean {
    return this.queued.has(message)
  }

  /** Prepares a message that was just taken, and starts the work for the next ones. */
  prepare(message: Message<never>): Prepared<A> {
    const { deps: { decoder: { decode } }, settings } = this
    const early = this.dequeue(message)
    if (early !== undefined) this.due.set(message, early)
    const prepared = early === undefined || early.immediate
      ? prepare(message, early?.immediate ?? decode, settings)
      : Effect.flatMap(
        early.outcome.await,
        (finish) =>
          asEffect(finish === undefined ? prepareAgain(message, decode, settings) : prepare(message, finish, settings))
      )
    // The message's own fetch begins when its call waits, and should be the first in the store's queue.
    const mustYield = early === undefined && isEffect(prepared)
    this.dropOvertaken()
    for (const work of this.choose()) this.start(work, mustYield)
    return prepared
  }

  /** Called when a message has left the queue for good, or its decoding has a result or begins anew. */
  onEnded(message: Envelope, isDecoded: boolean): void {
    if (isDecoded && this.window < this.maxWindow) this.window++
    if (this.queued.size + this.due.size === 0) return
    const early = this.dequeue(message) ?? this.due.get(message)
    this.due.delete(message)
    if (early?.outcome.isDone === false) queueMicrotask(() => early.fiber?.interruptUnsafe())
  }

  onCleared(session: Session | undefined): void {
    this.window = this.nextSearch = 0
    for (const message of this.queued.keys()) {
      if (session === undefined || message.received.session === session) this.onEnded(message, false)
    }
  }

  /** The messages of a partition that has stopped would keep their places in the window, and slow all others down. */
  private dropOvertaken(): void {
    const oldest = this.deps.queue.taken - this.maxWindow * windowsPerSearch
    for (const [message, { since }] of this.queued) {
      if (since >= oldest) return
      this.onEnded(message, false)
    }
  }

  /** The work for the messages in the window that has not begun, as far as their bytes fit. */
  private choose(): ReadonlyArray<Work<A>> {
    const { deps: { queue }, maxWindow, queued, window } = this
    if (queued.size >= window || queue.taken < this.nextSearch) return none
    if (queued.size === 0) {
      const ahead = queue.upcoming(maxWindow * windowsPerSearch)
      const first = ahead.findIndex((message) => this.workFor(message) !== undefined)
      // The first message with work can be in the window only when at most `maxWindow` - 1 others are before it.
      this.nextSearch = queue.taken + (first < 0 ? ahead.length : first + 1) - maxWindow
      if (first < 0) return none
    }
    const chosen: Array<Work<A>> = []
    let room = (this.settings.maxReceiveBytes || defaultMaxBytes) - this.bytes
    for (const message of queue.upcoming(window)) {
      if (queued.size + chosen.length === window) break
      const work = queued.has(message) ? undefined : this.workFor(message)
      if (work?.bytes === undefined || work.bytes > room) continue
      room -= work.bytes
      chosen.push(work)
    }
    return chosen
  }

  private workFor(message: Undecoded): Work<A> | undefined {
    const { deps: { context, decoder, isBegun }, settings } = this
    if (message._tag !== "Message" || isBegun(message)) return undefined
    if (settings.decodeConcurrency !== undefined) {
      if (!canDecodeAhead(message, settings)) return undefined
      const claim = decoder.possibleClaimOf(message)
      const run = () => decodeAhead(message, decoder.decode, settings)
      return { message, bytes: claim === undefined ? sizeOnceTaken(message) : claim.length, run }
    }
    const claim = decoder.claimOf!(message)
    const fetch = claim?.fetchAhead(Context.merge(context, Fiber.getCurrent()!.context))
    return fetch && {
      message,
      bytes: claim!.length,
      run: () => Effect.map(fetch, (fetched) => (message) => Effect.provideContext(decoder.decode(message), fetched))
    }
  }

  private start({ bytes = 0, message, run }: Work<A>, mustYield: boolean): void {
    const early: Early<A> = { outcome: new Completion(), bytes, since: this.deps.queue.taken }
    this.queued.set(message, early)
    this.bytes += bytes
    const effect = run()
    const exit = immediateExit(effect)
    if (exit?._tag === "Success") return early.outcome.resolve(Effect.succeed(early.immediate = exit.value))
    const settle = Effect.matchCause(effect, {
      onSuccess: (finish) => early.outcome.resolve(Effect.succeed(finish)),
      onFailure: () => {
        // During an outage, each object would be asked for twice.
        this.window = this.nextSearch = 0
        early.outcome.resolve(Effect.undefined)
      }
    })
    early.fiber = this.deps.fork(
      mustYield ? Effect.andThen(Effect.yieldNow, settle) : settle,
      Fiber.getCurrent()!.context
    )
  }

  private dequeue(message: Envelope): Early<A> | undefined {
    const early = this.queued.size === 0 ? undefined : this.queued.get(message)
    if (early === undefined) return undefined
    this.queued.delete(message)
    this.bytes -= early.bytes
    return early
  }
}

const none: ReadonlyArray<never> = []
