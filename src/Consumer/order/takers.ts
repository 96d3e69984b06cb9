/** Counts the loops that take a consumer's messages. When the last one of a kind stops, its messages go back to the receiver queue. */
import type { Places } from "./places.ts"
import { aheadOfWorkers, type Ticket } from "./ticket.ts"

export class Takers {
  private ordered = 0
  private unordered = 0
  private readonly places: Places

  constructor(places: Places) {
    this.places = places
  }

  get count(): number {
    return this.ordered + this.unordered
  }

  get hasUnordered(): boolean {
    return this.unordered > 0
  }

  /** Whether a loop would take this ticket. */
  isWanted({ isGuest }: Ticket): boolean {
    return (isGuest ? this.unordered : this.ordered) > 0
  }

  /** Counts an ordered loop until the result is called. */
  joinOrdered(): () => void {
    this.ordered++
    return () => {
      this.ordered--
      this.dismissIfNoLoop()
    }
  }

  /** Also called when a stopped loop's last handler has ended, for the messages that had to keep their places until then. */
  dismissIfNoLoop(): void {
    if (this.ordered > 0) return
    const kept = [...this.places.kept]
    const ahead = aheadOfWorkers(kept)
    this.places.dismissWaiting(kept.filter((ticket) => !ticket.isGuest && !ahead.has(ticket)))
  }

  joinUnordered(): () => void {
    this.unordered++
    return () => {
      if (--this.unordered === 0) this.places.dismissWaiting([...this.places.kept].filter(({ isGuest }) => isGuest))
    }
  }
}
