/** Warns when failed messages have used up a partition's part of the budget, so that the consumer takes no more of its messages. */
import type { RunFork } from "../../internal/runFork.ts"
import { logWarning } from "../../Warnings/log.ts"
import { type Budget, maxWaitingMessages } from "../budget.ts"
import type { Timers } from "../timers.ts"
import type { Pauses } from "./pauses.ts"
import type { Shedding } from "./shedding.ts"
import type { StuckTopics } from "./stuckTopics.ts"
import type { Ticket } from "./ticket.ts"
import type { PartPlaces } from "./topicPlaces.ts"

/** Under a rate limit each success makes room for one more message, which fills the budget again. */
const quietMillis = 300_000

interface Deps {
  readonly budget: Budget
  readonly pauses: Pauses
  readonly shedding: Shedding
  readonly stuck: StuckTopics
  readonly timers: Timers
  readonly runFork: RunFork
}

const waitingBehind = ({ lane }: Ticket): number => (lane?.size ?? 1) - 1

export class HeldUpWarnings {
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  /** Called when a free worker passes a full partition over. Without a failure that is only backpressure. */
  onFull(part: PartPlaces<Ticket>): void {
    const { budget, pauses, runFork, shedding, stuck, timers } = this.deps
    const { held, queue, withWorkers } = part
    if (held.size === 0 || shedding.awaitsTrial) return
    stuck.note(part, queue.session.settings.baseTopic, "full", () => held.size > 0 && budget.isFull(queue))
    // While its handlers run, the partition still makes progress. An outage has its own warning.
    if (withWorkers > 0 || timers.now < part.quietUntil || pauses.tickets.hasLoggedOutage) return
    const reported = part.reported?.deref()
    if (reported !== undefined && held.has(reported)) return
    const worst = held.values().reduce((worst, one) => waitingBehind(one) > waitingBehind(worst) ? one : worst)
    part.reported = new WeakRef(worst)
    part.quietUntil = timers.now + quietMillis
    runFork(logWarning("consumer_held_up", worst.message.topic, textOf(worst, budget)))
  }
}

/** It names no key, because a key can be personal data. */
const textOf = (ticket: Ticket, { bytes, maxBytes }: Budget): string => {
  const { failures, message: { messageId, topic }, part: { queue }, session: { settings: { subscribe } } } = ticket
  const { delayedMessages, waitingBytes, waitingMessages } = queue
  return `${topic}: subscription ${subscribe.subscription} takes no more messages of it, because ${waitingMessages} with ` +
    `${waitingBytes} bytes have failed or wait, ` +
    (delayedMessages > 0 ? `beside ${delayedMessages} that wait for their delivery time, ` : "") +
    `and the limits are ${maxWaitingMessages} and a share of maxReceiveBytes (${maxBytes}, with ${bytes} in use). ` +
    `Message ${messageId} has failed ${failures} times, and holds up ${
      waitingBehind(ticket)
    }; mend the cause, or end its attempts ` +
    "with deadLetter: { maxRedeliverCount } or onFailure"
}
