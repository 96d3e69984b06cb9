/**
 * The decision of automatic failover: which cluster to use, given since when each one is up or down. Pure.
 */

export interface Health {
  readonly isUp: boolean
  /** The time of the first probe with this result, in milliseconds. */
  readonly since: number
}

export interface Delays {
  readonly failoverMillis: number
  readonly switchBackMillis: number
}

/** The health after a probe. A break between two good probes starts the time again. */
export const afterProbe = (before: Health | undefined, isUp: boolean, wasBroken: boolean, now: number): Health =>
  before?.isUp === isUp && !wasBroken ? before : { isUp, since: now }

/**
 * The index of the cluster to use. `health` is in the order of preference. `usedSince` is the time of the last switch: a
 * cluster that the application chose stays in use for the whole `switchBackMillis`.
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

/** The pause before the next round of probes. It ends early when the cluster in use has then been down long enough. */
export const pauseMillis = (inUse: Health, { failoverMillis }: Delays, intervalMillis: number, now: number): number => {
  const left = inUse.since + failoverMillis - now
  return inUse.isUp || left <= 0 ? intervalMillis : Math.min(intervalMillis, left)
}
