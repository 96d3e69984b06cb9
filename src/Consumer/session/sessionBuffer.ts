/**
 * The messages that one session has for the application, and what the broker may send because of it. Each message costs permits and
 * bytes while it waits; they are given back when it is taken or dropped, and the broker is told that it may send more.
 *
 * Messages are gathered while a read of the connection lasts, and offered to the consumer's queue at its end; while the
 * subscription is being moved they are set aside. What a message is, and what becomes of it, is not known here.
 */
import type * as Clock from "effect/Clock"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import { compareEntries } from "../../MessageId.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Emit } from "../../Telemetry.ts"
import type { Settings } from "../settings.ts"
import type { Cursor } from "./cursor.ts"
import type { Session } from "./deliveredEntry.ts"
import { DeliveryClock } from "./deliveryClock.ts"
import { FlowControl } from "./flowControl.ts"
import { type MessageQueue, type Queued, type Undecoded, unpack } from "./messageQueue.ts"
import type { QueuedBatch } from "./queuedBatch.ts"
import type { Subscription } from "./subscription.ts"
import type { RunFork, Timers } from "./timers.ts"

interface Deps {
  readonly clock: Clock.Clock
  readonly session: Session
  readonly subscription: Subscription
  readonly cursor: Cursor
  readonly queue: MessageQueue
  readonly timers: Timers
  readonly runFork: RunFork
  readonly emit: Emit | undefined
  /** Something arrived, whatever became of it. */
  readonly onRead?: (() => void) | undefined
}

/**
 * A broker sends a delayed message up to a tick of its timer early: a second by default. A message that is earlier than
 * this comes from a broker that doesn't delay, or the clocks differ; holding it would stall the consumer.
 */
const maxEarlyMillis = 5000

export class SessionBuffer {
  /** The time that counts against what is awaited from the broker. */
  readonly time: DeliveryClock
  /** A seek worked, and the session is not back yet. */
  hasMoved = false
  readonly permits: FlowControl
  private readonly deps: Deps
  private readonly onSchema = () => this.onReadEnd()
  /** The messages of the current read, behind those that wait for a writer's schema or after a gap. */
  private gathered: Array<Queued> = []
  /** Delayed messages whose time has not come. Only subscriptions that consumers share know delays. */
  private early: Array<{ readonly message: Queued; readonly due: number }> = []
  private readonly keepsDelays: boolean
  /** During a seek: what comes, and what was queued. Handed over if the seek fails, dropped if it doesn't. */
  private aside: Array<Queued> | undefined

  constructor(settings: Settings, deps: Deps) {
    this.deps = deps
    this.keepsDelays = !settings.singleActive
    this.time = new DeliveryClock(() => monotonicMillis(deps.clock))
    this.permits = new FlowControl(settings, { ...deps, onGrant: () => this.time.goOn() })
  }

  // ---- messages ------------------------------------------------------------------------------------------------

  /** A message waits for the application, and counts for so many bytes. It is offered when the read ends. */
  addMessage(message: Undecoded, heldBytes: number): void {
    message.heldBytes = heldBytes
    this.add(message, 1)
  }

  addBatch(batch: QueuedBatch): void {
    if (batch.length > 0) this.add(batch, batch.length)
  }

  private add(queued: Queued, count: number): void {
    const { stats } = this.deps.session
    stats.received += count
    queued.received.countUnsettled(count)
    if (queued.received.redeliveryCount > 0) stats.redelivered += count
    this.permits.hold(queued.heldBytes)
    if (!this.keepsDelays || !this.holdIfEarly(queued)) this.gathered.push(queued)
  }

  private holdIfEarly(message: Queued): boolean {
    const { clock, timers } = this.deps
    const at = Uint64.toNumber(message.received.metadata[0].deliverAtTime)
    const left = at === 0 ? 0 : at - clock.currentTimeMillisUnsafe()
    if (left <= 0 || left > maxEarlyMillis) return false
    const due = timers.now + left
    this.early.push({ message, due })
    timers.setAt("delay", due)
    return true
  }

  /** Offers the delayed messages whose time has come. */
  releaseDue(now: number): void {
    const early = this.early.sort((a, b) => a.due - b.due)
    for (const { due, message } of early) if (due <= now) this.gathered.push(message)
    this.early = early.filter(({ due }) => due > now)
    this.deps.timers.setAt("delay", this.early[0]?.due)
    this.onReadEnd()
  }

  onReadEnd(): void {
    this.permits.refill()
    if (this.permits.isExhausted) this.time.stop()
    this.deps.onRead?.()
    if (this.gathered.length === 0) return
    const ready = Math.min(this.deps.session.schemas.countReady(this.gathered, this.onSchema), this.countBeforeGap())
    if (ready === 0) return
    const messages = this.gathered
    this.gathered = messages.splice(ready)
    if (this.aside === undefined) this.deps.queue.offer(messages)
    else for (const message of messages) this.aside.push(message)
  }

  private countBeforeGap(): number {
    const { gap } = this.deps.cursor
    const count = gap === undefined
      ? -1
      : this.gathered.findIndex(({ received }) => compareEntries(received.entries.at(-1)!, gap.first) >= 0)
    return count < 0 ? this.gathered.length : count
  }

  /** Whether nothing is here that the consumer's queue doesn't have. */
  get isEmpty(): boolean {
    return this.gathered.length === 0 && this.early.length === 0 && (this.aside ?? []).length === 0
  }

  /** Takes out all that the application hasn't taken, also from the queue. */
  clear(): ReadonlyArray<Undecoded> {
    const early = this.early.splice(0).map(({ message }) => message)
    const all = unpack([...this.deps.queue.clear(this.deps.session), ...(this.aside ?? []), ...this.gathered, ...early])
    this.gathered = []
    this.deps.session.schemas.stopWaiting()
    if (this.aside !== undefined) this.aside = []
    let permits = 0
    let bytes = 0
    for (const message of all) {
      permits += message.permits
      bytes += message.heldBytes
    }
    this.permits.giveBack(permits, bytes)
    return all
  }

  // ---- the consumer at the broker -----------------------------------------------------------------------------

  /** There is no consumer at the broker. */
  close(): void {
    this.permits.raise({ _tag: "Closed" })
  }

  /** There is a new one, which sends nothing before it is asked to. */
  open(largestEntry: number): void {
    if (this.hasMoved) this.aside = undefined
    this.hasMoved = false
    this.permits.raise({ _tag: "Opened", largestEntry })
  }

  // ---- seeking -------------------------------------------------------------------------------------------------

  /** From now on nothing is handed over, until the session is somewhere else or {@link stay} is called. */
  setAside(): void {
    this.aside ??= [...this.deps.queue.clear(this.deps.session)]
  }

  /** Hands over what was set aside. */
  stay(): void {
    const { aside } = this
    this.aside = undefined
    this.hasMoved = false
    if (aside !== undefined && aside.length > 0) this.deps.queue.offer(aside)
  }

  /** The subscription is somewhere else: what was set aside is void, and so is what still comes from there. */
  move(): void {
    this.hasMoved = true
    this.aside = []
    this.gathered = []
  }
}
