/**
 * The segments of a scalable topic: their ranges, buckets and names, and their form on the wire. Pure.
 *
 * It shares no code with the client's layouts, so that a mistake there shows in tests.
 */
import type { ScalableTopicDAGInput } from "../../../Protocol/PulsarApiGenerated.js"

/** Hashes from `start` to `end`, both included. */
export interface Range {
  readonly start: number
  readonly end: number
}

/** A service's addresses, without and with TLS. */
export interface Urls {
  readonly url: string
  readonly tlsUrl: string | undefined
}

/** When a segment was created or sealed. */
export interface Moment {
  readonly epoch: number
  readonly millis: number
}

export interface Segment extends Range {
  readonly id: number
  /** The topic that stores its entries: its own, or a classic one from before a migration. */
  readonly topic: string
  readonly buckets: number
  readonly created: Moment
  sealed: Moment | undefined
  parents: ReadonlyArray<number>
  children: ReadonlyArray<number>
}

const hashes = 0x10000

const allHashes: Range = { start: 0, end: hashes - 1 }

/** The number of buckets that the segments of a new topic share. */
export const initialBuckets = 4

export const initialRanges = (count: number): ReadonlyArray<Range> => {
  const size = Math.floor(hashes / count)
  return Array.from(
    { length: count },
    (_, i) => ({ start: i * size, end: (i + 1 < count ? (i + 1) * size : hashes) - 1 })
  )
}

export const bucketRanges = (count: number): ReadonlyArray<Range> => {
  const startOf = (bucket: number) => Math.floor(bucket * hashes / count)
  return Array.from({ length: count }, (_, i) => ({ start: startOf(i), end: startOf(i + 1) - 1 }))
}

export const bucketSplitsOf = ({ buckets }: Segment): ReadonlyArray<number> =>
  bucketRanges(buckets).slice(1).map(({ start }) => start)

export const isSegmentName = (name: string): boolean => name.startsWith("segment:")

export const isLegacy = ({ topic }: Segment): boolean => !isSegmentName(topic)

const hex = (hash: number) => hash.toString(16).padStart(4, "0")

export const segmentName = (topic: string, id: number, { end, start }: Range): string =>
  `${topic.replace("topic:", "segment:")}/${hex(start)}-${hex(end)}-${id}`

/** The `topic://` name that goes with the full name of a segment, a partition or a classic topic. */
export const scalableNameOf = (name: string): string =>
  name.replace(isSegmentName(name) ? /\/[^/]+$/ : /-partition-\d+$/, "").replace(/^(?:segment|persistent):/, "topic:")

export const classicNameOf = (topic: string): string => topic.replace("topic:", "persistent:")

/** The segments that stand for the partitions of a classic topic. */
export const legacySegments = (partitions: ReadonlyArray<string>, created: Moment): ReadonlyArray<Segment> =>
  partitions.map((topic, id) => ({
    ...allHashes,
    id,
    topic,
    buckets: 1,
    created,
    sealed: undefined,
    parents: [],
    children: []
  }))

/** Pulsar 5.0.1 never names the controller's TLS URL. */
export const toWire = (epoch: number, segments: ReadonlyArray<Segment>, urls?: Urls): ScalableTopicDAGInput => ({
  epoch,
  segments: segments.map((segment) => ({
    segmentId: segment.id,
    hashStart: segment.start,
    hashEnd: segment.end,
    state: segment.sealed === undefined ? 0 : 1,
    parentIds: segment.parents,
    childIds: segment.children,
    createdAtEpoch: segment.created.epoch,
    createdAtMs: segment.created.millis,
    sealedAtEpoch: segment.sealed?.epoch,
    sealedAtMs: segment.sealed?.millis,
    legacyTopicName: isLegacy(segment) ? segment.topic : undefined,
    entryBucketSplits: bucketSplitsOf(segment)
  })),
  segmentBrokers: urls && segments.filter(({ sealed }) => sealed === undefined)
    .map(({ id }) => ({ segmentId: id, brokerUrl: urls.url, brokerUrlTls: urls.tlsUrl })),
  controllerBrokerUrl: urls?.url
})
