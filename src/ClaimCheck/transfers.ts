/**
 * The time limit and the repeats of this package's stores. A *call*, such as a put, consists of *requests*, such as its parts. Each
 * *attempt* of a request waits for a place in the queue of its store and direction.
 *
 * A call fails when neither it nor an earlier one has moved a byte for its timeout. So waiting is harmless, a dead store fails all
 * calls together, and later calls keep no hopeless one alive.
 */
import * as Clock from "effect/Clock"
import * as Context from "effect/Context"
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Random from "effect/Random"
import * as Stream from "effect/Stream"
import { asSend, silentMillis, type Target } from "../internal/callersSends.ts"
import { monotonicMillis } from "../internal/monotonicMillis.ts"
import { type Bounds, type Place, Places, type Sign } from "./places.ts"

/** The claim check's `timeout`. A store that is called directly has its own default. */
export const CallTimeout = Context.Reference<Duration.Duration | undefined>("effect-pulsar/ClaimCheck/CallTimeout", {
  defaultValue: () => undefined
})

const CurrentCall = Context.Reference<Call>("effect-pulsar/ClaimCheck/CurrentCall", { defaultValue: () => undefined! })

export const CurrentAttempt = Context.Reference<Attempt>("effect-pulsar/ClaimCheck/CurrentAttempt", {
  defaultValue: () => undefined!
})

/** A store may be silent while it syncs, assembles or copies an object. That takes one more time limit for each 64 MiB. */
export const limitsToFinish = (length: number): number => 1 + Math.floor(length / 2 ** 26)

/**
 * Runs `work` until `millisLeft` gives no more, and then gives `onLate`. It doesn't wait for the end of late work, which may be
 * uninterruptible, as on a hung mount.
 */
export const watched = <A, E, R, E2>(
  work: Effect.Effect<A, E, R>,
  millisLeft: () => number,
  onLate: () => Effect.Effect<never, E2>
): Effect.Effect<A, E | E2, R> =>
  Effect.callback<A, E | E2, R>((resume) => {
    const fork = Effect.runForkWith(Fiber.getCurrent()!.context as Context.Context<R>)
    const worker = fork(work)
    const exit = worker.pollUnsafe()
    if (exit !== undefined) return resume(exit)
    const watch: Effect.Effect<void> = Effect.suspend(() => {
      const left = millisLeft()
      if (left > 0) return Effect.andThen(Effect.sleep(Math.ceil(left)), watch)
      stopObserving()
      worker.interruptUnsafe()
      return Effect.sync(() => resume(onLate()))
    })
    const stopObserving = worker.addObserver((exit) => {
      watcher.interruptUnsafe()
      resume(exit)
    })
    const watcher = fork(watch)
    return Fiber.interrupt(worker)
  })

export interface Settings extends Bounds {
  /** The timeout of a call that no claim check makes. */
  readonly timeout: Duration.Duration
  /** Whether socket buffers hide the last bytes of a request. */
  readonly isBuffered: boolean
}

/** The calls of one store in one direction. */
export class Transfers {
  readonly places: Places
  readonly settings: Settings
  movedAt = -Infinity
  private newest: Call | undefined
  private calls = 0

  constructor(settings: Settings) {
    this.settings = settings
    this.places = new Places(settings)
  }

  /** Runs one call. `failure` makes the error of a timeout from its description. */
  call<A, E, R, E2>(work: Effect.Effect<A, E, R>, failure: (why: string) => E2): Effect.Effect<A, E | E2, R> {
    return Effect.withFiber((fiber) => {
      const timeout = fiber.getRef(CallTimeout) ?? this.settings.timeout
      const call = new Call(this, this.calls++, Duration.toMillis(timeout), fiber.getRef(Clock.Clock))
      const onLate = () => {
        const last = call.lastFailure === undefined ? "" : `; the last failure: ${call.lastFailure}`
        return Effect.fail(failure(`timed out, with no byte moved for ${Duration.format(timeout)}${last}`))
      }
      const linked = Effect.acquireUseRelease(
        Effect.sync(() => this.link(call)),
        () => Effect.provideService(work, CurrentCall, call),
        () => Effect.sync(() => this.unlink(call))
      )
      return asSend(call, watched(linked, () => call.millisLeft(), onLate))
    })
  }

  private link(call: Call): void {
    call.older = this.newest
    if (this.newest !== undefined) this.newest.newer = call
    this.newest = call
  }

