/**
 * A short-lived non-durable subscription at one position. It answers questions for which the protocol has no request:
 * whether a topic is terminated, whether the broker can deliver the next entry at all, and which entry that is.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { constVoid } from "effect/Function"
import { subscribeBriefly } from "../../../Client/briefSubscription.ts"
import type { Connection } from "../../../Client/connection.ts"
import type { ConsumerHandler } from "../../../Client/handlers.ts"
import { Completion } from "../../../internal/completion.ts"
import { entryFromProto, type EntryId } from "../../../MessageId.ts"
import { CommandType, decodeEntry } from "../../../Protocol/frame.ts"
import * as Uint64 from "../../../Protocol/uint64.ts"
import * as TopicPosition from "../../position.ts"

interface HeardEntry extends EntryId {
  readonly messages: number
  /** Infinity for a damaged entry. */
  readonly publishTime: number
}

export type Heard = HeardEntry | "endOfTopic" | "closed" | "nothing"

/** The temporary subscription's name begins with this one's, because a role may be authorized only for names with that prefix. */
export interface Subject {
  readonly topic: string
  readonly subscribe: { readonly subscription: string }
}

interface Options {
  readonly consumerId: number
  /** A word that becomes part of the temporary subscription's name, so that operators can tell what it is for. */
  readonly purpose: string
  /** The mark-delete position after which the temporary subscription starts. By default the topic's end. */
  readonly after?: EntryId | undefined
  readonly listenFor: Duration.Input
  readonly readCompacted?: boolean | undefined
}

export const deaf: ConsumerHandler = {
  reader: { onMessage: constVoid },
  buffer: { onReadEnd: constVoid },
  onEndOfTopic: constVoid,
  onActiveChange: constVoid,
  onClosed: constVoid,
  onMigrated: constVoid,
  onConnectionLost: constVoid
}

/** Subscribes until the scope closes. */
export const subscribeFor = (
  connection: Connection,
  { subscribe, topic }: Subject,
  { after, consumerId, purpose, readCompacted }: Omit<Options, "listenFor">,
  listener: ConsumerHandler
) =>
  subscribeBriefly(connection, {
    topic,
    consumerId,
    readCompacted,
    prefix: `${subscribe.subscription}-${purpose}`,
    ...(after &&
      { startMessageId: TopicPosition.toStart(TopicPosition.next(after)) })
  }, listener)

export const probe = Effect.fnUntraced(
  function*(connection: Connection, settings: Subject, options: Options) {
    const { consumerId, listenFor } = options
    const answer = new Completion<Heard>()
    const hear = (heard: Heard) => () => answer.resolve(Effect.succeed(heard))
    const listener: ConsumerHandler = {
      ...deaf,
      reader: {
        onMessage: ({ messageId }, body) => {
          const entry = decodeEntry(body, false)
          const metadata = entry._tag === "Success" ? entry.success.metadata : undefined
          const publishTime = metadata === undefined ? Infinity : Uint64.toNumber(metadata.publishTime)
          hear({ ...entryFromProto(messageId), messages: metadata?.numMessagesInBatch ?? 1, publishTime })()
        }
      },
      onEndOfTopic: hear("endOfTopic"),
      onClosed: hear("closed"),
      onMigrated: hear("closed"),
      onConnectionLost: hear("closed")
    }
    yield* subscribeFor(connection, settings, options, listener)
    connection.send({ type: CommandType.FLOW, flow: { consumerId, messagePermits: 1 } })
    return yield* Effect.timeoutOrElse(answer.await, {
      duration: listenFor,
      orElse: () => Effect.succeed<Heard>("nothing")
    })
  },
  Effect.scoped
)
