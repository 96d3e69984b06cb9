/**
 * A short-lived non-durable subscription at one position. It answers questions for which the protocol has no request:
 * whether a topic is terminated, whether the broker can deliver the next entry at all, and whether it has a certain entry.
 */
import type * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import { randomUUID } from "node:crypto"
import type { Connection } from "../../../Client/connection.ts"
import type { ConsumerHandler } from "../../../Client/handlers.ts"
import { Completion } from "../../../internal/completion.ts"
import { entryFromProto, type EntryId } from "../../../MessageId.ts"
import { CommandType, decodeEntry } from "../../../Protocol/frame.ts"
import { type MessageMetadata, pulsar } from "../../../Protocol/PulsarApiGenerated.js"
import * as TopicPosition from "../../position.ts"
import type { Settings } from "../../settings.ts"

export type Heard = EntryId | "endOfTopic" | "closed" | "nothing"

interface Options {
  readonly consumerId: number
  /** A word that becomes part of the temporary subscription's name, so that operators can tell what it is for. */
  readonly purpose: string
  /** The entry at which the temporary subscription starts. By default the topic's end. */
  readonly from?: EntryId
  readonly listenFor: Duration.Input
  readonly readCompacted?: boolean
  /** Reads on until this entry, or the end of a terminated topic. By default the first entry is the answer. */
  readonly until?: (metadata: MessageMetadata) => boolean
}

export const probe = Effect.fnUntraced(
  function*(connection: Connection, { subscribe, topic }: Settings, options: Options) {
    const { consumerId, from, listenFor, purpose, readCompacted, until } = options
    const answer = new Completion<Heard>()
    const hear = (heard: Heard) => () => answer.resolve(Effect.succeed(heard))
    const grant = (messagePermits: number) =>
      connection.send({ type: CommandType.FLOW, flow: { consumerId, messagePermits } })
    const listener: ConsumerHandler = {
      reader: {
        onMessage: ({ messageId }, body) => {
          const decoded = until && decodeEntry(body)
          // An unreadable entry may be the one.
          if (decoded?._tag !== "Success" || until!(decoded.success.metadata)) return hear(entryFromProto(messageId))()
          // The broker announces the end when everything is acknowledged.
          const ack = { consumerId, ackType: pulsar.proto.CommandAck.AckType.Cumulative, messageId: [messageId] }
          connection.send({ type: CommandType.ACK, ack })
          grant(Math.max(1, decoded.success.metadata.numMessagesInBatch))
        }
      },
      buffer: { onReadEnd: () => {} },
      onEndOfTopic: hear("endOfTopic"),
      onActiveChange: () => {},
      onClosed: hear("closed"),
      onMigrated: hear("closed"),
      onConnectionLost: hear("closed")
    }
    yield* Effect.acquireRelease(
      Effect.sync(() => connection.handlers.addConsumer(consumerId, listener)),
      () =>
        Effect.sync(() => {
          connection.handlers.removeConsumer(consumerId, listener)
          connection.send({
            type: CommandType.CLOSE_CONSUMER,
            closeConsumer: { consumerId, requestId: connection.takeRequestId() }
          })
        })
    )
    yield* connection.request("subscribe", topic, (requestId) => ({
      type: CommandType.SUBSCRIBE,
      subscribe: {
        topic,
        // Begin the name with the consumer's subscription name: a role may be authorized only for names with that prefix.
        subscription: `${subscribe.subscription}-${purpose}-${randomUUID().slice(0, 8)}`,
        subType: pulsar.proto.CommandSubscribe.SubType.Exclusive,
        durable: false,
        forceTopicCreation: false,
        readCompacted,
        consumerId,
        requestId,
        ...(from && { startMessageId: TopicPosition.toStart(from) })
      }
    }))
    grant(until === undefined ? 1 : 100)
    return yield* Effect.timeoutOrElse(answer.await, {
      duration: listenFor,
      orElse: () => Effect.succeed<Heard>("nothing")
    })
  },
  Effect.scoped
)
