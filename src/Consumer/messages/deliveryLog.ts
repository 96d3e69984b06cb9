/**
 * Knows which messages the application has and has not settled, and since when. Mutable, without an Effect runtime.
 *
 * Each session has a list of such entries, the oldest first. Its links are reused, so a message allocates nothing. They hold no
 * message or metadata, so an application that never settles doesn't fill the memory.
 *
 * The warnings of a stalled application read the lists, and so does `redeliverUnacknowledged`, which counts an attempt for each message.
 */
import { type Part, shownNameOf } from "../../Client/parts.ts"
import { type EntryId, keyOf, lastOf, MessageId } from "../../MessageId.ts"
import { State } from "./messageState.ts"

/** The most entries to follow for a consumer. Later ones are left out, so the oldest is still known. */
const maxLinks = 10_000

const noEntries: ReadonlyArray<EntryId> = []

/** A message that the application has, with the time since which nothing has happened to it. */
export interface Unsettled {
  readonly topic: string
  readonly messageId: MessageId
  /** In seconds of the client's `Pulse`. */
  readonly since: number
  /** Orders the messages of one second. */
  readonly takenAs: number
  /** Whether the application has settled a message that it got later. */
  readonly isOvertaken: boolean
}

/** The fields of a `DeliveredEntry` that a list uses. */
interface Followed {
  readonly entries: ReadonlyArray<EntryId>
  readonly batchSize: number
  readonly takenAs: number
  link: Link | undefined
  activeAt: number
}

export class Link {
  previous: Link = this
  next: Link = this
  /** The `takenAs` of the entry, or 0 for an unused link. It tells an entry that its link has been reused. */
  takenAs = 0
  entries = noEntries
  batchSize = 0
  states: Uint8Array | undefined
  /** How many of the entry's messages the application has. */
  count = 0
  since = 0
  /** The batch indexes that the application has settled by id, which their states don't show. */
  settledById: Set<number> | undefined

  /** The batch indexes of the messages that the application has. An entry without a batch has the index 0. */
  get indexes(): ReadonlyArray<number> {
    const { settledById, states = [State.delivered] } = this
    return [...states.keys()].filter((index) => states[index] === State.delivered && settledById?.has(index) !== true)
  }

  detach(): void {
    this.previous.next = this.next
    this.next.previous = this.previous
    this.previous = this.next = this
  }

  moveBefore(other: Link): void {
    this.detach()
    this.previous = other.previous
    this.next = other
    other.previous = this.previous.next = this
  }
}

/** What the lists of one consumer share. */
export class DeliveryLog {
  readonly time: { readonly seconds: number }
  /** When the application last took a message from the queue. */
  takenAt: number
  /** When the application last settled a message, or gave it back. */
  settledAt: number
  /** The highest `takenAs` of the settled messages. */
  furthestSettled = 0
  /** How many messages the application has got. */
  deliveries = 0
  /** Whether the application acknowledges cumulatively, so that it leaves messages unsettled on purpose. */
  isCumulative = false
  readonly unused = new Link()
  private links = 0

  constructor(time: { readonly seconds: number }) {
    this.time = time
    this.takenAt = this.settledAt = time.seconds
  }

  unusedLink(): Link | undefined {
    if (this.unused.next !== this.unused) return this.unused.next
    if (this.links === maxLinks) return undefined
    this.links++
    return new Link()
  }
}

interface Deps {
  readonly log: DeliveryLog
  readonly part: Part
  /** Whether messages wait to be settled. They don't in a reader, or on a non-persistent topic. */
  readonly needsSettling: boolean
  /** Whether an entry is acknowledged cumulatively, or through another delivery of it. */
  readonly isCovered: (entry: EntryId) => boolean
}

/** The entries of one session of which the application has unsettled messages. */
export class DeliveryList {
  private readonly deps: Deps
  private readonly log: DeliveryLog
  private readonly ends = new Link()
  /** The links by their first entry. Most programs never settle by id, so it is made at the first such call. */
  private byEntry: Map<string, ReadonlyArray<Link>> | undefined

  constructor(deps: Deps) {
    this.deps = deps
    this.log = deps.log
  }

  onTaken(): void {
    this.log.takenAt = this.log.time.seconds
  }

  /** Called when the application gets a message of the entry. `states` has the state of each message of a batch. */
  onDelivered(received: Followed, states: Uint8Array | undefined): void {
    this.log.deliveries++
    const link = linkOf(received) ?? this.follow(received, states)
    if (link !== undefined) link.count++
    // The messages of a batch mostly come in one second, and then its link is in place already.
    if (link?.count === 1 || received.activeAt !== this.log.time.seconds) this.onProgress(received)
  }

