/**
 * Decides when a loop is in an outage, and when it may start a probe. Mutable, without an Effect runtime, a clock or randomness.
 *
 * A call is known by its *round*, the value of `round` when it began. So a slow call from before an outage can't end it.
 */

/** With a single failure as the threshold, an error rate of 5 % would slow the loop down several times. */
const failuresToBegin = 5

const firstPauseMillis = 1000
const longestProbePauseMillis = 10_000
/** The largest part by which a probe's pause is shortened, so that the instances of a service don't probe together. */
const jitter = 0.2

export type Phase =
  /** Each paused message keeps its own time. */
  | "none"
  /** Fresh messages go on, because they may not need the dependency. The paused ones are tried one at a time. */
  | "partial"
  /** Fresh messages fail too, so all are tried one at a time. */
  | "total"

/** What a call that has failed for an outage shows. */
export interface Evidence {
  /** Whether no call has succeeded since the first failure of one of its messages. */
  readonly isOfAll: boolean
  /** Whether one of its messages didn't wait for this outage before. */
  readonly isNew: boolean
}

export class OutageState {
  phase: Phase = "none"
  /** Grows at the start of a total outage, and with each of its probes. */
  round = 0
  /** The time at which the present outage first was total. */
  since: number | undefined
  /** The time from which the next probe may start, even if the last one still runs. */
  probeAt = 0
  private firstRound = 0
  /** The failed calls since the last success, and those since the last success of a paused message. */
  private failures = 0
  private unanswered = 0
  private pauses = 0

  /** Returns true if the call has ended a total outage. It is then partial, until `end` is called. */
  onSuccess(round: number): boolean {
    this.failures = 0
    if (this.phase !== "total" || !this.isRecent(round)) return false
    this.phase = "partial"
    this.probeAt = this.pauses = 0
    return true
  }

  isRecent(round: number): boolean {
    return round >= this.firstRound
  }

  /** Called when a paused message has succeeded, or none is left. */
  end(): void {
    this.phase = "none"
    this.since = undefined
    this.unanswered = 0
  }

  /** Returns true if the phase has changed. `random` is from 0 to 1. */
  onFailure({ isNew, isOfAll }: Evidence, now: number, random: number): boolean {
    if (this.phase === "total") return false
    if (isNew) this.unanswered++
    if (isOfAll && ++this.failures >= failuresToBegin) {
      this.begin("total", now, random)
      this.since ??= now
      this.firstRound = this.round
      return true
    }
    if (this.phase !== "none" || this.unanswered < failuresToBegin) return false
    this.begin("partial", now, 0)
    return true
  }

  private begin(phase: Phase, now: number, random: number): void {
    this.phase = phase
    this.pauses = 0
    this.beginPause(now, random)
  }

  /** Called at the start of a phase, and of each probe. */
  beginPause(now: number, random: number): void {
    if (this.phase === "total") this.round++
    this.probeAt = now +
      Math.min(longestProbePauseMillis, firstPauseMillis * 2 ** this.pauses++) * (1 - jitter * random)
  }

  /** Called when a probe has shown nothing about the outage, for example because its message is bad. */
  onProbeWasted(now: number): void {
    this.pauses--
    this.probeAt = now
  }
}
