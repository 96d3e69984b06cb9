/**
 * What a producer's session can tell about a narrow link: whether its bytes still flow although no receipt comes, and whether its receipts wait
 * behind the large messages of others.
 */
import { Fifo } from "../../internal/fifo.ts"
import { type Connection, largeEntryBytes } from "./connection.ts"

/** What the sessions of one producer share. */
export interface LinkShare {
  /** The number of the producer's own large entries that were answered. No other connection would spare it the wait for those. */
  ownLarge: number
  readonly onDelayed: (millis: number, bytes: number) => void
}

/** A receipt counts as delayed after this time, if the connection has meanwhile carried this many bytes of large entries. */
const delayed = { millis: 1000, bytes: 512 * 1024 }
/** The most that the operating systems and relays are taken to hold after the socket has accepted it. */
const buffered = { bytes: 8 * 1024 * 1024, millis: 60_000 }
/** A broker drops a connection on which one entry takes too long. Resending that entry again and again is no progress. */
const maxFruitlessConnections = 2

export class LinkWatch {
  private readonly now: () => number
  private readonly share: LinkShare | undefined
  private connection: Connection | undefined
  /** The payload sizes of the entries on this connection that have no answer, the oldest first. */
  private readonly unanswered = new Fifo<number>()
  /** The one entry whose answer is being timed. */
  private probe:
    | { ahead: number; readonly at: number; readonly largeBytes: number; readonly ownLarge: number }
    | undefined
  /** The position in the connection's output up to which the socket must accept bytes for this session to go on. */
  private awaited = 0
  /** While the session waits for the socket: the time and the output's position at the first look, and the position at the latest. */
  private wait: { readonly since: number; readonly from: number; accepted: number } | undefined
  private flowsUntil = -Infinity
  /** The link's pace when bytes were last seen to leave slowly. It outlasts a reconnect. */
  private millisPerByte = 0
  private fruitless = 0
  /** Whether bytes were seen to leave slowly since the last answer. */
  isNarrow = false

  constructor(now: () => number, share: LinkShare | undefined) {
    this.now = now
    this.share = share
  }

  onOpened(connection: Connection): void {
    this.connection = connection
    if (this.unanswered.clear().length > 0) this.fruitless++
    this.probe = this.wait = undefined
    this.awaited = 0
    this.flowsUntil = -Infinity
  }

  /** Called for each entry that the connection has taken or refused. */
  onOffered(bytes: number, isTaken: boolean): void {
    const { largeBytes, outbox } = this.connection!
    this.awaited = outbox.total
    if (!isTaken) return
    this.probe ??= { ahead: this.unanswered.length, at: this.now(), largeBytes, ownLarge: this.share?.ownLarge ?? 0 }
    if (this.millisPerByte > 0 && this.unanswered.length === 0) this.expectUnseen(bytes, this.now())
    this.unanswered.push(bytes)
  }

  /** Bytes that the socket has accepted leave unseen, presumably as fast as the earlier ones. */
  private expectUnseen(bytes: number, now: number): void {
    this.flowsUntil = now + Math.min(buffered.millis, Math.min(buffered.bytes, bytes) * this.millisPerByte)
  }

  onAnswer(): void {
    const { connection, probe, share } = this
    const bytes = this.unanswered.shift() ?? 0
    this.fruitless = 0
    this.isNarrow = false
    if (this.unanswered.length === 0) {
      this.wait = undefined
      this.flowsUntil = -Infinity
    }
    if (connection === undefined || share === undefined) return
    if (bytes >= largeEntryBytes) {
      connection.largeBytes += bytes
      share.ownLarge++
    }
    if (probe === undefined || probe.ahead-- > 0) return
    this.probe = undefined
    if (bytes >= largeEntryBytes) this.millisPerByte = Math.min(this.millisPerByte, (this.now() - probe.at) / bytes)
    const carried = connection.largeBytes - probe.largeBytes
    if (carried < delayed.bytes || share.ownLarge !== probe.ownLarge) return
    const millis = this.now() - probe.at
    if (millis >= delayed.millis) share.onDelayed(millis, carried)
  }

  /** Whether the session's bytes, or those ahead of them, have moved since the previous call. */
  look(): boolean {
    const { connection, wait } = this
    if (connection === undefined || connection.lost !== undefined) return false
    const { accepted } = connection.outbox
    const now = this.now()
    const isWaiting = accepted < this.awaited
    if (wait !== undefined && accepted > wait.accepted) {
      wait.accepted = accepted
      this.isNarrow = true
      this.millisPerByte = (now - wait.since) / (accepted - wait.from)
      this.expectUnseen(isWaiting ? 0 : [...this.unanswered].reduce((sum, bytes) => sum + bytes, 0), now)
    }
    this.wait = isWaiting ? wait ?? { since: now, from: accepted, accepted } : undefined
    return now <= this.flowsUntil && this.fruitless < maxFruitlessConnections
  }
}
