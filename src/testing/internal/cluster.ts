/**
 * The state that the brokers of one cluster share: namespaces, topics, topic list watchers and the count of stored
 * bytes. It holds no connections.
 */
import { assignTopic } from "../../Client/transactions/coordinatorSession.ts"
import { CommandType } from "../../Protocol/frame.ts"
import type { Link } from "./consumer.ts"
import { topicsHash } from "./hash.ts"
import { type Refusal, refusal } from "./refusal.ts"
import { ScalableTopics } from "./scalable/registry.ts"
import type { ScalableOptions } from "./scalable/scalableTopic.ts"
import { isSegmentName, scalableNameOf, type Urls } from "./scalable/segments.ts"
import { SchemaRegistry } from "./schemaRegistry.ts"
import { partitionOf, Topic, type TopicContext } from "./topic.ts"
import { type CoordinatorOptions, Coordinators, type TransactionFields } from "./transactions/coordinators.ts"
import type { TransactionRef } from "./transactions/transactionBuffer.ts"

export interface ClusterOptions extends Omit<TopicContext, "nextLedgerId">, CoordinatorOptions, ScalableOptions {
  readonly namespaces: ReadonlyArray<string>
  readonly autoCreateTopics: boolean
  readonly deduplication: boolean
  readonly retainedBytes: number
}

interface Watcher {
  readonly link: Link
  readonly id: number
  readonly namespace: string
  readonly pattern: RegExp
  known: ReadonlyArray<string>
}

/** The parts of a full topic name, or of one that leaves out domain, tenant and namespace. */
export const parseTopic = (name: string): { readonly full: string; readonly namespace: string } | undefined => {
  if (name.includes("://")) {
    const parts = /^(persistent|non-persistent|topic|segment):\/\/([^/]+)\/([^/]+)\/(.+)$/.exec(name)
    return parts === null ? undefined : { full: name, namespace: `${parts[2]}/${parts[3]}` }
  }
  const pieces = name.split("/")
  if (pieces.some((piece) => piece === "")) return undefined
  if (pieces.length === 1) return { full: `persistent://public/default/${name}`, namespace: "public/default" }
  if (pieces.length === 3) return { full: `persistent://${name}`, namespace: `${pieces[0]}/${pieces[1]}` }
  return undefined
}

export const fullName = (topic: string): string => {
  const name = parseTopic(topic)
  if (name === undefined) throw new Error(`not a topic name: ${topic}`)
  return name.full
}

export class Cluster {
  readonly options: ClusterOptions
  readonly namespaces: Set<string>
  readonly topics = new Map<string, Topic>()
  readonly partitioned = new Map<string, number>()
  /** The settings of the tenants that the admin API has created. */
  readonly tenants = new Map<string, unknown>()
  /** The policies of each namespace or topic, in the admin API's format. */
  readonly policies = new Map<string, Readonly<Record<string, unknown>>>()
  /** The service URLs of the clusters that topics have moved to. */
  readonly migrated = new Map<string, Urls>()
  readonly coordinators: Coordinators
  /** Segments have coordinators of their own, which give out the same ids as the others. */
  readonly scalableCoordinators: Coordinators
  readonly scalable: ScalableTopics = new ScalableTopics(this)
  readonly schemas = new SchemaRegistry(this.policies)
  private readonly watchers = new Set<Watcher>()
  private readonly context: TopicContext
  private ledgers = 0
  private names = 0
  private sinceTrim = 0

  constructor(options: ClusterOptions) {
    this.options = options
    this.namespaces = new Set(options.namespaces)
    this.context = { ...options, nextLedgerId: () => ++this.ledgers }
    this.coordinators = new Coordinators(options, this.topics)
    this.scalableCoordinators = new Coordinators(options, this.topics, () => this.scalable.lookForDrained())
    if (options.transactionCoordinators > 0) this.partitioned.set(assignTopic, options.transactionCoordinators)
  }

  /** The transaction that a SEND or ACK names. The topic decides whose id that is. */
  transactionOf(command: TransactionFields, topic: Topic, subscription?: string): TransactionRef | undefined {
    return topic.isSegment
      ? this.scalableCoordinators.joined(command, topic.name, subscription)
      : this.coordinators.named(command)
  }

  nextProducerName(): string {
    return `test-broker-0-${this.names++}`
  }

  /** The full name of a topic in a namespace that exists. */
  resolve(name: string): string | Refusal {
    const parsed = parseTopic(name)
    if (parsed === undefined || (!this.options.scalableTopics && /^(?:topic|segment):/.test(name))) {
      return refusal("InvalidTopicName", `Invalid topic name: ${name}`)
    }
    const isKnown = this.namespaces.has(parsed.namespace) || parsed.full.startsWith(assignTopic)
    return isKnown ? parsed.full : refusal("TopicNotFound", "Namespace not found")
  }

  exists(topic: string): boolean {
    return this.topics.has(topic) || this.partitioned.has(topic) || this.scalable.topics.has(topic)
  }

  /** The names of a classic topic's partitions, or else its own name. */
  partitionNames(topic: string): ReadonlyArray<string> {
    const length = this.partitioned.get(topic)
    return length === undefined ? [topic] : Array.from({ length }, (_, i) => `${topic}-partition-${i}`)
  }

