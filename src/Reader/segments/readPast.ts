/** A further sign that a reader has reached a segment's last message. */
import * as TopicPosition from "../../Consumer/position.ts"
import type { ConsumerSession } from "../../Consumer/session/interfaces.ts"
import type { EntryId } from "../../MessageId.ts"
import { isBefore, isEnd } from "../../MessageId/entryOrder.ts"
import type { ReaderPosition } from "../readerPosition.ts"

/** Whether a reader of a segment has read a message after this entry. */
export const hasReadPast = ({ reader, settings }: ConsumerSession, last: EntryId): boolean => {
  const { read } = (reader as ReaderPosition).cursor
  return settings.segment >= 0 && read !== undefined && !isEnd(read) && isBefore(last, TopicPosition.entryAfter(read))
}
