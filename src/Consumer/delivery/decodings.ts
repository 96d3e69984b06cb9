/**
 * Owns the asynchronous decodings of a consumer's taken messages. Each runs in a fiber of its own, so it outlives a call that is
 * interrupted. That call puts the message back, and the next one that takes it waits for the same decoding.
 *
 * A decoding ends when a call has its result, when the message is lost, or at the close. It has no timer.
 */
import type * as Clock from "effect/Clock"
import type * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import { Completion } from "../../internal/completion.ts"
import { isEffect } from "../../internal/effectInternals.ts"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { awaitBriefly } from "../../internal/runDetached.ts"
import type { Delivery, Envelope, Message } from "../../Message.ts"
import type { Session } from "../messages/deliveredEntry.ts"
import { isSuperseded } from "../messages/standing.ts"
import type { MessageQueue } from "../queue/messageQueue.ts"
import type { Undecoded } from "../queue/queued.ts"
import type { Decoder } from "./decoder.ts"
import { asEffect, isPacked, prepare, prepareAgain, type Prepared } from "./prepareDelivery.ts"
import { ReadAhead, type Settings } from "./readAhead.ts"

/** A call starts an abandoned decoding again if it is older than this, because a step may hang. The limit doubles each time. */
const firstMaxAgeMillis = 30_000

type Result<A> = Delivery<A> | undefined

/** One run of a decoding, in the context of the call that began it. */
interface Run<A> {
  readonly outcome: Completion<Result<A> | "retry">
  readonly beganAt: number
  fiber: Fiber.Fiber<Result<A>> | undefined
  hasCallerLeft: boolean
}

interface Decoding<A> {
  readonly firstRun: Effect.Effect<Result<A>>
  /** Undefined until a call waits. */
  run: Run<A> | undefined
  /** If no call waits, the message is in the receiver queue. */
  isAwaited: boolean
  maxAgeMillis: number
  isRetried: boolean
}

interface Deps<A> {
  readonly queue: MessageQueue
  readonly decoder: Decoder<A>
  readonly clock: Clock.Clock
  readonly context: Context.Context<never>
}

export class Decodings<A> {
  private readonly all = new Map<Envelope, Decoding<A>>()
  /** The unfinished fibers of decodings and of reading ahead, including those that are interrupted. */
  private readonly fibers = new Set<Fiber.Fiber<unknown>>()
  private readonly readAhead: ReadAhead<A> | undefined
  private readonly settings: Settings
  private readonly deps: Deps<A>

  constructor(settings: Settings, deps: Deps<A>) {
    this.settings = settings
    this.deps = deps
    this.readAhead = ReadAhead.ifUseful(settings, { ...deps, fork: this.fork, isBegun: (message) => this.has(message) })
    deps.queue.onCleared = (session) => this.onCleared(session)
  }

  /** Reading ahead uses the context of the fiber that takes a message. */
  get needsFiber(): boolean {
    return this.readAhead !== undefined
  }

  has(message: Envelope): boolean {
    return this.all.size > 0 && this.all.has(message)
  }

  /** Whether the codec may have had a message's payload already, for a result that is still to come. */
  isUnderWay(message: Envelope): boolean {
    return this.has(message) || this.readAhead?.has(message) === true
  }

  private readonly fork = <B>(effect: Effect.Effect<B>, context: Context.Context<never>): Fiber.Fiber<B> => {
    const fiber = Effect.runForkWith(context)(effect)
    this.fibers.add(fiber)
    fiber.addObserver(() => this.fibers.delete(fiber))
    return fiber
  }

  /** Waits for the finalizers of the steps that a close has interrupted, because their services may close next. */
  readonly afterClose: Effect.Effect<unknown> = Effect.suspend(() => awaitBriefly([...this.fibers]))

  /** The messages for whose decoding a call is waiting. */
  get awaited(): ReadonlyArray<Envelope> {
    return [...this.all].flatMap(([message, { isAwaited }]) => isAwaited ? [message] : [])
  }

  /** The bytes that the codec will fetch for a message, as far as its key tells. */
  claimedBytesOf(message: Envelope): number {
    const { decoder } = this.deps
    // Only an asynchronous decoding shows that a codec of the application may fetch what the payload refers to.
    return (this.has(message) ? decoder.possibleClaimOf(message) : decoder.claimOf?.(message))?.length ?? 0
  }

  /**
   * Decodes a taken message if that needs no waiting. Otherwise the caller must `wait`, or put the message back.
   *
   * Cumulative acknowledgements skip a message that is still being decoded, or is undecodable, until it is delivered.
   */
  prepare(message: Undecoded): Result<A> | "pending" {
    if (message._tag === "Incomplete") return message
    if (this.has(message)) return "pending"
    const { readAhead } = this
    const prepared = readAhead === undefined
      ? prepare(message, this.deps.decoder.decode, this.settings)
      : readAhead.prepare(message)
    if (prepared === message) return this.onResult(message, prepared)
    if (prepared !== undefined) message.received.ackGuard?.spare(message.received, message.batchIndex)
    if (!isEffect(prepared)) return this.onResult(message, prepared)
    const maxAgeMillis = firstMaxAgeMillis
    this.all.set(message, { firstRun: prepared, run: undefined, isAwaited: false, maxAgeMillis, isRetried: false })
    return "pending"
  }

