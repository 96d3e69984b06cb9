/**
 * The layout of a scalable topic: which segment takes which keys, and which segments must be read before which. Pure.
 *
 * A key's hash has 32 bits. The high 16 choose the segment, and the low 16 the bucket in it. A split, a merge or a rebucket seals
 * segments and opens their children. The order of segments is derived from their ranges and ids, and not from the
 * broker's links between them, so it holds whichever sealed segments the broker prunes.
 */
import * as Result from "effect/Result"
import type { Long, ScalableTopicDAG } from "../../Protocol/PulsarApiGenerated.js"
import * as Uint64 from "../../Protocol/uint64.ts"
import * as TopicName from "../../TopicName.ts"

/** Hashes from `start` to `end`, both included. */
export interface Range {
  readonly start: number
  readonly end: number
}

export interface Segment extends Range {
  /** A later segment has a higher id. */
  readonly id: number
  /** The topic that stores its messages. */
  readonly topic: string
  readonly isSealed: boolean
  /** Whether it was a classic topic or partition before a migration. It then holds keys of any hash. */
  readonly isLegacy: boolean
  /** For each of its keys, the latest earlier segment in this layout that may hold the key. */
  readonly parents: ReadonlyArray<number>
  /** The hashes at which the second and each later bucket begins. */
  readonly bucketSplits: ReadonlyArray<number>
  /** By the broker's clock, in milliseconds. */
  readonly createdAt: number
}

export interface Layout {
  readonly topic: string
  readonly epoch: number
  /** By id, in rising order, so parents come before their children. */
  readonly segments: ReadonlyMap<number, Segment>
  /** The segments that take messages, by range. They cover every hash once. */
  readonly active: ReadonlyArray<Segment>
  /** The URLs of the broker that changes the layout. Either may be empty. */
  readonly controller: { readonly url: string; readonly tlsUrl: string }
}

const maxHash = 0xffff

/** Checks what a broker has sent. The failure says what is wrong with it. */
export const fromWire = (topic: string, dag: ScalableTopicDAG | null | undefined): Result.Result<Layout, string> => {
  if (dag == null) return Result.fail("it is missing")
  const given = dag.segments.map((it) => ({ it, id: Uint64.toNumber(it.segmentId) })).sort((a, b) => a.id - b.id)
  const segments = new Map<number, Segment>()
  const owners: Array<Owner> = [{ start: 0, end: maxHash, segments: [] }]
  for (const { id, it } of given) {
    const { entryBucketSplits: bucketSplits, hashEnd: end, hashStart: start, legacyTopicName } = it
    const isAfter = (ids: ReadonlyArray<Long>, sign: number) => ids.every((to) => sign * (Uint64.toNumber(to) - id) > 0)
    if (segments.has(id)) return Result.fail(`segment ${id} is there twice`)
    if (start > end || end > maxHash) return Result.fail(`segment ${id} has the range ${start} to ${end}`)
    if (!isAfter(it.childIds, 1) || !isAfter(it.parentIds, -1)) {
      return Result.fail(`segment ${id} has a later parent or an earlier child, as in a cycle`)
    }
    if (bucketSplits.some((split, i) => split > maxHash || split <= (bucketSplits[i - 1] ?? 0))) {
      return Result.fail(`the buckets of segment ${id} begin at ${bucketSplits.join(", ")}`)
    }
    const isLegacy = legacyTopicName !== ""
    const parents = isLegacy ? [] : takeOver(owners, { start, end, segments: [id] })
    if (isLegacy) { for (const owner of owners) owner.segments.push(id) }
    const unsealed = parents.find((parent) => !segments.get(parent)!.isSealed)
    if (unsealed !== undefined) return Result.fail(`segment ${id} overlaps the active segment ${unsealed}`)
    segments.set(id, {
      id,
      start,
      end,
      topic: isLegacy ? legacyTopicName : TopicName.segmentOf(topic, { id, start, end }),
      isSealed: it.state !== 0,
      isLegacy,
      parents,
      bucketSplits,
      createdAt: Uint64.toNumber(it.createdAtMs)
    })
  }
  const active = [...segments.values()].filter(({ isLegacy, isSealed }) => !isSealed && !isLegacy)
    .sort((a, b) => a.start - b.start)
  const gap = [-1, ...active.map(({ end }) => end)].find((end, i) => end + 1 !== (active[i]?.start ?? maxHash + 1))
  if (gap !== undefined) return Result.fail(`no active segment takes the hash ${gap + 1}`)
  const controller = { url: dag.controllerBrokerUrl, tlsUrl: dag.controllerBrokerUrlTls }
  return Result.succeed({ topic, epoch: Uint64.toNumber(dag.epoch), segments, active, controller })
}

