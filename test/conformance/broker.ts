/**
 * What the conformance suite needs of a broker beside its service URL, for the two brokers it runs on.
 */
import type * as TestBroker from "../../src/testing/TestBroker.ts"
import { pulsarSchemaAdmin, type SchemaAdmin } from "../Codec/topics.ts"
import { admin } from "../pulsar/admin.ts"

/** A broker under test. Topics are full names. */
export interface Broker extends SchemaAdmin {
  readonly serviceUrl: string
  /** The service URL for clients under test: `serviceUrl`, or with PULSAR_TEST_HTTP the broker's `http://` URL. */
  readonly clientUrl: string
  /** In a process of its own: this one's memory is the client's. */
  readonly isElsewhere: boolean
  readonly createPartitionedTopic: (topic: string, partitions: number) => Promise<void>
  readonly setPartitions: (topic: string, partitions: number) => Promise<void>
  /** Entries that the subscription has not acknowledged. */
  readonly backlog: (topic: string, subscription: string) => Promise<number>
  /** Entries acknowledged behind one that is not. */
  readonly ackHoles: (topic: string, subscription: string) => Promise<number>
  /** Whether the subscription has written its first acknowledgements. They wait for a new ledger, and an unload meanwhile forgets them. */
  readonly hasStoredAcks: (topic: string, subscription: string) => Promise<boolean>
  readonly clients: (topic: string) => Promise<{ readonly producers: number; readonly consumers: number }>
  /** The number of a subscription's consumers. `clients` also counts those of temporary subscriptions. */
  readonly consumers: (topic: string, subscription: string) => Promise<number>
  readonly subscriptions: (topic: string) => Promise<ReadonlyArray<string>>
  /** The permits that a subscription's consumer has at the broker. */
  readonly permits: (topic: string, subscription: string) => Promise<number>
  readonly unload: (topic: string) => Promise<void>
  /** Switches deduplication on, for a topic that is there. */
  readonly deduplicate: (topic: string) => Promise<void>
  readonly terminate: (topic: string) => Promise<void>
  /** Whether single messages of a batch can be acknowledged. */
  readonly takesBatchIndexAcks: () => Promise<boolean>
  readonly hasTransactions: () => Promise<boolean>
  /** Aborts an open transaction, as an operator does. */
  readonly abortTransaction: (coordinator: number, serial: number) => Promise<void>
  /** Makes the topic, with a limit of unacknowledged messages for a consumer and for a subscription. False: it has none. */
  readonly limitUnacked: (topic: string, limit: number) => Promise<boolean>
  /** With whatever is connected to it. */
  readonly deleteTopic: (topic: string) => Promise<void>
}

export const ofTestBroker = (broker: TestBroker.TestBroker): Broker => ({
  serviceUrl: broker.serviceUrl,
  clientUrl: broker.serviceUrl,
  isElsewhere: false,
  setSchemaPolicy: async (namespace, policy) => {
    broker.createNamespace(namespace)
    broker.setSchemaPolicy(namespace, policy)
  },
  deleteSchema: async (topic, force) => broker.deleteSchema(topic, { force }),
  createPartitionedTopic: async (topic, partitions) => broker.createPartitionedTopic(topic, partitions),
  setPartitions: async (topic, partitions) => broker.createPartitionedTopic(topic, partitions),
  backlog: async (topic, subscription) => broker.backlog(topic, subscription),
  ackHoles: async (topic, subscription) => broker.ackBook(topic, subscription).holes.length,
  hasStoredAcks: async () => true,
  clients: async (topic) => {
    const stats = broker.stats(topic)
    return {
      producers: stats.publishers.length,
      consumers: Object.values(stats.subscriptions).reduce((sum, { consumers }) => sum + consumers.length, 0)
    }
  },
  consumers: async (topic, subscription) => broker.stats(topic).subscriptions[subscription].consumers.length,
  subscriptions: async (topic) => Object.keys(broker.stats(topic).subscriptions),
  permits: async (topic, subscription) => broker.stats(topic).subscriptions[subscription].consumers[0].availablePermits,
  unload: async (topic) => broker.unload(topic),
  deduplicate: async (topic) => broker.setDeduplication(topic, true),
  terminate: async (topic) => broker.terminate(topic),
  takesBatchIndexAcks: async () => true,
  hasTransactions: async () => true,
  abortTransaction: async () => broker.abortTransactions(),
  limitUnacked: async () => false,
  deleteTopic: async (topic) => broker.deleteTopic(topic)
})

export const ofPulsar = (serviceUrl: string, adminUrl: string): Broker => {
  const api = admin(adminUrl)
  return {
    serviceUrl,
    clientUrl: process.env["PULSAR_TEST_HTTP"] ? adminUrl : serviceUrl,
    isElsewhere: true,
    ...pulsarSchemaAdmin(adminUrl),
    createPartitionedTopic: async (topic, partitions) => void await api.createPartitionedTopic(topic, partitions),
    setPartitions: async (topic, partitions) => void await api.updatePartitions(topic, partitions),
    backlog: (topic, subscription) => api.backlog(topic, subscription),
    hasStoredAcks: async (topic, subscription) =>
      (await api.internalStats(topic)).cursors[subscription].state === "Open",
    ackHoles: async (topic, subscription) => {
      const { cursors } = await api.internalStats(topic)
      const { individuallyDeletedMessages } = cursors[subscription]
      return individuallyDeletedMessages === "[]" ? 0 : individuallyDeletedMessages.split("..").length - 1
    },
    clients: async (topic) => {
      const stats = await api.stats(topic)
      return {
        producers: stats.publishers.length,
        consumers: Object.values(stats.subscriptions).reduce((sum, { consumers }) => sum + consumers.length, 0)
      }
    },
    consumers: async (topic, subscription) => (await api.stats(topic)).subscriptions[subscription].consumers.length,
    subscriptions: async (topic) => Object.keys((await api.stats(topic)).subscriptions),
    permits: async (topic, subscription) =>
      (await api.stats(topic)).subscriptions[subscription].consumers[0].availablePermits,
    unload: async (topic) => void await api.unload(topic),
    async deduplicate(topic) {
      await api.setTopicDeduplication(topic, true)
      while ((await api.stats(topic)).deduplicationStatus !== "Enabled") {
        await new Promise((resolve) => setTimeout(resolve, 50))
      }
    },
    terminate: async (topic) => void await api.terminate(topic),
    takesBatchIndexAcks: async () => {
      const settings = await api.request<Record<string, string>>("GET", "brokers/configuration/runtime")
      return settings["acknowledgmentAtBatchIndexLevelEnabled"] === "true"
    },
    hasTransactions: async () => {
      const settings = await api.request<Record<string, string>>("GET", "brokers/configuration/runtime")
      return settings["transactionCoordinatorEnabled"] === "true"
    },
    async abortTransaction(coordinator, serial) {
      const answer = await fetch(`${adminUrl}/admin/v3/transactions/abortTransaction/${coordinator}/${serial}`, {
        method: "POST"
      })
      if (!answer.ok) throw new Error(`the abort has failed: ${await answer.text()}`)
    },
    limitUnacked: async (topic, limit) => {
      const path = `persistent/${topic.slice("persistent://".length)}`
      await api.request("PUT", path)
      for (const one of ["Consumer", "Subscription"]) {
        await api.request("POST", `${path}/maxUnackedMessagesOn${one}`, limit)
      }
      return true
    },
    deleteTopic: (topic) => api.deleteTopic(topic, true)
  }
}
