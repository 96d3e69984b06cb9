/** What settling must know of a segment's message ids. The arguments are unchecked, so they may be no ids at all. */
import type { MessageId } from "../../MessageId.ts"
import type { ScalableTopic } from "./open.ts"

export const kindOfPart = (id: MessageId): string | undefined => id.segment >= 0 ? "segment" : undefined

export const cumulativeRefusal = (id: MessageId): string | undefined =>
  id?.segment >= 0
    ? "it would cover one segment of a scalable topic, and the others would hold back all later messages; use ackAll"
    : undefined

/** Whether the id's segment is finished. Its message is then acknowledged already, and has no session. */
export const isOfPastPart = (topics: Iterable<ScalableTopic>, id: MessageId, isTopic: (name: string) => boolean) =>
  id?.segment >= 0 && [...topics].some(({ segments }) => isTopic(segments.layout.topic) && segments.isPast(id.segment))
