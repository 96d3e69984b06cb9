/**
 * Fetches or decodes the next messages of the receiver queue before their turn. They stay queued, and free no permit.
 *
 * By default it only fetches the objects of claims from this package's stores, and the codec runs at the message's turn. With
 * `decodeConcurrency` it runs the whole codec. Either work is a *trial*: its failure decides nothing, because it may be due to the
 * others on a narrow link. The message is then decoded alone at its turn.
 */
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import { OnTentativeFailure } from "../../ClaimCheck/fetching.ts"
import { Completion } from "../../internal/completion.ts"
import { immediateExit } from "../../internal/effectInternals.ts"
import type { Envelope, Message } from "../../Message.ts"
import type { Session } from "../messages/deliveredEntry.ts"
import type { MessageQueue, Undecoded } from "../messages/messageQueue.ts"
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
  readonly fork: (effect: Effect.Effect<void>, context: Context.Context<never>) => unknown
}

/** The work that can be done for a message before its turn. It gives the function that completes the decoding. */
interface Work<A> {
  readonly message: Message<never>
  /** The memory that the result takes, or undefined if a claim's key doesn't tell. */
  readonly bytes: number | undefined
  readonly run: () => Effect.Effect<Decode<A>, unknown>
}

interface Trial<A> {
  /** Undefined after a failure. */
  readonly outcome: Completion<Decode<A> | undefined>
  bytes: number
  fiber?: Fiber.Fiber<unknown, unknown>
  /** The outcome of a codec that didn't have to wait. */
  immediate?: Decode<A>
  hasFailed?: true
}

/** The most fetches at once, including that of the message whose turn it is. */
const defaultConcurrency = 16
/** The limit for the bytes that are read ahead, if `maxReceiveBytes` sets none. */
const defaultMaxBytes = 64 * 1024 * 1024
/** How many windows are searched at once, so that a topic of inline values isn't searched at each message. */
const windowsPerSearch = 4

export class ReadAhead<A> {
  /** How many of the next queued messages may be read ahead. */
  private window = 0
  /** The bytes of the trials in `queued`. */
  private bytes = 0
  private readonly queued = new Map<Envelope, Trial<A>>()
  /** The trials of taken messages. */
  private readonly due = new Map<Envelope, Trial<A>>()
  /** The taken messages whose failure counts. No trial starts beside them. */
  private readonly alone = new Set<Envelope>()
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

  /** Whether a queued message has a trial. */
  has(message: Envelope): boolean {
    return this.queued.has(message)
  }

  /** Prepares a message that was just taken, and starts the trials of the next ones. */
  prepare(message: Message<never>): Prepared<A> {
    const { deps: { decoder: { decode } }, settings } = this
    const early = this.dequeue(message)
    if (early?.hasFailed) return this.prepareAlone(message)
    const next = this.choose()
    // With nothing beside it, the message is decoded in the usual way, and a failure counts.
    if (early === undefined && next.length + this.queued.size === 0) {
      const prepared = prepare(message, decode, settings)
      if (prepared !== message && this.workFor(message) !== undefined) this.alone.add(message)
      return prepared
    }
    // Otherwise its own work is a trial too, whether that has begun early or begins now.
    if (early !== undefined) this.due.set(message, early)
    const work = early === undefined ? this.workFor(message) : undefined
    const own = work === undefined ? early : this.start(work, this.due)
    for (const work of next) {
      // A trial can fail at once, which closes the window.
      if (this.window > 0 && this.alone.size === 0) this.start(work, this.queued)
    }
    if (own === undefined || own.immediate) return prepare(message, own?.immediate ?? decode, settings)
    return Effect.flatMap(
      own.outcome.await,
      (finish) => asEffect(finish === undefined ? this.prepareAlone(message) : prepare(message, finish, settings))
    )
  }

  /** Prepares a taken message with nothing read ahead beside it. */
  prepareAlone(message: Message<never>): Prepared<A> {
    this.due.get(message)?.fiber?.interruptUnsafe()
    this.due.delete(message)
    this.closeWindow()
    this.alone.add(message)
    return prepareAgain(message, this.deps.decoder.decode, this.settings)
  }

  /** Called when a message has left the queue for good, or its decoding has a result. */
  onEnded(message: Envelope, isDecoded: boolean): void {
    if (isDecoded && this.window < this.maxWindow) this.window++
    if (this.queued.size + this.due.size + this.alone.size === 0) return
    const trial = this.dequeue(message) ?? this.due.get(message)
    this.due.delete(message)
    this.alone.delete(message)
    if (trial?.outcome.isDone === false) queueMicrotask(() => trial.fiber?.interruptUnsafe())
  }

  onCleared(session: Session | undefined): void {
    this.window = this.nextSearch = 0
    for (const message of this.queued.keys()) {
      if (session === undefined || message.received.session === session) this.onEnded(message, false)
    }
  }

  /** The work for the messages in the window that have no trial, as far as their bytes fit. */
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
      const trial = queued.get(message)
      // Trials beyond a failed one would only be cancelled at its turn.
      if (trial?.hasFailed || queued.size + chosen.length === window) break
      const work = trial === undefined ? this.workFor(message) : undefined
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

  private start({ bytes = 0, message, run }: Work<A>, trials: Map<Envelope, Trial<A>>): Trial<A> {
    const trial: Trial<A> = { outcome: new Completion(), bytes: trials === this.queued ? bytes : 0 }
    trials.set(message, trial)
    this.bytes += trial.bytes
    const effect = run()
    const exit = immediateExit(effect)
    if (exit?._tag === "Success") {
      trial.outcome.resolve(Effect.succeed(trial.immediate = exit.value))
      return trial
    }
    const fail = () => {
      if ((this.queued.get(message) ?? this.due.get(message)) !== trial || trial.outcome.isDone) return
      trial.hasFailed = true
      this.closeWindow(trial)
      // A codec around the claim check must not see the error, because it may take it for the answer.
      trial.fiber?.interruptUnsafe()
      trial.outcome.resolve(Effect.undefined)
    }
    const services = Context.add(Fiber.getCurrent()!.context, OnTentativeFailure, fail)
    this.deps.fork(
      Effect.withFiber((fiber) => {
        trial.fiber = fiber
        return Effect.matchCause(effect, {
          onSuccess: (finish) => trial.outcome.resolve(Effect.succeed(finish)),
          onFailure: fail
        })
      }),
      services
    )
    return trial
  }

  /** Cancels the unfinished trials of queued messages. */
  private closeWindow(except?: Trial<A>): void {
    this.window = this.nextSearch = 0
    for (const [message, trial] of this.queued) {
      if (trial === except || trial.outcome.isDone) continue
      this.dequeue(message)
      trial.fiber?.interruptUnsafe()
      message.unframed?.splice(0)
    }
  }

  private dequeue(message: Envelope): Trial<A> | undefined {
    const trial = this.queued.size === 0 ? undefined : this.queued.get(message)
    if (trial === undefined) return undefined
    this.queued.delete(message)
    this.bytes -= trial.bytes
    return trial
  }
}

const none: ReadonlyArray<never> = []
