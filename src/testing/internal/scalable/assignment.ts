/** Which member of a subscription gets which segment. Pure. */
import type { Segment } from "./segments.ts"

export interface Share {
  readonly segment: Segment
  /** Whether other members read the same segment, and so get some of its buckets. */
  readonly isShared: boolean
}

/** The segments that are not drained, and have an ancestor that is not drained either. */
export const heldBack = (segments: ReadonlyArray<Segment>, drained: ReadonlySet<number>): ReadonlySet<number> => {
  const behind = new Set<number>()
  for (const { id, parents } of segments) {
    if (parents.some((parent) => behind.has(parent) || !drained.has(parent))) behind.add(id)
  }
  return new Set([...behind].filter((id) => !drained.has(id)))
}

/**
 * Deals segments to members in turn, and returns each member's shares. If `mayShare`, members that are left over join a
 * segment that has more buckets than readers.
 */
export const deal = (
  segments: ReadonlyArray<Segment>,
  members: number,
  mayShare: boolean
): ReadonlyArray<ReadonlyArray<Share>> => {
  const byRange = segments.toSorted((a, b) => a.start - b.start || a.end - b.end || a.id - b.id)
  const seats = byRange.flatMap((segment) =>
    Array.from({ length: mayShare ? segment.buckets : 1 }, (_, row) => ({ segment, row }))
  )
  const taken = new Set(seats.toSorted((a, b) => a.row - b.row).slice(0, Math.max(members, segments.length)))
  const shares = seats.filter((seat) => taken.has(seat)).map(({ segment }, _, all) => ({
    segment,
    isShared: all.filter((other) => other.segment === segment).length > 1
  }))
  return Array.from({ length: members }, (_, member) => shares.filter((_, i) => i % members === member))
}
