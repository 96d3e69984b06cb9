/**
 * The members of one subscription of a scalable topic, as its controller knows them. It tells each its segments, and looks for sealed
 * segments that the subscription has drained.
 */
import { CommandType } from "../../../Protocol/frame.ts"
import type { ScalableConsumerAssignmentInput } from "../../../Protocol/PulsarApiGenerated.js"
import type { Link } from "../consumer.ts"
import { deal, heldBack, type Share } from "./assignment.ts"
import { bucketRanges, type Segment } from "./segments.ts"

export interface GroupContext {
  readonly layout: { readonly epoch: number; readonly segments: ReadonlyArray<Segment> }
  readonly isDrained: (segment: Segment) => boolean
  readonly schedule: (millis: number, run: () => void) => () => void
  /** The first pause between two looks at the sealed segments. With 0 the cluster calls `look` after each command. */
  readonly drainCheckMillis: number
  readonly onEmpty: () => void
}

interface Member {
  /** Undefined while it has no connection. */
  link: Link | undefined
  readonly id: number
  /** The open connections on which this name has registered, with the id that it has there. */
  readonly registrations: Map<Link, number>
  cancelEviction?: () => void
}

/** How long a member keeps its share without a connection. */
const graceMillis = 60_000
const longestPauseMillis = 15 * 60_000

export class Group {
  readonly members = new Map<string, Member>()
  private readonly context: GroupContext
  /** A segment stays in here even if a seek gives it a backlog again. */
  private readonly drained = new Set<number>()
  /** Whether a member of each type has ever joined. That affects all members, until the group is empty. */
  private hadStreamMember = false
  hadCheckpointMember = false
  private cancelLook: (() => void) | undefined

  constructor(context: GroupContext) {
    this.context = context
  }

  /** A known name only moves to the new connection. Nobody else is told, and the next look doesn't come sooner. */
  join(name: string, link: Link, id: number, isStream: boolean): ScalableConsumerAssignmentInput {
    const before = this.members.get(name)
    before?.cancelEviction?.()
    this.members.set(name, { link, id, registrations: (before?.registrations ?? new Map()).set(link, id) })
    if (isStream) this.hadStreamMember = true
    else this.hadCheckpointMember = true
    if (before === undefined) this.changed(name)
    return this.toWire(this.shares().get(name)!)
  }

  /** The id must be the newest of its name, but the connection need not be. */
  leave(link: Link, id: number): void {
    for (const [name, member] of this.members) {
      if (member.registrations.get(link) !== id) continue
      member.registrations.delete(link)
      if (member.id === id) this.remove(name)
    }
  }

  /** As on Pulsar 5.0.1, the end of an older connection counts too, even if the member has registered on a new one. */
  disconnected(link: Link): void {
    for (const [name, member] of this.members) {
      if (!member.registrations.delete(link) || member.link === undefined) continue
      member.link = undefined
      member.cancelEviction = this.context.schedule(graceMillis, () => this.remove(name))
    }
  }

  /** Tells the members their shares, and begins again with the shortest pause between looks. */
  changed(except?: string): void {
    if (this.context.drainCheckMillis === 0) this.findDrained()
    else this.lookAfter(this.context.drainCheckMillis)
    this.tell(except)
  }

  look(): void {
    if (this.findDrained()) this.changed()
  }

  /** The segments that wait for an ancestor's backlog. */
  heldBack(): ReadonlySet<number> {
    return this.hadStreamMember ? heldBack(this.context.layout.segments, this.drained) : new Set()
  }

  shares(): ReadonlyMap<string, ReadonlyArray<Share>> {
    const names = [...this.members.keys()].sort()
    const held = this.heldBack()
    const open = this.context.layout.segments.filter(({ id }) => !held.has(id) && !this.drained.has(id))
    const shares = deal(open, names.length, !this.hadCheckpointMember)
    return new Map(names.map((name, i) => [name, shares[i]]))
  }

  close(): void {
    this.cancelLook?.()
    for (const { cancelEviction } of this.members.values()) cancelEviction?.()
    this.context.onEmpty()
  }

  private remove(name: string): void {
    this.members.get(name)?.cancelEviction?.()
    this.members.delete(name)
    if (this.members.size === 0) this.close()
    else this.tell()
  }

  private undrained(): ReadonlyArray<Segment> {
    if (!this.hadStreamMember) return []
    return this.context.layout.segments.filter(({ id, sealed }) => sealed !== undefined && !this.drained.has(id))
  }

  private findDrained(): boolean {
    const found = this.undrained().filter(this.context.isDrained)
    for (const { id } of found) this.drained.add(id)
    return found.length > 0
  }

  private lookAfter(millis: number): void {
    this.cancelLook?.()
    this.cancelLook = this.undrained().length === 0 ? undefined : this.context.schedule(millis, () => {
      this.cancelLook = undefined
      if (this.findDrained()) this.changed()
      else this.lookAfter(Math.min(2 * millis, longestPauseMillis))
    })
  }

  private tell(except?: string): void {
    for (const [name, shares] of this.shares()) {
      const { id, link } = this.members.get(name)!
      if (name === except) continue
      link?.send({
        type: CommandType.SCALABLE_TOPIC_ASSIGNMENT_UPDATE,
        scalableTopicAssignmentUpdate: { consumerId: id, assignment: this.toWire(shares) }
      })
    }
  }

  private toWire(shares: ReadonlyArray<Share>): ScalableConsumerAssignmentInput {
    return {
      layoutEpoch: this.context.layout.epoch,
      segments: shares.map(({ isShared, segment }) => ({
        segmentId: segment.id,
        hashStart: segment.start,
        hashEnd: segment.end,
        segmentTopic: segment.topic,
        bucketRanges: isShared ? bucketRanges(segment.buckets) : []
      }))
    }
  }
}
