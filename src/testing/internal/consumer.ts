/**
 * A consumer as its subscription sees it, and the connection as both see it. Plain state; the permit arithmetic is here.
 */
import type { BaseCommandInput } from "../../Protocol/PulsarApiGenerated.js"

/** What the broker's state needs of a client's connection. Nothing here waits or answers later, but for the ping. */
export interface Link {
  readonly id: number
  readonly send: (command: BaseCommandInput) => void
  readonly sendEntry: (command: BaseCommandInput, body: Uint8Array, messageIndex: number, storedAt: number) => void
  /** Pings the client; a silent one is disconnected. A holder of something exclusive is asked before it is displaced. */
  readonly checkLiveness: (then: (alive: boolean) => void) => void
  /** From here on the client knows nothing of this producer; what it still sends for it is ignored for a while. */
  readonly producerClosed: (producerId: number) => void
  /** The producer is gone and the client was not told: what it sends now is an error. */
  readonly producerFenced: (producerId: number) => void
  readonly consumerClosed: (consumerId: number) => void
  readonly violation: (kind: ViolationKind, message: string) => void
}

/** The kinds of protocol violation. A real broker closes the connection for some of them, and ignores others. */
export type ViolationKind =
  | "AckIgnored"
  | "BatchSizeMismatch"
  | "ChecksumMismatch"
  | "ChunkNotMarked"
  | "CommandBeforeConnect"
  | "FlowBeforeSubscribed"
  | "FlowOfZero"
  | "FrameTooLarge"
  | "MalformedFrame"
  | "NoPong"
  | "SecondConnect"
  | "SendToUnknownProducer"
  | "UnknownCommand"

export const subTypes = ["Exclusive", "Shared", "Failover", "Key_Shared"] as const
export type SubType = typeof subTypes[number]

export interface ConsumerOptions {
  readonly link: Link
  readonly id: number
  readonly name: string
  readonly priority: number
  /** Sent with every message once the client has named one (Exclusive and Failover). */
  readonly epoch: number | undefined
  readonly metadata: Readonly<Record<string, string>>
  /** The consumer reads any schema, and so keeps nobody from bringing the first. */
  readonly isAutoConsume?: boolean
  readonly readsCompacted?: boolean
  /** Key_Shared. */
  readonly ranges: ReadonlyArray<{ readonly start: number; readonly end: number }>
}

export class Consumer {
  readonly link: Link
  readonly id: number
  readonly name: string
  readonly priority: number
  readonly metadata: Readonly<Record<string, string>>
  readonly ranges: ConsumerOptions["ranges"]
  readonly isAutoConsume: boolean
  readonly readsCompacted: boolean
  epoch: number | undefined
  permits = 0
  /** All that was granted, and spent, since it subscribed. */
  granted = 0
  spent = 0
  firstGrant = 0
  /** The most that it had at once. */
  mostPermits = 0
  /** The SUCCESS of its SUBSCRIBE was written. A grant before that is lost on a real broker more often than not. */
  subscribed = false
  endReached = false
  /** Shared, Key_Shared: dispatched and not acknowledged, by index. */
  readonly pending = new Set<number>()
  unackedMessages = 0
  messagesOut = 0
  bytesOut = 0

  constructor(options: ConsumerOptions) {
    this.link = options.link
    this.id = options.id
    this.name = options.name
    this.priority = options.priority
    this.epoch = options.epoch
    this.metadata = options.metadata
    this.ranges = options.ranges
    this.isAutoConsume = options.isAutoConsume ?? false
    this.readsCompacted = options.readsCompacted ?? false
  }

  grant(permits: number): void {
    this.permits += permits
    this.granted += permits
    if (this.firstGrant === 0) this.firstGrant = permits
    this.mostPermits = Math.max(this.mostPermits, this.permits)
  }

  spend(permits: number): void {
    this.permits -= permits
    this.spent += permits
  }
}
