/**
 * The paths below `subscription/` of TestBroker's admin API.
 */
import * as Result from "effect/Result"
import { fromPairs } from "../../../internal/properties.ts"
import * as Compression from "../../../Protocol/compression.ts"
import * as Uint64 from "../../../Protocol/uint64.ts"
import type { Consumer } from "../consumer.ts"
import type { Entry, Position } from "../entryLog.ts"
import { storedEntry } from "../inspect.ts"
import type { Topic } from "../topic.ts"
import { type AdminRequest, decodeAgain, isForced, refuse, unsupported } from "./request.ts"
import { backlogOf } from "./stats.ts"

export const peekAt = (entry: Entry): Response => {
  const { metadata, payload } = storedEntry(entry)
  const has = (field: keyof typeof metadata) => Object.hasOwn(metadata, field)
  const isEncrypted = metadata.encryptionKeys.length > 0
  const headers = Object.entries({
    "message-id": `${entry.ledgerId}:${entry.entryId}`,
    property: JSON.stringify(fromPairs(metadata.properties)),
    "publish-time": new Date(Uint64.toNumber(metadata.publishTime)).toJSON(),
    "event-time": new Date(Uint64.toNumber(metadata.eventTime)).toJSON(),
    "null-value": metadata.nullValue,
    "is-encrypted": isEncrypted,
    ...(has("partitionKey") && { "partition-key": metadata.partitionKey }),
    ...(has("numMessagesInBatch") && { "num-batch-message": metadata.numMessagesInBatch }),
    ...(has("chunkId") &&
      { uuid: metadata.uuid, "chunk-id": metadata.chunkId, "num-chunks-from-msg": metadata.numChunksFromMsg })
  }).map(([name, value]): [string, string] => [`x-pulsar-${name}`, String(value).replace(/[^ -~\xa0-\xff]/g, " ")])
  const { compression, uncompressedSize } = metadata
  const body = isEncrypted || metadata.numChunksFromMsg > 1
    ? payload
    : Result.getOrElse(Compression.decompress(compression, payload, uncompressedSize, uncompressedSize), () => payload)
  return new Response(new Uint8Array(body), { headers })
}

const indexOf = ({ log }: Topic, position: Position): number => Math.max(log.first, log.ceiling(position))

export const answerSubscription = (
  request: AdminRequest,
  topics: ReadonlyArray<Topic>,
  [segment, verb = "", argument]: ReadonlyArray<string>
): unknown => {
  const { body, broker, method } = request
  const name = decodeAgain(segment)
  const all = topics.flatMap((topic) => {
    const subscription = topic.subscriptions.get(name)
    return subscription === undefined ? [] : [{ topic, subscription }]
  })
  if (method === "PUT") {
    if (all.length === topics.length) refuse(409, "Subscription already exists for topic")
    return topics.forEach((topic) =>
      topic.subscription(name, true, () => (body === undefined ? topic.log.end : indexOf(topic, body as Position)) - 1)
    )
  }
  if (all.length === 0) refuse(404, `Subscription ${name} not found`)

  const disconnect = (consumers: ReadonlyArray<Consumer>) => {
    for (const { id, link } of consumers) broker.sayConsumerClosed(link, id)
  }
  const acknowledge = (isChosen: (entry: Entry, nth: number) => boolean) => {
    for (const { subscription, topic } of all) {
      for (const index of backlogOf(topic, subscription).filter((index, nth) => isChosen(topic.log.at(index), nth))) {
        if (subscription.cursor.ack(index)) subscription.dispatcher?.acked(index)
      }
    }
  }
  const number = Number(argument)
  switch (`${method} ${verb}`) {
    case "DELETE ":
      if (!isForced(request) && all.some(({ subscription }) => subscription.consumers.length > 0)) {
        refuse(412, "Subscription has active connected consumers")
      }
      return all.forEach(({ subscription, topic }) => {
        topic.subscriptions.delete(name)
        disconnect(subscription.removeAll())
      })
    case "POST skip":
      return acknowledge((_, nth) => nth < number)
    case "POST skip_all":
      return acknowledge(() => true)
    case "POST expireMessages":
      if (argument === undefined) return acknowledge(({ index }) => index <= indexOf(topics[0], body as Position))
      return acknowledge(({ metadata }) => Uint64.toNumber(metadata.publishTime) + number * 1000 < broker.now())
    case "POST resetcursor":
      return all.forEach(({ subscription, topic }) => {
        const index = body === undefined ? topic.log.firstPublishedAt(number) : indexOf(topic, body as Position)
        disconnect(subscription.moveTo(index, undefined))
      })
    case "POST analyzeBacklog": {
      const [{ subscription, topic }] = all
      const from = body === undefined ? 0 : indexOf(topic, body as Position)
      const entries = backlogOf(topic, subscription).filter((index) => index >= from).map((index) =>
        topic.log.at(index)
      )
      return { entries: entries.length, messages: entries.reduce((sum, { messages }) => sum + messages, 0) }
    }
    case "GET position": {
      const [{ subscription, topic }] = all
      return peekAt(topic.log.at(backlogOf(topic, subscription)[number - 1] ?? refuse(404, "Message not found")))
    }
    default:
      return unsupported()
  }
}
