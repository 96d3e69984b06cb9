/**
 * Answers to what consumers send: SUBSCRIBE, FLOW, ACK, SEEK and the like.
 */
import { autoConsume } from "../../Client/schemas/schemas.ts"
import { fromPairs } from "../../internal/properties.ts"
import { CommandType } from "../../Protocol/frame.ts"
import type {
  CommandSubscribe,
  KeySharedMeta,
  Long,
  MessageIdData,
  U64Input
} from "../../Protocol/PulsarApiGenerated.js"
import { pulsar } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { ConsumerPlace } from "./broker.ts"
import type { Connection, Handler, Handlers } from "./connection.ts"
import { Consumer, subTypes } from "./consumer.ts"
import { type EntryLog, type Position, positionOf } from "./entryLog.ts"
import { type Refusal, refusal } from "./refusal.ts"
import { takesSchema } from "./requests.ts"
import { noRequest } from "./script.ts"
import type { KeyPolicy } from "./sharedDispatcher.ts"
import type { Topic } from "./topic.ts"

const validationErrors = Object.keys(pulsar.proto.CommandAck.ValidationError)

/** Encodes an unsigned 64-bit field, in which -1 is sent as 2^64-1. */
const u64 = (value: number): U64Input => value < 0 ? noRequest : value

/** The first index that a consumer can read at or after a position. */
const indexOf = (log: EntryLog, position: Position, readsCompacted: boolean): number =>
  readsCompacted && log.compacted !== undefined
    ? log.ceiling(position, true)
    : Math.max(log.first, log.ceiling(position))

/** Where a new subscription begins: the last index that counts as acknowledged. */
const startMark = (log: EntryLog, subscribe: CommandSubscribe, now: number): number => {
  const initial = subscribe.initialPosition === 1 ? log.first - 1 : log.end - 1
  if (subscribe.durable) {
    const rollback = Uint64.toNumber(subscribe.startMessageRollbackDurationSec)
    return rollback > 0 ? log.firstPublishedAt(now - rollback * 1000) - 1 : initial
  }
  if (subscribe.startMessageId == null) return initial
  const start = positionOf(subscribe.startMessageId)
  // A start message id can reach compacted entries that lie before the first stored ledger. The initial position `Earliest`
  // can't.
  const index = indexOf(log, start, subscribe.readCompacted)
  if (start.ledgerId < 0 || index < log.end) return index - 1
  // A start message id past the topic's end is ignored, and the initial position decides. The exception is the id of the very
  // next entry.
  const last = log.position(log.end - 1)
  return start.ledgerId === last.ledgerId && start.entryId === last.entryId + 1 ? log.end - 1 : initial
}

const keyPolicy = (meta: KeySharedMeta | null | undefined): KeyPolicy => ({
  sticky: meta?.keySharedMode === 1,
  allowOutOfOrder: meta?.allowOutOfOrderDelivery ?? false,
  buckets: meta?.keySharedMode === 1 && meta.entryBucketDispatch ? meta.hashRanges : undefined
})

/** Why a SUBSCRIBE is invalid in itself, regardless of other consumers. */
const misuse = (topic: Topic, subscribe: CommandSubscribe): Refusal | undefined => {
  const type = subTypes[subscribe.subType]
  if (subscribe.readCompacted && type !== "Exclusive" && type !== "Failover") {
    return refusal("NotAllowedError", "readCompacted only allowed on failover or exclusive subscriptions")
  }
  if (subscribe.readCompacted && !topic.isPersistent) {
    return refusal("NotAllowedError", "readCompacted only valid on persistent topics")
  }
  if (subscribe.metadata.reduce((sum, { key, value }) => sum + key.length + value.length, 0) > 1024) {
    return refusal("MetadataError", "metadata has a max size of 1024 bytes")
  }
  if (/^pulsar\.(?:repl|dedup$)/.test(subscribe.subscription)) {
    return refusal("ProducerBusy", "Subscription with reserved subscription name attempted")
  }
  if (subscribe.subscription === "") return refusal("ProducerBusy", "Empty subscription name")
  const present = topic.subscriptions.get(subscribe.subscription)
  if (present !== undefined && present.durable !== subscribe.durable) {
    const kind = present.durable ? "Durable" : "NonDurable"
    return refusal("NotAllowedError", `${kind} subscription with the same name already exists.`)
  }
  return undefined
}

