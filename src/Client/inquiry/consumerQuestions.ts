/** The two requests with which a consumer asks the broker where it stands. */
import * as Effect from "effect/Effect"
import { entryFromProto, type EntryId, fromProto, type MessageId } from "../../MessageId.ts"
import { CommandType } from "../../Protocol/frame.ts"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Connection } from "../connection/connection.ts"
import { type Answer, orUnknown } from "./answer.ts"

interface Subscribed {
  readonly topic: string
  readonly consumerId: number
  readonly partition?: number
}

/** The topic's last message, and the subscription's mark-delete position if the broker reports one. */
export interface Last {
  readonly last: MessageId
  readonly mark: EntryId | undefined
}

/** The broker's statistics of a consumer. */
export interface BrokerView {
  readonly permits: number
  /** The subscription's unacknowledged entries, delivered or not. */
  readonly backlog: number
  readonly unacknowledged: number
  /** Whether the broker has stopped delivering, because the consumer has too many unacknowledged messages. */
  readonly isBlocked: boolean
  /** The consumer's acknowledgements a second, in the broker's latest period of statistics. */
  readonly ackRate: number
}

export const lastOf = (connection: Connection, { consumerId, partition = -1, topic }: Subscribed): Answer<Last> =>
  connection.request("lastMessageIds", topic, (requestId) => ({
    type: CommandType.GET_LAST_MESSAGE_ID,
    getLastMessageId: { consumerId, requestId }
  })).pipe(
    Effect.map(({ getLastMessageIdResponse }) => {
      const { consumerMarkDeletePosition: mark, lastMessageId } = getLastMessageIdResponse!
      return { last: fromProto(lastMessageId, partition), mark: mark == null ? undefined : entryFromProto(mark) }
    }),
    orUnknown
  )

/**
 * For a consumer that the broker doesn't know, this request makes it close the shared connection (4.0.8 and 4.2.4). So ask just after
 * another answer for this consumer, unless a rare reconnect costs less than that answer.
 */
export const viewOf = (connection: Connection, { consumerId, topic }: Subscribed): Answer<BrokerView> =>
  connection.request("consumerStats", topic, (requestId) => ({
    type: CommandType.CONSUMER_STATS,
    consumerStats: { consumerId, requestId }
  })).pipe(
    Effect.map(({ consumerStatsResponse: stats }) => ({
      // Read the permits as a signed number: they are negative after a batch with more messages than permits.
      permits: stats!.availablePermits.low | 0,
      backlog: Uint64.toNumber(stats!.msgBacklog),
      unacknowledged: Uint64.toNumber(stats!.unackedMessages),
      isBlocked: stats!.blockedConsumerOnUnackedMsgs,
      ackRate: stats!.messageAckRate
    })),
    orUnknown
  )
