/**
 * The paths of TestBroker's admin API for one topic and its schemas.
 */
import { versionOf } from "../../../Client/schemas/schemas.ts"
import * as SchemaInfo from "../../../Codec/schemaInfo.ts"
import { policiesOf } from "../../../PulsarAdmin/policies.ts"
import { type Cluster, parseTopic } from "../cluster.ts"
import type { Topic } from "../topic.ts"
import { makeVerbs } from "../verbs.ts"
import { type AdminRequest, isForced, refuse, storePolicy, unsupported } from "./request.ts"
import { internalStatsOf, partitionedStatsOf, statsOf } from "./stats.ts"
import { answerSubscription, peekAt } from "./subscriptions.ts"

/** The partitions of a partitioned topic, or else the topic itself. */
const partsOf = (cluster: Cluster, name: string, mayCreate = false): ReadonlyArray<Topic> =>
  cluster.partitionNames(name).map((part) => cluster.topic(part, mayCreate) ?? refuse(404, `Topic ${part} not found`))

export const answerTopic = (
  request: AdminRequest,
  name: string,
  [verb = "", ...rest]: ReadonlyArray<string>
): unknown => {
  const { body, broker, method } = request
  const { cluster } = broker
  const route = `${method} ${verb}`
  if (route === "PUT " || route === "PUT partitions") {
    if (cluster.exists(name)) refuse(409, "This topic already exists")
    return verb === "" ? void cluster.create(name) : cluster.setPartitions(name, Number(body))
  }
  if (route === "GET partitions" && request.query.get("checkAllowAutoCreation") === "true" && cluster.mayCreate(name)) {
    return { partitions: cluster.partitioned.get(name) ?? 0 }
  }
  const parts = partsOf(cluster, name, route === "PUT subscription" && cluster.mayCreate(name))
  if (verb === "subscription") return answerSubscription(request, parts, rest)
  // TestBroker limits no rate, and only reports what a test has stored.
  if (method === "GET" && (rest[0] ?? verb) === "dispatchRate") return cluster.policies.get(name)?.["dispatchRate"]
  const verbs = makeVerbs(broker)
  switch (route) {
    case "GET partitions":
      return { partitions: cluster.partitioned.get(name) ?? 0 }
    case "POST partitions":
      return cluster.setPartitions(name, Number(body))
    case "DELETE ":
    case "DELETE partitions":
      if (!isForced(request) && !parts.every(({ isIdle }) => isIdle)) {
        refuse(412, "Topic has connected producers/consumers")
      }
      return verbs.deleteTopic(name)
    case "PUT unload":
      return verbs.unload(name)
    case "PUT compaction":
      return parts.forEach((part) => part.compact())
    case "GET compaction":
      return { status: parts[0].log.compacted === undefined ? "NOT_RUN" : "SUCCESS" }
    case "POST trim":
      return parts.forEach((part) => part.trim())
    case "POST terminate":
      verbs.terminate(name)
      return { ...parts[0].lastMessage(), batchIndex: -1 }
    case "GET lastMessageId":
      return parts[0].lastMessage()
    case "GET messageid": {
      const { log } = parts[0]
      const index = log.firstPublishedAt(Number(rest[0]))
      const last = log.position(log.end - 1)
      return index < log.end ? log.position(index) : { ...last, entryId: last.entryId + 1 }
    }
    case "GET ledger": {
      const index = parts[0].log.find({ ledgerId: Number(rest[0]), entryId: Number(rest[2]) }) ?? -1
      return peekAt(parts[0].log.at(index) ?? refuse(404, "Message id not found"))
    }
    case "GET stats":
      return statsOf(parts[0])
    case "GET partitioned-stats":
      return partitionedStatsOf(parts)
    case "GET internalStats":
      return internalStatsOf(parts[0])
    case "GET subscriptions":
      return [...new Set(parts.flatMap(({ subscriptions }) => [...subscriptions.keys()]))]
  }
  if (route === "GET retention" && request.query.has("applied")) {
    const [own, ofNamespace] = [name, parseTopic(name)!.namespace].map((owner) => cluster.policies.get(owner))
    return own?.["retention"] ?? ofNamespace?.["retention_policies"] ?? {}
  }
  const paths = Array.from(policiesOf("topic").values(), ({ topic }) => topic!.map((path) => path!.split("?")[0]))
  const field = paths.find((own) => own.includes(verb))?.[0] ?? unsupported()
  return method === "GET" ? cluster.policies.get(name)?.[field] : storePolicy(request, name, field)
}

export const answerSchema = (request: AdminRequest, name: string, [verb, asked]: ReadonlyArray<string>): unknown => {
  const registry = request.broker.cluster.schemas
  const given = () => {
    const body = request.body as Pick<SchemaInfo.SchemaInfo, "type" | "properties"> & { readonly schema: string }
    if (body.type === "KEY_VALUE") unsupported()
    return SchemaInfo.toWire({ ...body, name, data: Buffer.from(body.schema) })!
  }
  switch (`${request.method} ${verb}`) {
    case "GET schemas": {
      const { first, schemas } = registry.historyOf(name)
      return {
        getSchemaResponses: schemas.map(SchemaInfo.fromWire).map((info, i) => ({
          ...info,
          version: first + i,
          data: new TextDecoder().decode(info?.data)
        }))
      }
    }
    case "GET schema": {
      const found = registry.get(name, asked === undefined ? undefined : Number(asked))
      const info = found && SchemaInfo.fromWire(found.schema)
      return found === undefined || info === undefined
        ? refuse(404, "Schema not found")
        : { ...info, version: Number(versionOf(found.schemaVersion)), data: new TextDecoder().decode(info.data) }
    }
    case "POST compatibility":
      return { compatibility: registry.isCompatible(name, given()) }
    case "POST schema": {
      const version = registry.admitProducer(name, given(), true)
      return "_tag" in version ? refuse(409, `IncompatibleSchemaException: ${version.message}`) : undefined
    }
    case "DELETE schema":
      return registry.delete(name, isForced(request))
    default:
      return unsupported()
  }
}
