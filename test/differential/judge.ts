/** Compares what the two clients gave. Pure. `rules.ts` says which differences are deliberate. */
import type { Send, Setup, SideName } from "./history.ts"
import type { Content, Entries, Receipt } from "./side.ts"

/** A stored message, and what has happened to it. */
export interface Sent extends Content, Receipt, Pick<Send, "shape" | "isEncrypted"> {
  readonly part: string
  /** Its topic was deleted. */
  isDeleted: boolean
  /** The subscriptions whose mark an operator has moved past it. */
  readonly skippedOn: Set<string>
  /** A reset has moved the subscriptions of its partition. */
  wasReset: boolean
  /** The subscriptions that a skip has left inside this chunked message. */
  readonly splitOn: Set<string>
  /** Our acknowledgement of its entry had no receipt at a reset, or in an outage after it. */
  isAckedOverReset: boolean
  /** At a reset, Java had delivered it, but not the whole of its batch. */
  wasInOpenBatchOfJava: boolean
  precedesTrimInOutage: boolean
  precedesCompaction: boolean
}

export type Observer = "consumer" | "reader" | "new reader" | "resumed reader" | "consumer after a seek"

export interface MessageDifference {
  readonly observer: Observer
  /** `missing`: only Java gave it. `extra`: only we did. `twice`, `order` and `content` are about our side. */
  readonly kind: "missing" | "extra" | "twice" | "order" | "content"
  readonly message: Sent
  /** Whether a new reader of Java still gets the message, with the observer's `readCompacted`. */
  readonly isReadable: boolean
}

export interface KeyDifference {
  readonly observer: "view" | "new view"
  readonly kind: "value"
  readonly key: string
  readonly ours: string | undefined
  readonly java: string | undefined
  /** The value in a new view of Java. */
  readonly javaNew: string | undefined
  /** The last message that was sent with the key to the present topic. */
  readonly lastMessage: Sent | undefined
  /** Whether a new reader of Java still gets that message, without `readCompacted`. */
  readonly isReadable: boolean
}

/** Our new view or new reader has failed. */
export interface Failure {
  readonly observer: "new view"
  readonly kind: "failure"
  readonly ours: string
  /** The error of Java's new view in the same state. */
  readonly java: string | undefined
}

export type Difference = MessageDifference | KeyDifference | Failure

export interface Circumstances {
  readonly setup: Setup
  /** Whether the clients have had to subscribe again at some time. */
  readonly hasReconnected: boolean
  readonly hadOutage: boolean
  /** Whether our running view has warned that it keeps keys which a new view lacks. */
  readonly warnedOfKeptKeys: boolean
  /** Java's observers that gave nothing more, on a topic with chunked messages. */
  readonly stalledOnChunks: ReadonlySet<Observer>
  readonly sent: ReadonlyArray<Sent>
}

export type BySide<A> = Readonly<Record<SideName, A>>

export const compareMessages = (
  observer: Observer,
  { java, ours }: BySide<ReadonlyArray<Content>>,
  sent: ReadonlyMap<number, Sent>,
  readable: ReadonlySet<number>
): ReadonlyArray<MessageDifference> => {
  const differences: Array<MessageDifference> = []
  const add = (kind: MessageDifference["kind"], n: number) =>
    differences.push({ observer, kind, message: sent.get(n)!, isReadable: readable.has(n) })
  const ofJava = new Map(java.map((message) => [message.n, message]))
  const seen = new Set<number>()
  const furthest = new Map<string, Sent>()
  for (const { key, n, value } of ours) {
    const message = sent.get(n)!
    if (key !== message.key || value !== message.value) add("content", n)
    if (seen.has(n)) {
      add("twice", n)
      continue
    }
    seen.add(n)
    if (!ofJava.has(n)) add("extra", n)
    const before = furthest.get(message.part)
    if (before !== undefined && isStoredBefore(message, before)) add("order", n)
    else furthest.set(message.part, message)
  }
  for (const n of ofJava.keys()) if (!seen.has(n)) add("missing", n)
  return differences
}

/** The numbers within a batch rise. */
export const isStoredBefore = (a: Sent, b: Sent): boolean =>
  (a.last[0] - b.last[0] || a.last[1] - b.last[1] || a.n - b.n) < 0

export const compareViews = (
  observer: KeyDifference["observer"],
  { java, ours }: BySide<Entries>,
  javaNew: Entries,
  stored: ReadonlyArray<Sent>,
  readable: ReadonlySet<number>
): ReadonlyArray<KeyDifference> =>
  Object.keys({ ...java, ...ours, ...javaNew })
    .filter((key) => ours[key] !== java[key] || ours[key] !== javaNew[key])
    .map((key) => {
      const [lastMessage] = stored.filter((it) => it.key === key).sort((a, b) => isStoredBefore(a, b) ? 1 : -1)
      return {
        observer,
        kind: "value",
        key,
        ours: ours[key],
        java: java[key],
        javaNew: javaNew[key],
        lastMessage,
        isReadable: readable.has(lastMessage?.n)
      }
    })

export const describe = (difference: Difference): string => {
  if (difference.kind === "failure") return `failure: ${difference.ours}; in Java: ${difference.java ?? "none"}`
  if (difference.kind === "value") {
    const { java, javaNew, key, observer, ours } = difference
    const short = (value: string | undefined) => value?.slice(0, value.indexOf(":")) ?? "none"
    return `${observer}: key ${key} has message ${short(ours)}; in Java ${short(java)}, in a new view ${short(javaNew)}`
  }
  const { kind, message: { isEncrypted, last, n, shape }, observer } = difference
  return `${observer}: ${kind}: message ${n} (${shape}${isEncrypted ? ", encrypted" : ""}, ${last.join(":")})`
}
