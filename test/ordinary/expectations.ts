/** The right values, the known faults that miss them, and what is worse than in the last release on purpose. */
import { cells, cellsOf, type TroubleName, type WorkerName } from "./cells.ts"
import { type AcceptedDifference, type Bound, type ExpectedFailure, onlyWarnings } from "./judge.ts"

const without = <A>(all: ReadonlyArray<A>, some: ReadonlyArray<A>) => all.filter((it) => !some.includes(it))
const cellsIn = (...troubles: ReadonlyArray<TroubleName>) =>
  cells.filter((cell) => troubles.some((trouble) => cell.endsWith(`/${trouble}`)))

const withLongJobs: ReadonlyArray<WorkerName> = ["longJobs", "untimedJobs", "timedJobs"]
const withLargeOrders: ReadonlyArray<WorkerName> = ["large", "largeBesideIdle"]
const lone: ReadonlyArray<WorkerName> = [
  ...["projector", "timedProjector", "forwarder", "selective", "plain", "manyTenants", "auditing"] as const,
  ...["backlog", "backlogByKey"] as const,
  ...withLongJobs,
  ...withLargeOrders
]

/** A call that outlasts its limit by a minute is given up, and its key goes on beside it. */
const givenUp = cellsOf(["timedProjector"], ["hang", "hangAndUnload"])

/** No call fails or hangs in these troubles. */
const connected = cellsIn("none", "trickle", "unload", "unevenUnload", "kill")
const disconnected = cellsIn("cut", "brokerRestart")
/** These workers have something to be warned of in any trouble. */
const warned = cellsOf(["careless", "largeBesideIdle", ...withLongJobs])

export const bounds: ReadonlyArray<Bound> = [
  // A lone worker has nobody to race with, even if its handler ignores the signal.
  { cells: without(cellsOf(lone), givenUp), atMost: { staleKeys: 0, overlaps: 0 } },
  // Peers whose handlers stop at their signal.
  { cells: cellsOf(["biller", "exclusiveWithStandby", "archiver"]), atMost: { staleKeys: 0, overlaps: 0 } },
  // An outage that the client knows of uses no attempt.
  { cells: cellsOf(["forwarder", "wrapping", "selective"]), atMost: { deadLetters: 0 } },
  // The pauses of `retry` slow the worker, so no event has its second delivery before the database is back.
  { cells: ["retrying/outage"], atMost: { deadLetters: 0 } },
  // 230 keys have an event in the outage. Each fails about once, beside the probes.
  { cells: ["selective/outage"], atMost: { failedCalls: 350 } },
  // One tenant stops no other.
  {
    cells: cellsOf(["projector", "biller", "archiver", "throttled", "plain", "fanOut", "manyTenants"], ["deadTarget"]),
    atMost: { waiting: 0 }
  },
  // However many topics have a backlog, less than two batches are half done, or one for each of 16 handlers.
  { cells: cellsOf(["backlog", "backlogIterating"]), atMost: { repeats: 200 } },
  { cells: cellsOf(["backlogByKey"]), atMost: { repeats: 1600 } },
  // Idle topics cost nothing. All 16 handlers are busy, and each repeats at most its batch of four.
  { cells: cellsOf(withLargeOrders), atMost: { drainSeconds: 20, waiting: 0, repeats: 64 } },
  // An invalid event becomes a dead letter after its attempts, whatever else its handler does.
  { cells: cellsIn("invalidEvent"), atMost: { missingLetters: 0, deadLetters: 0 } },
  { cells: cellsOf(["auditing", "notifying"], ["invalidEvent"]), atMost: { failedCalls: 3 } },
  // A warning is true.
  { cells: without(connected, warned), atMost: onlyWarnings() },
  { cells: without(cellsIn("restart"), warned), atMost: onlyWarnings("closed_inside_batch") },
  { cells: without(disconnected, warned), atMost: onlyWarnings("not_connected") },
  { cells: cellsOf(withLongJobs, ["none"]), atMost: onlyWarnings() },
  { cells: cellsOf(["largeBesideIdle"]), atMost: onlyWarnings("many_metric_series") },
  { cells, atMost: { subscription_skipped: 0, subscription_replayed: 0, nothing_acknowledged: 0, internal_error: 0 } },
  // In three calm minutes, a consumer asks three questions for each topic.
  { cells: cellsOf(["plain", "timedProjector"], ["trickle"]), atMost: { calmRequests: 3 } },
  { cells: ["iterating/trickle"], atMost: { calmRequests: 2 * 3 } },
  { cells: ["manyTenants/trickle"], atMost: { calmRequests: 5 * 3 } }
]

/** Whoever mends one of these faults deletes its entry. */
export const expectedFailures: ReadonlyArray<ExpectedFailure> = []

const upgradeStep = "Pass the signal on"

/** A release empties this list. */
export const accepted: ReadonlyArray<AcceptedDifference> = [
  // The promise of a call that has timed out keeps its key, for at most a minute.
  { cells: cellsOf(["timedProjector"], ["slowCall", "hang"]), count: "drainSeconds", upTo: 65, upgradeStep },
  { cells: ["timedProjector/hang"], count: "handler_abandoned", upTo: 1, upgradeStep },
  // An interrupted job is awaited for the time of its `Effect.timeout`. It is reported after a minute, and no longer abandoned.
  {
    cells: cellsOf(["timedJobs"], ["unload", "cut", "hangAndUnload"]),
    count: "handler_stalled",
    upTo: 15,
    upgradeStep
  },
  { cells: ["timedJobs/hangAndUnload"], count: "drainSeconds", upTo: 270, upgradeStep },
  // All 16 handlers now work beside idle topics, so a kill finds as many batches half done as without those.
  {
    cells: ["largeBesideIdle/kill"],
    count: "repeats",
    upTo: 32,
    upgradeStep: "lower the producers' `batching.maxMessages`"
  }
]