/** Why a SUBSCRIBE conflicts with the consumers that are already connected. */
const conflict = (topic: Topic, subscribe: CommandSubscribe): Refusal | undefined => {
  const type = subTypes[subscribe.subType]
  const meta = subscribe.keySharedMeta
  const policy = keyPolicy(meta)
  const present = topic.subscriptions.get(subscribe.subscription)
  const misfit = present?.misfit(type, policy)
  if (misfit !== undefined) return refusal("ConsumerBusy", misfit)
  if (type !== "Key_Shared" || !policy.sticky) return undefined
  const ranges = meta?.hashRanges ?? []
  if (ranges.length === 0) return refusal("ConsumerAssignError", "Ranges for KeyShared policy must not be empty.")
  if (policy.buckets !== undefined) {
    const [ours, theirs] = [ranges, present?.consumers[0]?.ranges ?? ranges].map((all) =>
      all.map(({ end }) => end).join()
    )
    const coversAll = ranges.every(({ start }, i) => start === (ranges[i - 1]?.end ?? -1) + 1) &&
      ranges.at(-1)!.end === 0xffff
    return coversAll && ours === theirs
      ? undefined
      : refusal("ConsumerAssignError", "The ranges must be all buckets of the segment.")
  }
  for (const consumer of present?.consumers ?? []) {
    if (consumer.ranges.some((a) => ranges.some((b) => a.start <= b.end && b.start <= a.end))) {
      return refusal("ConsumerAssignError", `Range conflict with consumer ${consumer.id}`)
    }
  }
  return undefined
}

/**
 * Whether a topic has entries, producers, or consumers other than AUTO_CONSUME ones. Only a producer may register the
 * first schema of such a topic.
 */
const isInUse = (topic: Topic): boolean =>
  topic.log.end > 0 || topic.producers.size > 0 || topic.consumers.some(({ isAutoConsume }) => !isAutoConsume)

const onSubscribe: Handler = (connection, command) => {
  const subscribe = command.subscribe!
  const { requestId } = subscribe
  const id = Uint64.toNumber(subscribe.consumerId)
  const { broker } = connection
  if (connection.consumers.has(id)) return connection.sendSuccess(requestId)
  if (broker.sendAway(connection, "consumer", id, subscribe.topic)) return
  const topic = broker.topicFor(subscribe.topic, subscribe.forceTopicCreation)
  if ("_tag" in topic) return connection.sendError(requestId, topic.error, topic.message)
  if (!takesSchema(connection, subscribe.schema)) return
  const wrong = misuse(topic, subscribe) ??
    broker.cluster.schemas.admitConsumer(topic.name, subscribe.schema, isInUse(topic))
  if (wrong !== undefined) return connection.sendError(requestId, wrong.error, wrong.message)
  const creation = connection.begin(`consumer ${id}`)
  if (creation === undefined) {
    return connection.sendError(requestId, "ServiceNotReady", "Consumer is already present on the connection")
  }

  const type = subTypes[subscribe.subType] ?? "Exclusive"
  const add = (): void => {
    if (creation.isCancelled) return
    const refuse = ({ error, message }: Refusal) => {
      connection.creating.delete(`consumer ${id}`)
      connection.sendError(requestId, error, message)
    }
    const unfit = conflict(topic, subscribe)
    if (unfit !== undefined) return refuse(unfit)
    const holder = type === "Exclusive" ? topic.subscriptions.get(subscribe.subscription)?.consumers[0] : undefined
    if (holder !== undefined) {
      const busy = refusal("ConsumerBusy", "Exclusive consumer is already connected")
      return holder.link.checkLiveness((alive) => alive ? creation.isCancelled || refuse(busy) : add())
    }
    connection.creating.delete(`consumer ${id}`)
    const subscription = topic.subscription(
      subscribe.subscription,
      subscribe.durable,
      () => startMark(topic.log, subscribe, broker.now())
    )
    // From the earliest id, a broker reads the whole compacted topic, also with a cursor that a seek has left after it.
    const isFromEarliest = subscribe.startMessageId != null && positionOf(subscribe.startMessageId).ledgerId < 0
    if (
      isFromEarliest && subscribe.readCompacted && !subscribe.durable && topic.log.compacted !== undefined &&
      subscription.consumers.length === 0
    ) {
      const position = subscription.markPosition
      subscription.cursor.reset(startMark(topic.log, subscribe, broker.now()))
      subscription.markAlias = { index: subscription.cursor.mark, position }
    }
    if (
      topic.hasLostLastId && !subscribe.durable && subscribe.startMessageId == null && subscribe.initialPosition !== 1
    ) {
      subscription.markAlias = { index: topic.log.end - 1, position: topic.log.newest }
    }
    const consumer = new Consumer({
      link: connection,
      id,
      name: subscribe.consumerName,
      priority: subscribe.priorityLevel,
      isAutoConsume: subscribe.schema?.type === autoConsume.type,
      readsCompacted: subscribe.readCompacted,
      epoch: Object.hasOwn(subscribe, "consumerEpoch") ? Uint64.toNumber(subscribe.consumerEpoch) : undefined,
      metadata: fromPairs(subscribe.metadata),
      ranges: subscribe.keySharedMeta?.hashRanges ?? [],
      subscribedAt: connection.broker.now()
    })
    connection.consumers.set(id, { consumer, subscription, topic })
    subscription.add(consumer, type, keyPolicy(subscribe.keySharedMeta))
    connection.sendSuccess(requestId)
    connection.afterFlush(() => {
      consumer.subscribed = true
    })
  }
  add()
}

