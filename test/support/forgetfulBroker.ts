/** What real brokers forget of a subscription's acknowledgements, for TestBroker. */
import type { TestBroker } from "../../src/testing/TestBroker.ts"

const cursorsOf = ({ broker }: TestBroker, topic: string) =>
  [...broker.cluster.topics].filter(([name]) => name === topic || name.startsWith(`${topic}-partition-`))
    .flatMap(([, { subscriptions }]) => [...subscriptions.values()].map(({ cursor }) => cursor))

/** Unloads a topic as a broker before Pulsar 5.0.2 does, which forgets the acknowledged parts of batches. */
export const unloadWithoutAckSets = (broker: TestBroker, topic: string): void => {
  broker.unload(topic)
  for (const cursor of cursorsOf(broker, topic)) cursor["partial"].clear()
}

/** Notes what the broker has stored. The result crashes it, which costs the acknowledgements since then, even the confirmed ones. */
export const prepareCrash = (broker: TestBroker, topic: string, keepsAckSets = false): () => void => {
  const stored = cursorsOf(broker, topic).map((cursor) => [cursor, structuredClone(cursor)] as const)
  return () => {
    broker.dropConnections()
    broker.unload(topic)
    for (const [cursor, state] of stored) {
      Object.assign(cursor, state)
      if (!keepsAckSets) cursor["partial"].clear()
    }
  }
}
