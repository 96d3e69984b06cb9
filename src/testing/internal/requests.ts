/** Handles the requests that belong to no producer or consumer: lookups, topic lists and schemas. */
import { autoConsume, noSchemaType, versionOf } from "../../Client/schemas/schemas.ts"
import { splitParts } from "../../Codec/keyValue.ts"
import { fromWire } from "../../Codec/schemaInfo.ts"
import { CommandType } from "../../Protocol/frame.ts"
import type { Schema } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import type { Connection, Handlers } from "./connection.ts"
import { topicsHash } from "./hash.ts"
import { codeOf, refusal } from "./refusal.ts"
import { partitionOf, type Topic } from "./topic.ts"

/**
 * Compiles a pattern for whole topic names. Returns `undefined`, which matches all topics, for an empty or invalid pattern
 * and for one above 50 characters, which brokers ignore.
 */
const patternOf = (pattern: string): RegExp | undefined => {
  if (pattern === "" || pattern.length > 50) return undefined
  try {
    return new RegExp(`^(?:${pattern.includes("://") ? "" : "[a-z-]+://"}${pattern})$`)
  } catch {
    return undefined
  }
}

/**
 * False for a schema that gets no response: Pulsar disconnects for an unknown type, and stays silent for invalid
 * KEY_VALUE data.
 */
export const takesSchema = (connection: Connection, schema: Schema | null | undefined): boolean => {
  if (schema == null) return true
  if (schema.type < noSchemaType || schema.type > autoConsume.type) {
    connection.hangUp("MalformedFrame", `a schema has the unknown type ${schema.type}`)
    return false
  }
  return fromWire(schema)?.type !== "KEY_VALUE" || splitParts(schema.schemaData) !== undefined
}

const topicOf = (connection: Connection, name: string): Topic | undefined => {
  const full = connection.broker.cluster.resolve(name)
  return typeof full === "string" ? connection.broker.cluster.topic(full) : undefined
}