  private unlink({ inheritedAt, movedAt, newer, older }: Call): void {
    if (older !== undefined) older.newer = newer
    if (newer === undefined) return void (this.newest = older)
    newer.older = older
    newer.inheritedAt = Math.max(newer.inheritedAt, inheritedAt, movedAt)
  }
}

/** With so many bytes in socket buffers, a call gets nearly another timeout. It still fails within two on a dead store. */
const buffered = { bytes: 512 * 1024, timeouts: 0.9 }

class Call implements Target {
  older: Call | undefined
  newer: Call | undefined
  movedAt = -Infinity
  /** When the ended calls just before this one last moved. */
  inheritedAt = -Infinity
  /** When the silence began, apart from any progress. Waits that are not the call's fault move it on. */
  since: number
  isWaitingForSource = false
  isWaitingForCall = false
  /** The size of the object that the store is finishing. */
  finishing = 0
  lastFailure: string | undefined
  /** The places that the call's attempts hold or wait for. */
  readonly places = new Set<Place>()
  readonly transfers: Transfers
  readonly order: number
  readonly timeout: number
  private readonly clock: Clock.Clock

  constructor(transfers: Transfers, order: number, timeout: number, clock: Clock.Clock) {
    this.transfers = transfers
    this.order = order
    this.timeout = timeout
    this.clock = clock
    this.since = this.now()
  }

  now(): number {
    return monotonicMillis(this.clock)
  }

  moved(): void {
    this.transfers.movedAt = this.movedAt = this.now()
  }

  /** Takes a wait for a place out of the silence, as far as the store has worked meanwhile. */
  waited(millis: number): void {
    this.since = Math.max(this.since, Math.min(Math.max(this.since, this.movedAt) + millis, this.transfers.movedAt))
  }

  get awaitsServer(): boolean {
    if (this.isWaitingForSource) return false
    return this.lastFailure !== undefined || this.now() - Math.max(this.since, this.progressAt()) >= silentMillis
  }

  millisLeft(): number {
    if (this.isWaitingForSource) return this.timeout
    const { places, settings } = this.transfers
    const hidden = settings.isBuffered ? Math.min(places.load / buffered.bytes, 1) * buffered.timeouts : 0
    const limit = this.timeout * (limitsToFinish(this.finishing) + hidden)
    const left = Math.max(this.since, this.progressAt()) + limit - this.now()
    if (left > 0) return Math.min(left, this.timeout)
    // An uninterruptible request, as on a hung mount, would keep its place.
    for (const place of this.places) places.leave(place, "stalled")
    return 0
  }

  private progressAt(): number {
    // Later calls may hold the places that this one waits for, or do its work.
    const isQueued = this.places.size > 0 && ![...this.places].some(({ began }) => began !== undefined)
    if (isQueued || this.isWaitingForCall) return this.transfers.movedAt
    let at = Math.max(this.movedAt, this.inheritedAt)
    for (let call = this.older; call !== undefined; call = call.older) at = Math.max(at, call.movedAt, call.inheritedAt)
    return at
  }
}

/** Stops the call's clock while it waits for the application's stream. */
export const fromSource = <A, E, R>(source: Stream.Stream<A, E, R>): Stream.Stream<A, E, R> =>
  Stream.transformPull(source, (pull) =>
    CurrentCall.useSync((call) =>
      Effect.suspend(() => {
        call.isWaitingForSource = true
        return Effect.ensuring(
          pull,
          Effect.sync(() => {
            call.isWaitingForSource = false
            call.since = call.now()
          })
        )
      })
    ))

