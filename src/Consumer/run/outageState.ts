/**
 * Decides when a loop is in an outage, and when it may start a probe. Mutable, without an Effect runtime, a clock or randomness.
 *
 * A call is known by its *round*, the value of `round` when it began. So a slow call from before an outage can't end it.
 */

/** With a single failure as the threshold, an error rate of 5 % would slow the loop down several times. */
const failuresToBegin = 5

const firstPauseMillis = 1000
const longestProbePauseMillis = 10_000
const longestMessagePauseMillis = 30_000
/** The largest part by which a probe's pause is shortened, so that the instances of a service don't probe together. */
const jitter = 0.2

/** The pause of a message that has had this many pauses for outages before. */
export const messagePauseMillis = (earlier: number): number =>
  Math.min(longestMessagePauseMillis, firstPauseMillis * 2 ** earlier)

export class OutageState {
  /** Grows at the start of an outage, and with each probe. */
  round = 0
  /** The start of the present outage. */
  since: number | undefined
  /** The time from which the next probe may start, even if the last one still runs. */
  probeAt = 0
  private firstRound = 0
  private failures = 0
  private pauses = 0

  /** Returns true if the call has ended an outage. */
  onSuccess(round: number): boolean {
    this.failures = 0
    if (this.since === undefined || round < this.firstRound) return false
    this.since = undefined
    return true
  }

  /** Called for a failure that counts towards an outage. Returns true if it has begun one. `random` is from 0 to 1. */
  onFailure(now: number, random: number): boolean {
    if (this.since !== undefined || ++this.failures < failuresToBegin) return false
    this.since = now
    this.pauses = 0
    this.beginPause(now, random)
    this.firstRound = this.round
    return true
  }

  /** Called at the start of the outage, and of each probe. */
  beginPause(now: number, random: number): void {
    this.round++
    this.probeAt = now +
      Math.min(longestProbePauseMillis, firstPauseMillis * 2 ** this.pauses++) * (1 - jitter * random)
  }

  /** Called when a probe has shown nothing about the outage, for example because its message is bad. */
  onProbeWasted(now: number): void {
    this.pauses--
    this.probeAt = now
  }
}
