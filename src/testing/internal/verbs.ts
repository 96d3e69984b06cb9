/**
 * The operations with which a test inspects and changes a broker's topics and clients.
 */
import * as Effect from "effect/Effect"
import { hasProperty } from "effect/Predicate"
import * as Record from "effect/Record"
import * as Redacted from "effect/Redacted"
import * as Codec from "../../Codec.ts"
import type { EntryId } from "../../MessageId.ts"
import { type MessageMetadataInput, pulsar } from "../../Protocol/PulsarApiGenerated.js"
import type { PulsarError } from "../../PulsarError.ts"
import type { Readable } from "../../Topic.ts"
import type { Broker } from "./broker.ts"
import { fullName } from "./cluster.ts"
import { encodeEntry, type EntryOptions } from "./entryBody.ts"
import { segmentHash } from "./hash.ts"
import * as Inspect from "./inspect.ts"
import { isSegmentName, scalableNameOf } from "./scalable/segments.ts"
import { deleteScalable, makeScalableVerbs, type ScalableVerbs } from "./scalable/verbs.ts"
import type { SchemaPolicy } from "./schemaRegistry.ts"
import { type SentMessage, sentMessages } from "./sentMessages.ts"
import type { Subscription } from "./subscription.ts"
import type { Topic } from "./topic.ts"

/** The addresses of another test broker. */
interface BrokerUrls {
  readonly serviceUrl: string
  readonly tlsServiceUrl: string | undefined
}

/**
 * The operations that inspect and change a test broker, which `TestBroker.Verbs` exports. `Peer` is the type of a second test
 * broker, to which an operation can redirect the clients.
 */
export interface VerbsFor<Peer, Named = string> extends ScalableVerbs<Named> {
  /** Creates a namespace, given as `tenant/namespace`. */
  readonly createNamespace: (namespace: string) => void
  /** Creates a non-partitioned topic, or a scalable topic of one segment. */
  readonly createTopic: (topic: Named) => void
  /** Creates a partitioned topic, or gives it more partitions. */
  readonly createPartitionedTopic: (topic: Named, partitions: number) => void
  /** Closes the topic's producers and consumers, and deletes the topic. */
  readonly deleteTopic: (topic: Named) => void
  /** Creates a subscription at the start or the end of a topic. */
  readonly createSubscription: (topic: Named, subscription: string, from: "earliest" | "latest") => void
  /** Turns message deduplication on or off for a topic. */
  readonly setDeduplication: (topic: Named, enabled: boolean) => void
  /** Changes the given schema settings of a namespace, such as `public/default`. */
  readonly setSchemaPolicy: (namespace: string, policy: SchemaPolicy) => void
  /** Deletes all versions of a topic's schema. With `force` the next schema is version 0 again. */
  readonly deleteSchema: (topic: Named, options?: { readonly force?: boolean | undefined }) => void
  /** Sets a topic's maximum message size, from which chunks are exempt. Producers are not notified. */
  readonly setMaxMessageSize: (topic: Named, bytes: number) => void

  /** Returns the statistics of a topic, of one partition or segment, or of all segments together. */
  readonly stats: (topic: Named) => Inspect.TopicStats
  /** Returns the number of entries that a subscription has not acknowledged, over all partitions or segments. */
  readonly backlog: (topic: Named, subscription: string) => number
  /**
   * Gives the messages that a topic has stored, decoded by its codec, whether or not they are acknowledged. Batches are split,
   * and chunks assembled. Messages of open and aborted transactions are left out, and a missing topic has none.
   *
   * The messages are in the order of storing. Those with the same time are in the order of their partitions or
   * segments. An encrypted or undecodable message is a `DecodeError`. For a topic's name alone, the values are bytes.
   */
  readonly messages: <A = Uint8Array | null>(
    topic: Readable<A> | string
  ) => Effect.Effect<ReadonlyArray<SentMessage<A>>, PulsarError>
  /** Returns the raw entries that are stored on a topic. */
  readonly entries: (topic: Named) => ReadonlyArray<Inspect.StoredEntry>
  /** Returns the record of a subscription's acknowledgements. Of a scalable topic, name one segment. */
  readonly ackBook: (topic: Named, subscription: string) => Inspect.AckBook
  /** Returns the names of all topics. Segments are not listed. */
  readonly topics: () => ReadonlyArray<string>

