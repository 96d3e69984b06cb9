/** Counts what a user would notice of a run. It looks only at the database and at what the broker has stored. Pure. */
import type { Call } from "./database.ts"
import { idOf, type OrderEvent, type Tenant } from "./shop.ts"

export interface Counts {
  /** The events that the worker had to write. */
  readonly events: number
  /** Events that are neither written nor a dead letter. */
  readonly lost: number
  /** Keys whose last write is older than an earlier one. */
  readonly staleKeys: number
  /** Events that have become a dead letter. */
  readonly deadLetters: number
  /** Writes of an event after its first. */
  readonly repeats: number
  /** Calls that began while another one of their key was running. Without an order, another one of their event. */
  readonly overlaps: number
  /** Good events whose write began over `waitingMillis` after their send, or after the end of a trouble that concerns them. */
  readonly waiting: number
  /** The same for half that time. */
  readonly delayed: number
  /** Calls that the database has refused. */
  readonly failedCalls: number
}

export const waitingMillis = 30_000

export interface Sent {
  readonly event: OrderEvent
  readonly at: number
}

export interface Run {
  readonly isOrdered: boolean
  readonly owed: ReadonlyArray<Sent>
  /** The calls of a key are in the order of their ends. */
  readonly calls: ReadonlyArray<Call>
  readonly letters: ReadonlyArray<OrderEvent>
  /** When the trouble was over. */
  readonly calmAt: number
  /** The only tenant that the trouble concerned, if it has spared the others. */
  readonly victim: Tenant | undefined
}

const keyOf = ({ order }: OrderEvent) => order

const endsStale = (writes: ReadonlyArray<{ readonly event: OrderEvent }>): boolean =>
  writes.some(({ event }) => event.version > writes.at(-1)!.event.version)

/** Counts the calls that began while an earlier one had an event of the same name. */
const overlapsOf = (calls: ReadonlyArray<Call>, nameOf: (event: OrderEvent) => string): number => {
  const busyUntil = new Map<string, number>()
  let overlaps = 0
  for (const { events, from, to } of calls.toSorted((a, b) => a.from - b.from || a.to - b.to)) {
    const names = events.map(nameOf)
    if (names.some((name) => from < (busyUntil.get(name) ?? from))) overlaps++
    for (const name of names) busyUntil.set(name, Math.max(to, busyUntil.get(name) ?? to))
  }
  return overlaps
}

export const countsOf = ({ calls, calmAt, isOrdered, letters, owed, victim }: Run): Counts => {
  const writes = calls.filter(({ outcome }) => outcome === "written")
    .flatMap(({ events, from }) => events.map((event) => ({ event, from })))
  const writesById = Map.groupBy(writes, ({ event }) => idOf(event))
  const writesByKey = Map.groupBy(writes, ({ event }) => keyOf(event))
  const dead = new Set(letters.map(idOf))
  const waits = owed.flatMap(({ at, event }) => {
    const written = writesById.get(idOf(event))
    if (written === undefined || event.tenant === victim) return []
    const due = victim === undefined ? Math.max(at, calmAt) : at
    return Math.min(...written.map(({ from }) => from)) - due
  })
  return {
    events: owed.length,
    lost: owed.filter(({ event }) => !writesById.has(idOf(event)) && !dead.has(idOf(event))).length,
    staleKeys: isOrdered ? [...writesByKey.values()].filter(endsStale).length : 0,
    deadLetters: dead.size,
    repeats: writes.length - writesById.size,
    overlaps: overlapsOf(calls, isOrdered ? keyOf : idOf),
    waiting: waits.filter((millis) => millis > waitingMillis).length,
    delayed: waits.filter((millis) => millis > waitingMillis / 2).length,
    failedCalls: calls.filter(({ outcome }) => outcome === "failed").length
  }
}
