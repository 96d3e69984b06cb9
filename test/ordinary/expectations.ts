/** The right values, the known faults that miss them, and what is worse than in the last release on purpose. */
import { cellsOf } from "./cells.ts"
import type { AcceptedDifference, Bound, ExpectedFailure } from "./judge.ts"

export const bounds: ReadonlyArray<Bound> = [
  // A lone worker has nobody to race with, even if its handler ignores the signal.
  {
    cells: cellsOf(["projector", "timedProjector", "forwarder", "selective", "plain", "longJobs", "manyTenants"]),
    atMost: { staleKeys: 0, overlaps: 0 }
  },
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
  }
]

/** Whoever mends one of these faults deletes its entry. */
export const expectedFailures: ReadonlyArray<ExpectedFailure> = []

/** A release empties this list. */
export const accepted: ReadonlyArray<AcceptedDifference> = []
