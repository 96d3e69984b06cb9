/**
 * What an operator does to the topic of a history, through the admin API.
 *
 * A subscription without consumers keeps all messages, so the broker trims nothing between the reads of the two clients.
 */
import { setTimeout as sleep } from "node:timers/promises"
import type { Admin } from "../pulsar/admin.ts"
import type { Position } from "./side.ts"

const keeper = "keeper"

export const isAfter = (a: Position, b: Position): boolean => a[0] === b[0] ? a[1] > b[1] : a[0] > b[0]

/** Repeats a call that the broker refuses while it loads the topic or closes its consumers. */
const patiently = async <A>(call: () => Promise<A>): Promise<A> => {
  for (const deadline = Date.now() + 20_000;; await sleep(100)) {
    try {
      return await call()
    } catch (error) {
      if (Date.now() > deadline) throw error
    }
  }
}

const pathOf = (topic: string) => topic.replace("://", "/")

export class Operator {
  readonly topic: string
  private readonly admin: Admin
  private partitions: number

  constructor(admin: Admin, topic: string, partitions: number) {
    this.admin = admin
    this.topic = topic
    this.partitions = partitions
  }

  /** The partitions, or the topic itself. */
  get parts(): ReadonlyArray<string> {
    const { partitions: length, topic } = this
    return length === 0 ? [topic] : Array.from({ length }, (_, i) => `${topic}-partition-${i}`)
  }

  private async each(call: (part: string) => Promise<unknown>): Promise<void> {
    for (const part of this.parts) await patiently(() => call(part))
  }

  async create(): Promise<void> {
    if (this.partitions > 0) await patiently(() => this.admin.createPartitionedTopic(this.topic, this.partitions))
    await this.keep()
  }

  /** Also creates a missing topic. A reconnecting client may have done that first. */
  private keep(): Promise<void> {
    return this.each(async (part) => {
      await this.admin.createSubscription(part, keeper, "earliest").catch(() => {})
      await this.reset(part, keeper)
    })
  }

  delete(): Promise<void> {
    return patiently(() => this.admin.deleteTopic(this.topic, true))
  }

  async addPartition(): Promise<void> {
    await this.admin.updatePartitions(this.topic, ++this.partitions)
    await this.keep()
  }

  compact(): Promise<void> {
    return this.each((part) => this.admin.compact(part))
  }

  unload(): Promise<void> {
    return this.each((part) => this.admin.unload(part))
  }

  /** Deletes the ledgers that the consumers and the compaction are done with. */
  trim(): Promise<void> {
    return this.each(async (part) => {
      await this.skip(part, keeper, "all")
      await this.admin.unload(part)
      // Loads the topic, which begins a new ledger.
      await this.admin.internalStats(part)
      await this.admin.request("POST", `${pathOf(part)}/trim`)
      await this.reset(part, keeper)
    })
  }

  /** Without an entry: to the earliest message. */
  reset(part: string, subscription: string, [ledgerId, entryId]: Position = [-1, -1]): Promise<void> {
    const path = `${pathOf(part)}/subscription/${subscription}/resetcursor`
    return this.onSubscription(part, subscription, () => this.admin.request("POST", path, { ledgerId, entryId }))
  }

  skip(part: string, subscription: string, entries: number | "all"): Promise<void> {
    return this.onSubscription(
      part,
      subscription,
      () =>
        this.admin.run(({ subscriptions }) =>
          entries === "all"
            ? subscriptions.skipAll(part, subscription)
            : subscriptions.skip(part, subscription, entries)
        )
    )
  }

  /** Expires the whole backlog, which must be older than a second. The broker answers before it has done that. */
  expire(part: string, subscription: string): Promise<void> {
    const expired = this.onSubscription(part, subscription, async () => {
      await this.admin.run(({ subscriptions }) => subscriptions.expire(part, subscription, "1 second"))
      if (await this.admin.backlog(part, subscription) > 0) throw new Error(`${subscription} still has a backlog`)
    })
    // A broker can go on refusing, because it believes that an earlier expiry is running. A skip has the same result.
    return expired.catch(() => this.skip(part, subscription, "all"))
  }

  /** The entry up to which each subscription has acknowledged everything. */
  async marks(part: string): Promise<ReadonlyMap<string, Position>> {
    const { cursors } = await patiently(() => this.admin.internalStats(part))
    return new Map(
      Object.entries(cursors).map(([name, { markDeletePosition }]) => {
        const [ledgerId, entryId] = markDeletePosition.split(":").map(Number)
        return [name, [ledgerId, entryId]]
      })
    )
  }

  /** A subscription is missing while its client is away from a new topic, or if it is a reader's. */
  private onSubscription(part: string, subscription: string, call: () => Promise<unknown>): Promise<void> {
    return patiently(async () => {
      if ((await this.admin.run((api) => api.subscriptions.list(part))).includes(subscription)) await call()
    })
  }
}
