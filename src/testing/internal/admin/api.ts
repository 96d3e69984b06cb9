/**
 * TestBroker's admin API: the same paths, statuses and JSON as Pulsar's, so that tests run the real admin client.
 */
import * as Redacted from "effect/Redacted"
import { policiesOf } from "../../../PulsarAdmin/policies.ts"
import * as TopicName from "../../../TopicName.ts"
import type { Broker } from "../broker.ts"
import { parseTopic } from "../cluster.ts"
import { makeVerbs } from "../verbs.ts"
import { type AdminRequest, decodeAgain, isForced, refuse, Refused, storePolicy, unsupported } from "./request.ts"
import { answerScalable } from "./scalable.ts"
import { answerSchema, answerTopic } from "./topics.ts"

const clusterName = "standalone"

const tenantsOf = ({ cluster }: Broker): ReadonlySet<string> =>
  new Set([...cluster.tenants.keys(), ...Array.from(cluster.namespaces, (name) => name.split("/")[0])])

const namespacesOf = (broker: Broker, tenant: string): ReadonlyArray<string> =>
  tenantsOf(broker).has(tenant)
    ? [...broker.cluster.namespaces].filter((name) => name.startsWith(`${tenant}/`))
    : refuse(404, "Tenant does not exist")

const partitionedOf = ({ cluster }: Broker, namespace: string): ReadonlyArray<string> =>
  [...cluster.partitioned.keys()].filter((name) => parseTopic(name)?.namespace === namespace)

const deleteNamespace = (broker: Broker, namespace: string): void => {
  const { deleteTopic } = makeVerbs(broker)
  for (const topic of broker.cluster.scalable.namesIn(namespace)) deleteTopic(topic)
  for (const topic of partitionedOf(broker, namespace)) deleteTopic(topic)
  for (const topic of broker.cluster.topicsOf(namespace, undefined)) deleteTopic(topic)
  broker.cluster.namespaces.delete(namespace)
  broker.cluster.policies.delete(namespace)
}

const answerTenant = (request: AdminRequest, tenant: string): unknown => {
  const { body, broker, method } = request
  const { tenants } = broker.cluster
  if (method === "PUT") {
    return tenantsOf(broker).has(tenant) ? refuse(409, "Tenant already exists") : void tenants.set(tenant, body)
  }
  const namespaces = namespacesOf(broker, tenant)
  if (method === "GET") return tenants.get(tenant) ?? { allowedClusters: [clusterName] }
  if (method !== "DELETE") unsupported()
  if (namespaces.length > 0 && !isForced(request)) refuse(409, "The tenant still has active namespaces")
  for (const namespace of namespaces) deleteNamespace(broker, namespace)
  return void tenants.delete(tenant)
}

const answerNamespace = (request: AdminRequest, namespace: string, verb: string): unknown => {
  const { broker, method } = request
  const topics = broker.cluster.topicsOf(namespace, undefined)
  switch (`${method} ${verb}`) {
    case "PUT ":
      return refuse(409, "Namespace already exists")
    case "GET ":
      return broker.cluster.policies.get(namespace) ?? {}
    case "GET topics": {
      const mode = request.query.get("mode") ?? "ALL"
      return topics.filter((topic) => mode === "ALL" || TopicName.isPersistent(topic) === (mode === "PERSISTENT"))
    }
    case "PUT unload":
      return [...topics, ...broker.cluster.scalable.namesIn(namespace)].forEach((topic) =>
        makeVerbs(broker).unload(topic)
      )
    case "DELETE ":
      if (topics.length + broker.cluster.scalable.namesIn(namespace).length > 0 && !isForced(request)) {
        refuse(409, "Cannot delete non empty namespace")
      }
      return deleteNamespace(broker, namespace)
  }
  const policy = [...policiesOf("namespace").values()].find((policy) => policy.namespace![0].split("?")[0] === verb)
  return policy === undefined || method === "GET"
    ? unsupported()
    : storePolicy(request, namespace, policy.namespace![1])
}

const answerLookup = ({ broker, query }: AdminRequest, topic: string): unknown => {
  const listener = query.get("listenerName")
  if (listener !== null && !broker.options.listeners.includes(listener)) {
    refuse(500, `the broker do not have ${listener} listener`)
  }
  const name = broker.cluster.resolve(topic)
  return typeof name === "string"
    ? { brokerUrl: broker.serviceUrl, brokerUrlTls: broker.tlsServiceUrl }
    : refuse(404, name.message)
}

const route = (request: AdminRequest, path: ReadonlyArray<string>): unknown => {
  const { broker, method } = request
  const [api, , kind, tenant, local, name = "", ...rest] = path
  if (api === "lookup") return answerLookup(request, `${tenant}://${local}/${name}/${rest[0]}`)
  if (kind === "clusters" && method === "GET") {
    if (tenant === undefined) return [clusterName]
    return tenant === clusterName ? { brokerServiceUrl: broker.serviceUrl } : refuse(404, "Cluster does not exist")
  }
  if (kind === "brokers" && tenant === "version") {
    return new Response(/\d+\.\d+.*/.exec(broker.options.serverVersion)?.[0] ?? "4.0.0")
  }
  if (kind === "tenants") return tenant === undefined ? [...tenantsOf(broker)] : answerTenant(request, tenant)
  // A real broker doesn't check that the namespace of a scalable topic exists.
  if (kind === "scalable" && broker.cluster.options.scalableTopics) {
    return answerScalable(request, `${tenant}/${local}`, [decodeAgain(name), ...rest])
  }
  if (!["namespaces", "schemas", "persistent", "non-persistent"].includes(kind)) unsupported()
  const namespaces = namespacesOf(broker, tenant)
  if (local === undefined) return namespaces
  const namespace = `${tenant}/${local}`
  if (!namespaces.includes(namespace)) {
    const isCreation = kind === "namespaces" && method === "PUT" && name === ""
    return isCreation ? void broker.cluster.namespaces.add(namespace) : refuse(404, "Namespace does not exist")
  }
  if (kind === "namespaces") return answerNamespace(request, namespace, name)
  if (kind === "schemas") return answerSchema(request, `persistent://${namespace}/${decodeAgain(name)}`, rest)
  if (name === "partitioned" && method === "GET" && rest.length === 0) {
    return partitionedOf(broker, namespace).filter((topic) => topic.startsWith(kind))
  }
  return answerTopic(request, `${kind}://${namespace}/${name}`, rest)
}

export const answer = (
  broker: Broker,
  request: { readonly method: string; readonly url: string; readonly authorization: string | undefined },
  text: string
): Response => {
  try {
    if (!broker.isUp) refuse(503, "The broker is stopped")
    if (broker.token !== undefined && request.authorization !== `Bearer ${Redacted.value(broker.token)}`) {
      refuse(401, "Authentication required")
    }
    const { pathname, searchParams: query } = new URL(request.url, "http://localhost")
    const body: unknown = text === "" ? undefined : JSON.parse(text)
    const path = pathname.split("/").slice(1).map(decodeURIComponent)
    const content = route({ broker, method: request.method, query, body }, path)
    broker.cluster.scalable.lookForDrained()
    if (content instanceof Response) return content
    return content === undefined ? new Response(null, { status: 204 }) : Response.json(content)
  } catch (error) {
    return Response.json(
      { reason: (error as Error).message },
      { status: error instanceof Refused ? error.status : 500 }
    )
  }
}
