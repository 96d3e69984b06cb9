/** Reads a stretch of a topic's stored entries with a temporary subscription, beside the consumer's own. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { Completion } from "../../internal/completion.ts"
import { tooLate } from "../../internal/withTimeLimit.ts"
import { entryFromProto, type EntryId } from "../../MessageId.ts"
import { isBefore } from "../../MessageId/entryOrder.ts"
import { decodeEntry, type Entry } from "../../Protocol/frame.ts"
import type { CommandMessage } from "../../Protocol/PulsarApiGenerated.js"
import { Unknown } from "./answer.ts"
import { type Asker, type Place, subscribeTemporarily } from "./temporarySubscription.ts"

export interface StoredEntry {
  readonly id: EntryId
  readonly command: CommandMessage
  /** Undefined if the entry is damaged. */
  readonly content: Entry | undefined
  readonly bytes: number
}

export interface Stretch extends Place {
  readonly from: EntryId
  /** The last entry to read. It must have been stored. */
  readonly until: EntryId
  /** The number of entries, if the caller knows it and wants them all. Otherwise the permits begin with one and double. */
  readonly count?: number
}

/** What may be in flight, and so is read in vain when the caller stops early. */
const ahead = { permits: 1000, bytes: 4 * 1024 * 1024 }
const listenMillis = 1000
const patienceMillis = 60_000

/**
 * Shows `visit` each entry, in order, until it returns true. Succeeds with the position up to which the topic is read. Entries that
 * are left out up to there are deleted, or are for no consumer, like markers and aborted messages.
 */
export const readEntries = Effect.fnUntraced(
  function*(asker: Asker, stretch: Stretch, visit: (stored: StoredEntry) => boolean) {
    const { count, from, until } = stretch
    const done = new Completion<EntryId, Unknown>()
    let latest: EntryId | undefined
    let window = count ?? 1
    let available = window
    const { acknowledgeUpTo, grant, last } = yield* subscribeTemporarily(asker, stretch, {
      onMessage: (command, body) => {
        if (done.isDone) return
        const id = latest = entryFromProto(command.messageId)
        const decoded = decodeEntry(body)
        const content = decoded._tag === "Success" ? decoded.success : undefined
        const [bytes, permits] = [body?.length ?? 1, Math.max(1, content?.metadata.numMessagesInBatch ?? 1)]
        available -= permits
        window = Math.min(window + permits, ahead.permits, Math.ceil(permits * ahead.bytes / bytes))
        if (isBefore(until, id)) return done.resolve(Effect.succeed(until))
        if (isBefore(id, from)) return
        if (visit({ id, command, content, bytes }) || !isBefore(id, until)) done.resolve(Effect.succeed(id))
      },
      onReadEnd: () => {
        if (done.isDone || available > (count === undefined ? window / 2 : 0)) return
        grant(window - available)
        available = window
      },
      onLost: (unknown) => done.resolve(Effect.fail(unknown))
    })
    grant(window)
    // The broker itself acknowledges what it leaves out, so the mark-delete position shows an end that no entry does.
    const passed = Effect.gen(function*() {
      for (let silence = 0; silence < patienceMillis;) {
        const before = latest
        if (latest !== undefined) acknowledgeUpTo(latest)
        // On a narrow link an answer can time out behind one entry. A lost connection ends the reading by itself.
        const isAnswered = yield* Effect.isSuccess(asker.connection.waitOnBroker(listenMillis))
        silence = isAnswered && latest === before ? silence + listenMillis : 0
        const mark = silence === 0 ? undefined : (yield* Effect.orElseSucceed(last, () => undefined))?.mark
        if (mark !== undefined && !isBefore(mark, until)) return until
      }
      return yield* Effect.fail(new Unknown(tooLate("read", Duration.millis(patienceMillis), asker.topic)))
    })
    return yield* Effect.raceFirst(done.await, passed)
  },
  Effect.scoped
)
