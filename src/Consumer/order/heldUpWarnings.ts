/** Warns when failed messages have used up the budget, so that the consumer takes no more. */
import type { RunFork } from "../../internal/runFork.ts"
import { logWarning } from "../../Warnings/log.ts"
import { type Budget, maxWaitingMessages } from "../budget.ts"
import type { Timers } from "../timers.ts"
import type { Pauses } from "./pauses.ts"
import type { Places } from "./places.ts"
import type { Shedding } from "./shedding.ts"
import type { Ticket } from "./ticket.ts"

/** A guest's ticket ends with each pause, so the warning about it needs a time to rest. */
const guestWarningMillis = 300_000

interface Deps {
  readonly budget: Budget
  readonly pauses: Pauses
  readonly places: Places
  readonly shedding: Shedding
  readonly timers: Timers
  readonly runFork: RunFork
}

const waitingBehind = ({ lane }: Ticket): number => (lane?.size ?? 1) - 1

export class HeldUpWarnings {
  /** The ticket that the last warning has named. */
  private reported: WeakRef<Ticket> | undefined
  /** Until this time there is no warning, because one has named a guest. */
  private quietUntil = 0
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  /** Called when a free worker finds the budget full. While handlers run, the consumer still makes progress. */
  onFull(): void {
    const { budget, pauses, places: { held, withWorkers }, runFork, shedding, timers } = this.deps
    const reported = this.reported?.deref()
    if (withWorkers > 0 || held.size === 0 || (reported !== undefined && held.has(reported))) return
    // An outage has its own warning.
    if (shedding.awaitsTrial || timers.now < this.quietUntil || pauses.tickets.hasOngoingOutage) return
    const worst = [...held].reduce((worst, one) => waitingBehind(one) > waitingBehind(worst) ? one : worst)
    this.reported = new WeakRef(worst)
    if (worst.isGuest) this.quietUntil = timers.now + guestWarningMillis
    runFork(logWarning("consumer_held_up", worst.message.topic, textOf(worst, budget)))
  }
}

/** It names no key, because a key can be personal data. */
const textOf = (ticket: Ticket, { bytes, delayed, maxBytes, messages }: Budget): string => {
  const { failures, message: { messageId, topic }, session: { settings: { subscribe: { subscription } } } } = ticket
  return `${topic}: subscription ${subscription} takes no more messages, because ${messages} with ${bytes} bytes have failed or wait, ` +
    (delayed.messages > 0 ? `${delayed.messages} of them for their delivery time, ` : "") +
    `and the limits are ${maxWaitingMessages} and maxReceiveBytes (${maxBytes}). Message ${messageId} has failed ${failures} times, and ` +
    `holds up ${
      waitingBehind(ticket)
    }; mend the cause, or end its attempts with deadLetter: { maxRedeliverCount } or onFailure`
}
