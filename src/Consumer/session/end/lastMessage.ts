/** A topic's last message, also where the broker has lost its id, as on a terminated topic that was loaded again. */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { Last } from "../../../Client/inquiry/consumerQuestions.ts"
import { findHiddenLast, readCompactedEntry, readEntry } from "../../../Client/inquiry/storedEntries.ts"
import { before, comparePositions, type EntryId, isEntry, MessageId } from "../../../MessageId.ts"
import { isBefore } from "../../../MessageId/entryOrder.ts"
import { endOfEntry } from "../../position.ts"
import type { Wanted } from "../interfaces.ts"
import { SessionComponent } from "../sessionComponent.ts"

interface Search {
  readonly epoch: number
  /** The last message that the broker named at that time. */
  readonly named: EntryId
  readonly hidden: EntryId | undefined
  read?: Effect.Success<ReturnType<typeof readCompactedEntry>> | undefined
}

/** How many markers and aborted messages the search for the last message passes. Each takes a temporary subscription. */
const maxMarkers = 8n

/** The least number of entries after a mark-delete position, up to the last one. */
const leastBetween = (mark: EntryId, last: EntryId): number =>
  !isEntry(last) || !isBefore(mark, last)
    ? 0
    : Number(last.entryId - (mark.ledgerId === last.ledgerId && isEntry(mark) ? mark.entryId : -1n))

export class LastMessage extends SessionComponent {
  /** A broker loses the last id only when it loads the topic, so the result of a search holds until the next subscribe, or another last id. */
  private search: Search | undefined

  /** Whether the last entry was found by a search, and may be one that never arrives. */
  get mayBeMarker(): boolean {
    return this.search?.hidden !== undefined && typeof this.search.read !== "object"
  }

  ask(connection: Connection, wanted: Wanted): Answer<Last> {
    return Effect.gen({ self: this }, function*() {
      const { position, position: { readsCompacted }, subscription } = this.deps
      const answer = yield* subscription.last(connection)
      const { last, mark } = answer
      if (this.search?.hidden !== undefined && comparePositions(this.search.named, last) !== 0) this.search = undefined
      if (mark === undefined || (isEntry(last) && !readsCompacted)) return answer
      const isExplained = Effect.map(
        subscription.view(connection),
        ({ backlog }) => backlog <= leastBetween(mark, last)
      )
      if (wanted === "unread" && !position.isCurrent(this.search?.epoch) && (yield* isExplained)) return answer
      const found = yield* Effect.catchIf(
        this.findHidden(connection, last, wanted),
        ({ isFinal }) => isFinal,
        ({ error }) =>
          Effect.sync(() =>
            this.warnOfDoubt(
              "whether the topic is terminated and has messages after the last one that the broker names",
              `it refuses a temporary subscription (${error.reason.message}); allow one more subscription and consumer`
            )
          )
      )
      return { last: found ?? last, mark }
    })
  }

  private findHidden(connection: Connection, named: EntryId, wanted: Wanted): Answer<MessageId | void> {
    return Effect.gen({ self: this }, function*() {
      const { position, position: { cursor, epoch, readsCompacted }, subscription } = this.deps
      const asker = subscription.askerOn(connection)
      if (this.search === undefined || !position.isCurrent(this.search.epoch)) {
        this.search = { epoch, named, hidden: yield* findHiddenLast(asker, named) }
      }
      const { search, search: { hidden } } = this
      if (hidden === undefined) return undefined
      // The broker names the last compacted message. If a later entry has arrived, compaction has stopped before that one.
      const mayBeRemoved = () => readsCompacted && (cursor.furthest === undefined || !isBefore(named, cursor.furthest))
      if (mayBeRemoved()) search.read ??= yield* readCompactedEntry(asker, hidden)
      if (search.read === "silent") {
        if (mayBeRemoved()) {
          return this.warnOfDoubt(
            "whether compaction has removed the last entries of this terminated topic",
            "it doesn't deliver them, so a read ends before them; to be certain, read without readCompacted"
          )
        }
        search.read = undefined
      }
      if (wanted === "unread") return endOfEntry(hidden, this.settings.partition)
      let [entry, read] = [hidden, search.read ??= yield* readEntry(asker, hidden)]
      while (read === "skipped" && entry.entryId > 0n && hidden.entryId - entry.entryId < maxMarkers) {
        entry = before(entry)
        if (!isBefore(named, entry)) return undefined
        read = yield* readEntry(asker, entry)
      }
      if (read === "skipped") {
        this.warnOfDoubt(
          "which message is the last of this terminated topic",
          "it ends with the markers or aborted messages of transactions; to find that message, read from an earlier time"
        )
      }
      const batchIndex = typeof read === "object" && read.messages > 1 ? read.messages - 1 : -1
      return new MessageId(entry.ledgerId, entry.entryId, this.settings.partition, batchIndex)
    })
  }
}
