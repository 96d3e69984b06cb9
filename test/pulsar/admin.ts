/** `PulsarAdmin` as promises, for tests and scripts. A failure is a `PulsarError`. */
import * as Duration from "effect/Duration"
import * as Effect from "effect/Effect"
import * as FetchHttpClient from "effect/http/FetchHttpClient"
import * as Redacted from "effect/Redacted"
import * as Auth from "../../src/Auth.ts"
import type { MessageId } from "../../src/MessageId.ts"
import * as PulsarAdmin from "../../src/PulsarAdmin.ts"
import { compactTopic } from "./compaction.ts"

export type Admin = ReturnType<typeof admin>

const only = <A>(values: PulsarAdmin.ByPartition<A>): A => Object.values(values)[0]

const asNumbers = ({ entryId, ledgerId }: MessageId) => ({
  ledgerId: Number(BigInt.asIntN(64, ledgerId)),
  entryId: Number(BigInt.asIntN(64, entryId))
})

export const admin = (adminUrl: string, token?: string, operationTimeout: Duration.Input = "2 minutes") => {
  const auth = token === undefined ? Auth.none : Auth.token(Redacted.make(token))
  // Tests that kill a broker want the failure at once.
  const make = Effect.provide(
    PulsarAdmin.make({ adminUrl, auth, operationTimeout, maxRetries: 0 }),
    FetchHttpClient.layer
  )
  const run = <A>(call: (api: PulsarAdmin.PulsarAdmin) => PulsarAdmin.Call<A>) =>
    Effect.runPromise(Effect.flatMap(make, call))
  const stats = (topic: string) => run((api) => api.topics.stats(topic))
  const setOnNamespace = (name: string, changes: PulsarAdmin.NamespaceChanges) =>
    run((api) => api.namespaces.setPolicies(name, changes))
  const setOnTopic = (name: string, changes: PulsarAdmin.TopicChanges) =>
    run((api) => api.topics.setPolicies(name, changes))
  /** `path` follows `/admin/v2/`. A string body is JSON already. */
  const request = <A = void>(method: string, path: string, body?: unknown) =>
    run((api) =>
      api.request(method as PulsarAdmin.Method, path, typeof body === "string" ? JSON.parse(body) : body)
    ) as Promise<A>

  return {
    run,
    request,

    stats,
    partitionedStats: stats,
    internalStats: (topic: string) => run((api) => api.topics.internalStats(topic)).then(only),
    partitions: (topic: string) => run((api) => api.topics.partitions(topic)),
    /** A partitioned topic appears as its partitions. */
    topics: (namespace: string) => request<ReadonlyArray<string>>("GET", `persistent/${namespace}`),
    lastMessageId: (topic: string) => run((api) => api.topics.lastMessageIds(topic)).then(only).then(asNumbers),

    createTopic: (topic: string) => run((api) => api.topics.create(topic)),
    createPartitionedTopic: (topic: string, partitions: number) =>
      run((api) => api.topics.create(topic, { partitions })),
    updatePartitions: (topic: string, partitions: number) => run((api) => api.topics.setPartitions(topic, partitions)),
    deleteTopic: (topic: string, force = false) => run((api) => api.topics.delete(topic, { force })),
    unload: (topic: string) => run((api) => api.topics.unload(topic)),
    compact: (topic: string) => run((api) => compactTopic(api.topics, topic)),
    unloadNamespace: (namespace: string) => run((api) => api.namespaces.unload(namespace)),
    terminate: (topic: string) => run((api) => api.topics.terminate(topic)).then(only).then(asNumbers),

    createSubscription: (topic: string, name: string, at: "earliest" | "latest") =>
      run((api) => api.subscriptions.create(topic, name, { at })),
    deleteSubscription: (topic: string, name: string, force = false) =>
      run((api) => api.subscriptions.delete(topic, name, { force })),
    backlog: (topic: string, name: string) => run((api) => api.subscriptions.backlog(topic, name)),

    createTenant: (tenant: string) => run((api) => api.tenants.create(tenant, { allowedClusters: ["standalone"] })),
    createNamespace: (namespace: string) => run((api) => api.namespaces.create(namespace)),
    deleteNamespace: (namespace: string, force = false) => run((api) => api.namespaces.delete(namespace, { force })),
    setDeduplication: (namespace: string, deduplication: boolean) => setOnNamespace(namespace, { deduplication }),
    setTopicDeduplication: (topic: string, deduplication: boolean) => setOnTopic(topic, { deduplication }),
    /** -1 means no limit. */
    setRetention: (namespace: string, minutes: number, megabytes: number) =>
      setOnNamespace(namespace, {
        retention: {
          time: minutes < 0 ? undefined : Duration.minutes(minutes),
          size: megabytes < 0 ? undefined : megabytes * 2 ** 20
        }
      }),
    allowAutoTopicCreation: (namespace: string, autoCreateTopics: boolean) =>
      setOnNamespace(namespace, { autoCreateTopics }),
    setMaxMessageSize: (topic: string, maxMessageSize: number) => setOnTopic(topic, { maxMessageSize }),
    grantPermission: (...grant: Parameters<PulsarAdmin.Namespaces["grant"]>) =>
      run((api) => api.namespaces.grant(...grant))
  }
}