  /** The topic and the namespace whose policies apply to a topic, partition or segment, in order of precedence. */
  policyOwnersOf(topic: string): ReadonlyArray<string> {
    const own = isSegmentName(topic) ? scalableNameOf(topic) : topic.replace(/-partition-\d+$/, "")
    return [own, parseTopic(topic)?.namespace ?? ""]
  }

  private policyOf<A>(topic: string, field: string): A | undefined {
    const [own, inherited] = this.policyOwnersOf(topic).map((owner) => this.policies.get(owner)?.[field])
    return (own ?? inherited) as A | undefined
  }

  /** Whether first use creates a topic of this full name. It never creates a segment, or a classic topic beside a scalable one. */
  mayCreate(topic: string): boolean {
    return /^(?:non-)?persistent:/.test(topic) && !this.scalable.topics.has(scalableNameOf(topic)) &&
      this.allowsCreation(topic)
  }

  allowsCreation(topic: string): boolean {
    const policy = this.policyOf<{ readonly allowAutoTopicCreation: boolean }>(topic, "autoTopicCreationOverride")
    return policy?.allowAutoTopicCreation ?? this.options.autoCreateTopics
  }

  deduplicates(topic: string): boolean {
    return this.policyOf<boolean>(topic, "deduplicationEnabled") ?? this.options.deduplication
  }

  /** The topic with this full name. A missing one is created if `mayCreate` allows it. */
  topic(name: string, mayCreate = this.mayCreate(name)): Topic | undefined {
    const found = this.topics.get(name)
    if (found !== undefined) return found
    const partitions = this.partitioned.get(name.replace(/-partition-\d+$/, ""))
    const isPartition = partitionOf(name) >= 0 && partitions !== undefined
    // An unused partition of an existing topic is created on demand. A partition beyond the last one doesn't exist.
    if (isPartition ? partitionOf(name) >= partitions : !mayCreate) return undefined
    return this.create(name)
  }

  create(name: string): Topic {
    const topic = new Topic(name, this.deduplicates(name), this.context)
    if (topic.isSegment) topic.maxMessageSize = this.policyOf(name, "maxMessageSize")
    this.topics.set(name, topic)
    this.tellWatchers()
    return topic
  }

  setPartitions(name: string, partitions: number): void {
    this.partitioned.set(name, partitions)
    for (let i = 0; i < partitions; i++) this.topic(`${name}-partition-${i}`)
  }

  /** Removes a topic's entries and subscriptions, but not its schemas and policies. */
  drop(name: string): void {
    this.topics.delete(name)
    this.tellWatchers()
  }

  remove(name: string): void {
    this.partitioned.delete(name)
    const sharesSchemas = partitionOf(name) >= 0 || isSegmentName(name) ||
      this.scalable.topics.has(scalableNameOf(name))
    if (!sharesSchemas) this.schemas.delete(name, true)
    this.policies.delete(name)
    this.drop(name)
  }

  /** The classic topics of a namespace. A partitioned topic is listed as its partitions. */
  topicsOf(namespace: string, pattern: RegExp | undefined): ReadonlyArray<string> {
    const out: Array<string> = []
    for (const name of this.topics.keys()) {
      if (isSegmentName(name) || parseTopic(name)?.namespace !== namespace) continue
      if (pattern === undefined || pattern.test(name.replace(/-partition-\d+$/, ""))) out.push(name)
    }
    return out.sort()
  }

  watch(link: Link, id: number, namespace: string, pattern: RegExp): ReadonlyArray<string> {
    const known = this.topicsOf(namespace, pattern)
    this.watchers.add({ link, id, namespace, pattern, known })
    return known
  }

  unwatch(link: Link, id: number | undefined): void {
    for (const watcher of this.watchers) {
      if (watcher.link === link && (id === undefined || watcher.id === id)) this.watchers.delete(watcher)
    }
  }

  private tellWatchers(): void {
    for (const watcher of this.watchers) {
      const now = this.topicsOf(watcher.namespace, watcher.pattern)
      const newTopics = now.filter((topic) => !watcher.known.includes(topic))
      const deletedTopics = watcher.known.filter((topic) => !now.includes(topic))
      watcher.known = now
      if (newTopics.length === 0 && deletedTopics.length === 0) continue
      watcher.link.send({
        type: CommandType.WATCH_TOPIC_UPDATE,
        watchTopicUpdate: { watcherId: watcher.id, newTopics, deletedTopics, topicsHash: topicsHash(now) }
      })
    }
  }

  /** Counts newly stored bytes, and drops acknowledged entries each time another eighth of `retainedBytes` has been stored. */
  stored(bytes: number): void {
    this.sinceTrim += bytes
    if (this.sinceTrim < this.options.retainedBytes / 8) return
    this.sinceTrim = 0
    this.trim()
  }

  /** Drops entries that every durable subscription has acknowledged, the oldest of each topic first, down to the limit. */
  private trim(): void {
    let surplus = -this.options.retainedBytes
    for (const topic of this.topics.values()) surplus += topic.log.bytes
    for (const topic of this.topics.values()) {
      if (surplus <= 0) return
      surplus -= topic.log.dropBefore(topic.unneededBefore(), surplus)
    }
  }
}