export const requests: Handlers = {
  PARTITIONED_METADATA: (connection, { partitionMetadata }) => {
    const { metadataAutoCreationEnabled, requestId, topic } = partitionMetadata!
    const { cluster } = connection.broker
    const name = cluster.resolve(topic)
    const fail = (error: number, message: string) =>
      connection.send({
        type: CommandType.PARTITIONED_METADATA_RESPONSE,
        partitionMetadataResponse: { requestId, response: 1, error, message }
      })
    if (typeof name !== "string") return fail(name.error, name.message)
    const mayCreate = cluster.mayCreate(name) && metadataAutoCreationEnabled
    // The text of this TopicNotFound error is empty, as on a real broker.
    if (!mayCreate && !cluster.exists(name) && partitionOf(name) < 0) return fail(codeOf("TopicNotFound"), "")
    connection.send({
      type: CommandType.PARTITIONED_METADATA_RESPONSE,
      partitionMetadataResponse: { requestId, response: 0, partitions: cluster.partitioned.get(name) ?? 0 }
    })
  },

  LOOKUP: (connection, { lookupTopic }) => {
    const { advertisedListenerName: listener, requestId, topic } = lookupTopic!
    const { broker } = connection
    const name = listener === "" || broker.options.listeners.includes(listener)
      ? broker.cluster.resolve(topic)
      : refusal("ServiceNotReady", `the broker do not have ${listener} listener`)
    if (typeof name !== "string") {
      return connection.send({
        type: CommandType.LOOKUP_RESPONSE,
        lookupTopicResponse: { requestId, response: 2, error: name.error, message: name.message }
      })
    }
    const redirect = broker.redirects.get(name)
    connection.send({
      type: CommandType.LOOKUP_RESPONSE,
      lookupTopicResponse: {
        requestId,
        response: redirect === undefined ? 1 : 0,
        brokerServiceUrl: redirect?.url ?? broker.serviceUrl,
        brokerServiceUrlTls: redirect === undefined ? broker.tlsServiceUrl : redirect.tlsUrl,
        authoritative: redirect?.authoritative ?? true,
        ...(broker.options.proxyThroughServiceUrl ? { proxyThroughServiceUrl: true } : undefined)
      }
    })
  },

  GET_TOPICS_OF_NAMESPACE: (connection, { getTopicsOfNamespace }) => {
    const { mode, namespace, requestId, topicsHash: known, topicsPattern } = getTopicsOfNamespace!
    const pattern = patternOf(topicsPattern)
    const domain = mode === 0 ? "persistent://" : mode === 1 ? "non-persistent://" : ""
    const topics = connection.broker.cluster.topicsOf(namespace, pattern).filter((topic) => topic.startsWith(domain))
    const hash = topicsHash(topics)
    const isSame = known !== "" && known === hash
    connection.send({
      type: CommandType.GET_TOPICS_OF_NAMESPACE_RESPONSE,
      getTopicsOfNamespaceResponse: {
        requestId,
        topics: isSame ? [] : topics,
        filtered: pattern !== undefined,
        topicsHash: hash,
        changed: !isSame
      }
    })
  },

  WATCH_TOPIC_LIST: (connection, { watchTopicList }) => {
    const { namespace, requestId, topicsHash: known, topicsPattern, watcherId } = watchTopicList!
    const pattern = patternOf(topicsPattern)
    if (pattern === undefined || !connection.broker.options.topicWatchers) {
      return connection.sendError(requestId, "NotAllowedError", "Unable to create topic list watcher")
    }
    const topics = connection.broker.cluster.watch(connection, Uint64.toNumber(watcherId), namespace, pattern)
    const hash = topicsHash(topics)
    connection.send({
      type: CommandType.WATCH_TOPIC_LIST_SUCCESS,
      watchTopicListSuccess: { requestId, watcherId, topic: known === hash ? [] : topics, topicsHash: hash }
    })
  },

  WATCH_TOPIC_LIST_CLOSE: (connection, { watchTopicListClose }) => {
    const { requestId, watcherId } = watchTopicListClose!
    connection.broker.cluster.unwatch(connection, Uint64.toNumber(watcherId))
    connection.sendSuccess(requestId)
  },

  GET_SCHEMA: (connection, { getSchema }) => {
    const { requestId, schemaVersion, topic } = getSchema!
    const { cluster } = connection.broker
    const version = versionOf(schemaVersion.subarray(0, 8))
    if (schemaVersion.length > 0 && version === undefined) {
      return connection.hangUp("MalformedFrame", `a schema version has ${schemaVersion.length} bytes`)
    }
    const name = cluster.resolve(topic)
    const found = typeof name === "string"
      ? cluster.schemas.get(name, version === undefined ? undefined : Number(version))
      : undefined
    const answer = version === undefined && Object.hasOwn(getSchema!, "schemaVersion")
      ? { errorCode: codeOf("IncompatibleSchema"), errorMessage: "Empty schema version" }
      : found ?? { errorCode: codeOf("TopicNotFound"), errorMessage: `Topic not found or no-schema ${topic}` }
    connection.send({ type: CommandType.GET_SCHEMA_RESPONSE, getSchemaResponse: { requestId, ...answer } })
  },

  GET_OR_CREATE_SCHEMA: (connection, { getOrCreateSchema }) => {
    const { requestId, schema, topic: name } = getOrCreateSchema!
    const topic = topicOf(connection, name)
    if (!takesSchema(connection, schema)) return
    const { schemas } = connection.broker.cluster
    const version = topic && schemas.admitProducer(topic.name, schema.type === noSchemaType ? undefined : schema)
    connection.send({
      type: CommandType.GET_OR_CREATE_SCHEMA_RESPONSE,
      getOrCreateSchemaResponse: version === undefined
        ? { requestId, errorCode: codeOf("TopicNotFound"), errorMessage: `Topic not found ${name}` }
        : version instanceof Uint8Array
        ? { requestId, schemaVersion: version }
        : { requestId, errorCode: version.error, errorMessage: version.message }
    })
  }
}
