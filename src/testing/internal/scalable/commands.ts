/** Answers to the commands of scalable topics: layouts, membership, the topics of a namespace, and transaction coordinators. */
import { fromPairs } from "../../../internal/properties.ts"
import { CommandType } from "../../../Protocol/frame.ts"
import * as Uint64 from "../../../Protocol/uint64.ts"
import { parseTopic } from "../cluster.ts"
import type { Handlers } from "../connection.ts"
import { codeOf, type Refusal, refusal } from "../refusal.ts"
import { scalableNameOf } from "./segments.ts"

export const scalableCommands: Handlers = {
  // Like a real broker, it creates the topic even in a missing namespace, or beside a classic topic of its name.
  SCALABLE_TOPIC_LOOKUP: (connection, { scalableTopicLookup }) => {
    const { createIfMissing, sessionId, topic: asked } = scalableTopicLookup!
    const { cluster, serviceUrl: url, tlsServiceUrl: tlsUrl } = connection.broker
    const refuse = ({ error, message }: Refusal) =>
      connection.send({ type: CommandType.SCALABLE_TOPIC_UPDATE, scalableTopicUpdate: { sessionId, error, message } })
    const name = parseTopic(asked)?.full ?? ""
    if (!/^(?:topic|persistent):/.test(name)) return refuse(refusal("InvalidTopicName", `Invalid topic name: ${asked}`))
    const topic = scalableNameOf(name)
    if (name.startsWith("topic:") && !cluster.scalable.topics.has(topic)) {
      if (!createIfMissing || !cluster.allowsCreation(topic)) {
        return refuse(refusal("TopicNotFound", `Scalable topic not found: ${topic}`))
      }
      cluster.scalable.create(topic, 1)
    }
    cluster.scalable.watchLayout({ link: connection, id: Uint64.toNumber(sessionId), topic, urls: { url, tlsUrl } })
  },

  SCALABLE_TOPIC_CLOSE: (connection, { scalableTopicClose }) =>
    connection.broker.cluster.scalable.unwatchLayout(connection, Uint64.toNumber(scalableTopicClose!.sessionId)),

  SCALABLE_TOPIC_SUBSCRIBE: (connection, { scalableTopicSubscribe }) => {
    const { consumerId, consumerName, consumerType, requestId, subscription, topic } = scalableTopicSubscribe!
    const assignment = connection.broker.cluster.scalable.topics.get(topic)?.group(subscription)
      .join(consumerName, connection, Uint64.toNumber(consumerId), consumerType === 0)
    connection.send({
      type: CommandType.SCALABLE_TOPIC_SUBSCRIBE_RESPONSE,
      scalableTopicSubscribeResponse: assignment === undefined
        ? { requestId, error: codeOf("UnknownError"), message: `Failed to initialize controller for ${topic}` }
        : { requestId, assignment }
    })
  },

  SCALABLE_TOPIC_UNSUBSCRIBE: (connection, { scalableTopicUnsubscribe }) => {
    const { consumerId, requestId } = scalableTopicUnsubscribe!
    connection.broker.cluster.scalable.leave(connection, Uint64.toNumber(consumerId))
    connection.sendSuccess(requestId)
  },

  WATCH_SCALABLE_TOPICS: (connection, { watchScalableTopics }) => {
    const { namespace, propertyFilters, watchId } = watchScalableTopics!
    const watch = { link: connection, id: Uint64.toNumber(watchId), namespace, properties: fromPairs(propertyFilters) }
    connection.broker.cluster.scalable.watchNamespace(watch)
  },

  WATCH_SCALABLE_TOPICS_CLOSE: (connection, { watchScalableTopicsClose }) =>
    connection.broker.cluster.scalable.unwatchNamespace(connection, Uint64.toNumber(watchScalableTopicsClose!.watchId)),

  WATCH_TC_ASSIGNMENTS: (connection, { watchTcAssignments }) => {
    const { watchId } = watchTcAssignments!
    const { cluster, serviceUrl: brokerServiceUrl, tlsServiceUrl: brokerServiceUrlTls } = connection.broker
    const parallelism = cluster.options.transactionCoordinators
    const assignments = Array.from(
      { length: parallelism },
      (_, tcId) => ({ tcId, brokerServiceUrl, brokerServiceUrlTls })
    )
    connection.send({
      type: CommandType.WATCH_TC_ASSIGNMENTS_UPDATE,
      watchTcAssignmentsUpdate: parallelism === 0
        ? { watchId, error: codeOf("NotAllowedError"), message: "this broker has no transactions" }
        : { watchId, snapshot: { parallelism, assignments } }
    })
  },

  // The coordinators never move, so there is no watch to end.
  WATCH_TC_ASSIGNMENTS_CLOSE: () => {}
}
