/** How a reader of classic topics takes a checkpoint, and goes to one. `segments/` does that on a scalable topic. */
import * as Effect from "effect/Effect"
import * as Checkpoint from "../Checkpoint.ts"
import type { Part } from "../Client/parts.ts"
import { type Destination, LedgerStart, shortestAfter } from "../Consumer/position.ts"
import type { ConsumerSession } from "../Consumer/session/interfaces.ts"
import * as MessageId from "../MessageId.ts"
import { isEnd } from "../MessageId/entryOrder.ts"
import * as PulsarError from "../PulsarError.ts"
import * as TopicName from "../TopicName.ts"
import { cursorOf } from "./readerCursor.ts"

/** A name in a checkpoint may come from anybody, so an error shows it cut and quoted. */
const shown = (name: string): string => JSON.stringify(name.slice(0, 300))

const unfitUnless = ({ partitions }: Checkpoint.Checkpoint, isRead: (name: string) => boolean, advice: string) => {
  if (partitions === undefined) return "the checkpoint is one of a scalable topic, and this topic is a classic one"
  const foreign = partitions.keys().find((name) => !isRead(name))
  return foreign === undefined
    ? undefined
    : `the checkpoint has a position on ${shown(foreign)}, which this reader doesn't read; ${advice}`
}

/** The error text if a checkpoint is not of the topics that a reader names. It needs no answer of a broker. */
export const unfitForTopics = (checkpoint: Checkpoint.Checkpoint, named: ReadonlyArray<Part>): string | undefined => {
  const names = new Set(named.map(({ topic }) => topic))
  const isRead = (name: string) => names.has(name) || names.has(TopicName.baseOf(name))
  return unfitUnless(checkpoint, isRead, "use a checkpoint of the same topics, or another start")
}

/** The error text if a checkpoint has a partition that a reader lacks. */
export const unfitForPartitions = (
  checkpoint: Checkpoint.Checkpoint,
  own: ReadonlyArray<Pick<Part, "topic">>
): string | undefined => {
  const names = new Set(own.map(({ topic }) => topic))
  const advice = "if that partition is new, make a new reader, and otherwise choose another position"
  return unfitUnless(checkpoint, (name) => names.has(name), advice)
}

/** A partition that a checkpoint lacks is newer than it, so all its messages are unread. */
export const destinationOf = ({ partitions }: Checkpoint.Checkpoint): Destination => ({ topic }) => {
  const id = partitions?.get(topic) ?? MessageId.earliest
  return isEnd(id) || MessageId.isEntry(id) ? id : new LedgerStart(id.ledgerId, id.partition)
}

export const checkpointOf = (
  sessions: ReadonlyArray<ConsumerSession>,
  topic: string
): Effect.Effect<Checkpoint.Checkpoint, PulsarError.PulsarError> =>
  Effect.suspend(() => {
    const partitions = new Map<string, MessageId.MessageId>()
    for (const session of sessions) {
      const cursor = cursorOf(session)
      if (cursor === undefined) {
        const message = "a non-persistent topic stores no messages, so it has no checkpoint"
        return Effect.fail(PulsarError.invalidConfig("checkpoint", message, topic))
      }
      const after = cursor.resumesAfter ?? MessageId.earliest
      // A later reader at "latest" would skip what is sent meanwhile.
      if (MessageId.compareEntries(after, MessageId.latest) === 0) {
        const message = `the broker has not yet said where "latest" is; ask again when the seek has ended`
        return Effect.fail(PulsarError.make("checkpoint", new PulsarError.ServiceNotReadyError({ message }), topic))
      }
      partitions.set(session.settings.topic, shortestAfter(after))
    }
    return Effect.succeed(Checkpoint.ofPartitions(partitions))
  })