/** Waits for another call, which may be a later one, as for a place. */
export const behindCall = <A, E>(wait: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  CurrentCall.use((call) => {
    const since = call.now()
    call.isWaitingForCall = true
    return Effect.ensuring(wait, Effect.sync(() => (call.isWaitingForCall = false, call.waited(call.now() - since))))
  })

/** Gives the call the time in which a store finishes an object of this size. */
export const finishing = (length: number): Effect.Effect<void> =>
  CurrentCall.useSync((call) => void (call.finishing = length))

/** Why a repeat may succeed: the store has throttled, has been silent, or has failed in another temporary way. */
export type Transient = "busy" | "stall" | "fault"

export interface Request<E> {
  /** The bytes that an attempt hides from view, or undefined if it needs no place. Default 0. */
  readonly bytes?: () => number | undefined
  /** The silence after which an attempt is given up. Default: the call's timeout. */
  readonly patience?: number
  /** Without it, no failure is repeated. */
  readonly transientOf?: (failure: E) => Transient | undefined
  /** Whether giving up would waste a transfer. A fault is then repeated until the call's timeout. */
  readonly isUnderWay?: () => boolean
  /** Is called before a repeat that fewer requests at once won't help. */
  readonly onTrouble?: () => void
}

/** What an attempt tells of its bytes. */
export class Attempt {
  readonly beganAt: number
  heardAt: number
  private longestSilence = 0
  hasMoved = false
  /** What the request's attempts share: how many have stalled, and how far one has got. */
  readonly request: { stalls: number; offset: number }
  private readonly call: Call

  constructor(call: Call, request: Attempt["request"]) {
    this.call = call
    this.request = request
    this.beganAt = this.heardAt = call.now()
  }

  get silence(): number {
    return this.call.now() - this.heardAt
  }

  /** The connection is alive, but the call need not be nearer to its end. */
  heard(): void {
    const { silence } = this
    this.longestSilence = Math.max(this.longestSilence, silence)
    this.heardAt += silence
  }

  moved(): void {
    this.heard()
    this.hasMoved = true
    this.call.moved()
  }

  /** A socket has taken the body up to `offset`. What it takes at once has only reached a buffer, which a dead store has too. */
  sent(offset: number): void {
    const isNew = offset > this.request.offset
    if (isNew) this.request.offset = offset
    if (isNew && this.call.now() - this.beganAt > Math.min(1000, this.call.timeout / 8)) this.moved()
    else this.heard()
  }

  /** How much of the nearest time limit its longest silence has used. */
  shareOfLimit(patience = Infinity): number {
    return this.longestSilence / Math.min(patience, this.call.timeout)
  }
}

export const moved: Effect.Effect<void> = CurrentAttempt.useSync((attempt) => attempt.moved())

/** A wrong address should fail soon. */
const fewRepeats = 3

/** Runs a request of the current call at its turn, and repeats it if that may help. A repeat keeps its rank in the queue. */
export const request = <A, E, R>(
  work: Effect.Effect<A, E, R>,
  { bytes = () => 0, isUnderWay, onTrouble, patience, transientOf }: Request<E> = {}
): Effect.Effect<A, E, R> =>
  CurrentCall.use((call) => {
    const { places } = call.transfers
    const shared = { stalls: 0, offset: 0 }
    let [faults, pauses] = [0, 0]

    const once: Effect.Effect<A, E, R> = Effect.uninterruptibleMask((restore) => {
      const [size, queuedAt] = [bytes(), call.now()]
      const place = size === undefined ? undefined : places.enter(call.order, size)
      if (place !== undefined) call.places.add(place)
      let attempt: Attempt
      const run = Effect.flatMap(place?.turn.await ?? Effect.succeed(true), (isTurn) => {
        if (!isTurn) return Effect.never
        call.waited(call.now() - queuedAt)
        return Effect.provideService(work, CurrentAttempt, attempt = new Attempt(call, shared))
      })
      const leave = (sign: Sign) => place !== undefined && call.places.delete(place) && places.leave(place, sign)

      return Effect.flatMap(Effect.exit(restore(run)), (exit) => {
        const failure = Exit.findErrorOption(exit)
        if (Exit.isFailure(exit) && failure._tag === "None") return (leave("none"), exit)
        const transient = failure._tag === "Some" ? transientOf?.(failure.value) : undefined
        if (failure._tag === "None" || transient === undefined) {
          attempt.moved()
          leave(
            Exit.isSuccess(exit) && place !== undefined ? places.signOf(place, attempt.shareOfLimit(patience)) : "none"
          )
          return exit
        }
        call.lastFailure = (failure.value as Error).message
        if (attempt.hasMoved) faults = pauses = 0
        if (transient === "stall") shared.stalls++
        if (transient === "fault") faults++
        const isCrowding = transient === "busy" && place !== undefined && places.running > 1
        // One fault says nothing of the load, but an overloaded gateway may also reset its connections.
        leave(transient === "stall" ? "stalled" : transient === "busy" || faults > 1 ? "crowded" : "none")
        if (isCrowding) return restore(once)
        onTrouble?.()
        if (faults > fewRepeats && isUnderWay?.() !== true) return exit
        // A request holds no place during its pause, or one bad object would stop all others.
        const pause = Math.min(200 * 3 ** pauses++, 4000)
        return restore(Effect.flatMap(Random.nextBetween(0.8, 1.2), (jitter) => Effect.delay(once, pause * jitter)))
      })
    })
    return once
  })