  /**
   * Appends an entry to a topic without validating it, and returns its position. `corrupt` breaks its checksum. On a scalable
   * topic its key chooses the segment.
   */
  readonly publishRaw: (
    topic: Named,
    metadata: Partial<MessageMetadataInput>,
    payload: Uint8Array | string,
    options?: EntryOptions
  ) => EntryId
  /** Redelivers the given entries, or all unacknowledged entries. */
  readonly redeliver: (topic: Named, subscription: string, ids?: ReadonlyArray<EntryId>) => void
  /**
   * Makes a Shared subscription forget which consumer gets the remaining chunks of a message. Real brokers sometimes do
   * this (4.0.8, with several consumers and few permits). The next chunk is then not dispatched, and blocks all later
   * entries.
   */
  readonly forgetChunkOwners: (topic: Named, subscription: string) => void

  /** Closes a topic's producers and consumers, and continues in a new ledger. `assignedUrl` names their next broker. */
  readonly unload: (topic: Named, options?: { readonly assignedUrl?: string | undefined }) => void
  /** Terminates a topic: consumers can read it to its end, and producers can't write to it any more. */
  readonly terminate: (topic: Named) => void
  /** Closes the matching producers, and returns their number. Commands that clients still send for them are ignored. */
  readonly closeProducer: (
    which: {
      readonly name?: string | undefined
      readonly topic?: Named | undefined
      readonly producerId?: number | undefined
      readonly connection?: number | undefined
    },
    options?: { readonly assignedUrl?: string | undefined }
  ) => number
  /** Closes the matching consumers, and returns their number. */
  readonly closeConsumer: (
    which: {
      readonly name?: string | undefined
      readonly topic?: Named | undefined
      readonly subscription?: string | undefined
      readonly consumerId?: number | undefined
      readonly connection?: number | undefined
    },
    options?: { readonly assignedUrl?: string | undefined }
  ) => number
  /** Redirects lookups of a topic to another broker. `undefined` removes the redirect. */
  readonly redirect: (
    topic: Named,
    target: Peer | string | undefined,
    options?: { readonly authoritative?: boolean | undefined }
  ) => void
  /**
   * Tells a topic's producers and consumers that it has migrated to another cluster, and closes them. Producers and
   * consumers that connect later are sent there too.
   */
  readonly topicMigrated: (topic: Named, target: Peer | string) => void

  /** Returns the ids of the open transactions. */
  readonly openTransactions: () => ReadonlyArray<string>
  /** Aborts all open transactions, as an operator can. Clients are not notified. */
  readonly abortTransactions: () => void
  /** Unloads the transaction coordinators. Clients must look them up again, and open transactions stay open. */
  readonly unloadCoordinators: () => void

  /** Drops all connections, or the connection with the given id. */
  readonly dropConnections: (connection?: number) => void
  /** Stops reading from clients, so that their writes eventually block. */
  readonly stopReading: () => void
  /** Resumes reading after `stopReading`. */
  readonly resumeReading: () => void
  /** Splits the broker's writes into pieces of the given size. `undefined` turns splitting off. */
  readonly split: (bytes: number | undefined) => void
  /** Buffers all of the broker's writes. The returned function sends them as one write. */
  readonly glue: () => () => void
  /**
   * Withholds send receipts, for one topic or all, until `releaseReceipts`. The messages are stored and dispatched, but
   * deduplication treats them as not yet persisted.
   */
  readonly withholdReceipts: (topic?: Named) => void
  /** Sends the oldest `count` withheld receipts. Without `count` it sends all of them, and stops withholding. */
  readonly releaseReceipts: (count?: number) => void
  /** Returns the number of withheld receipts. */
  readonly heldReceipts: () => number
  /** Changes the token that new connections must present. Existing connections are not challenged. */
  readonly setToken: (token: Redacted.Redacted | string | undefined) => void
  /** Sends an authentication challenge to all connections, or to the connection with the given id. */
  readonly authChallenge: (connection?: number) => void
}

