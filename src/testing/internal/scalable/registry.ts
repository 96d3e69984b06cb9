/** The scalable topics of a cluster, and the clients that watch a layout or a namespace. */
import { CommandType } from "../../../Protocol/frame.ts"
import type { ScalableTopicDAGInput } from "../../../Protocol/PulsarApiGenerated.js"
import type { Link } from "../consumer.ts"
import type { Group } from "./group.ts"
import { type Cluster, ScalableTopic } from "./scalableTopic.ts"
import { classicNameOf, initialRanges, legacySegments, toWire, type Urls } from "./segments.ts"

interface Watch {
  readonly link: Link
  readonly id: number
}

interface LayoutWatch extends Watch {
  /** The `topic://` name, also if the client has asked by the classic one. */
  readonly topic: string
  readonly urls: Urls
}

interface NamespaceWatch extends Watch {
  readonly namespace: string
  readonly properties: Readonly<Record<string, string>>
}

const matches = (watch: Pick<NamespaceWatch, "namespace" | "properties">, topic: ScalableTopic): boolean =>
  topic.name.startsWith(`topic://${watch.namespace}/`) &&
  Object.entries(watch.properties).every(([key, value]) => topic.properties[key] === value)

const forget = (watches: Set<Watch>, link: Link, id: number | undefined): void => {
  for (const watch of watches) if (watch.link === link && (id ?? watch.id) === watch.id) watches.delete(watch)
}

export class ScalableTopics {
  readonly topics = new Map<string, ScalableTopic>()
  private readonly cluster: Cluster
  private readonly layoutWatches = new Set<LayoutWatch>()
  private readonly namespaceWatches = new Set<NamespaceWatch>()
  private lastMillis = -1

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** The time of a change. It rises even while the clock stands still, because clients tell a new topic from an old one by it. */
  nextMillis(): number {
    return this.lastMillis = Math.max(this.lastMillis + 1, Math.floor(this.cluster.options.now()))
  }

  create(
    name: string,
    segments: number,
    properties: ScalableTopic["properties"] = {},
    legacy: ReadonlyArray<string> = []
  ): ScalableTopic {
    if (!this.cluster.options.scalableTopics) throw new Error("this broker has the option scalableTopics: false")
    if (this.topics.has(name)) throw new Error(`Scalable topic already exists: ${name}`)
    if (!Number.isInteger(segments) || segments < 1 || segments > 0x10000) {
      throw new Error(`A topic has 1 to 65536 segments, not ${segments}`)
    }
    const topic = new ScalableTopic(this.cluster, name, segments, properties, legacy)
    this.topics.set(name, topic)
    this.tellLayout(name)
    this.tellNamespace(topic, { added: [name] })
    return topic
  }

  /** Those who watch the layout are not told, as on a real broker. The caller deletes the segments' topics. */
  remove(topic: ScalableTopic): void {
    this.topics.delete(topic.name)
    for (const group of topic.groups.values()) group.close()
    this.tellNamespace(topic, { removed: [topic.name] })
  }

  namesIn(namespace: string, properties: NamespaceWatch["properties"] = {}): ReadonlyArray<string> {
    return [...this.topics.values()].filter((topic) => matches({ namespace, properties }, topic))
      .map(({ name }) => name).sort()
  }

  watchLayout(watch: LayoutWatch): void {
    this.layoutWatches.add(watch)
    this.sendLayout(watch)
  }

  unwatchLayout(link: Link, id: number): void {
    forget(this.layoutWatches, link, id)
  }

  tellLayout(topic: string): void {
    for (const watch of this.layoutWatches) if (watch.topic === topic) this.sendLayout(watch)
  }

  watchNamespace(watch: NamespaceWatch): void {
    this.namespaceWatches.add(watch)
    const snapshot = { topics: this.namesIn(watch.namespace, watch.properties) }
    watch.link.send({
      type: CommandType.WATCH_SCALABLE_TOPICS_UPDATE,
      watchScalableTopicsUpdate: { watchId: watch.id, snapshot }
    })
  }

  unwatchNamespace(link: Link, id: number): void {
    forget(this.namespaceWatches, link, id)
  }

  leave(link: Link, consumerId: number): void {
    for (const group of this.groups()) group.leave(link, consumerId)
  }

  disconnected(link: Link): void {
    forget(this.layoutWatches, link, undefined)
    forget(this.namespaceWatches, link, undefined)
    for (const group of this.groups()) group.disconnected(link)
  }

  /** Called after anything that may have moved a cursor. */
  lookForDrained(): void {
    if (this.topics.size === 0 || this.cluster.options.drainCheckMillis > 0) return
    for (const group of this.groups()) group.look()
  }

  private *groups(): Iterable<Group> {
    for (const { groups } of this.topics.values()) yield* groups.values()
  }

  private sendLayout({ id, link, topic, urls }: LayoutWatch): void {
    const found = this.topics.get(topic)
    const dag = found === undefined ? this.madeUpLayout(topic) : toWire(found.epoch, found.segments, urls)
    link.send({
      type: CommandType.SCALABLE_TOPIC_UPDATE,
      scalableTopicUpdate: { sessionId: id, dag, resolvedTopicName: topic }
    })
  }

  /** What a broker answers for a classic name, even if no such topic exists. */
  private madeUpLayout(topic: string): ScalableTopicDAGInput {
    const created = { epoch: 0, millis: Math.floor(this.cluster.options.now()) }
    const segments = legacySegments(this.cluster.partitionNames(classicNameOf(topic)), created)
    return toWire(0, initialRanges(segments.length).map((range, i) => ({ ...segments[i], ...range })))
  }

  private tellNamespace(topic: ScalableTopic, diff: { added?: Array<string>; removed?: Array<string> }): void {
    for (const watch of this.namespaceWatches) {
      if (!matches(watch, topic)) continue
      watch.link.send({
        type: CommandType.WATCH_SCALABLE_TOPICS_UPDATE,
        watchScalableTopicsUpdate: { watchId: watch.id, diff }
      })
    }
  }
}
