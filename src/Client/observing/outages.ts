/**
 * Logs connection outages: a warning when one begins, reminders at growing intervals, and a line when all sessions are
 * back.
 *
 * Sessions that are lost at about the same time form one outage, even a thousand of them. An unreachable broker is
 * reported at once. A broker that rejects a topic may just be moving it, so that is reported only after a second.
 *
 * This file only logs. The supervisor decides when to retry.
 */
import * as Cause from "effect/Cause"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { monotonicMillis } from "../../internal/monotonicMillis.ts"
import type { PulsarError } from "../../PulsarError.ts"
import { logWarning } from "../../Warnings/log.ts"
import * as ServerError from "../connection/serverError.ts"

/** A session that is lost within this time of an outage's start joins that outage. */
const togetherMillis = 10_000
/** How long a topic may take to move between brokers before a warning is logged. */
const movingMillis = 1000
/** A reconnected session counts as recovered once it has stayed connected this long. */
export const settledMillis = 1000
/** The time from the first warning to the first reminder. Each further interval is twice as long. */
const reminderMillis = 60_000

/** One outage, shared by the sessions that were lost together. Times are monotonic milliseconds. */
export class Outage {
  readonly since: number
  /** All topics that this outage has affected, including recovered ones. */
  readonly topics = new Set<string>()
  /** The sessions that are still disconnected, with their topics. */
  readonly away = new Map<object, string>()
  /** The time at which a session last reconnected. */
  backAt: number | undefined
  /** The interval from the last warning to the next reminder. 0 means that no warning has been logged. */
  private pause = 0
  private nextWarningAt: number

  constructor(now: number) {
    this.since = now
    this.nextWarningAt = now + movingMillis
  }

  /** Whether a warning or reminder is due now. If so, it also schedules the next reminder. */
  isDue(error: PulsarError | undefined, now: number): boolean {
    const isNews = this.pause === 0 && error !== undefined && ServerError.isHostFailure(error)
    if (now < this.nextWarningAt && !isNews) return false
    this.pause = Math.max(reminderMillis, 2 * this.pause)
    this.nextWarningAt = now + this.pause
    return true
  }

  /** Whether the outage was logged and all its sessions have since reconnected or closed. */
  get isOver(): boolean {
    return this.pause > 0 && this.away.size === 0 && this.backAt !== undefined
  }

  /** Marks the outage's end as logged. */
  close(): void {
    this.pause = 0
  }
}

/** Tracks which session belongs to which outage. It is plain state, and does no logging itself. */
export class OutageLog {
  private readonly members = new Map<object, { readonly outage: Outage; readonly backAt: number | undefined }>()
  private latest: Outage | undefined

  /** Records that the session `who` has lost its connection or failed to connect, and returns its outage. */
  lost(who: object, topic: string, now: number): Outage {
    const member = this.members.get(who)
    // A session that was connected only for a moment stays in its previous outage.
    const goesOn = member !== undefined && now - (member.backAt ?? now) < settledMillis
    const outage = goesOn ? member.outage : this.outageAt(now)
    this.members.set(who, { outage, backAt: undefined })
    outage.away.set(who, topic)
    outage.topics.add(topic)
    return outage
  }

  private outageAt(now: number): Outage {
    const { latest } = this
    const isPart = latest !== undefined && now - latest.since < togetherMillis &&
      (latest.away.size > 0 || now - (latest.backAt ?? 0) < settledMillis)
    return isPart ? latest : this.latest = new Outage(now)
  }

  /** Whether the latest outage still has disconnected sessions. */
  get isOn(): boolean {
    return this.latest !== undefined && this.latest.away.size > 0
  }

  /** Records that the session `who` has reconnected, and returns the outage that it belonged to. */
  back(who: object, now: number): Outage | undefined {
    const member = this.members.get(who)
    if (member === undefined || member.backAt !== undefined) return undefined
    const { outage } = member
    this.members.set(who, { outage, backAt: now })
    outage.away.delete(who)
    outage.backAt = now
    return outage
  }

