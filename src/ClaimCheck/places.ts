/**
 * The queue of one store and direction: which requests may run, and how that limit adapts. It is plain state, without timers.
 *
 * The limit is in bytes, because small objects that arrive quickly don't show that the link carries as many large ones. It doubles
 * with each round of quick requests. Once it has been halved, or if they are only fair, it grows by one request a round.
 */
import * as Effect from "effect/Effect"
import { Completion } from "../internal/completion.ts"

/** What a smaller request weighs, and one whose bytes can be watched. */
const leastWeight = 16 * 1024
const firstLimit = 16 * leastWeight

export interface Bounds {
  readonly maxRequests: number
  readonly maxBytes: number
  /** So many requests of any size may run until the limit is first halved. */
  readonly firstRequests: number
}

export interface Place {
  /** Gives true at the request's turn, and false if it is dismissed. */
  readonly turn: Completion<boolean>
  readonly order: number
  readonly weight: number
  /** The queue's load and halvings at the request's turn. Undefined unless it is running. */
  began: { readonly load: number; readonly halvings: number } | undefined
}

/** What a request has shown of the store's load. */
export type Sign = "quick" | "fair" | "crowded" | "stalled" | "none"

export class Places {
  /** The weight of the running requests. */
  load = 0
  running = 0
  private limit = firstLimit
  private halvings = 0
  private readonly waiting: Array<Place> = []
  private readonly bounds: Bounds

  constructor(bounds: Bounds) {
    this.bounds = bounds
  }

  /** Queues a request behind all those whose `order` is not higher. */
  enter(order: number, bytes: number): Place {
    const place: Place = { turn: new Completion(), order, weight: Math.max(bytes, leastWeight), began: undefined }
    this.waiting.splice(this.waiting.findLastIndex((other) => other.order <= order) + 1, 0, place)
    this.admit()
    return place
  }

  /**
   * Judges a running request that has used this share of its time limit. It is quick if twice as many would be far from the limit, and
   * fair if one more would be. Only more requests show whether the time goes to the link or to a distant store.
   */
  signOf({ weight }: Place, share: number): Sign {
    return share < 1 / 4 ? "quick" : share * (1 + weight / this.load) < 2 / 3 ? "fair" : "none"
  }

  /** Ends a request, whether it runs or waits. */
  leave(place: Place, sign: Sign): void {
    const { began, weight } = place
    place.began = undefined
    // A place that is given up stays in `waiting` until it is the first, so that thousands can leave at once.
    place.turn.resolve(Effect.succeed(false))
    if (began !== undefined) {
      if (sign === "quick" || sign === "fair") this.grow(sign, weight, Math.max(began.load, this.load))
      // Requests that were throttled together have shown one excess.
      if (sign === "stalled" || (sign === "crowded" && began.halvings === this.halvings)) {
        this.limit = Math.max(leastWeight, Math.min(this.limit, sign === "stalled" ? this.load : Infinity) / 2)
        this.halvings++
      }
      this.load -= weight
      this.running--
    }
    this.admit()
  }

  dismissWaiting(): void {
    for (const { turn } of this.waiting.splice(0)) turn.resolve(Effect.succeed(false))
  }

  /** A limit that wasn't used has shown nothing, so it grows to at most twice the `load`. */
  private grow(sign: Sign, weight: number, load: number): void {
    const limit = Math.max(this.limit, weight)
    const step = sign === "quick" && this.halvings === 0 ? weight : weight * weight / limit
    this.limit = Math.max(this.limit, Math.min(limit + step, 2 * load, this.bounds.maxBytes))
  }

  private fits({ weight }: Place): boolean {
    return this.running < (this.halvings === 0 ? this.bounds.firstRequests : 1) ||
      (this.running < this.bounds.maxRequests && this.load + weight <= this.limit)
  }

  private admit(): void {
    while (this.waiting.length > 0 && (this.waiting[0].turn.isDone || this.fits(this.waiting[0]))) {
      const place = this.waiting.shift()!
      if (place.turn.isDone) continue
      this.running++
      place.began = { load: this.load += place.weight, halvings: this.halvings }
      place.turn.resolve(Effect.succeed(true))
    }
  }
}
