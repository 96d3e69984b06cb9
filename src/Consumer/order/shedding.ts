/** Lets the large messages of held keys give up their payloads when the budget's bytes are used up. `Budget` chooses them. */
import type { Budget } from "../budget.ts"
import { canShed, shed } from "../messages/shedPayload.ts"
import type { Places, QueueDeps } from "./places.ts"
import type { Ticket } from "./ticket.ts"

interface Deps extends Pick<QueueDeps, "endDecoding"> {
  readonly budget: Budget
  readonly places: Places
}

export class Shedding {
  /** Whether large messages may shed their payloads in a moment, when the broker has allowed a second reading. */
  awaitsTrial = false
  private readonly deps: Deps

  constructor(deps: Deps) {
    this.deps = deps
  }

  /** Behind a key that is only busy, a full budget is the right backpressure. Shedding would read a healthy backlog twice. */
  shed(ticket: Ticket): void {
    const { endDecoding, places } = this.deps
    if (!places.held.has(ticket.lane?.first ?? ticket) || !canShed(ticket.message)) return
    const trial = ticket.session.sheddingTrial.ask(ticket.message.received, this.onTrialEnded)
    this.awaitsTrial ||= trial === "running"
    if (trial !== "passed") return
    endDecoding(ticket.message, false)
    ticket.message = shed(ticket.message)
    places.keep(ticket)
  }

  private readonly onTrialEnded = (): void => {
    this.awaitsTrial = false
    this.deps.budget.makeRoom()
    // A loop that finds a partition full all the same reports that now.
    for (const { part } of this.deps.places.held) part.queue.resume()
    this.deps.places.wake()
  }
}