/** The latest segments so far that may hold the keys of a range. */
interface Owner extends Range {
  readonly segments: Array<number>
}

/** Gives a range to a new owner, and returns the segments that had it. `owners` covers all hashes, in order. */
const takeOver = (owners: Array<Owner>, owner: Owner): ReadonlyArray<number> => {
  const [from, to] = [indexAt(owners, owner.start), indexAt(owners, owner.end)]
  const rests = [{ ...owners[from], end: owner.start - 1 }, owner, { ...owners[to], start: owner.end + 1 }]
  const before = owners.splice(from, to - from + 1, ...rests.filter(({ end, start }) => start <= end))
  return [...new Set(before.flatMap(({ segments }) => segments))]
}

/** The index of the range that holds a hash, in ranges that cover all hashes in order. */
export const indexAt = (ranges: ReadonlyArray<Range>, hash: number): number => {
  let [low, high] = [0, ranges.length - 1]
  while (low < high) {
    const middle = (low + high) >> 1
    if (ranges[middle].end < hash) low = middle + 1
    else high = middle
  }
  return low
}

export const bucketsOf = ({ bucketSplits }: Segment): ReadonlyArray<Range> =>
  [0, ...bucketSplits].map((start, i) => ({ start, end: (bucketSplits[i] ?? maxHash + 1) - 1 }))

/** The segment with the highest id is never pruned, because it is active. */
const newestOf = ({ active }: Layout): Segment => active.reduce((a, b) => a.id > b.id ? a : b)

/**
 * The layout to go on with when a broker sends `heard`. Brokers repeat an epoch, also to name a new controller, and another broker may
 * know only an older one. A topic that was deleted and made again begins at epoch 0, and uses the same ids again.
 */
export const next = (known: Layout, heard: Layout): Layout | "recreated" => {
  const newest = newestOf(heard)
  const isLater = newest.createdAt > newestOf(known).createdAt
  const usesIdAgain = [...heard.segments.values()].some(({ createdAt, id }) =>
    (known.segments.get(id)?.createdAt ?? createdAt) !== createdAt
  )
  if (usesIdAgain || (isLater && heard.epoch <= known.epoch && !known.segments.has(newest.id))) {
    return isLater
      ? "recreated"
      : known
  }
  if (heard.epoch > known.epoch) return heard
  const isSame = heard.controller.url === known.controller.url && heard.controller.tlsUrl === known.controller.tlsUrl
  return heard.epoch < known.epoch || isSame ? known : { ...known, controller: heard.controller }
}

/** The unfinished segments whose earlier keys are all finished. They can be read at the same time, and no key's order changes. */
export const readable = ({ segments }: Layout, isFinished: (segment: Segment) => boolean): ReadonlyArray<Segment> => {
  const passed = new Set<number>()
  const found: Array<Segment> = []
  for (const segment of segments.values()) {
    if (!segment.parents.every((parent) => passed.has(parent))) continue
    if (isFinished(segment)) passed.add(segment.id)
    else found.push(segment)
  }
  return found
}