const onFlow: Handler = (connection, { flow }) => {
  const { consumerId, messagePermits } = flow!
  const id = Uint64.toNumber(consumerId)
  const place = connection.consumers.get(id)
  if (place === undefined) {
    if (connection.creating.has(`consumer ${id}`)) tooEarly(connection, id)
    return
  }
  if (messagePermits === 0) {
    return connection.hangUp("FlowOfZero", `FLOW of 0 permits for consumer ${id}`)
  }
  if (!place.consumer.subscribed) return tooEarly(connection, id)
  place.consumer.grant(messagePermits)
  place.subscription.dispatcher?.dispatch()
}

const tooEarly = (connection: Connection, id: number): void =>
  connection.violation("FlowBeforeSubscribed", `FLOW for consumer ${id} before its SUBSCRIBE was answered; it is lost`)

const onAck: Handler = (connection, { ack }) => {
  const { ackType, consumerId, messageId, requestId, validationError } = ack!
  // An ACK for an unknown consumer gets no response.
  const place = connection.consumers.get(Uint64.toNumber(consumerId))
  if (place === undefined) return
  place.consumer.ackRate.add(messageId.length, connection.broker.now())
  const error = Object.hasOwn(ack!, "validationError") ? validationErrors[validationError] : undefined
  const transaction = connection.broker.cluster.transactionOf(ack!, place.topic, place.subscription.name)
  const refused = transaction && place.subscription.acknowledgeIn(transaction, messageId)
  if (transaction === undefined) place.subscription.acknowledge(place.consumer, ackType === 1, messageId, error)
  if (Object.hasOwn(ack!, "requestId")) {
    connection.send({ type: CommandType.ACK_RESPONSE, ackResponse: { consumerId, requestId, ...refused } })
  }
}

/** Finds the consumer that a request names. If there is none, it sends an error response. */
const find = (connection: Connection, consumerId: Long, requestId: Long): ConsumerPlace | undefined => {
  const place = connection.consumers.get(Uint64.toNumber(consumerId))
  if (place === undefined) connection.sendError(requestId, "MetadataError", "Consumer not found")
  return place
}

const onSeek: Handler = (connection, { seek }) => {
  const { consumerId, messageId, messagePublishTime, requestId } = seek!
  const place = find(connection, consumerId, requestId)
  if (place === undefined) return
  const { isPersistent, log } = place.topic
  if (!isPersistent) return connection.sendSuccess(requestId)
  let index: number
  if (messageId != null) index = indexOf(log, positionOf(messageId), place.consumer.readsCompacted)
  else if (Object.hasOwn(seek!, "messagePublishTime")) index = log.firstPublishedAt(Uint64.toNumber(messagePublishTime))
  else {
    return connection.sendError(requestId, "MetadataError", "Message id and message publish time were not present")
  }
  const left = messageId != null && messageId.ackSet.length > 0 ? messageId.ackSet.map(Uint64.toBigInt) : undefined
  for (const { id, link } of place.subscription.moveTo(index, left)) {
    connection.broker.sayConsumerClosed(link, id)
  }
  connection.sendSuccess(requestId)
}

