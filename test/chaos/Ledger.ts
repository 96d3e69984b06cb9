/**
 * What was sent, what the client said about it, and who got it: every message of a run, and what a guarantee makes of
 * that. Pure book-keeping: it is told what happens and finds faults in it.
 */
import { Buffer } from "node:buffer"
import { crc32 } from "node:zlib"

/** What a topic promises: with deduplication exactly once per sequence id, else at least once. */
export type Guarantee = "atLeastOnce" | "exactlyOnce"

/** A message as its payload says. */
export interface Stamp {
  readonly producer: string
  readonly n: number
}

/** A payload of `size` bytes or a little more: who sent it, its number, and bytes that can be checked. */
export const payloadOf = ({ n, producer }: Stamp, size: number): Uint8Array => {
  const body = Buffer.alloc(Math.max(1, size))
  let state = (n + 1) * 2654435761 >>> 0
  for (let i = 0; i + 4 <= body.length; i += 4) {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    body.writeUInt32BE(state, i)
  }
  return Buffer.concat([Buffer.from(`${producer} ${n} ${crc32(body)} ${body.length}\n`), body])
}

/** The stamp of a payload; a sentence when its bytes are not those that were sent. */
export const stampOf = (payload: Uint8Array): Stamp | string => {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength)
  const end = bytes.indexOf(10)
  const [producer, n, crc, length] = bytes.toString("latin1", 0, Math.max(0, end)).split(" ")
  if (end < 0 || length === undefined) return `a payload of ${bytes.length} bytes without a stamp`
  const body = bytes.subarray(end + 1)
  if (body.length !== Number(length)) return `${producer} ${n} has ${body.length} bytes of ${length}`
  if (crc32(body) !== Number(crc)) return `${producer} ${n} has other bytes than were sent`
  return { producer, n: Number(n) }
}

interface SubscriptionBook {
  /** Whether first deliveries have to keep each producer's order. */
  readonly ordered: boolean
  readonly seen: Map<string, Set<number>>
  readonly highest: Map<string, number>
  deliveries: number
}

interface TopicBook {
  readonly guarantee: Guarantee
  readonly subscriptions: Map<string, SubscriptionBook>
  readonly producers: Set<string>
}

interface ProducerBook {
  readonly topic: string
  sent: number
  readonly stored: Set<number>
  readonly failed: Map<number, string>
}

interface ConsumerBook {
  readonly topic: string
  /** The acknowledgements that the broker has had no occasion to forget. */
  readonly acknowledged: Set<string>
  /** Whether a kill or an unload has begun since the consumer last subscribed. */
  isOutdated: boolean
}

export class Ledger {
  private readonly topics = new Map<string, TopicBook>()
  private readonly producers = new Map<string, ProducerBook>()
  /** What can't be right, in the order it was found. */
  readonly violations: Array<string> = []

  private readonly consumers = new Map<number, ConsumerBook>()
  /** Messages that a consumer handled again after it had acknowledged them. */
  readonly repeats: Array<string> = []

  acknowledged(topic: string, consumer: number, message: string): void {
    const book = this.consumers.get(consumer) ?? { topic, acknowledged: new Set(), isOutdated: false }
    this.consumers.set(consumer, book)
    if (book.isOutdated) return
    if (book.acknowledged.has(message)) {
      this.repeats.push(`${topic} ${message} of consumer ${consumer} was handled again after its acknowledgement`)
    }
    book.acknowledged.add(message)
  }

  /**
   * Runs a kill, or the unload of a topic. Both can lose acknowledgements, also those of the messages that a consumer still handles
   * before it has resubscribed.
   */
  async forgetting(fault: () => Promise<void>, topic?: string): Promise<void> {
    this.forget(topic)
    await fault()
    for (const book of this.consumersOf(topic)) book.acknowledged.clear()
  }

  /** Notes that the broker may lose the acknowledgements of a topic, or of all, until their consumers have resubscribed. */
  forget(topic?: string): void {
    for (const book of this.consumersOf(topic)) {
      book.isOutdated = true
      book.acknowledged.clear()
    }
  }

  private consumersOf(topic: string | undefined): ReadonlyArray<ConsumerBook> {
    return [...this.consumers.values()].filter((book) => topic === undefined || book.topic === topic)
  }

  subscribed(consumer: number): void {
    const book = this.consumers.get(consumer)
    if (book !== undefined) book.isOutdated = false
  }

  topic(name: string, guarantee: Guarantee): void {
    this.topics.set(name, { guarantee, subscriptions: new Map(), producers: new Set() })
  }

  subscription(topic: string, name: string, ordered: boolean): void {
    this.topics.get(topic)!.subscriptions.set(name, { ordered, seen: new Map(), highest: new Map(), deliveries: 0 })
  }

