/** The paths below `scalable/` of TestBroker's admin API. */
import type { Cluster } from "../cluster.ts"
import type { ScalableTopic } from "../scalable/scalableTopic.ts"
import { classicNameOf } from "../scalable/segments.ts"
import { deleteScalable, makeScalableVerbs } from "../scalable/verbs.ts"
import type { Topic } from "../topic.ts"
import { type AdminRequest, isForced, refuse, unsupported } from "./request.ts"
import { layoutOf, scalableStatsOf, segmentStatsOf } from "./scalableStats.ts"
import { answerSubscription } from "./subscriptions.ts"

/** Whether a topic has a producer or consumer that doesn't say that it can follow a migration. */
const hasClassicClients = ({ consumers, producers }: Topic): boolean =>
  [...producers.values(), ...consumers].some(({ metadata }) => metadata["__pulsar.v5.managed"] !== "true")

const checkMigration = (cluster: Cluster, name: string, force: boolean): void => {
  const classic = classicNameOf(name)
  if (cluster.scalable.topics.has(name)) refuse(409, `Topic is already scalable: ${name}`)
  if (!cluster.exists(classic)) refuse(404, `Topic does not exist: ${classic}`)
  if (!force && cluster.partitionNames(classic).some((part) => hasClassicClients(cluster.topic(part)!))) {
    refuse(
      409,
      `Legacy v4 client connection(s) still attached to ${classic}; disconnect them, or retry with force=true`
    )
  }
}

const answerOwnSubscription = (request: AdminRequest, topic: ScalableTopic, name: string, verb = ""): void => {
  const { method, query } = request
  const parts = topic.parts.filter(({ subscriptions }) => subscriptions.has(name))
  const onCursors = (...path: ReadonlyArray<string>) => {
    if (parts.length === 0) return
    answerSubscription({ ...request, body: undefined }, parts, [encodeURIComponent(name), ...path])
  }
  switch (`${method} ${verb}`) {
    case "PUT ":
      return topic.declare(name, query.get("type") ?? "STREAM")
    case "DELETE ":
      topic.declared.delete(name)
      topic.groups.get(name)?.close()
      // A cursor that has consumers stays, and the call succeeds all the same.
      return parts.forEach(({ subscriptions }) => {
        if (subscriptions.get(name)!.consumers.length === 0) subscriptions.delete(name)
      })
    case "POST seek":
      return onCursors("resetcursor", query.get("timestamp") ?? "0")
    case "POST skip-all":
      return onCursors("skip_all")
    default:
      return unsupported()
  }
}

export const answerScalable = (
  request: AdminRequest,
  namespace: string,
  [local = "", verb = "", first, second]: ReadonlyArray<string>
): unknown => {
  const { body, broker, method, query } = request
  const { cluster } = broker
  if (local === "") return method === "GET" ? cluster.scalable.namesIn(namespace) : unsupported()
  const name = `topic://${namespace}/${local}`
  const found = cluster.scalable.topics.get(name)
  const verbs = makeScalableVerbs(broker)
  const route = `${method} ${verb}`
  if (route === "PUT ") {
    const segments = Number(query.get("numInitialSegments") ?? 1)
    if (!(segments >= 1)) refuse(412, "numInitialSegments must be >= 1")
    if (found !== undefined) refuse(409, `Scalable topic already exists: ${name}`)
    return void cluster.scalable.create(name, segments, (body ?? {}) as ScalableTopic["properties"])
  }
  if (route === "POST migrate") {
    checkMigration(cluster, name, isForced(request))
    return verbs.migrateToScalable(name)
  }
  // The paths that need the topic's controller don't notice that the topic is missing.
  const topic = found ?? (verb === "" || verb === "autoScalePolicy"
    ? refuse(404, `Scalable topic not found: ${name}`)
    : refuse(500, `Failed to initialize controller for ${name}`))
  if (verb === "subscriptions") return answerOwnSubscription(request, topic, first, second)
  switch (route) {
    case "GET ":
      return layoutOf(topic)
    case "DELETE ":
      return deleteScalable(broker, topic, isForced(request))
    case "GET stats":
      return scalableStatsOf(topic)
    case "POST split":
      return verbs.splitSegment(name, Number(first))
    case "POST merge":
      return verbs.mergeSegments(name, Number(first), Number(second))
    case "POST rebucket":
      try {
        return verbs.rebucketSegment(name, Number(first), Number(query.get("bucketCount")))
      } catch (error) {
        return refuse(412, (error as Error).message)
      }
    case "GET segments": {
      if (second !== "stats") unsupported()
      const part = cluster.topics.get(topic.segments.find(({ id }) => id === Number(first))?.topic ?? "")
      return segmentStatsOf(part ?? refuse(404, `Segment ${first} not found in scalable topic ${name}`), broker.now())
    }
    case "GET autoScalePolicy":
      return topic.autoScalePolicy
    case "POST autoScalePolicy":
    case "DELETE autoScalePolicy":
      topic.autoScalePolicy = body
      return undefined
    default:
      return unsupported()
  }
}