  /** Records that the session `who` has stopped trying, and returns the outage that it belonged to. */
  gone(who: object): Outage | undefined {
    const outage = this.members.get(who)?.outage
    this.members.delete(who)
    outage?.away.delete(who)
    return outage
  }
}

const nameOf = (topics: Iterable<string>): string => {
  const [first, ...others] = new Set(topics)
  return others.length === 0 ? first : `${first} and ${others.length} more`
}

const seconds = (millis: number): string => `${(millis / 1000).toFixed(1)} s`

/** Describes an error for the log. It omits the topic, because an outage may cover many. */
export const whyOf = (error: PulsarError | undefined): string => {
  if (error === undefined) return "closed by the broker"
  const { operation, reason } = error
  const text = reason.message || reason._tag
  return operation.startsWith("connect") ? text : `${operation}: ${text}`
}

export interface Outages {
  /**
   * Reports that the session `who` will retry after this error. The error is undefined after an orderly close by the
   * broker.
   */
  readonly lost: (who: object, topic: string, error: PulsarError | undefined) => void
  readonly back: (who: object) => void
  readonly gone: (who: object) => void
  /**
   * Creates the logger for a periodic check, such as the one for new partitions. It logs a failed check as a warning,
   * except during an outage or when the previous check failed in the same way.
   */
  readonly looking: (topic: string, what: string) => {
    readonly failed: (cause: Cause.Cause<PulsarError>) => Effect.Effect<void>
    readonly worked: Effect.Effect<void>
  }
}

/** Creates the outage log, which runs until the scope closes. */
export const make: Effect.Effect<Outages, never, Scope.Scope> = Effect.gen(function*() {
  const clock = yield* Clock.Clock
  const scope = yield* Effect.scope
  const runFork = Effect.runForkWith(yield* Effect.context<never>())
  const log = new OutageLog()
  const now = () => monotonicMillis(clock)
  const later = (line: Effect.Effect<void>) => void runFork(Effect.forkIn(line, scope))

  const logRecovery = (outage: Outage | undefined): void => {
    if (outage?.isOver !== true) return
    const { backAt } = outage
    later(Effect.andThen(
      Effect.sleep(settledMillis),
      Effect.suspend(() => {
        if (!outage.isOver || outage.backAt !== backAt) return Effect.void
        outage.close()
        return Effect.logInfo(`${nameOf(outage.topics)}: connected after ${seconds(backAt! - outage.since)}`)
      })
    ))
  }

  return {
    lost: (who, topic, error) => {
      const outage = log.lost(who, topic, now())
      if (!outage.isDue(error, now())) return
      const why = whyOf(error)
      // Yield first, so that one warning covers all sessions that were lost with the same connection.
      later(Effect.andThen(
        Effect.yieldNow,
        Effect.suspend(() => {
          if (outage.away.size === 0) return Effect.void
          const since = now() - outage.since
          const still = since < reminderMillis ? "not connected" : `not connected for ${seconds(since)}`
          return logWarning(
            "not_connected",
            outage.away.values().next().value,
            `${nameOf(outage.away.values())}: ${still}, trying again: ${why}`
          )
        })
      ))
    },
    back: (who) => logRecovery(log.back(who, now())),
    gone: (who) => logRecovery(log.gone(who)),
    looking: (topic, what) => {
      let lastLogged: string | undefined
      return {
        failed: (cause) =>
          Effect.suspend(() => {
            const error = Cause.squash(cause)
            const text = `${topic}: ${what}, trying again: ${error instanceof Error ? error.message : error}`
            if (log.isOn || text === lastLogged) return Effect.logDebug(text)
            lastLogged = text
            return Cause.hasDies(cause)
              ? logWarning("lookup_failed", topic, text, cause)
              : logWarning("lookup_failed", topic, text)
          }),
        worked: Effect.sync(() => {
          lastLogged = undefined
        })
      }
    }
  }
})