  private follow(received: Followed, states: Uint8Array | undefined): Link | undefined {
    const link = this.deps.needsSettling ? this.log.unusedLink() : undefined
    if (link === undefined) return undefined
    link.takenAs = received.takenAs
    link.batchSize = received.batchSize
    link.states = states
    link.entries = received.entries
    this.index(link)
    return received.link = link
  }

  /** Restarts the entry's time, because the application has got another message of it, or another piece of its stream. */
  onProgress(received: Followed): void {
    received.activeAt = this.log.time.seconds
    const link = linkOf(received)
    if (link === undefined) return
    link.entries = received.entries
    link.since = received.activeAt
    link.moveBefore(this.ends)
  }

  /** Called when the application no longer has a message of the entry. */
  onSettled(received: Followed): void {
    const { log } = this
    log.settledAt = log.time.seconds
    if (received.takenAs > log.furthestSettled) log.furthestSettled = received.takenAs
    const link = linkOf(received)
    if (link === undefined) return
    if (--link.count === 0 || (link.settledById !== undefined && link.indexes.length === 0)) this.forget(link)
  }

  /** Called when the application has settled an id whose message the client doesn't hold. */
  onSettledById(id: MessageId): void {
    this.log.settledAt = this.log.time.seconds
    if (this.byEntry === undefined) {
      this.byEntry = new Map()
      for (let { next: link } = this.ends; link !== this.ends; link = link.next) this.index(link)
    }
    for (const link of this.byEntry.get(keyOf(id.firstChunk ?? id)) ?? []) {
      link.settledById = (link.settledById ?? new Set()).add(Math.max(0, id.batchIndex))
      if (id.batchIndex < 0 || link.indexes.length === 0) this.forget(link)
    }
  }

  private index(link: Link): void {
    if (this.byEntry === undefined) return
    const key = keyOf(link.entries[0])
    this.byEntry.set(key, [...this.byEntry.get(key) ?? [], link])
  }

  private unindex(link: Link): void {
    if (this.byEntry === undefined) return
    const key = keyOf(link.entries[0])
    const others = this.byEntry.get(key)?.filter((other) => other !== link) ?? []
    if (others.length === 0) this.byEntry.delete(key)
    else this.byEntry.set(key, others)
  }

  /** After a seek the delivered messages need no acknowledgement. */
  onSeek(): void {
    this.log.deliveries = 0
  }

  onCumulativeAck(): void {
    this.log.isCumulative = true
    this.forgetCovered()
  }

  clear(): void {
    while (this.ends.next !== this.ends) this.forget(this.ends.next)
  }

  /** Calls back with the first entry and the batch index of each listed message. */
  forEach(visit: (entry: EntryId, batchIndex: number) => void): void {
    for (let { next: link } = this.ends; link !== this.ends; link = link.next) {
      for (const index of link.indexes) visit(link.entries[0], index)
    }
  }

  get oldest(): Unsettled | undefined {
    this.forgetCovered()
    if (this.ends.next === this.ends) return undefined
    const { batchSize, entries, indexes, since, states, takenAs } = this.ends.next
    const { part, part: { partition, segment } } = this.deps
    const { entryId, ledgerId } = entries[entries.length - 1]
    const batchIndex = states === undefined ? batchSize - 1 : indexes[0] ?? -1
    const chunks = entries.length > 1 ? entries : undefined
    const messageId = new MessageId(ledgerId, entryId, partition, batchIndex, batchSize, chunks, chunks?.[0], segment)
    return { topic: shownNameOf(part), messageId, since, takenAs, isOvertaken: takenAs < this.log.furthestSettled }
  }

  private forgetCovered(): void {
    const { ends } = this
    while (ends.next !== ends && this.deps.isCovered(lastOf(ends.next.entries))) this.forget(ends.next)
  }

  private forget(link: Link): void {
    this.unindex(link)
    link.takenAs = link.count = 0
    link.entries = noEntries
    link.states = link.settledById = undefined
    link.moveBefore(this.log.unused)
  }
}

const linkOf = ({ link, takenAs }: Followed): Link | undefined => link?.takenAs === takenAs ? link : undefined

/** The first of some messages that are being worked on together. Undefined if the work has not begun. */
export const unsettledOf = (
  messages: ReadonlyArray<Pick<Unsettled, "topic" | "messageId"> & { readonly received: Followed }>
): Unsettled | undefined => {
  const [{ messageId, received: { takenAs }, topic }] = messages
  const since = messages.reduce((latest, { received }) => Math.max(latest, received.activeAt), -1)
  return since < 0 ? undefined : { topic, messageId, since, takenAs, isOvertaken: false }
}

/** The message that has waited longest. */
export const oldestOf = (all: ReadonlyArray<Unsettled | undefined>): Unsettled | undefined =>
  all.filter((one) => one !== undefined).sort((a, b) => a.since - b.since || a.takenAs - b.takenAs).at(0)
