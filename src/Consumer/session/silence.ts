/**
 * Notices a broker that owes a session messages and sends none, and makes it deliver again.
 *
 * A session that has permits out and hears nothing asks whether there is a backlog, at growing intervals. A busy session asks
 * nothing. An answer can overtake a message on its way, so only the same answer twice in a row leads to a remedy.
 *
 * A backlog alone proves nothing: it may be delayed, throttled or with other consumers. So the remedy for it is a harmless
 * nudge, and the session reports a silence only when an old message answers the nudge. When no remedy has helped, it warns if
 * a new subscription doesn't get the next entry either. It also warns when the broker keeps failing to name the last entry.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../../Client/connection.ts"
import * as ServerError from "../../Client/serverError.ts"
import type { SilenceCause } from "../../ConnectionState.ts"
import { comparePositions, type EntryId, further, isEntry } from "../../MessageId.ts"
import type { PulsarError } from "../../PulsarError.ts"
import type { Settings } from "../settings.ts"
import type { Last } from "./continuity.ts"
import { probe } from "./probe.ts"
import type { SessionBuffer } from "./sessionBuffer.ts"
import type { BrokerView, Subscription } from "./subscription.ts"
import type { RunFork, Timers } from "./timers.ts"

const firstWaitMillis = 1000
const longestWaitMillis = 60_000
/** A message that comes so soon after a nudge came because of it. */
const answerMillis = 500
/** The nudges after which a consumer subscribes anew: about half a minute. */
const nudgesToResubscribe = 5
const probeMillis = 10_000
/** The session warns after so long a time in which the broker could not name the last entry. */
const failingMillis = 45_000
const unreadableCure = "look in the broker's log for an entry that it can't read, such as one above its maxMessageSize"

const explanations: Record<SilenceCause, string> = {
  consumer_forgotten: "the broker had forgotten the consumer, which subscribes again",
  permits_forgotten: "the broker had forgotten the consumer's permits, which are granted again",
  dispatch_stopped: "the broker had stopped delivering its backlog, and was asked again",
  too_many_unacknowledged:
    "the broker delivers no more until messages are acknowledged; acknowledge sooner, or raise maxUnackedMessagesPerConsumer"
}

interface Deps {
  readonly subscription: Subscription
  readonly buffer: SessionBuffer
  readonly timers: Timers
  readonly runFork: RunFork
  readonly nextConsumerId: () => number
  readonly onSilence: (cause: SilenceCause) => void
}

/** A time without entries. */
interface Spell {
  wait: number
  /** The topic's last entry at the last look, if there was a backlog then. */
  last?: EntryId | undefined
  /** The permits that the broker lacked at the last look. */
  lacking?: number
  nudges: number
  nudge?: { readonly at: number; readonly last: EntryId }
  reported?: SilenceCause
  /** Since when no question for the last entry was answered. `Infinity` after the warning. */
  failingSince?: number | undefined
}

export class SilenceWatch {
  private readonly settings: Settings
  private readonly deps: Deps
  private spell: Spell | undefined
  private furthest: EntryId | undefined

  constructor(settings: Settings, deps: Deps) {
    this.settings = settings
    this.deps = deps
  }

  onSubscribed(): void {
    this.furthest = undefined
    // A topic that stores nothing has no backlog.
    if (this.settings.isPersistent) this.lookIn(firstWaitMillis)
  }

  /** An entry has come. `isFresh`: for the first time, and not at a time that its producer chose. */
  heard(entry: EntryId, isFresh: boolean): void {
    this.furthest = further(this.furthest, entry)
    const { spell } = this
    if (spell === undefined) return
    this.spell = undefined
    this.lookIn(firstWaitMillis)
    const { nudge } = spell
    if (
      isFresh && nudge !== undefined && this.deps.timers.now - nudge.at < answerMillis &&
      comparePositions(entry, nudge.last) <= 0
    ) {
      this.report(spell, "dispatch_stopped")
    }
  }

  private lookIn(millis: number): void {
    this.deps.timers.setAt("silence", this.deps.timers.now + millis)
  }

  look(): void {
    const { buffer, subscription, timers } = this.deps
    const { connection } = subscription
    // The next subscribe begins the watch again.
    if (connection === undefined) return
    const { spell } = this
    if (spell === undefined) {
      this.spell = { wait: firstWaitMillis, nudges: 0 }
      return this.lookIn(firstWaitMillis)
    }
    spell.wait = Math.min(longestWaitMillis, 2 * spell.wait)
    if (buffer.permits.isExhausted || subscription.isSeeking || !subscription.isActive) {
      spell.last = undefined
      return this.lookIn(spell.wait)
    }
    timers.runUntilStopped(
      this.examine(spell, connection).pipe(
        // Other failures end in a reconnect, or pass.
        Effect.catch((error) =>
          Effect.sync(() => {
            if (!ServerError.isOfUnknownConsumer(error) || subscription.connection !== connection) return
            this.report(spell, "consumer_forgotten")
            subscription.beginAnew(connection)
          })
        ),
        Effect.map(() => this.lookIn(spell.wait))
      )
    )
  }

