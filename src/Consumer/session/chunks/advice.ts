/** The cures that the warnings about chunked messages name. */
import { type EntryId, keyOf } from "../../../MessageId.ts"
import type { Settings } from "../../settings.ts"

export const cureForUnfinished = (settings: Settings, head: EntryId): string =>
  "Its chunks stay in the backlog until its producer finishes it, or sends a later message. If that producer is gone, " +
  "set chunks.onIncomplete to \"deadLetter\", or remove them with: " +
  `effect-pulsar skip ${settings.baseTopic} --subscription ${settings.subscribe.subscription} --id ${
    keyOf(head)
  }:${settings.partition}`

export const cureForWithheld = ({ topic }: Settings): string =>
  "Another consumer may be handling it, or have nacked it. But if a consumer has just gone, the broker keeps the message for it; " +
  `let the consumers take it with chunks.rescueAfter, or free it with: effect-pulsar unload ${topic}`
