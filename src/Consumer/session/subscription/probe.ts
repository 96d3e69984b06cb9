/**
 * A short-lived non-durable subscription at one position. It answers questions for which the protocol has no request:
 * where a segment ends, whether a topic is terminated, whether the broker can deliver the next entry at all, and which entry that is.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { constVoid } from "effect/Function"
import { subscribeBriefly } from "../../../Client/briefSubscription.ts"
import type { Connection } from "../../../Client/connection.ts"
import type { ConsumerHandler } from "../../../Client/handlers.ts"
import { Completion } from "../../../internal/completion.ts"
import { entryFromProto, type EntryId, fromProto } from "../../../MessageId.ts"
import { CommandType } from "../../../Protocol/frame.ts"
import * as TopicPosition from "../../position.ts"
import type { Settings } from "../../settings.ts"

export type Heard = EntryId | "endOfTopic" | "closed" | "nothing"

interface Options {
  readonly consumerId: number
  /** A word that becomes part of the temporary subscription's name, so that operators can tell what it is for. */
  readonly purpose: string
  /** The mark-delete position after which the temporary subscription starts. By default the topic's end. */
  readonly after?: EntryId
  readonly listenFor: Duration.Input
  readonly readCompacted?: boolean
}

const deaf: ConsumerHandler = {
  reader: { onMessage: constVoid },
  buffer: { onReadEnd: constVoid },
  onEndOfTopic: constVoid,
  onActiveChange: constVoid,
  onClosed: constVoid,
  onMigrated: constVoid,
  onConnectionLost: constVoid
}

/** Subscribes until the scope closes. */
const subscribeFor = (
  connection: Connection,
  { subscribe, topic }: Settings,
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
  function*(connection: Connection, settings: Settings, options: Options) {
    const { consumerId, listenFor } = options
    const answer = new Completion<Heard>()
    const hear = (heard: Heard) => () => answer.resolve(Effect.succeed(heard))
    const listener: ConsumerHandler = {
      ...deaf,
      reader: { onMessage: ({ messageId }) => hear(entryFromProto(messageId))() },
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

/**
 * The last stored entry, committed or not. With transactions on, Pulsar 5.0.1 gives as a segment's last id what it was when the segment
 * was loaded. The mark-delete position of a new subscription at the end is right.
 */
export const lastStored = Effect.fnUntraced(function*(connection: Connection, settings: Settings, consumerId: number) {
  yield* subscribeFor(connection, settings, { consumerId, purpose: "end" }, deaf)
  const { getLastMessageIdResponse: answer } = yield* connection.request(
    "lastMessageIds",
    settings.topic,
    (requestId) => ({
      type: CommandType.GET_LAST_MESSAGE_ID,
      getLastMessageId: { consumerId, requestId }
    })
  )
  return fromProto(answer!.consumerMarkDeletePosition ?? answer!.lastMessageId, -1, settings.segment)
}, Effect.scoped)