  private examine(spell: Spell, connection: Connection) {
    return Effect.gen({ self: this }, function*() {
      const { buffer, subscription } = this.deps
      const isOver = () => this.spell !== spell || subscription.connection !== connection
      const { lacking, last } = spell
      spell.failingSince ??= this.deps.timers.now
      const end = yield* Effect.tapError(
        subscription.last(connection),
        (error) => isOver() ? Effect.void : this.warnIfFailing(spell, error)
      )
      spell.failingSince = undefined
      spell.last = this.hasBacklog(end) ? end.last : undefined
      spell.lacking = 0
      if (spell.last === undefined || isOver()) return
      if (last === undefined) return void (spell.wait = firstWaitMillis)
      const granted = Math.max(0, buffer.permits.accountUnsafe.available)
      const view = yield* subscription.view(connection)
      if (isOver()) return
      if (view.isBlocked) return this.report(spell, "too_many_unacknowledged")
      // The consumer has all of it.
      if (this.hasHeard(end.last) && view.unacknowledged >= view.backlog) return
      if (view.permits > 0) {
        const holdsNothing = this.holdsNothing(end, view)
        this.nudge(spell, last, holdsNothing, connection)
        const isPastRemedies = spell.nudges === nudgesToResubscribe + 1 && holdsNothing
        if (isPastRemedies && end.mark !== undefined) yield* this.warnIfStuck(end.mark, view, connection, isOver)
        return
      }
      if (lacking !== granted - view.permits) return void (spell.lacking = granted - view.permits)
      this.report(spell, "permits_forgotten")
      if (lacking > 0) subscription.grant(lacking)
    })
  }

  /** Whether the subscription has entries that may be due to this consumer. A single active one gets them in order. */
  private hasBacklog({ last, mark }: Last): boolean {
    if (!isEntry(last) || (this.settings.singleActive && this.hasHeard(last))) return false
    return mark === undefined || isBefore(mark, last)
  }

  private hasHeard(entry: EntryId): boolean {
    return this.furthest !== undefined && !isBefore(this.furthest, entry)
  }

  /** Whether all that came is acknowledged. A broker counts that only where consumers share a subscription. */
  private holdsNothing({ mark }: Last, { unacknowledged }: BrokerView): boolean {
    if (!this.settings.singleActive) return unacknowledged === 0
    return this.furthest === undefined || (mark !== undefined && !isBefore(mark, this.furthest))
  }

  /** A permit makes a broker read again. Subscribing anew is the last resort, and only when no message comes twice by it. */
  private nudge(spell: Spell, last: EntryId, holdsNothing: boolean, connection: Connection): void {
    const { buffer, subscription, timers } = this.deps
    const { durable, singleActive } = this.settings
    const isGranted = buffer.permits.raise({ _tag: "Nudged" }) > 0
    // The broker drops a non-durable subscription with its consumer, and only the broker knows its delayed messages.
    const isLastResort = ++spell.nudges === nudgesToResubscribe &&
      (singleActive || (durable && spell.nudge === undefined))
    if (isLastResort && holdsNothing) subscription.beginAnew(connection)
    else if (!isGranted) return
    spell.nudge = { at: timers.now, last }
  }

  /** A broker reads the last entry to name it. So an unreadable one hides that there is a backlog. */
  private warnIfFailing(spell: Spell, error: PulsarError): Effect.Effect<void> {
    const isFailing = this.deps.timers.now - spell.failingSince! >= failingMillis
    if (!isFailing || !error.isRetryable || ServerError.isOfUnknownConsumer(error)) return Effect.void
    spell.failingSince = Infinity
    const { subscribe, topic } = this.settings
    return Effect.logWarning(
      `${topic}: subscription ${subscribe.subscription} may have a backlog that the broker does not deliver, because the ` +
        `broker can't name the last entry (${error.reason.message}); ${unreadableCure}`
    )
  }

  /** Delays, keys and other consumers don't hold an entry back from an Exclusive subscription of its own. */
  private warnIfStuck(mark: EntryId, { backlog }: BrokerView, connection: Connection, isOver: () => boolean) {
    const { subscribe, topic } = this.settings
    const from = { ...mark, entryId: BigInt.asUintN(64, mark.entryId + 1n) }
    const options = { consumerId: this.deps.nextConsumerId(), purpose: "probe", from, listenFor: probeMillis }
    return Effect.flatMap(
      probe(connection, this.settings, options),
      (heard) =>
        heard !== "nothing" || isOver() ? Effect.void : Effect.logWarning(
          `${topic}: subscription ${subscribe.subscription} has a backlog of ${backlog} entries ` +
            `that the broker does not deliver; ${unreadableCure}, and for a dispatch rate limit or an open transaction`
        )
    )
  }

  private report(spell: Spell, cause: SilenceCause): void {
    if (spell.reported === cause) return
    spell.reported = cause
    const { subscribe, topic } = this.settings
    this.deps.onSilence(cause)
    this.deps.runFork(
      Effect.logWarning(`${topic}: subscription ${subscribe.subscription} was silent: ${explanations[cause]}`)
    )
  }
}

const isBefore = (entry: EntryId, other: EntryId): boolean => comparePositions(entry, other) < 0
