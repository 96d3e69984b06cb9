/** The broker-side state of a consumer, including its flow permits, and the interface to its connection. */
import type { BaseCommandInput } from "../../Protocol/PulsarApiGenerated.js"
import { Rate } from "./rate.ts"

/** The connection as topics and subscriptions see it. Only the liveness check is asynchronous. */
export interface Link {
  readonly id: number
  readonly send: (command: BaseCommandInput) => void
  readonly sendEntry: (command: BaseCommandInput, body: Uint8Array, messageIndex: number, storedAt: number) => void
  /**
   * Pings the client, and disconnects it if it is silent. The holder of exclusive access is checked before it is
   * displaced.
   */
  readonly checkLiveness: (then: (alive: boolean) => void) => void
  /** Records that the broker closed this producer. Commands that still arrive for it are ignored for a while. */
  readonly producerClosed: (producerId: number) => void
  /** Records that the producer was fenced without notifying the client. Any further send for it is an error. */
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
  /** The consumer epoch. It is sent with every message once the client has set one (Exclusive and Failover). */
  readonly epoch: number | undefined
  readonly metadata: Readonly<Record<string, string>>
  /**
   * Whether the consumer accepts any schema (AUTO_CONSUME). It then doesn't stop another client from registering the
   * topic's first schema.
   */
  readonly isAutoConsume?: boolean
  readonly readsCompacted?: boolean
  /** The consumer's sticky hash ranges on a Key_Shared subscription. */
  readonly ranges: ReadonlyArray<{ readonly start: number; readonly end: number }>
  readonly subscribedAt: number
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
  /** The total permits granted and spent since the consumer subscribed. */
  granted = 0
  spent = 0
  firstGrant = 0
  /** The most permits that the consumer had at once. */
  mostPermits = 0
  /** Whether the response to SUBSCRIBE has been written. A real broker usually loses a FLOW that arrives earlier. */
  subscribed = false
  endReached = false
  /** The indexes of the dispatched and unacknowledged entries, on Shared and Key_Shared. */
  readonly pending = new Set<number>()
  unackedMessages = 0
  readonly ackRate: Rate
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
    this.ackRate = new Rate(options.subscribedAt)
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