const onUnsubscribe: Handler = (connection, { unsubscribe }) => {
  const { consumerId, force, requestId } = unsubscribe!
  const place = find(connection, consumerId, requestId)
  if (place === undefined) return
  const { consumer, subscription, topic } = place
  const others = subscription.consumers.filter((other) => other !== consumer)
  if (others.length > 0 && !force) {
    const message = "Unconnected or shared consumer attempting to unsubscribe"
    return connection.sendError(requestId, "MetadataError", message)
  }
  for (const { id, link } of others) connection.broker.sayConsumerClosed(link, id)
  subscription.removeAll()
  topic.subscriptions.delete(subscription.name)
  connection.consumerClosed(consumer.id)
  connection.sendSuccess(requestId)
}

export const consuming: Handlers = {
  SUBSCRIBE: onSubscribe,
  FLOW: onFlow,
  ACK: onAck,
  SEEK: onSeek,
  UNSUBSCRIBE: onUnsubscribe,

  REDELIVER_UNACKNOWLEDGED_MESSAGES: (connection, { redeliverUnacknowledgedMessages: redeliver }) => {
    const place = connection.consumers.get(Uint64.toNumber(redeliver!.consumerId))
    if (place === undefined) return
    const { consumer, subscription, topic } = place
    if (Object.hasOwn(redeliver!, "consumerEpoch")) consumer.epoch = Uint64.toNumber(redeliver!.consumerEpoch)
    const indexes = (ids: ReadonlyArray<MessageIdData>) =>
      ids.map((id) => topic.log.find(positionOf(id))).filter((index) => index !== undefined)
    const ids = redeliver!.messageIds
    subscription.dispatcher?.redeliver(consumer, ids.length === 0 ? undefined : indexes(ids))
  },

  CLOSE_CONSUMER: (connection, { closeConsumer }) => {
    const { consumerId, requestId } = closeConsumer!
    const id = Uint64.toNumber(consumerId)
    connection.creating.get(`consumer ${id}`)?.cancel()
    const place = connection.consumers.get(id)
    connection.consumerClosed(id)
    connection.sendSuccess(requestId)
    if (place !== undefined) place.topic.removeConsumer(place.subscription, place.consumer)
  },

  GET_LAST_MESSAGE_ID: (connection, { getLastMessageId }) => {
    const { consumerId, requestId } = getLastMessageId!
    const place = find(connection, consumerId, requestId)
    if (place === undefined) return
    const { subscription, topic } = place
    if (!topic.isPersistent) {
      return connection.sendError(requestId, "UnknownError", "Failed to recover Transaction Buffer.")
    }
    const last = topic.firstLastMessage ?? topic.lastMessage(place.consumer.readsCompacted)
    if (topic.isSegment && connection.broker.cluster.options.transactionCoordinators > 0) topic.firstLastMessage = last
    const mark = subscription.markPosition
    connection.send({
      type: CommandType.GET_LAST_MESSAGE_ID_RESPONSE,
      getLastMessageIdResponse: {
        requestId,
        lastMessageId: {
          ledgerId: u64(last.ledgerId),
          entryId: u64(last.entryId),
          partition: topic.partition,
          batchIndex: last.batchIndex
        },
        consumerMarkDeletePosition: { ledgerId: u64(mark.ledgerId), entryId: u64(mark.entryId) }
      }
    })
  },

  CONSUMER_STATS: (connection, { consumerStats }) => {
    const { consumerId, requestId } = consumerStats!
    const place = connection.consumers.get(Uint64.toNumber(consumerId))
    if (place === undefined) return
    const { consumer, subscription, topic } = place
    connection.send({
      type: CommandType.CONSUMER_STATS_RESPONSE,
      consumerStatsResponse: {
        requestId,
        consumerName: consumer.name,
        availablePermits: Math.max(0, consumer.permits),
        unackedMessages: consumer.unackedMessages,
        blockedConsumerOnUnackedMsgs: false,
        messageAckRate: consumer.ackRate.at(connection.broker.now()),
        type: subscription.dispatcher?.type ?? "Exclusive",
        msgBacklog: subscription.cursor.backlog(topic.log.end)
      }
    })
  }
}
