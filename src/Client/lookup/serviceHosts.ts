/**
 * The hosts of a service URL, and the order in which requests try them. Pure: the caller passes monotonic milliseconds.
 *
 * The host that answered last is tried first. A failed host is tried last for a minute, so a dead host costs one
 * attempt and not one per request.
 */
import type { HostPort } from "./serviceUrl.ts"

export interface ServiceHosts {
  readonly addresses: ReadonlyArray<HostPort>
  /** The index of the host that answered last; initially 0. */
  readonly current: number
  /** For each host, the time of its last failure, unless it has answered since. */
  readonly failedAt: ReadonlyArray<number | undefined>
  /** For each host, the time since which it has rejected every request. */
  readonly refusesSince: ReadonlyArray<number | undefined>
}

/**
 * The result of a request to a host.
 *
 * - `answered`: the host responded, with a success or a permanent error.
 * - `refused`: the host sent a retryable error. That may only mean that a topic is moving, so the host counts as failed
 *   only if it keeps rejecting every request.
 * - `failed`: the host is unreachable or silent.
 */
export type Outcome = "answered" | "refused" | "failed"

/** How long a failed host is tried only after all others. */
export const quarantineMillis = 60_000
/** How long a host may reject every request before it counts as failed. */
const patienceMillis = 2000

export const make = (addresses: ReadonlyArray<HostPort>): ServiceHosts => ({
  addresses,
  current: 0,
  failedAt: addresses.map(() => undefined),
  refusesSince: addresses.map(() => undefined)
})

/** The host indexes in the order to try them. Recently failed hosts come last, the oldest failure first. */
export const inOrder = ({ addresses, current, failedAt }: ServiceHosts, now: number): ReadonlyArray<number> => {
  const since = (host: number) => {
    const at = failedAt[host]
    return at === undefined || now - at >= quarantineMillis ? -Infinity : at
  }
  const all = addresses.map((_, i) => (current + i) % addresses.length)
  return all.sort((a, b) => since(a) === since(b) ? 0 : since(a) - since(b))
}

/** Updates the hosts' state with the outcome of a request to one host. */
export const after = (hosts: ServiceHosts, host: number, outcome: Outcome, now: number): ServiceHosts => {
  const refusesSince = hosts.refusesSince[host] ?? now
  const isPatient = outcome === "refused" && now - refusesSince < patienceMillis
  if (isPatient) return { ...hosts, refusesSince: hosts.refusesSince.with(host, refusesSince) }
  const isGood = outcome === "answered"
  return {
    ...hosts,
    current: isGood ? host : hosts.current,
    failedAt: hosts.failedAt.with(host, isGood ? undefined : now),
    refusesSince: hosts.refusesSince.with(host, undefined)
  }
}
