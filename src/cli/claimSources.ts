/**
 * The store and the topics that the `claim` commands look at.
 */
import * as Flag from "effect/cli/Flag"
import * as Effect from "effect/Effect"
import * as FileSystem from "effect/FileSystem"
import * as FileSystemStore from "../ClaimCheck/fileSystemStore.ts"
import * as ClaimCheckStore from "../ClaimCheckStore.ts"
import type { Delivery } from "../Message.ts"
import { type MessageId } from "../MessageId.ts"
import * as Errors from "./errors.ts"
import { compactedOnly, type Look, openReader } from "./reading.ts"

export const store = Flag.String("store").pipe(
  Flag.withMetavar("DIR"),
  Flag.withDescription("The folder that holds the objects")
)

/** The store in a folder that is there: a mistyped one must not be made, and found empty. */
export const openStore = Effect.fnUntraced(function*(folder: string) {
  const fs = yield* FileSystem.FileSystem
  const info = yield* Effect.mapError(
    fs.stat(folder),
    (error) => Errors.failure(`can't read ${folder}: ${Errors.whyNot(error)}; check --store`, error)
  )
  if (info.type !== "Directory") return yield* Errors.failure(`${folder} is not a folder; check --store`)
  if (!(yield* Effect.orElseSucceed(fs.exists(FileSystemStore.markOf(folder)), () => false))) {
    return yield* Errors.failure(`${folder} is not a folder of claims; check --store`)
  }
  return ClaimCheckStore.make(yield* FileSystemStore.make({ folder }))
})

/** A topic that does not exist has no messages. A dead letter topic exists only after its first letter. */
export const openAt = (input: Look, start: "earliest" | MessageId) =>
  openReader(input, start, true).pipe(
    Effect.map((reader) => ({ stored: reader.deliveriesToEnd, compacted: compactedOnly(input) })),
    Effect.catchReason(
      "PulsarError",
      "TopicNotFoundError",
      () => Effect.as(Effect.logWarning(`${input.topic} does not exist`), undefined)
    )
  )

/** No consumer can get a message whose first chunk is deleted. */
export const isDeliverable = (message: Delivery<unknown>): boolean =>
  message._tag !== "Incomplete" || message.raw[0].chunkId === 0

export const requireReadable = (message: Delivery<unknown>) =>
  message._tag === "Undecodable"
    ? Effect.fail(
      Errors.failure(`${message.topic}: message ${message.messageId} cannot be read: ${message.error.message}`)
    )
    : Effect.void