  private onResult(message: Envelope, result: Result<A>): Result<A> {
    if (result?._tag === "Message") message.received.ackGuard?.unspare(message.received, message.batchIndex)
    this.readAhead?.onEnded(message, result?._tag === "Message")
    return result
  }

  /** Waits for a pending decoding. `use` gets undefined if the message was discarded or is lost. */
  wait<B, E>(message: Message<never>, use: (result: Result<A>) => Effect.Effect<B, E>): Effect.Effect<B, E> {
    const decoding = this.all.get(message)!
    decoding.isAwaited = true
    const join = (isRetry: boolean): Effect.Effect<B, E> =>
      Effect.withFiber(({ context }) => {
        if (!this.has(message)) return use(undefined)
        const { run } = decoding
        const now = monotonicMillis(this.deps.clock)
        const isStale = run?.outcome.isDone === false && now - run.beganAt > decoding.maxAgeMillis &&
          !isPacked(message) && !this.isFetching(message)
        if (isStale) decoding.maxAgeMillis *= 2
        if (run === undefined) message.received.session.delivered.onProgress(message.received)
        const { outcome } = run === undefined || isStale || isRetry
          ? this.begin(message, decoding, context, now)
          : run
        return Effect.flatMap(outcome.await, (result) => {
          if (result === "retry") return join(true)
          if (!this.all.delete(message)) return use(undefined)
          return use(this.onResult(message, isNeedless(message) ? undefined : result))
        })
      })
    return join(false)
  }

  private begin(
    message: Message<never>,
    decoding: Decoding<A>,
    context: Context.Context<never>,
    now: number
  ): Run<A> {
    const last = decoding.run
    const run: Run<A> = { outcome: new Completion(), beganAt: now, fiber: undefined, hasCallerLeft: false }
    decoding.run = run
    last?.fiber?.interruptUnsafe()
    const work = last === undefined ? decoding.firstRun : Effect.suspend(() => asEffect(this.prepareAgain(message)))
    run.fiber = this.fork(work, context)
    run.fiber.addObserver((exit) => {
      if (decoding.run !== run || !this.has(message)) return
      // A defect goes to the waiting call, and the next one begins anew.
      if (Exit.isFailure(exit)) this.end(message)
      // The failure may come from a service that has ended with its caller.
      const isRetry = run.hasCallerLeft && !decoding.isRetried && !isPacked(message) &&
        Exit.isSuccess(exit) && exit.value?._tag === "Undecodable"
      decoding.isRetried ||= isRetry
      run.outcome.resolve(isRetry ? Effect.succeed("retry") : exit)
    })
    return run
  }

  private prepareAgain(message: Message<never>): Prepared<A> {
    this.readAhead?.onEnded(message, false)
    return prepareAgain(message, this.deps.decoder.decode, this.settings)
  }

  /** Whether a claim check waits for the message's object. Its own time limit ends that if it hangs. */
  private isFetching(message: Message<never>): boolean {
    return this.deps.decoder.claimOf?.(message) !== undefined && (message.unframed?.length ?? 0) === 0
  }

  /**
   * Called when no call waits for a message's value any more. With `mayGoOn`, a decoding that has begun is left to the next call, and the
   * result is true. Otherwise the work ends.
   */
  leave(message: Envelope, mayGoOn: boolean): boolean {
    const decoding = mayGoOn ? this.all.get(message) : undefined
    if (decoding === undefined) {
      this.end(message)
      return false
    }
    decoding.isAwaited = false
    if (decoding.run !== undefined) decoding.run.hasCallerLeft = true
    return true
  }

  /** Ends the steps for which no call waits. Their messages are decoded anew at their turn. */
  endAbandoned(): void {
    for (const [message, { isAwaited }] of this.all) if (!isAwaited && !isPacked(message)) this.end(message)
  }

  /** Ends all work for a message that won't be delivered. */
  end(message: Envelope): void {
    const run = this.all.get(message)?.run
    this.all.delete(message)
    this.readAhead?.onEnded(message, false)
    if (run === undefined) return
    // Finalizers and the waiting call run the application's code, which must not meet a session in the middle of a change.
    queueMicrotask(() => {
      run.fiber?.interruptUnsafe()
      run.outcome.resolve(Effect.undefined)
    })
  }

  /** Called when the receiver queue has dropped the messages of a session, or without one, all messages. */
  private onCleared(session: Session | undefined): void {
    for (const [message, { isAwaited }] of this.all) {
      const isDropped = message.received.session === session && (!isAwaited || isNeedless(message))
      if (isDropped || session === undefined) this.end(message)
    }
    this.readAhead?.onCleared(session)
  }
}

/** Whether a seek has passed over a taken message, or the broker delivers it again. A non-persistent topic never does that. */
const isNeedless = ({ received: { session, standing } }: Envelope): boolean =>
  standing === "void" || (session.settings.isPersistent && isSuperseded(standing))
