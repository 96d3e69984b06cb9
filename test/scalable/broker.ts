/**
 * What the tests of scalable topics need of a broker, for the two brokers that they run on.
 */
import type * as TestBroker from "../../src/testing/TestBroker.ts"
import { type Broker, ofPulsar, ofTestBroker } from "../conformance/broker.ts"
import { admin } from "../pulsar/admin.ts"

export interface SegmentView {
  readonly id: number
  readonly start: number
  readonly end: number
  readonly isSealed: boolean
}

/** Topics are `topic://` names, but for `migrate`. */
export interface ScalableBroker extends Broker {
  /** Creates a topic that changes only when it is told to. */
  readonly createScalable: (topic: string, segments: number) => Promise<void>
  readonly deleteScalable: (topic: string, force: boolean) => Promise<void>
  /** By id. */
  readonly segments: (topic: string) => Promise<ReadonlyArray<SegmentView>>
  readonly split: (topic: string, segment: number) => Promise<void>
  readonly merge: (topic: string, first: number, second: number) => Promise<void>
  readonly rebucket: (topic: string, segment: number, buckets: number) => Promise<void>
  /** Migrates a classic topic, with whatever is connected to it. */
  readonly migrate: (topic: string) => Promise<void>
  /** A real broker can't unload one segment, so this unloads the topic's namespace. */
  readonly unloadScalable: (topic: string) => Promise<void>
  /** Creates a namespace that keeps sealed segments for ever, if it is missing. */
  readonly createKeeping: (namespace: string) => Promise<void>
  /** Lets TestBroker prune now. A real broker does so once a minute, and can't be told to. */
  readonly prune: (topic: string) => Promise<void>
  /** The entries of all segments that the subscription has not acknowledged. */
  readonly scalableBacklog: (topic: string, subscription: string) => Promise<number>
  /** The URL of the admin API. */
  readonly adminUrl: string
}

/** Keeps sealed segments for ever. In `public/default` the broker prunes them. */
export const keepingNamespace = "public/keeping"

interface LayoutJson {
  readonly segments: Record<string, { segmentId: number; hashRange: { start: number; end: number }; sealed: boolean }>
}

export const ofPulsar5 = async (serviceUrl: string, adminUrl: string, token?: string): Promise<ScalableBroker> => {
  const api = admin(adminUrl, token)
  const ask = <A>(method: "GET" | "PUT" | "POST" | "DELETE", topic: string, rest = "", body?: unknown) =>
    api.request<A>(method, `scalable/${topic.replace(/^\w+:\/\//, "")}${rest}`, body)
  const createKeeping = async (namespace: string) => {
    if ((await api.request<ReadonlyArray<string>>("GET", "namespaces/public")).includes(namespace)) return
    const retention_policies = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 }
    await api.request("PUT", `namespaces/${namespace}`, { retention_policies })
  }
  await createKeeping(keepingNamespace)
  return {
    ...ofPulsar(serviceUrl, adminUrl),
    adminUrl,
    createScalable: async (topic, segments) => {
      await ask("PUT", topic, `?numInitialSegments=${segments}`)
      await ask("POST", topic, "/autoScalePolicy", { enabled: false })
    },
    deleteScalable: (topic, force) => ask("DELETE", topic, `?force=${force}`),
    segments: async (topic) =>
      Object.values((await ask<LayoutJson>("GET", topic)).segments)
        .map(({ hashRange, sealed, segmentId }) => ({ id: segmentId, ...hashRange, isSealed: sealed })),
    split: (topic, segment) => ask("POST", topic, `/split/${segment}`),
    merge: (topic, first, second) => ask("POST", topic, `/merge/${first}/${second}`),
    rebucket: (topic, segment, buckets) => ask("POST", topic, `/rebucket/${segment}?bucketCount=${buckets}`),
    migrate: (topic) => ask("POST", topic, "/migrate?force=true"),
    unloadScalable: (topic) => api.request("PUT", `namespaces/${topic.split("/").slice(2, 4).join("/")}/unload`),
    createKeeping,
    prune: async () => {},
    scalableBacklog: async (topic, subscription) =>
      (await ask<{ subscriptions: Record<string, { msgBacklog: number }> }>("GET", topic, "/stats"))
        .subscriptions[subscription].msgBacklog
  }
}

/** The broker needs the option `adminPort`. Its layouts change through the same routes as those of a real broker. */
export const ofTestBroker5 = async (broker: TestBroker.TestBroker): Promise<ScalableBroker> => ({
  ...await ofPulsar5(broker.serviceUrl, broker.adminUrl!),
  ...ofTestBroker(broker),
  unloadScalable: async (topic) => broker.unload(topic),
  prune: async (topic) => void broker.pruneSegments(topic)
})
