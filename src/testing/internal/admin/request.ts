/** A request to TestBroker's admin API, and its error responses. */
import type { Broker } from "../broker.ts"

export interface AdminRequest {
  readonly broker: Broker
  readonly method: string
  readonly query: URLSearchParams
  readonly body: unknown
}

export class Refused extends Error {
  readonly status: number
  constructor(status: number, reason: string) {
    super(reason)
    this.status = status
  }
}

export const refuse = (status: number, reason: string): never => {
  throw new Refused(status, reason)
}

export const unsupported = (): never => refuse(405, "TestBroker does not have this part of the admin API")

/** Pulsar URL-decodes some path segments a second time, as form fields. */
export const decodeAgain = (segment: string): string => decodeURIComponent(segment.replaceAll("+", " "))

export const isForced = ({ query }: AdminRequest): boolean => query.get("force") === "true"

/** Sets or removes one policy of a namespace or topic. A backlog quota is one of a map of quotas. */
export const storePolicy = ({ body, broker: { cluster }, query }: AdminRequest, owner: string, field: string): void => {
  const policies = cluster.policies.get(owner)
  const quota = query.get("backlogQuotaType")
  const ttl = query.get("messageTTL")
  const value = quota !== null ? { ...policies?.[field] as object, [quota]: body } : ttl !== null ? Number(ttl) : body
  cluster.policies.set(owner, { ...policies, [field]: value })
  for (const topic of cluster.topics.values()) {
    if (!cluster.policyOwnersOf(topic.name).includes(owner)) continue
    if (field === "deduplicationEnabled") topic.deduplication = cluster.deduplicates(topic.name)
    if (field === "maxMessageSize") topic.maxMessageSize = body as number | undefined
  }
}