  producer(topic: string, name: string): void {
    this.topics.get(topic)!.producers.add(name)
    this.producers.set(name, { topic, sent: 0, stored: new Set(), failed: new Map() })
  }

  /** The next message of a producer. */
  send(producer: string): Stamp {
    const book = this.producers.get(producer)!
    return { producer, n: book.sent++ }
  }

  /** The client answered; `error` when it failed, and then nobody knows whether it is stored. */
  answered({ n, producer }: Stamp, error?: string): void {
    const book = this.producers.get(producer)!
    if (book.stored.has(n) || book.failed.has(n)) this.violations.push(`${producer} ${n}: answered twice`)
    if (error === undefined) book.stored.add(n)
    else book.failed.set(n, error)
  }

  /** A delivery. Says which message it is, and what is wrong with it. */
  delivered(topic: string, subscription: string, payload: Uint8Array): string {
    const stamp = stampOf(payload)
    if (typeof stamp === "string") return this.violated(`${topic} ${subscription}: ${stamp}`)
    const { n, producer } = stamp
    const own = this.producers.get(producer)
    if (own?.topic !== topic || n >= own.sent) {
      return this.violated(`${topic} ${subscription}: ${producer} ${n} was never sent here`)
    }
    const book = this.topics.get(topic)!.subscriptions.get(subscription)!
    book.deliveries++
    let seen = book.seen.get(producer)
    if (seen === undefined) book.seen.set(producer, seen = new Set())
    if (seen.has(n)) return `${producer} ${n} again`
    seen.add(n)
    const highest = book.highest.get(producer) ?? -1
    book.highest.set(producer, Math.max(highest, n))
    if (!book.ordered || n > highest) return `${producer} ${n}`
    return this.violated(`${topic} ${subscription}: ${producer} ${n} came first after ${highest}`)
  }

  private violated(what: string): string {
    this.violations.push(what)
    return what
  }

  /** Sends that the client has not answered. */
  get unanswered(): number {
    let count = 0
    for (const { failed, sent, stored } of this.producers.values()) count += sent - stored.size - failed.size
    return count
  }

  sentBy(producer: string): number {
    return this.producers.get(producer)!.sent
  }

  /** Messages of a producer that a subscription has got. */
  seenBy(topic: string, subscription: string, producer: string): number {
    return this.topics.get(topic)!.subscriptions.get(subscription)!.seen.get(producer)?.size ?? 0
  }

  get sent(): number {
    let count = 0
    for (const { sent } of this.producers.values()) count += sent
    return count
  }

  /** Sends that failed, by producer and what they failed with. */
  get failures(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>()
    for (const [producer, { failed }] of this.producers) {
      for (const error of failed.values()) {
        const key = `${error} of ${producer}`
        counts.set(key, (counts.get(key) ?? 0) + 1)
      }
    }
    return counts
  }

  /** Deliveries, and how many of them were not the first of their message. */
  get deliveries(): { readonly all: number; readonly again: number } {
    let all = 0
    let first = 0
    for (const { subscriptions } of this.topics.values()) {
      for (const { deliveries, seen } of subscriptions.values()) {
        all += deliveries
        for (const numbers of seen.values()) first += numbers.size
      }
    }
    return { all, again: all - first }
  }

  /** Stored messages that a subscription has not got. */
  missing(): ReadonlyArray<{ readonly topic: string; readonly subscription: string; readonly stamp: Stamp }> {
    const missing = []
    for (const [topic, { producers, subscriptions }] of this.topics) {
      for (const producer of producers) {
        for (const n of this.producers.get(producer)!.stored) {
          for (const [subscription, { seen }] of subscriptions) {
            if (seen.get(producer)?.has(n) !== true) missing.push({ topic, subscription, stamp: { producer, n } })
          }
        }
      }
    }
    return missing
  }

  /** Judges what a topic holds: all payloads that are stored on it, each once. */
  audit(topic: string, payloads: ReadonlyArray<Uint8Array>): void {
    const { guarantee, producers } = this.topics.get(topic)!
    const copies = new Map<string, Map<number, number>>()
    for (const payload of payloads) {
      const stamp = stampOf(payload)
      if (typeof stamp === "string") {
        this.violations.push(`${topic} holds ${stamp}`)
        continue
      }
      const own = copies.get(stamp.producer) ?? new Map<number, number>()
      copies.set(stamp.producer, own.set(stamp.n, (own.get(stamp.n) ?? 0) + 1))
    }
    for (const producer of producers) {
      const own = copies.get(producer) ?? new Map<number, number>()
      for (const n of this.producers.get(producer)!.stored) {
        if (!own.has(n)) this.violations.push(`${topic}: ${producer} ${n} has a receipt and is not stored`)
      }
      if (guarantee === "atLeastOnce") continue
      for (const [n, count] of own) {
        if (count > 1) this.violations.push(`${topic}: ${producer} ${n} is stored ${count} times`)
      }
    }
  }
}
