/** A time in which the mark-delete position stands still, and the reading of the topic from there. */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { BrokerView } from "../../../Client/inquiry/consumerQuestions.ts"
import type { EntryId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { maxEntriesOfRead } from "../flow/permits.ts"
import { SessionComponent } from "../sessionComponent.ts"
import { BacklogStart } from "./backlogStart.ts"
import type { Watching } from "./check.ts"
import { type Deps as TakeoverDeps, Takeover } from "./takeover.ts"
import type { Trace } from "./trace.ts"

export interface Deps extends TakeoverDeps {
  readonly watch: Watching
}

/** What one look has learnt from the broker. */
export interface Scene {
  readonly connection: Connection
  readonly last: EntryId
  readonly view: BrokerView
  /** Whether nothing has arrived since the look before, although the topic has later entries. */
  readonly isSilent: boolean
}

/** How much every consumer reads on a mere suspicion, and how much past a tail that goes on. */
const maxBytes = { onSuspicion: 16 * 1024 * 1024, pastTail: 1024 * 1024 * 1024 }
/** How far a starved consumer searches. A delayed or failing message can lie long before the chunks that block the subscription. */
const maxSearch = { bytes: 256 * 1024 * 1024, entries: 100_000 }
/** The pause after the broker has failed to deliver even the first entry. `silence.ts` warns of that. */
const unreadableMillis = 300_000

/** The time at which a standstill began, and the positions then. */
export interface Beginning {
  readonly since: number
  readonly mark: EntryId
  readonly last: EntryId
}

export class Standstill extends SessionComponent<Deps & { readonly beginning: Beginning }> {
  readonly beginning = this.deps.beginning
  readonly mark = this.beginning.mark
  readonly since = this.beginning.since
  /** The furthest entry that this consumer had got at the beginning. */
  readonly furthest = this.deps.watch.furthest
  readonly reading = new BacklogStart(this.mark)
  readonly takeover = new Takeover(this.deps, this.deps)
  /** The topic's last entry at the beginning, or when the oldest message last grew. */
  topicEnd = { last: this.beginning.last, at: this.since }
  /** Whether another consumer reads the rest of the oldest message. */
  isReadByPeer = false
  isOver = false
  private unreadableUntil = -Infinity

  get mayRead(): boolean {
    return !this.takeover.isRunning && this.deps.stored.isAvailable &&
      this.deps.timers.now >= this.unreadableUntil
  }

  /** A rescued message that keeps failing may never make way. */
  get maySearch(): boolean {
    return this.mayRead || (this.takeover.redeliveries > 0 && this.deps.stored.isAvailable)
  }

  get isSearchSpent(): boolean {
    const { bytes, entries } = this.reading.sinceTail
    return bytes >= maxSearch.bytes || entries >= maxSearch.entries
  }

  /**
   * Reads as far as a cause may lie. The oldest message is followed to its end if `isSuspect`, and `searches` goes on beyond it. A long
   * reading needs the lock.
   */
  read({ connection, isSilent, last }: Scene, isSuspect: (oldest: Trace) => boolean, searches = false): Answer<void> {
    const { deps: { chunks, stored, timers }, reading, reading: { sinceTail }, takeover } = this
    const heldTails = chunks.held.filter((one) => one.chunks[0]?.chunkId > 0).map(({ entries }) => entries.at(-1)!)
    const hasLead = () =>
      (searches && !this.isSearchSpent) || (reading.oldest?.kindAt(last) === "unread" && isSuspect(reading.oldest))
    const followsTail = () => reading.hasOpenTail || heldTails.some((end) => isBefore(reading.reached, end))
    const wantsMore = () => {
      if (reading.first === undefined || (sinceTail.bytes < maxBytes.pastTail && followsTail())) return true
      if (sinceTail.bytes >= maxBytes.onSuspicion) return takeover.hasLock && hasLead()
      return hasLead() || (isSilent && sinceTail.entries < maxEntriesOfRead)
    }
    return Effect.gen({ self: this }, function*() {
      this.isReadByPeer = false
      while (isBefore(reading.reached, last)) {
        if (!wantsMore()) {
          const lock = hasLead() ? yield* takeover.lock(connection, reading.first!.entry) : undefined
          this.isReadByPeer = lock === "busy"
          if (lock !== "locked") return
        }
        reading.reached = yield* stored.scan(reading.reached, last, (entry) => {
          reading.visit(entry)
          return !wantsMore()
        })
        if (reading.oldest !== undefined) reading.oldest.reached = reading.reached
      }
    }).pipe(Effect.tapError(() =>
      Effect.sync(() => {
        if (reading.first === undefined) this.unreadableUntil = timers.now + unreadableMillis
      })
    ))
  }

  /** Reads on past the oldest message. A search must not keep the lock from a consumer that would rescue that one. */
  search(scene: Scene): Answer<void> {
    return Effect.ensuring(
      this.read(scene, () => false, true),
      Effect.sync(() => this.takeover.isRunning || this.takeover.unlock())
    )
  }

  /** An orphan may stay for ever, so its lock lasts only for a reading. That of a whole message spares the other consumers theirs. */
  unlockIfIdle(): void {
    if (!this.takeover.isRunning && this.reading.oldest?.hasLastChunk !== true) this.takeover.unlock()
  }

  end(): void {
    this.isOver = true
    this.takeover.end()
  }
}
