/** Counts what a user would notice of a run. It looks only at the database, the broker and the log. Pure. */
import type { CommandName, ReceivedCommand } from "../../src/testing/TestBroker.ts"
import type { Code } from "../../src/Warnings.ts"
import type { Call } from "./database.ts"
import { idOf, type OrderEvent, type Tenant } from "./shop.ts"

/** Beside these, the lines that the workers have logged with each code. */
export interface Counts extends Readonly<Partial<Record<Code, number>>> {
  /** The events that the worker had to write. */
  readonly events: number
  /** Events that are neither written nor a dead letter. */
  readonly lost: number
  /** Keys whose last write is older than an earlier one. */
  readonly staleKeys: number
  /** Valid events that have become a dead letter. */
  readonly deadLetters: number
  /** Invalid events that have not. */
  readonly missingLetters: number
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
  /** The seconds from the last send, or from the end of the trouble if that is later, until each event was written. */
  readonly drainSeconds: number
  /** The commands that move no message, such as lookups, subscribes and questions. */
  readonly requests: number
  /** Those that came over `settlingMillis` after the trouble, while events were still sent. */
  readonly calmRequests: number
}

export const waitingMillis = 30_000
const settlingMillis = 120_000

const notRequests = new Set<CommandName>(["SEND", "FLOW", "ACK", "REDELIVER_UNACKNOWLEDGED_MESSAGES", "PING", "PONG"])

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
  readonly invalid: OrderEvent | undefined
  readonly commands: ReadonlyArray<Pick<ReceivedCommand, "type" | "at">>
  /** The code of each line that a worker has logged. */
  readonly warnings: ReadonlyArray<Code>
  /** When the trouble was over. */
  readonly calmAt: number
  /** The only tenant that the trouble concerned, if it has spared the others. */
  readonly victim: Tenant | undefined
}

const keyOf = ({ order }: OrderEvent) => order

const latestOf = (times: ReadonlyArray<number>) => times.reduce((a, b) => Math.max(a, b), 0)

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

export const countsOf = (run: Run): Counts => {
  const { calls, calmAt, commands, invalid, isOrdered, letters, owed, victim, warnings } = run
  const writes = calls.filter(({ outcome }) => outcome === "written")
    .flatMap(({ events, from, to }) => events.map((event) => ({ event, from, to })))
  const writesById = Map.groupBy(writes, ({ event }) => idOf(event))
  const writesByKey = Map.groupBy(writes, ({ event }) => keyOf(event))
  const dead = new Set(letters.map(idOf))
  const waits = owed.flatMap(({ at, event }) => {
    const written = writesById.get(idOf(event))
    if (written === undefined || event.tenant === victim) return []
    const due = victim === undefined ? Math.max(at, calmAt) : at
    return Math.min(...written.map(({ from }) => from)) - due
  })
  const invalidIds = new Set(invalid === undefined ? [] : [idOf(invalid)])
  const lastSendAt = latestOf(owed.map(({ at }) => at))
  const drainedAt = latestOf([...writesById.values()].map((all) => Math.min(...all.map(({ to }) => to))))
  const requests = commands.filter(({ type }) => !notRequests.has(type))
  return {
    events: owed.length,
    lost: owed.filter(({ event }) => !writesById.has(idOf(event)) && !dead.has(idOf(event))).length,
    staleKeys: isOrdered ? [...writesByKey.values()].filter(endsStale).length : 0,
    deadLetters: dead.difference(invalidIds).size,
    missingLetters: invalidIds.difference(dead).size,
    repeats: writes.length - writesById.size,
    overlaps: overlapsOf(calls, isOrdered ? keyOf : idOf),
    waiting: waits.filter((millis) => millis > waitingMillis).length,
    delayed: waits.filter((millis) => millis > waitingMillis / 2).length,
    failedCalls: calls.filter(({ outcome }) => outcome === "failed").length,
    drainSeconds: Math.max(0, Math.round((drainedAt - Math.max(lastSendAt, calmAt)) / 1000)),
    requests: requests.length,
    calmRequests: requests.filter(({ at }) => at > calmAt + settlingMillis && at <= lastSendAt).length,
    ...Object.fromEntries([...Map.groupBy(warnings, (code) => code)].map(([code, { length }]) => [code, length]))
  }
}
