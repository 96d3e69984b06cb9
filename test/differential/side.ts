/** What a history asks of a client. `ours.ts` and `java.ts` implement it. */
import type { Send, Setup, SideName } from "./history.ts"

/** A message. Its number is the property `n`, and is unique in its history. */
export interface Content {
  readonly n: number
  readonly key: string | null
  readonly value: string | null
}

export type Position = readonly [ledgerId: number, entryId: number]

export interface Receipt {
  /** The entries of the first and the last chunk; the same entry without chunks. */
  readonly first: Position
  readonly last: Position
  /** The serialized id, in hex. */
  readonly id: string
}

export type Entries = Readonly<Record<string, string>>

/** Reading ends with all messages of `until`, after `count` messages, or after `idleMillis` without one. */
export interface Limit {
  readonly until?: ReadonlyArray<number>
  readonly count?: number
  readonly idleMillis: number
}

export interface NewReader {
  readonly topic: string
  readonly readCompacted: boolean
  /** A serialized id in hex; otherwise the earliest message. */
  readonly after?: string
}

export const chunkSize = 600
export const delayMillis = 1000
export const keyName = "differential"

export const subscriptionsOf = (side: SideName) => ({ consumer: side, reader: `${side}-reader` })

/** A consumer, a reader and a table view that live as long as the history, behind its link. */
export interface Observers {
  take(who: "consumer" | "reader", limit: Limit): Promise<ReadonlyArray<Content>>
  entries(): Promise<Entries>
  close(): Promise<void>
}

export interface Side {
  send(
    topic: string,
    how: Pick<Send, "shape" | "isEncrypted">,
    messages: ReadonlyArray<Content>
  ): Promise<ReadonlyArray<Receipt>>
  observe(topic: string, setup: Setup, linkPort: number): Promise<Observers>
  /** Moves a new durable subscription to a position. The result reads from there, and then unsubscribes. */
  seek(topic: string, to: Position): Promise<(limit: Limit) => Promise<ReadonlyArray<Content>>>
  newView(topic: string): Promise<Entries>
  close(): Promise<void>
}
