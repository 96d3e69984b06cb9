/**
 * What the superuser does on a secured cluster.
 */
import { randomUUID } from "node:crypto"
import { admin } from "../../pulsar/admin.ts"
import type { Access } from "../../pulsar/securedCluster.ts"
import { ofPulsar5, type ScalableBroker } from "../broker.ts"

/** Makes a namespace in which the role `client` may produce and consume. That role may do nothing else. */
export const operate = async ({ adminUrls, tokens, ways }: Access) => {
  const apis = adminUrls.map((url) => admin(url, tokens.admin))
  const namespace = `public/${randomUUID()}`
  await apis[0].createNamespace(namespace)
  await apis[0].grantPermission(namespace, "client", ["produce", "consume"])
  /** The broker that creates a topic becomes its controller. */
  const brokers: Array<ScalableBroker> = []
  for (const url of adminUrls) brokers.push(await ofPulsar5(ways.plain.serviceUrl, url, tokens.admin))
  return { apis, brokers, namespace }
}

export type Operator = Awaited<ReturnType<typeof operate>>