const urlsOf = (target: BrokerUrls | string) =>
  typeof target === "string"
    ? { url: target, tlsUrl: target.startsWith("pulsar+ssl") ? target : undefined }
    : { url: target.serviceUrl, tlsUrl: target.tlsServiceUrl }

const anyBytes: Readable<unknown>["codec"] = Codec.encoded(Codec.bytes)

/** A topic or its name. */
export type TopicOrName = Readable<unknown> | string

const isTopic = (value: unknown): value is Readable<unknown> => hasProperty(value, "name") && "codec" in value

/** A verb's first argument is a topic, a filter that may have one, or something else. */
const withName = (first: unknown): unknown =>
  isTopic(first) ? first.name : hasProperty(first, "topic") ? { ...first, topic: withName(first.topic) } : first

/** The verbs for a test, which take a topic wherever they take a name. */
export const takingTopics = ({ messages, ...verbs }: VerbsFor<BrokerUrls>) =>
  ({
    messages,
    ...Record.map(
      verbs,
      (verb: Function) => (first: unknown, ...rest: ReadonlyArray<unknown>) => verb(withName(first), ...rest)
    )
  }) as VerbsFor<BrokerUrls, TopicOrName>

export const makeVerbs = (broker: Broker): VerbsFor<BrokerUrls> => {
  const { cluster } = broker

  const scalable = (topic: string) => cluster.scalable.topics.get(topic)
  const madeScalable = (topic: string) =>
    topic.startsWith("topic:") ? scalable(topic) ?? cluster.scalable.create(fullName(topic), 1) : undefined
  const made = (topic: string): Topic => {
    const name = fullName(topic)
    if (isSegmentName(name)) return known(name)
    return cluster.topic(name, true) ?? cluster.create(name)
  }
  const known = (topic: string): Topic => {
    if (scalable(topic) !== undefined) throw new Error(`name one segment of ${topic}, as segments() gives it`)
    const found = cluster.topics.get(fullName(topic))
    if (found === undefined) throw new Error(`there is no topic ${fullName(topic)}`)
    return found
  }
  const subscriptionOf = (topic: Topic, name: string): Subscription => {
    const found = topic.subscriptions.get(name)
    if (found === undefined) throw new Error(`there is no subscription ${name} of ${topic.name}`)
    return found
  }
  /** A topic, or all partitions or segments of one. */
  const allOf = (topic: string): ReadonlyArray<Topic> =>
    scalable(topic)?.parts ?? cluster.partitionNames(fullName(topic)).map(known)
  /** A topic, or those segments of one that have the subscription. */
  const subscribed = (topic: string, subscription: string): ReadonlyArray<Topic> => {
    const parts = scalable(topic)?.parts.filter(({ subscriptions }) => subscriptions.has(subscription))
    if (parts?.length === 0) throw new Error(`there is no subscription ${subscription} of ${topic}`)
    return parts ?? [known(topic)]
  }
  /** The parts that a setting applies to. A scalable topic keeps it for its later segments. */
  const configured = (topic: string, policy: Readonly<Record<string, unknown>>): ReadonlyArray<Topic> => {
    const parts = madeScalable(topic)?.parts
    if (parts !== undefined) cluster.policies.set(topic, { ...cluster.policies.get(topic), ...policy })
    return parts ?? [made(topic)]
  }
  const takerOf = (topic: string, { partitionKey, partitionKeyB64Encoded }: Partial<MessageMetadataInput>): Topic => {
    const hash = segmentHash(Buffer.from(partitionKey ?? "", partitionKeyB64Encoded ? "base64" : "utf8"))
    return made(madeScalable(topic)?.active.find(({ end, start }) => start <= hash && hash <= end)?.topic ?? topic)
  }
  /** Whether a value matches an optional filter. */
  const fits = <A>(wanted: A | undefined, is: A): boolean => wanted === undefined || wanted === is
  const connections = (id?: number) => [...broker.connections.values()].filter((one) => fits(id, one.id))
  const fitsTopic = (wanted: string | undefined, { isSegment, name }: Topic): boolean =>
    fits(wanted && fullName(wanted), name) || (isSegment && wanted === scalableNameOf(name))

  return {
    ...makeScalableVerbs(broker),
    createNamespace: (namespace) => void cluster.namespaces.add(namespace),
    createTopic: (topic) => void (madeScalable(topic) ?? made(topic)),
    createPartitionedTopic: (topic, partitions) => {
      if (topic.startsWith("topic:")) throw new Error(`${topic} has segments, not partitions; use createScalableTopic`)
      cluster.setPartitions(fullName(topic), partitions)
    },
    deleteTopic: (topic) => {
      const whole = scalable(topic)
      if (whole !== undefined) return deleteScalable(broker, whole, true)
      for (const one of allOf(topic)) {
        broker.unload(one, undefined)
        cluster.remove(one.name)
      }
      cluster.remove(fullName(topic))
    },
    createSubscription: (topic, subscription, from) => {
      const whole = madeScalable(topic)
      const hasParts = whole !== undefined || cluster.partitioned.has(fullName(topic))
      for (const one of hasParts ? allOf(topic) : [made(topic)]) {
        one.subscription(subscription, true, () => (from === "earliest" ? one.log.first : one.log.end) - 1)
      }
      whole?.declare(subscription, "QUEUE")
    },
    setSchemaPolicy: (namespace, policy) => cluster.schemas.setPolicy(namespace, policy),
    deleteSchema: (topic, options) => cluster.schemas.delete(fullName(topic), options?.force === true),
    setDeduplication: (topic, enabled) => {
      for (const one of configured(topic, { deduplicationEnabled: enabled })) one.deduplication = enabled
    },
    setMaxMessageSize: (topic, bytes) => {
      for (const one of configured(topic, { maxMessageSize: bytes })) one.maxMessageSize = bytes
    },

    stats: (topic) =>
      scalable(topic) === undefined ? Inspect.topicStats(known(topic)) : Inspect.combinedStats(allOf(topic)),
    backlog: (topic, subscription) =>
      (scalable(topic) === undefined ? allOf(topic) : subscribed(topic, subscription)).reduce(
        (sum, one) => sum + subscriptionOf(one, subscription).cursor.backlog(one.log.end),
        0
      ),
    messages: <A>(topic: Readable<A> | string) =>
      Effect.suspend(() => {
        const { codec, name } = typeof topic === "string"
          ? { name: topic, codec: anyBytes as Readable<A>["codec"] }
          : topic
        const whole = scalable(name)
        const stores = whole?.segments ?? cluster.partitionNames(fullName(name)).map((topic) => ({ topic, id: -1 }))
        const sources = stores.flatMap(({ id, topic }) => {
          const part = cluster.topics.get(topic)
          return part === undefined ? [] : [{ part, topic: whole?.name ?? topic, segment: id }]
        })
        return sentMessages(sources, codec, cluster.schemas)
      }),
    entries: (topic) =>
      (scalable(topic)?.parts ?? [known(topic)]).flatMap(({ log }) => log.stored().map(Inspect.storedEntry)),
    ackBook: (topic, subscription) => Inspect.ackBook(known(topic), subscriptionOf(known(topic), subscription)),
    topics: () => [...cluster.topics.keys(), ...cluster.scalable.topics.keys()].filter((name) => !isSegmentName(name)),

    publishRaw: (topic, metadata, payload, options) => {
      const to = takerOf(topic, metadata)
      const whole = { producerName: "raw", sequenceId: to.log.end, publishTime: broker.now(), ...metadata }
      const body = encodeEntry(whole, payload, options)
      const decoded = pulsar.proto.MessageMetadata.decode(pulsar.proto.MessageMetadata.encode(whole).finish())
      const entry = to.append(decoded, body, Buffer.byteLength(payload))
      cluster.stored(body.length)
      to.dispatch()
      return Inspect.entryId(entry)
    },
    redeliver: (topic, subscription, ids) => {
      for (const from of subscribed(topic, subscription)) {
        const { consumers, dispatcher } = subscriptionOf(from, subscription)
        const indexes = ids
          ?.map((id) => from.log.find({ ledgerId: Number(id.ledgerId), entryId: Number(id.entryId) }))
          .filter((index) => index !== undefined)
        for (const consumer of consumers.slice()) dispatcher?.redeliver(consumer, indexes)
      }
    },
    forgetChunkOwners: (topic, subscription) => {
      for (const one of subscribed(topic, subscription)) {
        subscriptionOf(one, subscription).dispatcher?.forgetChunkOwners()
      }
    },

    unload: (topic, options) => {
      for (const one of allOf(topic)) broker.unload(one, options?.assignedUrl)
    },
    terminate: (topic) => {
      for (const one of allOf(topic)) broker.terminate(one)
    },
    closeProducer: (which, options) => {
      let closed = 0
      for (const connection of connections(which.connection)) {
        for (const [id, { producer, topic }] of [...connection.producers]) {
          const isMeant = fits(which.name, producer.name) && fits(which.producerId, id) &&
            fitsTopic(which.topic, topic)
          if (!isMeant) continue
          broker.closeProducer(connection, id, options?.assignedUrl)
          closed++
        }
      }
      return closed
    },
    closeConsumer: (which, options) => {
      let closed = 0
      for (const connection of connections(which.connection)) {
        for (const [id, { consumer, subscription, topic }] of [...connection.consumers]) {
          const isMeant = fits(which.name, consumer.name) && fits(which.consumerId, id) &&
            fits(which.subscription, subscription.name) && fitsTopic(which.topic, topic)
          if (!isMeant) continue
          broker.closeConsumer(connection, id, options?.assignedUrl)
          closed++
        }
      }
      return closed
    },
    redirect: (topic, target, options) => {
      const name = fullName(topic)
      if (target === undefined) broker.redirects.delete(name)
      else broker.redirects.set(name, { ...urlsOf(target), authoritative: options?.authoritative ?? true })
    },
    topicMigrated: (topic, target) => {
      for (const one of allOf(topic)) broker.migrate(one, urlsOf(target))
    },

    openTransactions: () => [...cluster.coordinators.open.keys(), ...cluster.scalableCoordinators.open.keys()],
    abortTransactions: () => {
      for (const coordinators of [cluster.coordinators, cluster.scalableCoordinators]) {
        for (const transaction of coordinators.open.values()) coordinators.end(transaction, false)
      }
    },
    unloadCoordinators: () => cluster.coordinators.loaded.clear(),

    dropConnections: (id) => connections(id).forEach((connection) => connection.destroy()),
    stopReading: () => {
      broker.isReading = false
      connections().forEach(({ wire }) => wire.pause())
    },
    resumeReading: () => {
      broker.isReading = true
      connections().forEach(({ wire }) => wire.resume())
    },
    split: (bytes) => {
      broker.outgoing.pieceSize = bytes
    },
    glue: () => {
      broker.outgoing.isHeld = true
      return () => {
        broker.outgoing.isHeld = false
        connections().forEach((connection) => connection.flush())
      }
    },
    withholdReceipts: (topic) => broker.receipts.withhold(topic === undefined ? undefined : fullName(topic)),
    releaseReceipts: (count) => broker.receipts.release(count),
    heldReceipts: () => broker.receipts.waiting,
    setToken: (token) => {
      broker.token = typeof token === "string" ? Redacted.make(token) : token
    },
    authChallenge: (id) => connections(id).forEach((connection) => connection.challenge())
  }
}
