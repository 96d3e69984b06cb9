/**
 * Keeps a session's permit account (see `permits.ts`) in a Ref, and sends each grant of permits as a FLOW command.
 *
 * The account changes synchronously, when an entry arrives and when the application takes a message. Freed permits are
 * only added up until they could lead to a grant, so receiving a message usually costs one addition.
 */
import * as Effect from "effect/Effect"
import * as Ref from "effect/Ref"
import { setUnsafe } from "../../../internal/effectInternals.ts"
import type { PermitAccount } from "../../consumer.ts"
import type { Share } from "../interfaces.ts"
import { SessionComponent } from "../sessionComponent.ts"
import * as Permits from "./permits.ts"

interface Deps {
  readonly onGrant: () => void
}

export class FlowControl extends SessionComponent<Deps> {
  private readonly state = Ref.makeUnsafe(Permits.initial(this.limitsOf(this.settings), this.settings.startPaused))
  /**
   * The permits that taken or dropped messages have freed, and that are not yet applied to the account. `returnedBytes`
   * has their bytes.
   */
  private returned = 0
  private returnedBytes = 0
  private returnsUntilGrant = 0
  /** The bytes that parked messages and chunks will have. */
  private parkedBytes = 0
  /** The permits that are left of each grant, the oldest first. The broker may have been without permits between two grants. */
  private grants: Array<number> = []

  private limitsOf({ maxReceiveBytes, receiverQueueSize }: Share): Permits.Limits {
    return { queueSize: receiverQueueSize, maxBytes: maxReceiveBytes || Infinity, spareBytes: this.settings.spareBytes }
  }

  private step(event: Permits.Event): number {
    const [next, permits] = Permits.step(Ref.getUnsafe(this.state), event)
    setUnsafe(this.state, next)
    this.returnsUntilGrant = Permits.returnsUntilGrant(next)
    if (permits === 0) return 0
    this.grants.push(Math.min(permits, next.available))
    this.deps.runFork(this.grant(permits, next))
    return permits
  }

  private grant(permits: number, { available, queued, queuedBytes }: Permits.Account): Effect.Effect<void> {
    const { deps: { consumer: { emit }, onGrant, subscription }, settings: { subscribe, topic } } = this
    return Effect.sync(() => {
      onGrant()
      subscription.grant(permits)
      // Report no grant without a connection: no FLOW was sent, and the next subscribe counts permits from zero.
      if (subscription.connection === undefined) return
      emit?.({
        _tag: "ConsumerPermitsGranted",
        measurements: { permits, available, queued, queued_bytes: queuedBytes },
        attributes: { topic, subscription_name: subscribe.subscription }
      })
    })
  }

  /**
   * Applies an event to the permit account, after any permits freed since the last event. Returns how many permits the
   * event has granted to the broker.
   */
  raise(event: Exclude<Permits.Event, { _tag: "Spent" | "Returned" | "Tied" }>): number {
    if (Ref.getUnsafe(this.state).outsideBytes !== this.parkedBytes) this.refill()
    if (event._tag === "Opened" || event._tag === "Closed") {
      if (event.keepsQueue !== true) this.returned = this.returnedBytes = 0
      else if (event._tag === "Opened") this.refill()
      this.grants = []
    } else if (this.returned !== 0 || this.returnedBytes !== 0) this.refill()
    return this.step(event)
  }

  /** Subtracts the permits that the broker has used for an arrived entry. Returns whether they were the last of a grant. */
  spend(permits: number, bytes: number): boolean {
    this.step({ _tag: "Spent", permits, bytes })
    const { grants, grants: { length } } = this
    while (grants.length > 0 && grants[0] <= permits) permits -= Math.max(0, grants.shift()!)
    if (grants.length > 0) grants[0] -= permits
    return grants.length < length
  }

  /** Records what the tied messages need. The next `refill` grants it. */
  tie(event: Extract<Permits.Event, { _tag: "Tied" }>): void {
    this.step(event)
  }

  /** Counts these bytes against `maxReceiveBytes`, until `giveBack` frees them. */
  charge(bytes: number): void {
    this.returnedBytes -= bytes
  }

  countParked(change: number): void {
    this.parkedBytes += change
  }

  /** Frees the permits and bytes of messages that were taken or dropped, so that the broker may send more. */
  giveBack(permits: number, bytes = 0): void {
    this.returned += permits
    this.returnedBytes += bytes
    if (this.returned >= this.returnsUntilGrant) this.refill()
  }

  /** Applies the freed permits to the account, and sends a FLOW if enough are free. */
  refill(): void {
    const { returned: permits, returnedBytes: bytes } = this
    this.returned = this.returnedBytes = 0
    this.step({ _tag: "Returned", permits, bytes, outsideBytes: this.parkedBytes })
  }

  resize(share: Share): void {
    this.raise({ _tag: "Resized", limits: this.limitsOf(share) })
  }

  /** Whether the broker has no permits left. */
  get isExhausted(): boolean {
    return Ref.getUnsafe(this.state).available <= 0
  }

  get isOverrun(): boolean {
    if (Ref.getUnsafe(this.state).probes === 0) return false
    this.refill()
    return Permits.isOverrun(Ref.getUnsafe(this.state))
  }

  private view({ available, isPaused, limits, queued, queuedBytes }: Permits.Account): PermitAccount {
    return {
      topic: this.settings.topic,
      partition: this.settings.partition,
      available: this.deps.subscription.connection === undefined ? 0 : available,
      queued: queued - this.returned,
      queuedBytes: queuedBytes - this.returnedBytes,
      receiverQueueSize: limits.queueSize,
      isPaused
    }
  }

  get account(): Effect.Effect<PermitAccount> {
    return Effect.map(Ref.get(this.state), (account) => this.view(account))
  }

  /** Reads the permit account synchronously, for metric gauges, which can't run an effect. */
  get accountUnsafe(): PermitAccount {
    return this.view(Ref.getUnsafe(this.state))
  }
}
