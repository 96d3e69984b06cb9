/**
 * One scalable topic and its controller: the layout, its changes, and the subscriptions that the controller knows. Each segment is an
 * ordinary topic of the cluster.
 *
 * It loses messages where Pulsar 5.0.1 does: only a known subscription gets cursors on new segments, or keeps a sealed one.
 */
import type { Topic, TopicContext } from "../topic.ts"
import { Group } from "./group.ts"
import {
  initialBuckets,
  initialRanges,
  isLegacy,
  legacySegments,
  type Moment,
  type Range,
  type Segment,
  segmentName
} from "./segments.ts"

export interface ScalableOptions {
  readonly scalableTopics: boolean
  readonly drainCheckMillis: number
}

/** The part of the cluster that scalable topics use. */
export interface Cluster {
  readonly options: ScalableOptions & Pick<TopicContext, "now" | "schedule">
  readonly topics: ReadonlyMap<string, Topic>
  readonly create: (name: string) => Topic
  readonly partitionNames: (topic: string) => ReadonlyArray<string>
  readonly scalable: {
    readonly topics: ReadonlyMap<string, ScalableTopic>
    readonly nextMillis: () => number
    readonly tellLayout: (topic: string) => void
  }
}

/** How a change of the layout ends the segments that it replaces. */
export interface Sealing {
  readonly seal: (topic: Topic) => void
  /** The time between the seal and the new layout. */
  readonly layoutDelayMillis: number
}

export class ScalableTopic {
  readonly name: string
  readonly properties: Readonly<Record<string, string>>
  readonly groups = new Map<string, Group>()
  /** The types of the subscriptions that the admin API has created. These are known also without a member. */
  readonly declared = new Map<string, string>()
  /** By id, so parents come before their children. */
  segments: ReadonlyArray<Segment> = []
  epoch = 0
  nextId = 0
  /** As the admin API has stored it. TestBroker never changes a layout by itself. */
  autoScalePolicy: unknown
  private readonly cluster: Cluster

  /** `legacy` names the classic topics of a migration, which the caller has terminated. */
  constructor(
    cluster: Cluster,
    name: string,
    count: number,
    properties: ScalableTopic["properties"],
    legacy: ReadonlyArray<string>
  ) {
    this.cluster = cluster
    this.name = name
    this.properties = properties
    const moment = { epoch: 0, millis: cluster.scalable.nextMillis() }
    this.segments = legacySegments(legacy, moment)
    this.nextId = legacy.length
    const buckets = Math.max(1, Math.floor(initialBuckets / count))
    this.replace(this.segments, initialRanges(count), buckets, moment)
  }

  get active(): ReadonlyArray<Segment> {
    return this.segments.filter(({ sealed }) => sealed === undefined)
  }

  /** The topics of the segments, parents first. */
  get parts(): ReadonlyArray<Topic> {
    return this.segments.flatMap(({ topic }) => this.cluster.topics.get(topic) ?? [])
  }

  get knownSubscriptions(): ReadonlyArray<string> {
    return [...new Set([...this.declared.keys(), ...this.groups.keys()])]
  }

  split(id: number, sealing: Sealing): void {
    const parent = this.activeSegment("split", id)
    const { buckets, end, start } = parent
    if (start === end) throw new Error(`Cannot split a range of one hash: ${id}`)
    const middle = (start + end) >> 1
    this.change([parent], [{ start, end: middle }, { start: middle + 1, end }], Math.max(1, buckets >> 1), sealing)
  }

  merge(first: number, second: number, sealing: Sealing): void {
    const parents = [first, second].map((id) => this.activeSegment("merge", id))
    const [low, high] = parents.toSorted((a, b) => a.start - b.start)
    if (low.end + 1 !== high.start) throw new Error(`Segments are not adjacent: ${first} and ${second}`)
    this.change(parents, [{ start: low.start, end: high.end }], low.buckets + high.buckets, sealing)
  }

  rebucket(id: number, buckets: number, sealing: Sealing): void {
    const parent = this.activeSegment("rebucket", id)
    if (!Number.isInteger(buckets) || buckets < 1 || buckets > 1024) {
      throw new Error(`A segment has 1 to 1024 buckets, not ${buckets}`)
    }
    if (buckets === parent.buckets) throw new Error(`Segment ${id} already has ${buckets} buckets`)
    this.change([parent], [parent], buckets, sealing)
  }

