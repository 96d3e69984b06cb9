/**
 * Helpers for tests of codecs on topics: sending and reading in a line, and the schema settings of both brokers.
 */
import { Effect, Stream } from "effect"
import assert from "node:assert"
import { randomUUID } from "node:crypto"
import { toWire } from "../../src/Codec/schemaInfo.ts"
import { type Codec, Consumer, type Message, Producer, Topic } from "../../src/index.ts"
import type * as TestBroker from "../../src/testing/TestBroker.ts"
import { admin } from "../pulsar/admin.ts"

export const produce = <A>(name: string, codec: Codec.Codec<A>) =>
  Producer.make({ topic: Topic.make(name, { codec }), batching: { maxDelay: 0 } })

export const write = <A>(name: string, codec: Codec.Codec<A>, ...values: ReadonlyArray<NoInfer<A>>) =>
  Effect.scoped(Effect.flatMap(produce(name, codec), (producer) => producer.sendAll(values)))

export const subscribe = <A>(name: string, codec: Codec.Codec<A>, options: Partial<Consumer.Options<A>> = {}) =>
  Consumer.make({
    topic: Topic.make(name, { codec }),
    subscription: randomUUID(),
    initialPosition: "earliest",
    ...options
  })

export const take = <A>(consumer: Consumer.Consumer<A>, count: number) =>
  Stream.runCollect(Stream.take(consumer.deliveries, count))

/** A message's value, or the text of its error. */
export const outcomeOf = <A>(delivery: Message.Delivery<A>): A | string =>
  delivery._tag === "Message"
    ? delivery.value
    : delivery._tag === "Undecodable"
    ? delivery.error.message
    : delivery._tag

export const readDeliveries = <A>(name: string, codec: Codec.Codec<A>, count: number) =>
  Effect.flatMap(subscribe(name, codec), (consumer) => take(consumer, count))

export const read = <A>(name: string, codec: Codec.Codec<A>, count: number) =>
  Effect.map(readDeliveries(name, codec, count), (all) => all.map(outcomeOf))

/** Stores schema versions, the oldest first, at less cost than producers would. `name` is a full name. */
export const storeVersions = (
  { broker }: TestBroker.TestBroker,
  name: string,
  versions: ReadonlyArray<Codec.SchemaInfo>
) => {
  for (const schema of versions) {
    assert(broker.cluster.schemas.admitProducer(name, toWire(schema)) instanceof Uint8Array)
  }
}

export const versionOf = ({ schemaVersion }: Message.Envelope) => schemaVersion?.at(-1)

export interface SchemaAdmin {
  /** Makes the namespace if it is new. */
  readonly setSchemaPolicy: (namespace: string, policy: TestBroker.SchemaPolicy) => Promise<void>
  readonly deleteSchema: (topic: string, force: boolean) => Promise<void>
}

export const pulsarSchemaAdmin = (adminUrl: string): SchemaAdmin => {
  const { request, setRetention } = admin(adminUrl)
  const made = new Set<string>()
  return {
    setSchemaPolicy: async (namespace, { autoUpdate, compatibility, validationEnforced }) => {
      const path = `namespaces/${namespace}`
      // Without retention, the broker's periodic trim deletes the messages from before `changePolicy`, if no subscription has them.
      if (!made.has(namespace)) await request("PUT", path).then(() => setRetention(namespace, -1, -1))
      made.add(namespace)
      if (compatibility) await request("PUT", `${path}/schemaCompatibilityStrategy`, `"${compatibility}"`)
      if (autoUpdate === false) await request("POST", `${path}/isAllowAutoUpdateSchema`, false)
      if (validationEnforced) await request("POST", `${path}/schemaValidationEnforced`, true)
    },
    deleteSchema: (topic, force) => request("DELETE", `schemas/${topic.split("://")[1]}/schema?force=${force}`)
  }
}

/** A topic's name in a new namespace. */
export const topicUnder = (admin: SchemaAdmin, policy: TestBroker.SchemaPolicy) =>
  Effect.promise(async () => {
    const namespace = `public/schemas-${randomUUID()}`
    await admin.setSchemaPolicy(namespace, policy)
    return `persistent://${namespace}/t`
  })

/** Changes the policy of a topic's namespace. The topic is unloaded, so that it follows the policy at once. */
export const changePolicy = (
  admin: SchemaAdmin & { unload(topic: string): Promise<void> },
  topic: string,
  policy: TestBroker.SchemaPolicy
) =>
  Effect.promise(async () => {
    await admin.setSchemaPolicy(topic.split("/").slice(2, 4).join("/"), policy)
    await admin.unload(topic)
  })
