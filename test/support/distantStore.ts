/** A claim check store in memory whose answers take time on the TestClock, and which records what it was asked. */
import { Duration, Effect } from "effect"
import * as Content from "../../src/ClaimCheck/content.ts"
import * as Framing from "../../src/ClaimCheck/framing.ts"
import { withQueues } from "../../src/ClaimCheck/storeCalls.ts"
import { request } from "../../src/ClaimCheck/transfers.ts"
import * as ClaimCheckStore from "../../src/ClaimCheckStore.ts"

export class DistantStore {
  /** The values that were asked for, in order. */
  readonly gets: Array<string> = []
  /** The values that are being fetched. */
  readonly running: Array<string> = []
  mostAtOnce = 0
  /** What happens before each answer. */
  before: (value: string) => Effect.Effect<unknown> = () => Effect.sleep(40)
  /** Consumers take it for one of the package's own stores. */
  readonly store: ClaimCheckStore.Store
  private readonly objects = new Map<string, Uint8Array>()

  constructor() {
    this.store = withQueues(
      ClaimCheckStore.make({
        put: (key, bytes) => Effect.sync(() => void this.objects.set(key, new Uint8Array(bytes))),
        get: (key) => request(Effect.suspend(() => this.get(this.objects.get(key)!))),
        has: (key) => Effect.sync(() => this.objects.has(key)),
        remove: (key) => Effect.sync(() => void this.objects.delete(key))
      }),
      { maxRequests: 128, maxBytes: Infinity, firstRequests: 1, timeout: Duration.minutes(1), isBuffered: false }
    )
  }

  /** Stores a value, and returns the payload that refers to it. */
  claim(value: string, key?: string): Uint8Array {
    const bytes = Buffer.from(value)
    key ??= Content.keyOf(Effect.runSync(Content.of(bytes)))
    this.objects.set(key, bytes)
    return Framing.claim(key)
  }

  private get(bytes: Uint8Array): Effect.Effect<Uint8Array> {
    const value = Buffer.from(bytes).toString()
    this.gets.push(value)
    this.mostAtOnce = Math.max(this.mostAtOnce, this.running.push(value))
    return Effect.suspend(() => this.before(value)).pipe(
      Effect.as(new Uint8Array(bytes)),
      Effect.ensuring(Effect.sync(() => this.running.splice(this.running.indexOf(value), 1)))
    )
  }
}