  /**
   * Takes the sealed segments that all known subscriptions have drained out of the layout, but none before its parents. A former
   * partition waits for its other subscriptions too. The caller deletes their topics.
   */
  prune(): ReadonlyArray<Segment> {
    const gone: Array<Segment> = []
    const stays = (id: number) => gone.every((segment) => segment.id !== id)
    for (const segment of this.segments) {
      if (segment.sealed === undefined || segment.parents.some(stays)) continue
      const classic = isLegacy(segment) ? this.cluster.topics.get(segment.topic)?.subscriptions.keys() ?? [] : []
      if ([...this.knownSubscriptions, ...classic].every((name) => this.isDrained(segment, name))) gone.push(segment)
    }
    if (gone.length === 0) return gone
    this.segments = this.segments.filter(({ id }) => stays(id))
    for (const segment of this.segments) {
      segment.parents = segment.parents.filter(stays)
      segment.children = segment.children.filter(stays)
    }
    this.epoch += gone.length
    this.announce()
    return gone
  }

  /** Makes a subscription known for good. Its missing cursors on the active segments begin at their start. */
  declare(subscription: string, type: string): void {
    if (!this.declared.has(subscription)) this.declared.set(subscription, type)
    for (const segment of this.active) this.placeCursor(segment, subscription)
  }

  group(subscription: string): Group {
    const { drainCheckMillis, schedule } = this.cluster.options
    const group = this.groups.get(subscription) ?? new Group({
      layout: this,
      isDrained: (segment) => this.isDrained(segment, subscription),
      schedule,
      drainCheckMillis,
      onEmpty: () => this.groups.delete(subscription)
    })
    this.groups.set(subscription, group)
    return group
  }

  /** A segment without the subscription's cursor is not drained, even if it is empty. A deleted former partition is. */
  private isDrained(segment: Segment, subscription: string): boolean {
    const topic = this.cluster.topics.get(segment.topic)
    if (topic === undefined) return isLegacy(segment)
    return topic.subscriptions.get(subscription)?.cursor.backlog(topic.log.end) === 0
  }

  private activeSegment(verb: string, id: number): Segment {
    const found = this.segments.find((segment) => segment.id === id)
    if (found === undefined) throw new Error(`Segment not found: ${id}`)
    if (this.cluster.topics.get(found.topic)?.isTerminated !== false) {
      throw new Error(`Cannot ${verb} non-active segment: ${id}`)
    }
    return found
  }

  private change(parents: ReadonlyArray<Segment>, ranges: ReadonlyArray<Range>, buckets: number, how: Sealing): void {
    const { options, scalable, topics } = this.cluster
    for (const { topic } of parents) how.seal(topics.get(topic)!)
    const goOn = () => {
      if (scalable.topics.get(this.name) !== this) return
      this.replace(parents, ranges, buckets, { epoch: ++this.epoch, millis: scalable.nextMillis() })
      this.announce()
    }
    if (how.layoutDelayMillis > 0) options.schedule(how.layoutDelayMillis, goOn)
    else goOn()
  }

  private replace(
    parents: ReadonlyArray<Segment>,
    ranges: ReadonlyArray<Range>,
    buckets: number,
    created: Moment
  ): void {
    const children = ranges.map(({ end, start }): Segment => {
      const id = this.nextId++
      const topic = segmentName(this.name, id, { start, end })
      return { id, start, end, topic, buckets, created, sealed: undefined, parents: parents.map(idOf), children: [] }
    })
    for (const parent of parents) {
      parent.sealed = created
      parent.children = children.map(idOf)
    }
    this.segments = [...this.segments, ...children]
    for (const child of children) {
      // A segment of a deleted topic of this name can still be there.
      if (!this.cluster.topics.has(child.topic)) this.cluster.create(child.topic)
      for (const subscription of this.knownSubscriptions) this.placeCursor(child, subscription)
    }
  }

  private placeCursor(segment: Segment, subscription: string): void {
    const topic = this.cluster.topics.get(segment.topic)
    topic?.subscription(subscription, true, () => topic.log.first - 1)
  }

  private announce(): void {
    this.cluster.scalable.tellLayout(this.name)
    for (const group of this.groups.values()) group.changed()
  }
}

const idOf = ({ id }: Segment): number => id
