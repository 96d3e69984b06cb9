/**
 * The pure decision of automatic failover: which cluster to use, given how long each one has been up or down.
 */

export interface Health {
  readonly isUp: boolean
  /** The time of the last change between up and down, or of a break between two probes, in milliseconds. */
  readonly since: number
}

export interface Delays {
  readonly failoverMillis: number
  readonly switchBackMillis: number
}

/** Updates a cluster's health after a probe. A connection lost between two good probes restarts the uptime. */
export const afterProbe = (before: Health | undefined, isUp: boolean, wasBroken: boolean, now: number): Health =>
  before?.isUp === isUp && !wasBroken ? before : { isUp, since: now }

/**
 * Chooses the cluster to use, and returns its index. `health` is in the order of preference. `usedSince` is the time of
 * the last switch: the client doesn't switch back to a preferred cluster until `switchBackMillis` after it.
 */
export const chooseCluster = (
  health: ReadonlyArray<Health>,
  current: number,
  usedSince: number,
  { failoverMillis, switchBackMillis }: Delays,
  now: number
): number => {
  const hasFailed = !health[current].isUp && now - health[current].since >= failoverMillis
  const chosen = health.findIndex(({ isUp, since }, index) =>
    isUp && (hasFailed || (index < current && now - Math.max(since, usedSince) >= switchBackMillis))
  )
  return chosen < 0 ? current : chosen
}

/** The pause before the next round of probes. It is shortened so that a round runs when the failover delay expires. */
export const pauseMillis = (inUse: Health, { failoverMillis }: Delays, intervalMillis: number, now: number): number => {
  const left = inUse.since + failoverMillis - now
  return inUse.isUp || left <= 0 ? intervalMillis : Math.min(intervalMillis, left)
}
