/**
 * Takes one message from the topic, because the broker gives it to no consumer. Its entries go the way of all others, and are
 * acknowledged by their ids. The broker ignores a request to redeliver them, so this class reads them again.
 *
 * A temporary Exclusive subscription, named after the message, is the lock that keeps the other consumers from doing the same.
 */
import * as Effect from "effect/Effect"
import type { Connection } from "../../../Client/connection/connection.ts"
import { isTopicFull } from "../../../Client/connection/serverError.ts"
import { lockOf, subscribeTemporarily } from "../../../Client/inquiry/temporarySubscription.ts"
import { Completion } from "../../../internal/completion.ts"
import { compareEntries, type EntryId, keyOf } from "../../../MessageId.ts"
import type { StoredChunk } from "../../messages/storedChunk.ts"
import type { ChunkReceiver } from "../chunks/chunkReceiver.ts"
import type { Found, StoredChunks } from "../chunks/storedChunks.ts"
import { SessionComponent } from "../sessionComponent.ts"

export interface Deps {
  readonly chunks: ChunkReceiver
  readonly stored: StoredChunks
  /** Treats an entry as if the broker had delivered it, and waits until it is decrypted. */
  readonly adopt: (found: Found, redeliveryCount: number) => Effect.Effect<void>
}

export interface Taken {
  readonly entries: ReadonlyArray<StoredChunk>
  readonly verdict: "rescue" | "dead" | "expired"
}

export class Takeover extends SessionComponent<Deps> {
  hasLock = false
  taken: Taken | undefined
  private deliveries = 0
  private readonly ended = new Completion()

  /** Tries to get the lock, until `end`. Consumers that can rescue don't wait for one that can't. */
  lock(connection: Connection, entry: EntryId): Effect.Effect<"locked" | "busy" | "unknown"> {
    if (this.hasLock) return Effect.succeed("locked")
    const { subscription, timers } = this.deps
    const place = lockOf(this.settings.rescueMillis === undefined ? "probe" : "rescue", keyOf(entry))
    const answer = new Completion<"locked" | "busy" | "unknown">()
    timers.runUntilStopped(
      Effect.scoped(Effect.matchEffect(subscribeTemporarily(subscription.askerOn(connection), place), {
        onFailure: ({ error }) =>
          Effect.sync(() =>
            answer.resolve(
              Effect.succeed(error.reason._tag === "BusyError" && !isTopicFull(error) ? "busy" : "unknown")
            )
          ),
        onSuccess: () => {
          this.hasLock = true
          answer.resolve(Effect.succeed("locked"))
          return this.ended.await
        }
      }))
    )
    return answer.await
  }

  take(taken: Taken): void {
    const { adopt, chunks, stored, timers } = this.deps
    const { entries, verdict } = this.taken = taken
    const count = this.deliveries++
    const read = Effect.map(stored.read(entries, 1, (_, found) => Effect.as(adopt(found, count), true)), (hasAll) => {
      if (!hasAll) this.taken = undefined
      else if (verdict !== "rescue") chunks.judge(entries[0].metadata, verdict)
    })
    timers.runUntilStopped(Effect.raceFirst(this.ended.await, read))
  }

  onRedeliveryRequested(entries: ReadonlyArray<EntryId>): void {
    const { taken } = this
    if (taken !== undefined && entries.some((entry) => compareEntries(entry, taken.entries[0].entry) === 0)) {
      this.take(taken)
    }
  }

  end(): void {
    this.ended.resolve(Effect.void)
  }
}
