/** What the watch and its checks know of each other. Types only. */
import type * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import type { Answer } from "../../../Client/inquiry/answer.ts"
import type { BrokerView, Last } from "../../../Client/inquiry/consumerQuestions.ts"
import type { EntryId } from "../../../MessageId.ts"
import type { AckSender } from "../acknowledging/ackSender.ts"
import type { ChunkReceiver } from "../chunks/chunkReceiver.ts"
import type { SharedChunks } from "../chunks/sharedChunks.ts"
import type { Found, StoredChunks } from "../chunks/storedChunks.ts"
import type { SessionBuffer } from "../flow/sessionBuffer.ts"
import type { Redelivery } from "../redelivering/redelivery.ts"
import type { ReadingPauses } from "./readingPauses.ts"

/** All that the watch uses of its session, beyond the core. */
export interface WatchDeps {
  readonly ackSender: AckSender
  readonly buffer: SessionBuffer
  readonly chunks: ChunkReceiver
  readonly redelivery: Redelivery
  readonly shared: SharedChunks | undefined
  readonly stored: StoredChunks
  /** Subscribes again. Without a proof, nothing warns. */
  readonly onTopicClosed: (isProven: boolean) => void
  /** Called when an entry follows the extra permit of a passive consumer. */
  readonly onEntryWhilePassive: () => void
  /** Called at each check that finds no backlog, until an entry arrives. */
  readonly onNothingToReceive: () => void
  /** Treats an entry as if the broker had delivered it, and waits until it is decrypted. */
  readonly onRescued: (found: Found, redeliveryCount: number) => Effect.Effect<void>
}

export type CheckDeps = WatchDeps & { readonly watch: Watching }

/** `"unchanged"` is a backlog whose positions have stood for long. The statistics were not asked then, and a check leaves it at that. */
export type CalmLast = Last | "empty" | "unchanged"

/** The broker is asked at the first use of an answer, once for all checks that are due together. */
export interface Sight {
  readonly connection: Connection
  /** Whether this is the look of a minute, at which all calm checks are due. */
  readonly isMinute: boolean
  /** The broker reads an entry for this answer, and none for `view`. */
  readonly last: Answer<Last>
  readonly view: Answer<BrokerView>
  /** For a check that suspects nothing. It costs one question, or two if the backlog has changed. Its positions may be minutes old. */
  readonly calmLast: Answer<CalmLast>
}

export interface Check {
  /** Succeeds with the milliseconds until the next look, if one is needed. It is interrupted when the subscribe ends. */
  look(sight: Sight): Effect.Effect<number | undefined>
}

export interface Watching {
  /** The furthest entry that has arrived since the subscribe. */
  readonly furthest: EntryId | undefined
  /** Counts the arrived entries. */
  readonly arrivals: number
  /** Counts those that were neither redelivered nor delayed. */
  readonly freshArrivals: number
  readonly pauses: ReadingPauses
  /** Whether `idleChecks: false` keeps this session from asking the broker while nothing arrives. */
  readonly isQuiet: boolean
  /** Whether a chunk has ever arrived. */
  readonly hasSeenChunk: boolean
  /** Whether a chunk has arrived, or an option shows that some will. */
  readonly expectsChunks: boolean
  /** The time to the look of the next minute. */
  readonly untilMinute: number
  /** Whether nothing has arrived for a minute, and the latest check has found no backlog. */
  readonly isLongEmpty: boolean
  /** Whether the rescue is on, on a subscription and a broker that can withhold a message. */
  readonly rescues: boolean
  /** Whether the broker has stopped at its limit of unacknowledged messages. */
  readonly isBlocked: boolean
  /** The uuid of the message whose chunks a rescue is reading. */
  readonly rescuing: string | undefined
  /** Whether this consumer may have the oldest message, or will soon rescue it. The broker counts none that is rescued, or acknowledged in a transaction. */
  readonly hasOldest: boolean
  /** The uuids of this consumer's unfinished messages that must not expire: their next chunk is stored, or they are skipped. */
  readonly withheld: ReadonlyArray<string>
  /** Whether all received messages are acknowledged, as far as these answers show. */
  holdsNothing(mark: EntryId | undefined, view: BrokerView | undefined): boolean
  /** Plans a look, unless an earlier one is planned. */
  lookIn(check: Check, millis: number): void
}
