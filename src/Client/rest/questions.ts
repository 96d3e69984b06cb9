/**
 * The paths of the REST API that a client needs, and how to read their answers. Pure.
 */
import * as Predicate from "effect/Predicate"
import * as Result from "effect/Result"
import * as TopicName from "../../TopicName.ts"
import type { TopicQuery } from "../lookup/lookup.ts"
import type { Question } from "./request.ts"

/** Like the binary protocol's UTF-8, this replaces half a surrogate pair. */
const encode = (name: string): string => encodeURIComponent(name.toWellFormed())

const pathOf = (topic: string): string => {
  if (topic.startsWith("segment://")) {
    const [tenant, namespace, ...local] = topic.slice("segment://".length).split("/")
    return ["segment", tenant, namespace, local.join("/")].map(encode).join("/")
  }
  const name = Result.getOrUndefined(TopicName.parse(topic))
  // The broker says what is wrong with a name that doesn't parse, such as that of a probe's topic.
  const parts = name === undefined
    ? [topic]
    : [TopicName.domainOf(name), name.tenant, name.namespace, name.topic]
  return parts.map(encode).join("/")
}

/** A URL would take these names for "this folder" and "the folder above", also when they are escaped. */
export const hasPath = (topic: string): boolean => !/\/\.\.?(\/|$)/.test(topic)

export const owner = (
  topic: string,
  listenerName: string | undefined
): Question<Readonly<Record<string, unknown>>> => ({
  operation: "lookup",
  about: topic,
  path: `/lookup/v2/topic/${pathOf(topic)}${listenerName === undefined ? "" : `?listenerName=${encode(listenerName)}`}`,
  read: (json) => Predicate.isObject(json) && ("brokerUrl" in json || "brokerUrlTls" in json) ? json : undefined
})

export const partitions = (topic: string, mayCreate: boolean): Question<number> => ({
  operation: "partitions",
  about: topic,
  path: `/admin/v2/${pathOf(topic)}/partitions?checkAllowAutoCreation=${mayCreate}`,
  read: (json) => {
    const count = Predicate.isObject(json) ? json["partitions"] : undefined
    return Predicate.isNumber(count) && Number.isInteger(count) && count >= 0 ? count : undefined
  }
})

export const topics = ({ isPersistent, namespace }: TopicQuery): Question<ReadonlyArray<string>> => ({
  operation: "topics",
  about: namespace,
  path: `/admin/v2/namespaces/${namespace.split("/").map(encode).join("/")}/topics` +
    `?mode=${isPersistent ? "PERSISTENT" : "NON_PERSISTENT"}`,
  read: (json) => Array.isArray(json) && json.every(Predicate.isString) ? json : undefined
})

export const schema = (topic: string, version: bigint | undefined): Question<Readonly<Record<string, unknown>>> => ({
  operation: "getSchema",
  about: topic,
  path: `/admin/v2/schemas/${pathOf(TopicName.baseOf(topic)).replace(/^[^/]+\//, "")}/schema` +
    (version === undefined ? "" : `/${version}`),
  read: (json) => Predicate.isObject(json) ? json : undefined
})
